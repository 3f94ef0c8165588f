/** Reads and writes go to a local replica, which syncs whenever it is online. */
import { type LocalReplica, newClient, type RefusedWrite } from 'debros/client'
import { columnsOrNull, drizzle } from 'debros/drizzle'
import { useFile, useLive, useReplica, useSyncStatus } from 'debros/react'
import { getTableColumns } from 'drizzle-orm'
import { useEffect, useState } from 'react'
import { namespace } from '../debros.json'
import { members, tasks, teams } from './schema.ts'
import { getAccessToken, type User } from './session.ts'
import { writesOf } from './writes.ts'

export type Data = ReturnType<typeof useData>
const SESSION_CHECK_MS = 15_000
const client = newClient({ appName: namespace, url: location.origin, getAccessToken })
const { photo, ...synced } = getTableColumns(tasks) // photos are fetched when shown, and then cached
const tables = ['teams', 'members', { name: 'tasks', omit: [photo.name] }]

export const useLocal = (user: User) => useReplica(client, { tables, owner: user.id })
export const removeLocal = (user: User) => client.removeReplica({ tables, owner: user.id })
export const usePhoto = ({ replica }: Data, key: string) =>
  useFile(replica, { table: 'tasks', column: photo.name, key })

export function useData(replica: LocalReplica, user: User) {
  const db = drizzle(replica)
  const status = useSyncStatus(replica)
  const [refused, setRefused] = useState<readonly RefusedWrite[]>([])
  useEffect(() => void replica.refused().then(setRefused, console.error), [replica, status])
  const live = {
    teams: useLive(db.select().from(columnsOrNull(teams)).orderBy(teams.name)),
    members: useLive(db.select().from(columnsOrNull(members)).orderBy(members.email)),
    tasks: useLive(db.select().from(columnsOrNull(tasks, synced)).orderBy(tasks.created)),
  }
  // When a session ends, the rules hide all rows. Only Better Auth can tell that from having no teams.
  const isEmpty = !live.teams.isLoading && live.teams.rows.length === 0
  useEffect(() => {
    if (!isEmpty) return
    const check = () => getAccessToken().catch(console.error)
    check()
    const timer = setInterval(check, SESSION_CHECK_MS)
    return () => clearInterval(timer)
  }, [isEmpty])
  return { replica, status, refused, ...live, ...writesOf(replica, client, user) }
}
