import { beforeEach, describe, expect, it } from 'vitest'
import { detailsOf, KEPT } from '../../../src/base/index.ts'
import { compileByLevel } from '../../../src/sql/sqlite/sqlite-binary.ts'
import { eventsOf } from '../../property/changed-copy.ts'
import { BatchEngine } from './batches/support.ts'
import { ANNA, rule } from './rules-support.ts'
import { type ApplyOptions, restoreInto, TestEngine, tag } from './support.ts'

const BUDGETS: ApplyOptions[] = [
  {},
  { stepsMax: 800_000 },
  { stepsMax: 400_000_000 },
  { stepsMax: 40_000, countsWork: true },
  { stepsMax: 40_000_000, countsWork: true },
]
const STOCK = `CREATE TABLE stock (id INTEGER PRIMARY KEY, qty INTEGER) STRICT;
  INSERT INTO stock (qty) VALUES ${'(2), '.repeat(400)}(3)`

let db: TestEngine
beforeEach(() => {
  db = new TestEngine({ foreignKeys: true })
  db.execute(
    STOCK,
    'CREATE TABLE t (id INTEGER PRIMARY KEY, name UNIQUE)',
    "INSERT INTO t VALUES (1, 'a')",
    'CREATE TABLE late (t REFERENCES t DEFERRABLE INITIALLY DEFERRED, n UNIQUE)',
  )
})

const captured = () =>
  eventsOf(db.engine.changes(0, { bytesMax: 2 ** 20, messagesMax: 99 }).messages).map(({ after }) => after)
const capture = () => db.engine.configureChanges({ serviceId: '', rowIdsOnly: false, tableFilter: '' }, 0)

describe.each(BUDGETS)('a failed statement with the budget %o', (budget) => {
  it('changes nothing, even if SQLite has no journal for it', () => {
    expect(db.failure(['UPDATE stock SET qty = qty * 1.5'], budget)).toEqual({
      message: 'cannot store REAL value in INTEGER column stock.qty',
      extendedCode: 3091,
      keptChanges: false,
    })
    expect(db.value('SELECT sum(qty) FROM stock')).toBe(803)
  })

  it('counts no changes if a deferred foreign key fails, and reports that key before OR FAIL', () => {
    const before = db.value('SELECT total_changes()')
    for (const sql of ['INSERT INTO late VALUES (9, 1)', 'INSERT OR FAIL INTO late VALUES (9, 1), (1, 1)'])
      expect(db.failure([sql], budget)).toMatchObject({ extendedCode: 787, keptChanges: false })
    expect(db.value('SELECT total_changes()')).toBe(before)
  })
})

describe('a statement near the end of its budget', () => {
  it.each([
    ['succeeds', "INSERT INTO t (name) VALUES ('b'), ('c')", {}, 1],
    ['has OR FAIL', "INSERT OR FAIL INTO t (name) VALUES ('b'), ('a')", {}, 1],
    ['has OR FAIL, metered', "INSERT OR FAIL INTO t (name) VALUES ('b'), ('a')", { countsWork: true }, 60],
  ])('times out only if it has not committed: one that %s', (_, sql, limits, step) => {
    let failure: ReturnType<TestEngine['failure']>
    for (let stepsMax = 1; stepsMax === 1 || failure?.reason === 'timeout'; stepsMax += step) {
      expect(db.value('SELECT count(*) FROM t')).toBe(1)
      failure = db.failure([sql], { ...limits, stepsMax })
    }
    expect(db.value("SELECT count(*) FROM t WHERE name = 'b'")).toBe(1)
  })
})

describe('captured changes', () => {
  it('include the rows that a failed statement leaves in a transaction', () => {
    capture()
    const script = ["INSERT INTO stock (qty) VALUES (111), ('x')", 'INSERT INTO stock (qty) VALUES (7)']
    expect(db.failure(['BEGIN', ...script, 'COMMIT'])).toMatchObject({ keptChanges: true })
    expect(captured()).toEqual([402, 403].map((id, i) => ({ id, qty: [111, 7][i] })))
  })

  it('leave out undone rows, although the statement has flushed a full-text index', () => {
    db.execute('CREATE VIRTUAL TABLE words USING fts5(body)')
    capture()
    const script = ["INSERT INTO words VALUES ('one')", "INSERT INTO t (name) VALUES ('b'), ('a')"]
    expect(db.failure(['BEGIN', ...script, 'COMMIT'])).toMatchObject({ keptChanges: false })
    expect(captured()).toEqual([])
  })
})

describe('whether changes were kept', () => {
  const DUPLICATE = "INSERT INTO t VALUES (1, 'pass or fail')"
  const NEW = "INSERT INTO t VALUES (2, 'b')"

  it.each([
    [false, DUPLICATE],
    [false, "INSERT OR FAIL INTO t VALUES (1, 'x')"],
    [true, "INSERT OR FAIL INTO t VALUES (2, 'b'), (1, 'x')"],
    [true, `${NEW}; ${DUPLICATE}`],
    [false, `DELETE FROM t WHERE id = 9; ${DUPLICATE}`],
    [false, `BEGIN; ${NEW}; ${DUPLICATE}`],
    [false, `BEGIN; ${NEW}`],
    [false, `SAVEPOINT s; ${NEW}; ROLLBACK TO s; RELEASE s; ${DUPLICATE}`],
    [true, `BEGIN; ${NEW}; COMMIT; BEGIN`],
    [false, 'ALTER TABLE stock ALTER COLUMN qty TO qty INTEGER UNIQUE'],
  ])('is %s for %s', (keptChanges, sql) => {
    const before = db.rows('SELECT * FROM t')
    expect(db.failure([sql])).toMatchObject({ keptChanges })
    expect(db.rows('SELECT * FROM t').length > before.length).toBe(keptChanges)
  })

  it.each(['DELETE FROM late', 'SELECT 1'])(
    'is true after VACUUM, which can renumber rows, whatever came before: %s',
    (sql) => {
      db.execute('INSERT INTO late VALUES (1, 1)', sql)
      expect(db.failure(['VACUUM; SELECT nope'])).toMatchObject({ keptChanges: true })
    },
  )

  it('is assumed for a type error of which only the message is left', () => {
    const message = 'cannot store REAL value in INTEGER column stock.qty'
    expect(detailsOf({ message }, 'UPDATE stock SET qty = qty * 1.5').keptChanges).toBe(true)
  })

  it('is false if the request is a transaction', () => {
    const failure = db.failure(["INSERT OR FAIL INTO t VALUES (2, 'b'), (1, 'x')"], { transaction: true })
    expect(failure).toMatchObject({ keptChanges: false, message: 'UNIQUE constraint failed: t.id' })
  })

  it('is in the message, for clients that see nothing else', () => {
    expect(db.failure(["INSERT OR FAIL INTO t VALUES (2, 'b'), (1, 'x')"])?.message).toContain(KEPT)
  })
})

describe('the reason of an error', () => {
  it.each([
    ['SELEKT 1', 'syntax'],
    ['SELECT (', 'syntax'],
    ['SELECT 1x', 'syntax'],
    ['DELETE FROM nope', 'no-such-table'],
    ['DROP VIEW nope', 'no-such-table'],
    ['SELECT nope FROM t', 'no-such-column'],
    ['UPDATE t SET nope = 1', 'no-such-column'],
    ['INSERT INTO t (nope) VALUES (1)', 'no-such-column'],
    ["ATTACH 'x' AS x", 'refused'],
    ['BEGIN', 'left-open'],
    ['SELECT id FROM t, stock', undefined],
  ])('of %s is %s', (sql, reason) => {
    expect(db.failure([sql])?.reason).toBe(reason)
  })

  it.each([
    ["INSERT INTO t VALUES (5, 'other')", 'denied'],
    ["INSERT INTO t VALUES (1, 'anna') ON CONFLICT DO UPDATE SET name = 'anna'", 'denied'],
    ['DELETE FROM t', 'denied'],
    ['DROP TABLE t', 'denied'],
    ['SELECT * FROM stock', 'rule-broken'],
  ])('of a restricted caller who runs %s is %s', (sql, reason) => {
    const own = ['read', 'insert', 'update'].map((action) => rule('t', action, 'name = caller()'))
    db.execute(...own, rule('stock', 'read', 'id IN (SELECT n FROM late)'))
    db.execute('DROP TABLE late')
    expect(db.failure([sql], { caller: ANNA })?.reason).toBe(reason)
  })

  it.each([
    'execute timeout',
    'FOREIGN KEY constraint failed',
    'no such table: t',
    'not authorized to use function: x',
    'write conflict: x',
  ])('does not follow from a message that a trigger raises: %s', (message) => {
    db.execute(`CREATE TRIGGER g BEFORE DELETE ON t BEGIN SELECT raise(ABORT, '${message}'); END`)
    const trial = { stepsMax: 40_000, countsWork: true, isTrial: true }
    expect(db.failure(['DELETE FROM t'], trial)).toEqual({
      message,
      extendedCode: 1811,
      keptChanges: false,
    })
  })
})

describe.each([5, 6])(
  'a constraint that SQLite reports with a generic code, at feature level %i',
  (featureLevel) => {
    it.each([
      ['DELETE FROM t', 787],
      ['ALTER TABLE t ADD COLUMN n DEFAULT 0 CHECK (n > 0)', 275],
      ['ALTER TABLE t ADD COLUMN n AS (NULL) NOT NULL', 1299],
      ['INSERT INTO boxes VALUES (1, 2, 3)', featureLevel < 6 ? 2067 : 1555],
    ])('has its own: %s', (sql, extendedCode) => {
      db = new TestEngine({ foreignKeys: true }, { binary: compileByLevel() })
      db.engine.useFeatureLevel(featureLevel)
      db.execute(
        'CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE TABLE child (t REFERENCES t ON DELETE RESTRICT)',
        'CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1)',
        'INSERT INTO t VALUES (1); INSERT INTO child VALUES (1); INSERT INTO boxes VALUES (1, 2, 3)',
      )
      expect(db.failure([sql], { featureLevel })).toMatchObject({ extendedCode })
    })
  },
)

it("a restricted caller's batch has the reason denied, and EXPLAIN in it does not reopen the connection", () => {
  const batches = new BatchEngine()
  batches.execute('CREATE TABLE t (x)')
  const { results } = batches.batch(['DROP TABLE t', 'EXPLAIN SELECT 1'], {
    caller: ANNA,
    isTrial: true,
    stepsMax: 40_000,
  })
  expect(results).toMatchObject([{ details: { reason: 'denied' } }, { details: { reason: 'denied' } }])
})

it('a trial does not reopen the connection for EXPLAIN, because no budget bounds that', () => {
  expect(db.attempt(['EXPLAIN SELECT 1'], { isTrial: true, stepsMax: 40_000 }).kind).toBe('forgotten')
})

describe('a retried request', () => {
  it.each([
    [5, {}],
    [6, { extendedCode: 1555, keptChanges: false }],
  ])('gets the details that feature level %i remembers, also after a snapshot', (featureLevel, details) => {
    db = new TestEngine({}, { binary: compileByLevel() })
    db.engine.useFeatureLevel(featureLevel)
    db.execute(STOCK)
    const attempt = () => db.failure(['INSERT INTO stock VALUES (1, 1)'], { featureLevel, request: tag('a') })
    expect(attempt()).toMatchObject({ extendedCode: 1555, keptChanges: false })
    restoreInto(db.engine, db.snapshot())
    expect(attempt()).toEqual({ message: 'UNIQUE constraint failed: stock.id', ...details })
  })
})

it('PRAGMA database_list does not show what the connection has done before', () => {
  const cold = db.request('PRAGMA database_list')
  db.query('SELECT * FROM temp.sqlite_schema')
  expect(db.request('PRAGMA database_list')).toEqual(cold)
})
