import assert from 'node:assert/strict'
import { createClient } from '@libsql/client'
import { connection } from './connection.ts'

const client = createClient({ ...connection, intMode: 'bigint' })
const count = async (on = client) => (await on.execute('SELECT count(*) AS n FROM items')).rows[0].n

await client.executeMultiple(`
  CREATE TABLE items (id INTEGER PRIMARY KEY, name VarChar(20) UNIQUE, price REAL, data BLOB);
  CREATE TABLE counter (n INTEGER);
  INSERT INTO counter VALUES (0);
`)

// Values keep their types, and columns their declared types.
const inserted = await client.execute({
  sql: 'INSERT INTO items VALUES (:id, :name, :price, :data) RETURNING *',
  args: { id: 2n ** 62n, name: 'tea ☕', price: 3, data: Uint8Array.of(0, 255) },
})
assert.deepEqual(Array.from(inserted.rows[0]), [2n ** 62n, 'tea ☕', 3, Uint8Array.of(0, 255).buffer])
assert.deepEqual([inserted.rowsAffected, inserted.lastInsertRowid], [1, 2n ** 62n])
assert.deepEqual((await client.execute('SELECT name, 1 FROM items')).columnTypes, ['VarChar(20)', ''])

// A batch is atomic.
const add = (name) => ({ sql: 'INSERT INTO items (name) VALUES (?)', args: [name] })
await assert.rejects(client.batch([add('milk'), add('milk')], 'write'), { code: 'SQLITE_CONSTRAINT' })
assert.equal(await count(), 1n)

// Only the transaction sees its writes until it commits.
for (const end of ['rollback', 'commit']) {
  const tx = await client.transaction('write')
  await tx.execute(add('milk'))
  assert.deepEqual([await count(tx), await count()], [2n, 1n])
  await tx[end]()
}
assert.equal(await count(), 2n)

const reading = await client.transaction('read')
await assert.rejects(reading.execute(add('sugar')), { code: 'SQLITE_READONLY' })
reading.close()

// No update is lost. On a busy machine, a transaction may lose its lease and conflict.
async function increment() {
  const tx = await client.transaction('deferred')
  try {
    const { rows } = await tx.execute('SELECT n FROM counter')
    await tx.execute({ sql: 'UPDATE counter SET n = ?', args: [rows[0].n + 1n] })
    await tx.commit()
    return true
  } catch (error) {
    if (error.code === 'SQLITE_BUSY') return false
    throw error
  } finally {
    tx.close()
  }
}
await Promise.all(
  Array.from({ length: 10 }, async () => {
    for (let done = 0; done < 5; ) if (await increment()) done++
  }),
)
client.close()

const unauthorized = createClient({ ...connection, authToken: 'wrong' })
await assert.rejects(count(unauthorized), { code: 'AUTH_INVALID' })
unauthorized.close()
