/**
 * Callers whom rules limit, against plain code that filters rows: their statements must have the same outcome, also the
 * same error, in a database that only has the rows that they may read. So nothing of the others can be learnt from them.
 */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { runs } from '../runs.ts'
import { type SqlOutcome, stmt, TestEngine } from '../unit/sql/support.ts'

interface Row {
  readonly id: number
  readonly owner: string
  readonly n: number
  readonly text: string
}

const COLUMNS = 'owner TEXT, n INTEGER, text TEXT'
const TABLES = {
  notes: `id INTEGER PRIMARY KEY, ${COLUMNS}`,
  tasks: `id INT PRIMARY KEY, ${COLUMNS}`,
} as const
const NAMES = ['notes', 'tasks'] as const
type Name = (typeof NAMES)[number]
type Rows = Readonly<Record<Name, readonly Row[]>>
/** The condition as SQL, and the same in plain code. */
type Rule = readonly [allow: string, test: (row: Row, me: string, rows: Rows) => boolean]

const PLAIN: readonly Rule[] = [
  ['1', () => true],
  ['owner = caller()', ({ owner }, me) => owner === me],
  ['owner = caller() OR n = 3', ({ owner, n }, me) => owner === me || n === 3],
  ["owner IS NOT claim('name') AND n > 1", ({ owner, n }, me) => owner !== me && n > 1],
]
const ACROSS: readonly Rule[] = [
  [
    'n IN (SELECT n FROM notes WHERE owner = caller())',
    ({ n }, me, { notes }) => notes.some((note) => note.n === n && note.owner === me),
  ],
  [
    'EXISTS (SELECT 1 FROM notes a, tasks b WHERE a.n = b.n AND b.owner = caller())',
    (_, me, { notes, tasks }) =>
      tasks.some(({ owner, n }) => owner === me && notes.some((note) => note.n === n)),
  ],
]

const name = fc.constantFrom(...NAMES)
const person = fc.constantFrom('anna', 'bert')
const id = fc.nat(12)
/** Every row has a text that occurs nowhere else. */
const rowsOf = (table: Name): fc.Arbitrary<Row[]> =>
  fc
    .uniqueArray(fc.record({ id, owner: person, n: fc.nat(4) }), { selector: (row) => row.id, maxLength: 10 })
    .map((rows) => rows.map((row) => ({ ...row, text: `${table}${row.id}` })))
const rows: fc.Arbitrary<Rows> = fc.record({ notes: rowsOf('notes'), tasks: rowsOf('tasks') })

const value = fc.constantFrom(
  ...[
    'n',
    'text',
    'id',
    'owner',
    "'anna'",
    '2',
    "json_extract('{}', text)",
    "json_extract('{}', '$.' || id)",
  ],
  ...['abs(n - 9223372036854775807 - 2)', "CASE WHEN text LIKE '%2' THEN json('x') END", 'zeroblob(n * 1e9)'],
  ...["'x' LIKE text ESCAPE substr(text, n)", 'lower(text)', '(SELECT max(text) FROM notes)'],
)
/** How those values fail. */
const VALUE_ERROR = /JSON|integer overflow|too big|ESCAPE expression/
const condition = fc
  .tuple(value, fc.constantFrom('=', '<', '>', 'IS NOT', 'LIKE'), value)
  .map((parts) => parts.join(' '))
const conditions = fc
  .tuple(fc.array(condition, { minLength: 1, maxLength: 3 }), fc.constantFrom(' AND ', ' OR '))
  .map(([all, by]) => all.join(by))

const reading = fc.oneof(
  fc.tuple(name, value, conditions).map(([t, v, c]) => `SELECT id, ${v} FROM ${t} WHERE ${c} ORDER BY id`),
  fc.tuple(name, conditions).map(([t, c]) => `SELECT count(*), max(text), total(n) FROM ${t} WHERE ${c}`),
  fc.tuple(name, value, value).map(([t, v, w]) => `SELECT ${v} AS text FROM ${t} ORDER BY ${w}, id LIMIT 3`),
  fc
    .tuple(name, value, conditions)
    .map(([t, v, c]) => `SELECT id, ${v} AS x FROM ${t} WHERE x = 2 OR ${c} ORDER BY id`),
  conditions.map(
    (c) =>
      `SELECT b.id, b.text FROM notes a JOIN (SELECT * FROM tasks WHERE ${c}) b ON a.n = b.n ORDER BY 1, 2`,
  ),
  conditions.map(
    (c) =>
      `WITH x AS (SELECT * FROM notes UNION ALL SELECT * FROM tasks) SELECT text FROM x WHERE ${c} ORDER BY 1`,
  ),
  fc
    .tuple(name, value)
    .map(([t, v]) => `SELECT (SELECT ${v} FROM ${t} ORDER BY id LIMIT 1), count(*) FROM texts`),
  value.map((v) => `SELECT text FROM texts AS t WHERE text IN (SELECT ${v} FROM notes) ORDER BY 1`),
  id.map((one) => `SELECT * FROM notes WHERE id = ${one}`),
)
const writing = fc.oneof(
  fc.tuple(name, value, conditions).map(([t, v, c]) => `UPDATE ${t} SET text = 'up' || (${v}) WHERE ${c}`),
  fc
    .tuple(name, person, conditions)
    .map(([t, o, c]) => `UPDATE ${t} SET owner = '${o}' WHERE ${c} RETURNING id, text`),
  fc.tuple(name, conditions).map(([t, c]) => `DELETE FROM ${t} WHERE ${c}`),
  fc
    .tuple(name, id, person, fc.nat(4))
    .map(([t, i, o, n]) => `INSERT INTO ${t} VALUES (${i}, '${o}', ${n}, 'new')`),
  fc.tuple(name, id, person).map(([t, i, o]) => `REPLACE INTO ${t} VALUES (${i}, '${o}', 1, 're')`),
  fc
    .tuple(name, id, person, fc.constantFrom('n > 1', "json_extract('{}', text) IS NULL", "text LIKE '%2'"))
    .map(([t, i, o, c]) => {
      const where = c.replaceAll(/\b(n|text)\b/g, `${t}.$1`)
      return `INSERT INTO ${t} VALUES (${i}, '${o}', 1, 'x') ON CONFLICT (id) DO UPDATE SET text = 'merged' WHERE ${where}`
    }),
)

const rule = (all: readonly Rule[]) => fc.constantFrom(...all)

function databaseWith(content: Rows, rules: Readonly<Record<string, string>>): TestEngine {
  const database = new TestEngine()
  const tables = NAMES.flatMap((table) => [
    `CREATE TABLE ${table} (${TABLES[table]})${table === 'tasks' ? ' WITHOUT ROWID' : ''}`,
    `CREATE INDEX ${table}_text ON ${table} (text, n)`,
    ...content[table].map((row) => stmt(`INSERT INTO ${table} VALUES (?, ?, ?, ?)`, Object.values(row))),
  ])
  const added = NAMES.flatMap((table) =>
    Object.entries(rules).map(([action, allow]) =>
      stmt('INSERT INTO debros_rules VALUES (?, ?, ?)', [table, action, allow]),
    ),
  )
  const view = 'CREATE VIEW texts AS SELECT text FROM notes UNION ALL SELECT text FROM tasks'
  const results = database.apply([...tables, view, ...added], { transaction: true })
  expect(results.at(-1)).toMatchObject({ kind: 'write' })
  return database
}

function visible(content: Rows, [, allows]: Rule, me: string): Rows {
  const filtered = NAMES.map((table) => [table, content[table].filter((row) => allows(row, me, content))])
  return Object.fromEntries(filtered)
}

const callerOf = (me: string) => ({ id: me, claims: { name: me } })

test('row rules - what a caller reads, or fails to read, does not depend on hidden rows', {
  tags: 'ci',
}, () => {
  fc.assert(
    fc.property(
      rows,
      rule([...PLAIN, ...ACROSS]),
      fc.array(reading, { minLength: 4, maxLength: 12 }),
      (content, read, statements) => {
        const whole = databaseWith(content, { read: read[0] })
        for (const me of ['anna', 'bert']) {
          const seen = visible(content, read, me)
          const part = databaseWith(seen, { read: read[0] })
          const open = databaseWith(seen, { read: `(${read[0]}) IS NOT 'x'` }) // always true, of the same columns
          // An error names one of several rows, in any order.
          const texts = NAMES.flatMap((table) => seen[table].map((row) => row.text))
          const outcome = (database: TestEngine, sql: string) => {
            const [result] = database.read([sql], { caller: callerOf(me) })
            if (result?.kind !== 'error') return result
            return result.message.replace(/'(\w+)'/, (all, text) =>
              texts.includes(text) ? 'a row that is seen' : all,
            )
          }
          for (const sql of statements) {
            const [actual, unfiltered] = [outcome(whole, sql), outcome(open, sql)]
            expect(actual, sql).toEqual(outcome(part, sql))
            // Another rule means another query plan, which may skip a visible row on which an expression fails.
            const errors = [actual, unfiltered].filter((one) => typeof one === 'string')
            if (errors.length === 0 || !errors.every((error) => VALUE_ERROR.test(error)))
              expect(actual, sql).toEqual(unfiltered)
          }
        }
      },
    ),
    { numRuns: runs(150, 30) },
  )
})

test('row rules - what a caller writes only depends on rows that it may read, and leaves the others alone', {
  tags: 'ci',
}, () => {
  const rules = fc.record({
    read: rule(PLAIN),
    insert: rule(PLAIN),
    update: rule(PLAIN),
    delete: rule(PLAIN),
  })
  fc.assert(
    fc.property(rows, rules, person, writing, (content, { read, ...others }, me, sql) => {
      const sqlOf = (all: Readonly<Record<string, Rule>>) =>
        Object.fromEntries(Object.entries(all).map(([action, [allow]]) => [action, allow]))
      const whole = databaseWith(content, sqlOf({ read, ...others }))
      const seen = visible(content, read, me)
      const part = databaseWith(seen, sqlOf({ read, ...others }))
      const write = (database: TestEngine): SqlOutcome =>
        database.attempt([sql], { mode: 'request', caller: callerOf(me) })
      const [outcome, expected] = [write(whole), write(part)]
      const hidden = NAMES.map((table) => content[table].filter((row) => !seen[table].includes(row)))
      const all = (database: TestEngine) =>
        NAMES.map((table) => database.rows(`SELECT * FROM ${table} ORDER BY id`))
      const [, table = '', taken] = /INTO (\w+) VALUES \((\d+)/.exec(sql) ?? []
      const isTaken = hidden[NAMES.indexOf(table as Name)]?.some((row) => row.id === Number(taken)) === true
      if (isTaken) {
        // A key can only be used once. That is all that its owner's row tells.
        expect(JSON.stringify(outcome)).toMatch(/UNIQUE constraint failed|with the same key|do not allow/)
        expect(all(whole)).toEqual(
          NAMES.map((each) => content[each].toSorted((a, b) => a.id - b.id).map((row) => Object.values(row))),
        )
        return
      }
      expect({ ...outcome, index: 0 }).toEqual({ ...expected, index: 0 })
      const after = all(part).map((some, i) => [
        ...some,
        ...(hidden[i] ?? []).map((row) => Object.values(row)),
      ])
      expect(all(whole)).toEqual(after.map((some) => some.toSorted((a, b) => Number(a[0]) - Number(b[0]))))
    }),
    { numRuns: runs(400, 80) },
  )
})
