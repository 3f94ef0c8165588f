/** Copies of tables on devices, with real nodes that fail. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import type { LocalReplica, ReplicaStatus } from '../../src/client/index.ts'
import { memoryStorage } from '../../src/client/replica/device-storage.ts'
import { ReplicaState } from '../../src/client/replica/host/replica-state.ts'
import { compileSqlite } from '../../src/sql/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster()
  const database = cluster.client({ appName: 'notes' }).database()
  await database.createTable(
    "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL, made INTEGER DEFAULT (unixepoch('subsec') * 1000))",
  )
  await database.createTable('CREATE TABLE seats (seat TEXT PRIMARY KEY, taken TEXT)')
})
afterAll(() => cluster.close())

async function open(owner: string): Promise<LocalReplica> {
  const client = cluster.client({ appName: 'notes' })
  const replica = await client.replica({ tables: ['notes', 'seats'], owner, inMemory: true })
  onTestFinished(async () => {
    await replica.close()
    await client.disconnect()
  })
  return replica
}

async function until(replica: LocalReplica, isReached: (status: ReplicaStatus) => boolean): Promise<void> {
  for await (const status of replica.statusChanges()) if (isReached(status)) return
}

const NOTES = 'SELECT id, text, made FROM notes ORDER BY id'

test('replicas - devices write while nodes fail; rows keep their keys and values, and all copies are equal', {
  tags: 'ci',
}, async () => {
  const database = cluster.client({ appName: 'notes' }).database()
  const [ann, bob] = await Promise.all([open('ann'), open('bob')])
  const guesses = new Map<unknown, unknown>()
  const outcomes: Promise<unknown>[] = []
  const write = async (replica: LocalReplica, name: string, from: number): Promise<void> => {
    for (let i = from; i < from + 20; i++) {
      const { outcome } = await replica.write([
        { sql: 'INSERT INTO notes (text) VALUES (?)', positional: [`${name} ${i}`] },
        { sql: 'UPDATE notes SET text = text WHERE id = last_insert_rowid()' },
      ])
      outcomes.push(outcome)
    }
    const { rows } = await replica.query<{ text: string }>('SELECT * FROM notes')
    for (const row of rows) if (row.text.startsWith(name)) guesses.set(row.text, row)
  }
  await Promise.all([write(ann, 'ann', 0), write(bob, 'bob', 0)])
  await cluster.kill(await cluster.leader())
  await Promise.all([write(ann, 'ann', 20), write(bob, 'bob', 20)])
  expect(new Set((await Promise.all(outcomes)).map((outcome) => JSON.stringify(outcome)))).toEqual(
    new Set(['{"kind":"done","counts":[1,1]}']),
  )

  const { rows, values } = await database.query<{ text: string }>(NOTES)
  expect(rows).toHaveLength(80)
  for (const row of rows) expect(row).toEqual(guesses.get(row.text))
  for (const replica of [ann, bob]) {
    await expect.poll(async () => (await replica.query(NOTES)).values).toEqual(values)
  }
})

test('replicas - of two devices that take the same seat, one learns that it was refused', async () => {
  const [ann, bob] = await Promise.all([open('ann'), open('bob')])
  const take = (replica: LocalReplica, name: string) =>
    replica.write({ sql: "INSERT INTO seats VALUES ('1A', ?)", positional: [name] })
  // Together, because a device that already has the other's row rejects the write itself.
  const writes = await Promise.all([take(ann, 'ann'), take(bob, 'bob')])
  const outcomes = await Promise.all(writes.map(({ outcome }) => outcome))
  expect(outcomes.map(({ kind }) => kind).sort()).toEqual(['done', 'refused'])
  await until(ann, ({ waiting }) => waiting === 0)
  await until(bob, ({ waiting }) => waiting === 0)
  const [a, b] = await Promise.all(
    [ann, bob].map(async (replica) => (await replica.query('SELECT * FROM seats')).rows),
  )
  expect(a).toHaveLength(1)
  expect(a).toEqual(b)
})

test('replicas - after a long time, only the parts of tables come that differ', { tags: 'ci' }, async () => {
  const client = cluster.client({ appName: 'values' })
  onTestFinished(() => client.disconnect())
  const database = client.database()
  await database.createTable(
    'CREATE TABLE things (k TEXT, n, real REAL, number NUMERIC, b BLOB, text TEXT, PRIMARY KEY (k, n))',
  )
  await database.query(
    `WITH RECURSIVE i(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM i WHERE i < 2000) INSERT INTO things
      SELECT 'k' || (i % 50), CASE i % 3 WHEN 0 THEN i * 1.0 WHEN 1 THEN i ELSE 'é' || i END, i, i * 0.5, randomblob(5),
      iif(i % 7, 'text', NULL) FROM i`,
  )
  const tables = [{ name: 'things' }]
  const copy = new ReplicaState({ storage: memoryStorage(), sqlite: compileSqlite(), tables, owner: 'ann' })
  /** Returns how many rows came. */
  const follow = async (request: ReturnType<ReplicaState['request']>): Promise<number> => {
    const end = new AbortController()
    let rows = 0
    for await (const event of client.services().copies.follow(request, { signal: end.signal })) {
      if (event.type === 'reset') throw new Error(event.reason)
      copy.receive(event)
      if (event.type === 'rows') rows += event.rows.length
      if (event.type === 'live') break
    }
    end.abort()
    return rows
  }
  expect(await follow(copy.request())).toBe(2_000)
  expect(await follow(copy.request({ isCompared: true }))).toBe(0)
  await database.query("UPDATE things SET text = 'new' WHERE real = 1000")
  const rows = await follow(copy.request({ isCompared: true }))
  expect(rows).toBeGreaterThan(0)
  expect(rows).toBeLessThan(100)
  const query = { sql: 'SELECT * FROM things ORDER BY k, n', positional: [], named: {} }
  const { values } = await database.query(query.sql)
  expect(copy.read([query])).toMatchObject([{ values }])
})
