/** The choice between a rule's index and the caller's own, shown by a budget of work that the wrong one exceeds. */
import { beforeAll, describe, expect, test } from 'vitest'
import { SHAPES } from '../../../../bench/rule-shapes.ts'
import { rule } from '../rules-support.ts'
import { stmt, TestEngine } from '../support.ts'

const TEAM = SHAPES['team IN']
const NESTED = SHAPES['nested IN']
const PUBLIC = `public = 1 OR ${TEAM}`
const UNDELETED = `(public = 1 AND deleted = 0) OR (deleted = 0 AND ${TEAM})`
const INDEXED = 'owner team task username number oauth_state status public deleted'.split(' ')

/** `large` sees the first 4,000 comments, and `small` the last 10. Each has its own task, half are open, and one is pending. */
function comments() {
  const db = new TestEngine()
  db.execute(
    `CREATE TABLE comments (id INTEGER PRIMARY KEY, owner TEXT, team INTEGER, task INTEGER, username TEXT,
      number INTEGER DEFAULT 0, oauth_state TEXT, status TEXT, public INTEGER, deleted INTEGER, body TEXT)`,
    'CREATE TABLE tasks (id INTEGER PRIMARY KEY, team INTEGER)',
    'CREATE TABLE members (person TEXT, team INTEGER, PRIMARY KEY (person, team))',
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 6010)
      INSERT INTO comments SELECT i, iif(t = 0, 'large', t = 60, 'small', t), t, i, iif(i = 1, 'alice', i), i, 's' || i,
        iif(i = 1, 'pending', s), 0, 0, iif(t = 60, '1', 'malformed')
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

/** The same for a read, which may skip. SQLite asks whether it is abandoned after every 2,000 units of work. */
function rowsRead(db, id, statement) {
  let checks = 0
  const [result] = db.read([statement], { caller: { id }, isAbandoned: () => ++checks > 50 })
  return result.message ?? result.values.length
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
  const RULES = [SHAPES.owner, TEAM, NESTED, SHAPES['admins OR team'], PUBLIC]
  let db: TestEngine
  beforeAll(() => {
    db = comments()
    db.execute('CREATE TABLE admins (person TEXT PRIMARY KEY)', ...(mode === 'with' ? ['ANALYZE'] : []))
  })

  test.each(RULES)("a column with few values does not lead through other tenants' rows under %s", (text) => {
    allow(db, text)
    expectRows(db, 'small', 10, '1')
    for (const where of [
      "status = 'open'",
      "status IN ('open', 'in review')",
      "status < 'p' ORDER BY status DESC",
    ])
      expect(rowsRead(db, 'small', `SELECT json(body) FROM comments WHERE ${where}`), where).toBe(5)
    expect(rowsRead(db, 'small', stmt('SELECT body FROM comments WHERE status = ?', ['open']))).toBe(5)
  })

  test.each(RULES)("a lookup does not lead through the caller's other rows under %s", (text) => {
    allow(db, text)
    expectRows(db, 'large', 1, "username = 'alice'")
    expectRows(db, 'large', 1, 'number = ?', 1)
    expectRows(db, 'large', 1, 'oauth_state = ?', 's1')
    // Statistics hold only the average for a value, so SQLite may take a rare one for common.
    if (mode === 'with') return
    expectRows(db, 'large', 1, 'status = ?', 'pending')
    expectRows(db, 'large', 1, "status = 'pending'")
  })

  test.each(mode === 'with' ? [UNDELETED, PUBLIC] : [UNDELETED])(
    'a page is cheap for both tenants under %s',
    (text) => {
      allow(db, text)
      const page = 'SELECT body FROM comments ORDER BY id LIMIT 20'
      expect([rowsRead(db, 'large', page), rowsRead(db, 'small', page)]).toEqual([20, 10])
    },
  )

  test("a few hundred hidden rows do not make a query list the team's tasks", () => {
    allow(db, NESTED)
    expect(rowsRead(db, 'large', 'SELECT body FROM comments INDEXED BY by_number WHERE number > 5800')).toBe(
      0,
    )
  })

  test.each(RULES)("the caller's expressions see no hidden row under %s", (text) => {
    allow(db, text)
    expectRows(db, 'small', 0, 'json(body) AND number = 2')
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
