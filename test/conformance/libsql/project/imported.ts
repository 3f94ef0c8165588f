/** Uses a database that was imported from dump-turso.sql or dump-d1.sql, which imitate the exports of those services. */
import assert from 'node:assert/strict'
import { createClient } from '@libsql/client'
import { connection } from './connection.ts'

const client = createClient(connection)
const rows = async (sql) => (await client.execute(sql)).rows.map((row) => Array.from(row))

assert.deepEqual(await rows('SELECT name, hex(photo), body FROM users JOIN posts ON author = users.id'), [
  ['Ada', '00FF', 'two\nlines'],
])
assert.deepEqual(await rows('INSERT INTO posts (author) VALUES (1) RETURNING id'), [[8]])
await client.execute('DELETE FROM users')
assert.deepEqual(await rows('SELECT * FROM posts'), [])
if (process.argv[2] === 'turso') assert.deepEqual(await rows("SELECT * FROM search('tea')"), [['green tea']])
