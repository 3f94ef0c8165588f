/**
 * Entries by the first rules were applied with sql.js 1.16.0 when they were new. The build that replaces it must do the
 * same with them: the same instructions, because these are counted, with the same results and bytes.
 */
import fc from 'fast-check'
import initSqlJs, { type Database, type SqlValue } from 'sql.js'
import { expect, it } from 'vitest'
import { compileSqlite } from '../../src/sql/index.ts'
import { BlockFile } from '../../src/sql/pages/block-file.ts'
import { withoutFreePages } from '../../src/sql/pages/free-pages.ts'
import { sqliteCode } from '../../src/sql/shipped-sqlite.ts'
import { DATABASE_NAME, MemoryVfs } from '../../src/sql/sqlite/memory-vfs.ts'
import { RawConnection } from '../../src/sql/sqlite/raw-connection.ts'
import { runs } from '../runs.ts'
import { data, reading, SCHEMA, scriptOf, setting, temporary, transaction } from './sql-script-generator.ts'

const older = compileSqlite(sqliteCode('rules-0'))
// Uses SQLite's own functions instead of the replacements by sql.js. The option is newer than the types.
const { Database: SqlJs } = await initSqlJs({ useOldExtensionFunctions: false } as object)

/** Rows, or an error. Integers are bigints. */
type Answer = readonly (readonly unknown[])[] | string

interface Sqlite {
  run(sql: string): Answer
  file(): Uint8Array
}

/** EXPLAIN shows where virtual tables are in memory. */
const withoutAddresses = (rows: Answer): Answer =>
  typeof rows === 'string'
    ? rows
    : rows.map((row) => row.map((value) => (String(value).startsWith('vtab:') ? 'vtab' : value)))

function attempt(run: () => Answer): Answer {
  try {
    return run()
  } catch (error) {
    return (error as Error).message
  }
}

function ours(): Sqlite {
  const instance = older.instantiate()
  const { api, memory } = instance
  const file = new BlockFile()
  new MemoryVfs(instance, file).begin(0, 'write')
  const connection = new RawConnection(instance, DATABASE_NAME)
  const readValue = (statement: number, column: number): unknown => {
    const type = api._sqlite3_column_type(statement, column)
    if (type === 1) return api._sqlite3_column_int64(statement, column)
    if (type === 2) return api._sqlite3_column_double(statement, column)
    if (type === 5) return null
    const from = api._sqlite3_column_blob(statement, column)
    const bytes = memory.bytes.subarray(from, from + api._sqlite3_column_bytes(statement, column))
    return type === 3 ? bytes.toString() : bytes.toString('hex')
  }
  return {
    run: (sql) =>
      attempt(() =>
        connection.withStatement(sql, (statement) => {
          const rows: unknown[][] = []
          while (connection.step(statement)) {
            const count = api._sqlite3_column_count(statement)
            rows.push(Array.from({ length: count }, (_, column) => readValue(statement, column)))
          }
          return rows
        }),
      ),
    file: () => {
      const bytes = new Uint8Array(file.size)
      file.read(bytes, 0)
      return bytes
    },
  }
}

function sqlJs(): Sqlite {
  const database: Database = new SqlJs()
  const run = (sql: string): Answer => {
    const statement = database.prepare(sql)
    const rows: unknown[][] = []
    try {
      while (statement.step()) {
        const values = statement.get(null, { useBigInt: true } as object) as (SqlValue | bigint)[]
        rows.push(
          values.map((value) => (value instanceof Uint8Array ? Buffer.from(value).toString('hex') : value)),
        )
      }
      return rows
    } finally {
      statement.free()
    }
  }
  return { run: (sql) => attempt(() => run(sql)), file: () => database.export() }
}

/**
 * Without the fields that count writes, which src/sql/sqlite/memory-vfs.ts and the export of sql.js replace, and without free
 * pages, whose content depends on what SQLite had in its cache.
 */
function comparable(file: Uint8Array): Buffer {
  const stored = new BlockFile()
  stored.write(file, 0)
  const bytes = Buffer.alloc(file.length)
  withoutFreePages(stored.snapshot()).read(bytes, 0)
  for (const field of [24, 40]) bytes.fill(0, field, field + 4)
  bytes.fill(0, 92, 100)
  return bytes
}

const SETTINGS = ['PRAGMA secure_delete = ON', 'PRAGMA compile_options']
const MORE = [
  'CREATE TABLE w (a, b, c, PRIMARY KEY (a, b)) WITHOUT ROWID',
  "INSERT INTO w SELECT id, n, printf('%.*c', id * 900, 'x') FROM p",
  'CREATE TABLE copy (id INTEGER PRIMARY KEY, n INTEGER UNIQUE, s TEXT)',
  'CREATE VIRTUAL TABLE words USING fts4 (x)',
  "INSERT INTO words SELECT s || ' word ' || id FROM p",
]
const large = fc.integer({ min: 1, max: 40 })
const more = fc.oneof(
  large.map((n) => `REPLACE INTO w VALUES (${n % 7}, ${n % 3}, zeroblob(${n * 500}))`),
  large.map((n) => `UPDATE w SET c = c || b, b = b + ${n % 2} WHERE a < ${n}`),
  large.map((n) => `UPDATE p SET s = hex(zeroblob(${n * 100})) WHERE id % 3 = ${n % 3}`),
  large.map((n) => `DELETE FROM w WHERE a % 5 = ${n % 5}`),
  fc.constantFrom(
    ...['REPLACE INTO copy SELECT * FROM p', 'INSERT INTO copy SELECT * FROM p', 'DELETE FROM copy'],
    ...['ANALYZE', 'VACUUM', 'REINDEX', "INSERT INTO words (words) VALUES ('optimize')", 'DELETE FROM w'],
    "SELECT rowid, snippet(words) FROM words WHERE x MATCH 'word'",
  ),
)

/** Leaves a free page with other content. */
const EXAMPLES: [string[][], boolean][] = [
  [
    [
      [
        'UPDATE p SET s = hex(zeroblob(2200)) WHERE id % 3 = 1',
        'UPDATE p SET s = hex(zeroblob(2500)) WHERE id % 3 = 1',
      ],
      [
        'BEGIN',
        'UPDATE p SET s = hex(zeroblob(100)) WHERE id % 3 = 1',
        'REPLACE INTO copy SELECT * FROM p',
        'COMMIT',
      ],
      ['BEGIN', 'REPLACE INTO w VALUES (4, 2, zeroblob(5500))', 'ROLLBACK'],
    ],
    false,
  ],
]

it('the first build - does what sql.js did, instruction by instruction', { tags: 'ci' }, () => {
  const statement = fc.oneof(data, data, more, more, reading, temporary, transaction, setting)
  fc.assert(
    fc.property(scriptOf(statement), fc.boolean(), (script, foreignKeys) => {
      const both = [ours(), sqlJs()] as const
      const run = (sql: string): void => {
        const [made, expected] = both.map((sqlite) => withoutAddresses(sqlite.run(sql)))
        expect(made, sql).toEqual(expected)
      }
      for (const sql of [...SETTINGS, `PRAGMA foreign_keys = ${Number(foreignKeys)}`, ...SCHEMA, ...MORE])
        run(sql)
      for (const sql of script.flat()) {
        run(`EXPLAIN ${sql}`)
        run(sql)
      }
      run('ROLLBACK')
      const [made, expected] = both.map((sqlite) => comparable(sqlite.file()))
      expect(made!.equals(expected!)).toBe(true)
    }),
    { numRuns: runs(100), examples: EXAMPLES },
  )
})

it('the first build - calculates and formats as sql.js did', { tags: 'ci' }, () => {
  const [made, expected] = [ours(), sqlJs()]
  const number = fc.oneof(
    fc.double(),
    fc.double({ min: -1e3, max: 1e3 }),
    fc.integer().map((n) => n / 100),
  )
  const literal = number.map((value) => (Number.isFinite(value) ? value.toExponential() : '9e999'))
  const FUNCTIONS = [
    'sin',
    'cos',
    'tan',
    'asin',
    'acos',
    'atan',
    'sinh',
    'cosh',
    'tanh',
    'exp',
    'ln',
    'log10',
    'log2',
  ]
  const MORE_FUNCTIONS = [
    'sqrt',
    'asinh',
    'acosh',
    'atanh',
    'round',
    'ceil',
    'radians',
    'degrees',
    'hex',
    'quote',
  ]
  const calls = [...FUNCTIONS, ...MORE_FUNCTIONS].map((name) => `${name}(x), ${name}(x) || ''`)
  fc.assert(
    fc.property(literal, literal, (x, y) => {
      const sql = `WITH v (x, y) AS (SELECT ${x}, ${y}) SELECT x, CAST(x AS TEXT), x + y || '', x * y || '', pow(x, y),
        atan2(x, y), mod(x, y), log(x, y), printf('%.17g %g %f %!.20e %d', x, x, x, x, x), json_array(x, y),
        CAST(CAST(x AS TEXT) AS REAL), CAST(x AS INTEGER), datetime(x), strftime('%J %Y %j %W', x * 86400, 'unixepoch'),
        datetime(x, 'unixepoch', 'localtime'), ${calls.join()} FROM v`
      expect(made.run(sql)).toEqual(expected.run(sql))
    }),
    { numRuns: runs(4_000) },
  )
})
