/** Reads and writes go to a local replica, which syncs whenever it is online. */
import { type LocalReplica, newClient, type RefusedWrite } from 'debros/client'
import { columnsOrNull, drizzle } from 'debros/drizzle'
import { useFile, useLive, useReplica, useSyncStatus } from 'debros/react'
import { and, eq, getTableColumns } from 'drizzle-orm'
import { useEffect, useState } from 'react'
import { namespace } from '../debros.json'
import { members, tasks, teams } from './schema.ts'
import { getAccessToken, type User } from './session.ts'

export type Data = ReturnType<typeof useData>
export type Task = typeof tasks.$inferInsert
const client = newClient({ appName: namespace, url: location.origin, getAccessToken })
const { photo, ...synced } = getTableColumns(tasks) // photos are fetched when shown, and then cached
const tables = ['teams', 'members', { name: 'tasks', omit: [photo.name] }]

export const useLocal = (user: User) => useReplica(client, { tables, owner: user.id })
export const usePhoto = ({ replica }: Data, key: string) =>
  useFile(replica, { table: 'tasks', column: photo.name, key })

export function useData(replica: LocalReplica, { id: person, email }: User) {
  const db = drizzle(replica)
  const status = useSyncStatus(replica)
  const [refused, setRefused] = useState<readonly RefusedWrite[]>([])
  useEffect(() => void replica.refused().then(setRefused, console.error), [replica, status])
  // The cluster forgets the writes of a deleted account. Asking for a token reveals that the session has ended.
  const hasUnknown = refused.some(({ outcome }) => outcome.kind === 'unknown')
  useEffect(() => void (hasUnknown && getAccessToken().catch(console.error)), [hasUnknown])
  const member = (team: string, email: string) => and(eq(members.team, team), eq(members.email, email))
  return {
    replica,
    status,
    refused,
    teams: useLive(db.select().from(columnsOrNull(teams)).orderBy(teams.name)),
    members: useLive(db.select().from(columnsOrNull(members)).orderBy(members.email)),
    tasks: useLive(db.select().from(columnsOrNull(tasks, synced)).orderBy(tasks.created)),
    addTeam: (id: string, name: string) =>
      db.batch([
        db.insert(teams).values({ id, name, owner: person }),
        db.insert(members).values({ team: id, email, person }),
      ]),
    invite: (team: string, email: string) => db.insert(members).values({ team, email: email.toLowerCase() }),
    accept: (team: string) => db.update(members).set({ person }).where(member(team, email)),
    removeMember: (team: string, email: string) => db.delete(members).where(member(team, email)),
    addTask: (task: Omit<Task, 'id' | 'author' | 'created'>) =>
      db.insert(tasks).values({ ...task, id: crypto.randomUUID(), author: email, created: new Date() }),
    updateTask: (id: string, change: Partial<Task>) => db.update(tasks).set(change).where(eq(tasks.id, id)),
    removeTask: (id: string) => db.delete(tasks).where(eq(tasks.id, id)),
  }
}
