/** A user can damage any virtual table. None of these may stop a node. */
import { expect, test } from 'vitest'
import { TestEngine } from './support.ts'

const CORRUPT = { extendedCode: 11 }
const caller = { id: 'a' }

function withTable(featureLevel = 8) {
  const db = new TestEngine()
  db.engine.useFeatureLevel(featureLevel)
  db.execute('CREATE TABLE t (a)', 'INSERT INTO t VALUES (1)')
  return db
}

test.each([7, 8])('unreadable rules deny restricted callers, at level %i', (level) => {
  const db = withTable(level)
  db.execute('CREATE VIRTUAL TABLE debros_rules USING rtree(on_table, action, allow)')
  db.execute('DELETE FROM debros_rules_node')
  expect(db.failure(['INSERT INTO t VALUES (2)'], { caller })).toMatchObject({ reason: 'denied' })
  expect(db.read(['SELECT * FROM t'], { caller })).toMatchObject([{ kind: 'error' }])
  expect(db.failure(['DELETE FROM debros_rules'])).toMatchObject(CORRUPT)
  expect(db.failure(['ALTER TABLE t RENAME TO u']), 'rules could not follow').toMatchObject(CORRUPT)
  expect(db.failure(['INSERT INTO t VALUES (2)'])).toBeUndefined()
})

test('damaged rules are named in the error, and can be dropped', () => {
  const db = withTable()
  db.execute('CREATE VIRTUAL TABLE debros_rules USING rtree(on_table, action, allow)')
  db.execute("UPDATE debros_rules_node SET data = unhex('0000ffff' || substr(hex(data), 9))")
  expect(db.failure(['DROP TABLE t']).message).toMatch(/^repair or drop debros_rules first/)
  expect(db.failure(['DROP TABLE debros_rules', 'DROP TABLE t'])).toBeUndefined()
})

test('a damaged temporary table with the name of a main table', () => {
  const statements = [
    'CREATE VIRTUAL TABLE temp.t USING fts5(a)',
    "INSERT INTO temp.t VALUES ('one two')",
    "UPDATE temp.t_data SET block = x'ff' WHERE id > 10",
    "SELECT * FROM temp.t('one')",
  ]
  expect(withTable().failure(statements, { mode: 'request' })).toMatchObject(CORRUPT)
})

test('a CHECK that reads the damaged table', () => {
  const db = withTable()
  db.execute(
    'CREATE VIRTUAL TABLE tree USING rtree(id, a, b)',
    "CREATE TABLE checked (a CHECK (a > 0 AND rtreecheck('tree') IS NOT NULL))",
    'CREATE TABLE positive (a CHECK (a > 0))',
    'INSERT INTO checked VALUES (1)',
  )
  db.execute('DELETE FROM tree_node')
  const results = db.request('SELECT * FROM tree', 'INSERT INTO positive VALUES (0)')
  expect(results).toMatchObject([{ kind: 'error' }, { message: expect.stringMatching(/^CHECK/) }])
})

test('tables whose names or rows could mislead the check', () => {
  const db = withTable()
  db.execute(
    'CREATE TABLE "5" (a)',
    'CREATE TABLE typed (a ANY) STRICT',
    "INSERT INTO typed VALUES ('text')",
    'ALTER TABLE typed ADD b INT AS (a)',
    'CREATE VIRTUAL TABLE words USING fts5(a)',
    "INSERT INTO words VALUES ('one two')",
  )
  db.execute("UPDATE words_data SET block = x'ff' WHERE id > 10")
  expect(db.failure(["SELECT * FROM words('one')"], { mode: 'request' })).toMatchObject(CORRUPT)
})
