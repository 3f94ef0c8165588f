/**
 * Two programs on one node, each with a key for its own namespace. `beta` tries every way to learn something about
 * `alpha`, or to change it. The answers must be the same as for `nobody`, a namespace that does not exist.
 */
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type IssuedKey, type NetworkClient, newClient } from '../../src/client/index.ts'
import { createAuthorizer } from '../../src/index.ts'
import { CLIENT_METHODS } from '../../src/server/client-protocol/client-methods.ts'
import { LOGIN_METHODS } from '../../src/server/client-protocol/identity-methods.ts'
import { ROUTES } from '../../src/server/gateway/routes.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import {
  ClientHello,
  ClientKvRead,
  ClientPresenceUpdate,
  ClientPresenceUpdated,
  ClientReadLevel,
  ClientSqlRequest,
  ClientSubscribe,
  DatabaseResponse,
  KvReadResponse,
  KvRequest,
} from '../../src/wire/index.ts'
import { FrameStream, RpcCaller } from '../../src/wire/rpc/index.ts'
import { startGateway, takenBy } from './gateway.ts'

const SECRET = 'tulip'
const TABLE = 'ledger7'
const timeoutMs = 10_000

let cluster: TestCluster
let alphaKey: IssuedKey
let betaKey: IssuedKey
let alpha: NetworkClient
let beta: NetworkClient
let address: string
let http: string

beforeAll(async () => {
  const authorizer = createAuthorizer(
    JSON.stringify([{ username: 'admin', password: 'right', perms: ['all'] }]),
  )
  cluster = await startCluster({ nodes: 1, http: true, authorizer })
  const { node } = cluster.nodes[0]
  address = node.multiaddrs[0]
  http = String(node.apiUrl)
  const rights = ['read', 'write', 'publish', 'subscribe', 'admin'] as const
  alphaKey = await node.identity.issue({ rights }, { namespace: 'alpha' })
  betaKey = await node.identity.issue({ rights }, { namespace: 'beta' })
  const clientOf = ({ text }) => newClient({ appName: 'a', apiKey: text, bootstrapPeers: [address] })
  alpha = clientOf(alphaKey)
  beta = clientOf(betaKey)
  await alpha.database().query(`CREATE TABLE ${TABLE} (id INTEGER PRIMARY KEY, word TEXT)`)
  await alpha.database().query(`INSERT INTO ${TABLE} (word) VALUES ('${SECRET}'), ('x'), ('y')`)
  await alpha.storage().batch(['a', 'b', 'c'].map((key) => ({ put: `${TABLE}/${key}`, value: SECRET })))
  await beta.database().query('CREATE TABLE own (a)')
  await beta.storage().batch(['0', 'zz'].map((key) => ({ put: key, value: 'own' })))
})

afterAll(async () => {
  await Promise.all([alpha?.disconnect(), beta?.disconnect()])
  await cluster?.close()
})

/** The answer to a caller, without the name it asked about. */
async function told(call: Promise<unknown>, name: string): Promise<string> {
  const answer = await call.then(
    (result) => ({ result }),
    ({ code, message, outcome }) => ({ code, message, outcome }),
  )
  return JSON.stringify(answer).replaceAll(name, '*')
}

/** A raw connection, for frames that the client library does not send. */
async function dial(protocol: string, hello?: object): Promise<RpcCaller> {
  const libp2p = await createLibp2p({
    ...{ transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()] },
  })
  onTestFinished(() => libp2p.stop())
  const greeting = () => ({ method: 'hello', request: ClientHello.encode(hello ?? {}) })
  return new RpcCaller({
    open: async (init) => {
      const connection = await libp2p.dial(multiaddr(address), { force: true })
      return new FrameStream({ stream: await connection.newStream(protocol), allows: () => true }, init)
    },
    ...(hello && { greeting }),
  })
}

const CLIENT_PROTOCOL = '/debros/client/1.0.0'

test('isolation - calls that name the other namespace', async () => {
  const calls: ((namespace: string) => Promise<unknown>)[] = [
    (namespace) => beta.storage().get(`${TABLE}/a`, { namespace }),
    (namespace) => beta.storage().get('none', { namespace, level: 'none' }),
    (namespace) => beta.storage().list('', 10, { namespace }),
    (namespace) => beta.storage().put('a', 'b', { namespace }),
    (namespace) => beta.storage().delete(`${TABLE}/a`, { namespace }),
    (namespace) => beta.storage().compareAndSwap(`${TABLE}/a`, 'guess', 'x', { namespace }),
    (namespace) => beta.database().query(`SELECT * FROM ${TABLE}`, [], { namespace }),
    (namespace) => beta.database().query('SELECT * FROM nowhere', [], { namespace, level: 'strong' }),
    (namespace) => beta.database().transaction([`DELETE FROM ${TABLE}`], { namespace }),
    (namespace) => beta.database().rows('SELECT 1', [], { namespace })[Symbol.asyncIterator]().next(),
    (namespace) => beta.database().getSchema({ namespace }),
    (namespace) => beta.network().getStatus({ namespace }),
    (namespace) => beta.network().getPeers({ namespace }),
    (namespace) => beta.keys().issue({}, { namespace }),
    (namespace) => beta.keys().list({ namespace }),
    (namespace) => beta.keys().claim({ namespace }),
  ]
  for (const call of calls) {
    const answer = await told(call('alpha'), 'alpha')
    expect(answer).toContain('NOT_AUTHORIZED')
    expect(answer).toBe(await told(call('nobody'), 'nobody'))
  }
  expect(await beta.keys().whoAmI({ namespace: 'alpha' })).toMatchObject({ rights: [] })
})

test('isolation - an access token, asked for in the other namespace', async () => {
  const token = await beta.logins().issueToken({ namespace: 'alpha' })
  expect(token.namespace).toBe('beta')
  const client = cluster.client({ accessToken: token.text, namespace: 'alpha' })
  await expect(client.storage().list()).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  expect(await client.storage().list('zz', 1, { namespace: 'beta' })).toEqual(['zz'])
})

test('isolation - keys of the other namespace', async () => {
  const unknown = `${alphaKey.id.slice(0, -4)}aaaa`
  for (const call of [
    (id: string) => beta.keys().revoke(id),
    (id: string) => beta.keys().rotate(id),
    (id: string) => beta.keys().revoke(id, { namespace: 'alpha' }),
  ]) {
    const answer = await told(call(alphaKey.id), alphaKey.id)
    expect(answer).toContain('KEY_UNKNOWN')
    expect(answer).toBe(await told(call(unknown), unknown))
  }
  expect((await beta.keys().list()).map(({ id }) => id)).toEqual([betaKey.id])
  expect(await alpha.keys().whoAmI()).toMatchObject({ name: alphaKey.id })
})

describe('isolation - SQL in one’s own database', () => {
  const texts = [
    'SELECT * FROM NAME.ledger7',
    'SELECT * FROM "NAME".sqlite_schema',
    "ATTACH 'NAME' AS other",
    "ATTACH '/NAME' AS other",
    "ATTACH 'file:NAME?mode=ro' AS other",
    "ATTACH 'file:/NAME?vfs=memory' AS other",
    "VACUUM INTO 'NAME'",
    'INSERT INTO NAME.ledger7 (word) VALUES (1)',
    'CREATE VIEW NAME.v AS SELECT 1',
    'CREATE VIEW v AS SELECT * FROM NAME.ledger7; SELECT * FROM v',
    'CREATE TRIGGER t AFTER INSERT ON own BEGIN INSERT INTO NAME.ledger7 (word) VALUES (1); END',
    'CREATE TRIGGER t AFTER INSERT ON own BEGIN DELETE FROM ledger7; END; INSERT INTO own VALUES (1)',
    "CREATE VIRTUAL TABLE f USING fts5(word, content='NAME.ledger7'); SELECT word FROM f WHERE rowid = 1",
    "SELECT * FROM pragma_table_info('ledger7', 'NAME')",
    'PRAGMA NAME.table_list',
    "SELECT * FROM sqlite_dbpage('NAME')",
    "SELECT load_extension('NAME')",
    "SELECT readfile('NAME')",
    'CREATE TABLE c AS SELECT * FROM NAME.ledger7',
    'CREATE TABLE r (a REFERENCES NAME.ledger7 (id))',
    'WITH x AS (SELECT * FROM NAME.ledger7) SELECT * FROM x',
    'CREATE TEMP TABLE ledger7 (a); SELECT * FROM NAME.ledger7',
  ]
  test('the space that tables take', async () => {
    for (const name of ['alpha', 'nobody', '_system']) {
      const { values } = await beta.database().query(`SELECT sum(pgsize) FROM dbstat('${name}')`)
      expect(values).toEqual([[null]])
    }
  })

  // Before the others: what they do in this database shows in its counters.
  test('statements that list everything', async () => {
    const database = beta.database()
    const everything = [
      'SELECT * FROM sqlite_schema',
      'PRAGMA database_list',
      'PRAGMA table_list',
      'SELECT * FROM pragma_table_list',
      'SELECT last_insert_rowid() AS id, changes() AS changes, total_changes() AS total',
    ]
    for (const text of everything) {
      for (const level of ['none', 'strong'] as const) {
        const { values } = await database.query(text, [], { level })
        expect(JSON.stringify(values)).not.toMatch(/alpha|ledger7|tulip|_system/)
      }
    }
    expect((await database.query(everything.at(-1))).values).toEqual([[0, 0, 0]])
  })

  test.each(texts)('%s', async (text) => {
    for (const level of ['none', 'strong'] as const) {
      const ask = (name: string) =>
        told(beta.database().transaction(text.replaceAll('NAME', name).split('; '), { level }), name)
      const answer = await ask('alpha')
      expect(answer).not.toContain(SECRET)
      expect(answer).not.toContain('"result"')
      expect(answer).toBe(await ask('nobody'))
      expect(answer).toBe(await ask('_system').then((other) => other.replaceAll('_system', '*')))
    }
  })
})

test('isolation - a cursor and a request id of the other namespace', async () => {
  const { cursor } = await alpha.storage().page({ limit: 1 })
  const page = await beta.storage().page({ cursor })
  expect(page.entries.map(({ key }) => key)).toEqual(['zz'])
  const requestId = 'one for both'
  const insert = 'INSERT INTO same (a) VALUES (1) RETURNING (SELECT count(*) FROM same) AS n'
  for (const client of [alpha, beta]) {
    await client.database().createTable('CREATE TABLE same (a)', { requestId: 'table' })
    expect((await client.database().query(insert, [], { requestId })).rows).toHaveLength(1)
    await client.storage().put('same', client === alpha ? SECRET : 'own', { requestId })
    expect(await client.storage().compareAndSwap('same', 'x', 'y', { requestId: 'swap' })).toMatchObject({
      actual: { value: new TextEncoder().encode(client === alpha ? SECRET : 'own') },
    })
  }
  for (const client of [alpha, beta]) {
    expect((await client.database().query('SELECT count(*) AS n FROM same')).rows).toEqual([{ n: 1 }])
  }
})

test('isolation - the size of the other database', async () => {
  const before = await beta.network().getStatus()
  await alpha.database().query('CREATE TABLE large AS SELECT zeroblob(1000000) AS a')
  expect((await beta.network().getStatus()).databaseSize).toBe(before.databaseSize)
  expect((await alpha.network().getStatus()).databaseSize).toBeGreaterThan(1_000_000)
})

describe('isolation - frames by hand', () => {
  const kv = { operations: [{ put: { key: Buffer.from('a'), value: Buffer.from('b') } }] }
  const read = { get: Buffer.from(`${TABLE}/a`) }
  const statements = [{ sql: `SELECT * FROM ${TABLE}`, sameSql: false, positional: [], named: [] }]
  const sql = { mode: 0, transaction: false, stepsMax: 0, qualifyColumns: false, statements }
  const requests = (namespace: string) => ({
    namespaces: Buffer.from(JSON.stringify(['show', namespace])),
    'kv/write': KvRequest.encode({ namespace, ...kv }),
    'kv/read': ClientKvRead.encode({ read: { namespace, ...read }, level: ClientReadLevel.NONE }),
    'sql/run': ClientSqlRequest.encode({ sql: { namespace, ...sql }, level: ClientReadLevel.NONE }),
    'sql/rows': ClientSqlRequest.encode({ sql: { namespace, ...sql }, level: ClientReadLevel.NONE }),
  })

  test('every existing method, for the other namespace', async () => {
    const caller = await dial(CLIENT_PROTOCOL, { apiKey: betaKey.text })
    // These answer everybody, but reveal nothing.
    const own = [
      'ping',
      'whoami',
      'pubsub/update',
      'pubsub/drain',
      'pubsub/topics',
      'login/token',
      'login/reserve',
      'upload',
      'batch/abandon',
      ...Object.keys(LOGIN_METHODS),
    ]
    const methods = [...CLIENT_METHODS.keys()].filter((method) => !own.includes(method))
    for (const method of methods) {
      const request = requests('alpha')[method] ?? new Uint8Array()
      for (const namespace of ['alpha', '_system', 'beta::alpha', 'ns::alpha::', 'Alpha', 'beta\0', '']) {
        const call = caller.call({ method, request, head: { namespace }, timeoutMs })
        const answer = await told(call, 'alpha')
        expect(answer, `${method} for ${namespace}`).toMatch(/^\{"code":"(?!RPC_)/)
      }
    }
  })

  test('a request whose namespace differs from that of the call', async () => {
    const caller = await dial(CLIENT_PROTOCOL, { apiKey: betaKey.text })
    const call = async (method: string) =>
      await caller.call({
        method,
        request: requests('alpha')[method],
        head: { namespace: 'beta' },
        timeoutMs,
      })
    await call('kv/write')
    expect(await alpha.storage().get('a')).toBeUndefined()
    expect(await beta.storage().get('a')).toEqual(new TextEncoder().encode('b'))
    expect(KvReadResponse.decode(await call('kv/read')).entries).toEqual([])
    const [result] = DatabaseResponse.decode(await call('sql/run')).results
    expect(result.error).toContain('no such table')
  })

  test('calls before, between and after credentials', async () => {
    const silent = await dial(CLIENT_PROTOCOL)
    const call = (caller: RpcCaller) =>
      caller.call({
        method: 'kv/read',
        request: requests('alpha')['kv/read'],
        head: { namespace: 'alpha' },
        timeoutMs,
      })
    await expect(call(silent)).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
    for (const hello of [
      {},
      { user: { username: 'alpha', password: '' } },
      { apiKey: `${alphaKey.id}_a:alpha` },
    ]) {
      await expect(call(await dial(CLIENT_PROTOCOL, hello))).rejects.toMatchObject({ code: /^AUTH_/ })
    }
    const caller = await dial(CLIENT_PROTOCOL, { apiKey: alphaKey.text })
    expect(KvReadResponse.decode(await call(caller)).entries).toHaveLength(1)
    const greet = caller.call({
      method: 'hello',
      request: ClientHello.encode({ apiKey: betaKey.text }),
      timeoutMs,
    })
    const after = expect(call(caller)).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
    await Promise.all([greet, after])
  })

  test('methods reserved for members', async () => {
    const caller = await dial('/debros/rpc/1.0.0')
    for (const method of [
      'system/write',
      'kv/read',
      'kv/write',
      'sql/run',
      'database',
      'node/info',
      'cluster/remove',
    ]) {
      const call = caller.call({ method, request: new Uint8Array(), timeoutMs })
      await expect(call, method).rejects.toMatchObject({ code: /^RPC_(FORBIDDEN|METHOD_UNKNOWN)$/ })
    }
  })
})

test('isolation - topics, their members and subscriptions', async () => {
  const topic = 'orders7'
  const member = { id: 'anna', meta: 1 }
  const subscription = await alpha.pubsub().subscribe(topic, undefined, { member })
  const heard: string[] = []
  const hearing = (async () => {
    for await (const event of subscription) {
      if (event.type === 'message') heard.push(new TextDecoder().decode(event.data))
      if (heard.at(-1) === 'end') break
    }
  })()
  for (const call of [
    (namespace: string) => beta.pubsub().publish(topic, 'from beta', { namespace }),
    (namespace: string) => beta.pubsub().subscribe(topic, undefined, { namespace }),
    (namespace: string) => beta.pubsub().presence(topic, { namespace }),
  ]) {
    const answer = await told(call('alpha'), 'alpha')
    expect(answer).toContain('NOT_AUTHORIZED')
    expect(answer).toBe(await told(call('nobody'), 'nobody'))
  }
  expect(await beta.pubsub().listTopics({ namespace: 'alpha' })).toEqual([])
  await beta.pubsub().publish(topic, 'from beta')
  await beta.pubsub().publish('ns::alpha::orders7', 'from beta')
  expect(await beta.pubsub().presence(topic)).toEqual([])
  await alpha.pubsub().publish(topic, 'end')
  await hearing
  expect(heard).toEqual(['end'])
})

test('isolation - another client cannot use the id of a subscription', async () => {
  const ids = { topic: 't', subscription: 'chosen by alpha' }
  const mine = await dial(CLIENT_PROTOCOL, { apiKey: alphaKey.text })
  const subscribe = { method: 'pubsub/subscribe', timeoutMs, head: { namespace: 'alpha' } }
  const request = ClientSubscribe.encode({ ...ids, member: 'anna', presence: false, meta: '1' })
  const events = await mine.stream({ ...subscribe, request })
  const caller = await dial(CLIENT_PROTOCOL, { apiKey: betaKey.text })
  const update = ClientPresenceUpdate.encode({ subscription: ids.subscription, meta: '2' })
  for (const namespace of ['alpha', 'beta']) {
    const call = { request: update, head: { namespace }, timeoutMs }
    for (const method of ['pubsub/update', 'pubsub/drain'])
      expect(ClientPresenceUpdated.decode(await caller.call({ ...call, method }))).toEqual({ known: false })
    await expect(caller.call({ ...subscribe, head: { namespace: 'alpha' }, request })).rejects.toMatchObject({
      code: 'NOT_AUTHORIZED',
    })
  }
  expect(await alpha.pubsub().presence('t')).toMatchObject([{ id: 'anna', meta: 1 }])
  await events[Symbol.asyncIterator]().return?.()
})

test('isolation - every gateway route that belongs to a namespace', { tags: 'ci' }, async () => {
  const { ask } = await startGateway(() => cluster.nodes[0].node, { requireAuth: true })
  const routes = ROUTES.filter(({ access }) => access === 'owner')
  expect(routes.length).toBeGreaterThan(20)
  for (const route of routes) {
    const { path, methods } = route
    for (const method of methods) {
      const asked = async (name: string) => {
        const sql = `SELECT * FROM ${name}.${TABLE}`
        const fields = {
          namespace: name,
          key: `${TABLE}/a`,
          prefix: TABLE,
          value: '',
          table: `${name}.${TABLE}`,
          sql,
        }
        const hrana = {
          stmt: { sql },
          requests: [{ type: 'execute', stmt: { sql } }],
          batch: { steps: [{ stmt: { sql } }] },
        }
        const taken = takenBy(route, { ...fields, ...hrana, topic: 'orders7', data_base64: '' })
        const url = `${path.replaceAll(/\{\w+\}/g, name)}?${taken.query}`
        const body = method === 'GET' ? {} : { body: taken.body }
        const { status, bytes } = await ask(method, url, { headers: { 'X-API-Key': betaKey.text }, ...body })
        return `${status} ${bytes.toString().replaceAll(name, '*')}`
      }
      const answer = await asked('alpha')
      expect(answer, `${method} ${path}`).not.toMatch(new RegExp(`${SECRET}|${alphaKey.id}`))
      // Answers about the caller's own namespace contain an id or a time.
      if (!answer.startsWith('2')) expect(answer, `${method} ${path}`).toBe(await asked('nobody'))
    }
  }
})

test('isolation - the HTTP API knows no keys, and only its own namespace', async () => {
  const paths = ['/db/query?q=SELECT+1', '/db/backup', '/status', '/nodes?ver=2', '/debug/vars']
  const headers = [
    { authorization: `Bearer ${betaKey.text}` },
    { 'x-api-key': betaKey.text },
    { authorization: `Basic ${btoa(`${betaKey.id}:${betaKey.text}`)}` },
    {},
  ]
  for (const path of paths) {
    for (const given of headers) expect((await fetch(http + path, { headers: given })).status).toBe(401)
  }
  for (const namespace of ['alpha', 'missing', '_system']) {
    for (const given of headers) {
      for (const path of ['/db/query?q=SELECT+1', '/db/backup?fmt=sql', '/backup?compress']) {
        const answer = await fetch(`${http}${path}&namespace=${namespace}`, { headers: given })
        expect(answer.status).toBe(401)
      }
      // Refused before anybody is identified, whether it exists or not.
      const written = { method: 'POST', headers: given, body: '["CREATE TABLE a (b)"]' }
      expect((await fetch(`${http}/db/execute?namespace=${namespace}`, written)).status).toBe(400)
    }
  }
  // Users have their permissions in every namespace, but none in that of the system.
  const admin = { headers: { authorization: `Basic ${btoa('admin:right')}` } }
  const backupOf = (namespace: string) => fetch(`${http}/db/backup?fmt=sql&namespace=${namespace}`, admin)
  expect(await (await backupOf('alpha')).text()).toContain(SECRET)
  expect((await backupOf('_system')).status).toBe(400)
})

test('isolation - nothing has changed at the end', async () => {
  const { rows } = await alpha.database().query(`SELECT word FROM ${TABLE} ORDER BY id`)
  expect(rows).toEqual([{ word: SECRET }, { word: 'x' }, { word: 'y' }])
  expect(await alpha.storage().list(TABLE)).toEqual(['a', 'b', 'c'].map((key) => `${TABLE}/${key}`))
  expect((await alpha.keys().list()).map(({ id }) => id)).toEqual([alphaKey.id])
})
