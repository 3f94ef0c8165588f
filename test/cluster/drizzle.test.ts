/** Drizzle, and the forms of statements, on everything that takes them. */
import { desc, eq, gt, sql as raw, TransactionRollbackError } from 'drizzle-orm'
import { integer, primaryKey, sqliteTable, text } from 'drizzle-orm/sqlite-core'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { drizzle, live } from '../../src/client/drizzle/index.ts'
import { createDatabaseClient, type LocalReplica, type NetworkClient, sql } from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { schema, TABLES, tasks, teams } from '../fixtures/drizzle-schema.ts'

let cluster: TestCluster
let client: NetworkClient
let replica: LocalReplica
const embedded = () => cluster.nodes[0].node.database
const http = () => createDatabaseClient({ urls: [cluster.nodes[0].node.apiUrl] })
const stored = async () => (await embedded().query('SELECT name FROM teams ORDER BY name')).values.flat()
const SOURCES = [
  ['a client', () => client.database()],
  ['an embedded node', embedded],
  ['a replica', () => replica],
] as const
const RED = { id: 1, name: 'red' }

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, http: true })
  client = cluster.client()
  await embedded().transaction([
    ...TABLES,
    "CREATE TRIGGER veto BEFORE INSERT ON teams WHEN new.name = 'veto' BEGIN INSERT INTO teams VALUES (9, NULL); END",
  ])
  replica = await client.replica({ tables: ['teams', 'tasks'], owner: 'anna', inMemory: true })
})
beforeEach(async () => {
  await replica.synced()
  await embedded().query("DELETE FROM tasks; DELETE FROM teams; INSERT INTO teams VALUES (1, 'red')")
  await replica.synced()
})
afterAll(async () => {
  await replica?.close()
  await cluster?.close()
})

describe.each(SOURCES)('drizzle on %s', (_, source) => {
  const open = () => drizzle(source(), { schema })

  test('keeps the values of all column types', async () => {
    const db = open()
    const task = {
      id: 7,
      name: "it's ?",
      teamId: null,
      done: true,
      due: new Date(5000),
      photo: Buffer.of(0, 255),
      tags: ['ü'],
      huge: 2n ** 70n,
      big: 2n ** 62n + 1n,
    }
    expect(await db.insert(tasks).values(task).returning()).toEqual([task])
    expect(await db.query.tasks.findFirst()).toEqual(task)
    expect(await db.update(tasks).set({ done: false })).toMatchObject({ rowsAffected: 1 })
    expect(await db.delete(tasks).returning().get()).toEqual({ ...task, done: false })
    expect(await db.select().from(tasks).get()).toBeUndefined()
    expect(await db.query.tasks.findFirst()).toBeUndefined()
  })

  test('runs raw SQL, counts and prepared statements', async () => {
    const db = open()
    const all = raw`SELECT * FROM teams`
    const queries = [db.all(all), db.get(all), db.values(all), db.get('SELECT 1 WHERE 0')]
    expect(await Promise.all(queries)).toEqual([[RED], RED, [[1, 'red']], undefined])
    expect(await db.batch(queries)).toEqual(await Promise.all(queries))
    expect(await db.run(raw`INSERT INTO teams VALUES (${2}, 'blue')`)).toMatchObject({ lastInsertId: 2 })
    expect(await db.$count(teams)).toBe(2)
    expect(
      await db
        .select()
        .from(teams)
        .where(eq(teams.id, raw.placeholder('id')))
        .prepare()
        .all({ id: 1 }),
    ).toEqual([RED])
  })

  test('applies casing and the logger, and rejects a column that the table lacks', async () => {
    const logged = []
    const db = drizzle(source(), { casing: 'snake_case', logger: { logQuery: (one) => logged.push(one) } })
    await db.select().from(sqliteTable('tasks', { teamId: integer() }))
    expect(logged).toEqual(['select `team_id` from `tasks`'])
    await expect(db.select().from(sqliteTable('teams', { motto: text() }))).rejects.toThrow('no such column')
  })

  test('limits updates and deletes', async () => {
    const db = open()
    await db.insert(teams).values([2, 3, 4].map((id) => ({ id, name: String(id) })))
    const rename = () => db.update(teams).set({ name: 'z' })
    expect(await rename().orderBy(desc(teams.id)).limit(1).returning()).toEqual([{ id: 4, name: 'z' }])
    await db.delete(teams).limit(0)
    await db.delete(teams).where(gt(teams.id, 1)).orderBy(teams.id).limit(2)
    await replica.synced()
    expect(await stored()).toEqual(['red', 'z'])
    await expect(rename().from(tasks).limit(1)).rejects.toThrow('from()')
  })

  test('applies all of a batch, or nothing', async () => {
    const db = open()
    const add = (name) => db.insert(teams).values({ name })
    await expect(db.batch([add('blue'), add('red')])).rejects.toMatchObject({
      sqlCode: 'unique',
      outcome: 'not-applied',
    })
    expect(
      await db.batch([
        add('blue'),
        add('pink').returning(),
        db.query.teams.findFirst(),
        db.query.tasks.findFirst(),
      ]),
    ).toMatchObject([{ rowsAffected: 1 }, [{ name: 'pink' }], RED, undefined])
    await expect.poll(stored).toEqual(['blue', 'pink', 'red'])
    expect(await db.batch([])).toEqual([])
    await expect(db.batch(['SELECT 1'])).rejects.toThrow('array of queries')
  })

  test('gives live queries the rows that awaiting gives', async () => {
    const db = open()
    await db.insert(tasks).values([
      { id: 5, name: 'a', teamId: 1 },
      { id: 6, name: 'b' },
    ])
    const joined = db.select().from(tasks).leftJoin(teams, eq(tasks.teamId, teams.id))
    expect(await joined).toMatchObject([{ tasks: { id: 5, name: 'a' }, teams: RED }, { teams: null }])
    const nested = db.query.teams.findMany({ with: { tasks: true } })
    expect(await nested).toMatchObject([{ ...RED, tasks: [{ name: 'a', done: false }] }])
    const numbered = db.select({ done: tasks.done, two: raw`2`, one: raw`1` }).from(tasks)
    for (const query of [joined, nested, numbered, db.query.tasks.findFirst({ with: { team: true } })]) {
      const stop = new AbortController()
      const results = live(query, stop)
      const { value: before } = await results.next()
      expect(before).toEqual([await query].flat())
      await db.update(tasks).set({ done: raw`NOT done` }).where(eq(tasks.id, 5))
      const { value: after } = await results.next()
      expect(after).toEqual([await query].flat())
      if (query === joined) expect(after[1]).toBe(before[1])
      const last = results.next()
      stop.abort()
      expect((await last).done).toBe(true)
    }
    expect(() => live(db.delete(tasks).returning())).toThrow('a live query is a select')
  })

  test('yields a large live result whole', async () => {
    await embedded().query(
      'WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 2500) INSERT INTO tasks (id) SELECT i FROM n',
    )
    await replica.synced()
    const results = live(open().select().from(tasks))
    expect((await results.next()).value).toHaveLength(2500)
    await results.return(undefined)
  })
})

test('drizzle - a replica limits a write to a table with a composite key', async () => {
  await embedded().query(
    'CREATE TABLE pairs (a NOT NULL, b NOT NULL, PRIMARY KEY (a, b)); INSERT INTO pairs VALUES (1, 1), (1, 2)',
  )
  const pairs = sqliteTable('pairs', { a: integer().notNull(), b: integer().notNull() }, ({ a, b }) => [
    primaryKey({ columns: [a, b] }),
  ])
  await using local = await client.replica({ tables: ['pairs'], owner: 'ben', inMemory: true })
  const { outcome } = await drizzle(local).delete(pairs).orderBy(desc(pairs.b)).limit(1)
  expect(await outcome).toMatchObject({ kind: 'done' })
  const keyless = sqliteTable('pairs', { b: integer() })
  expect(await drizzle(embedded()).delete(keyless).limit(5).returning()).toEqual([{ b: 1 }])
})

test('drizzle - transactions are isolated, nest, and roll back', async () => {
  const db = drizzle(client.database(), { schema })
  const undone = async (tx) => {
    await tx.insert(teams).values({ name: 'undone' })
    tx.rollback()
  }
  await expect(db.transaction(undone)).rejects.toThrow(TransactionRollbackError)
  const seen = await db.transaction(async (tx) => {
    await tx.insert(teams).values({ name: 'blue' })
    await expect(tx.transaction(undone)).rejects.toThrow(TransactionRollbackError)
    expect(await db.$count(teams)).toBe(1)
    expect(() => live(tx.select().from(teams))).toThrow('not in a transaction')
    return await tx.query.teams.findMany()
  })
  expect(seen).toHaveLength(2)
  expect(await stored()).toEqual(['blue', 'red'])
})

test('drizzle - writes to a replica have the outcome from the cluster', async () => {
  const db = drizzle(replica)
  const add = (name) => db.insert(teams).values({ name })
  expect(await (await add('blue')).outcome).toEqual({ kind: 'done', counts: [1] })
  const { results, outcome } = await db.write([add('pink').returning(), add('veto')])
  expect(results[0]).toMatchObject([{ name: 'pink' }])
  expect(await outcome).toMatchObject({ kind: 'refused', sqliteCode: 'SQLITE_CONSTRAINT' })
  await expect(db.transaction(async () => {})).rejects.toThrow('use db.batch')
  await expect(db.all('DELETE FROM teams RETURNING id')).rejects.toThrow('attempt to change')
  expect(await stored()).toEqual(['blue', 'red'])
  expect(() => drizzle(client)).toThrow('takes client.database()')
})

test('drizzle - a replica writes an omitted column, and rejects reading it', async () => {
  await using partial = await client.replica({
    tables: [{ name: 'tasks', columns: ['name'] }],
    owner: 'ben',
    inMemory: true,
  })
  const db = drizzle(partial, { schema })
  const { outcome } = await db.insert(tasks).values({ name: 'a', photo: Uint8Array.of(1) })
  expect((await outcome).kind).toBe('done')
  expect((await embedded().query('SELECT hex(photo) FROM tasks')).values).toEqual([['01']])
  expect(await db.query.tasks.findMany({ columns: { name: true } })).toEqual([{ name: 'a' }])
  await expect(db.select().from(tasks)).rejects.toThrow('tasks.team_id is not synced')
})

test.each([
  { sql: 'SELECT * FROM teams WHERE id = ?', params: [1] },
  { sql: 'SELECT * FROM teams WHERE id = :id', args: { id: 1 } },
  sql`SELECT * FROM teams ${sql`WHERE id IN ${[1, 2]}`} AND id NOT IN ${[]}`,
])('statements - $sql works everywhere', async (statement) => {
  const results = [await http().query(statement), ...(await replica.write(statement)).results]
  for (const database of [client.database(), embedded()]) {
    results.push(
      ...(await database.transaction([statement])),
      await database.transaction((tx) => tx.query(statement)),
    )
    expect(await Array.fromAsync(database.rows(statement))).toEqual([RED])
  }
  for (const [, source] of SOURCES) {
    results.push(await source().query(statement))
    await using feed = await source().live(statement)
    expect((await feed.read())[0].items).toEqual([RED])
  }
  results.push(...(await http().request([statement])), ...(await embedded().request([statement])).results)
  for (const { values } of results) expect(values).toEqual([[1, 'red']])
})

test.each([
  ["1, 'blue'", 'SQLITE_CONSTRAINT'],
  ["2, 'red'", 'SQLITE_CONSTRAINT'],
  ['2, NULL', 'SQLITE_CONSTRAINT'],
  ["2, ''", 'SQLITE_CONSTRAINT'],
  ["2, x'00'", 'SQLITE_CONSTRAINT'],
  ["'a', 'a'", 'SQLITE_MISMATCH'],
  ['2, nothing()', 'SQLITE_ERROR'],
])('statements - inserting %s fails with %s everywhere', async (values, sqliteCode) => {
  const statement = `INSERT INTO teams VALUES (${values})`
  const run = (target) => target.query(statement)
  const calls = [
    ...[client.database(), embedded(), http()].map(run),
    client.database().transaction(run),
    replica.write(statement),
  ]
  for (const { reason } of await Promise.allSettled(calls)) expect(reason).toMatchObject({ sqliteCode })
})

test('statements - an unknown identifier is an error, not a string', async () => {
  const statement = sql`DELETE FROM teams WHERE ${sql.identifier('x')} = ${'x'}`
  await expect(client.database().query(statement)).rejects.toThrow('no such column')
})

test.each([
  ['UPDATE teams SET name = name RETURNING *; -- all', 1],
  ['WITH t AS (VALUES (1), (2)) INSERT INTO tasks (name) SELECT * FROM t returning id', 2],
  [`SELECT 'returning' AS "returning" -- returning`, 0],
])('statements - %s affects %i rows everywhere', async (statement, count) => {
  const run = (target) => target.query(statement)
  const results = [
    ...(await Promise.all([client.database(), embedded(), http()].map(run))),
    ...(await client.database().transaction([statement])),
    await client.database().transaction(run),
    ...(await replica.write(statement)).results,
  ]
  expect(results.map(({ rowsAffected }) => rowsAffected)).toEqual(Array(6).fill(count))
})

test('statements - other rows than those of RETURNING are not counted as affected', async () => {
  for (const text of ['EXPLAIN DELETE FROM tasks RETURNING id', 'DELETE FROM tasks RETURNING id; SELECT 1'])
    expect((await embedded().query(text)).rowsAffected).toBe(0)
})
