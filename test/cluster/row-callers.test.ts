/**
 * One table for all ways into a node, for a caller who only has the right `rows`. Routes, calls and methods are the
 * product's own, so a new one has to refuse such a caller, unless it is listed here.
 */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { Principal } from '../../src/api/access/index.ts'
import {
  encodeBatchCall,
  fileRequestToWire,
  liveQueryToWire,
  replicaRequestToWire,
  rowFilterToWire,
  sqlRequestToWire,
  toStatement,
} from '../../src/api/index.ts'
import { newClient } from '../../src/client/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { CLIENT_METHODS } from '../../src/server/client-protocol/client-methods.ts'
import { CALLS } from '../../src/server/console/console.ts'
import { ROUTES } from '../../src/server/gateway/routes.ts'
import { NEW_SESSION } from '../../src/sql/portable/index.ts'
import {
  ClientFeedRequest,
  ClientReadLevel,
  ClientSqlRequest,
  KvRequest,
  SqlMode,
} from '../../src/wire/index.ts'
import { forServers } from './for-servers.ts'
import { takenBy } from './gateway.ts'
import { PATIENT_READS } from './timing.ts'

/** Nobody but the owner of the namespace may learn this. */
const SECRET = 'tulip'
const SQL = 'SELECT text FROM notes'

/** They answer with what the rules allow. */
const BY_RULES = new Set([
  ...['query', 'find', 'find-one', 'select'].flatMap((name) => [
    `POST /v1/db/${name}`,
    `POST /v1/rqlite/${name}`,
  ]),
  ...['exec', 'transaction'].flatMap((name) => [`POST /v1/db/${name}`, `POST /v1/rqlite/${name}`]),
  ...[
    'sql/run',
    'batch/run',
    'sql/rows',
    'sql/file',
    'GET /v1/files/{table}/{column}',
    'feed/query',
    'feed/rows',
    'copy/follow',
    'GET /v1/db/live',
    'GET /v1/db/changes',
  ],
  ...[
    'POST /',
    'POST /v1/execute',
    'POST /v1/batch',
    'POST /v2/pipeline',
    'POST /v3/pipeline',
    'POST /v3/cursor',
  ],
])
/** Open to every caller: they tell nothing of what a namespace contains, or only what the caller may follow. */
const OPEN = new Set([
  'sql/from-device',
  'batch/describe', // names columns, but no rows
  ...['batch/abandon', 'pubsub/drain'], // need the caller's own handle
  ...['POST /v1/auth/token', 'GET /v1/auth/whoami', 'GET /v1/network/status'],
  ...['GET /v1/pubsub/topics', 'session', 'topics', 'pubsub/topics', 'pubsub/update', 'ping', 'whoami'],
  'namespaces', // only lists those that the caller administers
  'upload', // only stores bytes; the method that it then calls authorizes them
])
/** About logins, for which no right is needed, and about peers, which users manage. */
const OTHERS = new Set([
  ...[
    'POST /v1/network/connect',
    'POST /v1/network/disconnect',
    'POST /v1/proxy/anon',
    'DELETE /v1/auth/api-key',
  ],
  ...['challenge', 'log-in', 'refresh', 'log-out', 'end-connection'],
  ...[...CLIENT_METHODS.keys()].filter((name) => name.startsWith('login/')),
])
/** They are refused by what they contain. */
const STATEMENTS = /\/(?:schema|create-table|drop-table)$/

/** Valid for every route that takes a body. */
const BODY = {
  ...{
    sql: SQL,
    table: 'notes',
    ops: [{ kind: 'query', sql: SQL }],
    requests: [{ type: 'execute', stmt: { sql: SQL } }],
    stmt: { sql: SQL },
    batch: { steps: [{ stmt: { sql: SQL } }] },
    schema: 'CREATE TABLE t (a)',
    name: 'x',
    token: 1,
    ttl_ms: 1_000,
    ...{ dmap: 'x', key: 'x', keys: ['x'], value: 'eA==' },
  },
  ...{
    wallet: '*',
    rights: ['read'],
    topic: 'x',
    data_base64: 'eA==',
    memory: { count: 1 },
    return_results: true,
  },
}
/** The same for the console's calls. */
const CALL_BODY = {
  ...{
    sql: SQL,
    statements: [{ sql: SQL }],
    prefix: '',
    limit: 1,
    key: 'eA==',
    value: '',
    topic: 'x',
    data: 'x',
    format: 'sql',
  },
  ...{ id: 'x', name: 'x', wallet: '*', rights: ['read'], changes: {}, atMs: 1, index: 1 },
}

let node: DebrosNode
let key: string
let principal: Principal

beforeAll(async () => {
  node = await createNode({ timing: PATIENT_READS, dataDir: new MemoryDataDir(), http: {}, gateway: {} })
  const issued = await node.identity.issue({ rights: ['rows'] })
  key = issued.text
  principal = await node.identity.authenticate({ kind: 'key', text: key }, '127.0.0.1')
  await node.database.transaction([
    'CREATE TABLE notes (owner, text)',
    { sql: 'INSERT INTO notes VALUES (?, ?), (?, ?)', positional: [issued.id, 'mine', 'other', SECRET] },
    'CREATE TABLE letters (id INTEGER PRIMARY KEY, owner, text)',
    'INSERT INTO letters (owner, text) SELECT owner, text FROM notes',
    "INSERT INTO debros_rules VALUES ('notes', 'read', 'owner = caller()'), ('letters', 'read', 'owner = caller()')",
  ])
  const bytes = new TextEncoder().encode(SECRET)
  await node.storage.put(new TextEncoder().encode('x'), bytes)
  await node.pubsub.keep('x', { count: 10 })
  await node.pubsub.publish('x', bytes)
})

afterAll(() => node?.stop())

async function knock(url: string, method: string, body: object): Promise<{ status: number; text: string }> {
  const headers = { 'x-api-key': key, 'content-type': 'application/json' }
  const response = await fetch(url, {
    method,
    headers,
    ...(method !== 'GET' && { body: JSON.stringify(body) }),
  })
  const isFeed = response.headers.get('content-type')?.startsWith('text/event-stream') === true
  return {
    status: response.status,
    text: isFeed ? await firstOf(response.body ?? []) : await response.text(),
  }
}

/** Feeds never end. */
async function firstOf(parts: AsyncIterable<Uint8Array>): Promise<string> {
  const texts: string[] = []
  for await (const part of parts) {
    texts.push(Buffer.from(part).toString('latin1'))
    if (texts.join('').includes('mine')) break
  }
  return texts.join('')
}

function judge(name: string, isRefused: boolean, text: string): void {
  expect(text, name).not.toContain(SECRET)
  if (OTHERS.has(name)) return
  expect([name, isRefused], text.slice(0, 200)).toEqual([name, !BY_RULES.has(name) && !OPEN.has(name)])
  if (BY_RULES.has(name) && !name.endsWith('exec')) expect(text, name).toContain('mine')
}

const routes = ROUTES.filter(({ access, replies }) => access !== 'public' && !(101 in replies))
test.each(routes.flatMap(({ methods, ...route }) => methods.map((method) => ({ ...route, method }))))(
  'row callers - $method $path',
  async (route) => {
    const { method, path, needs } = route
    const needed = needs === undefined ? '' : `&${needs}=${needs === 'sql' ? encodeURIComponent(SQL) : 'x'}`
    const url = `${node.gatewayUrl}${path.replaceAll(/\{\w+\}/g, 'x')}?${takenBy(route, { state: true }).query}${needed}`
    const file = `${node.gatewayUrl}/v1/files/letters/text?key=1`
    const { status, text } = await knock(
      path.startsWith('/v1/files/') ? file : url,
      method,
      path === '/' ? { statements: [SQL] } : takenBy(route, BODY).body,
    )
    const isRefused = STATEMENTS.test(path)
      ? status === 400 && text.includes('"sql_code":"denied"')
      : status === 403
    judge(`${method} ${path}`, isRefused, text)
  },
)

test.each([...CALLS.keys()])('row callers - the console: %s', async (name) => {
  const body =
    {
      'end-statement': { id: 1 },
      'key-delete-if': { ...CALL_BODY, revision: 1 },
      transaction: { statements: [SQL] },
    }[name] ?? CALL_BODY
  const { status, text } = await knock(`${node.apiUrl}/console/api/${name}`, 'POST', body)
  judge(name, status === 403 || /that you may change/.test(text), text)
})

/** Requests that are not refused for being empty. */
const REQUESTS: Readonly<Record<string, () => Uint8Array>> = {
  namespaces: () => Buffer.from('["list"]'),
  'sql/run': () => sqlRequest(SqlMode.REQUEST),
  'batch/run': () => encodeBatchCall({ steps: [toStatement(SQL)], state: NEW_SESSION }),
  'sql/rows': () => sqlRequest(SqlMode.QUERY),
  'sql/file': () => {
    const statements = [fileRequestToWire({ table: 'letters', column: 'text', key: 1 })]
    const sql = sqlRequestToWire({ namespace: '', mode: 'query', transaction: false, statements })
    return ClientSqlRequest.encode({ sql, level: ClientReadLevel.WEAK, messages: [] })
  },
  'sql/from-device': () => {
    const write = { number: 1, after: 0, timeMs: 0, seed: new Uint8Array(16), count: 0 }
    const device = { id: '0'.repeat(32), owner: '', known: 0, writes: [write] }
    const sql = { namespace: '', mode: SqlMode.EXECUTE, transaction: true, statements: [], device }
    return ClientSqlRequest.encode({
      sql: { ...sql, stepsMax: 0, qualifyColumns: false },
      ...{ level: ClientReadLevel.WEAK, messages: [] },
    })
  },
  'feed/query': () => ClientFeedRequest.encode({ what: liveQueryToWire({ sql: SQL }), state: true }),
  'feed/rows': () => ClientFeedRequest.encode({ what: rowFilterToWire({}), state: true }),
  'copy/follow': () => replicaRequestToWire({ device: '0'.repeat(32), tables: [{ name: 'letters' }] }),
  'kv/write': () =>
    KvRequest.encode({
      namespace: '',
      operations: [{ put: { key: Uint8Array.of(120), value: new Uint8Array() } }],
    }),
}

function sqlRequest(mode: SqlMode): Uint8Array {
  const statements = [{ sql: SQL, positional: [], named: [], sameSql: false }]
  const sql = { namespace: '', mode, transaction: false, statements, stepsMax: 0, qualifyColumns: false }
  return ClientSqlRequest.encode({ sql, level: ClientReadLevel.WEAK, messages: [] })
}

test.each([...CLIENT_METHODS])('row callers - clients: %s', async (name, method) => {
  const refuse = (reason: string): never => {
    throw new Error(`refused: ${reason}`)
  }
  const call = {
    ...{ principal, namespace: 'default', timeoutMs: 5_000, requestId: undefined },
    signal: AbortSignal.timeout(5_000),
    may: (right, resource) => node.identity.decide(principal, right, resource).allowed,
    check: (right, resource) => {
      const decision = node.identity.decide(principal, right, resource)
      if (!decision.allowed) refuse(decision.reason)
    },
    hold: () => () => {},
  }
  const request = REQUESTS[name]?.() ?? new Uint8Array()
  const components = { services: forServers(node), peerId: '', version: '', host: '127.0.0.1' }
  const outcome = await method(components, request, call)
    .then(textOf)
    .catch((error) => error)
  judge(name, outcome instanceof Error, String(outcome))
})

async function textOf(answer: Uint8Array | AsyncIterable<Uint8Array>): Promise<string> {
  return answer instanceof Uint8Array ? Buffer.from(answer).toString('latin1') : await firstOf(answer)
}

test('row callers - a row that changes hands leaves one live query, and enters another', async () => {
  const people = await Promise.all(
    [1, 2].map(async () => {
      const { id, text } = await node.identity.issue({ rights: ['rows'] })
      return { id, principal: await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1') }
    }),
  )
  const [anna, bert] = people
  await node.database.transaction([
    'CREATE TABLE tasks (id INTEGER PRIMARY KEY, owner, text)',
    'CREATE TABLE shares (task, person)',
    `INSERT INTO debros_rules VALUES ('tasks', 'read',
      'owner = caller() OR EXISTS (SELECT 1 FROM shares WHERE task = tasks.id AND person = caller())')`,
    { sql: "INSERT INTO tasks VALUES (1, ?, 'one')", positional: [anna.id] },
  ])
  const feeds = await Promise.all(
    people.map(({ principal }) => node.database.live('SELECT text FROM tasks', { principal })),
  )
  const seen: string[][] = [[], []]
  const has = (...counts: readonly number[]) =>
    vi.waitUntil(() => counts.every((count, i) => seen[i].length === count), { timeout: 20_000 })
  const reading = feeds.map(async (feed, i) => {
    for await (const event of feed) {
      if (event.type === 'state') for (const { text } of event.items) seen[i].push(`+${text}`)
      if (event.type !== 'changes') continue
      for (const change of event.changes) {
        if (change.kind === 'add') seen[i].push(`+${change.row.text}`)
        if (change.kind === 'remove') seen[i].push('-')
      }
    }
  })
  await has(1, 0)
  await node.database.query('UPDATE tasks SET owner = ?', [bert.id])
  await has(2, 1)
  // A rule reads this table, although the query does not.
  await node.database.query('INSERT INTO shares VALUES (1, ?)', [anna.id])
  await has(3, 1)
  await node.database.query("DELETE FROM debros_rules WHERE on_table = 'tasks'")
  await expect(Promise.all(reading)).rejects.toMatchObject({ code: 'FEED_QUERY_FAILED' })
  expect(seen).toEqual([['+one', '-', '+one'], ['+one']])
})

test('row callers - a row that changes hands leaves one feed of changes, and enters another', async () => {
  const [anna, bert] = await Promise.all(
    [1, 2].map(async () => {
      const { id, text } = await node.identity.issue({ rights: ['rows'] })
      return { id, principal: await node.identity.authenticate({ kind: 'key', text }, '127.0.0.1') }
    }),
  )
  await node.database.transaction([
    'CREATE TABLE jobs (id INTEGER PRIMARY KEY, owner, text)',
    'CREATE TABLE helpers (job, person)',
    "INSERT INTO debros_rules VALUES ('jobs', 'read', 'owner = caller()')",
    { sql: "INSERT INTO jobs VALUES (1, ?, 'one'), (2, 'nobody', 'two')", positional: [anna.id] },
  ])
  const follow = async ({ principal }) => {
    const feed = await node.database.changes({ tables: ['jobs'] }, { principal, state: true })
    const [{ items }] = await feed.read()
    return { feed, items }
  }
  const [hers, his] = [await follow(anna), await follow(bert)]
  const values = { id: 1, owner: anna.id, text: 'one' }
  expect([hers.items, his.items]).toEqual([[{ table: 'jobs', rowId: 1, values }], []])
  const live = await node.database.live('SELECT text FROM jobs', { principal: anna.principal })
  await live.read()
  // On a slow machine, a live query also reports that it pauses.
  const nextOf = async ({ feed }) => {
    const changes = (await feed.read())[0].changes
    if (changes.at(-1)?.kind !== 'throttled') return changes
    return changes.length > 1 ? changes.slice(0, -1) : await nextOf({ feed })
  }

  await node.database.query('UPDATE jobs SET owner = ? WHERE id = 1', [bert.id])
  const row = { table: 'jobs', rowId: 1 }
  expect(await nextOf(hers)).toEqual([{ kind: 'delete', ...row, before: values }])
  expect(await nextOf(his)).toEqual([{ kind: 'insert', ...row, after: { ...values, owner: bert.id } }])
  expect(await nextOf({ feed: live })).toEqual([{ kind: 'remove', at: 0 }])

  // A new rule reads another table, which is followed from then on.
  const allow = 'EXISTS (SELECT 1 FROM helpers WHERE job = jobs.id AND person = caller())'
  await node.database.query("UPDATE debros_rules SET allow = ? WHERE on_table = 'jobs'", [allow])
  expect(await nextOf(his)).toMatchObject([{ kind: 'delete', rowId: 1 }])
  await node.database.query('INSERT INTO helpers VALUES (1, ?)', [anna.id])
  expect(await nextOf(hers)).toMatchObject([{ kind: 'insert', rowId: 1, after: { owner: bert.id } }])
  expect(await nextOf({ feed: live })).toEqual([{ kind: 'add', at: 0, row: { text: 'one' } }])

  // Rules may depend on claims, and she may have others next time. So a cursor does not stand for a result.
  const first = await node.database.live('SELECT text FROM jobs', { principal: anna.principal })
  const from = (await first.read()).at(-1).cursor
  const next = await node.database.live('SELECT text FROM jobs', { principal: anna.principal, from })
  expect((await next.read()).map(({ type }) => type)).toContain('state')
  await Promise.all([hers.feed, his.feed, live, first, next].map((feed) => feed.close()))
})

test('row callers - where the option caller would have no effect, it is rejected', async () => {
  const options = { caller: { id: 'nobody' } } as object
  const client = newClient({ appName: 'default', bootstrapPeers: node.multiaddrs.slice(0, 1) })
  onTestFinished(() => client.disconnect())
  for (const follow of [
    () => node.database.live(SQL, options),
    () => node.database.changes({}, options),
    () => client.database().live(SQL, [], options),
    () => client.database().changes({}, options),
  ]) {
    await expect(follow()).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  }
  for (const route of ['query', 'exec', 'find', 'select', 'transaction']) {
    const body = { sql: SQL, table: 'notes', statements: [SQL], ...options }
    expect(await knock(`${node.gatewayUrl}/v1/db/${route}`, 'POST', body), route).toMatchObject({
      status: 400,
    })
  }
})
