import { describe, expect, test } from 'vitest'
import { KEPT, SYSTEM_NAMESPACE } from '../../../src/base/index.ts'
import { settle } from '../../../src/cluster/log/requests.ts'
import { Database } from '../../../src/sql/engine/database.ts'
import { HeldResults } from '../../../src/sql/engine/held-results.ts'
import { batchRequest } from '../../../src/sql/index.ts'
import { SQL_MESSAGE_LENGTH_MAX } from '../../../src/sql/limits.ts'
import { BlockFile } from '../../../src/sql/pages/block-file.ts'
import { NEW_SESSION } from '../../../src/sql/portable/index.ts'
import { databaseComponents } from '../../../src/sql/session/open-database.ts'
import { SessionFactory } from '../../../src/sql/session/session.ts'
import { atLevel5 } from './batches/level-5.ts'
import { OLD_ENTRIES, replay } from './oversized-entries.ts'
import { binary, NAMESPACE, resultsOf, statementsOf, TestEngine, tag } from './support.ts'

const BUDGET = 100_000
const text = (length) => `printf('%.*c', ${length}, 'x')`
const UNDONE = {
  reason: 'results-too-large',
  keptChanges: false,
  message: expect.stringContaining('nothing of'),
}

function filled(init = { resultBytesMax: BUDGET }, featureLevel?: number) {
  const db = new TestEngine(init)
  if (featureLevel) db.engine.useFeatureLevel(featureLevel)
  db.execute(
    'CREATE TABLE t (id INTEGER PRIMARY KEY, v)',
    'WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100) INSERT INTO t SELECT i, 0 FROM n',
    'CREATE TABLE loud (length)',
    `CREATE TRIGGER shout AFTER INSERT ON loud BEGIN SELECT RAISE(FAIL, ${text('new.length')}); END`,
  )
  return db
}

describe('one budget', () => {
  const RETURNS = `UPDATE t SET v = v + 1 RETURNING ${text(2_000)}`
  const EXCESSES = {
    RETURNING: [RETURNS],
    'RETURNING of several statements': Array(3).fill(`UPDATE t SET v = v + 1 RETURNING ${text(400)}`),
    'RETURNING after a read': [`SELECT ${text(90_000)}`, `DELETE FROM t RETURNING ${text(200)}`],
    'RETURNING after a COMMIT': ['BEGIN', 'DELETE FROM t WHERE id = 1', 'COMMIT', RETURNS],
    messages: Array(300).fill('INSERT INTO loud VALUES (1e4)'),
    names: Array(30).fill(`UPDATE t SET v = 1 WHERE id = 1 RETURNING 1 AS ${'n'.repeat(4_000)}`),
  }

  test.each(Object.keys(EXCESSES))('too much of %s undoes the request on every replica', (name) => {
    const statements = ['INSERT INTO t VALUES (0, 7)', ...EXCESSES[name]]
    const [asked, other] = [filled(), filled()]
    const options = { mode: 'request', request: tag('a') } as const
    expect(asked.apply(statements, options)).toHaveLength(1)
    other.apply(statements, { ...options, wantResults: false })
    expect(other.digest()).toBe(asked.digest())
    expect(asked.rows('SELECT count(*), sum(v), (SELECT count(*) FROM loud) FROM t')).toEqual([[100, 0, 0]])
    expect(other.failure(statements, options), 'a retry').toEqual(UNDONE)
  })

  test('a request that shares a transaction with others is undone alone', () => {
    const db = filled()
    const requests = ['INSERT INTO t VALUES (0, 7)', RETURNS, 'INSERT INTO t VALUES (-1, 7)']
    const command = { namespace: NAMESPACE, mode: 'request', transaction: true, timeMs: 0, featureLevel: 8 }
    const outcomes = db.engine.apply(
      requests.map((sql, i) => ({
        ...{ index: 10 + i, request: tag(`${i}`), wantResults: true },
        command: { ...command, seed: i, statements: statementsOf([sql]) },
      })),
    )
    expect(outcomes.map((outcome) => resultsOf(outcome)[0].kind === 'error')).toEqual([false, true, false])
    expect(db.rows('SELECT count(*), sum(v) FROM t')).toEqual([[102, 14]])
  })

  test("a read that the node's memory can never hold fails at once", () => {
    const sessions = new SessionFactory(binary, false)
    const components = databaseComponents(() => sessions, { readMemory: 50_000 })
    const { reads } = new Database(components, new BlockFile())
    const endless = 'WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n'
    expect(reads.read(statementsOf([endless, `${endless} LIMIT 100`]), {})).toMatchObject([
      { kind: 'error', message: expect.stringContaining("too many values for this node's memory") },
      { values: { length: 100 } },
    ])
  })

  test('an oversized read fails alone, and leaves the budget to the others', () => {
    const results = filled().request(
      `SELECT ${text(2_000)} FROM t`,
      'UPDATE t SET v = 1 WHERE id = 1 RETURNING v',
    )
    expect(results).toMatchObject([{ kind: 'error' }, { values: [[1]] }])
  })

  test('a write that fails after its rows has its own error', () => {
    const db = filled({ resultBytesMax: BUDGET, foreignKeys: true })
    db.execute('CREATE TABLE child (id REFERENCES t)', 'INSERT INTO child VALUES (1)')
    const results = db.execute('UPDATE t SET v = 1', `DELETE FROM t RETURNING ${text(2_000)}`)
    expect(results).toMatchObject([{ rowsAffected: 100 }, { message: 'FOREIGN KEY constraint failed' }])
  })

  test('messages are cut, and still say that changes remain', () => {
    const db = filled()
    const cut = `${'x'.repeat(SQL_MESSAGE_LENGTH_MAX - 3)}...`
    expect(db.failure(['INSERT INTO loud VALUES (1e7)'])).toMatchObject({
      message: cut + KEPT,
      keptChanges: true,
    })
    expect(db.query(`SELECT json_extract('{}', ${text(1e7)})`)[0].message).toHaveLength(
      SQL_MESSAGE_LENGTH_MAX,
    )
  })

  test('only the first messages of a request are long', () => {
    const results = filled({}).execute(...Array(1_000).fill('INSERT INTO loud VALUES (5000)'))
    expect(results.reduce((sum, { message }) => sum + message.length, 0)).toBeLessThan(400_000)
  })

  test('rules have a size limit', () => {
    const db = filled()
    const add = (length) =>
      db.failure([`INSERT INTO debros_rules SELECT 't' || id, 'read', ${text(length)} FROM t`])?.message
    expect(add(100_000)).toMatch(/^the rules in debros_rules must not exceed 8388608 bytes; nothing/)
    expect(add(10)).toMatch(/is wrong/)
  })
})

describe('entries of level 7', () => {
  test('have the effects and stored outcomes that they had in 0.4.0', () => {
    const db = new TestEngine()
    db.engine.useFeatureLevel(7)
    const requestAt = (batch, level) => (level === 5 ? atLevel5(batchRequest(batch)) : batchRequest(batch))
    expect(replay(db, requestAt, NEW_SESSION)).toBe(OLD_ENTRIES.digest)
  })

  test('do not hold all their messages', () => {
    const results = filled(undefined, 7).execute(...Array(25).fill('INSERT INTO loud VALUES (1e6)'))
    expect(results).toHaveLength(25)
    expect(results.reduce((sum, { message }) => sum + message.length, 0)).toBeLessThan(80_000)
  })
})

describe("a node's own memory", () => {
  const LARGE = `UPDATE t SET v = v + 1 RETURNING ${text(4_000)}`

  function applyAll(requests, { memory = 500_000, ...more } = {}) {
    const [db, other] = [filled({}), filled({})]
    const items = requests.map((sql, i) => ({
      ...{ index: 10 + i, request: tag(`${i}`), wantResults: true },
      command: {
        ...{ namespace: NAMESPACE, mode: 'request', transaction: false, timeMs: 0, seed: 1, featureLevel: 8 },
        ...{ statements: statementsOf([sql].flat()), ...more },
      },
    }))
    const outcomes = db.engine.apply(items, undefined, undefined, new HeldResults(memory))
    other.engine.apply(items)
    expect(db.digest()).toBe(other.digest())
    return outcomes
  }

  test('bounds a batch, and a caller that loses its rows is told that the write was applied', () => {
    const [first, second, small] = applyAll([LARGE, LARGE, 'UPDATE t SET v = v + 1 WHERE id = 1 RETURNING v'])
    expect(resultsOf(first)[0].values).toHaveLength(100)
    expect(() => settle(second)).toThrow(
      expect.objectContaining({
        outcome: 'applied',
        message: expect.stringContaining('too large to return'),
      }),
    )
    expect(resultsOf(small)[0].values).toEqual([[3]])
  })

  test('a transaction that has failed returns its error', () => {
    const [outcome] = applyAll([[LARGE, 'DELETE FROM missing']], { memory: 0, transaction: true })
    expect(settle(outcome).result).toMatchObject([{ message: 'no such table: missing' }])
  })

  test('a request that has failed in part is reported neither as applied nor as failed', () => {
    const batch = batchRequest({ steps: statementsOf(['DROP TABLE missing', LARGE]), state: NEW_SESSION })
    const outcomes = [
      ...applyAll([[LARGE, 'DELETE FROM missing'], Array(5_000).fill('DELETE FROM missing')], { memory: 0 }),
      ...applyAll([[]], { memory: 0, ...batch }),
    ]
    for (const outcome of outcomes)
      expect(() => settle(outcome)).toThrow(expect.objectContaining({ outcome: 'unknown' }))
  })

  test('nor is a batch that left its transaction open', () => {
    const batch = batchRequest({ steps: statementsOf(['BEGIN', LARGE]), state: NEW_SESSION })
    expect(applyAll([[]], { memory: 0, ...batch })).toMatchObject([{ tooLarge: 'unknown' }])
  })

  test('small rows count with their overhead, and a strong read just fails', () => {
    const [outcome] = applyAll(['SELECT 1 FROM t, t AS u'], { mode: 'query' })
    expect(resultsOf(outcome)).toMatchObject([{ details: { reason: 'results-too-large' } }])
  })

  test('never limits the system database, whose results every node acts on', () => {
    const [outcome] = applyAll([`SELECT ${text(600_000)}`], { namespace: SYSTEM_NAMESPACE })
    expect(resultsOf(outcome)[0].values[0][0]).toHaveLength(600_000)
  })
})
