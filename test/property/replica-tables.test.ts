/** Local replicas equal the cluster for unusual tables, and for any conditions and columns. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { convert } from '../../src/feeds/rows/column-comparison.ts'
import { runs } from '../runs.ts'
import { rowsIn, startReplica, startSource } from './fed-replica.ts'

const TABLES = [
  '(k TEXT COLLATE NOCASE, a, b, PRIMARY KEY (k COLLATE BINARY))',
  '(k TEXT COLLATE NOCASE, a, b, PRIMARY KEY (k COLLATE BINARY)) WITHOUT ROWID',
  '(k TEXT, a TEXT COLLATE NOCASE, b, PRIMARY KEY (k COLLATE NOCASE DESC))',
  '(k COLLATE RTRIM, a INTEGER, b, PRIMARY KEY (a DESC, k COLLATE BINARY)) WITHOUT ROWID',
  '(k COLLATE NOCASE, a, b, PRIMARY KEY (k, k COLLATE BINARY))',
  '(k INTEGER PRIMARY KEY DESC, a REAL, b)',
  '(k INTEGER PRIMARY KEY AUTOINCREMENT, a NUMERIC, b NOT NULL UNIQUE DEFAULT 7)',
  '(k REAL PRIMARY KEY, a, b REAL) WITHOUT ROWID',
  '(k ANY PRIMARY KEY, a ANY, b ANY NOT NULL) STRICT',
  '(g AS (quote(b)) STORED NOT NULL UNIQUE, k PRIMARY KEY, h AS (g || a), a, b)',
  '(k PRIMARY KEY ON CONFLICT REPLACE, a UNIQUE ON CONFLICT IGNORE, b NOT NULL ON CONFLICT IGNORE)',
  "(k PRIMARY KEY, a, b, CHECK (a IS NOT 'a' OR b NOTNULL))",
]
const VALUES = [
  ...[null, 1, 2, 0.5, 'a', 'A', 'a ', '1', "it's", 9007199254740993n, Uint8Array.of(0, 255)],
  ...[Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY],
]
const literal = fc.constantFrom(
  ...['NULL', '1', '1.0', '2', '0.5', '0.0', '-0.0', '9e999', '-9e999', '9007199254740993'],
  ...["'a'", "'A'", "'a '", "'1'", "'it''s'", "x'00ff'"],
)
const column = fc.constantFrom('k', 'a', 'b')
const step = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.tuple(literal, literal, literal).map((row) => `REPLACE INTO t (k, a, b) VALUES (${row})`),
  },
  fc
    .tuple(column, literal, literal)
    .map(([name, to, key]) => `UPDATE OR REPLACE t SET ${name} = ${to} WHERE k IS ${key}`),
  literal.map((key) => `DELETE FROM t WHERE k = ${key} COLLATE BINARY`),
  fc.constantFrom(
    'UPDATE OR IGNORE t SET k = upper(k)',
    'CREATE UNIQUE INDEX partial ON t (a) WHERE b ISNULL',
    "CREATE UNIQUE INDEX computed ON t (coalesce(b, ''))",
    'ALTER TABLE t ADD COLUMN later REAL DEFAULT 1 CHECK (later > 0)',
  ),
)
const value = fc.constantFrom(...VALUES)
const simple = fc.oneof(
  fc.record({ column, is: fc.constantFrom('=', '!=', '<', '>='), value }),
  fc.record({ column, is: fc.constant('in'), value: fc.array(value, { maxLength: 8 }) }),
)
const alternatives = (of) =>
  fc.record({ or: fc.array(fc.oneof(of, fc.array(of, { maxLength: 2 })), { maxLength: 3 }) })
const where = fc.array(fc.oneof(simple, alternatives(fc.oneof(simple, alternatives(simple)))), {
  maxLength: 1,
})

test.each(TABLES)('a replica of %s needs no repair', { timeout: 600_000 }, async (definition) => {
  const history = fc.array(fc.array(step, { minLength: 1, maxLength: 6 }), { minLength: 2, maxLength: 5 })
  await fc.assert(
    fc.asyncProperty(history, where, async (rounds, conditions) => {
      const source = startSource([`CREATE TABLE t ${definition}`])
      const whole = startReplica(source, { tables: [{ name: 't' }] })
      const partial = startReplica(source, { tables: [{ name: 't', where: conditions, columns: ['A'] }] })
      for (const steps of rounds) {
        for (const sql of steps) {
          // Avoids the known bug of the next test.
          if (sql.startsWith('CREATE UNIQUE')) for (const replica of [whole, partial]) await replica.sync()
          source.apply(sql)
        }
        for (const replica of [whole, partial]) await replica.sync()
      }
      const keyed = `k NOTNULL ${definition.includes('(a DESC') ? 'AND a NOTNULL' : ''}`
      const all = `SELECT quote(k), quote(a), quote(b) FROM t WHERE ${keyed} ORDER BY 1, 2`
      expect(whole.query(all)).toEqual(source.query(all))
      // The changes, which the node filters itself, have led to the rows that SQLite selects.
      for (const replica of [whole, partial]) {
        expect((await replica.sync({ isCompared: true })).map(({ type }) => type)).toEqual(['live'])
      }
    }),
    { numRuns: runs(6) },
  )
})

// Known bug: a resuming replica creates the index before it gets the older changes, and fails with REPLICA_DIFFERS.
test.fails('a replica resumes over changes that violate a later UNIQUE index', async () => {
  const source = startSource(['CREATE TABLE t (k PRIMARY KEY, b)', "INSERT INTO t VALUES (1, 'a')"])
  const replica = startReplica(source, { tables: [{ name: 't' }] })
  await replica.sync()
  source.apply("INSERT INTO t VALUES (2, 'a')")
  source.apply('DELETE FROM t WHERE k = 2')
  source.apply('CREATE UNIQUE INDEX later ON t (b)')
  await replica.sync()
})

test.each(TABLES.slice(0, 2))("removing 'a' keeps 'A' in %s", async (definition) => {
  const source = startSource([`CREATE TABLE t ${definition}`, "INSERT INTO t (k) VALUES ('a'), ('A')"])
  const replica = startReplica(source, { tables: [{ name: 't' }] })
  await replica.sync()
  source.apply("DELETE FROM t WHERE k = 'a' COLLATE BINARY")
  expect(rowsIn(await replica.sync())).toEqual([])
  expect(replica.query('SELECT k FROM t')).toEqual([['A']])
})

test('a REAL in a condition on a TEXT column becomes the text that SQLite stores', () => {
  const reals = ['9e999', '-9e999', '1e21', '1e-7', '1e-4', '-1e-5', '0.5', '10.05', '1e16', '1e17', '1e100']
  reals.push('0.30000000000000004', '9007199254740994e0', '123456789012345.5')
  const [texts] = startSource([]).query(`SELECT ${reals.map((real) => `CAST(${real} AS TEXT)`)}`)
  expect(reals.map((real) => convert(Number(real), { affinity: 'text' }))).toEqual(texts)
})

test('text that is not UTF-8 keeps its bytes, in downloads, changes, keys and digests', async () => {
  const rows = (...texts) => `INSERT INTO t VALUES ${texts.map((hex) => `(CAST(x'${hex}' AS TEXT))`)}`
  const source = startSource(['CREATE TABLE t (k TEXT PRIMARY KEY)', rows('E9', 'E8', 'EFBFBD', 'F09F98')])
  const replica = startReplica(source, { tables: [{ name: 't' }] })
  await replica.sync()
  source.apply(rows('EDB3A9', `${'C3A9'.repeat(20)}00FF`), "DELETE FROM t WHERE hex(k) = 'E8'")
  await replica.sync()
  const all = 'SELECT k, hex(k), typeof(k) FROM t ORDER BY k'
  expect(replica.query(all)).toEqual(source.query(all))
  expect(rowsIn(await replica.sync({ isCompared: true }))).toEqual([])
})
