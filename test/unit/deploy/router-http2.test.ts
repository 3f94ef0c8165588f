import { once } from 'node:events'
import { constants } from 'node:http2'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { responseOf, startRouter } from './router-harness.ts'

const POST = { ':method': 'POST' }
const hello = (_, response) => response.end('hello')
const closed = (emitter) => new Promise((resolve) => emitter.on('error', () => {}).on('close', resolve))

test('HTTP/2 - the app gets its host, joined cookies and a body of unknown length', async () => {
  const { http2, live } = await startRouter(async (request, response) =>
    response.end(JSON.stringify({ ...request.headers, url: request.url, body: await text(request) })),
  )
  const cookie = Array.from({ length: 150 }, (_, i) => `c${i}=1`)
  const headers = { ...POST, ':path': '/a?b', cookie, 'x-forwarded-host': 'other', expect: '100-continue' }
  const stream = http2().request(headers)
  await once(stream, 'continue')
  const body = 'x'.repeat(3e6)
  expect(JSON.parse((await responseOf(stream.end(body))).body)).toMatchObject({
    url: '/a?b',
    host: 'localhost',
    cookie: cookie.join('; '),
    body,
    'x-forwarded-for': '127.0.0.1',
    'x-forwarded-host': 'localhost',
    'x-forwarded-port': '443',
    'x-forwarded-proto': 'https',
  })
  await expect.poll(() => live.load.inFlight).toBe(0)
})

test("HTTP/2 - the gateway sees the caller's address, and keeps its limits and its metrics", async () => {
  const answer = async ({ remoteAddress, body }) => ({
    status: 200,
    body: `${remoteAddress} ${await body.read(10)}`,
  })
  const { http2, server } = await startRouter(hello, { answer })
  const session = http2({ localAddress: '127.0.0.9' })
  const post = (body) => responseOf(session.request({ ...POST, ':path': '/v1/x' }).end(body))
  expect(await post('x'.repeat(1e6))).toMatchObject({ status: 413 })
  expect(await post('hi')).toMatchObject({ body: '127.0.0.9 hi' })
  for (const method of ['GET', 'HEAD'])
    await responseOf(session.request({ ':method': method, ':path': '/v1/x' }))
  await expect.poll(() => Object(server).metrics.totals.requests).toBe(4)
  expect(await Object(server).metrics.text()).not.toContain('status="499"')
})

test('HTTP/2 - a stream of the gateway is aborted alone', async () => {
  const open: { signal: AbortSignal; body: PassThrough }[] = []
  const answer = async ({ signal }) => {
    const body = new PassThrough()
    open.push({ signal, body })
    return { status: 200, body }
  }
  const session = (await startRouter(hello, { answer })).http2()
  const [left, kept] = ['GET', 'POST', 'HEAD'].map((method) =>
    session.request({ ':method': method, ':path': '/v1/x' }, { endStream: true }),
  )
  await once(left, 'response')
  left.close(constants.NGHTTP2_CANCEL)
  await expect.poll(() => open.map(({ signal }) => signal.aborted)).toEqual([true, false, true])
  open[1].body.end('event')
  expect(await text(kept)).toBe('event')
})

test.each(['/app', '/v1/x'])('HTTP/2 - a cancelled upload to %s never looks complete', async (path) => {
  const reads: Promise<unknown>[] = []
  const note = (read) => reads.push(read.catch(() => 'cut off'))
  const answer = async ({ body }) => ({ status: 200, body: await reads[note(body.read()) - 1] })
  const { http2, live } = await startRouter((request) => note(text(request)), { answer })
  const ways = [
    (stream) => stream.destroy(),
    (stream) => stream.destroy(new Error()),
    (stream) => stream.session.destroy(),
  ]
  for (const [i, cancel] of ways.entries()) {
    const stream = http2().request({ ...POST, ':path': path })
    stream.on('error', () => {}).write('DELETE FROM t')
    await expect.poll(() => reads.length).toBe(i + 1)
    cancel(stream)
    expect(await reads[i]).toBe('cut off')
  }
  await expect.poll(() => live.load.inFlight).toBe(0)
})

test('HTTP/2 - relays hints and odd responses, and reports broken ones', async () => {
  const cookies = Array.from({ length: 25 }, (_, i) => `c${i}=${'x'.repeat(2_000)}`)
  const responses = {
    '/odd': (response) => {
      response.writeProcessing()
      response.writeEarlyHints({ link: ['</a.css>; rel=preload', '</b.css>; rel=preload'] })
      response
        .writeHead(200, {
          etag: ['a', 'a'],
          age: ['1', '2'],
          'http2-settings': 'x',
          padded: 'a ',
          'set-cookie': cookies,
        })
        .end('ok')
    },
    '/invalid': (response) => response.writeHead(999).end(),
    '/empty': (response) => response.writeHead(204, { 'content-length': 5 }).end(),
    '/early': (response) => response.writeHead(413).end('too large'),
    '/broken': (response) => response.write('half', () => response.destroy()),
  }
  const { http2, live } = await startRouter(({ url = '' }, response) => responses[url](response), {
    limits: { lingerMs: 50 },
  })
  const session = http2()
  const get = (path, more = {}) => responseOf(session.request({ ':path': path, ...more }))
  const odd = session.request({ ':path': '/odd' })
  expect(
    await Promise.all([once(odd, 'headers').then(([hints]) => hints.link), responseOf(odd)]),
  ).toMatchObject([
    '</a.css>; rel=preload, </b.css>; rel=preload',
    { body: 'ok', etag: 'a', padded: 'a', 'set-cookie': cookies },
  ])
  expect(await get('/invalid')).toMatchObject({ status: 502 })
  await expect(get('/broken')).rejects.toThrow('INTERNAL_ERROR')
  expect(await get('/empty')).toMatchObject({ status: 204 })
  expect(await get('/early', { ':method': 'HEAD' })).toMatchObject({ status: 413, body: '' })
  expect(await get('/odd', { ':authority': 'console.localhost' })).toMatchObject({ status: 421 })
  expect(await get('/odd', { ':method': 'BREW' })).toMatchObject({ status: 501 })
  const upload = session.request({ ...POST, ':path': '/early' })
  upload.write('endless')
  expect(await responseOf(upload)).toMatchObject({ body: 'too large' })
  await expect.poll(() => live.load.inFlight).toBe(0)
})

test('HTTP/2 - a stopping server sends GOAWAY, and finishes its streams', async () => {
  const { http2, server, code } = await startRouter(() => {})
  const session = http2()
  const received = responseOf(session.request())
  const [, response] = await once(code, 'request')
  const stopped = server.stop()
  await once(session, 'goaway')
  response.end('x'.repeat(2e6))
  expect((await received).body).toHaveLength(2e6)
  await stopped
})

test('HTTP/2 - closes silent and idle connections, and responses that nobody reads', {
  tags: ['ci'],
}, async () => {
  const limits = { headersTimeoutMs: 1_000, keepAliveTimeoutMs: 100, sendTimeoutMs: 300, lingerMs: 50 }
  const { http2, dial } = await startRouter(hello, {
    limits,
    answer: async () => ({ status: 200, body: 'x'.repeat(1e6) }),
  })
  const stalled = http2()
  const stream = stalled.request({ ':path': '/v1/x' })
  using _pings = setInterval(() => stalled.destroyed || stalled.ping(() => {}), 50)
  await Promise.all([stream, stalled, dial({ ALPNProtocols: ['h2'] }).resume()].map(closed))
  expect(stream.rstCode).toBe(constants.NGHTTP2_INTERNAL_ERROR)
})

test('HTTP/2 - limits streams, and evicts only idle connections', { tags: ['ci'] }, async () => {
  const { http2, server } = await startRouter((_, response) => response.write('event'), {
    limits: { connectionsMax: 2 },
  })
  const [busy, idle] = [http2(), http2()]
  await responseOf(idle.request({ ':path': '/v1/x' }))
  for (let i = 0; i < 2; i++) await once(busy.request(), 'data')
  expect(busy.remoteSettings).toMatchObject({ maxConcurrentStreams: 128, enableConnectProtocol: false })
  await expect(responseOf(busy.request())).rejects.toThrow('REFUSED_STREAM')
  using _evicting = setInterval(() => Object(server).makeRoom(), 100)
  await once(idle, 'goaway')
  expect(busy.closed).toBe(false)
})

test('HTTP/2 - ends a connection that keeps cancelling its requests', { tags: ['ci'] }, async () => {
  const { http2 } = await startRouter(hello, {
    answer: async () => ({ status: 200, body: new PassThrough() }),
  })
  const session = http2()
  const cancelOne = () => {
    const stream = session.request({ ':path': '/v1/x' })
    return closed(stream.on('response', () => stream.close(constants.NGHTTP2_CANCEL)))
  }
  for (let i = 0; i < 100 && !session.destroyed; i++) await Promise.all(Array.from({ length: 50 }, cancelOne))
  expect(session.destroyed).toBe(true)
  expect(await responseOf(http2().request())).toMatchObject({ body: 'hello' })
})

test('HTTP/2 - resets the oldest of too many unread uploads', { tags: ['ci'] }, async () => {
  const { http2 } = await startRouter(hello, { answer: () => new Promise(() => {}) })
  const sessions = Array.from({ length: 5 }, () => http2())
  let resets = 0
  for (let i = 0; i < 520; i++)
    sessions[i % 5]
      .request({ ...POST, ':path': '/v1/x' })
      .on('error', () => resets++)
      .write(Buffer.alloc(40_000))
  await expect.poll(() => resets).toBe(8)
  expect(await responseOf(sessions[0].request())).toMatchObject({ body: 'hello' })
})

test('HTTP/2 - survives connections that close in the middle of downloads', { tags: ['ci'] }, async () => {
  const body = Buffer.alloc(2e6)
  const { http2, live, server } = await startRouter((_, response) => response.end(body), {
    answer: async () => ({ status: 200, body }),
  })
  for (let i = 0; i < 12; i++) {
    const session = http2()
    const streams = ['/', '/v1/x'].map((path) => session.request({ ':path': path }).on('error', () => {}))
    await Promise.all(streams.map((stream) => once(stream, 'readable')))
    if (i % 3 === 0) session.destroy()
    else if (i % 3 === 1) for (const stream of streams) stream.destroy()
    else for (const { id } of Object(server).openConnections) Object(server).closeConnection(id)
    await expect.poll(() => [live.load.inFlight, Object(server).metrics.totals.requests]).toEqual([0, i + 1])
  }
})

test.each([200, 403])('HTTP/2 - an early %i lets the upload end first', async (status) => {
  const { http2 } = await startRouter((_, response) => response.writeHead(status).end('early'), {
    limits: { lingerMs: 60_000 },
  })
  const stream = http2().request(POST).end(Buffer.alloc(3e6))
  const unsent = new Promise((resolve) => stream.on('end', () => resolve(stream.writableLength)))
  expect(await responseOf(stream)).toMatchObject({ status, body: 'early' })
  expect(await unsent).toBe(0)
})
