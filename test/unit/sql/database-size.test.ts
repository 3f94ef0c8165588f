import { describe, expect, it } from 'vitest'
import { digestOf, NAMESPACE, resultsOf, stmt, TestEngine, TIME_MS, tag } from './support.ts'

const FULL = { kind: 'error', message: expect.stringContaining('the limit storedBytes ') }
const INSERT = 'INSERT INTO t VALUES (NULL, zeroblob(40000))'

function filled() {
  const db = new TestEngine()
  db.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, v)', INSERT, INSERT)
  return db
}

describe('databaseBytesMax', () => {
  it('rolls back all statements of a request that grows the database beyond it', () => {
    const db = filled()
    expect(db.apply([INSERT, INSERT], { databaseBytesMax: 150_000 })).toEqual([FULL])
    expect(db.value('SELECT count(*) FROM t')).toBe(2)
    expect(db.apply([INSERT], { databaseBytesMax: 150_000 })).toMatchObject([{ lastInsertId: 3 }])
  })

  it('does so after a rerun, too', () => {
    const db = filled()
    const slow = 'WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 30000) SELECT max(i) FROM c'
    expect(db.apply([INSERT, slow, INSERT], { databaseBytesMax: 150_000, stepsMax: 1e6 })).toEqual([FULL])
    expect(db.value('SELECT count(*) FROM t')).toBe(2)
  })

  it('lets a full database shrink, and does not count free pages', () => {
    const db = filled()
    expect(db.apply(['DELETE FROM t WHERE id = 1'], { databaseBytesMax: 0 })).toMatchObject([
      { rowsAffected: 1 },
    ])
    expect(db.apply([INSERT], { databaseBytesMax: 0 })).toEqual([FULL])
    expect(db.apply(['DELETE FROM t', INSERT], { databaseBytesMax: 60_000 })).not.toContainEqual(FULL)
  })

  it('has the same effect in a shared transaction', () => {
    const items = [INSERT, INSERT, 'DELETE FROM t WHERE id = 1', INSERT].map((sql, i) => {
      const request = {
        namespace: NAMESPACE,
        mode: 'execute',
        transaction: false,
        statements: [stmt(sql)],
      } as const
      const command = { ...request, timeMs: TIME_MS, seed: i, featureLevel: 5, databaseBytesMax: 150_000 }
      return { index: 2 + i, command, wantResults: true }
    })
    const [together, alone] = [filled().engine, filled().engine]
    const kinds = together.apply(items).map((outcome) => resultsOf(outcome)[0]?.kind)
    for (const item of items) alone.apply([item])
    expect(kinds).toEqual(['write', 'error', 'write', 'write'])
    expect(digestOf(together)).toBe(digestOf(alone))
  })
})

describe('changedBytesMax', () => {
  const DISK = { kind: 'error', message: expect.stringContaining("the leader's disk is too full") }
  const BUDGET = { changedBytesMax: 100_000 }
  const ROWS = 'WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i, randomblob(300) FROM n'

  function large() {
    const db = new TestEngine()
    db.execute('CREATE TABLE t (id INTEGER PRIMARY KEY, v)', `INSERT INTO t ${ROWS} LIMIT 30000`)
    return db
  }

  it.each([
    `CREATE TABLE endless AS ${ROWS}`,
    'DELETE FROM t WHERE id % 10 = 0',
    'UPDATE t SET v = randomblob(300)',
    'VACUUM',
  ])('stops and rolls back %s', (sql) => {
    const db = large()
    expect(db.apply(['DELETE FROM t WHERE id = 1', sql], BUDGET)).toEqual([DISK])
    expect(db.value('SELECT count(*) FROM t')).toBe(30_000)
    expect(db.value('PRAGMA integrity_check')).toBe('ok')
  })

  it.each(['DROP TABLE t', 'DELETE FROM t', 'DELETE FROM t WHERE id BETWEEN 100 AND 29000'])(
    'does not count the pages that %s frees',
    (sql) => {
      expect(large().apply([sql], BUDGET)).toMatchObject([{ kind: 'write' }])
    },
  )

  it('rolls back from a journal that only refers to the original pages', () => {
    const db = large()
    const content = () => db.value('SELECT sum(id * unicode(hex(v))) FROM t')
    const before = content()
    const steps = [
      'BEGIN',
      'UPDATE t SET v = 1 WHERE id % 2',
      'SAVEPOINT s',
      'DELETE FROM t',
      'ROLLBACK TO s',
      'ROLLBACK',
    ]
    expect(db.apply(steps).filter(({ kind }) => kind === 'error')).toEqual([])
    expect(content()).toBe(before)
    expect(db.value('PRAGMA integrity_check')).toBe('ok')
  })

  it('keeps a rejection retryable, also if it had returned many rows, and after erasing', () => {
    const db = filled()
    const statements = [`${INSERT} RETURNING v`, INSERT, INSERT]
    expect(db.apply(statements, { ...BUDGET, request: tag('once', 1) })).toEqual([DISK])
    db.engine.changeNamespace('other', 'ERASE', 2, true)
    expect(db.apply(statements, { request: tag('once', 2) })).toHaveLength(3)
  })

  it('does not remember a provisional rejection', () => {
    const db = filled()
    expect(db.apply([INSERT], { changedBytesMax: 1, isProvisional: true, request: tag('once') })).toEqual([
      DISK,
    ])
    expect(db.apply([INSERT], { request: tag('once') })).toMatchObject([{ lastInsertId: 3 }])
  })

  it.each([
    [[], 30_000],
    [['DELETE FROM t WHERE id > 5'], 5],
    [[`CREATE TABLE endless AS ${ROWS}`], 30_000],
  ])('goes on from a deletion that was rolled back, with %j', (after, rows) => {
    const db = large()
    db.apply(['BEGIN', 'DELETE FROM t', 'ROLLBACK', ...after], BUDGET)
    db.execute(`CREATE TABLE later AS ${ROWS} LIMIT 40000`)
    expect(db.value('SELECT count(*) FROM t')).toBe(rows)
    expect(db.value('PRAGMA integrity_check')).toBe('ok')
  })

  it.each([6, 7])(
    'at level %i, decides whether a later retry of a rejection runs, and fences earlier ones',
    (featureLevel) => {
      const db = filled()
      const attempt = (since: number, limits = {}) =>
        db.apply([INSERT], { request: tag('once', since), featureLevel, ...limits })
      expect(attempt(1, { databaseBytesMax: 0 })).toEqual([FULL])
      expect(attempt(1)).toEqual([FULL])
      for (const since of [2, 1, 5])
        expect(attempt(since)).toMatchObject([featureLevel < 7 ? FULL : { lastInsertId: 3 }])
    },
  )
})
