import { expect, test } from 'vitest'
import { TestEngine, TIME_MS } from './support.ts'

const TRIAL = { isTrial: true, countsWork: true, stepsMax: 40_000 }
const CHEAP = 'INSERT INTO t VALUES (1)'
const EXPENSIVE =
  'WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 30000) INSERT INTO t SELECT max(i) FROM c'
const request = { id: 'r'.repeat(16), since: 0, timeMs: TIME_MS }

function created() {
  const db = new TestEngine()
  db.execute('CREATE TABLE t (v)')
  return db
}

test('trials - one that is stopped leaves no trace, and the request is then applied once', () => {
  const db = created()
  const statements = [CHEAP, EXPENSIVE]
  expect(db.attempt(statements, { ...TRIAL, request })).toEqual({ kind: 'forgotten' })
  expect(db.value('SELECT count(*) FROM t')).toBe(0)
  const first = db.attempt(statements, { request })
  expect(db.attempt(statements, { ...TRIAL, request })).toMatchObject({ kind: 'done', index: first.index })
  expect(db.value('SELECT count(*) FROM t')).toBe(2)
})

test('trials - one within its budget is an ordinary write, errors included', () => {
  const db = created()
  for (const options of [TRIAL, {}]) {
    const results = db.apply([CHEAP, 'INSERT INTO missing VALUES (1)'], { ...options, request })
    expect(results).toMatchObject([{ kind: 'write' }, { kind: 'error' }])
  }
  expect(db.value('SELECT count(*) FROM t')).toBe(1)
})

test('trials - a schema change is never tried', () => {
  expect(created().attempt(['CREATE TABLE u (v)'], TRIAL)).toEqual({ kind: 'forgotten' })
})
