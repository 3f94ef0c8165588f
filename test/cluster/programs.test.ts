/** SQL from programs, whether they run a node or connect to one. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createDatabaseClient } from '../../src/client/index.ts'
import { sql } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, http: true })
})
afterAll(() => cluster.close())

const DATABASES = {
  'a node in the program': () => cluster.nodes[0].node.database,
  'a light client': () => cluster.client().database(),
  'the HTTP API': () => createDatabaseClient({ urls: [cluster.nodes[0].node.apiUrl], timeoutMs: 60_000 }),
}

const INVALID = { code: 'REQUEST_INVALID', outcome: 'not-applied' }

describe.each(Object.entries(DATABASES))('SQL through %s', (name, open) => {
  const table = name.replaceAll(' ', '_')
  const isHttp = name === 'the HTTP API'
  const FAILED = { ...(isHttp ? { status: 200 } : { code: 'SQL_FAILED' }), outcome: 'not-applied' }
  const TOO_LARGE = { ...(isHttp ? { status: 413 } : { code: 'SQL_TOO_LARGE' }), outcome: 'not-applied' }
  let database: ReturnType<typeof open>
  beforeAll(async () => {
    database = open()
    await database.query(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, v)`)
  })
  const valuesIn = async (): Promise<unknown> => {
    return (await database.query(`SELECT v FROM ${table} ORDER BY id`)).values.flat()
  }

  test('a statement that fails cannot be overlooked', async () => {
    await expect(database.query('INSERT INTO nope VALUES (1)')).rejects.toMatchObject(FAILED)
    const statements = [`INSERT INTO ${table} (v) VALUES (1)`, 'INSERT INTO nope VALUES (1)']
    await expect(database.transaction(statements)).rejects.toMatchObject(FAILED)
    expect(await valuesIn()).toEqual([])
  })

  test('of several statements in one text, all apply or none, unless the text says otherwise', async () => {
    const insert = (v: number): string => `INSERT INTO ${table} (v) VALUES (${v});`
    const failing = `${insert(1)} INSERT INTO nope VALUES (2);`
    await expect(database.query(failing)).rejects.toMatchObject(FAILED)
    expect(await valuesIn()).toEqual([])
    const long = `${failing} -- ${'-'.repeat(70_000)}`
    await expect(database.query(`${insert(1)} ${long}`)).rejects.toMatchObject(FAILED)
    expect(await valuesIn()).toEqual([])
    const partly = { ...FAILED, outcome: 'unknown' }
    await expect(database.query(`BEGIN; ${insert(2)} COMMIT; ${failing}`)).rejects.toMatchObject(partly)
    expect(await valuesIn()).toEqual([2, 1])
    await database.query(`DELETE FROM ${table}; ${insert(3)} ${insert(4)}`)
    expect(await valuesIn()).toEqual([3, 4])
    await database.query(`DELETE FROM ${table}; VACUUM`)
    expect(await valuesIn()).toEqual([])
  })

  test('values are passed in every form, and counts are those of the statement', async () => {
    const inserted = [
      await database.query(`INSERT INTO ${table} (v) VALUES (?)`, ['a']),
      await database.query(`INSERT INTO ${table} (v) VALUES (:v)`, { v: new Uint8Array([1]) }),
      await database.query({
        ...sql`INSERT INTO t (v) VALUES (${2n ** 60n})`,
        sql: `INSERT INTO ${table} (v) VALUES (?)`,
      }),
      ...(await database.transaction([
        sql`SELECT ${1}`,
        { sql: `DELETE FROM ${table} WHERE v = ?`, positional: ['a'] },
      ])),
      await database.query(`CREATE INDEX by_${table} ON ${table} (v)`),
    ]
    expect(inserted.map(({ rowsAffected }) => rowsAffected)).toEqual([1, 1, 1, 0, 1, 0])
    expect(await valuesIn()).toEqual([new Uint8Array([1]), 2n ** 60n])
    await database.query(`DELETE FROM ${table}`)
  })

  test('numbers keep their types', async () => {
    const numbers = [1, 1.5, { real: 1 }, 2 ** 60, 1e300, 2n ** 60n, true]
    const types = `SELECT ${numbers.map(() => 'typeof(?)')}`
    const expected = ['integer', 'real', 'real', 'real', 'real', 'integer', 'integer']
    expect((await database.query(types, numbers)).values).toEqual([expected])
  })

  test('columns with the same name are all in the values', async () => {
    const joined = await database.query('SELECT * FROM (SELECT 1 id, 2 a) JOIN (SELECT 3 id, 4 b)')
    expect(joined.columns).toEqual(['id', 'a', 'id', 'b'])
    expect(joined.values).toEqual([[1, 2, 3, 4]])
    expect(joined.rows).toEqual([{ id: 3, a: 2, b: 4 }])
  })

  test.each([
    [''],
    [{ sql: '' }],
    [undefined],
    [null],
    [42],
    [{}],
    ['SELECT ?', 1],
    ['SELECT ?', null],
    ['SELECT ?', new Uint8Array(1)],
    ['SELECT ?', [undefined]],
    [sql`SELECT ${1}`, [2]],
  ])('%j %j is refused with a reason', async (statement, parameters) => {
    await expect(database.query(statement, parameters)).rejects.toMatchObject(INVALID)
    if (parameters === undefined)
      await expect(database.transaction([statement])).rejects.toMatchObject(INVALID)
  })

  test.each([[' \n'], [';'], ['-- nothing'], ['/* nothing */ ;;']])('%j does nothing', async (text) => {
    const nothing = { columns: [], rows: [], values: [], rowsAffected: 0, lastInsertId: undefined }
    expect(await database.query(text)).toEqual(nothing)
    expect(await database.transaction([text, 'SELECT 1'])).toMatchObject([nothing, { values: [[1]] }])
  })

  test('missing values, and too many statements, are errors that say so', async () => {
    const missing = { ...FAILED, message: expect.stringMatching(/not enough args/) }
    await expect(database.query('SELECT ?, ?', [1])).rejects.toMatchObject(missing)
    await expect(database.query('SELECT :a, :b', { a: 1 })).rejects.toMatchObject(missing)
    const many = Array(50_001).fill('SELECT 1')
    await expect(database.transaction(many)).rejects.toMatchObject(TOO_LARGE)
  })
})

test('lists of statements for the HTTP API that are none are refused with a reason', async () => {
  const client = DATABASES['the HTTP API']()
  for (const statements of ['SELECT 1', undefined, [undefined], [42], [[]], [['SELECT ?', undefined]]]) {
    for (const call of ['execute', 'request', 'transaction']) {
      await expect(client[call](statements), `${call} ${statements}`).rejects.toMatchObject(INVALID)
    }
  }
  await expect(client.query([undefined])).rejects.toMatchObject(INVALID)
})

test('lists of statements for a node that are none are refused with a reason', async () => {
  const { database, queuedWrites } = cluster.nodes[0].node
  for (const statements of ['SELECT 1', undefined, [undefined], [42], [['SELECT 1']], [{ sql: 1 }]]) {
    for (const call of ['execute', 'request', 'parse', 'transaction']) {
      await expect(database[call](statements), `${call} ${statements}`).rejects.toMatchObject(INVALID)
    }
    await expect(queuedWrites.enqueue(statements)).rejects.toMatchObject(INVALID)
  }
  await expect(database.live(undefined)).rejects.toMatchObject({ outcome: 'not-applied' })
  await expect(database.live('')).rejects.toMatchObject({ outcome: 'not-applied' })
})
