/**
 * The app's handle to a local replica. The replica itself runs in a worker, or in this thread behind the same
 * interface. The worker may belong to another tab and exit at any time. Calls in flight are then retried on its
 * successor.
 */
import {
  type ClusterSide,
  type CopiedTable,
  type FileRef,
  type QueryResult,
  queryResultsOf,
  type RowFile,
  type RowValues,
  type StatementInput,
  type StatementParameters,
  statementOf,
  toStatements,
} from '../../api/index.ts'
import { type ArgsOf, DebrosError, type ResultOf, sqlCodesFor, timerMs } from '../../base/index.ts'
import type { SqlParameter, SqlStatement, SqlValue } from '../../sql/index.ts'
import { checkParameters } from '../../sql/portable/index.ts'
import { rowFileOf } from '../row-file.ts'
import { isStale, staleWrite } from '../stale-writes.ts'
import type { Channel } from './channel.ts'
import { type ChannelCallOptions, ChannelCalls, plainError } from './channel-calls.ts'
import { clusterHandlers } from './cluster-relay.ts'
import type { LiveUpdate } from './host/live-queries.ts'
import type { HostHandlers, ReplicaIdentity } from './host/replica-host.ts'
import type { NewWrite } from './host/replica-state.ts'
import type { WriteOutcome } from './host/write-queue.ts'
import { type LocalLive, LocalLiveRows } from './local-live.ts'
import { type FetchFile, replicaFile } from './replica-file.ts'
import { tablesOf } from './replica-options.ts'
import type { ReplicaProblem, ReplicaStatus } from './replica-status.ts'

export interface ReplicaWaitOptions {
  /** How long to wait without progress, in milliseconds. @default the `timeoutMs` of `replica()` */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

interface StoredWrite {
  readonly id: string
  readonly statements: readonly SqlStatement[]
  /** When the write was made, in milliseconds since the epoch. */
  readonly timeMs: number
}

export interface WaitingWrite extends StoredWrite {
  /**
   * Whether local queries see the write. False if it fails when rebased onto newer data; the cluster may still apply
   * it.
   */
  readonly isShown: boolean
}

/** A write that the cluster rejected, or whose outcome is unknown. */
export interface RefusedWrite extends StoredWrite {
  readonly outcome: Exclude<WriteOutcome, { readonly kind: 'done' }>
}

/** An optimistic write: stored in the local replica and visible to its queries. */
export interface LocalWrite {
  readonly id: string
  /** The local result of each statement. */
  readonly results: readonly QueryResult[]
  /** Resolves when the cluster has applied or rejected the write. Rejects if the replica is closed first. */
  readonly outcome: Promise<WriteOutcome>
}

export interface LocalReplica extends AsyncDisposable {
  /** Queries the local replica, including its pending writes. Rejects with `SQL_FAILED`. */
  query<Row = RowValues, Values extends readonly SqlValue[] = readonly SqlValue[]>(
    statement: StatementInput,
    parameters?: StatementParameters,
  ): Promise<QueryResult<Row, Values>>
  /** Subscribes to the result of a query on the local replica. Waits for tables that are still loading. */
  live<Row = RowValues>(statement: StatementInput, parameters?: StatementParameters): LocalLive<Row>
  /**
   * Applies statements as one transaction, which is visible locally right away and sent when possible. Resolves once
   * stored. Rejects with `SQL_FAILED`, `WRITE_STALE`, `REPLICA_QUEUE_FULL` or `REPLICA_STORAGE_FULL`, having changed
   * nothing.
   */
  write(
    statements: StatementInput | readonly StatementInput[],
    parameters?: StatementParameters,
  ): Promise<LocalWrite>
  /**
   * A row's file (docs/files.md), including pending writes. Undefined if there is no such row here, or the value is NULL.
   * Omitted columns are fetched and cached. Rejects with `REPLICA_OFFLINE` if an uncached file cannot be fetched.
   */
  file(ref: FileRef, options?: { readonly signal?: AbortSignal }): Promise<RowFile | undefined>
  /** The pending writes, in order. */
  waiting(): Promise<readonly WaitingWrite[]>
  /** The rejected writes that have not been dismissed. */
  refused(): Promise<readonly RefusedWrite[]>
  /** Removes rejected writes from `refused()`, typically after the user has seen them. */
  dismiss(ids: readonly string[]): Promise<void>
  /**
   * Atomically replaces a rejected write with a new write of the same statements. Rejects as `write` does, or with
   * `WRITE_NOT_RETRYABLE`, for example if its outcome is `unknown` or it depends on a write that is still rejected.
   */
  retry(id: string): Promise<LocalWrite>
  /**
   * Withdraws a pending write, whose outcome becomes `refused` with `WRITE_CANCELLED`. Resolves with false, and changes
   * nothing, if the cluster may have received it.
   */
  cancel(id: string): Promise<boolean>
  /**
   * Resolves when all earlier writes have an outcome, and the replica has everything that the cluster had committed
   * when this was called. Rejects with `CALL_TIMEOUT` after `timeoutMs` (default: never), or with a `problem` that is
   * not retryable.
   */
  synced(options?: { readonly timeoutMs?: number; readonly signal?: AbortSignal }): Promise<void>
  /** Replaces the tables, with their conditions and columns, in all tabs. Waits for them as `replica()` does. */
  setTables(tables: readonly (string | CopiedTable)[], options?: ReplicaWaitOptions): Promise<void>
  /** The last known status. */
  readonly status: ReplicaStatus
  /** Yields the status, initially and after each change. */
  statusChanges(options?: { readonly signal?: AbortSignal }): AsyncIterable<ReplicaStatus>
  /** Tries to reconnect immediately, for example when the network returns. */
  hurry(): Promise<void>
  /** Closes the replica. Pending writes stay stored and are sent when it is reopened. Idempotent. */
  close(): Promise<void>
  /** Deletes the local replica and its pending writes, for example when the user logs out. */
  remove(): Promise<void>
}

export interface ReplicaInit {
  readonly cluster: ClusterSide
  readonly what: ReplicaIdentity
  readonly fetchFile?: FetchFile | undefined
  /** The default timeout for waiting until the replica is ready. @default 10 s */
  readonly timeoutMs?: number
  readonly onStatus?: ((status: ReplicaStatus) => void) | undefined
  /** Called once after the last use of the channel. */
  readonly onClosed?: () => void | Promise<void>
}

type HostCalls = ChannelCalls<HostHandlers>

/** Gives access to `navigator.onLine`, which only browsers have. */
const device = globalThis as { readonly navigator?: { readonly onLine?: boolean } }

const UNKNOWN: ReplicaStatus = { isReady: false, isConnected: false, waiting: 0, refused: 0 }

export class ChannelReplica implements LocalReplica {
  readonly #init: ReplicaInit
  readonly #lifetime = new AbortController()
  #calls: HostCalls | undefined
  #connected = Promise.withResolvers<HostCalls>()
  #what: ReplicaIdentity
  #status = UNKNOWN
  #closing: Promise<void> | undefined
  #removing: Promise<unknown> | undefined

  constructor(init: ReplicaInit) {
    this.#init = init
    this.#what = init.what
    this.#connected.promise.catch(() => {}) // every call that awaits this promise reports the error
    void this.#watchStatus()
  }

  /** Switches to a new host thread, which has opened the same replica. */
  reconnect(channel: Channel): void {
    const before = this.#calls
    const calls: HostCalls = new ChannelCalls(channel, (closed) => ({
      ...clusterHandlers(this.#init.cluster, closed),
      identity: (what: ReplicaIdentity) => {
        this.#what = what
      },
    }))
    this.#calls = calls
    // The channel is ordered, so `open` precedes all other calls.
    calls.call('open', this.#what).catch(async (error) => {
      if (!(await calls.hasEnded(error))) this.fail(error)
    })
    this.#connected.resolve(calls)
    before?.close()
  }

  /** Puts the replica into a permanent failed state. */
  fail(error: unknown): void {
    if (this.#lifetime.signal.aborted) return
    this.#lifetime.abort(error)
    this.#connected.reject(error)
    this.#calls?.close()
    const problem = plainError(error)
    if (problem.code === 'REPLICA_CLOSED') return
    this.#status = { ...this.#status, isConnected: false, problem }
    Promise.resolve(this.#status).then(this.#init.onStatus).catch(console.error)
  }

  /** Calls the replica's thread, and retries on its successor if the thread exits. */
  async ask<Name extends keyof HostHandlers>(
    method: Name,
    argument: ArgsOf<HostHandlers[Name]>,
    options: ChannelCallOptions = {},
  ): Promise<ResultOf<HostHandlers[Name]>> {
    for (;;) {
      const calls = await this.#current()
      try {
        return await calls.call(method, argument, { signal: this.#lifetime.signal, ...options })
      } catch (error) {
        if (!(await calls.hasEnded(error))) throw error
        // Retrying is safe, because writes are deduplicated by id.
      }
    }
  }

  async #current(): Promise<HostCalls> {
    while (this.#calls === undefined || this.#calls.closed.aborted) {
      if (this.#calls !== undefined) {
        this.#calls = undefined
        this.#connected = Promise.withResolvers()
        this.#connected.promise.catch(() => {})
      }
      this.#lifetime.signal.throwIfAborted()
      await this.#connected.promise
    }
    return this.#calls
  }

  async query<Row, Values extends readonly SqlValue[]>(
    input: StatementInput,
    parameters?: StatementParameters,
  ): Promise<QueryResult<Row, Values>> {
    const statement = owned(statementOf(input, parameters))
    const results = await this.ask('read', [statement])
    const [result] = queryResultsOf(results, undefined)
    return result as QueryResult<Row, Values> // the caller declares the types of the columns
  }

  live<Row>(input: StatementInput, parameters?: StatementParameters): LocalLive<Row> {
    const statement = owned(statementOf(input, parameters))
    let open: { readonly id: number; readonly calls: HostCalls } | undefined
    const end = (): void => void open?.calls.call('live/end', open.id).catch(() => {})
    const next = async (signal: AbortSignal): Promise<LiveUpdate | undefined> => {
      const both = AbortSignal.any([signal, this.#lifetime.signal])
      signal.addEventListener('abort', end, { once: true }) // never removed: the query may be closed between reads
      try {
        for (;;) {
          const calls = open?.calls ?? (await this.#current())
          try {
            open ??= { calls, id: await calls.call('live/open', statement) }
            if (signal.aborted) end()
            return await calls.call('live/next', open.id, { signal: both })
          } catch (error) {
            if (!(await calls.hasEnded(error))) throw error
            open = undefined
          }
        }
      } catch (error) {
        if (signal.aborted) return undefined
        throw error
      }
    }
    return new LocalLiveRows<Row>(next)
  }

  async write(
    input: StatementInput | readonly StatementInput[],
    parameters?: StatementParameters,
  ): Promise<LocalWrite> {
    const inputs = Array.isArray(input) ? input : [input as StatementInput]
    if (typeof parameters === 'object' && inputs.length > 1)
      throw new DebrosError('REQUEST_INVALID', 'in a list, each statement has its own parameters')
    // Ignore a non-object `parameters`: in `list.map(write)`, it is the array index.
    const given = typeof parameters === 'object' ? parameters : undefined
    const statements = toStatements(inputs).map((one) => owned(statementOf(one, given)))
    if (statements.length === 0)
      throw new DebrosError('REQUEST_INVALID', 'a write has at least one statement')
    return await this.#write({ statements })
  }

  async retry(id: string): Promise<LocalWrite> {
    return await this.#write({ statements: await this.ask('retryable', id), replaces: id })
  }

  async #write(write: Omit<NewWrite, 'id'>): Promise<LocalWrite> {
    const id = crypto.randomUUID()
    this.#lifetime.signal.throwIfAborted()
    const { results, timeMs } = await this.ask('write', { id, ...write }).catch((error: unknown) => {
      if (error === this.#lifetime.signal.reason) undecided(error)
      throw isStale(error) ? staleWrite(error) : error
    })
    const ask = (): Promise<WriteOutcome> => {
      if (timeMs === undefined) return Promise.resolve({ kind: 'done' })
      const outcome = this.ask('outcome', { id, timeMs }).then(withCodes, undecided)
      outcome.catch(() => {}) // avoids an unhandled rejection on close if the app never awaits it
      return outcome
    }
    return {
      id,
      results: queryResultsOf(results, undefined, write.statements),
      get outcome() {
        return ask()
      },
    }
  }

  async file(ref: FileRef, { signal }: ChannelCallOptions = {}): Promise<RowFile | undefined> {
    const both = AbortSignal.any([this.#lifetime.signal, ...(signal ? [signal] : [])])
    return rowFileOf(await replicaFile(this, this.#init.fetchFile, ref, both))
  }

  /** Whether the replica is disconnected, as opposed to still connecting. */
  get isOffline(): boolean {
    const { isConnected, problem } = this.#status
    return !isConnected && (problem !== undefined || device.navigator?.onLine === false)
  }

  async waiting(): Promise<readonly WaitingWrite[]> {
    const waiting = await this.ask('waiting', undefined)
    return waiting.map(({ id, statements, timeMs, isShown }) => ({ id, statements, timeMs, isShown }))
  }

  async refused(): Promise<readonly RefusedWrite[]> {
    const rejected = await this.ask('rejected', undefined)
    return rejected.map(({ id, statements, timeMs, outcome }) => {
      return { id, statements, timeMs, outcome: withCodes(outcome as RefusedWrite['outcome']) } // a listed write is never `done`
    })
  }

  async dismiss(ids: readonly string[]): Promise<void> {
    await this.ask('seen', ids)
    this.#status = await this.ask('status', undefined)
  }

  async cancel(id: string): Promise<boolean> {
    return await this.ask('cancel', id)
  }

  async synced({ timeoutMs, signal }: ReplicaWaitOptions = {}): Promise<void> {
    const late = timeoutMs === undefined ? undefined : AbortSignal.timeout(timerMs(timeoutMs))
    const signals = [late, signal, this.#lifetime.signal].filter((one) => one !== undefined)
    try {
      this.#status = await this.ask('synced', undefined, { signal: AbortSignal.any(signals) })
    } catch (error) {
      if (error !== late?.reason) throw error
      const message = `the local replica is not in sync: ${this.#status.problem?.message ?? 'it needs more time'}`
      throw new DebrosError('CALL_TIMEOUT', message, { retryable: true })
    }
  }

  async setTables(
    tables: readonly (string | CopiedTable)[],
    options: ReplicaWaitOptions = {},
  ): Promise<void> {
    const before = this.#what.tables
    await this.ask('tables', tablesOf(tables))
    const { problem, missingTables } = await this.ready(options)
    if (!missingTables || problem?.retryable !== false) return
    await this.ask('tables', before) // revert, or the failing tables would block all syncing
    throw new DebrosError(problem.code, problem.message)
  }

  get status(): ReplicaStatus {
    return this.#status
  }

  async *statusChanges(options: ChannelCallOptions = {}): AsyncGenerator<ReplicaStatus> {
    for (let known: ReplicaStatus | undefined; !this.#lifetime.signal.aborted; ) {
      known = await this.ask('status', known, options)
      this.#status = known
      yield known
    }
  }

  async #watchStatus(): Promise<void> {
    try {
      for await (const status of this.statusChanges({ isBackground: true })) {
        Promise.resolve(status).then(this.#init.onStatus).catch(console.error)
      }
    } catch {
      // The replica was closed.
    }
  }

  /**
   * Resolves when all tables have been downloaded. With a stored replica, also resolves if the missing tables cannot be
   * fetched now. Without one, rejects with `REPLICA_NOT_COMPLETE` after `timeoutMs` without progress, or earlier on a
   * non-retryable error or an unknown table.
   */
  async ready(options: ReplicaWaitOptions): Promise<ReplicaStatus> {
    const { timeoutMs = this.#init.timeoutMs ?? 10_000, signal } = options
    const late = new AbortController()
    let timer = setTimeout(() => late.abort(), timerMs(timeoutMs))
    const any = AbortSignal.any([late.signal, this.#lifetime.signal, ...(signal ? [signal] : [])])
    let known: ReplicaStatus | undefined
    try {
      for (;;) {
        const before = known
        known = await this.ask('status', known, { signal: any })
        this.#status = known
        const { isReady, missingTables, problem, progress } = known
        const isOffline = device.navigator?.onLine === false || (problem !== undefined && !progress)
        const isMissing = this.#what.tables.some(
          ({ name, background }) => !background && missingTables?.includes(name),
        )
        if (isReady && (!isMissing || isOffline || problem?.retryable === false)) return known
        if (problem?.retryable === false) throw new DebrosError(problem.code, problem.message)
        // A migration may still create an unknown table. A typo is more likely, so wait only if the app says how long.
        const isUnknown = !isReady && problem?.code === 'FEED_FILTER_INVALID'
        if (isUnknown && options.timeoutMs === undefined) throw noReplica(problem)
        if (progress?.receivedMs === before?.progress?.receivedMs) continue
        clearTimeout(timer)
        timer = setTimeout(() => late.abort(), timerMs(timeoutMs))
      }
    } catch (error) {
      if (error !== late.signal.reason) throw error
      if (known?.isReady) return known
      throw noReplica(known?.problem)
    } finally {
      clearTimeout(timer)
    }
  }

  async hurry(): Promise<void> {
    await this.ask('hurry', undefined)
  }

  async close(): Promise<void> {
    // Let a removal in progress finish first. Subscribers are notified before it completes, and may react by calling
    // `close`.
    if (this.#removing) await this.#removing.catch(() => {})
    this.fail(new DebrosError('REPLICA_CLOSED', 'the local replica was closed'))
    this.#closing ??= Promise.resolve(this.#init.onClosed?.())
    await this.#closing
  }

  async remove(): Promise<void> {
    try {
      this.#removing = this.ask('remove', undefined)
      await this.#removing
    } catch (error) {
      // `REPLICA_REMOVED` means success here: the removal notice can arrive before the response to this call.
      if (!(error instanceof DebrosError && error.code === 'REPLICA_REMOVED')) throw error
    }
    await this.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function noReplica(problem: ReplicaProblem | undefined): DebrosError {
  const message = `there is no local replica yet: ${problem?.message ?? 'it did not arrive in time'}`
  return new DebrosError('REPLICA_NOT_COMPLETE', message, { retryable: true })
}

/** Validates the parameters and copies blobs, so that the caller may reuse its buffers. */
function owned(statement: SqlStatement): SqlStatement {
  checkParameters([statement])
  const own = (value: SqlParameter): SqlParameter =>
    value instanceof Uint8Array ? new Uint8Array(value) : value
  return {
    sql: statement.sql,
    positional: statement.positional.map(own),
    named: Object.fromEntries(Object.entries(statement.named).map(([name, value]) => [name, own(value)])),
  }
}

/**
 * Rethrows an error with the outcome `unknown`, because a stored write survives closing the replica and may still be
 * applied.
 */
function undecided(cause: unknown): never {
  const { code, message, retryable } = plainError(cause)
  throw new DebrosError(code, message, { retryable, outcome: 'unknown', cause })
}

/** Adds the codes that a rejection was recorded without: `WRITE_STALE`, and the SQL error codes. */
function withCodes<Outcome extends WriteOutcome>(outcome: Outcome): Outcome {
  if (isStale(outcome)) {
    const { code, message } = staleWrite(outcome)
    return { ...outcome, code, message }
  }
  if (outcome.kind !== 'refused' || outcome.sqlCode !== undefined) return outcome
  return { ...outcome, ...sqlCodesFor(outcome.code, outcome.message) }
}
