import type { RefusedWrite } from 'debros/client'
import { Check, CloudOff, type LucideIcon, RefreshCw, TriangleAlert } from 'lucide-react'
import { useEffect } from 'react'
import type { Data } from '../data.ts'
import { explain } from '../errors.ts'
import { STATUS_NAMES, type Task } from '../schema.ts'
import { getAccessToken, resumedAt } from '../session.ts'
import { type Intent, intentOf } from '../writes.ts'
import { Notice, Notices } from './notice.tsx'

export function Status({ data }: { data: Data }) {
  const [Icon, label] = stateOf(data.status)
  return (
    <span role="status" className={label === 'Synced' ? 'status synced' : 'status'}>
      <Icon />
      {label}
      {data.status.waiting > 0 && ` · ${data.status.waiting} pending`}
    </span>
  )
}

function stateOf({ isConnected, waiting, refused, problem }: Data['status']): [LucideIcon, string] {
  if (!navigator.onLine || (!isConnected && problem)) return [CloudOff, 'Offline']
  if (waiting > 0 || !isConnected) return [RefreshCw, 'Syncing']
  return refused > 0 ? [TriangleAlert, `${refused} to review`] : [Check, 'Synced']
}

/** A write can be rejected long after it was made, for example if its author has been removed from the team. */
export function Problems({ data }: { data: Data }) {
  const { problem, closedTables } = data.status
  const isTemporary = problem?.retryable || problem?.code === 'AUTH_REQUIRED' // no token can be fetched offline
  const error =
    data.teams.error ?? data.members.error ?? data.tasks.error ?? (isTemporary ? undefined : problem)
  const message = closedTables ? 'This version of the app cannot sync. Reload it.' : error && explain(error)
  // If the session outlives a rejection, that had another reason, and only the user may retry the write.
  const ids = JSON.stringify(data.refused.map(({ id }) => id))
  useEffect(() => {
    if (ids === '[]') return
    getAccessToken().then((token) => token && localStorage.setItem('rejected', ids), console.error)
  }, [ids])
  const notices = data.refused.map((write) => <Rejected key={write.id} data={data} write={write} />)
  if (message)
    notices.unshift(
      <Notice key="problem" isError>
        {message}
      </Notice>,
    )
  return <Notices>{notices}</Notices>
}

/** The writes that were retried automatically. A retry has a new id, but the same intent. */
const retried = new Set<string>()
const leftToUser: string[] = JSON.parse(localStorage.getItem('rejected') ?? '[]')
/** Later, a retry would come as a surprise. */
const RETRY_MS = 60_000

function Rejected({ data, write }: { data: Data; write: RefusedWrite }) {
  const intent = intentOf(write)
  const isUnknown = write.outcome.kind === 'unknown' // a retry could apply it twice
  const obstacle = isUnknown ? 'The server has no record of it. Check the board.' : obstacleTo(intent, data)
  // Signing in again saves what the ended session could not. If the retry fails, the notice stays.
  useEffect(() => {
    const key = JSON.stringify(intent)
    const isOfEndedSession = (intent.madeAt ?? 0) < resumedAt && !leftToUser.includes(write.id)
    if (obstacle || !isOfEndedSession || retried.has(key) || Date.now() > resumedAt + RETRY_MS) return
    retried.add(key)
    data.replica.retry(write.id).catch(console.error)
  })
  const actions = (
    <>
      {!obstacle && (
        <button type="button" onClick={() => data.replica.retry(write.id)}>
          Retry
        </button>
      )}
      <button type="button" onClick={() => data.replica.dismiss([write.id])}>
        Dismiss
      </button>
    </>
  )
  return (
    <Notice isError actions={actions}>
      <b>{isUnknown ? 'May not have been saved' : 'Not saved'}:</b> {intent.what}
      <small>
        {obstacle ?? 'The server rejected it. You may have been signed out, or somebody was faster.'}
      </small>
    </Notice>
  )
}

/** Why the write cannot succeed now. The cluster knows only that a rule or a guard has failed. */
function obstacleTo({ team, seen }: Intent, data: Data): string | undefined {
  if (team && !data.teams.rows.some(({ id }) => id === team)) return 'You have lost access to this team.'
  if (!seen) return undefined
  const task = data.tasks.rows.find(({ id }) => id === seen.id)
  if (!task) return 'The task is no longer on the board.'
  const isSame = Object.entries(seen).every(([column, value]) => task[column as keyof Task] === value)
  if (isSame) return undefined
  return `The task was changed meanwhile. It is now “${task.title}”, in ${STATUS_NAMES[task.status]}.`
}
