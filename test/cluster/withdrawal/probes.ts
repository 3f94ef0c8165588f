/** One request for every route and method, and for the variants that take another path through a node. */
import { multiaddr } from '@multiformats/multiaddr'
import WebSocket from 'ws'
import * as api from '../../../src/api/index.ts'
import { LINK_FRAME } from '../../../src/base/system/index.ts'
import { greetingOf } from '../../../src/client/config.ts'
import { createDialer } from '../../../src/client/link/dialer.ts'
import { createTcpPeer } from '../../../src/client/link/tcp-peer.ts'
import { DatabaseLink } from '../../../src/deploy/process/database/link.ts'
import { STORAGE_OPERATIONS } from '../../../src/server/client-protocol/storage-protocol.ts'
import { SOCKET_PATHS } from '../../../src/server/gateway/application.ts'
import * as wire from '../../../src/wire/index.ts'
import { RpcCaller } from '../../../src/wire/rpc/index.ts'
import {
  apiRequests,
  clientRequests,
  consoleRequests,
  gatewayRequests,
  SOCKET_MESSAGES,
} from '../../operations/outsiders/requests.ts'

export interface Addresses {
  readonly api: string
  readonly gateway: string
  readonly peer: string
  /** The Unix socket of apps' processes. */
  readonly socket?: string
}

export interface Holder {
  readonly namespace: string
  readonly apiKey?: string
  readonly accessToken?: string
  /** The ids of an API key and of an app in the namespace. */
  readonly keyId: string
  readonly appId: string
  readonly headers?: Record<string, string>
}

/** What a probe receives. A stream calls `opened`, and a probe of two steps then waits for `later`. */
export class Exchange {
  text = ''
  hasBegun = false
  hasEnded = false
  readonly #abort = new AbortController()
  readonly #opened = Promise.withResolvers<void>()
  readonly signal = this.#abort.signal
  readonly opened = this.#opened.resolve
  readonly later: Promise<void>
  readonly ended: Promise<void>
  /** Resolves when the probe has ended, or its stream is open. */
  readonly begun: Promise<void>

  constructor(probe, later = Promise.resolve()) {
    this.later = later
    this.ended = probe(this).catch(({ code, message }) => this.add(`${code}: ${message}`))
    this.begun = Promise.race([this.ended, this.#opened.promise])
    this.begun.then(() => Object.assign(this, { hasBegun: true }))
    this.ended.then(() => Object.assign(this, { hasEnded: true }))
  }

  add(data: string | Uint8Array): void {
    this.text += Buffer.from(data).toString()
  }

  close(): Promise<void> {
    this.#abort.abort()
    return this.ended
  }
}

const READ = 'SELECT * FROM secrets'
const KEY = Buffer.from('secrets')
const LEVELS = ['NONE', 'WEAK', 'LINEARIZABLE', 'STRONG']

/** Connects as the holder, and returns all probes by name. */
export async function connect(at: Addresses, holder: Holder) {
  const [dialer, peer] = await Promise.all([createDialer(), createTcpPeer()])
  const rpc = new RpcCaller({
    open: (init, signal) => dialer.open(at.peer, init, signal),
    greeting: () => ({ method: 'hello', request: greetingOf('test', holder) }),
  })
  await rpc.call({ method: 'ping', request: new Uint8Array(), timeoutMs: 30_000 })
  const connection = await peer.dial(multiaddr(at.peer), AbortSignal.timeout(30_000))
  const link = at.socket && (await DatabaseLink.open(at.socket, holder.apiKey ?? holder.accessToken))
  const probes = new Map([
    ...httpProbes(at, holder),
    ...transactionProbes('gateway POST /v2/pipeline', async (body) => {
      const init = { method: 'POST', headers: headersOf(holder), body }
      return await (await fetch(`${at.gateway}/v2/pipeline`, init)).text()
    }),
    ...socketProbes(at, holder),
    ...(link ? linkProbes(link) : []),
    ...clientProbes(rpc, holder),
    ...storageProbes(connection, holder),
  ])
  const close = async () => {
    rpc.close()
    await Promise.all([dialer.stop(), peer.stop()])
  }
  return { probes, [Symbol.asyncDispose]: close }
}

function headersOf({ apiKey, accessToken, namespace, headers }: Holder) {
  const credential = apiKey ?? accessToken
  const authorization = credential && { authorization: `Bearer ${credential}` }
  return { 'content-type': 'application/json', 'x-namespace': namespace, ...authorization, ...headers }
}

function* httpProbes(at: Addresses, holder: Holder) {
  const { namespace, appId, keyId } = holder
  const post = (name, path, body) => ({ name, method: 'POST', path, body: JSON.stringify(body) })
  const write = { type: 'execute', stmt: { sql: 'DELETE FROM secrets' } }
  const gateway = [
    ...gatewayRequests(namespace, { id: appId }),
    post('gateway POST /v2/pipeline, a write', '/v2/pipeline', { requests: [write, { type: 'close' }] }),
    post('gateway POST /v1/db/exec, a write', '/v1/db/exec', write.stmt),
    post('gateway POST /v1/storage/increment, a new key', '/v1/storage/increment?key=count'),
  ]
  const console = [
    ...consoleRequests(namespace),
    post('console key-revoke, a known key', '/console/api/key-revoke', { id: keyId }),
    post('console sql, a read', '/console/api/sql', { statements: [{ sql: READ }] }),
    post('console query, a read', '/console/api/query', { statements: [{ sql: READ }] }),
  ]
  const requests = [
    ...gateway.map((request) => [at.gateway, request]),
    ...[...apiRequests(), ...console].map((request) => [at.api, request]),
  ]
  for (const [url, { name, method, path, body }] of requests) {
    const ask = async (exchange: Exchange) => {
      const init = { method, body, headers: headersOf(holder), redirect: 'manual', signal: exchange.signal }
      const response = await fetch(url + path, init)
      exchange.add(`${response.status} `)
      if (response.ok && /(?:watch|changes|live|subscribe|console health)$/.test(name)) exchange.opened()
      for await (const chunk of response.body ?? []) exchange.add(chunk)
    }
    yield [name, ask]
  }
}

/** Transactions that begin before the withdrawal, and go on after it. */
function* transactionProbes(path: string, post: (body: string) => Promise<string>) {
  const steps = {
    'a new transaction': [[], ['BEGIN', READ]],
    'a write in an open transaction': [['BEGIN'], ['DELETE FROM secrets RETURNING *', 'COMMIT']],
    COMMIT: [['BEGIN', 'DELETE FROM secrets'], ['COMMIT']],
  }
  for (const [name, [first, second]] of Object.entries(steps)) {
    const ask = async (exchange: Exchange) => {
      const send = async (statements: string[], baton?: string) => {
        const requests = statements.map((sql) => ({ type: 'execute', stmt: { sql } }))
        const text = await post(JSON.stringify({ baton, requests }))
        exchange.add(text)
        return JSON.parse(text).baton
      }
      const baton = await send(first)
      exchange.opened()
      await exchange.later
      await send(second, baton)
    }
    yield [`${path}, ${name}`, ask]
  }
}

function* linkProbes(link: DatabaseLink) {
  for (const [name, sql] of Object.entries({ 'a read': READ, 'a write': 'DELETE FROM secrets' })) {
    const ask = async (exchange: Exchange) =>
      exchange.add((await link.call(LINK_FRAME.statement, JSON.stringify([sql, []])))[2])
    yield [`socket statement, ${name}`, ask]
  }
  const calls = {
    'a new transaction': [undefined, ['write', [READ, []]]],
    'a write in an open transaction': [
      'SELECT 1',
      ['run', ['DELETE FROM secrets RETURNING *', []]],
      ['commit'],
    ],
    COMMIT: ['DELETE FROM secrets', ['commit']],
  }
  for (const [number, [name, [first, ...rest]]] of Object.entries(calls).entries()) {
    const ask = async (exchange: Exchange) => {
      const send = async (call) =>
        exchange.add((await link.call(LINK_FRAME.transaction, JSON.stringify([number, ...call])))[2])
      if (first) await send(['write', [first, []]])
      exchange.opened()
      await exchange.later
      for (const call of [...rest, ['close']]) await send(call)
    }
    yield [`socket transaction, ${name}`, ask]
  }
  yield* transactionProbes('socket pipeline', async (body) =>
    (await link.call(LINK_FRAME.pipeline, body))[2].slice(3),
  )
}

function* socketProbes(at: Addresses, holder: Holder) {
  const jwt = holder.apiKey ?? holder.accessToken
  const subscribe = (what) => [{ op: 'subscribe', id: '1', ...what }]
  const sockets = [
    ...[...SOCKET_PATHS.keys()].map((path) => [path, '', SOCKET_MESSAGES[path](jwt)]),
    ['/v1/pubsub/ws', ', listening', []],
    ['/v1/ws', ', a topic', subscribe({ topic: 'secrets' })],
    ['/v1/ws', ', rows', subscribe({ what: 'rows' })],
    ['/v1/ws', ', a live query', subscribe({ what: 'query', sql: READ })],
    ['/v1/ws', ', publishing', [{ op: 'publish', id: '1', topic: 'secrets', data: 'eA==' }]],
  ]
  for (const [path, variant, messages] of sockets) {
    const ask = (exchange: Exchange) => {
      const url = `${at.gateway}${path}${path === '/v1/pubsub/ws' ? '?topic=secrets' : ''}`
      const socket = new WebSocket(url, path === '/' ? 'hrana2' : [], { headers: headersOf(holder) })
      let unanswered = messages.length
      exchange.signal.addEventListener('abort', () => socket.terminate())
      socket.on('error', ({ message }) => exchange.add(message))
      socket.on('open', () => {
        for (const message of messages) socket.send(JSON.stringify(message))
        if (unanswered === 0) exchange.opened()
      })
      socket.on('message', (data) => {
        exchange.add(data)
        if (--unanswered === 0) exchange.opened()
        if (/"type":"(ended|error)"/.test(data)) socket.terminate()
      })
      return new Promise((resolve) => socket.on('close', resolve))
    }
    yield [`gateway WebSocket ${path}${variant}`, ask]
  }
}

function* clientProbes(rpc: RpcCaller, { namespace, keyId, appId }: Holder) {
  const sql = (mode, text, more) => {
    const statements = [{ sql: text, positional: [], named: {} }]
    return wire.ClientSqlRequest.encode({
      sql: api.sqlRequestToWire({ namespace, mode, statements }),
      ...more,
    })
  }
  const json = (...call) => Buffer.from(JSON.stringify(call))
  const large = `UPDATE secrets SET secrets = '${'x'.repeat(3 << 20)}'`
  const variants = [
    ...LEVELS.flatMap((level) => [
      ['sql/run', `a ${level} read`, sql('query', READ, { level })],
      ['sql/rows', level, sql('query', READ, { level })],
    ]),
    ...LEVELS.slice(0, -1).flatMap((level) => [
      ['kv/read', level, wire.ClientKvRead.encode({ read: { get: KEY }, level })],
      ['kv/read', `a ${level} list`, wire.ClientKvRead.encode({ read: { list: { limit: 100 } }, level })],
    ]),
    ['sql/run', 'a request that reads', sql('request', READ)],
    ['sql/run', 'a write that returns rows', sql('request', 'DELETE FROM secrets RETURNING *')],
    ['sql/run', 'an error that quotes a row', sql('query', "SELECT json_extract('1', secrets) FROM secrets")],
    ['sql/run', 'a large write', sql('execute', large)],
    [
      'sql/run',
      'an outbox',
      sql('request', 'DELETE FROM secrets WHERE 0', { messages: [{ topic: 'secrets', data: KEY }] }),
    ],
    ['pubsub/subscribe', 'from the start', wire.ClientSubscribe.encode({ topic: 'secrets', from: 'start' })],
    ['pubsub/topics', 'durable ones', wire.ClientTopics.encode({ kept: true })],
    ['namespaces', 'show', json('show', namespace)],
    ['namespaces', 'limit', json('limit', namespace, { callerWriteTimeMs: 50 })],
  ]
  const call = (method, request, signal) => ({
    method,
    request,
    head: { namespace },
    timeoutMs: 60_000,
    signal,
  })
  for (const [method, variant, request] of [
    ...clientRequests(namespace, keyId, appId).map(({ method, request }) => [method, '', request]),
    ...variants,
  ]) {
    const ask = async (exchange: Exchange) => {
      const init = call(method, request, exchange.signal)
      const isEndless = /^feed\/|^copy\/|subscribe$/.test(method)
      if (!isEndless && !/^sql\/(rows|file)/.test(method)) return exchange.add(await rpc.call(init))
      const stream = await rpc.stream(init)
      if (isEndless) exchange.opened()
      for await (const chunk of stream) exchange.add(chunk)
    }
    yield [`client ${method}${variant && `, ${variant}`}`, ask]
  }
  const waitForChange = async (exchange: Exchange) => {
    const read = wire.ClientKvRead.encode({ read: { get: KEY } })
    const [{ revision }] = wire.KvReadResponse.decode(await rpc.call(call('kv/read', read))).entries
    const changed = rpc.call(
      call('kv/wait', wire.KvWaitRequest.encode({ key: KEY, revision }), exchange.signal),
    )
    exchange.opened()
    exchange.add(await changed)
  }
  yield ['client kv/wait, pending', waitForChange]
  const writeOffline = async (exchange: Exchange) => {
    const send = (number: number, texts: string[]) => {
      const statements = texts.map((sql) => ({ sql, positional: [], named: {} }))
      const writes = [
        { number, after: number - 1, count: texts.length, timeMs: Date.now(), seed: new Uint8Array(16) },
      ]
      const sql = api.sqlRequestToWire({
        namespace,
        mode: 'execute',
        statements,
        device: { id: 'b'.repeat(32), writes },
      })
      return rpc.call(call('sql/from-device', wire.ClientSqlRequest.encode({ sql })))
    }
    await send(1, [])
    exchange.opened()
    await exchange.later
    exchange.add(await send(2, ['DELETE FROM secrets']))
  }
  yield ['client sql/from-device, once registered', writeOffline]
}

function* storageProbes(connection, { namespace, apiKey, accessToken }: Holder) {
  for (const type of STORAGE_OPERATIONS.keys()) {
    const ask = async (exchange: Exchange) => {
      const stream = await connection.newStream('/network/storage/1.0.0', { signal: exchange.signal })
      const chunks = Array.fromAsync(stream, (chunk) => chunk.subarray())
      const request = { type, namespace, key: 'secrets', api_key: apiKey, token: accessToken }
      stream.send(Buffer.from(JSON.stringify(request)))
      await stream.close()
      exchange.add(Buffer.concat(await chunks))
    }
    yield [`storage ${type}`, ask]
  }
}
