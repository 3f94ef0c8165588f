import { expect, test, vi } from 'vitest'
import { batchOutcomeOf } from '../../../../src/sql/batches/outcome.ts'
import { commitRequest } from '../../../../src/sql/batches/plan.ts'
import { Recording } from '../../../../src/sql/batches/recording.ts'
import { BlockFile } from '../../../../src/sql/pages/block-file.ts'
import { SessionFactory } from '../../../../src/sql/session/session.ts'
import { NOTHING_STICKY } from '../../../../src/sql/sqlite/connection.ts'
import { AnalysisCache } from '../../../../src/sql/text/analysis-cache.ts'
import { binary, resultsOf, stmt } from '../support.ts'
import { BatchEngine, batchOf, brief, WITH_KEYS } from './support.ts'

const SCHEMA = [
  'CREATE TABLE t (id INTEGER PRIMARY KEY, v)',
  'INSERT INTO t VALUES (1, 10)',
  'CREATE TABLE u (a UNIQUE)',
  'CREATE TABLE late (t REFERENCES t DEFERRABLE INITIALLY DEFERRED)',
]

/** Records a transaction, with one second for each step, and commits it after `meanwhile` was applied. */
function commit(texts: readonly string[], ...meanwhile: string[]) {
  const session = new SessionFactory(binary, false).open(new BlockFile(), NOTHING_STICKY)
  session.vfs.begin(0, 'write')
  for (const sql of SCHEMA) session.connection.run(sql)
  const start = { state: WITH_KEYS, seed: 7, salt: 'salt' }
  const recording = new Recording(session, { ...start, analyses: new AnalysisCache() })
  const results = ['BEGIN', ...texts, 'COMMIT'].map((sql, i) => recording.run(stmt(sql), 1000 * i))
  const db = new BatchEngine()
  db.execute(...SCHEMA, ...meanwhile)
  const [outcome] = db.engine.apply([db.item(commitRequest(recording.replay))])
  const committed = batchOutcomeOf(resultsOf(outcome), batchOf(['COMMIT'], WITH_KEYS))
  return { db, recording, seen: brief({ results }), committed }
}

test('a commit stores the times and random numbers that the caller saw', () => {
  const add = 'INSERT INTO u VALUES (unixepoch()), (random()) RETURNING a'
  const { db, recording, seen, committed } = commit(
    ['EXPLAIN DELETE FROM u', 'PRAGMA cache_size', add, 'SELECT * FROM missing', 'SELECT changes()'],
    'INSERT INTO t VALUES (2, 20)',
  )
  expect(brief(committed)).toEqual([0])
  expect(committed.state).toEqual(recording.state)
  expect(db.rows('SELECT a FROM u ORDER BY rowid')).toEqual(seen[3])
  expect(db.value('SELECT a FROM u WHERE rowid = 1')).toBe(3)
  expect(recording.replay.steps).toHaveLength(5)
})

const CONFLICTS = [
  ['a value', 'SELECT v FROM t', 'UPDATE t SET v = 11'],
  ['a type', 'SELECT v FROM t', 'UPDATE t SET v = 10.0'],
  ['a column', 'SELECT * FROM t', 'ALTER TABLE t RENAME v TO w'],
  ['a count', 'UPDATE t SET v = 0', 'INSERT INTO t VALUES (2, 20)'],
  ['a rowid', 'INSERT INTO t (v) VALUES (0)', 'INSERT INTO t VALUES (2, 20)'],
  ['an error', 'SELECT * FROM missing', 'CREATE TABLE missing (a)'],
] as const

test('a commit is rolled back if only the details of an error differ', () => {
  const raise =
    "CREATE TRIGGER r BEFORE INSERT ON t BEGIN SELECT RAISE(ABORT, 'UNIQUE constraint failed: t.id'); END"
  const { committed } = commit(['INSERT INTO u VALUES (1)', 'INSERT INTO t VALUES (1, 0)'], raise)
  expect(brief(committed)).toEqual(['SQLITE_BUSY'])
})

test('a commit is rolled back if a result differs', () => {
  for (const [what, sql, meanwhile] of CONFLICTS) {
    const { db, committed } = commit(['INSERT INTO u VALUES (1)', sql], meanwhile)
    const message = expect.stringContaining('database is locked')
    expect(committed, what).toEqual({
      results: [
        { kind: 'error', code: 'SQLITE_BUSY', message, details: { reason: 'conflict', keptChanges: false } },
      ],
      state: WITH_KEYS,
    })
    expect(db.rows('SELECT * FROM u')).toEqual([])
  }
})

test('nothing runs after an equal error has ended the transaction', () => {
  const { db, committed } = commit(
    ['INSERT INTO u VALUES (1), (1)', 'DELETE FROM t'],
    'DROP TABLE u',
    'CREATE TABLE u (a UNIQUE ON CONFLICT ROLLBACK)',
  )
  expect(brief(committed)).toEqual(['SQLITE_BUSY'])
  expect(db.value('SELECT count(*) FROM t')).toBe(1)
})

test('a COMMIT that failed on the draft commits nothing if it would now succeed', () => {
  const { db, seen, committed } = commit(
    ['INSERT INTO late VALUES (2)', 'COMMIT', 'UPDATE late SET t = 1'],
    'INSERT INTO t VALUES (2, 20)',
  )
  expect(seen).toEqual([0, 1, 'SQLITE_CONSTRAINT', 1, 0])
  expect(brief(committed)).toEqual(['SQLITE_BUSY'])
  expect(db.rows('SELECT * FROM late')).toEqual([])
})

test('a commit keeps none of the rows that it reads', () => {
  const runAt = vi.spyOn(Recording.prototype, 'runAt')
  expect(brief(commit(['SELECT v FROM t', 'DELETE FROM t']).committed)).toEqual([0])
  expect(runAt.mock.results.map(({ value }) => value.values).filter(({ length }) => length)).toEqual([[[10]]])
})
