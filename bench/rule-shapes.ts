/** Eight common rules on one schema, for the benchmark and for the test of their budgets. The caller sees 200 comments. */
export const CALLER = { id: 'me', claims: { role: 'member' } }
export const OWN_ROWS = 200

const MY_TEAMS = 'SELECT team FROM members WHERE person = caller()'

export const SHAPES: Readonly<Record<string, string>> = {
  owner: 'owner = caller()',
  'team IN': `team IN (${MY_TEAMS})`,
  'team EXISTS': 'EXISTS (SELECT 1 FROM members m WHERE m.team = comments.team AND m.person = caller())',
  'caller IN': 'caller() IN (SELECT person FROM members m WHERE m.team = comments.team)',
  'claim OR owner': "claim('role') = 'admin' OR owner = caller()",
  'admins OR team': `EXISTS (SELECT 1 FROM admins WHERE person = caller()) OR team IN (${MY_TEAMS})`,
  'owner OR shares':
    'owner = caller() OR EXISTS (SELECT 1 FROM shares WHERE comment = comments.id AND person = caller())',
  'nested IN': `task IN (SELECT id FROM tasks WHERE team IN (${MY_TEAMS}))`,
}

const numbers = (from: number, count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT ${from} UNION ALL SELECT i + 1 FROM n LIMIT ${count})`

export const OPERATIONS = {
  list: 'SELECT id, text FROM comments ORDER BY id DESC',
  lookup: 'SELECT text FROM comments WHERE id = 7',
  insert: `${numbers(1, OWN_ROWS)} INSERT INTO comments (id, owner, team, task, text) SELECT -i, 'me', 0, i, 'new' FROM n`,
  update: "UPDATE comments SET text = 'edited'",
} as const
export const UNDO_INSERT = 'DELETE FROM comments WHERE id < 0'

/** `others`: the comments, tasks and shares of other tenants. `tasks`: those of the caller's team. */
export function setUpShapes(others: number, tasks = OWN_ROWS): string[] {
  const foreign = numbers(1_000_000, others)
  return [
    'CREATE TABLE comments (id INTEGER PRIMARY KEY, owner TEXT, team INTEGER, task INTEGER, text TEXT)',
    'CREATE TABLE tasks (id INTEGER PRIMARY KEY, team INTEGER)',
    'CREATE TABLE members (person TEXT, team INTEGER, PRIMARY KEY (person, team))',
    'CREATE TABLE shares (person TEXT, comment INTEGER, PRIMARY KEY (person, comment))',
    'CREATE TABLE admins (person TEXT PRIMARY KEY)',
    `${numbers(1, OWN_ROWS)} INSERT INTO comments SELECT i, 'me', 0, i, '' FROM n`,
    `${numbers(1, tasks)} INSERT INTO tasks SELECT i, 0 FROM n`,
    `${foreign} INSERT INTO comments SELECT i, 'u' || (i / 20), i / 200, i, '' FROM n`,
    `${foreign} INSERT INTO tasks SELECT i, i / 200 FROM n`,
    'INSERT INTO members SELECT DISTINCT owner, team FROM comments',
    'INSERT INTO shares SELECT owner, id FROM comments',
    "INSERT INTO admins VALUES ('boss')",
    ...['owner', 'team', 'task'].map(
      (column) => `CREATE INDEX comments_by_${column} ON comments (${column})`,
    ),
    'CREATE INDEX tasks_by_team ON tasks (team)',
  ]
}

export function rulesOf(allow: string): string {
  const rules = ['read', 'insert', 'update'].map(
    (action) => `('comments', '${action}', '${allow.replaceAll("'", "''")}')`,
  )
  return `REPLACE INTO debros_rules VALUES ${rules.join()}`
}
