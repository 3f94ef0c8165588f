/** The thread that hosts a replica: serves the app's tabs, and keeps the replica in sync with the cluster. */

import type { CopiedTable } from '../../../api/index.ts'
import { DebrosError } from '../../../base/index.ts'
import { AnalysisCache, checkSqlSize } from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement } from '../../../sql/index.ts'
import type { Channel } from '../channel.ts'
import { type CallHandlers, ChannelCalls, plainError, threadEnded } from '../channel-calls.ts'
import { type ClusterHandlers, PageCluster } from '../cluster-relay.ts'
import type { ReplicaStatus } from '../replica-status.ts'
import type { FetchedFile } from './file-cache.ts'
import { type LiveUpdate, LocalQuery } from './live-queries.ts'
import { areEqual } from './record-file.ts'
import {
  type NewWrite,
  ReplicaState,
  type ReplicaStateInit,
  type Touched,
  touchedBy,
} from './replica-state.ts'
import { ReplicaSync } from './replica-sync.ts'
import type { ReplicaWrite, WriteOutcome } from './write-queue.ts'
import { retryableWrite } from './write-retry.ts'

interface ReplicaHostInit extends Omit<ReplicaStateInit, 'owner' | 'tables'> {
  /** Sleeps for `ms`, and rejects if the signal aborts. @default uses the system's timers */
  readonly sleep?: (ms: number, signal: AbortSignal) => Promise<void>
  readonly random?: () => number
}

/** Changes that no query has returned are persisted within this time. Any that a crash loses are fetched again. */
const SAVE_MS = 2_000
/** After a quiet spell, a change is persisted this soon, because a reload may follow it. */
const FIRST_SAVE_MS = 100
/** The retry delay after a failed save, for example on a full device. */
const SAVE_AGAIN_MS = 30_000
/** How long queries wait for a save. A browser can stall its storage, as Chromium does after site data is cleared. */
const SAVE_WAIT_MS = 5_000
const CANCELLED = { kind: 'refused', code: 'WRITE_CANCELLED', message: 'the write was cancelled' } as const

export interface WriteResult {
  readonly results: readonly SqlResult[]
  /** When the write was made. Undefined for writes to local-only tables, which are complete once stored. */
  readonly timeMs: number | undefined
}

/** The replica's owner, tables and schema, as set by the first tab that opens it. Other tabs must pass the same values. */
export interface ReplicaIdentity extends Pick<ReplicaStateInit, 'owner' | 'tables' | 'schema'> {
  /**
   * Number of `setTables` calls so far. It is sent to all tabs, so that a thread that takes over continues with the
   * newest tables.
   */
  readonly revision?: number
  /** The tables before the first `setTables`. New tabs still open the replica with these. */
  readonly first?: readonly CopiedTable[]
}

/** The methods that the host can call on a tab. */
type PageHandlers = ClusterHandlers & { identity(what: ReplicaIdentity): void }

/** The methods that a tab can call on the host. Until `open` has succeeded, the other methods are rejected. */
export interface HostHandlers {
  open(what: ReplicaIdentity): void
  read(statements: readonly SqlStatement[]): Promise<readonly SqlResult[]>
  bind: ReplicaState['bind']
  file: ReplicaState['file']
  'file/keep'(file: FetchedFile): Promise<void>
  write(write: NewWrite): Promise<WriteResult>
  outcome(write: Pick<ReplicaWrite, 'id' | 'timeMs'>, signal: AbortSignal): Promise<WriteOutcome>
  /** Stores a write's rejection, and returns its statements for a retry. */
  retryable(id: string): Promise<readonly SqlStatement[]>
  cancel(id: string, signal: AbortSignal): Promise<boolean>
  synced(nothing: undefined, signal: AbortSignal): Promise<ReplicaStatus>
  tables(tables: readonly CopiedTable[]): void
  waiting: ReplicaState['waiting']
  rejected(): readonly ReplicaWrite[]
  seen(ids: readonly string[]): Promise<void>
  /** Long poll: resolves when the status differs from `known`. */
  status(known: ReplicaStatus | undefined, signal: AbortSignal): Promise<ReplicaStatus>
  hurry(): void
  save(): Promise<void>
  remove(): Promise<void>
  'live/open'(statement: SqlStatement): number
  'live/next'(id: number): Promise<LiveUpdate>
  'live/end'(id: number): void
}

interface Opened {
  what: ReplicaIdentity
  readonly state: ReplicaState
  readonly sync: ReplicaSync
}

export class ReplicaHost {
  readonly #init: ReplicaHostInit
  #opened: Opened | undefined
  readonly #cluster = new PageCluster()
  readonly #lifetime = new AbortController()
  readonly #pages = new Set<ChannelCalls<PageHandlers>>()
  readonly #sleep: (ms: number, signal: AbortSignal) => Promise<void>
  /** Called when the status or the outcome of a write may have changed. */
  readonly #watchers = new Set<() => void>()
  /** The live queries of all tabs. */
  readonly #queries = new Set<LocalQuery>()
  readonly #texts = new AnalysisCache()
  #saving: Promise<void> | undefined
  /** The latest save. It never rejects, but sets `#saveProblem`. */
  #lastSave: Promise<void> | undefined
  /** Resolves when the latest save has ended, or has taken too long. */
  #saveWait: Promise<void> | undefined
  /** Whether rows have changed since the latest save began. */
  #hasUnsavedRows = false
  #saveProblem: unknown
  #closing: Promise<void> | undefined
  readonly #ended = Promise.withResolvers<void>()
  /** Resolves when the replica was closed or removed. */
  readonly ended: Promise<void> = this.#ended.promise

  /** Does not open the replica yet: that happens when the first tab calls `open`. */
  constructor(init: ReplicaHostInit) {
    this.#init = init
    this.#sleep = init.sleep ?? sleep
  }

  #open(what: ReplicaIdentity): void {
    if (this.#opened !== undefined) {
      const current = this.#opened.what
      const { revision = 0, first = what.tables } = what
      const fits = areEqual(first, current.first ?? current.tables) || areEqual(what.tables, current.tables)
      if (what.owner !== current.owner || !fits || !areEqual(what.schema ?? [], current.schema ?? [])) {
        const message =
          'another tab has opened this local replica with other tables; close or reload that tab'
        throw new DebrosError('REPLICA_TABLES_OTHER', message)
      }
      this.#change(revision > (current.revision ?? 0) ? what : current)
      return
    }
    this.#lifetime.signal.throwIfAborted()
    const state = new ReplicaState({
      ...this.#init,
      ...what,
      onDamaged: () => this.#opened?.sync.resubscribe(),
    })
    const sync = new ReplicaSync({
      state,
      cluster: this.#cluster,
      sleep: this.#sleep,
      onUpdate: (touched) => this.#onUpdate(touched),
      onStatus: () => this.#notifyWatchers(),
      ...(this.#init.random && { random: this.#init.random }),
    })
    this.#opened = { what, state, sync }
    sync.start()
  }

  #change(what: ReplicaIdentity): void {
    const opened = this.#parts
    if (!areEqual(what.tables, opened.what.tables)) {
      opened.state.want(what.tables)
      opened.sync.resubscribe()
      this.#touch('all') // a query may be waiting for a table that is no longer wanted
      this.#notifyWatchers()
    }
    opened.what = what
    for (const page of this.#pages) page.call('identity', what, { isBackground: true }).catch(() => {}) // the tab is gone
  }

  get #parts(): Opened {
    if (this.#opened === undefined) throw new DebrosError('REPLICA_CLOSED', 'the replica is not open')
    return this.#opened
  }

  /** Connects a tab. The tab can then use the replica, and the host can use the tab's connection to the cluster. */
  attach(channel: Channel): void {
    const page = new ChannelCalls<PageHandlers>(channel, (closed) => this.#handlers(closed))
    this.#pages.add(page)
    page.closed.addEventListener('abort', () => this.#pages.delete(page))
    this.#cluster.add(page)
    this.#opened?.sync.retryNow()
  }

  /** Stores everything, and releases the files. Idempotent. */
  async close(): Promise<void> {
    this.#closing ??= this.#close(threadEnded(), async () => {
      await this.#opened?.state.save()
    })
    await this.#closing
  }

  /** Deletes the replica. Resolves when its files are gone. */
  async remove(): Promise<void> {
    if (this.#closing !== undefined) throw threadEnded()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const removed = new DebrosError('REPLICA_REMOVED', 'the local replica was removed from this device')
    this.#closing = this.#close(removed, async () => {
      await this.#init.storage.remove().then(resolve, reject)
    })
    await promise
  }

  /** Shuts the host down. Calls in flight fail with `reason`. */
  async #close(reason: DebrosError, finish: () => Promise<void>): Promise<void> {
    this.#lifetime.abort(reason)
    try {
      await this.#opened?.sync.close()
      await this.#saving
      await this.#lastSave
      await finish()
    } finally {
      await this.#init.storage.close()
      await Promise.all([...this.#pages].map((page) => page.finish()))
      this.#ended.resolve()
    }
  }

  /** Creates the call handlers for one tab. */
  #handlers(closed: AbortSignal): CallHandlers {
    let openError: unknown = new DebrosError('REPLICA_CLOSED', 'this tab has not opened the local replica')
    const open = (what: ReplicaIdentity): void => {
      try {
        this.#open(what)
        openError = undefined
      } catch (error) {
        openError = error
        throw error
      }
    }
    const guarded = Object.entries<CallHandlers[string]>(this.#openHandlers(closed)).map(
      ([method, handle]) => [
        method,
        (argument: never, signal: AbortSignal) => {
          if (openError !== undefined) throw openError
          return handle(argument, signal)
        },
      ],
    )
    return { open, ...Object.fromEntries(guarded) }
  }

  #openHandlers(closed: AbortSignal): Omit<HostHandlers, 'open'> {
    const queries = new Map<number, { readonly query: LocalQuery; readonly end: AbortController }>()
    let lastQuery = 0
    return {
      read: (statements) => this.#onceSaved(this.#parts.state.read(statements)),
      bind: (binding) => this.#parts.state.bind(binding),
      file: (ref) => this.#parts.state.file(ref),
      'file/keep': async (file) => {
        this.#lifetime.signal.throwIfAborted()
        this.#parts.state.keepFile(file)
        await this.#parts.state.save().catch(() => this.#onUpdate(new Set())) // schedules a retry, which reports errors
      },
      write: (write) => this.#write(write),
      outcome: (write, signal) => this.#waitFor(signal, () => this.#parts.state.queue.outcomeOf(write)),
      retryable: async (id) => {
        this.#lifetime.signal.throwIfAborted()
        await this.#parts.state.save()
        return retryableWrite(this.#parts.state.queue, id).statements
      },
      cancel: (id, signal) => this.#cancel(id, signal),
      synced: (_, signal) => this.#synced(signal),
      tables: (tables) => {
        const { revision = 0, ...what } = this.#parts.what
        this.#change({ first: what.tables, ...what, tables, revision: revision + 1 })
      },
      waiting: () => this.#parts.state.waiting(),
      rejected: () => this.#parts.state.queue.rejected,
      seen: async (ids) => {
        await this.#parts.state.queue.seen(ids)
        this.#notifyWatchers()
      },
      status: (known, signal) => this.#nextStatus(known, signal),
      hurry: () => this.#parts.sync.retryNow(),
      save: async () => {
        this.#lifetime.signal.throwIfAborted()
        await this.#parts.state.save()
      },
      remove: () => this.remove(),
      'live/open': (statement) => {
        const end = new AbortController()
        const signal = AbortSignal.any([end.signal, closed, this.#lifetime.signal])
        const { state } = this.#parts
        const query = new LocalQuery(
          statement,
          { read: (all) => state.read(all), sleep: this.#sleep },
          signal,
        )
        this.#queries.add(query)
        signal.addEventListener('abort', () => this.#queries.delete(query), { once: true })
        queries.set(++lastQuery, { query, end })
        return lastQuery
      },
      'live/next': async (id) => {
        const open = queries.get(id)
        if (open === undefined) throw new DebrosError('CALL_ABORTED', 'the query has ended')
        return await this.#onceSaved(await open.query.next())
      },
      'live/end': (id) => {
        queries.get(id)?.end.abort(new DebrosError('CALL_ABORTED', 'the query has ended'))
        queries.delete(id)
      },
    }
  }

  async #write(write: NewWrite): Promise<WriteResult> {
    checkSqlSize(write.statements)
    for (const { sql } of write.statements) checkText(sql, this.#texts)
    const { write: added, results, stored } = this.#parts.state.write(write)
    this.#touch(touchedBy(write.statements))
    this.#notifyWatchers()
    try {
      await stored
    } catch (error) {
      this.#onUpdate('all')
      throw error
    }
    this.#parts.sync.wake()
    return { results, timeMs: added?.timeMs }
  }

  async #cancel(id: string, signal: AbortSignal): Promise<boolean> {
    const { state, sync } = this.#parts
    const isCancelled = await this.#waitFor(signal, () => {
      const write = state.queue.find(id)
      if (write === undefined) return false
      const { number, outcome } = write
      if (outcome !== undefined) return outcome.kind === 'refused' && outcome.code === CANCELLED.code
      // A write cannot be cancelled once sent. If the send is still in flight, wait for it: should it fail without
      // effect, the write can be cancelled after all.
      if (number <= state.queue.sentThrough) return sync.isSending ? undefined : false
      this.#touch(state.reject(number, CANCELLED))
      return true
    })
    await state.queue.save().finally(() => this.#notifyWatchers())
    return isCancelled
  }

  async #synced(signal: AbortSignal): Promise<ReplicaStatus> {
    const { state, sync } = this.#parts
    const ids = new Set(state.queue.waiting.map(({ id }) => id))
    const isCurrent = sync.refresh()
    const earlier = sync.problem
    const end = await this.#waitFor(signal, () => {
      if (isCurrent() && !state.queue.waiting.some(({ id }) => ids.has(id))) return this.#status
      const { problem } = sync
      return problem !== earlier && problem instanceof DebrosError && !problem.retryable ? problem : undefined
    })
    if (end instanceof DebrosError) throw end
    return end
  }

  async #nextStatus(known: ReplicaStatus | undefined, signal: AbortSignal): Promise<ReplicaStatus> {
    const text = JSON.stringify(known)
    const next = await this.#waitFor(signal, () => {
      const status = this.#status
      return JSON.stringify(status) === text ? undefined : status
    })
    await this.#parts.state.saveNew()
    return next
  }

  get #status(): ReplicaStatus {
    const { queue, isComplete, syncedMs } = this.#parts.state
    const problem = this.#saveProblem ?? this.#parts.sync.problem
    return {
      isReady: isComplete,
      isConnected: this.#parts.sync.isLive,
      waiting: queue.waiting.length,
      refused: queue.rejected.length,
      ...this.#parts.state.status,
      ...(syncedMs > 0 && { syncedMs }),
      ...(problem !== undefined && { problem: plainError(problem) }),
    }
  }

  /** Resolves with the first result of `probe` that is not undefined. */
  async #waitFor<T>(signal: AbortSignal, probe: () => T | undefined): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const check = (): void => {
      const value = probe()
      if (value === undefined) return
      this.#watchers.delete(check)
      resolve(value)
    }
    const both = AbortSignal.any([signal, this.#lifetime.signal])
    const abort = (): void => reject(both.reason)
    both.addEventListener('abort', abort)
    this.#watchers.add(check)
    try {
      both.throwIfAborted()
      check()
      return await promise
    } finally {
      this.#watchers.delete(check)
      both.removeEventListener('abort', abort)
    }
  }

  #onUpdate(touched: Touched): void {
    this.#hasUnsavedRows ||= touched === 'all' || touched.size > 0
    this.#touch(touched)
    this.#notifyWatchers()
    if (this.#parts.state.isChanged) this.#saving ??= this.#saveSoon()
  }

  #touch(tables: Touched): void {
    for (const query of this.#queries) query.touch(tables)
  }

  #notifyWatchers(): void {
    for (const check of this.#watchers) check()
  }

  /**
   * Holds back a query's result until its rows are stored, because a reload leaves no time to save what the app has
   * shown. A device that cannot store them shows them anyway.
   */
  async #onceSaved<T>(result: T): Promise<T> {
    const canSave = this.#saveProblem === undefined && !this.#lifetime.signal.aborted
    if (this.#hasUnsavedRows && canSave) this.#lastSave = this.#save()
    await this.#saveWait
    return result
  }

  async #save(): Promise<void> {
    const ended = new AbortController()
    this.#saveWait = this.#sleep(SAVE_WAIT_MS, ended.signal).catch(() => {})
    this.#hasUnsavedRows = false
    try {
      await this.#parts.state.save()
      this.#saveProblem = undefined
    } catch (error) {
      this.#hasUnsavedRows = true
      this.#saveProblem = error
      this.#notifyWatchers()
    } finally {
      ended.abort()
    }
  }

  async #saveSoon(): Promise<void> {
    const { signal } = this.#lifetime
    try {
      await this.#sleep(FIRST_SAVE_MS, signal)
      this.#lastSave = this.#save()
      await this.#lastSave
      await this.#sleep(this.#saveProblem === undefined ? SAVE_MS - FIRST_SAVE_MS : SAVE_AGAIN_MS, signal)
    } catch {
      // The host is closing, which saves the rest.
    } finally {
      this.#saving = undefined
      if (this.#parts.state.isChanged && !signal.aborted) this.#saving = this.#saveSoon()
    }
  }
}

/** Throws `SQL_FAILED` for statements that the cluster does not accept from sync clients. */
function checkText(sql: string, texts: AnalysisCache): void {
  const { segments, refusal, usesSession } = texts.get(sql)
  if (refusal !== undefined) throw new DebrosError('SQL_FAILED', refusal)
  const isPlain = segments.every(({ reshapes, verb, explain }) => !reshapes && !explain && VERBS.has(verb))
  if (isPlain && !usesSession) return
  const message = 'a write to a local replica may contain only SELECT, INSERT, UPDATE and DELETE'
  throw new DebrosError('SQL_FAILED', message)
}

const VERBS = new Set(['select', 'values', 'with', 'insert', 'replace', 'update', 'delete'])

function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const abort = (): void => {
      clearTimeout(timer)
      reject(signal.reason)
    }
    const timer = setTimeout(() => {
      signal.removeEventListener('abort', abort)
      resolve()
    }, ms)
    ;(timer as { unref?: () => void }).unref?.() // a forgotten replica does not keep a program running
    signal.addEventListener('abort', abort, { once: true })
  })
}
