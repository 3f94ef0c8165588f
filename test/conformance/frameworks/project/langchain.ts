import assert from 'node:assert/strict'
import { LibSQLVectorStore } from '@langchain/community/vectorstores/libsql'
import { createClient } from '@libsql/client'
import { connection } from './connection.ts'

const db = createClient(connection)
await db.batch([
  'CREATE TABLE vectors (id INTEGER PRIMARY KEY AUTOINCREMENT, content TEXT, metadata TEXT, embedding F32_BLOB(2))',
  'CREATE INDEX idx_vectors_embedding ON vectors (libsql_vector_idx(embedding))',
])
const embedQuery = async (text) => ['a', 'b'].map((letter) => text.split(letter).length - 1)
const store = new LibSQLVectorStore(
  { embedQuery, embedDocuments: (texts) => Promise.all(texts.map(embedQuery)) },
  { db },
)
const ids = await store.addDocuments(
  ['aaa', 'aab', 'bbb'].map((pageContent, at) => ({ pageContent, metadata: { at } })),
)

const search = async (...args) =>
  (await store.similaritySearch(...args)).map(({ pageContent }) => pageContent).join()
assert.equal(await search('b', 2), 'bbb,aab')
assert.equal(await search('b', 3, { at: { operator: '<', value: 2 } }), 'aab,aaa')
await store.delete({ ids: [ids[0]] })
assert.equal(await search('a', 1), 'aab')
