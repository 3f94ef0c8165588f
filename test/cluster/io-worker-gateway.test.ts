/** The gateway with threads that have connections of their own: callers must not notice which one serves them. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { Allowance } from '../../src/api/access/index.ts'
import { RATE_BURST, SOCKETS_PER_ADDRESS } from '../../src/server/gateway/limits.ts'
import { NOT_VALID } from '../../src/server/gateway/sockets/connection.ts'
import { openIoWorkers } from '../../src/server/spawn-worker.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startGateway } from './gateway.ts'

const fixture = (name) => new URL(`../fixtures/tls/${name}`, import.meta.url).pathname
const ca = readFileSync(fixture('ca.pem'))

let cluster: TestCluster
const node = () => cluster.nodes[0]!.node

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
})
afterAll(() => cluster.close())

async function serve(init = {}) {
  const pool = openIoWorkers()
  const links = []
  /** The threads that have had WebSockets. */
  const used = new Set()
  /** What the main thread was given whole. */
  const passed = []
  const ioWorkers = (data, listener) => {
    const onMessage = (messages) => {
      if (messages.some(({ method }) => method === 'addSocket')) used.add(data.thread)
      for (const { request } of messages) if (request !== undefined) passed.push(request.url)
      listener.onMessage(messages)
    }
    links.push(pool(data, { ...listener, onMessage }))
    return links.at(-1)
  }
  const { url, stop, counters } = await startGateway(node, { threads: 2, ioWorkers, ...init })
  const client = url.startsWith('https') ? https : http
  const ask = async (agent, path, body = '', headers = {}, method = 'POST') => {
    const [response] = await once(
      client.request(url + path, { method, agent, headers }).end(body),
      'response',
    )
    const text = Buffer.concat(await response.toArray()).toString()
    return { status: response.statusCode, text }
  }
  let connections = 0
  /** A connection to an I/O worker. */
  const connect = async () => {
    const agent = new client.Agent({ keepAlive: true, maxSockets: 1, ca })
    onTestFinished(() => agent.destroy())
    const path = `/connection/${connections++}`
    await vi.waitUntil(async () => (await ask(agent, path)) && passed.includes(path), { interval: 10 })
    return agent
  }
  const open = async (path, headers = {}) => {
    const socket = new WebSocket(url.replace(/^http/, 'ws') + path, { agent: await connect(), headers })
    onTestFinished(() => socket.terminate())
    const received = []
    socket.on('message', (data) => received.push(data))
    const closed = new Promise((resolve) => socket.on('close', resolve))
    await once(socket, 'open')
    return { socket, received, closed }
  }
  return { url, counters, links, used, passed, ask, connect, open, stop }
}

describe('an I/O worker of the gateway', () => {
  test('words its own refusals like the gateway', async () => {
    const { ask, connect } = await serve({ limits: { bodyBytesMax: 1_000 } })
    const agent = await connect()
    expect((await ask(agent, '/v1/db/query', '{"sql":"SELECT 41 + 1"}')).text).toContain('42')
    const large = await ask(agent, '/v1/db/query', 'x'.repeat(2_000))
    expect([large.status, JSON.parse(large.text).code]).toEqual([413, 'HTTP_BODY_TOO_LARGE'])
    const head = await ask(await connect(), '/', '', { large: 'x'.repeat(1_200_000) })
    expect([head.status, JSON.parse(head.text).code]).toEqual([431, 'HTTP_HEADERS_TOO_LARGE'])
  })

  test.each([
    ['plain', {}],
    ['with TLS', { tls: { certFile: fixture('server.pem'), keyFile: fixture('server.key.pem') } }],
  ])('carries WebSockets, %s', async (_, init) => {
    const { open } = await serve(init)
    const [sender, reader] = [
      await open('/v1/pubsub/ws?topic=carried'),
      await open('/v1/pubsub/ws?topic=carried'),
    ]
    for (const [i, size] of [1, 125, 70_000, 900_000, 10].entries()) {
      const message = randomBytes(size)
      sender.socket.send(message)
      await vi.waitUntil(() => reader.received.length > i)
      expect(reader.received[i].equals(message)).toBe(true)
    }
    sender.socket.close(1000)
    expect(await sender.closed).toBe(1000)
    reader.socket.terminate()
    await expect.poll(() => node().pubsub.topics()).not.toContain('carried')
  })

  test('gives the answers of the main thread to requests for data, without passing them on', async () => {
    const insert = { sql: 'INSERT INTO t VALUES (?, ?)', args: [1, 'ü😀'] }
    const requests = [
      ['/v1/db/create-table', { schema: 'CREATE TABLE t (id INTEGER PRIMARY KEY, v)' }],
      ...[insert, insert, { sql: 'CREATE INDEX i ON t (v)' }].map((body) => ['/v1/db/exec', body]),
      ['/v1/db/exec', { sql: "INSERT INTO t VALUES (2, x'00ff'); INSERT INTO t VALUES (1, 0)" }],
      ['/v1/db/exec', { sql: 'PRAGMA journal_mode = off' }],
      ['/v1/db/query', { sql: "INSERT INTO t VALUES (9007199254740993, x'00ff') RETURNING *" }],
      ['/v1/db/find', { table: 't' }],
      ['/v1/db/find-one', { table: 't', criteria: { id: 7 } }],
      ['/v1/db/query', { sql: 'SELEKT' }],
      ['/v1/db/query', { nothing: true }],
      ['/v1/storage/put?key=a', 'value'],
      ['/v1/storage/get', { key: 'a' }],
      ['/v1/storage/increment?key=a', ''],
      ['/v1/storage/list', ''],
      ...[1, 2].map(() => ['/v1/storage/delete?key=a', '']),
      ['/v1/lock/renew', { name: 'lock', token: 1 }],
      ['/v1/pubsub/publish', { topic: 'x'.repeat(300), data_base64: 'eA==' }],
    ]
    const [{ ask, connect, passed }, alone] = [
      await serve({ namespace: 'front' }),
      await serve({ namespace: 'alone', threads: 0 }),
    ]
    const agent = await connect()
    for (const [path, body] of requests) {
      expect(await ask(agent, path, JSON.stringify(body))).toEqual(
        await alone.ask(agent, path, JSON.stringify(body)),
      )
    }
    expect((await ask(agent, '/v1/auth/token')).status).toBe(401)
    expect((await ask(agent, '/', '', {}, 'GET')).status).toBe(302)
    expect(passed).toEqual(['/connection/0', '/v1/auth/token', '/'])
  })

  test('looks up rows itself, as they are after the last write, until the key is revoked', async () => {
    const { ask, connect, counters } = await serve()
    const [agent, options] = [await connect(), { namespace: 'lookups' }]
    const { id, text } = await node().identity.issue({}, options)
    const write = (sql) => node().database.execute([{ sql }], options)
    await write('CREATE TABLE t (id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (1, 0)')
    const read = () =>
      ask(agent, '/v1/db/find-one', '{"table":"t","criteria":{"id":1}}', { 'x-api-key': text })
    await vi.waitUntil(async () => (await read()) && counters.toJSON().http?.lookups > 0, { interval: 0 })
    for (let v = 1; v <= 50; v++) {
      await write(`UPDATE t SET v = ${v}`)
      expect(JSON.parse((await read()).text)).toEqual({ id: 1, v })
    }
    await node().identity.revoke(id, options)
    expect((await read()).status).toBe(401)
  })

  test("counts its reads against the namespace's request rate", async () => {
    const { ask, connect, counters } = await serve()
    const [agent, options] = [await connect(), { namespace: 'rated' }]
    const { text } = await node().identity.issue({}, options)
    await node().database.query('CREATE TABLE t (id INTEGER PRIMARY KEY)', [], options)
    const read = () =>
      ask(agent, '/v1/db/query', '{"sql":"SELECT * FROM t WHERE id = 1"}', { 'x-api-key': text })
    const usage = async () => (await node().namespaces.show('rated')).usage
    let { requests } = await usage()
    do requests += Number((await read()).status === 200)
    while (counters.get('http', 'lookups') === 0)
    await expect.poll(usage).toMatchObject({ requests })
    const before = await usage()
    await node().namespaces.limit('rated', { requestsPerSecond: 1 })
    const responses = await Promise.all(Array.from({ length: 30 }, read))
    const rejected = responses.filter(({ status }) => status === 429)
    expect(rejected.length).toBeGreaterThan(0)
    expect(JSON.parse(rejected[0].text).code).toBe('LIMIT_EXCEEDED')
    expect((await node().namespaces.show('rated')).usage).toMatchObject({
      requests: before.requests + 30 - rejected.length,
      rejections: rejected.length,
    })
  })

  test.each([
    ['/v1/db/exec', '{"sql":"CREATE TABLE late (n)"}'],
    ['/v1/storage/put', '{"key":"late","value":"eA=="}'],
  ])('refuses %s if the key is revoked while the body arrives', async (path, body) => {
    const { url, connect, ask } = await serve()
    const agent = await connect()
    const { id, text } = await node().identity.issue()
    const headers = { 'x-api-key': text, expect: '100-continue' }
    expect((await ask(agent, '/v1/storage/exists?key=a', '', { 'x-api-key': text })).status).toBe(200)
    const request = http.request(url + path, { method: 'POST', agent, headers })
    await once(request, 'continue')
    await node().identity.revoke(id)
    const [response] = await once(request.end(body), 'response')
    expect(response.resume().statusCode).toBe(403)
  })

  test('applies a write once that is repeated through the main thread', async () => {
    const [{ ask, connect }, alone] = [await serve(), await serve({ threads: 0 })]
    const agent = await connect()
    await ask(agent, '/v1/db/exec', '{"sql":"CREATE TABLE once (n)"}')
    const write = [
      '/v1/db/exec',
      '{"sql":"INSERT INTO once VALUES (?)","args":[1]}',
      { 'idempotency-key': 'one' },
    ]
    expect(await ask(agent, ...write)).toEqual(await alone.ask(agent, ...write))
    expect((await ask(agent, '/v1/db/query', '{"sql":"SELECT count(*) FROM once"}')).text).toContain('[[1]]')
  })

  test('shares the limits for an address, and the log, with the others', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'debros-io-worker-gateway-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const requestLog = join(directory, 'requests')
    const { url, ask, connect, open } = await serve({
      trustedProxies: ['127.0.0.1'],
      requireAuth: false,
      requestLog,
    })
    const agents = await Promise.all(Array.from({ length: 16 }, connect))
    const from = (address) => ({ 'x-forwarded-for': address })
    // Without a refill, because a busy machine may not send faster than the limit.
    const { left } = Allowance.prototype
    const unrefilled = vi.spyOn(Allowance.prototype, 'left').mockImplementation(function (caller, rate) {
      return left.call(this, caller, caller === '192.0.2.1' ? { max: RATE_BURST, perSecond: 0 } : rate)
    })
    onTestFinished(() => unrefilled.mockRestore())
    let allowed = 0
    await Promise.all(
      agents.map(async (agent) => {
        while (
          allowed < 20 * RATE_BURST &&
          (await ask(agent, '/v1/db/find', '', from('192.0.2.1'))).status !== 429
        )
          allowed++
      }),
    )
    expect(allowed).toBe(RATE_BURST)
    await expect
      .poll(() => readFileSync(requestLog, 'utf8').split('"192.0.2.1"').length - 1)
      .toBe(allowed + agents.length)

    const sockets = []
    onTestFinished(() => sockets.map((socket) => socket.terminate()))
    while (sockets.length < SOCKETS_PER_ADDRESS) {
      sockets.push(new WebSocket(`${url.replace(/^http/, 'ws')}/v1/ws`, { headers: from('192.0.2.2') }))
      await once(sockets.at(-1), 'open')
    }
    await expect(open('/v1/ws', from('192.0.2.2'))).rejects.toThrow('Unexpected server response: 429')
    sockets.pop().terminate()
    await vi.waitFor(() => open('/v1/ws', from('192.0.2.2')))
  })

  test('goes on with a topic for another key, without losing or repeating a message', async () => {
    const { open } = await serve()
    const [first, second] = [await node().identity.issue(), await node().identity.issue()]
    const { socket, received, closed } = await open('/v1/ws', { 'x-api-key': first.text })
    const frames = () => received.map((data) => JSON.parse(data))
    socket.send(JSON.stringify({ op: 'subscribe', id: 's', topic: 'renewed' }))
    await vi.waitUntil(() => received.length > 0)
    let count = 0
    const publish = () => node().pubsub.publish('renewed', Buffer.from(String(count++)))
    socket.send(JSON.stringify({ op: 'authenticate', id: 'a', credential: second.text }))
    await vi.waitUntil(async () => (await publish()) ?? frames().some(({ type }) => type === 'done'), {
      interval: 0,
    })
    await node().identity.revoke(first.id)
    await publish()
    const numbers = () => frames().flatMap(({ data }) => (data === undefined ? [] : [Number(atob(data))]))
    await expect.poll(numbers).toEqual(Array.from({ length: count }, (_, n) => n))
    await node().identity.revoke(second.id)
    expect(await closed).toBe(NOT_VALID.code)
  })

  test.each([2_000, 20_000, 700_000])(
    'answers a member whose `meta` is nested %i times, and goes on',
    async (depth) => {
      const { open, links, ask, connect } = await serve()
      const { socket, received } = await open('/v1/ws')
      const meta = '['.repeat(depth) + ']'.repeat(depth)
      socket.send(
        `{"op":"subscribe","id":"s","topic":"deep","presence":true,"member":{"id":"m","meta":${meta}}}`,
      )
      const expected = depth === 2_000 ? meta : '"code":"PUBSUB_'
      await expect.poll(() => received.join().includes(expected)).toBe(true)
      const { text } = await ask(await connect(), '/v1/pubsub/presence?topic=deep', '', {}, 'GET')
      if (depth === 2_000) expect(text).toContain(meta)
      expect(links).toHaveLength(2)
    },
  )

  test('refuses WebSockets as the main thread does', async () => {
    const { open } = await serve({ requireAuth: true })
    await expect(open('/v1/pubsub/ws?topic=closed')).rejects.toThrow('Unexpected server response: 401')
    await expect(open('/v1/elsewhere')).rejects.toThrow('Unexpected server response: 404')
  })

  test('that dies takes only its own WebSockets with it', async () => {
    const { open, links, used } = await serve()
    const sockets = []
    await vi.waitUntil(async () => {
      sockets.push(await open('/v1/pubsub/ws?topic=mortal'))
      return used.size === 2
    })
    links[0].terminate()
    await vi.waitUntil(() => links.length === 3)
    await node().pubsub.publish('mortal', 'still here')
    const isLost = ({ socket }) => socket.readyState === WebSocket.CLOSED
    await vi.waitUntil(() => sockets.every((one) => isLost(one) || one.received.length > 0))
    expect(new Set(sockets.map(isLost))).toEqual(new Set([true, false]))
    for (const { socket } of sockets) socket.terminate()
    await expect.poll(() => node().pubsub.topics()).not.toContain('mortal')
  })

  test('asks its clients to come again when the gateway stops', async () => {
    const { open, stop } = await serve()
    const { closed } = await open('/v1/pubsub/ws?topic=ending')
    await stop()
    expect(await closed).toBe(1001)
  })
})
