/** `debros/react`: hooks for local replicas, live queries and files (docs/drizzle-react.md). */
import { useEffect, useRef } from 'react'
import {
  type FileRef,
  type RowFile,
  type RowValues,
  type StatementInput,
  type StatementParameters,
  statementOf,
} from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import {
  type DrizzleRow,
  type DrizzleSelect,
  type LivePlan,
  type LiveSource,
  livePlanOf,
  liveResults,
} from '../live-rows.ts'
import type { NetworkClient } from '../network-client.ts'
import type { LocalReplica } from '../replica/local-replica.ts'
import type { ReplicaOptions } from '../replica/open-replica.ts'
import type { ReplicaStatus } from '../replica/replica-status.ts'
import { useTask } from './subscription.ts'

/** A hook argument that may be missing. Hooks cannot be called conditionally, so they stay idle until it is present. */
type Maybe<T> = T | undefined | null

export interface UseReplicaResult {
  readonly replica?: LocalReplica
  readonly error?: Error
}

export interface UseLiveResult<Row> {
  /** The query's current rows. Empty while loading, and after an error. */
  readonly rows: readonly Row[]
  readonly isLoading: boolean
  readonly error?: Error
}

export interface UseFileResult {
  /** The file's URL. Missing if there is no such row, or its value is NULL. */
  readonly url?: string
  readonly isLoading: boolean
  readonly error?: Error
}

const NOT_OPEN: ReplicaStatus = { isReady: false, isConnected: false, waiting: 0, refused: 0 }

/** Replicas that are still closing. Reopening one with different tables would fail until it has closed. */
const closing = new Set<Promise<unknown>>()

/** Keeps a local replica open while the component is mounted. The options are compared by content. */
export function useReplica(
  client: Maybe<Pick<NetworkClient, 'replica'>>,
  options: Maybe<Omit<ReplicaOptions, 'signal'>>,
): UseReplicaResult {
  const latest = useRef(options)
  useEffect(() => {
    latest.current = options
  })
  return useTask<UseReplicaResult>(client, options, {
    initial: {},
    failed: (error) => ({ error }),
    async run(emit, signal) {
      if (!client || !options) return
      await Promise.all(closing)
      const closed = Promise.withResolvers<void>()
      const onAbort = () => closing.add(closed.promise)
      const onStatus = (status: ReplicaStatus) => signal.aborted || latest.current?.onStatus?.(status)
      signal.addEventListener('abort', onAbort)
      let replica: LocalReplica | undefined
      try {
        replica = await client.replica({ ...options, onStatus, signal })
        emit({ replica })
        for await (const _ of replica.statusChanges({ signal })); // rejects with the reason, such as a logout
        throw new DebrosError('REPLICA_CLOSED', 'the local replica was closed')
      } finally {
        if (replica) emit({})
        await replica?.close().catch(console.error)
        signal.removeEventListener('abort', onAbort)
        closing.delete(closed.promise)
        closed.resolve()
      }
    },
  })
}

/**
 * The current rows of a Drizzle query. The query may be rebuilt on each render, because it is compared by SQL and
 * parameters.
 */
export function useLive<Result>(query: Maybe<DrizzleSelect<Result>>): UseLiveResult<DrizzleRow<Result>>
/** The current rows of a statement, on `client.database()` or a local replica. */
export function useLive<Row = RowValues>(
  source: Maybe<LiveSource>,
  statement: Maybe<StatementInput>,
  parameters?: StatementParameters,
): UseLiveResult<Row>
export function useLive(
  from: Maybe<DrizzleSelect<unknown> | LiveSource>,
  statement?: Maybe<StatementInput>,
  parameters?: StatementParameters,
): UseLiveResult<unknown> {
  let plan: LivePlan | undefined
  if (from && !('live' in from)) plan = livePlanOf(from)
  else if (from && statement) plan = { source: from, statement: statementOf(statement, parameters) }
  return useTask<UseLiveResult<unknown>>(plan?.source, [plan?.statement, plan?.shape], {
    initial: { rows: [], isLoading: true },
    failed: (error) => ({ rows: [], isLoading: false, error }),
    async run(emit, signal) {
      if (plan === undefined) return
      for await (const rows of liveResults(plan, signal)) emit({ rows, isLoading: false })
      throw new DebrosError('CLIENT_DISCONNECTED', 'the client has disconnected or logged out')
    },
  })
}

/** The replica's sync status. While no replica is open, `isReady` and `isConnected` are false. */
export function useSyncStatus(replica: Maybe<LocalReplica>): ReplicaStatus {
  return useTask(replica, undefined, {
    initial: replica?.status ?? NOT_OPEN,
    failed: () => NOT_OPEN,
    async run(emit, signal) {
      for await (const status of replica?.statusChanges({ signal }) ?? []) emit(status)
      emit(NOT_OPEN)
    },
  })
}

/** An object URL for a BLOB, revoked on unmount. The file is read once; change `version` to read it again. */
export function useFile(
  source: Maybe<Pick<LocalReplica, 'file'> & { userLeft?(signal: AbortSignal): AbortSignal }>,
  ref: Maybe<FileRef & { readonly version?: unknown }>,
): UseFileResult {
  return useTask<UseFileResult>(source, ref, {
    initial: { isLoading: Boolean(ref) },
    failed: (error) => ({ isLoading: false, error }),
    async run(emit, signal) {
      if (!source || !ref) return
      const done = new AbortController()
      const left = source.userLeft?.(AbortSignal.any([signal, done.signal])) ?? signal
      let file: RowFile | undefined
      try {
        file = await source.file({ table: ref.table, column: ref.column, key: ref.key }, { signal })
        left.throwIfAborted()
        emit({ url: file?.url, isLoading: false })
        await new Promise((_, reject) => left.addEventListener('abort', () => reject(left.reason)))
      } finally {
        done.abort()
        file?.revoke()
      }
    },
  })
}
