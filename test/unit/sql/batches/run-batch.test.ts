import { beforeEach, describe, expect, test, vi } from 'vitest'
import { NEWEST_LEVEL } from '../../../../src/base/index.ts'
import { batchOutcomeOf, descriptionOf } from '../../../../src/sql/batches/outcome.ts'
import { batchRequest, describeRequest } from '../../../../src/sql/batches/plan.ts'
import { onlyReads } from '../../../../src/sql/batches/step-text.ts'
import { decodeSqlParts } from '../../../../src/sql/engine/request-codec.ts'
import { SharedTransaction } from '../../../../src/sql/engine/shared-transaction.ts'
import { encodeSqlParts } from '../../../../src/sql/index.ts'
import { NEW_SESSION, type StepCondition } from '../../../../src/sql/portable/index.ts'
import { SqliteSession } from '../../../../src/sql/session/session.ts'
import { ANNA, rule } from '../rules-support.ts'
import { NAMESPACE, resultsOf, stmt, TIME_MS, tag, write } from '../support.ts'
import { atomically, BatchEngine, batchOf, brief, WITH_KEYS } from './support.ts'

const SCHEMA = [
  'CREATE TABLE t (id INTEGER PRIMARY KEY, v VarChar(9) UNIQUE)',
  'CREATE TABLE child (parent REFERENCES t ON DELETE CASCADE)',
]
const ENDLESS = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n'
const insert = (v: string) => `INSERT INTO t (v) VALUES ('${v}')`

let db: BatchEngine
beforeEach(() => {
  vi.restoreAllMocks()
  db = new BatchEngine()
  db.execute(...SCHEMA)
})

describe('steps', () => {
  test('values keep their types, and RETURNING has rows and counts', () => {
    const values = [{ real: 2 }, 2, 1.5, -(2n ** 63n), 'é', Uint8Array.of(1), null]
    const select = stmt('SELECT ?, ?, ?, ?, ?, ?, ?', values)
    expect(brief(db.readBatch([select]))).toEqual([[values]])
    const { results } = db.batch([
      `${insert('a')} RETURNING v, 1.0 AS one`,
      'CREATE TABLE u (a)',
      'SELECT v FROM t',
    ])
    expect(results).toMatchObject([
      { values: [['a', { real: 1 }]], rowsAffected: 1, lastInsertId: 1n },
      { rowsAffected: 0 },
      { columns: [{ name: 'v', declaredType: 'VarChar(9)' }], rowsAffected: 0, lastInsertId: undefined },
    ])
    expect(brief(db.batch([{ ...stmt('SELECT * FROM t'), wantsRows: false }]))).toEqual([[]])
  })

  test.each([
    ['SQL_NO_STATEMENT', stmt(' -- nothing')],
    ['SQL_NO_STATEMENT', stmt('')],
    ['SQL_MANY_STATEMENTS', stmt('SELECT 1; SELECT 2')],
    ['SQL_PARSE_ERROR', stmt('SELEC 1')],
    ['SQLITE_ERROR', stmt('SELECT * FROM missing')],
    ['SQLITE_MISMATCH', stmt("INSERT INTO t (id) VALUES ('x')")],
    ['SQLITE_CONSTRAINT', stmt("INSERT INTO t (v) VALUES ('x'), ('x')")],
    ['SQLITE_TOOBIG', stmt('SELECT zeroblob(2e9)')],
    ['SQL_REFUSED', stmt("ATTACH 'other' AS other")],
    ['ARGS_INVALID', stmt('SELECT ?')],
    ['ARGS_INVALID', stmt('SELECT ?', [1, 2])],
    ['ARGS_INVALID', stmt('SELECT :a', [], { a: 1, b: 2 })],
    ['ARGS_INVALID', stmt('SELECT :a, :b', [], { a: 1 })],
  ])('%s for %o, and later steps run', (code, step) => {
    expect(brief(db.batch([step, insert('a')]))).toEqual([code, 1])
  })

  test('errors have their details, also when they are remembered', () => {
    const steps = [
      "INSERT INTO t (v) VALUES ('x'), ('x')",
      "INSERT OR FAIL INTO t (v) VALUES ('x'), ('x')",
      'SELECT * FROM missing',
      "ATTACH 'other' AS other",
      ENDLESS,
    ]
    const run = () => db.batch(steps, { id: 'same', stepsMax: 10_000 }).results.map(({ details }) => details)
    const expected = [
      { extendedCode: 2067, keptChanges: false },
      { extendedCode: 2067, keptChanges: true },
      { extendedCode: 1, reason: 'no-such-table', keptChanges: false },
      { reason: 'refused', keptChanges: false },
      { reason: 'timeout', keptChanges: false },
    ]
    expect([run(), run()]).toEqual([expected, expected])
  })

  test('the message of a trigger does not stop a trial', () => {
    db.execute("CREATE TRIGGER r BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'execute timeout'); END")
    expect(brief(db.batch([insert('a')], { isTrial: true, stepsMax: 10_000 }))).toEqual(['SQLITE_CONSTRAINT'])
  })

  test('names work with and without their prefix', () => {
    const step = stmt('SELECT :a, @b, $1, ?, :a', [4], { a: 1, '@b': null, 1: 3 })
    expect(brief(db.batch([step]))).toEqual([[[1, null, 3, 4, 1]]])
  })

  test('describe changes nothing', () => {
    const described = (sql: string) => {
      const { statements, batch } = describeRequest(sql)
      return descriptionOf(db.engine.query(NAMESPACE, statements, { batch }))
    }
    expect(described('SELECT v, ?, :b AS b FROM t')).toMatchObject({
      parameters: [undefined, ':b'],
      columns: [{ declaredType: 'VarChar(9)' }, { declaredType: undefined }, { name: 'b' }],
      isReadOnly: true,
    })
    expect(described(insert('a'))).toMatchObject({ isReadOnly: false, isExplain: false })
    expect(described('SELEC')).toMatchObject({ code: 'SQL_PARSE_ERROR' })
    expect(described('PRAGMA foreign_keys = ON')).toMatchObject({ kind: 'description' })
    expect(db.value('PRAGMA foreign_keys')).toBe(0)
  })

  test('only batches without writes count as reads', () => {
    const reads = (...texts: string[]) => onlyReads(texts.map((sql) => ({ sql })))
    expect(reads('BEGIN IMMEDIATE', 'WITH a AS (SELECT 1) SELECT * FROM a', 'PRAGMA foreign_keys=1')).toBe(
      true,
    )
    for (const sql of [insert('a'), 'WITH a AS (SELECT 1) DELETE FROM t', 'PRAGMA user_version = 1'])
      expect(reads('SELECT 1', sql)).toBe(false)
  })
})

describe('transactions', () => {
  test('conditions commit or roll back, without a new connection', () => {
    const reopen = vi.spyOn(SqliteSession.prototype, 'reopen')
    const run = (...texts: string[]) => brief(db.batch(atomically(...texts), { state: WITH_KEYS }))
    expect(run(insert('a'), insert('b'))).toEqual([0, 1, 1, 0, 'skipped'])
    expect(run(insert('c'), insert('a'))).toEqual([0, 1, 'SQLITE_CONSTRAINT', 'skipped', 0])
    expect(db.rows('SELECT v FROM t')).toEqual([['a'], ['b']])
    expect(reopen).not.toHaveBeenCalled()
  })

  test('an open transaction is rolled back, and the outcome ends before it', () => {
    const outcome = db.batch([insert('a'), 'SAVEPOINT s', insert('b')])
    expect(outcome).toMatchObject({ openAt: 1, results: [{ rowsAffected: 1 }], state: { lastInsertId: 1n } })
    expect(db.rows('SELECT v FROM t')).toEqual([['a']])
    expect(db.readBatch(['BEGIN', 'SELECT 1'])).toMatchObject({ openAt: 0, results: [] })
  })

  test('READONLY rejects writes until the transaction ends', () => {
    const writes = [insert('a'), 'WITH a AS (SELECT 1) DELETE FROM t', 'PRAGMA user_version = 1']
    const steps = ['BEGIN TRANSACTION READONLY', ...writes, 'SELECT 1', 'COMMIT', insert('b')]
    const rejected = writes.map(() => 'SQLITE_READONLY')
    expect(brief(db.batch(steps))).toEqual([0, ...rejected, [[1]], 0, 1])
    expect(brief(db.readBatch(steps))).toEqual([0, ...rejected, [[1]], 0, 'SQLITE_READONLY'])
  })

  test('subscribers see only what was committed', () => {
    const other = new BatchEngine()
    other.execute(...SCHEMA)
    const histories = [db, other].map((each, i) => {
      each.engine.followRows(NAMESPACE, 10, TIME_MS)
      const undone = [...atomically(insert('x'), insert('x')), insert('a'), 'BEGIN', insert('y')]
      each.batch(i === 0 ? undone : [insert('a')])
      const page = each.engine.rowHistory(NAMESPACE, 10, { entriesMax: 10, bytesMax: 10_000 })
      return JSON.stringify(page, (key, value) => (key === 'jsonBytesMax' ? undefined : value)) // only a bound
    })
    expect(histories[0]).toEqual(histories[1])
    expect(histories[0]).toContain('1001')
  })
})

describe('sessions', () => {
  test("counters belong to the caller, not to rqlite's API", () => {
    db.execute(insert('a'))
    const { state } = db.batch(["INSERT INTO t VALUES (7, 'b'), (8, 'c')"])
    const counters = 'SELECT last_insert_rowid(), changes(), total_changes()'
    expect(brief(db.readBatch([counters], { state }))).toEqual([[[8, 2, 2]]])
    expect(brief(db.batch([counters]))).toEqual([[[0, 0, 0]]])
    expect(db.execute('SELECT 1')).toEqual([write(1, 1)])
  })

  test('settings last for their session only', () => {
    const { state } = db.readBatch(['PRAGMA foreign_keys = ON', 'PRAGMA main.case_sensitive_like = 1'])
    expect(state.settings).toEqual({ foreign_keys: 1, case_sensitive_like: 1 })
    const steps = ['INSERT INTO child VALUES (9)', "SELECT 'a' LIKE 'A'"]
    expect(brief(db.batch(steps, { state }))).toEqual(['SQLITE_CONSTRAINT', [[0]]])
    expect(brief(db.batch(steps, { state: WITH_KEYS }))).toEqual(['SQLITE_CONSTRAINT', [[1]]])
    expect(db.execute('INSERT INTO child VALUES (9)')).toEqual([write(1, 1)])
    expect(brief(db.batch(steps))).toEqual([1, [[1]]])
  })

  test('foreign_keys has no effect in a transaction, and defer_foreign_keys ends with it', () => {
    const steps = ['BEGIN', 'PRAGMA foreign_keys = OFF', 'PRAGMA defer_foreign_keys = ON']
    const outcome = db.batch([...steps, 'INSERT INTO child VALUES (9)', 'COMMIT', 'ROLLBACK'], {
      state: WITH_KEYS,
    })
    expect(brief(outcome)).toEqual([0, 0, 0, 1, 'SQLITE_CONSTRAINT', 0])
    expect(outcome.state.settings).toEqual({ foreign_keys: 1 })
  })

  test('with strict_quotes, an unknown name in double quotes is an error, except in the schema', () => {
    db.execute('CREATE VIEW "a`""b" AS SELECT "text" AS x')
    const state = { ...NEW_SESSION, settings: { strict_quotes: 1 } }
    const steps = ['INSERT INTO t (v) SELECT "new"', 'SELECT "new"', 'SELECT max("x"), \'"\' FROM "a`""b"']
    expect(brief(db.batch(steps))).toEqual([1, [['new']], [['text', '"']]])
    const outcome = db.batch(steps, { state })
    expect(brief(outcome)).toEqual(['SQLITE_ERROR', 'SQLITE_ERROR', [['text', '"']]])
    expect(outcome).toMatchObject({
      results: [{ message: 'no such column: new' }, {}, { columns: [{ name: 'max("x")' }, {}] }],
      state: { settings: state.settings },
    })
  })

  test('invalid states and conditions never reach the log', () => {
    let deep: StepCondition = { type: 'is_autocommit' }
    for (let i = 0; i < 200; i++) deep = { type: 'not', cond: deep }
    const invalid = [
      batchOf([], { ...NEW_SESSION, settings: { writable_schema: 1 } }),
      batchOf([], { ...NEW_SESSION, settings: { foreign_keys: 2 } }),
      batchOf([], { ...NEW_SESSION, changes: 2n ** 63n }),
      batchOf([{ ...stmt('SELECT 1'), condition: deep }]),
    ]
    for (const batch of invalid)
      expect(() => batchRequest(batch)).toThrow(expect.objectContaining({ code: 'REQUEST_INVALID' }))
  })
})

describe('entries', () => {
  test('a retry gets the whole outcome', () => {
    const run = () => db.batch([`${insert('a')} RETURNING 1.0`, insert('a')], { id: 'same' })
    expect(run()).toEqual(run())
  })

  test('no step is done if the quota undoes the entry', () => {
    const outcome = db.batch([insert('a'), 'INSERT INTO t (v) VALUES (zeroblob(1e5))'], {
      databaseBytesMax: 0,
    })
    expect(outcome.state).toEqual(NEW_SESSION)
    expect(brief(outcome)).toEqual(['SQLITE_FULL', 'SQLITE_FULL'])
    expect(db.rows('SELECT * FROM t')).toEqual([])
  })

  test('a spent budget ends the transaction, and undoes a trial', () => {
    const limits = { stepsMax: 50_000, countsWork: true }
    const steps = [insert('a'), 'BEGIN', insert('b'), ENDLESS, 'COMMIT', '']
    const trial = db.item(batchRequest(batchOf(steps)), { ...limits, isTrial: true })
    expect(db.engine.apply([trial])).toEqual([{ kind: 'forgotten' }])
    expect(brief(db.batch(steps, limits))).toEqual([
      1,
      0,
      1,
      'SQL_TIMEOUT',
      'SQL_TIMEOUT',
      'SQL_NO_STATEMENT',
    ])
    expect(db.rows('SELECT v FROM t')).toEqual([['a']])
  })

  test.each([false, true])('a commit is done exactly if it was applied (countsWork: %s)', (countsWork) => {
    for (const [begin, end] of [
      ['BEGIN', 'COMMIT'],
      ['SAVEPOINT s', 'RELEASE s'],
    ] as const) {
      // Bisects to the smallest budget that is reported to suffice. The one below it runs out at the very end.
      for (let [low, high] = [0, 2 ** 17]; high - low > 1; ) {
        const stepsMax = (low + high) / 2
        const isDone = brief(db.batch([begin, insert('a'), end], { stepsMax, countsWork }))[2] === 0
        expect(db.execute('DELETE FROM t'), `${end} ${stepsMax}`).toMatchObject([{ rowsAffected: +isDone }])
        if (isDone) high = stepsMax
        else low = stepsMax
      }
    }
  })

  test("the same holds for a COMMIT in rqlite's API", () => {
    for (let stepsMax = 15; stepsMax < 35; stepsMax++) {
      const isDone = db.apply(['BEGIN', insert('a'), 'COMMIT'], { stepsMax })[2]?.kind !== 'error'
      expect(db.execute('DELETE FROM t'), `${stepsMax}`).toMatchObject([{ rowsAffected: +isDone }])
    }
  })

  test('the remembered results of EXPLAIN do not depend on the memory of a replica', () => {
    const digests = [0, 9].map((reads) => {
      const each = new BatchEngine()
      each.execute(...SCHEMA, 'CREATE VIRTUAL TABLE f USING fts5(a)')
      for (let i = 0; i < reads; i++) each.query(`SELECT ${i}, * FROM t, json_each('[1]')`)
      each.batch([insert('a'), 'EXPLAIN SELECT * FROM f'])
      each.apply(['EXPLAIN SELECT * FROM f'], { mode: 'request', request: tag('plain'), wantResults: !reads })
      return each.digest()
    })
    expect(digests[0]).toBe(digests[1])
  })

  const LONG = 'n'.repeat(1_000_000)
  test.each([
    ['RETURNING', [insert('b'), 'DELETE FROM t RETURNING zeroblob(7e7)']],
    ['column names', Array(140).fill('SELECT * FROM long')],
    ['errors at level 7', Array(140).fill('INSERT INTO long VALUES (0)'), 7],
  ])('too many bytes of %s undo the batch', { tags: 'ci' }, (_, texts, level = NEWEST_LEVEL) => {
    db.engine.useFeatureLevel(level)
    db.execute(`CREATE TABLE long (${LONG} CHECK (${LONG}))`)
    const outcome = db.batch([insert('a'), 'BEGIN', ...texts, 'COMMIT'])
    expect(new Set(outcome.results.map((result) => result.code))).toEqual(new Set(['RESPONSE_TOO_LARGE']))
    expect(db.execute(insert('b'), 'DELETE FROM t')).toEqual([write(1, 1), write(1, 1)])
  })

  test('a step that rolls back a shared transaction leaves no trace', () => {
    const batches = [
      [insert('a')],
      ["INSERT OR ROLLBACK INTO t (v) VALUES ('a')", insert('b')],
      [insert('c')],
    ]
    const outcomes = db.engine.apply(batches.map((steps) => db.item(batchRequest(batchOf(steps)))))
    const results = outcomes.map((outcome) => brief(batchOutcomeOf(resultsOf(outcome), batchOf([]))))
    expect(results).toEqual([[1], ['SQLITE_CONSTRAINT', 1], [1]])
    expect(db.rows('SELECT * FROM t').join(' ')).toBe('1,a 2,b 3,c')
  })

  test('the plan survives pieces', () => {
    const large = stmt('SELECT ?', ['x'.repeat(600_000)])
    const item = db.item(batchRequest(batchOf([large, large], WITH_KEYS)))
    expect(decodeSqlParts(Buffer.concat([...encodeSqlParts(item)])).command.batch).toEqual(item.command.batch)
  })

  test.each(['', 'DEFERRABLE INITIALLY DEFERRED'])('sharing a transaction leaves no trace %s', (deferred) => {
    const commit = vi.spyOn(SharedTransaction.prototype, 'commit')
    const texts = [insert('a'), insert('b'), 'INSERT INTO child VALUES (1)', 'INSERT INTO late VALUES (3)']
    const batches = [...texts, insert('c'), 'DELETE FROM t WHERE id = 1'].map((sql) =>
      batchOf([{ ...stmt(sql), condition: { type: 'is_autocommit' } }], WITH_KEYS),
    )
    batches.push(batchOf(['INSERT INTO child VALUES (9)']))
    const [together, alone] = [true, false].map((isTogether) => {
      const each = new BatchEngine()
      each.execute(...SCHEMA, `CREATE TABLE late (parent REFERENCES t ${deferred})`)
      commit.mockClear()
      const items = batches.map((batch) => each.item(batchRequest(batch)))
      const outcomes = isTogether ? each.engine.apply(items) : items.flatMap((it) => each.engine.apply([it]))
      expect(commit.mock.calls.length > 0).toBe(isTogether && deferred === '')
      const results = outcomes.map((outcome) => batchOutcomeOf(resultsOf(outcome), batchOf([])))
      return { results, digest: each.digest() }
    })
    expect(together).toEqual(alone)
    expect(together?.results.flatMap(brief)).toEqual([1, 1, 1, 'SQLITE_CONSTRAINT', 1, 1, 1])
  })
})

describe('restricted callers', () => {
  const caller = ANNA
  beforeEach(() => {
    const rules = ['read', 'insert', 'delete'].map((action) => rule('t', action, "v LIKE 'a%'"))
    expect(brief(db.batch([...rules, insert('hidden'), 'INSERT INTO child VALUES (2)']))).toEqual([
      1, 1, 1, 1, 1,
    ])
  })

  test('a denied statement leaves nothing in a transaction that commits', () => {
    const steps = [
      'BEGIN',
      insert('a'),
      "INSERT OR FAIL INTO t (v) VALUES ('a2'), ('b')",
      insert('c'),
      'COMMIT',
    ]
    const denied = expect.stringMatching(/^SQLITE_/)
    expect(brief(db.batch(steps, { caller }))).toEqual([0, 1, denied, denied, 0])
    expect(db.rows('SELECT v FROM t ORDER BY id')).toEqual([['hidden'], ['a']])
    const read = db.readBatch(['BEGIN TRANSACTION READONLY', 'SELECT v FROM t', 'COMMIT'], { caller })
    expect(brief(read)).toEqual([0, [['a']], 0])
  })

  test('they cannot change settings, or do anything else', () => {
    const state = { ...NEW_SESSION, settings: { foreign_keys: 1, case_sensitive_like: 1 } }
    const steps = ['PRAGMA foreign_keys = ON', insert('A'), 'DELETE FROM t']
    expect(brief(db.batch(steps, { caller, state }))).toEqual([0, 1, 1])
    expect(db.rows('SELECT * FROM child')).toEqual([[2]])
    const others = ['SAVEPOINT s', 'PRAGMA ignore_check_constraints = 1', 'EXPLAIN SELECT 1', 'DROP TABLE t']
    expect(brief(db.batch(others, { caller }))).toEqual(others.map(() => 'SQL_REFUSED'))
  })

  test('an invalid rule undoes the whole batch', () => {
    expect(brief(db.batch([insert('b'), rule('t', 'update', 'nonsense')]))).toEqual([
      'SQL_FAILED',
      'SQL_FAILED',
    ])
    expect(db.value('SELECT count(*) FROM t')).toBe(1)
  })
})
