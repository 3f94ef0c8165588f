/**
 * The pool of reader threads. A single thread runs all reads, in groups, as long as they are fast. Reads queued behind
 * a slow one move to another thread, which is started if necessary (`read-shares.ts` decides the assignment). A thread
 * that does not stop a read after a timeout or abort is terminated and replaced: the progress callback stops most
 * reads, but a single SQLite instruction can take arbitrarily long.
 *
 * Each group reads the newest version known when it is sent, which is the state after the last completed engine call.
 * Readers share the engine's pages, because separate databases that apply the log would double the memory and repeat
 * every write.
 */
import type { Worker } from 'node:worker_threads'
import { fromCallError, type Holder, type Logger, SharedLimit, toError } from '../../base/index.ts'
import { callerMemory, type Reservation, type ReservationInit } from '../../base/system/index.ts'
import { type Publication, PublishedState } from '../engine/publication.ts'
import {
  engineFailed,
  notRunning,
  readAbandoned,
  readDisplaced,
  readEnded,
  readFailed,
  readTooLong,
  tooLate,
  tooManyStreams,
} from '../errors.ts'
import type { PageDisk } from '../pages/page-disk.ts'
import type { ReaderVersions } from '../pages/versions.ts'
import { SlowStatements, textOf } from '../slow-statements.ts'
import { monotonicMs } from '../sqlite/execution-guard.ts'
import type { ReplicaPiece } from '../sync/replica-read.ts'
import type { SqlQueryOptions, SqlResult, SqlRows } from '../types.ts'
import { isUntrusted, LONG_MS, ReadShares, TRIAL_MS } from './read-shares.ts'
import type { ReaderHostInit } from './reader-host.ts'
import {
  CONTROL,
  ReadFlags,
  type ReadRequest,
  type ReadResults,
  type ResultPiece,
} from './reader-protocol.ts'
import { lastRows, PieceStream, type Read, ReaderThread } from './reader-thread.ts'
import { NeedsMemory, RESULT_MEMORY, withResultMemory } from './result-memory.ts'
import type { RunningRead, SqlActivity, SqlMachine } from './types.ts'
import { VersionFeed } from './version-feed.ts'

export type SpawnReader = (memory: ReaderHostInit) => Worker

interface ReaderPoolComponents extends Pick<SqlMachine, 'holderOf'> {
  readonly logger: Logger
  readonly spawn: SpawnReader
}

interface ReaderPoolInit {
  /** The maximum number of threads that the slow reads of one fair share may occupy. */
  readonly readersMax: number
  /** How long a read may run, in milliseconds. 0: without limit. */
  readonly timeBudgetMs: number
  /** The maximum number of concurrently streamed results. */
  readonly streamsMax: number
  /**
   * The page file, from which this thread reads evicted pages.
   * @default everything is in memory
   */
  readonly disk?: PageDisk | undefined
  /**
   * Records slow reads.
   * @default a list private to this pool
   */
  readonly slow?: SlowStatements
}

/** How often busy threads are checked. */
const CHECK_MS = 25
/** How long a read may overrun its timeout or abort before its thread is terminated. */
export const GRACE_MS = 2_000
/** How long a thread may be idle before it is terminated. */
export const THREAD_IDLE_MS = 30_000
/** The time between two rounds of ending threads early, since other callers have to wait for new ones. */
const END_IDLE_MS_MIN = 2_000

type VersionUser = Pick<VersionFeed, 'publish' | 'addVersions'> & { endIdleThreads?(): void } & Partial<
    Pick<VersionFeed, 'expire'>
  >

interface SubmitOptions<K extends ReadRequest['kind']> {
  readonly holder: Holder | undefined
  readonly signal: AbortSignal | undefined
  readonly resolve: (result: ReadResults[K], index: number) => void
  readonly reject: (error: Error) => void
  readonly take?: Read['take']
  /** Gets the memory that the collected rows take. Throwing fails the read. */
  readonly hold?: (bytes: number, peak: number) => void
}

export class ReaderPool implements SqlActivity {
  readonly slow: SlowStatements
  readonly shares: ReadShares
  readonly #logger: Logger
  readonly #spawnWorker: SpawnReader
  readonly #init: ReaderPoolInit
  readonly #flags = new ReadFlags()
  readonly #state: PublishedState
  /** The consumers of new database versions: threads outside this pool that run reads themselves. */
  readonly #feeds = new Set<VersionUser>()
  readonly #threads = new Set<ReaderThread>()
  /** Limits the number of concurrently streamed results. */
  readonly #streams: SharedLimit
  readonly #holderOf: SqlMachine['holderOf']
  /** Threads whose read was overdue at the last check. The read may have finished, with its response still in flight. */
  readonly #overdue = new Set<ReaderThread>()
  readonly #abandonedSince = new WeakMap<Read, number>()
  #queue: Read[] = []
  /** Whether any thread has ever finished starting. */
  #wasReady = false
  #lastId = 0
  #isScheduled = false
  #checking: NodeJS.Timeout | undefined
  #endedIdleMs = -Infinity
  #trimming: NodeJS.Timeout | undefined
  /** Why reads are no longer possible. */
  #stopped: Error | undefined

  constructor({ logger, spawn, holderOf }: ReaderPoolComponents, init: ReaderPoolInit) {
    this.#logger = logger
    this.#state = new PublishedState(init.disk)
    this.#spawnWorker = spawn
    this.#holderOf = holderOf
    this.#streams = new SharedLimit(init.streamsMax, () => tooManyStreams(init.streamsMax))
    this.shares = new ReadShares(this.#threads, init.readersMax)
    this.#init = init
    this.slow = init.slow ?? new SlowStatements()
  }

  get running(): readonly RunningRead[] {
    const now = performance.now()
    return [...this.#threads].flatMap((thread) => {
      const ranForMs = thread.ranForMs(now)
      const read = ranForMs < LONG_MS ? undefined : thread.running
      if (read === undefined) return []
      const { namespace, statements } = read.request
      return [{ id: read.id, namespace, sql: textOf(statements), ranForMs }]
    })
  }

  end(id: number): boolean {
    const thread = [...this.#threads].find(({ running }) => running?.id === id)
    if (thread === undefined) return false
    this.#remove(thread, readEnded())
    this.#dispatch()
    return true
  }

  /** The versions that readers use, whose pages must not be reused. */
  get versions(): ReaderVersions {
    const inUse = new Set<number>()
    for (const thread of this.#threads) thread.addVersions(inUse)
    for (const feed of this.#feeds) feed.addVersions(inUse)
    return { newest: this.#state.version, inUse: [...inUse] }
  }

  get published(): Omit<PublishedState, 'apply'> {
    return this.#state
  }

  get threads(): number {
    return this.#threads.size
  }

  /** Makes a new database version visible to subsequent reads. */
  publish(publication: Publication): void {
    const freesMemory = this.#state.apply(publication)
    for (const feed of this.#feeds) feed.publish(publication, freesMemory)
    for (const thread of this.#threads) {
      thread.publish(publication, freesMemory)
      this.#updateIdle(thread)
    }
  }

  /** Creates a feed of database versions for a thread that runs reads itself, see `SqlMachine.share`. */
  follow(words: SharedArrayBuffer): VersionFeed {
    const feed = new VersionFeed(this.#state, words, () => this.#feeds.delete(feed))
    this.#feeds.add(feed)
    return feed
  }

  /** Notifies `user` of each new version, and keeps the versions that it reports as in use pinned. */
  attach(user: VersionUser): void {
    this.#feeds.add(user)
  }

  /** Frees about 25 MB for each thread. They start again on demand. */
  endIdleThreads(): void {
    if (performance.now() - this.#endedIdleMs < END_IDLE_MS_MIN) return
    this.#endedIdleMs = performance.now()
    this.#trim({ idleMs: 0, kept: 1 })
    for (const user of this.#feeds) user.endIdleThreads?.()
  }

  #updateIdle(thread: ReaderThread): void {
    thread.updateIfIdle(this.#state.version, () => this.#state.whole())
  }

  /** Runs a read on a reader thread. Rejects like `SqlMachine.query`. Aborting the signal stops the read promptly. */
  ask<K extends ReadRequest['kind']>(
    request: Extract<ReadRequest, { kind: K }>,
    signal?: AbortSignal,
  ): Promise<ReadResults[K]> {
    return this.askAt<K>(request, signal).then(({ results }) => results)
  }

  #holderFor(request: ReadRequest): Holder | undefined {
    if (request.kind === 'query' && request.options.isOwn === true) return undefined
    const of: SqlQueryOptions = 'read' in request ? request.read : 'options' in request ? request.options : {}
    return this.#holderOf?.(request.namespace, of.caller ?? of.publicCaller)
  }

  /** Like {@link ask}, but also returns the index of the last log entry that the read saw. */
  askAt<K extends ReadRequest['kind'] = 'query'>(
    request: Extract<ReadRequest, { kind: K }>,
    signal?: AbortSignal,
  ): Promise<{ readonly index: number; readonly results: ReadResults[K] }> {
    const [holder, askedMs] = [this.#holderFor(request), performance.now()]
    return withResultMemory(
      { holder, signal, makeRoom: () => this.endIdleThreads() },
      (hold) =>
        new Promise((resolve, reject) => {
          if (this.#stopped !== undefined) throw this.#stopped
          if (signal?.aborted === true) throw readAbandoned()
          this.#submit<K>(postponed(request, askedMs), {
            holder,
            signal,
            hold,
            resolve: (results, index) => resolve({ index, results }),
            reject,
          })
        }),
    )
  }

  /** See `SqlMachine.stream`. */
  async *stream(
    request: Extract<ReadRequest, { kind: 'stream' }>,
    signal?: AbortSignal,
  ): AsyncGenerator<SqlRows> {
    let last: SqlResult | undefined
    let isBegun = false
    const pieces = this.#pieces<'stream'>(request, signal, (result) => {
      last = result[0]
    })
    for await (const { columns, values } of pieces) {
      isBegun = true
      yield { ...columns, values }
    }
    yield* lastRows(last ?? { kind: 'empty', time: 0 }, isBegun)
  }

  /** See `SqlMachine.copy`. */
  async *readForReplica(
    request: Extract<ReadRequest, { kind: 'readForReplica' }>,
    signal?: AbortSignal,
  ): AsyncGenerator<ReplicaPiece> {
    for await (const { synced } of this.#pieces<'readForReplica'>(request, signal)) if (synced) yield synced
  }

  /** Runs a streaming read, and yields the chunks that the thread sends before its final response. */
  async *#pieces<K extends 'stream' | 'readForReplica'>(
    request: Extract<ReadRequest, { kind: K }>,
    signal: AbortSignal | undefined,
    onResult: (result: ReadResults[K]) => void = () => {},
  ): AsyncGenerator<ResultPiece> {
    const holder = this.#holderFor(request)
    let stream = new PieceStream<ResultPiece>()
    let left = new AbortController()
    const leave = (): void => left.abort()
    const fail = (error: Error): void => {
      stream.fail(error)
      leave()
    }
    const caller = {
      progress: () => stream.progress,
      giveWay: () => fail(readDisplaced()),
      pinsForMs: Number.POSITIVE_INFINITY,
    }
    const init: ReservationInit = { use: 'results', holder, caller }
    const run = (memory: Reservation): AsyncGenerator<ResultPiece> => {
      if (this.#stopped !== undefined) throw this.#stopped
      if (signal?.aborted === true) throw readAbandoned()
      const [own, { signal: ended }] = [stream, left]
      let release: (() => void) | undefined
      const end = (): void => {
        release?.()
        memory.release()
      }
      this.#submit<K>(request, {
        holder,
        signal: ended,
        take: (piece, next) => {
          try {
            // A short result needs no chunks, and so no memory.
            if (!ended.aborted && holder && !memory.tryResize(RESULT_MEMORY.stream))
              throw new NeedsMemory(RESULT_MEMORY.stream)
            if (!ended.aborted) release ??= this.#streams.take(holder)
          } catch (error) {
            fail(toError(error))
          }
          own.take(piece, next)
        },
        resolve: (result) => {
          end()
          if (!ended.aborted) onResult(result)
          if (ended.aborted) own.fail(readAbandoned())
          else own.end()
        },
        reject: (error) => {
          end()
          own.fail(error)
        },
      })
      return own.pieces()
    }
    let memory = callerMemory.open(init)
    signal?.addEventListener('abort', leave)
    try {
      try {
        return yield* run(memory)
      } catch (error) {
        // This can only happen at the first chunk.
        if (!(error instanceof NeedsMemory)) throw error
      }
      ;[stream, left] = [new PieceStream(), new AbortController()]
      memory = await callerMemory.reserve(RESULT_MEMORY.stream, init, signal)
      yield* run(memory)
    } finally {
      leave()
      memory.release()
      signal?.removeEventListener('abort', leave)
    }
  }

  #submit<K extends ReadRequest['kind']>(
    request: Extract<ReadRequest, { kind: K }>,
    { holder, signal, resolve, reject, take, hold }: SubmitOptions<K>,
  ): void {
    const flag = this.#flags.follow(signal)
    let failure: Error | undefined
    const { shares, slow } = this
    const wasReady = this.#wasReady
    let turn: { readonly end: (usedMs: number) => void; readonly beganMs: number } | undefined
    const endTurn = (usedMs?: number): void => {
      turn?.end(usedMs ?? performance.now() - turn.beganMs)
      turn = undefined
    }
    /** How long a stream has waited for its consumer. */
    let pausedMs = 0
    const read: Read = {
      holder,
      id: ++this.#lastId,
      request: flag === undefined ? request : { ...request, flag: flag.number },
      askedMs: performance.now(),
      signal,
      isSettled: false,
      mayHold: (bytes, peak) => {
        try {
          if (failure === undefined && !read.isSettled) hold?.(bytes, peak)
        } catch (error) {
          failure = toError(error)
          flag?.raise()
        }
        return failure === undefined
      },
      // A stream keeps its thread but releases its scheduler slot, because the consumer may be arbitrarily slow.
      take:
        take &&
        ((piece, next) => {
          endTurn()
          const sinceMs = performance.now()
          take(piece, (...args) => {
            pausedMs += performance.now() - sinceMs
            next(...args)
          })
        }),
      settle(response, index = 0) {
        if (read.isSettled) return // a reassigned read can finish on its old and its new thread
        read.isSettled = true
        flag?.release()
        const usedMs = response instanceof Error ? turn && performance.now() - turn.beganMs : response.ms
        holder?.count?.('readTimeMs', usedMs ?? 0)
        if (turn && 'result' in response) shares.noteCost(read, response.ms)
        endTurn(usedMs)
        // Reads made before the first thread was ready include its startup time, so keep them out of the slow statement
        // log.
        if (wasReady && failure === undefined && !(take && signal?.aborted))
          slow.note('read', request, performance.now() - read.askedMs - pausedMs)
        if (failure !== undefined) reject(failure)
        else if (response instanceof Error) reject(response)
        else if ('error' in response) reject(fromCallError(response.error))
        else resolve(response.result as ReadResults[K], index) // the result depends on the kind
      },
    }
    const enqueue = (): void => {
      this.#queue.push(read)
      this.#schedule()
    }
    if (!isUntrusted(holder)) {
      enqueue()
      return
    }
    const takeTurn = (isLight: boolean, sinceMs = read.askedMs): void => {
      read.isLight = isLight
      this.shares.takeTurn(holder, signal, isLight).then(
        (end) => {
          turn = { end, beganMs: performance.now() }
          postpone(read, sinceMs)
          if (read.isSettled)
            endTurn(0) // the read's previous thread has finished it meanwhile
          else if (this.#stopped === undefined) enqueue()
          else read.settle(this.#stopped)
        },
        (error: unknown) => {
          if (signal?.aborted !== true) holder.count?.('rejections', 1)
          read.settle(signal?.aborted === true ? readAbandoned() : toError(error))
        },
      )
    }
    read.takeFullTurn = () => {
      const sinceMs = turn?.beganMs
      if (read.isSlow) shares.noteCost(read, TRIAL_MS)
      endTurn(read.isSlow ? TRIAL_MS : 0) // time spent queued behind other reads is not charged
      takeTurn(false, sinceMs)
    }
    takeTurn(this.shares.mayTakeLightTurn(read))
  }

  /** Stops the pool. Pending and later reads reject with `reason`. */
  async stop(reason: Error = notRunning()): Promise<void> {
    this.#stopped ??= reason
    for (const feed of this.#feeds) feed.expire?.()
    clearTimeout(this.#checking)
    clearTimeout(this.#trimming)
    const ends = [...this.#threads].map((thread) => thread.end())
    this.#threads.clear()
    const reads = [...ends.flatMap(({ left }) => left), ...this.#queue]
    this.#queue = []
    for (const read of reads) read.settle(reason)
    await Promise.all(ends.map(({ ended }) => ended))
  }

  /**
   * Schedules a dispatch. While a thread is busy, all reads from one event loop iteration are sent as one group, which
   * saves wake-ups.
   */
  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    const dispatch = (): void => {
      this.#isScheduled = false
      this.#dispatch()
    }
    if ([...this.#threads].some(({ isBusy }) => isBusy)) setImmediate(dispatch)
    else queueMicrotask(dispatch)
  }

  /**
   * Assigns queued reads to the first thread that is not running a long read. Reads that it may not take, or has no
   * room for, go to other threads.
   */
  #dispatch(): void {
    const now = performance.now()
    for (const thread of this.#threads) {
      if (this.#queue.length === 0) return
      const { room } = thread
      if (room === 0 || thread.isStreaming || thread.ranForMs(now) >= LONG_MS) continue
      const admits = this.shares.admission(thread, now)
      const reads: Read[] = []
      const left: Read[] = []
      for (const read of this.#queue)
        (reads.length < room && admits(read, reads[0]) ? reads : left).push(read)
      this.#queue = left
      if (reads.length === 0) continue
      this.shares.markTrials(thread, reads, now)
      thread.give(reads, this.#state, () => this.#state.whole())
      this.#checking ??= setTimeout(() => this.#checkBusy(), CHECK_MS)
    }
    if (this.#queue.length > 0 && this.#threads.size === 0) this.#add()
  }

  #add(): void {
    const control = new SharedArrayBuffer(CONTROL.words * Int32Array.BYTES_PER_ELEMENT)
    const worker = this.#spawnWorker({ readFlags: this.#flags.memory, control })
    let isStarting = true
    const thread: ReaderThread = new ReaderThread(worker, control, {
      onReady: (left) => {
        if (isStarting && this.#threads.size > 1 && this.#queue.length > 1) {
          for (const read of this.#queue) read.isDelayed = true
        }
        isStarting = false
        this.#ready(thread, left)
      },
      onEnd: (error) => this.#lost(thread, error),
    })
    this.#threads.add(thread)
  }

  #ready(thread: ReaderThread, left: readonly Read[]): void {
    this.#overdue.delete(thread)
    this.#requeue(left)
    // Restore FIFO order, or reads requeued for exceeding their trial budget would overtake slow reads that are already
    // waiting.
    if (left.length > 0) this.#queue.sort((a, b) => a.id - b.id)
    if (!this.#wasReady) for (const read of this.#queue) postpone(read)
    this.#wasReady = true
    this.#trimming ??= setTimeout(() => this.#trim(), THREAD_IDLE_MS).unref()
    this.#dispatch()
    this.#updateIdle(thread)
  }

  /** Handles a thread that crashed because of an internal error or a lack of memory. */
  #lost(thread: ReaderThread, error: Error): void {
    this.#logger.warn(
      { error: error.message },
      'a SQL reader thread crashed; its current query fails, and a new thread starts on demand',
    )
    this.#remove(thread, readFailed(error))
    if (!thread.isStarted && this.#threads.size === 0) {
      const failure = engineFailed('the SQL reader failed', error)
      for (const read of this.#queue.splice(0)) read.settle(failure)
    }
    this.#dispatch()
  }

  /** Ends a thread. Its current read fails, and the others go to other threads. */
  #remove(thread: ReaderThread, reason: Error): void {
    const { running } = thread
    const { left, ended } = thread.end()
    ended.catch((error) =>
      this.#logger.error(
        { error: toError(error).message },
        'terminating a SQL reader thread failed; it may use CPU and memory until the node restarts',
      ),
    )
    this.#threads.delete(thread)
    this.#overdue.delete(thread)
    running?.settle(reason)
    this.#requeue(left.filter(({ isSettled }) => !isSettled))
  }

  /**
   * Requeues reads. A read that was expected to be fast (`isLight`) holds only a fraction of a scheduler slot, and must
   * first acquire a full one. Otherwise a single fair share could occupy all threads with its many light reads.
   */
  #requeue(reads: readonly Read[]): void {
    this.#queue.unshift(...reads.filter(({ isLight }) => !isLight))
    for (const read of reads) if (read.isLight) read.takeFullTurn?.()
  }

  #checkBusy(): void {
    this.#checking = undefined
    const now = performance.now()
    for (const thread of [...this.#threads]) {
      const isLong = thread.ranForMs(now) >= LONG_MS
      if (isLong || this.shares.delaysOthers(thread, now)) this.#requeue(thread.withdraw())
      if (isLong) this.#endIfOverdue(thread, now)
    }
    const threads = [...this.#threads]
    // Streaming threads do not count: they are waiting for their consumers.
    const working = threads.filter(({ isStreaming }) => !isStreaming)
    const areAllAtLongReads = working.every((thread) => thread.ranForMs(now) >= LONG_MS)
    if (areAllAtLongReads && working.length < this.#init.readersMax) this.#add()
    this.#dispatch()
    if (this.shares.needsThread(this.#queue, now)) this.#add()
    this.shares.throttle(now)
    if (threads.some(({ isBusy }) => isBusy)) this.#checking ??= setTimeout(() => this.#checkBusy(), CHECK_MS)
  }

  #endIfOverdue(thread: ReaderThread, nowMs: number): void {
    const read = thread.running
    if (read === undefined || !this.#isOverdue(read, thread.workedForMs(nowMs))) return
    if (!this.#overdue.has(thread)) {
      this.#overdue.add(thread)
      return
    }
    this.#logger.warn(
      { statement: read.request.statements[0]?.sql.slice(0, 200) },
      'terminated a reader thread to cancel its query, which had timed out or been aborted',
    )
    this.#remove(thread, this.#whyEnded(read))
  }

  #whyEnded(read: Read): Error {
    if (read.signal?.aborted === true) return readAbandoned()
    return deadlineOf(read) < monotonicMs() ? tooLate() : readTooLong(this.#init.timeBudgetMs)
  }

  #isOverdue(read: Read, ranForMs: number): boolean {
    const { timeBudgetMs } = this.#init
    if (timeBudgetMs > 0 && ranForMs > timeBudgetMs + GRACE_MS) return true
    if (monotonicMs() > deadlineOf(read) + GRACE_MS) return true
    if (read.signal?.aborted !== true) return false
    const since = this.#abandonedSince.get(read) ?? performance.now()
    this.#abandonedSince.set(read, since)
    return performance.now() > since + GRACE_MS
  }

  /** Terminates idle threads, until only `kept` are left. */
  #trim({ idleMs = THREAD_IDLE_MS, kept = 0 } = {}): void {
    clearTimeout(this.#trimming)
    this.#trimming = undefined
    const before = performance.now() - idleMs
    for (const thread of [...this.#threads].reverse()) {
      if (this.#threads.size === kept || thread.isBusy || !thread.isStarted || thread.idleSinceMs > before)
        continue
      this.#remove(thread, notRunning())
    }
    if (this.#threads.size === 0) this.#wasReady = false
    else this.#trimming = setTimeout(() => this.#trim(), THREAD_IDLE_MS).unref()
  }
}

/**
 * Extends a read's deadline by the time since `sinceMs`, so that waiting for the first thread to start, for a
 * scheduler slot or for memory does not count.
 */
function postpone(read: Read, sinceMs = read.askedMs): void {
  read.request = postponed(read.request, sinceMs)
}

function postponed<Request extends ReadRequest>(request: Request, sinceMs: number): Request {
  if (request.kind !== 'query' || request.options.deadlineMs === undefined) return request
  const deadlineMs = request.options.deadlineMs + performance.now() - sinceMs
  return { ...request, options: { ...request.options, deadlineMs } }
}

function deadlineOf({ request }: Read): number {
  return (request.kind === 'query' ? request.options.deadlineMs : undefined) ?? Number.POSITIVE_INFINITY
}
