/** The app of the scenario `app`: its tables, its requests and their results. Every value follows from a row's id. */

/** Each client works for one team. */
export const TEAMS = 32
const USERS = 63 * TEAMS
const TASKS_PER_USER = 50
const TASKS = USERS * TASKS_PER_USER
/** A page of a list. The first tasks have this many comments each. */
const PAGE = 20
const DISCUSSED = 152 * TEAMS
const TEXT = 'The quick brown fox jumps over the lazy dog, and then takes a long nap in the sun.'

export type Value = string | number
export type Statement = readonly [sql: string, ...values: Value[]]

/** A read and its rows, or statements that each change one row, in one transaction. */
export type AppRequest =
  | { readonly read: Statement; readonly rows: () => Value[][]; readonly lastText?: string }
  | { readonly write: readonly Statement[] }

/** Ids start at 0, and a row belongs to the team `id % TEAMS`. @param teams The callers' ids */
export function appSchema(teams: readonly string[]): Statement[] {
  const fill = (table: string, count: number, values: string): Statement => [
    `WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT ${count})
     INSERT INTO ${table} SELECT i, ? ->> (i % ${TEAMS}), ${values} FROM n`,
    JSON.stringify(teams),
  ]
  return [
    ['CREATE TABLE users (id INTEGER PRIMARY KEY, team TEXT, name TEXT, email TEXT)'],
    [
      `CREATE TABLE tasks (id INTEGER PRIMARY KEY, team TEXT, owner INTEGER, author INTEGER, state TEXT, title TEXT,
       body TEXT, activity INTEGER)`,
    ],
    ['CREATE TABLE comments (id INTEGER PRIMARY KEY, team TEXT, task INTEGER, author INTEGER, body TEXT)'],
    ['CREATE INDEX tasks_by_owner ON tasks (owner, state)'],
    ['CREATE INDEX comments_by_task ON comments (task)'],
    fill('users', USERS, "'User ' || i, 'user' || i || '@example.org'"),
    fill(
      'tasks',
      TASKS,
      `i % ${USERS}, (i + i / ${USERS} * ${TEAMS}) % ${USERS}, iif(i / ${USERS} % 2, 'done', 'open'),
       'Task ' || i || '.', '${TEXT}', 0`,
    ),
    fill('comments', DISCUSSED * PAGE, `i % ${DISCUSSED}, i % ${USERS}, 'Comment ' || i || '. Looks good.'`),
  ]
}

export const APP_RULES = `INSERT INTO debros_rules VALUES ${[
  ...['users', 'tasks', 'comments'].map((table) => `'${table}', 'read'`),
  "'tasks', 'update'",
  "'comments', 'insert'",
].map((rule) => `(${rule}, 'team = caller()')`)}`

const OPEN_TASKS = `SELECT t.id, t.title, t.state, u.name FROM tasks t JOIN users u ON u.id = t.author
WHERE t.owner = ? AND t.state = 'open' ORDER BY t.id DESC LIMIT ${PAGE}`
const COMMENTS = `SELECT c.id, c.body, u.name FROM comments c JOIN users u ON u.id = c.author
WHERE c.task = ? ORDER BY c.id LIMIT ${PAGE}`
const COUNT = "SELECT count(*) AS open FROM tasks WHERE owner = ? AND state = 'open'"
const TASK = 'SELECT id, owner, title, body FROM tasks WHERE id = ?'
const ADD_COMMENT = 'INSERT INTO comments (team, task, author, body) VALUES (?, ?, ?, ?)'
const TOUCH_TASK = 'UPDATE tasks SET activity = activity + 1 WHERE id = ?'

export interface Caller {
  readonly team: number
  readonly id: string
}

/** The request with this number. No write changes the result of a read, so every result can be checked. */
export function appRequest(number: number, { team, id }: Caller, withWrites: boolean): AppRequest {
  // A prime step spreads consecutive requests over the table.
  const among = (count: number): number => ((number * 7_919) % (count / TEAMS)) * TEAMS + team
  if (withWrites && number % 10 === 9) {
    const task = (Math.floor(number / 10) % (TASKS / TEAMS)) * TEAMS + team
    return {
      write: [
        [ADD_COMMENT, id, task, among(USERS), TEXT],
        [TOUCH_TASK, task],
      ],
    }
  }
  // Independent of the choice of the row, and of the writes.
  const kind = (Math.imul(number, 0x9e3779b1) >>> 0) / 2 ** 32
  if (kind < 0.25) return openTasks(among(USERS))
  if (kind < 0.5) return comments(among(DISCUSSED))
  if (kind < 0.7) return { read: [COUNT, among(USERS)], rows: () => [[TASKS_PER_USER / 2]] }
  const task = among(TASKS)
  return { read: [TASK, task], rows: () => [[task, task % USERS, `Task ${task}.`, TEXT]] }
}

function openTasks(owner: number): AppRequest {
  return list([OPEN_TASKS, owner], (i) => {
    const round = TASKS_PER_USER - 2 - 2 * i
    const id = round * USERS + owner
    return [id, `Task ${id}.`, 'open', `User ${(id + round * TEAMS) % USERS}`]
  })
}

function comments(task: number): AppRequest {
  return list([COMMENTS, task], (i) => {
    const id = i * DISCUSSED + task
    return [id, `Comment ${id}. Looks good.`, `User ${id % USERS}`]
  })
}

function list(read: Statement, rowAt: (i: number) => Value[]): AppRequest {
  const rows = (): Value[][] => Array.from({ length: PAGE }, (_, i) => rowAt(i))
  return { read, rows, lastText: String(rowAt(PAGE - 1)[1]) }
}
