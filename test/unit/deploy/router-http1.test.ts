import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { startRouter } from './router-harness.ts'

const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, 'host: localhost', ...headers, '\r\n'].join('\r\n')
const UPGRADE = head('GET /', 'connection: upgrade', 'upgrade: websocket')
const SMALL_HEADS = { limits: { partialHeadBytesMax: 100_000 } }

test('app router - a caller that half-closes gets its response, without interim ones', async () => {
  const { dial } = await startRouter(async (_, response) => {
    response.writeEarlyHints({ link: '</a.css>; rel=preload' })
    await sleep(350)
    response.setHeader('large', 'x'.repeat(100_000)).end('late')
  })
  expect(await text(dial().end(head('GET /')))).toMatch(/^HTTP\/1.1 200 OK\r\nlarge: x{100000}\r.*late$/s)
})

test.each(['/waiting', '/stream'])(
  'app router - the app learns that the caller of %s has left',
  { tags: ['ci'] },
  async (path) => {
    const { dial, code, live } = await startRouter(
      ({ url }, response) => url === '/stream' && response.flushHeaders(),
    )
    const socket = dial().resume()
    socket.write(head(`GET ${path}`))
    const [, response] = await once(code, 'request')
    if (path === '/stream') await once(socket, 'data')
    socket.destroy()
    await once(response, 'close')
    expect(live.load.inFlight).toBe(0)
  },
)

test("app router - a steady upload is subject to neither the gateway's timeout nor the limit for heads", {
  tags: ['ci'],
}, async () => {
  const limits = { ...SMALL_HEADS.limits, requestTimeoutMs: 500 }
  const { dial } = await startRouter(
    // The delay lets the check of heads run between the body's end and the response.
    async (request, response) => response.end(await sleep(600, `${(await text(request)).length}`)),
    { limits },
  )
  const socket = dial()
  socket.write(head('POST /', 'content-length: 1000000', 'connection: close', 'expect: 100-continue'))
  for (let i = 0; i < 5; i++) socket.write(await sleep(200, Buffer.alloc(200_000)))
  expect(await text(socket)).toMatch(/^HTTP\/1.1 100 Continue\s+HTTP\/1.1 200.*1000000$/s)
})

test.each([
  // A 503 would be false, because the app has the request.
  ['/pending', /^$/],
  ['/early', /^HTTP\/1.1 200 (?!.*HTTP)/s],
])('app router - unfinished trailers of %s count as a head', { tags: ['ci'] }, async (path, expected) => {
  const { dial, code } = await startRouter(
    ({ url }, response) => url === '/early' && response.end(),
    SMALL_HEADS,
  )
  const socket = dial()
  socket.write(`${head(`POST ${path}`, 'transfer-encoding: chunked')}1\r\nx\r\n`)
  await (path === '/early' ? once(socket, 'readable') : once(code, 'request'))
  socket.write(`0\r\nlarge: ${'x'.repeat(400_000)}`)
  expect(await text(socket)).toMatch(expected)
})

test.each([
  ['/', 'content-length: 1000000', 'x'.repeat(500_000), ''],
  ['/', 'transfer-encoding: chunked', `7a120\r\n${'x'.repeat(500_000)}\r\n`, '0\r\n\r\n'],
  ['/console', 'content-length: 1000000', 'x'.repeat(500_000), ''],
])(
  'app router - a body to %s with %s does not count as a head',
  { tags: ['ci'] },
  async (path, framing, half, end) => {
    const { dial } = await startRouter(
      async (request, response) => response.end(`${(await text(request)).length} bytes`),
      SMALL_HEADS,
    )
    const socket = dial()
    socket.write(head(`POST ${path}`, framing) + half)
    await sleep(600)
    socket.write(half + end + head('GET /', 'connection: close'))
    const first = path === '/' ? '200 .*1000000 bytes' : '404 '
    expect(await text(socket)).toMatch(new RegExp(`^HTTP/1.1 ${first}.*HTTP/1.1 200 .*0 bytes$`, 's'))
  },
)

test('app router - a discarded chunked upload counts as one head at most', { tags: ['ci'] }, async () => {
  const { dial } = await startRouter((_, response) => response.end(), {
    limits: { partialHeadBytesMax: 1_200_000 },
  })
  const socket = dial()
  socket.write(`${head('POST /console', 'transfer-encoding: chunked')}1e8480\r\n${'x'.repeat(2e6)}\r\n`)
  await sleep(600)
  socket.write(`0\r\n\r\n${head('GET /', 'connection: close')}`)
  expect(await text(socket)).toMatch(/^HTTP\/1.1 404 .*HTTP\/1.1 200 /s)
})

test('app router - a large head ends its connection, and no later request runs', async () => {
  const seen: unknown[] = []
  const { dial } = await startRouter(
    async ({ url }, response) => response.end(await sleep(100, `${seen.push(url)}`)),
    { answer: async ({ url }) => ({ status: 200, body: `${seen.push(url)}` }) },
  )
  const socket = dial()
  const later = head('GET /next') + head('POST /next', 'content-length: 0')
  socket.write(head('GET /', `large: ${'x'.repeat(200_000)}`) + later)
  expect(await text(socket)).toMatch(/^HTTP\/1.1 200 .*connection: close\r\n.*1$/is)
  expect(seen).toEqual(['/'])
})

test('app router - ignores an offer of h2c', async () => {
  const { dial } = await startRouter(async (request, response) => response.end(await text(request)))
  const socket = dial()
  socket.write(`${head('POST /', 'connection: upgrade, close', 'upgrade: h2c', 'content-length: 4')}body`)
  expect(await text(socket)).toMatch(/^HTTP\/1.1 200 .*body$/s)
})

async function withSockets() {
  const router = await startRouter(() => {}, SMALL_HEADS)
  const sockets = new WebSocketServer({ server: router.code }).on('connection', (socket, { headers }) => {
    socket.on('message', (data) => socket.send(data)).send(headers['x-forwarded-for']!)
  })
  async function open(path: string, protocols: string[] = []) {
    const socket = new WebSocket(`wss://localhost${path}`, protocols, {
      createConnection: () => router.dial(),
    })
    expect(String((await once(socket, 'message'))[0])).toBe('127.0.0.1')
    return socket
  }
  return { ...router, sockets, open }
}

test('app router - a WebSocket is in flight until either side closes or the node stops', {
  tags: ['ci'],
}, async () => {
  const { open, live, sockets, server } = await withSockets()
  const [first, second, third] = [await open('/', ['chat']), await open('/b'), await open('/c')]
  first.send(Buffer.alloc(5e6))
  expect((await once(first, 'message'))[0].length).toBe(5e6)
  await sleep(600) // its messages must not count as an unfinished head
  expect([first.protocol, live.load.inFlight]).toEqual(['chat', 3])
  first.terminate()
  await expect.poll(() => [live.load.inFlight, sockets.clients.size]).toEqual([2, 2])
  sockets.clients.values().next().value!.terminate()
  await once(second, 'close')
  await Promise.all([server.stop(), once(third, 'close')])
  await expect.poll(() => [live.load.inFlight, sockets.clients.size]).toEqual([0, 0])
})

test("app router - leaves the gateway its WebSockets, and limits the app's", async () => {
  const { open, live } = await withSockets()
  await expect(open('/v1/ws')).rejects.toThrow('418')
  await expect(open('/', ['hrana3-protobuf', 'hrana2'])).rejects.toThrow('418')
  await expect(open('/console')).rejects.toThrow('404')
  while (live.load.inFlight < 3_000) live.load.begin()
  await expect(open('/')).rejects.toThrow('503')
})

test('app router - relays a rejected upgrade, and passes nothing else on from that connection', async () => {
  const seen: unknown[] = []
  const { dial, live } = await startRouter(({ url }, response) => {
    seen.push(url)
    response.writeHead(403, { 'content-length': 1e6 }).end('x'.repeat(1e6))
  })
  const socket = dial()
  socket.write(UPGRADE + head('GET /next'))
  expect(await text(socket)).toMatch(/^HTTP\/1.1 403 [^x]*x{1000000}$/)
  expect(seen).toEqual(['/'])
  await once(
    dial()
      .end(head('GET /') + UPGRADE)
      .resume(),
    'close',
  )
  await expect.poll(() => live.load.inFlight).toBe(0)
})

test.each([
  ['/', true],
  ['/', false],
  ['/ä', false],
])('app router - resets an HTTP/1.0 connection whose stream breaks: %s, plain: %s', async (path, isPlain) => {
  const { server, code, dial } = await startRouter((_, response) => response.flushHeaders(), { isPlain })
  const socket = isPlain ? connect(server.address!.port, '127.0.0.1') : dial()
  socket.on('data', () => code.closeAllConnections()).write(head(`GET ${path}`).replace('1.1', '1.0'))
  await expect(once(socket, 'end')).rejects.toThrow('ECONNRESET')
})

test('app router - a silent stream ends if its caller half-closed before it began', {
  tags: ['ci'],
}, async () => {
  const { dial } = await startRouter(async (_, response) => {
    response.write(await sleep(200, 'first'))
    response.write(await sleep(1_500, 'second'))
    response.end(await sleep(30_000, 'too late', { ref: false }))
  })
  expect(await text(dial().end(head('GET /')))).toMatch(/second\r\n$/)
})

test('app router - an upgrade with a raw non-ASCII URL reaches the app', async () => {
  const { dial, code } = await startRouter(() => {})
  code.on('upgrade', ({ url }, socket) =>
    socket.end(`HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n${url}`),
  )
  const socket = dial()
  socket.write(UPGRADE.replace('/', '/ä'))
  expect(await text(socket)).toMatch(/^HTTP\/1.1 101.*%C3%A4$/s)
})
