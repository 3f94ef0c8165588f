/** A well-formed request for every entry of the routing tables, so that validation cannot hide a missing check. */

import { createHash } from 'node:crypto'
import { z } from 'zod'
import * as api from '../../../src/api/index.ts'
import { CLIENT_METHODS } from '../../../src/server/client-protocol/client-methods.ts'
import { CALLS } from '../../../src/server/console/console.ts'
import { ROUTES } from '../../../src/server/gateway/routes.ts'
import { API_ROUTES } from '../../../src/server/rqlite/routes.ts'
import { NEW_SESSION } from '../../../src/sql/portable/index.ts'
import * as wire from '../../../src/wire/index.ts'

const READ = 'SELECT * FROM secrets'
const WRITE = 'DELETE FROM secrets'
const WALLET = `0x${'1'.repeat(40)}`
const NOWHERE = '127.0.0.1:1'

/** Values by field name. Any other string is `secrets`, the name of the operator's table, key and topic. */
const FIELDS = {
  sql: READ,
  schema: 'CREATE TABLE IF NOT EXISTS planted (a)',
  wallet: WALLET,
  rights: ['admin'],
  data_base64: 'eA==',
  url: 'http://nowhere.invalid',
  multiaddr: '/ip4/127.0.0.1/tcp/1',
  requests: [{ type: 'execute', stmt: { sql: READ } }, { type: 'close' }],
  batch: { steps: [{ stmt: { sql: READ } }] },
}

function sample(schema, name = '', needs = []) {
  if (schema.contentEncoding === 'base64') return btoa('secrets')
  if (name === 'statements') return [schema.items?.type === 'object' ? { sql: WRITE } : WRITE]
  if (name in FIELDS) return FIELDS[name]
  const [first] = schema.anyOf ?? schema.oneOf ?? []
  if (first) return sample(first, name)
  if (schema.enum || 'const' in schema) return schema.const ?? schema.enum[0]
  if (schema.type === 'array') return [sample(schema.items ?? {})]
  if (schema.type === 'boolean') return false
  if (schema.type === 'integer' || schema.type === 'number') return Math.max(1, schema.minimum ?? 1)
  if (schema.type !== 'object') return 'secrets'
  const wanted = [...(schema.required ?? []), ...needs, 'statements', ...Object.keys(FIELDS)]
  const fields = Object.entries(schema.properties ?? {}).filter(([key]) => wanted.includes(key))
  return Object.fromEntries(fields.map(([key, value]) => [key, sample(value, key)]))
}

function bodyOf(schema, namespace: string, needs = []): string {
  const described = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' })
  const body = sample(described, '', needs)
  for (const name of ['namespace', 'name']) if (described.properties?.[name]) body[name] = namespace
  return JSON.stringify(body)
}

export function consoleRequests(namespace: string) {
  return [
    { name: 'console page', method: 'GET', path: '/console/' },
    ...[...CALLS].map(([name, { body }]) => ({
      name: `console ${name}`,
      method: 'POST',
      path: `/console/api/${name}`,
      body: body ? bodyOf(body, namespace) : WRITE,
    })),
  ]
}

export function apiRequests() {
  const query = new URLSearchParams({ q: READ })
  return API_ROUTES.flatMap(({ path, methods }) =>
    methods.map((method) => ({
      name: `api ${method} ${path}`,
      method,
      path: `${path}?${query}`,
      body: method === 'GET' ? undefined : JSON.stringify([WRITE]),
    })),
  )
}

/** `parts` has values for the parameters in paths. */
export function gatewayRequests(namespace: string, parts = {}) {
  return ROUTES.flatMap(({ path, methods, needs, body, rawBody, query: known = {} }) => {
    // An unknown parameter would be rejected before any right is checked.
    const query = new URLSearchParams({
      ...('namespace' in known && { namespace }),
      ...('state' in known && { state: 'true' }),
      ...(needs && { [needs]: FIELDS[needs] ?? 'secrets' }),
    })
    return methods.map((method) => ({
      name: `gateway ${method} ${path}`,
      method,
      path: `${path.replace(/\{(\w+)\}/g, (_, part) => parts[part] ?? FIELDS[part] ?? 'secrets')}?${query}`,
      body: method === 'GET' ? undefined : body ? bodyOf(body.schema, namespace, body.needs) : rawBody,
    }))
  })
}

/** What to send on each of the gateway's WebSockets. */
export const SOCKET_MESSAGES = {
  '/v1/pubsub/ws': () => ['planted'],
  '/v1/ws': () => [{ op: 'subscribe', id: '1', what: 'keys', state: true }],
  '/': (jwt?: string) => [
    { type: 'hello', jwt: jwt ?? null },
    { type: 'request', request_id: 1, request: { type: 'open_stream', stream_id: 1 } },
    { type: 'request', request_id: 2, request: { type: 'execute', stream_id: 1, stmt: { sql: READ } } },
  ],
}

/** `keyId` and `appId` name an API key and an app of the operator. */
export function clientRequests(namespace: string, keyId: string, appId = 'secrets') {
  const [key, topic] = [Buffer.from('secrets'), 'secrets']
  const statement = (sql: string) => ({ sql, positional: [], named: {} })
  const sql = (mode, one, more = {}) =>
    wire.ClientSqlRequest.encode({
      sql: api.sqlRequestToWire({ namespace, mode, statements: [one], ...more }),
    })
  const read = sql('query', statement(READ))
  const feed = (what) => wire.ClientFeedRequest.encode({ what, state: true })
  const newKey = { id: `ak_${[...keyId.slice(3)].reverse().join('')}`, hash: new Uint8Array(32) }
  const samples: [RegExp, Uint8Array][] = [
    [/^sql\/run$/, sql('execute', statement(WRITE))],
    [
      /^sql\/file/,
      sql('query', api.fileRequestToWire({ table: 'secrets', column: 'secrets', key: 'secrets' })),
    ],
    [
      /^sql\/from-device/,
      sql('execute', statement(WRITE), {
        device: {
          id: 'a'.repeat(32),
          writes: [{ number: 1, count: 1, timeMs: Date.now(), seed: new Uint8Array(16) }],
        },
      }),
    ],
    [/^sql\//, read],
    [/^batch\//, api.encodeBatchCall({ steps: [statement(READ)], state: NEW_SESSION })],
    [/^kv\/read/, wire.ClientKvRead.encode({ read: { get: key } })],
    [
      /^kv\/write/,
      wire.KvRequest.encode(api.kvCommandToWire({ namespace, operations: [{ kind: 'delete', key }] })),
    ],
    [/^kv\/wait/, wire.KvWaitRequest.encode({ key })],
    [
      /^upload/,
      wire.ClientUpload.encode({
        id: createHash('sha256').update(read).digest(),
        sizeBytes: read.length,
        data: read,
      }),
    ],
    [/^feed\/query/, feed(api.liveQueryToWire(READ))],
    [/^feed\//, feed(new Uint8Array())],
    [/^copy\//, api.replicaRequestToWire({ device: 'a'.repeat(32), tables: [{ name: 'secrets' }] })],
    [/^pubsub\/(publish|repeat)/, wire.ClientPublish.encode({ topic, data: key })],
    [/^pubsub\/(keep|history|subscribe|presence)/, wire.ClientPresence.encode({ topic })],
    [/^apps\//, wire.ClientAppRequest.encode({ id: appId, name: 'planted' })],
    [/^grants\/set/, wire.ClientGrant.encode({ wallet: '*', rights: ['read'] })],
    [/^keys\/register/, wire.ClientKeyRegistration.encode(newKey)],
    [/^keys\/replace/, wire.ClientKeyReplacement.encode({ ...newKey, oldId: keyId })],
    [/^keys\/revoke/, wire.ClientKeyRevocation.encode({ id: keyId })],
    [/^cluster\/connect/, wire.ClientPeerAddress.encode({ address: NOWHERE })],
    [/namespaces/, Buffer.from(JSON.stringify(['delete', namespace]))],
    [/^login\/challenge/, wire.ClientChallengeRequest.encode({ wallet: WALLET })],
  ]
  return [...CLIENT_METHODS.keys()].map((method) => ({
    method,
    request: samples.find(([pattern]) => pattern.test(method))?.[1] ?? new Uint8Array(),
    head: { namespace },
    timeoutMs: 30_000,
  }))
}
