import { execFile } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { Counters, silentLogger } from '../../../../src/base/index.ts'
import { createHttpServer } from '../../../../src/server/http/index.ts'

const CHUNKED = 'POST / HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n1\r\nx\r\n'

/** Connects to a server that records each body that it has read to its end. The client never closes. */
async function connectToServer(limits) {
  const bodies: string[] = []
  async function upgrade() {
    bodies.push('upgrade')
    return { status: 403 }
  }
  async function answer({ url, body }) {
    if (url === '/early') return { status: 401 }
    let text = ''
    for await (const chunk of body.stream()) text += chunk
    bodies.push(text)
    return { status: 200 }
  }
  const server = createHttpServer(
    {
      logger: silentLogger,
      counters: new Counters(),
      createApplication: () => ({ headers: {}, answer, upgrade }),
    },
    {
      host: '127.0.0.1',
      port: 0,
      build: { version: '', commit: '' },
      limits: { stopGraceMs: 10, ...limits },
    },
  )
  await server.start()
  onTestFinished(() => server.stop())
  const socket = connect({ host: '127.0.0.1', port: server.address!.port, allowHalfOpen: true })
  onTestFinished(() => void socket.destroy())
  return { server, bodies, socket: socket.on('error', () => {}) }
}

test.each([
  ['a body', CHUNKED, '0\r\n\r\n'],
  ['an upgrade', 'GET / HTTP/1.1\r\nhost: x\r\n', 'connection: upgrade\r\nupgrade: websocket\r\n\r\n'],
])('%s that was rejected as too slow does not run when its rest arrives', async (_, start, rest) => {
  const { socket, bodies } = await connectToServer({
    requestTimeoutMs: 50,
    loadTimeoutMs: 50,
    headersTimeoutMs: 50,
  })
  socket.write(start)
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 408 /)
  socket.write(rest)
  await sleep(200)
  expect(bodies).toEqual([])
})

test.each([
  ['keep-alive', 10],
  ['close', 100_000],
])('an early response reaches a client that is still uploading: %s', async (connection, size) => {
  const { socket } = await connectToServer({ lingerMs: 60_000 })
  const write = promisify<string>(socket.write.bind(socket))
  await write(`POST /early HTTP/1.1\r\nhost: x\r\ncontent-length: 250000\r\nlarge: ${'x'.repeat(size)}`)
  await sleep(50)
  await write(`\r\n\r\n${'x'.repeat(100_000)}`)
  for (let i = 0; i < 3; i++) await write(await sleep(50, 'x'.repeat(50_000)))
  expect(String(await once(socket, 'data'))).toMatch(
    new RegExp(`^HTTP/1.1 401 .*Connection: ${connection}`, 's'),
  )
})

test.each([
  ['ordinary', 'x'.repeat(16_000), 20],
  ['unusual', 'x'.repeat(30_000), 4],
  ['padded', 'x'.padEnd(200_000), 1],
])('%s heads add up until their connection ends', async (_, value, expected) => {
  const { socket, bodies } = await connectToServer({})
  for (let i = 0; i < 20; i++) {
    socket.write(`GET / HTTP/1.1\r\nhost: x\r\nlarge: ${value}\r\n\r\n`)
    if (String(await once(socket, 'data')).includes('Connection: close')) break
  }
  expect(bodies).toHaveLength(expected)
})

test.each([
  [10, ['417', '200'], ['x']],
  [100_000, ['417'], []],
])(
  'a request behind a 417 runs only if it gets a response: a header of %i bytes',
  async (size, statuses, ran) => {
    const { socket, bodies } = await connectToServer({})
    socket.end(
      `GET / HTTP/1.1\r\nhost: x\r\nexpect: x\r\nlarge: ${'x'.repeat(size)}\r\n\r\n${CHUNKED}0\r\n\r\n`,
    )
    const received = Buffer.concat(await socket.toArray()).toString()
    expect([received.match(/(?<=HTTP\/1.1 )\d+/g), bodies]).toEqual([statuses, ran])
  },
)

const LAST_RESPONSES = [
  ['a 408', '', { headersTimeoutMs: 200 }],
  ['a large head', `GET /early HTTP/1.1\r\nhost: x\r\nlarge: ${'x'.repeat(70_000)}\r\n\r\n`, {}],
] as const

test.each(LAST_RESPONSES)(
  'a request with a non-ASCII URL does not run after %s',
  async (_, first, limits) => {
    const { socket, bodies } = await connectToServer(limits)
    socket.write(first)
    await once(socket.resume(), 'end')
    socket.write('POST /ä HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\n\r\nx')
    await sleep(200)
    expect(bodies).toEqual([])
  },
)

test.each(LAST_RESPONSES)('requests do not pile up after %s', async (_, first, limits) => {
  const { socket } = await connectToServer({ ...limits, lingerMs: 60_000 })
  socket.write(first)
  await once(socket.resume(), 'end')
  let parsed = 0
  const count = () => parsed++
  subscribe('http.server.request.start', count)
  onTestFinished(() => void unsubscribe('http.server.request.start', count))
  socket.write('GET / HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(20_000))
  await sleep(300)
  expect(parsed).toBeLessThan(5_000) // Node parses the whole of a 64 KiB read before it pauses
})

test('a rejected connection is closed even if its client keeps it open', async () => {
  const { socket, server } = await connectToServer({ headersTimeoutMs: 50, lingerMs: 20 })
  socket.write('GET /')
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 408 /)
  await expect.poll(() => server.openConnections).toEqual([])
})

test('large trailers end their connection after the response', async () => {
  const { socket, bodies } = await connectToServer({})
  socket.write(`${CHUNKED}0\r\nlarge: ${'x'.repeat(400_000)}\r\n\r\n`)
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 200 /)
  await once(socket, 'end')
  expect(bodies).toEqual(['x'])
})

// The memory is native, so only the size of a separate process shows it.
test.each([
  ['complete', '\r\n\r\n'],
  ['abandoned', ''],
  ['upgrade', '\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n'],
])('a large head does not stay in memory: %s', { tags: ['ci'], timeout: 60_000 }, async (_, end) => {
  const source = new URL('../../../../src', import.meta.url).href
  const program = `
    import { once } from 'node:events'
    import { connect } from 'node:net'
    import { Counters, silentLogger } from '${source}/base/index.ts'
    import { createHttpServer } from '${source}/server/http/index.ts'
    const application = { headers: {}, answer: () => ({ status: 200 }), upgrade: async () => ({ status: 403 }) }
    const server = createHttpServer(
      { logger: silentLogger, counters: new Counters(), createApplication: () => application },
      { host: '127.0.0.1', port: 0, build: { version: '', commit: '' } },
    )
    await server.start()
    const dial = () => connect(server.address.port, '127.0.0.1').resume()
    const [small, end] = ['GET / HTTP/1.1\\r\\nhost: x\\r\\n', ${JSON.stringify(end)}]
    const large = Buffer.from(small + 'a: b\\r\\nlarge: ' + 'x'.repeat(1e6) + end)
    let before
    for (let i = 1; i <= 150; i++) {
      await once(dial().end(large), 'close')
      // This connection stays open, with the parser of the one before.
      const idle = dial()
      idle.write(small + '\\r\\n')
      await once(idle, 'data')
      if (i % 5 === 0) gc()
      if (i === 30) before = process.memoryUsage.rss()
    }
    console.log((process.memoryUsage.rss() - before) / 1e6)
    process.exit()`
  const flags = ['--no-warnings', '--expose-gc', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program])
  expect(Number.parseFloat(stdout)).toBeLessThan(60) // all heads would take 120 MB
})
