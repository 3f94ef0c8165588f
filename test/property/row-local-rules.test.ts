/** Rules that a node decides by itself allow exactly the rows that SQLite finds with them. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { keyOf, readRule } from '../../src/feeds/rows/row-local-rule.ts'
import { SchemaCache } from '../../src/feeds/rows/schema-cache.ts'
import { compileSqlite, SqlEngine } from '../../src/sql/index.ts'
import { runs } from '../runs.ts'
import { stmt } from './random-changes.ts'

const COLUMNS = {
  id: 'INTEGER PRIMARY KEY',
  plain: '',
  text: 'TEXT',
  anyCase: 'TEXT COLLATE NOCASE',
  'a b': 'VARCHAR(9) COLLATE rtrim',
  int: 'INT',
  real: 'REAL',
}
const VALUES = [
  0,
  1,
  5,
  -5,
  1.5,
  2n ** 60n,
  null,
  '',
  '1',
  '5',
  ' 5',
  '5.0',
  '5x',
  'a',
  'A',
  'a ',
  'b',
  'é',
  '-0',
  '.5',
]
const BLOBS = [new Uint8Array(), new Uint8Array([53])]
const CALLER = { id: '5', claims: { role: 'a', level: 5, half: 1.5, isAdmin: true, no: false } }

const engine = new SqlEngine({ binary: compileSqlite(), elapsedMs: () => 0 })
let index = 0
const quoted = (name: string) => `"${name}"`
function run(sql: string, ...positional) {
  const command = { namespace: 'n', mode: 'execute', transaction: false, timeMs: 0, seed: 1 } as const
  const item = {
    index: ++index,
    wantResults: true,
    command: { ...command, statements: [stmt(sql, ...positional)] },
  }
  expect(JSON.stringify(engine.apply([item]))).not.toContain('"error"')
}

const names = Object.keys(COLUMNS)
run(`CREATE TABLE T (${Object.entries(COLUMNS).map(([name, type]) => `${quoted(name)} ${type}`)})`)
for (const value of [...VALUES, ...BLOBS]) {
  const others = names.slice(1)
  run(`INSERT INTO t (${others.map(quoted)}) VALUES (${others.map(() => '?')})`, ...others.map(() => value))
}
run("INSERT INTO debros_rules VALUES ('t', 'read', '1')")
run('CREATE VIEW mine AS SELECT text FROM t WHERE text = caller()')
const query = (sql: string) => engine.query('n', [stmt(sql)], { caller: CALLER })[0]
const rows = query('SELECT * FROM t').values

const column = fc.constantFrom(...names.map(quoted), 'INT', 't.Text', '"t"."a b"', '[plain]')
const constant = fc.constantFrom(
  ...[
    'caller()',
    'CALLER ( )',
    "claim('role')",
    "claim('level')",
    "claim('half')",
    "claim('isAdmin')",
    "claim('x')",
  ],
  ...[
    "'5'",
    "'a'",
    "'A '",
    "'it''s'",
    "''",
    '5',
    '5.0',
    '1.5',
    '.5e1',
    '-5',
    '-0',
    'NULL',
    'TRUE',
    'false',
    '1e3',
  ],
)
const operator = fc.constantFrom('=', '==', '!=', '<>', '<', '<=', '>', '>=', 'IS', 'IS NOT')
const comparison = fc.oneof(
  fc.tuple(column, operator, constant).map((parts) => parts.join(' ')),
  fc.tuple(constant, operator, column).map((parts) => parts.join(' ')),
  fc.tuple(constant, operator, constant).map((parts) => parts.join(' ')),
  fc
    .tuple(
      fc.oneof(column, constant),
      fc.constantFrom('IN', 'NOT IN'),
      fc.array(constant, { minLength: 1, maxLength: 3 }),
    )
    .map(([what, isIn, list]) => `${what} ${isIn} (${list})`),
  column,
)
const name = fc.constantFrom(...names.map(quoted))
const some = fc.oneof(
  fc
    .subarray(
      rows.map(([id]) => id),
      { maxLength: 5 },
    )
    .map((ids) => `u.id IN (0, ${[0, ...ids]})`),
  fc.constantFrom(
    'u.text = caller()',
    "u.int < claim('level')",
    'u.id > 3 AND u.id <> 7',
    'u.id < 4 OR u.id = 9',
  ),
)
const membership = fc.tuple(name, fc.option(name, { freq: 2 }), some).chain(([outer, other, where]) => {
  const inner = other ?? outer
  return fc.constantFrom(
    `${outer} IN (SELECT ${inner} FROM t u WHERE ${where})`,
    `${outer} NOT IN (SELECT DISTINCT u.${inner} FROM t AS u JOIN t v ON v.id = u.id WHERE ${where})`,
    `EXISTS (SELECT 1 FROM t u WHERE ${inner} = t.${outer} AND ${where})`,
    `EXISTS (SELECT * FROM t u WHERE (${where}) AND t.${outer} == u.${inner})`,
    `EXISTS (SELECT NULL FROM t u WHERE ${where})`,
  )
})
const { rule } = fc.letrec((tie) => ({
  rule: fc.oneof(
    { weight: 3, arbitrary: comparison },
    { weight: 2, arbitrary: membership },
    fc.tuple(tie('rule'), fc.constantFrom('AND', 'or'), tie('rule')).map((parts) => parts.join(' ')),
    tie('rule').map((inner) => `(${inner})`),
    tie('rule').map((inner) => `NOT ${inner}`),
  ),
}))

test('own rules - allow what SQLite finds', async () => {
  const sql = { queryAt: async (...args) => engine.queryAt(...args) }
  const schema = await new SchemaCache({ sql, applied: () => index }, 'n').refresh()
  const table = schema.tables.find(({ name }) => name === 'T')
  let [decided, withSets] = [0, 0]
  fc.assert(
    fc.property(rule, (text) => {
      const { has: allows, lookups, sets = [] } = readRule(text, table, CALLER, schema.tables) ?? {}
      if (allows === undefined) return
      for (const { statement, collation, keys } of sets) {
        const [{ values }] = engine.query('n', [statement])
        if (values === undefined) return
        for (const [value] of values) keys.add(keyOf(value, collation))
      }
      withSets += Math.sign(sets.length)
      const isFound = (row) =>
        lookups.some(({ column, collation, keys }) =>
          [...keys].includes(keyOf(column === undefined ? 1 : row[column], collation)),
        )
      expect(
        rows.filter((row) => allows(row) && !isFound(row)),
        text,
      ).toEqual([])
      decided++
      const found = query(`SELECT id FROM t WHERE ${text} ORDER BY id`)
      const expected = rows.filter((row) => allows(row)).map(([id]) => id)
      expect(expected, text).toEqual(found.values?.flat() ?? found)
    }),
    { numRuns: runs(5_000) },
  )
  expect(decided).toBeGreaterThan(runs(5_000) / 2)
  expect(withSets).toBeGreaterThan(runs(5_000) / 10)
})

test.each([
  'id IN shares',
  'text IN (SELECT text FROM mine)',
  'text IN (SELECT int FROM t)',
  'text IN (SELECT anyCase FROM t)',
  'text IN (SELECT text COLLATE NOCASE FROM t)',
  'text IN (SELECT text FROM t UNION SELECT int FROM t)',
  'id IN (SELECT id FROM t LIMIT 1)',
  'id IN (SELECT id FROM t WHERE random() > 0)',
  'id IN (SELECT j.id FROM t, json_each(plain) j)',
  'id IN (SELECT id FROM t WHERE text = claim(plain))',
  'EXISTS (SELECT count(*) FROM t u WHERE u.id = t.id)',
  'int > unixepoch()',
  'text < CURRENT_TIMESTAMP',
  'random() > 0',
  'lower(text) = caller()',
  'text LIKE caller()',
  'int + 1 = 5',
  'text = caller() COLLATE NOCASE',
  'text = plain',
  'rowid = 1',
  'int = 1 = 1',
  'int BETWEEN 1 AND 5',
  'int = 9007199254740993',
  'gone = 1',
  '"caller" = 1',
])('own rules - leave to SQLite: %s', async (text) => {
  const sql = { queryAt: async (...args) => engine.queryAt(...args) }
  const schema = await new SchemaCache({ sql, applied: () => index }, 'n').refresh()
  expect(
    readRule(
      text,
      schema.tables.find(({ name }) => name === 'T'),
      CALLER,
      schema.tables,
    ),
  ).toBeUndefined()
})
