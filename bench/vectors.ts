/**
 * The ten nearest vectors by cosine distance: a reader of debros on shared pages, libSQL's scan, and sqlite-vec, all in this
 * process, warm and in turns. The peers read files in the page cache. DIR has the npm packages libsql and sqlite-vec.
 *
 *   node --experimental-transform-types --disable-warning=ExperimentalWarning bench/vectors.ts DIR
 */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { compileSqlite, SqlEngine } from '../src/sql/index.ts'
import { ReadEngine } from '../src/sql/threads/reader-host.ts'
import { removeDirectory, temporaryDirectory } from '../test/processes/children.ts'
import { summarize } from './report/statistics.ts'

const SIZES = [
  { count: 10_000, dimensions: 1_536 },
  { count: 100_000, dimensions: 384 },
]
const WARM_UP_ROUNDS = 5
const ROUNDS = 15
const INSERT = 'INSERT INTO docs (e) VALUES (?)'

/** Returns the ids. */
type Search = (query: Buffer) => unknown[]

const require = createRequire(resolve(process.argv[2] ?? '.', 'index.js'))
const tableOf = (dimensions: number): string =>
  `CREATE TABLE docs (id INTEGER PRIMARY KEY, e F32_BLOB(${dimensions}))`

function debros(vectors: readonly Buffer[], dimensions: number): Search {
  const binary = compileSqlite()
  const engine = new SqlEngine({ binary, isShared: true })
  const statement = (sql: string, ...positional: Buffer[]) => ({ sql, positional, named: {} })
  const statements = [
    statement(`${tableOf(dimensions)}; CREATE INDEX near ON docs (libsql_vector_idx(e))`),
    ...vectors.map((vector) => statement(INSERT, vector)),
  ]
  const command = {
    namespace: 'n',
    mode: 'execute',
    transaction: true,
    timeMs: 0,
    seed: 1,
    statements,
  } as const
  engine.apply([{ index: 1, wantResults: false, command }])
  const reader = new ReadEngine(binary, { timeBudgetMs: 30_000 })
  reader.follow([engine.publish() ?? assert.fail('nothing was written')])
  return (query) => {
    const [result] = reader.query('n', [statement("SELECT id FROM vector_top_k('near', ?, 10)", query)])
    return result?.kind === 'rows' ? result.values.flat() : [result]
  }
}

function libsql(vectors: readonly Buffer[], dimensions: number, directory: string): Search {
  const db = new (require('libsql'))(join(directory, 'libsql.db'))
  db.exec(`BEGIN; ${tableOf(dimensions)}`)
  const insert = db.prepare(INSERT)
  for (const vector of vectors) insert.run([vector])
  db.exec('COMMIT')
  const search = db.prepare('SELECT id FROM docs ORDER BY vector_distance_cos(e, ?) LIMIT 10').raw()
  return (query) => search.all([query]).flat()
}

function sqliteVec(vectors: readonly Buffer[], dimensions: number, directory: string): Search {
  const db = new DatabaseSync(join(directory, 'vec.db'), { allowExtension: true })
  require('sqlite-vec').load(db)
  db.exec(`BEGIN; CREATE VIRTUAL TABLE docs USING vec0(e float[${dimensions}] distance_metric=cosine)`)
  const insert = db.prepare(INSERT)
  for (const vector of vectors) insert.run(vector)
  db.exec('COMMIT')
  const search = db.prepare('SELECT rowid FROM docs WHERE e MATCH ? AND k = 10')
  return (query) => search.all(query).map(({ rowid }) => rowid)
}

for (const { count, dimensions } of SIZES) {
  const random = (): Buffer => Buffer.from(new Float32Array(dimensions).map(() => Math.random() - 0.5).buffer)
  const vectors = Array.from({ length: count }, random)
  const directory = await temporaryDirectory('bench-vectors')
  const systems = [debros, libsql, sqliteVec].map((open) => ({
    name: open.name,
    search: open(vectors, dimensions, directory),
    ms: [] as number[],
  }))
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    const query = random()
    const found = systems.flatMap(({ search, ms }) => {
      const beganMs = performance.now()
      const ids = search(query)
      if (round >= 0) ms.push(performance.now() - beganMs)
      return ids
    })
    // Rounding may decide about the last place.
    assert.ok(found.length === 30 && new Set(found).size <= 11, 'the systems found different rows')
  }
  const times = systems.map(({ name, ms }) => `${name} ${summarize(ms).median.toFixed(0)} ms`)
  console.log(`${count} x ${dimensions}: ${times.join(', ')}`)
  await removeDirectory(directory)
}
