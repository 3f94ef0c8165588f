export const USERS = 2_000
export const TASKS = 100_000
const TEAMS = 200

export function tablesOf(table, integer, text) {
  const id = () => integer().primaryKey()
  return {
    users: table('users', { id: id(), team: integer(), name: text(), email: text() }),
    teams: table('teams', { id: id(), name: text(), edits: integer() }),
    tasks: table('tasks', { id: id(), team: integer(), owner: integer(), title: text(), done: integer() }),
    comments: table('comments', { id: id(), team: integer(), body: text() }),
    events: table('events', { body: text() }),
  }
}

const fill = (table, count, values) =>
  `INSERT INTO ${table} WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})
   SELECT i, ${values} FROM n`

/** In both dialects. */
export const SETUP = [
  'CREATE TABLE users (id INTEGER PRIMARY KEY, team INTEGER, name TEXT, email TEXT)',
  'CREATE TABLE teams (id INTEGER PRIMARY KEY, name TEXT, edits INTEGER)',
  'CREATE TABLE tasks (id INTEGER PRIMARY KEY, team INTEGER, owner INTEGER, title TEXT, done INTEGER)',
  'CREATE TABLE comments (id INTEGER PRIMARY KEY, team INTEGER, body TEXT)',
  'CREATE TABLE events (body TEXT)',
  'CREATE TABLE orders (id TEXT PRIMARY KEY, buyer INTEGER NOT NULL)',
  'CREATE TABLE items (id TEXT PRIMARY KEY, order_id TEXT NOT NULL REFERENCES orders, name TEXT NOT NULL)',
  'CREATE INDEX items_by_order ON items (order_id)',
  fill('users', USERS, `i % ${TEAMS} + 1, 'User ' || i, 'user' || i || '@example.org'`),
  fill('teams', TEAMS, `'Team ' || i, 0`),
  fill('tasks', TASKS, `i % ${TEAMS} + 1, i % ${USERS} + 1, 'Prepare the report number ' || i, i % 7 % 2`),
  fill('comments', TASKS, `i % ${TEAMS} + 1, 'This looks good to me, says comment ' || i`),
  'CREATE INDEX tasks_by_team ON tasks (team, id)',
  'CREATE INDEX tasks_by_owner ON tasks (owner, done)',
  'CREATE INDEX comments_by_team ON comments (team, id)',
  'ANALYZE',
]
