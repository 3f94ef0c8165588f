import assert from 'node:assert/strict'
import { LibSQLVector } from '@mastra/libsql'
import { connection } from './connection.ts'

const store = new LibSQLVector({ id: 'test', ...connection })
const indexName = 'memory'
await store.createIndex({ indexName, dimension: 2 })
const metadata = [{ kind: 1 }, { kind: 2 }, { kind: 2 }]
await store.upsert({ indexName, ids: ['a', 'b', 'c'], metadata, vectors: [0, 1, 5].map((y) => [1, y]) })
await assert.rejects(store.upsert({ indexName, vectors: [[1, 2, 3]] }), /dimension/)

// If vector_top_k failed, the store would fall back to a scan without an error.
const { queryWithIndex } = store
let indexed = 0
store.queryWithIndex = async (...args) => {
  const found = await queryWithIndex.apply(store, args)
  indexed++
  return found
}
const search = (options) => store.query({ indexName, queryVector: [1, 0], topK: 2, ...options })
const ids = async (options) => (await search(options)).map(({ id }) => id).join()
assert.equal(await ids(), 'a,b')
assert.equal(indexed, 1)
assert.equal(await ids({ filter: { kind: 2 } }), 'b,c')
await store.updateVector({ indexName, id: 'c', update: { vector: [2, 0.1] } })
await store.deleteVector({ indexName, id: 'a' })
assert.deepEqual((await search({ includeVector: true }))[0].vector, [2, 0.1])
assert.deepEqual(await store.describeIndex({ indexName }), { dimension: 2, count: 2, metric: 'cosine' })
