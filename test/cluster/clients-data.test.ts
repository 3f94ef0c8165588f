/** Data stored and read by light clients, in cases where other systems surprise their users. */
import { beforeAll, expect, test } from 'vitest'
import { type NetworkClient, sql } from '../../src/client/index.ts'
import { KV_VALUE_BYTES_MAX } from '../../src/kv/limits.ts'
import { startCluster } from '../../src/testing/index.ts'
import { sharedCluster } from './shared.ts'
import { PATIENT_CONNECTS } from './timing.ts'

const cluster = await sharedCluster()
let client: NetworkClient

beforeAll(async () => {
  client = cluster.client()
})

const text = (value: Uint8Array | undefined) => new TextDecoder().decode(value)

test('clients - SQL, keys and the state of the cluster from another program', async () => {
  const client = cluster.client({ appName: `${cluster.namespace}-shop` })
  const database = client.database()
  await database.createTable('CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL)')
  const name = "Robert'); DROP TABLE users;--"
  expect(await database.query(sql`INSERT INTO users (name) VALUES (${name})`)).toMatchObject({
    rowsAffected: 1,
    lastInsertId: 1,
  })
  expect((await database.query('SELECT * FROM users WHERE id = ?', [1])).rows).toEqual([{ id: 1, name }])
  expect(await database.getSchema()).toEqual({
    tables: [
      {
        name: 'users',
        columns: [
          { name: 'id', type: 'INTEGER', nullable: false, default: undefined },
          { name: 'name', type: 'TEXT', nullable: false, default: undefined },
        ],
      },
    ],
  })
  await expect(
    database.transaction(["INSERT INTO users (name) VALUES ('x')", 'INSERT INTO nowhere VALUES (1)']),
  ).rejects.toMatchObject({ code: 'SQL_FAILED', outcome: 'not-applied' })
  expect((await database.query('SELECT count(*) AS n FROM users')).rows).toEqual([{ n: 1 }])

  const storage = client.storage()
  await storage.put('a/1', new Uint8Array([0, 255]))
  await storage.put('a/2', 'two')
  expect(await storage.get('a/1')).toEqual(new Uint8Array([0, 255]))
  expect(await storage.get('none')).toBeUndefined()
  expect(await storage.list('a/')).toEqual(['a/1', 'a/2'])
  expect(await storage.compareAndSwap('a/2', 'two', 'three')).toMatchObject({ swapped: true })
  expect(await storage.compareAndSwap('a/2', 'two', 'four')).toMatchObject({ swapped: false })
  expect(await storage.delete('a/1')).toBe(true)
  expect(await storage.delete('a/1')).toBe(false)

  expect(await client.health()).toMatchObject({ status: 'healthy' })
  expect(await client.network().getPeers()).toHaveLength(3)
  expect(await client.network().getStatus()).toMatchObject({ connected: true, peerCount: 3, ready: true })
})

test('client storage - prefixes are taken literally, and keys are sorted by their bytes', async () => {
  const storage = client.storage()
  const keys = ['p%_b', 'p%_a', 'p%_', 'pxxa', 'P%_c', 'p%_é', 'p%_Z', 'p%']
  await storage.batch(keys.map((key) => ({ put: key, value: key })))
  const expected = ['p%_', 'p%_Z', 'p%_a', 'p%_b', 'p%_é']
  expect(await storage.list('p%_')).toEqual(expected)
  expect(await storage.list('nothing like this')).toEqual([])
  const pages: string[][] = []
  for await (const { entries } of storage.pages({ prefix: 'p%_', limit: 2 }))
    pages.push(entries.map(({ key }) => key))
  expect(pages).toEqual([expected.slice(0, 2), expected.slice(2, 4), expected.slice(4)])
})

test('client storage - values come back unchanged, whatever they look like', async () => {
  const storage = client.storage()
  const bytes = Uint8Array.from({ length: 256 }, (_, i) => i)
  const values = [bytes, new Uint8Array(), 'aGVsbG8=', '{"value":"aGVsbG8="}', 'null', 'é\u{1F600}']
  for (const [i, value] of values.entries()) await storage.put(`value/${i}`, value)
  for (const [i, value] of values.entries()) {
    const stored = await storage.get(`value/${i}`)
    expect(typeof value === 'string' ? text(stored) : stored).toEqual(value)
  }
  expect(await storage.exists('value/1')).toBe(true)
})

test('client storage - a write that did not happen is never reported as done', async () => {
  const storage = client.storage()
  const tooLarge = storage.put('large', new Uint8Array(KV_VALUE_BYTES_MAX + 1))
  await expect(tooLarge).rejects.toMatchObject({ code: 'KV_VALUE_TOO_LARGE', outcome: 'not-applied' })
  await expect(storage.put('', 'x')).rejects.toMatchObject({ code: 'KV_KEY_INVALID' })
  await expect(storage.delete('')).rejects.toMatchObject({ code: 'KV_KEY_INVALID' })
  expect(await storage.exists('large')).toBe(false)
})

test('clients - values of other types are refused, and never stored as something else', async () => {
  const [storage, database] = [client.storage(), client.database()]
  await database.createTable('CREATE TABLE typed (a)')
  const insert = (value: unknown) => database.query('INSERT INTO typed VALUES (?)', [value as null])
  const odd = [undefined, new Date(), {}, [1], 2n ** 63n, Symbol('x'), () => {}]
  const calls = [
    ...odd.map((value) => () => insert(value)),
    ...[...odd, null, 5].map((value) => () => storage.put('odd', value as string)),
    () => storage.get(undefined as never),
    () => storage.batch([{ put: 'odd' } as never]),
    () => database.query(undefined as never),
    () => database.transaction([{ text: 'INSERT INTO typed VALUES (1)' } as never]),
    () => database.query('INSERT INTO typed VALUES (:a)', { a: undefined } as never),
    () => database.query('SELECT 1', [], { level: 'stronk' as never }),
    () => storage.get('odd', { level: 'strong' as never }),
    () => storage.get('odd', { timeoutMs: Number.NaN }),
    () => storage.put('odd', 'x', { requestId: '' }),
    () => storage.list('', 1.5),
    () => storage.list('', -1),
    () => storage.list('', 10_001),
  ]
  for (const call of calls) {
    const code = expect.stringMatching(/^(REQUEST_INVALID|KV_LIMIT_INVALID)$/)
    await expect(call(), call.toString()).rejects.toMatchObject({ code, outcome: 'not-applied' })
  }
  expect((await database.query('SELECT * FROM typed')).rows).toEqual([])
  expect(await storage.exists('odd')).toBe(false)
  await database.dropTable('typed')
})

test("client database - a statement's kind is not guessed from its first word", async () => {
  const database = client.database()
  await database.createTable('CREATE TABLE words (id INTEGER PRIMARY KEY, word TEXT)')
  const write = await database.query(
    "/* note */ WITH w(x) AS (VALUES ('a'), ('b')) INSERT INTO words (word) SELECT x FROM w",
  )
  expect(write).toMatchObject({ rows: [], rowsAffected: 2, lastInsertId: 2 })
  const index = await database.query('CREATE INDEX by_word ON words (word)')
  expect(index).toMatchObject({ rowsAffected: 0, lastInsertId: undefined })
  const returning = await database.query("INSERT INTO words (word) VALUES ('c') RETURNING id, word")
  expect(returning.rows).toEqual([{ id: 3, word: 'c' }])
  const { rows } = await database.query('PRAGMA table_info(words)')
  expect(rows.map(({ name }) => name)).toEqual(['id', 'word'])
  expect((await database.query("SELECT replace('insert', 'in', 'de') AS x")).rows).toEqual([{ x: 'desert' }])
})

test('client database - semicolons in triggers and strings do not end a statement', async () => {
  const database = client.database()
  await database.createTable('CREATE TABLE log (entry TEXT)')
  await database.query(
    "CREATE TRIGGER logged AFTER INSERT ON words BEGIN INSERT INTO log VALUES ('a;b'); INSERT INTO log VALUES (new.word); END",
  )
  await database.query("INSERT INTO words (word) VALUES ('x;y')")
  expect((await database.query('SELECT entry FROM log')).values).toEqual([['a;b'], ['x;y']])
})

test('client database - names of tables are names, not SQL', async () => {
  const database = client.database()
  const name = 'odd"; DROP TABLE words; --'
  await database.createTable(`CREATE TABLE "${name.replaceAll('"', '""')}" (a)`)
  await database.dropTable(name)
  const { tables } = await database.getSchema()
  expect(tables.map((table) => table.name)).toEqual(['log', 'words'])
  await expect(database.dropTable('nowhere')).rejects.toMatchObject({ code: 'SQL_FAILED' })
  const reader = cluster.client({ apiKey: (await client.keys().issue({ rights: ['read'] })).text })
  await expect(reader.database().dropTable('words')).rejects.toMatchObject({ code: 'SQL_FAILED' })
  expect((await database.getSchema()).tables).toHaveLength(2)
})

test('client database - integers, and columns of the same name, are exact', async () => {
  const database = client.database()
  const large = 9_007_199_254_740_993n
  const { rows, columns, values } = await database.query(sql`SELECT ${large} AS a, ${-1} AS b, 1 AS b`)
  expect(rows).toEqual([{ a: large, b: 1 }])
  expect([columns, values]).toEqual([['a', 'b', 'b'], [[large, -1, 1]]])
})

test('client database - reads and refused calls create nothing', async () => {
  const { node } = cluster.nodes[0]
  const before = (await node.cluster.status()).sqlite.namespaces
  const namespace = `${cluster.namespace}-never-written`
  await client.database().query('SELECT 1', [], { namespace, level: 'linearizable' })
  await client.storage().list('', 10, { namespace })
  const { text: apiKey } = await client.keys().issue()
  await expect(
    cluster.client({ apiKey, namespace }).database().createTable('CREATE TABLE t (a)'),
  ).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  const names = (await node.cluster.status()).sqlite.namespaces.map(({ name }) => name)
  expect(names.filter((name) => name !== '_system')).toEqual(
    before.map(({ name }) => name).filter((name) => name !== '_system'),
  )
})

test('client health - is measured', { tags: 'ci' }, async () => {
  await using two = await startCluster({ nodes: 2 })
  const one = two.client({ bootstrapPeers: two.nodes[0].node.multiaddrs, timing: PATIENT_CONNECTS })
  const { status, responseTimeMs } = await one.health()
  expect(status).toBe('healthy')
  expect(responseTimeMs).toBeGreaterThan(0)
  await two.kill(1)
  const degraded = await one.health({ timeoutMs: 500 })
  expect(degraded).toMatchObject({ status: 'degraded', checks: { connection: 'ok' } })
  expect(degraded.checks.storage).not.toBe('ok')
  // A failed read is not an empty answer.
  await expect(one.storage().get('a', { timeoutMs: 500 })).rejects.toMatchObject({ outcome: 'not-applied' })
  await two.kill(0)
  expect(await one.health({ timeoutMs: 500 })).toMatchObject({ status: 'unhealthy' })
})
