/** Conditions on followed rows mean the same as in SQLite's WHERE, whatever the types and collations of the columns. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { selectionOf } from '../../src/feeds/rows/row-filter.ts'
import { SchemaCache } from '../../src/feeds/rows/schema-cache.ts'
import { compileSqlite, SqlEngine } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'

const COLUMNS = {
  id: 'INTEGER PRIMARY KEY',
  plain: '',
  blob: 'BLOB',
  text: 'TEXT',
  'any case': 'VARCHAR(9) COLLATE NOCASE',
  Padded: 'TEXT COLLATE rtrim',
  int: 'INT',
  real: 'REAL',
  numeric: 'DECIMAL(5, 2) COLLATE NOCASE',
}
const VALUES = [
  ...[0, 1, 5, -5, 1.5, 2n ** 60n, 2 ** 40],
  ...[
    '',
    '1',
    '5',
    ' 5',
    '5 ',
    '05',
    '+5',
    '5.0',
    '1.5',
    '.5e1',
    '1152921504606846976',
    '5x',
    'a',
    'A',
    'a ',
    'b',
    'é',
    'É',
  ],
  ...[new Uint8Array(), new Uint8Array([53])],
]
const quoted = (name: string) => `"${name}"`

function start() {
  const engine = new SqlEngine({ binary: compileSqlite(), elapsedMs: () => 0 })
  let index = 0
  const run = (sql: string, positional = []) =>
    engine.apply([
      {
        index: ++index,
        wantResults: true,
        command: {
          ...{ namespace: 'n', mode: 'execute', transaction: false, timeMs: 0, seed: 1 },
          statements: [{ sql, positional, named: {} }],
        },
      },
    ])[0].result[0]
  const sql = { queryAt: async (...args) => engine.queryAt(...args) }
  return { engine, run, schema: new SchemaCache({ sql, applied: () => index }, 'n') }
}

test('conditions on rows - they select what WHERE selects', async () => {
  const { engine, run, schema } = start()
  const names = Object.keys(COLUMNS)
  run(`CREATE TABLE t (${Object.entries(COLUMNS).map(([name, type]) => `${quoted(name)} ${type}`)})`)
  const others = names.slice(1)
  for (const value of VALUES) {
    const result = run(
      `INSERT INTO t (${others.map(quoted)}) VALUES (${others.map(() => '?')})`,
      others.map(() => value),
    )
    expect(result).toMatchObject({ kind: 'write' })
  }
  await schema.refresh()
  const select = (sql: string, ...positional) => engine.query('n', [{ sql, positional, named: {} }])[0].values
  const rows = select('SELECT * FROM t').map((row) =>
    Object.fromEntries(names.map((name, i) => [name, row[i]])),
  )
  fc.assert(
    fc.property(
      fc.constantFrom(...names, 'rowid', 'OID', 'TEXT', 'ANY CASE'),
      fc.constantFrom('=', '!=', '<', '<=', '>', '>='),
      fc.constantFrom(...VALUES),
      (column, is, value) => {
        const selection = selectionOf({ tables: ['T'], where: [{ column, is, value }] }, () => schema.current)
        selection.check()
        const found = rows.filter((row) => selection.meets('t', row, row.id)).map(({ id }) => id)
        const expected = select(`SELECT id FROM t WHERE ${quoted(column)} ${is} ?`, value).flat()
        expect(found, `${column} ${is} ${value}`).toEqual(expected)
      },
    ),
    { numRuns: runs(4_000) },
  )
})

test.each([
  [{ tables: ['t'], where: [['nope', 1]] }, 'no watched table has a column "nope"'],
  [{ where: [['nope', 1]] }, 'no watched table has a column "nope"'],
  [
    {
      where: [
        ['b', 1],
        ['c', 1],
      ],
    },
    'no watched table has all columns',
  ],
  [
    {
      tables: ['T'],
      where: [
        ['a', 1],
        ['SUM', 1],
      ],
    },
    't.SUM is a generated column',
  ],
  [{ tables: ['k'], where: [['rowid', 1]] }, 'no watched table has a column "rowid"'],
  [{ tables: ['v'] }, 'v is a view'],
  [{ tables: ['t', 'v'] }, 'v is a view'],
  [{ tables: ['later', 'f'] }, 'f is a virtual table'],
  [{ tables: ['f'] }, 'f is a virtual table'],
  [{ tables: ['sqlite_schema'] }, 'sqlite_schema is an internal table'],
])('conditions on rows - %j can never be met, so it is refused', async ({ tables, where = [] }, message) => {
  const { run, schema } = start()
  run('CREATE TABLE t (a, b, sum AS (a + b))')
  run('CREATE TABLE k (a PRIMARY KEY, c) WITHOUT ROWID')
  run('CREATE VIEW v AS SELECT * FROM t')
  run('CREATE VIRTUAL TABLE f USING fts4(a)')
  await schema.refresh()
  const conditions = where.map(([column, value]) => ({ column, is: '=', value }))
  const selection = selectionOf({ tables, where: conditions }, () => schema.current)
  expect(() => selection.check()).toThrow(expect.objectContaining({ code: 'FEED_FILTER_INVALID' }))
  expect(() => selection.check()).toThrow(message)
})

test('conditions on rows - tables that may still be created, and some without the column, are no error', async () => {
  const { run, schema } = start()
  const where = [{ column: 'a', is: '=', value: 1 }]
  const check = async (filter) => {
    await schema.refresh()
    selectionOf(filter, () => schema.current).check()
  }
  await check({ where })
  run('CREATE TABLE t (a, b)')
  run('CREATE TABLE u (b)')
  run('CREATE VIEW v AS SELECT * FROM t')
  await check({ where })
  await check({ tables: ['t', 'u'], where })
  await check({ tables: ['u', 'later'], where })
  await expect(check({ tables: ['u'], where })).rejects.toThrow('no watched table')
})

test('conditions on rows - a replaced database with the same schema version is described again', async () => {
  const [before, after] = [start(), start()]
  before.run('CREATE TABLE t (owner, text)')
  after.run('CREATE TABLE t (text, owner)')
  let { engine } = before
  const sql = { queryAt: async (...args) => engine.queryAt(...args) }
  const schema = new SchemaCache({ sql, applied: () => 1 }, 'n')
  const columns = async () => (await schema.refresh()).tables.find(({ name }) => name === 't')?.columns
  expect(await columns()).toEqual(['owner', 'text'])
  engine = after.engine
  expect(await columns()).toEqual(['text', 'owner'])
})
