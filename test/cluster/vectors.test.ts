/** Vector search in live queries and local replicas. */
import { expect, test } from 'vitest'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const client = cluster.client()
const database = client.database()
await database.transaction([
  'CREATE TABLE docs (id INTEGER PRIMARY KEY, e F32_BLOB(2))',
  'CREATE INDEX near ON docs (libsql_vector_idx(e))',
  "INSERT INTO docs VALUES (1, vector('[0,1]'))",
])

test('vectors - live queries follow the table behind an index, also in a local replica', async () => {
  const nearest = "SELECT id FROM vector_top_k('near', '[1,0]', 1)"
  const local = await client.replica({ tables: ['docs'], owner: 'ann', inMemory: true })
  await expect(local.write("INSERT INTO docs VALUES (2, vector('[1]'))")).rejects.toThrow('dimensions')
  const lists = local.live(nearest).lists()[Symbol.asyncIterator]()
  expect((await lists.next()).value).toEqual([{ id: 1 }])
  for await (const event of await database.live(nearest)) {
    if (event.isLast) await local.write("INSERT INTO docs VALUES (2, vector('[1,1]'))")
    if (event.changes === undefined) continue
    expect(JSON.stringify(event.changes)).toContain('"id":2')
    break
  }
  expect((await lists.next()).value).toEqual([{ id: 2 }])
  await lists.return()
})
