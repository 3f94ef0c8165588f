import { describe, expect, it } from 'vitest'
import { digestOf, NAMESPACE, resultsOf, stmt, TestEngine, TIME_MS } from './support.ts'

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
