/** The options of `replica()` that choose tables, columns and the local schema, with a real node. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, foreignKeys: true })
})
afterAll(() => cluster.close())

test('replicas - a partial replica with a local schema, whose tables come and go', async () => {
  const client = cluster.client({ timeoutMs: 600_000 }) // so waiting for it fails the test
  const database = client.database()
  const TAGS = 'CREATE TABLE tags (tag TEXT PRIMARY KEY)'
  await database.transaction([
    TAGS,
    'CREATE TABLE lists (id TEXT PRIMARY KEY)',
    'CREATE TABLE items (id TEXT PRIMARY KEY, list REFERENCES lists ON DELETE CASCADE, text, photo NOT NULL)',
    "INSERT INTO lists VALUES ('a'), ('b'), ('c')",
    "INSERT INTO items VALUES ('1', 'a', 'tea', x'00'), ('2', 'b', 'tea', x'00'), ('3', 'c', 'tea', x'00')",
  ])
  const where = [{ column: 'list', is: 'in', value: ['a', 'b'] }] as const
  await using local = await client.replica({
    tables: ['tags', 'lists', { name: 'items', where, columns: ['list', 'text'] }],
    schema: [
      'CREATE TABLE stars (item)',
      "CREATE VIRTUAL TABLE search USING fts5(text, content='items')",
      'CREATE VIEW shown AS SELECT id FROM items UNION ALL SELECT item FROM stars',
    ],
    owner: 'ann',
    inMemory: true,
  })
  const lists = local.live('SELECT group_concat(id) AS ids FROM shown').lists()[Symbol.asyncIterator]()
  const next = async () => (await lists.next()).value[0].ids
  expect(await next()).toBe('1,2')
  expect(await (await local.write("INSERT INTO stars VALUES ('*')")).outcome).toEqual({ kind: 'done' })
  expect(await next()).toBe('1,2,*')

  await database.query('DROP TABLE tags')
  await expect
    .poll(() => local.status.closedTables)
    .toEqual([{ table: 'tags', reason: 'there is no table tags' }])
  const added = await local.write("INSERT INTO items VALUES ('4', 'b', 'more tea', x'01')")
  expect(await added.outcome).toMatchObject({ kind: 'done' })
  expect(await next()).toBe('1,2,4,*')
  await database.query(TAGS)
  await expect.poll(() => local.status.closedTables).toBeUndefined()
  // A missing table is reported after the client's timeout.
  const impatient = cluster.client({ timeoutMs: 4_000 })
  await impatient.connect({ timeoutMs: 60_000 })
  const typo = new AbortController()
  const onStatus = ({ problem }) => problem && typo.abort(new Error(problem.message))
  await expect(
    impatient.replica({ tables: ['tgas'], owner: 'bob', inMemory: true, signal: typo.signal, onStatus }),
  ).rejects.toThrow(/no table tgas/)

  await cluster.kill(0)
  await local.write("DELETE FROM lists WHERE id = 'b'")
  expect(await next()).toBe('1,*')
  expect((await local.query("SELECT count(*) FROM search('tea')")).values).toEqual([[1]])
  await lists.return()
  await local.setTables(['lists', 'later'], { timeoutMs: 600_000 }) // does not wait for a node that is down
  expect(local.status).toMatchObject({ missingTables: ['later'] })
  expect(local.status.problem?.code).toBe('PEER_UNREACHABLE')
})
