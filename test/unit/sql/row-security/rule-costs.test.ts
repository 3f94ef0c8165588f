/** The choice between a rule's index and the caller's own, shown by a budget of work that the wrong one exceeds. */
import { beforeAll, describe, expect, test } from 'vitest'
import { SHAPES } from '../../../../bench/rule-shapes.ts'
import { rule } from '../rules-support.ts'
import { stmt, TestEngine } from '../support.ts'

const TEAM = SHAPES['team IN']
const NESTED = SHAPES['nested IN']
const INDEXED = 'owner team task parent file_id email public status phase stage size done'.split(' ')

/** `large` sees the first 4,000 comments, and `small` the last 10. Each has its own task, and half are open. */
function comments() {
  const db = new TestEngine()
  db.execute(
    `CREATE TABLE comments (id INTEGER PRIMARY KEY, owner TEXT, team INTEGER, task INTEGER, parent INTEGER REFERENCES comments,
      file_id INTEGER, slug TEXT UNIQUE, email TEXT DEFAULT '', public INTEGER, status TEXT, phase TEXT,
      stage TEXT DEFAULT 'open', size INTEGER CHECK (size IN (2, 3)), done BOOLEAN, body TEXT)`,
    'CREATE TABLE tasks (id INTEGER PRIMARY KEY, team INTEGER)',
    'CREATE TABLE members (person TEXT, team INTEGER, PRIMARY KEY (person, team))',
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 6010)
      INSERT INTO comments SELECT i, iif(t = 0, 'large', t = 60, 'small', t), t, i, i, i, iif(i = 1, 'first', i), i || '@a.b', 0,
        s, s, s, 2 + i % 2, i % 2, iif(t = 60, '1', 'malformed')
      FROM (SELECT i, iif(i <= 4000, 0, (i - 1) / 100) AS t, iif(i % 2, 'open', 'shut') AS s FROM n)`,
    'INSERT INTO tasks SELECT task, team FROM comments',
    'INSERT INTO members SELECT DISTINCT owner, team FROM comments',
    'CREATE INDEX tasks_by_team ON tasks (team)',
    ...INDEXED.map((column) => `CREATE INDEX by_${column} ON comments (${column})`),
    rule('tasks', 'read', TEAM),
  )
  return db
}

function allow(db, text) {
  db.execute(
    "DELETE FROM debros_rules WHERE on_table = 'comments'",
    ...['read', 'insert', 'update', 'delete'].map((action) => rule('comments', action, text)),
  )
}

function rowsOf(db, id, statement) {
  const [result] = db.apply([statement], {
    caller: { id },
    mode: 'request',
    countsWork: true,
    stepsMax: 100_000,
  })
  return result.message ?? result.values?.length ?? result.rowsAffected
}

function expectRows(db, id, count, where, ...values) {
  for (const [sql, rows] of [
    [`SELECT body FROM comments c WHERE ${where}`, count],
    [`SELECT body FROM comments c JOIN tasks t ON t.id = task WHERE ${where} ORDER BY c.id`, count],
    [`UPDATE comments AS c SET body = body WHERE ${where}`, count],
    [`DELETE FROM comments AS c WHERE ${where} AND body = ''`, 0],
  ])
    expect(rowsOf(db, id, stmt(sql, values)), sql).toBe(rows)
}

describe.each(['without', 'with'])('rule costs - %s statistics', (mode) => {
  const RULES = [SHAPES.owner, TEAM, NESTED, SHAPES['admins OR team'], `public = 1 OR ${TEAM}`]
  let db: TestEngine
  beforeAll(() => {
    db = comments()
    db.execute('CREATE TABLE admins (person TEXT PRIMARY KEY)', ...(mode === 'with' ? ['ANALYZE'] : []))
  })

  test.each(RULES)("a column with few values does not lead through other tenants' rows under %s", (text) => {
    allow(db, text)
    expectRows(db, 'small', 10, '1')
    expectRows(db, 'small', 5, "phase = 'open'")
    expectRows(db, 'small', 5, "phase IN ('open', 'in review')")
    for (const [column, value] of Object.entries({ status: 'open', stage: 'open', size: 2, done: 1 }))
      expectRows(db, 'small', 5, `${column} = ?`, value)
  })

  test.each(RULES)("a lookup does not lead through the caller's other rows under %s", (text) => {
    allow(db, text)
    for (const where of ['c.id = 1', "slug = 'first'", 'parent = 1', 'file_id = 1', "email = '1@a.b'"])
      expectRows(db, 'large', 1, `${where} AND status = 'open'`)
    expectRows(db, 'large', 1, 'email = ?', '1@a.b')
  })

  test.each(RULES)("the caller's expressions see no hidden row with either index under %s", (text) => {
    allow(db, text)
    expectRows(db, 'small', 5, "json(body) AND status = 'open'")
    expectRows(db, 'small', 0, 'json(body) AND parent = 1')
  })

  test("naming tasks does not list the team's other tasks", () => {
    allow(db, NESTED)
    expectRows(db, 'large', 1, 'task = 1')
    expectRows(db, 'large', 1, 'task IN (0, 1)')
    const many = Array.from({ length: 60 }, (_, i) => 1 - i)
    expect(rowsOf(db, 'large', `UPDATE comments SET body = body WHERE task IN (${many})`)).toBe(1)
    expect(rowsOf(db, 'large', 'INSERT INTO comments (task) SELECT 2 FROM comments WHERE task = 1')).toBe(1)
  })
})

test("rule costs - scanning a small table does not list the team's tasks", () => {
  const db = comments()
  db.execute('DELETE FROM comments WHERE id > 3', 'UPDATE comments SET task = 1', 'ANALYZE')
  allow(db, NESTED)
  expectRows(db, 'large', 3, 'task = 1')
})
