/**
 * Limits on the resources that clients can take from a node. Its services are stand-ins, and connections are in memory.
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import { ANONYMOUS } from '../../../../src/api/access/index.ts'
import { sqlRequestToWire } from '../../../../src/api/index.ts'
import { Counters, DebrosError, silentLogger } from '../../../../src/base/index.ts'
import { HOST_DEFAULTS } from '../../../../src/p2p/defaults.ts'
import { CLIENT_METHODS } from '../../../../src/server/client-protocol/client-methods.ts'
import { ClientServer } from '../../../../src/server/client-protocol/client-server.ts'
import {
  CLIENT_LIMITS,
  type ClientLimits,
  clientsMax,
} from '../../../../src/server/client-protocol/limits.ts'
import { ClientHello, ClientReadLevel, ClientSqlRequest } from '../../../../src/wire/index.ts'
import { FrameStream, RpcCaller } from '../../../../src/wire/rpc/index.ts'
import { otherThreads, ownMemory } from '../../../caller-memory.ts'
import { holdTimeouts } from '../../../clocks.ts'
import { streamPair } from '../../wire/rpc/stream-pair.ts'

const timeoutMs = 60_000
const ROWS = { columns: ['a'], types: ['text'], values: Array(2_000).fill(['x'.repeat(500)]) }

async function serve(limits: Partial<ClientLimits>, services: object = {}, trustedGateways: string[] = []) {
  let accept = (..._: unknown[]): void => {}
  const host = {
    peerId: 'peer',
    handle: async (_protocol, handler) => (accept = handler),
    unhandle: async () => {},
  }
  const identity = {
    authenticate: async ({ kind }) => {
      if (kind === 'key') throw new DebrosError('AUTH_INVALID', 'no')
      return ANONYMOUS
    },
    decide: () => ({ allowed: true }),
    watch: () => () => {},
  }
  const database = {
    async *parts() {
      yield ROWS
    },
  }
  const warn = vi.fn()
  const node = {
    id: 'n',
    counters: new Counters(),
    identity,
    database,
    cluster: { leader: () => ({}) },
    ...services,
  }
  const components = { host, node: () => node, logger: { ...silentLogger, warn } } as never // only the members that are used
  const server = new ClientServer(components, { version: '1', limits, threads: 1, trustedGateways })
  await server.start()
  onTestFinished(() => server.stop())
  const connect = ({ address = '10.0.0.1', greeting = {} } = {}) => {
    const caller = new RpcCaller({
      open: async (init) => {
        const [ours, theirs] = streamPair()
        accept(theirs.stream, { remoteAddr: { getComponents: () => [{ value: address }] } })
        return new FrameStream({ stream: ours.stream, allows: () => true }, init)
      },
      greeting: () => ({ method: 'hello', request: ClientHello.encode(greeting) }),
    })
    onTestFinished(() => caller.close())
    return caller
  }
  return { connect, warn, server }
}

const ping = { method: 'ping', request: new Uint8Array(), timeoutMs }
const sql = sqlRequestToWire({
  ...{ namespace: '', mode: 'query', transaction: false },
  statements: [{ sql: 'SELECT a FROM t', positional: [], named: {} }],
})
const query = {
  method: 'sql/rows',
  timeoutMs,
  request: ClientSqlRequest.encode({ sql, level: ClientReadLevel.NONE }),
}

test('client limits - count what I/O workers hold, until they return it', async () => {
  const others = otherThreads(950_000)
  const memory = ownMemory(1_000_000, { others })
  const caller = (await serve({})).connect()
  await caller.call(ping)
  const large = { ...ping, request: new Uint8Array(100_000) }
  await expect(caller.call(large)).rejects.toMatchObject({ code: 'RPC_BUSY' })
  others.bytes = 0
  await caller.call(large)
  await expect.poll(() => memory.usedBytes).toBe(0)
})

test('client limits - connections, from one address and in all', async () => {
  const { connect, warn } = await serve({ connectionsMax: 5, connectionsPerHostMax: 2 })
  const first = [connect(), connect()]
  for (const caller of first) await caller.call(ping)
  await expect(connect().call(ping)).rejects.toMatchObject({
    ...{ code: 'PEER_UNREACHABLE', retryable: true },
    message: expect.stringContaining('the limit is 2 from this address (raise node.max_clients_per_address'),
  })
  const others = ['10.0.0.2', '127.0.0.1', '127.0.0.1'].map((address) => connect({ address }))
  for (const caller of others) await caller.call(ping)
  await expect(connect({ address: '127.0.0.1' }).call(ping)).rejects.toMatchObject({
    code: 'PEER_UNREACHABLE',
    message: expect.stringContaining('the limit is 5'),
  })
  expect(warn).toHaveBeenCalledExactlyOnceWith(
    expect.objectContaining({ host: '10.0.0.1' }),
    expect.any(String),
  )
  first[0].close()
  await vi.waitFor(() => connect().call(ping))
})

test('client limits - an end user gets half of the connections, a share all, and others still get in', async () => {
  const identity = {
    authenticate: async ({ text }) => ({ text }),
    holderOf: ({ text }) => ({ share: text.split('/')[0], caller: text.split('/')[1] }),
    watch: () => () => {},
  }
  const as = async (connect, apiKey) => {
    const caller = connect({ greeting: { apiKey } })
    await caller.call(ping)
    return caller
  }
  const refused = { code: 'PEER_UNREACHABLE', retryable: true }
  const users = await serve({ connectionsMax: 16 }, { identity })
  const [first] = await Promise.all(Array.from({ length: 8 }, () => as(users.connect, 'app/eve')))
  await expect(as(users.connect, 'app/eve')).rejects.toMatchObject(refused)
  first.close()
  await vi.waitFor(() => as(users.connect, 'app/eve'))
  await as(users.connect, 'app/anna')

  const { connect } = await serve({ connectionsMax: 16 }, { identity })
  await Promise.all(Array.from({ length: 16 }, () => as(connect, 'app')))
  await expect(as(connect, 'app')).rejects.toMatchObject(refused)
  await as(connect, 'other')
})

test('only this machine and trusted gateways may present a configured key', async () => {
  const identity = {
    async authenticate({ isListed }) {
      if (!isListed) throw new DebrosError('AUTH_INVALID', 'not listed')
      return ANONYMOUS
    },
    watch: () => () => {},
  }
  const { connect, server } = await serve({}, { identity }, ['10.1.0.0/16'])
  const from = (address) => connect({ address, greeting: { apiKey: 'configured' } }).call(ping)
  await from('10.1.2.3')
  await from('127.0.0.1')
  await expect(from('10.2.2.3')).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  expect(server.forThread(1).describe().trustedGateways).toEqual(['10.1.0.0/16'])
})

test('client limits - small calls are served while others hold all memory', async () => {
  const limitBytes = 32 * 2 ** 20
  const others = otherThreads(limitBytes)
  ownMemory(limitBytes, { others })
  const caller = (await serve({})).connect()
  await caller.call(ping)
  await caller.call({ ...ping, request: new Uint8Array(100_000) })
  await expect(caller.call({ ...ping, request: new Uint8Array(200_000) })).rejects.toMatchObject({
    code: 'RPC_BUSY',
  })
  others.bytes = 10 * limitBytes
  await caller.call({ ...ping, request: new Uint8Array(10_000) })
})

test('client limits - nodes that join have room when clients have none left', () => {
  expect(CLIENT_LIMITS.connectionsMax).toBeLessThan(HOST_DEFAULTS.strangersMax)
  expect([500, HOST_DEFAULTS.strangersMax, 1].map(clientsMax)).toEqual([400, 5_000, 1])
})

test('client limits - unread results', async () => {
  const expire = holdTimeouts(300)
  const pages = 1_200_000 // the size of ROWS
  ownMemory(1.7 * pages, { isPatient: true }) // responses may exceed it by half
  const { connect } = await serve({ responsesBytesMax: pages, readerPauseMs: 300 })
  const slow = connect()
  const rows = await slow.stream(query)
  // A connection may hold one result. Others get the rest.
  await expect(slow.stream(query)).rejects.toMatchObject({ code: 'RPC_BUSY', retryable: true })
  await connect().stream(query)
  await expect(connect().stream(query)).rejects.toMatchObject({ code: 'RPC_BUSY' })
  await slow.call(ping) // by now, the stream waits for its reader
  expire()
  const read = async () => {
    for await (const _ of rows);
  }
  await expect(read()).rejects.toMatchObject({ code: 'RPC_STREAM_EXPIRED' })
  await (await slow.stream(query))[Symbol.asyncIterator]().next()
})

test('client limits - paused streams count in the account, and do not fail the other calls of their connection', async () => {
  const memory = ownMemory(2 ** 30)
  const endless = async function* () {
    for (;;) yield new Uint8Array(500_000)
  }
  const methods = CLIENT_METHODS as Map<string, unknown>
  methods.set('endless', async () => endless())
  onTestFinished(() => void methods.delete('endless'))
  const caller = (await serve({ responsesBytesMax: 1_200_000 })).connect()
  for (let i = 0; i < 3; i++) await caller.stream({ ...ping, method: 'endless' })
  await expect.poll(() => memory.usedBytes).toBe(1_500_000)
  await caller.call(ping)
  caller.close()
  await expect.poll(() => memory.usedBytes).toBe(0)
})

test('client limits - calls in progress, and the size of requests', async () => {
  const never = {
    async *parts() {
      await new Promise(() => {})
    },
  }
  const { connect } = await serve({ callsMax: 3, requestBytesMax: 1_000 }, { database: never })
  const caller = connect()
  await caller.call(ping)
  const stopped = new AbortController()
  const calls = [1, 2, 3].map(() => caller.call({ ...query, signal: stopped.signal }).catch(() => {}))
  await expect(caller.call(query)).rejects.toMatchObject({ code: 'RPC_BUSY', retryable: true })
  await expect(connect().call({ ...ping, request: new Uint8Array(1_001) })).rejects.toMatchObject({
    code: 'RPC_REQUEST_TOO_LARGE',
  })
  stopped.abort()
  await Promise.all(calls)
})

test('client limits - time without a valid credential', { tags: 'ci' }, async () => {
  using clock = vi.spyOn(performance, 'now').mockReturnValue(0)
  const { connect } = await serve({ greetingMs: 100 })
  const stranger = connect({ greeting: { apiKey: 'guess' } })
  await expect(stranger.call(ping)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  expect(stranger.bytesReceived).toBeDefined()
  clock.mockReturnValue(101)
  await vi.waitFor(() => expect(stranger.bytesReceived).toBeUndefined())
})
