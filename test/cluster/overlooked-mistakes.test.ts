/** Mistakes that would lose data, leak it or give a wrong answer if the call went on. */
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { drizzle } from '../../src/client/drizzle/index.ts'
import {
  createClusterClient,
  createDatabaseClient,
  defaultClientConfig,
  defaultDatabaseEndpoints,
  type NetworkClient,
  newClient,
} from '../../src/client/index.ts'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import { PATIENT_READS } from './timing.ts'

let node: DebrosNode
let client: NetworkClient
let apiKey: string
const overHttp = () => createDatabaseClient({ urls: [`${node.apiUrl}`] })

beforeAll(async () => {
  node = await createNode({ timing: PATIENT_READS, dataDir: new MemoryDataDir(), http: {}, gateway: {} })
  await node.database.query('CREATE TABLE t (v INTEGER UNIQUE); INSERT INTO t VALUES (9007199254740993)')
  apiKey = (await node.identity.issue()).text
  client = newClient({ appName: 'default', bootstrapPeers: node.multiaddrs })
  return () => client.disconnect().then(() => node.stop())
})

const invalid = (text: string, code = 'REQUEST_INVALID') => ({ code, message: expect.stringContaining(text) })
const ALL = 'SELECT * FROM t'
const PUT = { kind: 'put', key: Buffer.from('k'), value: Buffer.from('v') }

describe.each([
  ['the client', () => ({ database: client.database(), storage: client.storage(), keys: client.keys() })],
  ['an embedded node', () => ({ database: node.database, storage: node.storage, keys: node.identity })],
])('%s', (_, services) => {
  test('a caller that is no object is rejected', async () => {
    const { database } = services()
    for (const caller of [undefined, null, false, '', 0, 'anna'])
      for (const call of [
        () => database.query(ALL, [], { caller }),
        () => database.transaction([ALL], { caller }),
        () => Array.fromAsync(database.rows(ALL, [], { caller })),
      ])
        await expect(call()).rejects.toMatchObject(invalid(`"caller" of`))
  })

  test.each<[string, (services) => Promise<unknown>]>([
    ['did you mean "ttlMs"?', ({ storage }) => storage.put('k', 'v', { ttl: 1 })],
    ['did you mean "rights"?', ({ keys }) => keys.issue({ permissions: ['read'] })],
    ['did you mean "caller"?', ({ database }) => database.query(ALL, [], { user: { id: 'anna' } })],
    ['did you mean "tables"?', ({ database }) => database.changes({ table: ['t'] })],
    ['not as a number', ({ storage }) => storage.put('k', 'v', 60)],
    ['as argument 3', ({ storage }) => storage.put('k', 'v', undefined, { ttlMs: 1 })],
    ['options come after the parameters', ({ database }) => database.query(ALL, { namespace: 'other' })],
    ['not of one statement', ({ database }) => database.query({ sql: ALL, caller: { id: 'anna' } })],
    ['no option "caller"', ({ database }) => database.transaction(() => {}, { caller: undefined })],
    ['`namespace` is an option', ({ database }) => database.query({ sql: ALL, namespace: 'other' })],
    ['[], { caller })', ({ database }) => database.query(ALL, { user: 'anna' })],
    ['no parameter "caller"', ({ database }) => database.transaction((tx) => tx.query(ALL, { caller: 'a' }))],
    ['drizzle() has no option', async ({ database }) => drizzle(database, { caller: { id: 'anna' } })],
    [
      'no option "namespace"',
      ({ database }) => drizzle(database).transaction(async () => {}, { namespace: 'a' }),
    ],
    ['put has no option "ttl"', ({ storage }) => storage.batch([{ ...PUT, ttl: 5 }])],
    ['"patterns" of issue() is false', ({ keys }) => keys.issue({ patterns: false })],
    ['no option "rights"', ({ keys }) => keys.issue({}, { rights: ['read'] })],
    ['no option "expected"', ({ storage }) => storage.batch([{ put: 'k', value: 'v', expected: 'old' }])],
    ['"namespace" of put() is undefined', ({ storage }) => storage.put('k', 'v', { namespace: undefined })],
    ['"rights" of issue() is undefined', ({ keys }) => keys.issue({ rights: undefined })],
    ['"patterns" of issue() is null', ({ keys }) => keys.issue({ patterns: null })],
  ])('rejects options with: %s', async (message, call) => {
    await expect(call(services())).rejects.toMatchObject({ ...invalid(message), outcome: 'not-applied' })
    expect(await node.storage.exists('k')).toBe(false)
    expect(await node.identity.list()).toHaveLength(1)
  })

  test('takes a parameter that is named like an option', async () => {
    const { values } = await services().database.query('SELECT :level, @user', { level: 1, user: 2, more: 3 })
    expect(values).toEqual([[1, 2]])
  })

  test('does not rule out an earlier attempt with the same id', async () => {
    await expect(services().storage.put('k', 'v', { ttl: 1, requestId: 'a' })).rejects.toMatchObject({
      outcome: 'unknown',
    })
  })
})

test('only a node takes credentials for one call, and not undefined ones', async () => {
  const credentials = { username: 'anna', password: 'secret' }
  await expect(client.database().query(ALL, [], { credentials })).rejects.toMatchObject(invalid('no option'))
  await expect(node.database.query(ALL, [], { credentials: undefined })).rejects.toMatchObject(
    invalid('is undefined'),
  )
  for (const options of [{ credentials: '' }, { principal: 0 }])
    await expect(node.database.query(ALL, [], options)).rejects.toMatchObject(invalid('give it an object'))
})

test("a client's accessors take no options, and its services check operations", async () => {
  for (const call of [() => client.database({ caller: { id: 'anna' } }), () => client.storage('other')])
    expect(call).toThrow(expect.objectContaining(invalid('takes no arguments')))
  await expect(client.services().storage.batch([{ ...PUT, expected: 'old' }])).rejects.toMatchObject(
    invalid('no option "expected"'),
  )
})

test('the methods of a local replica reject unknown options', async () => {
  await node.database.query('CREATE TABLE synced (id TEXT PRIMARY KEY)')
  await using replica = await client.replica({ tables: ['synced'], owner: 'a', inMemory: true })
  for (const call of [
    () => replica.query('SELECT 1', [], { caller: { id: 'anna' } }),
    () => replica.write('DELETE FROM synced', [], { requestId: 'a' }),
    () => replica.live('SELECT 1', [], { level: 'strong' })[Symbol.asyncIterator]().next(),
    () => replica.synced({ timeout: 1 }),
  ])
    await expect(call()).rejects.toMatchObject(invalid('has no option'))
  await Promise.all(['DELETE FROM synced'].map(replica.write))
})

test('a client uses the cluster that DEBROS_URL names, unless its options name one', async () => {
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('DEBROS_URL', node.gatewayUrl)
  const peers = ['/ip4/127.0.0.1/tcp/1']
  for (const config of [{ appName: 'a' }, defaultClientConfig('a')]) {
    await using named = newClient({ ...config, apiKey })
    expect(named.config().bootstrapPeers).toEqual([node.gatewayUrl])
    await using direct = newClient({ ...config, bootstrapPeers: peers })
    expect(direct.config().bootstrapPeers).toEqual(peers)
  }
  expect(defaultDatabaseEndpoints).toThrow(
    expect.objectContaining(invalid('DEBROS_URL', 'CLIENT_CONFIG_INVALID')),
  )
})

test("a missing token does not make a client one of the machine's trusted processes", async () => {
  const error = invalid('accessToken has no value', 'CLIENT_CONFIG_INVALID')
  expect(() => newClient({ appName: 'a', accessToken: undefined })).toThrow(expect.objectContaining(error))
  await expect(client.renew({ accessToken: undefined })).rejects.toMatchObject(error)
  for (const missing of [{ getAccessToken: undefined }, { accessToken: null }, { credentials: false }])
    expect(() => newClient({ appName: 'a', ...missing })).toThrow(
      expect.objectContaining(invalid('has no value', 'CLIENT_CONFIG_INVALID')),
    )
})

test('the HTTP client rejects options that it cannot honour', async () => {
  for (const options of [{ caller: { id: 'anna' } }, { namespace: 'other' }])
    await expect(overHttp().query(ALL, [], options)).rejects.toMatchObject(invalid('has no option'))
})

test('clients and nodes reject an unknown setting', async () => {
  for (const create of [
    () => newClient({ appName: 'a', BootstrapPeers: [] }),
    () => createDatabaseClient({ urls: ['http://127.0.0.1:1'], timeout: 1 }),
    () => createClusterClient({ url: 'http://127.0.0.1:1', credential: {} }),
  ])
    expect(create).toThrow(expect.objectContaining(invalid('did you mean')))
  for (const options of [{ authoriser: {} }, { gateway: { allowedOrigin: [] } }, { http: { tsl: {} } }])
    await expect(createNode({ dataDir: new MemoryDataDir(), ...options })).rejects.toMatchObject(
      invalid('did you mean'),
    )
})

describe.each([
  ['an embedded node', () => node.database],
  ["a client's services", () => client.services().database],
  ['the HTTP client', overHttp],
])('%s', (_, database) => {
  test.each(['execute', 'request'])(
    'rejects from %s if a statement fails, with the results',
    async (method) => {
      const [fine, failing] = ['UPDATE t SET v = v', 'INSERT INTO t SELECT * FROM t']
      const failure = (...args) =>
        database()
          [method](...args)
          .then(
            () => 'resolved',
            (error) => error,
          )
      expect(await failure([failing])).toMatchObject({ sqlCode: 'unique', outcome: 'not-applied' })
      expect(await failure([fine, failing], { transaction: true })).toMatchObject({ outcome: 'not-applied' })
      expect(await failure([failing, fine])).toMatchObject({ outcome: 'unknown', results: [{}, {}] })
    },
  )
})

async function ask(path: string, body?: string): Promise<string> {
  const init = { headers: { 'x-api-key': apiKey }, ...(body !== undefined && { method: 'POST', body }) }
  const response = await fetch(node.gatewayUrl + path, init)
  if (response.headers.get('content-type') !== 'text/event-stream')
    return `${response.status} ${await response.text()}`
  let text = ''
  for await (const chunk of response.body ?? []) {
    text += Buffer.from(chunk)
    if (text.includes('"live"')) break
  }
  return text
}

test.each([
  ['/v1/db/query?namespace=lib', '{"sql":"SELECT 1"}', '?namespace= can only be "default"'],
  ['/v1/storage/delete?key=k', '{"namespace":"lib"}', 'the credential selects the namespace'],
  ['/v1/storage/delete?key=k', '{"key":"other"}', 'different keys'],
  ['/v1/storage/delete?key=k', 'old', 'takes no body'],
  ['/v1/storage/delete', '{"key":"k","value":"eA=="}', 'unknown field "value"'],
  ['/v1/storage/increment?key=k', '{"by":5}', 'unknown field "by"'],
  ['/v1/db/query', '{"sql":"SELECT 1","caller":null}', "that user's credential"],
  ['/v1/db/query', '{"sql":"SELECT ?","arg":[1]}', 'did you mean "args"?'],
  ['/v1/db/find', '{"table":"t","options":{"orderBy":["v"]}}', 'did you mean "order_by"?'],
  ['/v1/db/transaction', '{"ops":[{"kind":"exec","sql":"SELECT 1","argz":[]}]}', 'did you mean "args"?'],
  ['/v1/db/transaction', '{"ops":[{"kind":"exec","sql":"SELECT 1"}],"statements":["SELECT 1"]}', 'not both'],
  ['/v1/storage/put?key=k&ttl_ms=5', 'v', 'did you mean "ttl"?'],
  ['/v1/storage/put', '{"key":"k","value":"","ttl":"1m"}', 'belongs in the query string'],
  ['/v1/storage/list', '{"prefix":"a"}', 'belongs in the query string'],
  ['/v1/cache/put?ttl=1m', '{"dmap":"d","key":"k","value":1}', 'belongs in the body'],
  ['/v1/db/changes?tables=t&tables=u', undefined, 'only once'],
  ['/v1/db/changes?state=1', undefined, 'true or false'],
])('the gateway rejects %s with %s', async (path, body, advice) => {
  const answer = await ask(path, body)
  expect(answer).toMatch(/^400 /)
  expect(JSON.parse(answer.slice(4))).toMatchObject({
    code: 'GATEWAY_REQUEST_INVALID',
    error: expect.stringContaining(advice),
  })
})

test('the legacy route for storing takes a TTL, and a body may repeat the key', async () => {
  const init = { method: 'PUT', headers: { 'x-api-key': apiKey }, body: 'v' }
  expect((await fetch(`${node.gatewayUrl}/v1/storage?key=brief&ttl=1ms`, init)).status).toBe(201)
  await expect.poll(() => ask('/v1/storage/exists?key=brief', '{"key":"brief"}')).toContain('"exists":false')
})

test("find applies the `where` of the original SDK's options as well as the criteria", async () => {
  const count = async (criteria: string, expr: string) => {
    const where = `[{"expr":"0"},{"conj":"OR","expr":"${expr}","args":[1]}]`
    const answer = await ask(
      '/v1/db/find',
      `{"table":"t","criteria":${criteria},"options":{"where":${where}}}`,
    )
    return JSON.parse(answer.slice(4)).count
  }
  const row = '{"v":9007199254740993}'
  expect([await count(row, 'v > ?'), await count(row, 'v < ?'), await count('{"v":2}', 'v > ?')]).toEqual([
    1, 0, 0,
  ])
})

test("a WebSocket's requests are checked like routes", async () => {
  const socket = new WebSocket(`${node.gatewayUrl?.replace('http', 'ws')}/v1/ws?api_key=${apiKey}`)
  await new Promise((resolve) => socket.addEventListener('open', resolve))
  const send = (fields: string) => {
    socket.send(`{"op":"subscribe","id":"1",${fields}}`)
    return new Promise((resolve) =>
      socket.addEventListener('message', ({ data }) => resolve(JSON.parse(data).error)),
    )
  }
  expect(await send('"what":"rows","table":"t"')).toContain('did you mean "tables"?')
  expect(await send('"topic":"a","form":"start"')).toContain('did you mean "from"?')
  expect(await send('"topic":"a","member":{"id":"a","meta":[9007199254740993]}')).toContain('as strings')
  socket.close()
})

test("the caller's own namespace, pages, libSQL's protocol and rqlite's API still take more", async () => {
  expect(await ask('/v1/db/query?namespace=default', '{"sql":"SELECT 1"}')).toMatch(/^200/)
  expect(await ask('/health?probe=1')).toMatch(/^200/)
  expect(await ask('/v2/pipeline?a=1', '{"requests":[{"type":"close","b":2}],"c":3}')).toMatch(/^200/)
  const response = await fetch(`${node.apiUrl}/db/execute?a=1`, { method: 'POST', body: '["nonsense"]' })
  expect([response.status, await response.json()]).toMatchObject([
    200,
    { results: [{ error: expect.any(String) }] },
  ])
})

test.each(['9007199254740993', '{"a":[-9007199254740993,0.12345678901234567890,1e400]}'])(
  'the cache keeps %s exact',
  async (value) => {
    expect(await ask('/v1/cache/put', `{"dmap":"d","key":"n","value":${value}}`)).toMatch(/^200/)
    expect(await ask('/v1/cache/get', '{"dmap":"d","key":"n"}')).toContain(`"value":${value}`)
    expect(await ask('/v1/cache/mget', '{"dmap":"d","keys":["n"]}')).toContain(`"value":${value}`)
  },
)

test.each([
  `/v1/db/live?sql=${ALL} WHERE v = ?&args=[9007199254740993]`,
  '/v1/db/changes?state=true&where=[{"column":"v","is":"=","value":9007199254740993}]',
])('%s finds the row', async (path) => {
  expect(await ask(path)).toContain('"v":9007199254740993')
})
