/** Light clients whose connections an I/O worker has. It answers their reads and writes, and they must not notice. */
import { randomBytes } from 'node:crypto'
import { multiaddr } from '@multiformats/multiaddr'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { runInteractive, sqlRequestToWire, sqlResultFromWire } from '../../src/api/index.ts'
import { Identity } from '../../src/auth/identity.ts'
import { CONFIGURED_KEY_NAME } from '../../src/auth/index.ts'
import { createWebPeer } from '../../src/client/link/web-peer.ts'
import { remoteBatches } from '../../src/client/services/network-batches.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/node/index.ts'
import { CLIENT_PROTOCOL } from '../../src/server/client-protocol/client-server.ts'
import { openIoWorkers } from '../../src/server/spawn-worker.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import {
  ClientHello,
  ClientKvRead,
  ClientReadLevel,
  ClientSqlRequest,
  DatabaseResponse,
  RpcFrame,
} from '../../src/wire/index.ts'
import { FrameStream, RpcCaller } from '../../src/wire/rpc/index.ts'
import { Cleanup, startHost } from '../unit/p2p/support.ts'

const SHOP = 'https://shop.example'
const timeoutMs = 60_000
const SOON = { interval: 0 }

async function serve() {
  const pool = openIoWorkers()
  const links = []
  /** What the threads have told the main thread. */
  const messages = []
  const open = (data, listener) => {
    const onMessage = (batch) => {
      messages.push(...batch)
      listener.onMessage(batch)
    }
    links.push(pool(data, { ...listener, onMessage }))
    return links.at(-1)
  }
  const [port] = await freePorts(1)
  const listenAddresses = [`/ip4/127.0.0.1/tcp/${port}`, '/ip4/127.0.0.1/tcp/0/ws']
  const node = await createNode({
    dataDir: new MemoryDataDir(),
    listenAddresses,
    trustedOrigins: [SHOP],
    ioWorkers: { open, threads: 2 },
  })
  const cleanup = new Cleanup()
  onTestFinished(async () => {
    await cleanup[Symbol.asyncDispose]()
    await node.stop()
  })
  await node.database.execute(['CREATE TABLE t (id INTEGER PRIMARY KEY, v); INSERT INTO t VALUES (1, 0)'])
  const dial = async (address) => {
    const peer = await startHost(cleanup)
    return {
      peer,
      connection: await peer.connectAddress(address, { signal: AbortSignal.timeout(timeoutMs) }),
    }
  }
  const dialWorker = () =>
    vi.waitUntil(async () => {
      const { peer, connection } = await dial(`127.0.0.1:${port}`)
      await (await connection.newStream(CLIENT_PROTOCOL)).close() // by then, the main thread knows the connection
      return messages.some(({ peerId }) => peerId === peer.peerId) && connection
    }, SOON)
  const dialPage = async (headers) => {
    vi.stubGlobal(
      'WebSocket',
      class extends WebSocket {
        constructor(url) {
          super(url, { headers })
        }
      },
    )
    onTestFinished(() => void vi.unstubAllGlobals())
    const peer = await createWebPeer()
    cleanup.add(() => peer.stop())
    const address = multiaddr(node.multiaddrs.find((one) => one.includes('/ws/'))).decapsulate('/p2p')
    const pages = () => messages.filter(({ remoteAddress }) => remoteAddress?.endsWith('/ws')).length
    const before = pages()
    return await vi.waitUntil(async () => {
      const connection = await peer.dial(address, AbortSignal.timeout(timeoutMs))
      await connection.newStream(CLIENT_PROTOCOL, {})
      return pages() > before && connection
    }, SOON)
  }
  /** How often the threads have used the node's services. */
  const uses = () => messages.filter(({ method }) => method === 'use').length
  /** Resolves once the thread answers the client itself. */
  const connect = async (greeting = {}) => {
    const client = clientOn(await dialWorker(), greeting)
    const before = uses()
    // It always asks the main thread for keys.
    const read = ClientKvRead.encode({ read: { namespace: '', get: Uint8Array.of(1) } })
    await vi.waitUntil(async () => (await client.call('kv/read', read)) && uses() > before, SOON)
    return client
  }
  const connectMain = async (greeting = {}) => clientOn((await dial(node.raftAddress)).connection, greeting)
  return { node, links, uses, messages, dialWorker, dialPage, connect, connectMain }
}

function clientOn(connection, greeting) {
  const caller = new RpcCaller({
    open: async (init) =>
      new FrameStream({ stream: await connection.newStream(CLIENT_PROTOCOL, {}), allows: () => true }, init),
    greeting: () => ({ method: 'hello', request: ClientHello.encode(greeting) }),
  })
  onTestFinished(() => caller.close())
  const call = (method, request = new Uint8Array(), rest = {}) =>
    caller.call({ method, request, timeoutMs, ...rest })
  const sql = async (text, positional = [], rest = {}) => {
    const statements = [{ sql: text, positional, named: {} }]
    const wire = sqlRequestToWire({ namespace: '', mode: 'request', transaction: false, statements })
    const request = ClientSqlRequest.encode({ sql: wire, level: ClientReadLevel.LINEARIZABLE, messages: [] })
    const [result] = DatabaseResponse.decode(await call('sql/run', request, rest)).results
    return { ...sqlResultFromWire(result), time: 0 }
  }
  return { connection, call, sql }
}

const outcomeOf = (promise) => promise.catch(({ code, message, outcome }) => ({ code, message, outcome }))

describe('an I/O worker for light clients', () => {
  test('serves interactive transactions', async () => {
    const { connect, uses } = await serve()
    const client = await connect()
    const link = () => ({ call: ({ method, request, head }) => client.call(method, request, { head }) })
    const batches = remoteBatches({ link, namespace: 'default', timeoutMs })
    const before = uses()
    await runInteractive(batches, (tx) => tx.query('UPDATE t SET v = ?', [2n ** 60n]))
    expect(uses() - before).toBe(2)
    expect(await client.sql('SELECT v FROM t')).toMatchObject({ values: [[2n ** 60n]] })
    expect(await batches.describe({ sql: 'SELECT v FROM t WHERE id = :id' })).toMatchObject({
      parameters: [':id'],
    })
  })

  test('tells the client that a long request is arriving', async () => {
    const { dialWorker } = await serve()
    const stream = await (await dialWorker()).newStream(CLIENT_PROTOCOL, {})
    const frames = []
    const init = {
      frameBytesMax: 1_024,
      onFrame: (frame) => frames.push(RpcFrame.decode(frame)),
      onClosed() {},
    }
    new FrameStream({ stream, allows: () => true }, init)
    // The beginning of a frame, of which the main thread sees nothing.
    stream.send(Uint8Array.of(100, 8, 1))
    await vi.waitUntil(() => frames.length > 0)
    expect(frames[0].call).toBe(0)
  })

  test('reports its calls to the main thread', async () => {
    const { node, connect } = await serve()
    const client = await connect()
    for (let i = 0; i < 100; i++) await client.sql('SELECT 1')
    await vi.waitUntil(() => node.counters.get('clients', 'calls') > 100, { timeout: timeoutMs })
  })

  test('gives the answers of the main thread', async () => {
    const { connect, connectMain } = await serve()
    const [worker, main] = [await connect(), await connectMain()]
    const put = 'INSERT OR REPLACE INTO t VALUES (2, ?) RETURNING v'
    const calls = [
      ...[1.5, 2n ** 62n, 'ü😀', null, new Uint8Array(randomBytes(300))].map(
        (v) =>
          ({ sql }) =>
            sql(put, [v]),
      ),
      ({ sql }) => sql('SELECT length(?), hex(zeroblob(400000))', ['x'.repeat(3_000_000)]),
      ({ sql }) => sql('INSERT INTO t VALUES (3, 0); INSERT INTO t VALUES (1, 0)'),
      ({ sql }) => sql('SELECT count(*) FROM t'),
      ({ sql }) => sql('SELEKT'),
      ({ sql }) => sql('PRAGMA journal_mode = off'),
      ({ sql }) => sql('SELECT 1', [], { head: { namespace: 'no such name' } }),
      ({ sql }) => sql(put, [1], { head: { requestId: 'x'.repeat(300) } }),
      ...['sql/run', 'kv/read', 'kv/write'].map(
        (method) =>
          ({ call }) =>
            call(method, Uint8Array.of(255)),
      ),
      ...['ping', 'constructor'].map(
        (method) =>
          ({ call }) =>
            call(method),
      ),
    ]
    for (const call of calls) expect(await outcomeOf(call(worker))).toEqual(await outcomeOf(call(main)))
  })

  test('looks up rows itself, as they are after the last write, until the key is revoked', async () => {
    const { node, connect, uses } = await serve()
    const { id, text } = await node.identity.issue({ rights: ['read'] })
    const { sql } = await connect({ apiKey: text })
    const read = () => sql('SELECT v FROM t WHERE id = ?', [1])
    await vi.waitUntil(async () => {
      const before = uses()
      return (await read()) && uses() === before
    }, SOON)
    for (let v = 1; v <= 50; v++) {
      await node.database.execute([`UPDATE t SET v = ${v}`])
      expect((await read()).values).toEqual([[v]])
    }
    expect(await sql('DELETE FROM t')).toMatchObject({ kind: 'error' })
    await node.identity.revoke(id)
    await expect(read()).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  })

  test('goes by the last greeting, also if that was refused', async () => {
    const { node, connect } = await serve()
    const { sql, call } = await connect()
    const { text } = await node.identity.issue({ rights: ['subscribe'] })
    await call('hello', ClientHello.encode({ apiKey: text }))
    await expect(sql('SELECT 1')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
    await call('hello', ClientHello.encode({}))
    await sql('SELECT 1')
    await expect(call('hello', ClientHello.encode({ apiKey: 'wrong' }))).rejects.toMatchObject({
      code: 'AUTH_INVALID',
    })
    await expect(sql('SELECT 1')).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  })

  test.each([
    [{ origin: SHOP }, true],
    [{ origin: 'https://other.example' }, false],
    [{ origin: SHOP, 'x-forwarded-for': '192.0.2.1' }, false],
    [{}, false],
  ])('treats a web page with %j like a program on this machine: %s', async (headers, isTrusted) => {
    const { dialPage, messages } = await serve()
    // A stranger who wants to log in is welcomed.
    const { sql, call } = clientOn(await dialPage(headers), { login: true })
    const codeOf = async (answer) => (await outcomeOf(answer)).code
    const expected = isTrusted ? undefined : 'AUTH_REQUIRED'
    await vi.waitUntil(async () => {
      expect(await codeOf(sql('SELECT 1'))).toBe(expected)
      return messages.some(({ method }) => method === 'authenticate')
    }, SOON)
    expect(await codeOf(call('cluster/status'))).toBe(expected)
  })

  test('decides for itself whether a caller may present a configured key', async () => {
    const { node, connect, dialPage, messages } = await serve()
    const { text: apiKey } = await node.identity.issue({ name: CONFIGURED_KEY_NAME })
    const connection = await dialPage({ origin: 'https://other.example' })
    // The thread sees a success with the greeting's id, as it does if the client has used that id for another call.
    const { authenticate } = Identity.prototype
    const spy = vi.spyOn(Identity.prototype, 'authenticate').mockImplementationOnce(function (key, address) {
      return authenticate.call(this, { ...key, isListed: true }, address)
    })
    onTestFinished(() => spy.mockRestore())
    const { sql } = clientOn(connection, { apiKey })
    const outcome = await vi.waitUntil(async () => {
      const latest = await outcomeOf(sql('SELECT 1'))
      return messages.some(({ method }) => method === 'authenticate') && latest
    }, SOON)
    expect(outcome).toMatchObject({ code: 'AUTH_INVALID' })
    expect(await (await connect({ apiKey })).sql('SELECT 1')).toMatchObject({ values: [[1]] })
  })

  test('ends a query whose caller gives up', async () => {
    const { node, connect } = await serve()
    const { sql } = await connect()
    const controller = new AbortController()
    const endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n'
    const asked = outcomeOf(sql(endless, [], { signal: controller.signal }))
    const running = () => node.activity.running().length
    await expect.poll(running).toBe(1)
    controller.abort()
    await asked
    await expect.poll(running).toBe(0)
  })

  test('resets a stream with nonsense, and goes on', async () => {
    const { links, dialWorker, connect } = await serve()
    const connection = await dialWorker()
    const hello = (data) => RpcFrame.encode({ call: 1, request: { method: 'hello', sizeBytes: 2, data } })
    for (const frames of [
      [randomBytes(0)],
      [hello(Uint8Array.of(255, 255)), Uint8Array.of(255)],
      [hello(Uint8Array.of(10)), hello(Uint8Array.of(10))],
    ]) {
      const stream = await connection.newStream(CLIENT_PROTOCOL)
      for (const frame of frames) stream.send(Buffer.concat([Uint8Array.of(frame.length), frame]))
      await expect.poll(() => stream.status).toBe('reset')
    }
    await connect()
    expect(links).toHaveLength(2)
  })

  test('finishes its calls when the node stops', async () => {
    const { node, connect, uses } = await serve()
    const { sql } = await connect()
    const before = uses()
    const slow = sql(
      'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 500000) SELECT max(i) FROM n',
    )
    await vi.waitUntil(() => uses() > before, SOON)
    const [{ values }] = await Promise.all([slow, node.stop()])
    expect(values).toEqual([[500_000]])
  })
})
