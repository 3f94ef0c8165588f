import fc from 'fast-check'
import { expect, test } from 'vitest'
import { BATCH_LEVEL } from '../../../src/base/feature-levels.ts'
import { rowEvents } from '../../../src/sql/index.ts'
import { NEW_SESSION } from '../../../src/sql/portable/index.ts'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { BatchEngine, brief } from './batches/support.ts'
import { localDraft } from './drafts/local-draft.ts'
import { ANNA, rule } from './rules-support.ts'
import { type ApplyOptions, error, NAMESPACE, statementsOf, stmt, TestEngine } from './support.ts'

const alter = (definition: string, table = 't'): string =>
  `ALTER TABLE ${table} ALTER COLUMN a TO a ${definition}`

function errorsOf(engine: TestEngine, statements: readonly string[], options?: ApplyOptions): string[] {
  return engine
    .apply(statements, options)
    .flatMap((result) => (result.kind === 'error' ? [result.message] : []))
}

function engineWith(...statements: string[]): TestEngine {
  const engine = new TestEngine({ foreignKeys: true })
  expect(errorsOf(engine, statements)).toEqual([])
  return engine
}

const schemaOf = (engine: TestEngine) => engine.rows('SELECT name, sql FROM sqlite_schema ORDER BY name')

test('alter column - the result is that of inserting the rows into a new table, or nothing changes', {
  tags: 'ci',
}, () => {
  const definitions = fc
    .tuple(
      fc.constantFrom('INTEGER', 'INT', 'TEXT', 'REAL', 'BLOB', 'ANY', 'DECIMAL(10, 2)'),
      fc.subarray(
        [
          'NOT NULL ON CONFLICT IGNORE',
          "DEFAULT ',)'",
          'UNIQUE ON CONFLICT REPLACE',
          'COLLATE NOCASE',
          'CHECK (t.a NOT IN (2, 3))',
          'AS (k + 1) STORED',
        ],
        { maxLength: 2 },
      ),
    )
    .map(([type, constraints]) => [type, ...constraints].join(' '))
  const values = fc.constantFrom(
    'NULL',
    '1',
    '2',
    '1.0',
    '1.5',
    "'1'",
    "'01'",
    "'x'",
    "'X'",
    "x'31'",
    '9007199254740993',
  )
  const shapes = fc.constantFrom(
    ')',
    ') STRICT',
    ', PRIMARY KEY (k)) WITHOUT ROWID',
    ', PRIMARY KEY (a, k)) WITHOUT ROWID',
  )
  const engine = new TestEngine()
  let succeeded = 0
  fc.assert(
    fc.property(
      definitions,
      definitions,
      shapes,
      fc.array(values, { maxLength: 5 }),
      (from, to, shape, rows) => {
        const create = (a: string) => `CREATE TABLE t (k INT /* (, */, a ${a}, g TEXT AS (typeof(a))${shape}`
        const indexes = ['CREATE INDEX i ON t (a DESC, g)', "CREATE INDEX p ON t (a || '') WHERE a > 1"]
        const id = shape.includes('ROWID') ? '' : 'rowid, '
        const state = () => [schemaOf(engine), engine.rows(`SELECT ${id}k, quote(a), g FROM t ORDER BY k`)]
        if (errorsOf(engine, ['DROP TABLE IF EXISTS t', create(from), ...indexes]).length > 0) return
        for (const [k, value] of rows.entries()) {
          const [columns, given] = from.includes('AS (') ? ['k', k] : ['k, a', `${k}, ${value}`]
          engine.execute(`INSERT INTO t (${id}${columns}) VALUES (${id && `${100 - 7 * k}, `}${given})`)
        }
        const before = state()
        const columns = `${id}k${to.includes('AS (') ? '' : ', a'}`
        const literals = engine.rows(`SELECT ${columns.replace(', a', ', quote(a)')} FROM t`)

        const isDone = errorsOf(engine, [alter(to)]).length === 0
        const after = state()
        expect(engine.rows('PRAGMA integrity_check')).toEqual([['ok']])

        const inserts = literals.map((row) => `INSERT OR ABORT INTO t (${columns}) VALUES (${row})`)
        expect(isDone).toBe(
          errorsOf(engine, ['DROP TABLE t', create(to), ...indexes, ...inserts]).length === 0,
        )
        expect(after).toEqual(isDone ? state() : before)
        if (isDone) succeeded++
      },
    ),
    { numRuns: 200 },
  )
  expect(succeeded).toBeGreaterThan(30)
})

test('alter column - keeps counters, triggers, views and children, and runs no actions', () => {
  const engine = engineWith(
    'CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a TEXT)',
    'CREATE TABLE child (t REFERENCES t ON DELETE CASCADE)',
    'CREATE TABLE log (what)',
    'CREATE VIEW v AS SELECT a FROM t',
    "INSERT INTO t VALUES (3, '7'), (9, '8'); DELETE FROM t WHERE id = 9; INSERT INTO child VALUES (3)",
    "CREATE TRIGGER added AFTER INSERT ON T BEGIN INSERT INTO log VALUES ('added'); END",
    "CREATE TRIGGER gone AFTER DELETE ON t BEGIN INSERT INTO log VALUES ('gone'); END",
  )
  const counters = 'SELECT last_insert_rowid(), changes(), total_changes()'
  const temporary = "CREATE TEMP TRIGGER too AFTER DELETE ON t BEGIN INSERT INTO log VALUES ('too'); END"
  const [, , before, , after, children] = engine.request(
    'BEGIN',
    temporary,
    counters,
    'ALTER TABLE main.`T` ALTER COLUMN "A" TO "a" integer NOT NULL; -- as drizzle-kit quotes',
    counters,
    'SELECT * FROM child, v',
    'DELETE FROM t',
    'COMMIT',
  )
  expect(after).toEqual(before)
  expect(children).toMatchObject({ values: [[3, 7]] })
  expect(engine.rows('SELECT * FROM child')).toEqual([]) // foreign keys are on again
  engine.execute(alter('TEXT'), 'INSERT INTO t (a) VALUES (1)')
  expect(engine.rows('SELECT * FROM t')).toEqual([[10, '1']])
  expect(engine.rows('SELECT * FROM log ORDER BY 1').flat()).toEqual(['added', 'gone', 'too'])
})

test('alter column - a new default does not change rows from before ADD COLUMN', () => {
  const engine = engineWith(
    'CREATE TABLE t (k, UNIQUE (k)); INSERT INTO t VALUES (1); ALTER TABLE t ADD COLUMN a DEFAULT 5',
    alter('DEFAULT 6'),
    'INSERT INTO t (k) VALUES (2)',
  )
  expect(engine.rows('SELECT a FROM t ORDER BY k')).toEqual([[5], [6]])
})

test('alter column - rejects new violations of foreign keys, as child and as parent', () => {
  const engine = engineWith(
    'PRAGMA foreign_keys = OFF',
    "CREATE TABLE t (a TEXT COLLATE NOCASE UNIQUE); INSERT INTO t VALUES ('x')",
    "CREATE TABLE c (a REFERENCES t (a)); INSERT INTO c VALUES ('X'), ('orphan')",
    "CREATE TABLE d (a); INSERT INTO d VALUES ('y')",
  )
  const statements = [alter('TEXT UNIQUE'), alter('TEXT COLLATE NOCASE'), alter('REFERENCES t (a)', 'd')]
  expect(errorsOf(engine, statements)).toEqual([
    'FOREIGN KEY constraint failed: rows of c would have no parent',
    'foreign key mismatch - "c" referencing "t"',
    'FOREIGN KEY constraint failed: rows of d would have no parent',
  ])
  expect(
    errorsOf(engine, [alter('TEXT COLLATE NOCASE UNIQUE NOT NULL'), alter('TEXT REFERENCES t (a)', 'c')]),
  ).toEqual([])
})

test("alter column - works between drizzle-kit's DROP INDEX and CREATE INDEX of a parent key", () => {
  const index = 'CREATE UNIQUE INDEX u ON t (a)'
  engineWith(
    `CREATE TABLE t (a); ${index}; CREATE TABLE c (a REFERENCES t (a)); INSERT INTO t VALUES (1); INSERT INTO c VALUES (1)`,
    'DROP INDEX u',
    alter('integer NOT NULL'),
    index,
  )
})

test.each([
  [alter('TEXT'), 'cannot add or remove PRIMARY KEY'],
  [alter('TEXT PRIMARY KEY, b'), 'syntax error'],
  [alter('TEXT PRIMARY KEY) --'), 'syntax error'],
  [alter('TEXT PRIMARY KEY CHECK (a > ?)'), 'parameters prohibited'],
  [alter('INTEGER PRIMARY KEY'), 'datatype mismatch'],
  [alter('TEXT', 'nothing'), 'no such table: nothing'],
  [alter('TEXT', 'other.t'), 'no such table: t'],
  [alter('TEXT', 'v'), 'needs an ordinary table'],
  [alter('TEXT', 'f'), 'needs an ordinary table'],
  [alter('TEXT', 'f_data'), 'needs an ordinary table'],
  [alter('TEXT', 'sqlite_master'), 'needs an ordinary table'],
  ['ALTER TABLE t ALTER COLUMN a TO b TEXT PRIMARY KEY', 'use RENAME COLUMN'],
  ['ALTER TABLE t ALTER COLUMN b TO b TEXT', 'no such column: b'],
  [`EXPLAIN ${alter('TEXT PRIMARY KEY')}`, 'syntax error'],
])('alter column - %s fails, and the transaction continues', (sql, message) => {
  const engine = engineWith(
    'CREATE TABLE t (a TEXT PRIMARY KEY); CREATE VIEW v AS SELECT * FROM t; CREATE VIRTUAL TABLE f USING fts5(a)',
  )
  const before = schemaOf(engine)
  expect(errorsOf(engine, ['BEGIN', "INSERT INTO t VALUES ('x')", sql, 'COMMIT'])).toEqual([
    expect.stringContaining(message),
  ])
  expect([schemaOf(engine), engine.rows('SELECT * FROM t')]).toEqual([before, [['x']]])
})

test('alter column - is charged to the budget', () => {
  const engine = engineWith(
    'CREATE TABLE t (a); WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) INSERT INTO t SELECT i FROM n',
  )
  for (const countsWork of [true, false]) {
    expect(errorsOf(engine, [alter('TEXT')], { stepsMax: 300_000, countsWork })).toEqual(['execute timeout'])
    expect(engine.rows('SELECT DISTINCT typeof(a) FROM t')).toEqual([['integer']])
  }
  expect(errorsOf(engine, [alter('TEXT')], { stepsMax: 100_000_000, countsWork: true })).toEqual([])
})

test('alter column - older feature levels keep their syntax error', () => {
  const engine = new TestEngine({}, { binary: compileByLevel() })
  engine.engine.useFeatureLevel(BATCH_LEVEL - 1)
  const errors = errorsOf(engine, ['CREATE TABLE t (a)', alter('TEXT')], { featureLevel: BATCH_LEVEL - 1 })
  expect(errors).toEqual([expect.stringContaining('syntax error')])
})

test('alter column - subscribers get the schema change, or a reset if values were converted', () => {
  const engine = engineWith("CREATE TABLE t (a TEXT); INSERT INTO t VALUES ('1')")
  engine.engine.followRows(NAMESPACE, 1, 0)
  engine.execute(alter('TEXT NOT NULL'), alter('INT CHECK (a > 1)'), "INSERT INTO t VALUES ('2')")
  engine.execute(alter('INT'))
  const { entries } = engine.engine.rowHistory(NAMESPACE, 0, { entriesMax: 1e9, bytesMax: 1e9 })
  expect(entries.map(({ changes }) => rowEvents(changes))).toMatchObject([
    {
      events: [
        { kind: 'schema', tables: [{ name: 't', sql: 'CREATE TABLE t (a TEXT NOT NULL)' }] },
        { kind: 'insert', after: { a: '2' } },
      ],
    },
    { reset: { reason: 'data-replaced' } },
  ])
})

test('alter column - keeps row-level security, and is denied to restricted callers', () => {
  const engine = engineWith("CREATE TABLE t (a); INSERT INTO t VALUES ('anna'), ('bert')")
  engine.execute(rule('t', 'read', 'a = caller()'))
  expect(errorsOf(engine, [alter('TEXT')], { caller: ANNA })).toEqual([
    expect.stringContaining('not allowed'),
  ])
  expect(errorsOf(engine, [alter('TEXT NOT NULL')])).toEqual([])
  expect(engine.read(['SELECT a FROM t'], { caller: ANNA })).toMatchObject([{ values: [['anna']] }])
})

test('alter column - passes the syntax check, and is rejected as a query', () => {
  const engine = engineWith('CREATE TABLE t (a)')
  expect(engine.engine.parse(NAMESPACE, [stmt(alter('TEXT'))])).toEqual([undefined])
  expect(engine.query(alter('TEXT'))).toEqual([error('attempt to change database via query operation')])
})

test('alter column - works in a batch, in a draft and in loaded text', async () => {
  const db = new BatchEngine()
  const created = db.batch([
    'CREATE TABLE t (a)',
    "INSERT INTO t VALUES ('1')",
    alter('CHECK (a = 2)'),
    alter('INT'),
  ])
  expect(brief(created)).toEqual([0, 1, 'SQLITE_CONSTRAINT', 0])
  expect(brief(db.batch(['BEGIN TRANSACTION READONLY', alter('TEXT'), 'COMMIT']))).toEqual([
    0,
    'SQLITE_READONLY',
    0,
  ])

  const draft = localDraft(
    db.engine,
    NAMESPACE,
    { state: NEW_SESSION, limits: {} },
    { now: () => 0, seed: 1 },
  )
  await draft.run(statementsOf(['BEGIN']))
  expect(await draft.describe(alter('REAL'))).toMatchObject({ kind: 'description', isReadOnly: false })
  const { commit } = await draft.run(
    statementsOf([alter('REAL'), 'INSERT INTO t VALUES (random())', 'COMMIT']),
  )
  expect(db.value('SELECT typeof(a) FROM t')).toBe('integer')
  db.engine.apply([db.item(commit as Parameters<BatchEngine['item']>[0])])
  expect(db.rows('SELECT typeof(a) FROM t')).toEqual([['real'], ['real']])

  const load = { mode: 'load', step: 'commit', content: 'text', loadId: 'l'.repeat(16), offset: 0 } as const
  const command = { ...load, namespace: NAMESPACE, timeMs: 0, seed: 1, data: Buffer.from(alter('TEXT')) }
  db.engine.apply([{ index: 1_000_000, command, wantResults: true }])
  expect(db.value('SELECT a FROM t')).toBe('1.0')
})

test('alter column - an ON CONFLICT clause does not drop rows', () => {
  const engine = engineWith("CREATE TABLE t (a); INSERT INTO t VALUES (1), ('1'), (NULL)")
  expect(
    errorsOf(engine, [alter('INT UNIQUE ON CONFLICT REPLACE'), alter('NOT NULL ON CONFLICT IGNORE')]),
  ).toEqual(['UNIQUE constraint failed: t.a', 'NOT NULL constraint failed: t.a'])
})
