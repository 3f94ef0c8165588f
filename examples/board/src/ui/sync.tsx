import type { RefusedWrite } from 'debros/client'
import { Check, CloudOff, RefreshCw } from 'lucide-react'
import { useState } from 'react'
import { namespace } from '../../debros.json'
import type { Data } from '../data.ts'

export function Status({ data }: { data: Data }) {
  const { isConnected, waiting, problem } = data.status
  // Without a problem, the replica is only catching up.
  const isOffline = !isConnected && (problem !== undefined || !navigator.onLine)
  const [Icon, label] = isOffline
    ? [CloudOff, 'Offline']
    : waiting > 0 || !isConnected
      ? [RefreshCw, 'Syncing']
      : [Check, 'Synced']
  return (
    <span role="status" className={`status ${label.toLowerCase()}`} title={problem?.message}>
      <Icon />
      {label}
      {waiting > 0 && ` · ${waiting} pending`}
    </span>
  )
}

/** A write can be rejected long after it was made, for example if its author has been removed from the team. */
export function Problems({ data }: { data: Data }) {
  const { problem, closedTables } = data.status
  const isTemporary = problem?.retryable || problem?.code === 'AUTH_REQUIRED' // no token can be fetched offline
  const error =
    data.teams.error ?? data.members.error ?? data.tasks.error ?? (isTemporary ? undefined : problem)
  const message = closedTables?.[0]?.reason ?? error?.message
  return (
    <>
      {message && (
        <p className="notice error" role="alert">
          {message}
        </p>
      )}
      {data.refused.map((write) => (
        <Rejected key={write.id} data={data} write={write} />
      ))}
    </>
  )
}

function Rejected({ data, write }: { data: Data; write: RefusedWrite }) {
  const [error, setError] = useState<Error>()
  const isRejected = write.outcome.kind === 'refused' // otherwise, a retry could apply it twice
  return (
    <div className="notice error" role="alert">
      <p>
        <b>{isRejected ? 'Not saved' : 'May not have been saved'}:</b> {describe(write)}
        <small>{(error ?? write.outcome).message}</small>
      </p>
      {isRejected && (
        <button type="button" onClick={() => data.replica.retry(write.id).catch(setError)}>
          Retry
        </button>
      )}
      <button type="button" onClick={() => data.replica.dismiss([write.id]).catch(setError)}>
        Dismiss
      </button>
    </div>
  )
}

/** The first string that is not an id is what the user typed. */
function describe({ statements, timeMs }: RefusedWrite): string {
  const text = statements[0].positional.find(
    (value) =>
      typeof value === 'string' && !value.startsWith(`${namespace}:`) && !/^[\da-f-]{36}$/.test(value),
  )
  return text ? `“${text}”` : `your change of ${new Date(timeMs).toLocaleString()}`
}
