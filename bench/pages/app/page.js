/** What the app does. The benchmark copies one of db/*.js to db/index.js. */
import { and, count, desc, eq, sql } from 'drizzle-orm'
import { db, tables } from './db/index.js'
import { TASKS, USERS } from './db/tables.js'

const { users, teams, tasks, comments, events } = tables
const pick = (count) => 1 + Math.floor(Math.random() * count)

const QUERIES = {
  user: (id) => db.select().from(users).where(eq(users.id, id)),
  team: (id) => db.select().from(teams).where(eq(teams.id, id)),
  tasks: (team) =>
    db
      .select({ id: tasks.id, title: tasks.title, done: tasks.done, owner: users.name })
      .from(tasks)
      .innerJoin(users, eq(users.id, tasks.owner))
      .where(eq(tasks.team, team))
      .orderBy(desc(tasks.id))
      .limit(20),
  open: (owner) =>
    db
      .select({ count: count() })
      .from(tasks)
      .where(and(eq(tasks.owner, owner), eq(tasks.done, 0))),
  comments: (team) =>
    db.select().from(comments).where(eq(comments.team, team)).orderBy(desc(comments.id)).limit(5),
}

export const PREPARED = Object.fromEntries(
  Object.entries(QUERIES).map(([name, query]) => {
    const prepared = query(sql.placeholder('id')).prepare(name)
    return [name, (id) => prepared.execute({ id })]
  }),
)

export async function load(queries = QUERIES) {
  const [user] = await queries.user(pick(USERS))
  const [team] = await queries.team(user.team)
  const list = await queries.tasks(team.id)
  const [open] = await queries.open(user.id)
  const latest = await queries.comments(team.id)
  if (list.length !== 20 || latest.length !== 5 || !(open.count >= 0)) throw new Error('wrong results')
  return { user, team, list, open: open.count, latest }
}

/** Reads a task, toggles it, and counts the edit. */
export function toggle(among = TASKS) {
  return db.transaction(async (tx) => {
    const [task] = await tx
      .select()
      .from(tasks)
      .where(eq(tasks.id, pick(among)))
    await tx
      .update(tasks)
      .set({ done: 1 - task.done })
      .where(eq(tasks.id, task.id))
    await tx
      .update(teams)
      .set({ edits: sql`${teams.edits} + 1` })
      .where(eq(teams.id, task.team))
  })
}

export async function note() {
  await db.insert(events).values({ body: 'Somebody has looked at a page' })
}
