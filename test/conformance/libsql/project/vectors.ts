/** Compares vector search with libSQL's own scan, after importing a dump of that database. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { createClient } from '@libsql/client'
import { connection } from './connection.ts'

const DIMENSIONS = 101
let seed = 1
function random(): number {
  seed = (seed * 48_271) % (2 ** 31 - 1)
  return seed / 2 ** 30 - 1
}
const vector = () => JSON.stringify(Array.from({ length: DIMENSIONS }, random))
const rowsOf = async (client, sql, ...args) =>
  (await client.execute({ sql, args })).rows.map((row) => Array.from(row))

const native = createClient({ url: 'file:vectors.db' })

async function dump(): Promise<void> {
  const small = "'max_neighbors=2', 'insert_l=2'"
  await native.batch([
    `CREATE TABLE docs (id INTEGER PRIMARY KEY, e F32_BLOB(${DIMENSIONS}))`,
    ...['cos', 'l2'].map(
      (metric) => `CREATE INDEX ${metric} ON docs (libsql_vector_idx(e, 'metric=${metric}', ${small}))`,
    ),
    ...Array.from({ length: 300 }, () => `INSERT INTO docs (e) VALUES (vector('${vector()}'))`),
  ])
  const lines = ['PRAGMA foreign_keys=OFF', 'BEGIN TRANSACTION']
  for (const [type, name, sql] of await rowsOf(
    native,
    'SELECT type, name, sql FROM sqlite_schema WHERE sql NOTNULL ORDER BY type DESC',
  )) {
    lines.push(sql.replace('CREATE TABLE', 'CREATE TABLE IF NOT EXISTS'))
    if (type !== 'table') continue
    const columns = await rowsOf(native, "SELECT 'quote(' || name || ')' FROM pragma_table_info(?)", name)
    for (const row of await rowsOf(native, `SELECT ${columns} FROM ${name}`))
      lines.push(`INSERT INTO ${name} VALUES(${row})`)
  }
  assert.match(lines.join(), /INSERT INTO cos_shadow/)
  writeFileSync('vectors.sql', `${lines.join(';\n')};\nCOMMIT;\n`)
}

async function compare(): Promise<void> {
  const remote = createClient(connection)
  seed = 2
  for (let round = 0; round < 20; round++) {
    const [metric, query] = [round % 2 ? 'cos' : 'l2', vector()]
    const select = `SELECT id, vector_distance_${metric}(e, ?1) FROM`
    const expected = await rowsOf(native, `${select} docs ORDER BY 2 LIMIT 10`, query)
    const found = await rowsOf(
      remote,
      `${select} vector_top_k('${metric}', ?1, 10) JOIN docs USING (id)`,
      query,
    )
    assert.deepEqual(
      found.map(([id]) => id),
      expected.map(([id]) => id),
    )
    for (const [i, [, distance]] of found.entries()) assert.ok(Math.abs(distance / expected[i][1] - 1) < 1e-6)
  }
  const replica = async () =>
    createClient({ ...connection, url: 'file:replica.db', syncUrl: connection.url }).sync()
  await assert.rejects(replica, /does not support embedded replicas/)
}

await (process.argv[2] === 'dump' ? dump() : compare())
