/** The work of statements under common rules, counted by the meter, and the report of rules that scan. */
import { beforeAll, expect, test } from 'vitest'
import {
  CALLER,
  OPERATIONS,
  rulesOf,
  SHAPES,
  setUpShapes,
  UNDO_INSERT,
} from '../../../../bench/rule-shapes.ts'
import { checkRules } from '../../../../src/auth/index.ts'
import { TestEngine } from '../support.ts'

let db: TestEngine
beforeAll(() => {
  db = new TestEngine()
  db.execute(
    ...setUpShapes(100_000),
    'ALTER TABLE comments ADD deleted DEFAULT 0; CREATE INDEX by_deleted ON comments (deleted)',
  )
})

/** The budget is too small to scan any large table. */
function within(sql: string, { caller = CALLER, on = db } = {}) {
  const [result] = on.apply([sql], { caller, mode: 'request', countsWork: true, stepsMax: 300_000 })
  on.execute(UNDO_INSERT)
  return result.message ?? result.values?.length ?? result.rowsAffected
}

const scansIn = async (engine) => {
  const query = async (statements, options) => ({ results: engine.read(statements, options) })
  return (await checkRules({ query }, CALLER)).flatMap(({ scans = [] }) => scans)
}

test.each(
  Object.entries({
    ...SHAPES,
    'nested EXISTS': `EXISTS (SELECT 1 FROM tasks t WHERE t.id = task AND
    EXISTS (SELECT 1 FROM members m WHERE m.team = t.team AND person = caller()))`,
    join: 'EXISTS (SELECT 1 FROM tasks t JOIN members m USING (team) WHERE t.id = task AND person = caller())',
    'OR in EXISTS':
      'EXISTS (SELECT 1 FROM members m WHERE person = caller() AND (m.team < 0 OR m.team = comments.team))',
    'soft delete': `deleted = 0 AND ${SHAPES['team IN']}`,
    'claim AND': "(claim('role') = 'clerk' AND text <> '') OR owner = caller()",
  }),
)('rule plans - %s does not read the rows of other tenants', async (shape, allow) => {
  db.execute(rulesOf(allow))
  expect(Object.values(OPERATIONS).map((sql) => within(sql))).toEqual([200, 1, 200, 200])
  expect(within('SELECT id FROM comments WHERE deleted = 0')).toBe(200)
  expect(await scansIn(db)).toHaveLength(shape === 'claim AND' ? 1 : 0)
})

test.each(['claim OR owner', 'admins OR team'])(
  "rule plans - under %s, an administrator's own conditions keep their indexes",
  (shape) => {
    db.execute(rulesOf(SHAPES[shape]))
    const as = { caller: { id: 'boss', claims: { role: 'admin' } } }
    expect(within('SELECT id FROM comments ORDER BY id DESC LIMIT 20', as)).toBe(20)
    expect(within("UPDATE comments SET text = '' WHERE task BETWEEN 1 AND 30", as)).toBe(30)
    for (const where of [
      'id IN (SELECT id FROM comments ORDER BY id LIMIT 1)',
      'id = (SELECT max(id) FROM comments)',
      '(task, id) IN (VALUES (1, 1))',
    ])
      for (const verb of ['SELECT * FROM comments', "UPDATE comments SET text = ''"])
        expect(within(`${verb} WHERE ${where}`, as), verb + where).toBe(1)
    expect(
      within("UPDATE comments SET text = '' WHERE id IN (SELECT value FROM json_each('[1,2]'))", as),
    ).toBe(2)
    expect(within('SELECT count(*) FROM comments', as)).toBe('query timeout')
  },
)

test.each([
  'EXISTS (SELECT 1 FROM tasks t WHERE t.id = task AND t.team >= 0)',
  "EXISTS (SELECT 1 FROM tasks t WHERE t.id = task AND json(iif(t.team, 'malformed', '1')) <> caller())",
  "EXISTS (SELECT 1 FROM tasks t WHERE t.id = task AND (t.team = claim('team') OR claim('role') = 'member'))",
  "(claim('role') = 'member' AND text NOTNULL) OR owner = caller()",
  'EXISTS (SELECT 1 FROM json_each WHERE json = comments.task AND value <> caller())',
])('rule plans - a first page reads only its own rows under %s', (allow) => {
  db.execute(rulesOf(allow))
  expect(within('SELECT id FROM comments ORDER BY id LIMIT 20')).toBe(20)
})

test("rule plans - testing a row does not read the team's other tasks", () => {
  const on = new TestEngine()
  on.execute(...setUpShapes(10, 50_000), rulesOf(SHAPES['nested IN']))
  const statements = [
    OPERATIONS.insert,
    OPERATIONS.lookup,
    "UPDATE comments SET text = 'a' WHERE task = 7 RETURNING id",
    "INSERT INTO comments (id, task) VALUES (7, 7) ON CONFLICT DO UPDATE SET text = 'b'",
  ]
  expect(statements.map((sql) => within(sql, { on }))).toEqual([200, 1, 1, 1])
})

test('rules check - names the missing indexes, and is silent once they exist', async () => {
  const on = new TestEngine()
  on.execute(
    ...setUpShapes(10).filter((sql) => !sql.startsWith('CREATE INDEX')),
    rulesOf(`claim('role') = 'admin' OR ${SHAPES['nested IN']}`),
  )
  const scans = await scansIn(on)
  expect(scans).toContain(
    'the rule for read on comments scans all rows of tasks. Missing: CREATE INDEX "tasks_by_team" ON "tasks" ("team");',
  )
  on.execute(...scans.map((text) => text.split('Missing: ')[1]))
  expect(await scansIn(on)).toEqual([])
  on.execute(rulesOf("text = '' AND task = 0 AND owner = caller()"))
  expect(await scansIn(on)).toEqual([expect.stringMatching(/Missing: [^;]*\("owner"\);$/)])
  on.execute(rulesOf('lower(owner) = caller()'))
  expect(await scansIn(on)).toEqual([expect.stringContaining('scans all rows of comments. Compare')])
  expect(within("SELECT debros_rule_scans('tasks', 'read', 'team = 1')", { on })).toMatch(
    /unrestricted callers/,
  )
})
