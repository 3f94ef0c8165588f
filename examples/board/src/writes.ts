/**
 * A write may reach the cluster days after it was made. So its WHERE names the values that the user saw: if a teammate
 * has changed them, it changes no row, and the cluster rejects it. See node_modules/debros/docs/recipes.md.
 */
import { type LocalReplica, MUST_HAVE_CHANGED, type NetworkClient, type RefusedWrite } from 'debros/client'
import { drizzle } from 'debros/drizzle'
import { and, eq, inArray, sql } from 'drizzle-orm'
import type { BatchItem } from 'drizzle-orm/batch'
import { UserError } from './errors.ts'
import { members, STATUS_NAMES, type Status, type Task, type Team, tasks, teams } from './schema.ts'
import type { User } from './session.ts'

/** Describes a write in case it is rejected, when its rows may have left the device. `seen` is the task as it was. */
export type Intent = { what: string; team?: string; seen?: Partial<Task>; madeAt?: number }

type Query = BatchItem<'sqlite'>

export function intentOf({ statements: [first] }: RefusedWrite): Intent {
  return first?.sql === 'SELECT ?' ? JSON.parse(String(first.positional[0])) : { what: 'Earlier changes' }
}

export function writesOf(replica: LocalReplica, client: NetworkClient, { id: person, email }: User) {
  const db = drizzle(replica)
  const member = (team: string, email: string) => and(eq(members.team, team), eq(members.email, email))
  const join = (team: string) => db.update(members).set({ person }).where(member(team, email))

  async function write(intent: Intent, first: Query, ...rest: Query[]): Promise<void> {
    await db.batch([
      db.run(sql`SELECT ${JSON.stringify({ ...intent, madeAt: Date.now() })}`),
      first,
      // If the guard already finds no row on this device, the write must not be queued, or it could still apply later.
      db.run(sql.raw(MUST_HAVE_CHANGED)),
      ...rest,
    ])
  }

  return {
    addTeam: (id: string, name: string) =>
      write(
        { what: `Create the team “${name}”` },
        db.insert(teams).values({ id, name, owner: person }),
        db.insert(members).values({ team: id, email, person }),
      ),
    renameTeam(team: Team, name: string) {
      const asSeen = and(eq(teams.id, team.id), inArray(teams.name, [team.name, name]))
      const what = `Rename “${team.name}” to “${name}”`
      return write({ what, team: team.id }, db.update(teams).set({ name }).where(asSeen))
    },
    /** Goes straight to the cluster: sent later, it would delete work that the owner has never seen. */
    async removeTeam({ id }: Team, taskCount: number) {
      if (!replica.status.isConnected || replica.status.waiting > 0)
        throw new UserError('You can delete a team only while the board is online and synced.')
      const remove =
        'DELETE FROM teams WHERE id = ?1 AND (SELECT count(*) FROM tasks WHERE team = ?1) = ?2 RETURNING id'
      const { values } = await client
        .database()
        .query(remove, [id, taskCount], { timeoutMs: 5_000 })
        .catch(() => {
          throw new UserError('The server did not confirm, so the team may or may not be deleted.')
        })
      if (values.length === 0)
        throw new UserError('Not deleted: the team has just changed. Have a look first.')
    },

    invite: ({ id, name }: Team, email: string) =>
      write(
        { what: `Invite ${email} to “${name}”`, team: id },
        db.insert(members).values({ team: id, email }),
      ),
    accept: ({ id, name }: Team) => write({ what: `Join “${name}”`, team: id }, join(id)),
    // Deleting a row that the rules now hide is no conflict, but updating it is. So each DELETE follows an UPDATE.
    leave: ({ id, name }: Team) =>
      write({ what: `Leave “${name}”`, team: id }, join(id), db.delete(members).where(member(id, email))),
    removeMember: ({ id, name }: Team, email: string) =>
      write(
        { what: `Remove ${email} from “${name}”`, team: id },
        db.update(teams).set({ owner: person }).where(eq(teams.id, id)),
        db.delete(members).where(member(id, email)),
      ),

    addTask(task: Pick<Task, 'team' | 'title' | 'status'>, photo?: Uint8Array) {
      const row = { ...task, id: crypto.randomUUID(), author: email, created: new Date() }
      const insert = db.insert(tasks).values({ ...row, photo, hasPhoto: !!photo })
      return write({ what: `Add “${task.title}”`, team: task.team }, insert)
    },
    // An update guards only its own column, so one user's rename and another's move both apply.
    renameTask({ id, team, title }: Task, to: string) {
      const asSeen = and(eq(tasks.id, id), inArray(tasks.title, [title, to]))
      const intent = { what: `Rename “${title}” to “${to}”`, team, seen: { id, title } }
      return write(intent, db.update(tasks).set({ title: to }).where(asSeen))
    },
    moveTask({ id, team, title, status }: Task, to: Status) {
      const asSeen = and(eq(tasks.id, id), inArray(tasks.status, [status, to]))
      const intent = { what: `Move “${title}” to ${STATUS_NAMES[to]}`, team, seen: { id, status } }
      return write(intent, db.update(tasks).set({ status: to }).where(asSeen))
    },
    removePhoto: ({ id, team, title }: Task) =>
      write(
        { what: `Remove the photo of “${title}”`, team, seen: { id } },
        db.update(tasks).set({ photo: null, hasPhoto: false }).where(eq(tasks.id, id)),
      ),
    removeTask({ id, team, title, status }: Task) {
      const asSeen = and(eq(tasks.id, id), eq(tasks.title, title), eq(tasks.status, status))
      return write(
        { what: `Delete “${title}”`, team, seen: { id, title, status } },
        db.update(tasks).set({ title }).where(asSeen),
        db.delete(tasks).where(asSeen),
      )
    },
  }
}
