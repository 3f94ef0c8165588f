/**
 * Schedules reads fairly on the reader threads. Each read is charged to a fair share (see `Holder`). A read's cost is
 * unknown until it has run, so fair shares are isolated from each other: a thread accepts reads from several of them
 * only while it has no backlog, and keeps an untrusted caller's reads apart from all others.
 *
 * A trial run attempts a read within a small work budget. If the budget is exceeded, the read restarts once a regular
 * thread is free. When slow reads occupy all threads of a fair share, one extra thread gives its other reads a trial
 * run, so that short reads and health checks still succeed. Reads that have waited for a thread to start also get a
 * trial run. Otherwise each slow read would block the next new thread, and a short read would wait for one thread
 * startup per slow read ahead of it.
 *
 * Untrusted callers also need a scheduler slot (a "turn") for each read, and are charged for its running time. While
 * other fair shares are active, these callers get an eighth of the cores. Beyond that quota they must pause between
 * reads, and their long reads are throttled while running.
 *
 * One thread wake-up per read would halve the throughput for an app's end users. So while no other fair share is
 * active, a statement that was fast last time takes only a fraction of a slot (a "light turn"). It gets a trial run, on
 * the same thread as the other such reads of its namespace.
 */
import { availableParallelism } from 'node:os'
import { FairScheduler, type Holder } from '../../base/index.ts'
import { tooManyReads } from '../errors.ts'
import { Recent } from '../text/recent.ts'
import type { Read, ReaderThread } from './reader-thread.ts'

/** The running time after which the scheduler treats a read as long-running. */
export const LONG_MS = 50
const CORES = availableParallelism() / 8
const WAITING_MAX = 16_384
export const WAIT_MS = 60_000

/** Roughly how long a trial run (a first attempt at a read, with a small work budget) can last. */
export const TRIAL_MS = 10
const QUICK_MS = 2
const LIGHT_WEIGHT = 1 / 16
const STATEMENTS_MAX = 512
const STATEMENT_LENGTH_MAX = 5_000

export function isUntrusted(holder: Holder | undefined): holder is Holder & { readonly caller: string } {
  return holder?.caller !== undefined
}

export class ReadShares {
  readonly #readersMax: number
  /**
   * The maximum number of scheduler slots that all untrusted callers in one fair-share group may hold together. The
   * same limit applies to their reader threads.
   */
  readonly #shareCapacity: number
  readonly #threads: ReadonlySet<ReaderThread>
  readonly #turns: FairScheduler
  readonly #statements = new Recent<{ isQuick: boolean }>(STATEMENTS_MAX)

  constructor(threads: ReadonlySet<ReaderThread>, readersMax: number) {
    this.#threads = threads
    this.#readersMax = readersMax
    this.#shareCapacity = Math.max(1, readersMax - 1)
    this.#turns = new FairScheduler({
      capacity: 2 * readersMax,
      shareCapacity: this.#shareCapacity,
      callerCapacity: LIGHT_WEIGHT, // one read at a time per caller
      dutyCycle: CORES,
      waitingMax: WAITING_MAX,
      busy: tooManyReads,
    })
  }

  /** Waits for a scheduler slot, see `FairScheduler.take`. With `isLight`, the read takes only a fraction of a slot. */
  takeTurn(holder: Holder & { readonly caller: string }, signal: AbortSignal | undefined, isLight = false) {
    if (holder.isContended?.() === true) this.#turns.noteOther()
    return this.#turns.take(holder, { timeoutMs: WAIT_MS, signal }, isLight ? LIGHT_WEIGHT : 1)
  }

  mayTakeLightTurn(read: Read): boolean {
    const key = statementKey(read)
    if (key === undefined || !mayTry(read) || read.holder?.isContended?.() === true) return false
    return this.#statements.get(key)?.isQuick === true
  }

  /**
   * Records whether a statement was fast. Call this when a read finishes, or exceeds the small work budget of a trial
   * run. A trial run is judged by its work rather than its duration, which a busy machine would inflate.
   */
  noteCost(read: Read, usedMs: number): void {
    const key = statementKey(read)
    if (key === undefined) return
    const isQuick = read.isSlow !== true && usedMs < (read.isLight ? LONG_MS : QUICK_MS)
    const known = this.#statements.get(key)
    if (known === undefined) this.#statements.set(key, { isQuick })
    else known.isQuick = isQuick
  }

  /**
   * Returns a predicate for whether a read may be assigned to the thread now. Its `first` argument is the first read of
   * the group being assembled.
   */
  admission(thread: ReaderThread, nowMs: number): (read: Read, first: Read | undefined) => boolean {
    const { owner } = thread
    const isBehind = thread.behindMs(nowMs) >= LONG_MS
    const slow = this.#slowOwners(nowMs)
    const others = [...this.#threads].flatMap(
      (other) => (other !== thread && !other.isStreaming && other.owner) || [],
    )
    /**
     * Set once a read is waiting for exclusive use of the thread. Fast (`isLight`) reads of different callers then stop
     * sharing the thread, or they could starve the waiting read.
     */
    let hasWaiter = false
    return (read, first) => {
      if (isUntrusted(read.holder) && countInShare(others, read) >= this.#shareCapacity) return false
      if (countInGroup(slow, read) >= this.#threadsMax(read)) return false
      if (!mayTry(read) && this.#isSpare(thread, read, nowMs)) return false
      const ahead = owner ?? first
      if (ahead === undefined || isSameGroup(ahead, read)) return true
      const mayMix =
        ahead.isLight && read.isLight
          ? !hasWaiter && ahead.request.namespace === read.request.namespace
          : !isUntrusted(ahead.holder) && !isUntrusted(read.holder)
      hasWaiter ||= !mayMix
      return mayMix && !isBehind
    }
  }

  /**
   * Marks the reads that must run as trials, with a small work budget, and moves them to the front. Call this before
   * sending the reads to the thread.
   */
  markTrials(thread: ReaderThread, reads: Read[], nowMs: number): void {
    let hasTrials = false
    for (const read of reads) {
      const isTrial = mayTry(read) && (read.isDelayed || read.isLight || this.#isSpare(thread, read, nowMs))
      if (isTrial || read.request.isTrial === true) read.request = { ...read.request, isTrial }
      hasTrials ||= isTrial
    }
    if (hasTrials) reads.sort((a, b) => Number(!a.request.isTrial) - Number(!b.request.isTrial))
  }

  /**
   * Whether the read's scheduling group already occupies its full quota of threads, not counting `thread`. A read
   * occupies its thread as soon as it is assigned, because it may turn out to be slow. Low-budget trial runs are the
   * exception.
   */
  #isSpare(thread: ReaderThread, read: Read, nowMs: number): boolean {
    if (this.#threads.size <= this.#readersMax) return false
    const occupied = [...this.#threads].filter((other) => {
      const { owner } = other
      if (other === thread || owner === undefined || other.isStreaming) return false
      if (isSameGroup(owner, read) && other.ranForMs(nowMs) >= LONG_MS) return true
      return other.has((given) => given.request.isTrial !== true && isSameGroup(given, read))
    })
    return occupied.length >= this.#readersMax
  }

  #threadsMax(read: Read): number {
    return this.#readersMax + (mayTry(read) ? 1 : 0)
  }

  /** Whether the thread has a backlog in which reads of one fair-share group are stuck behind those of another. */
  delaysOthers(thread: ReaderThread, nowMs: number): boolean {
    const { owner } = thread
    return !!owner && thread.behindMs(nowMs) >= LONG_MS && thread.has((read) => !isSameGroup(owner, read))
  }

  /** Whether to start a thread, even beyond `readersMax`, because other fair shares occupy all existing threads. */
  needsThread(waiting: readonly Read[], nowMs: number): boolean {
    const working = [...this.#threads].filter(({ isStreaming }) => !isStreaming)
    if (waiting.length === 0 || working.some(({ isBusy }) => !isBusy)) return false
    return waiting.some((read) => {
      // The node's internal reads are exempt from this cap.
      if (read.holder !== undefined && working.length > 3 * this.#readersMax) return false
      const own = working.filter(({ owner }) => owner !== undefined && isSameGroup(owner, read))
      return own.length < this.#threadsMax(read) && own.every((thread) => thread.ranForMs(nowMs) >= LONG_MS)
    })
  }

  /** Throttles the long reads of untrusted callers. Call this periodically. */
  throttle(nowMs: number): void {
    const long = [...this.#threads].filter((thread) => {
      const holder = thread.owner?.holder
      const isLong = thread.isStreaming ? thread.workedForMs(nowMs) > 0 : thread.ranForMs(nowMs) >= LONG_MS
      return isLong && isUntrusted(holder) && holder.isContended?.() === true
    })
    const restFactor = Math.max(0, long.length / CORES - 1)
    for (const thread of this.#threads) thread.throttle(long.includes(thread) ? restFactor : 0)
  }

  #slowOwners(nowMs: number): Read[] {
    return [...this.#threads].flatMap((thread) =>
      !thread.isStreaming && thread.ranForMs(nowMs) >= LONG_MS ? (thread.owner ?? []) : [],
    )
  }
}

/**
 * Whether the read may run as a trial, which restarts if it exceeds a small budget. Streams cannot restart, because the
 * consumer may already have rows.
 */
function mayTry({ isSlow, take }: Read): boolean {
  return isSlow !== true && take === undefined
}

/**
 * The key under which a statement is remembered as fast. Undefined if the read never qualifies for a lightweight
 * scheduler slot. Only restricted callers qualify, because others can call SQL functions whose work is not metered.
 */
function statementKey({ request }: Read): string | undefined {
  const { kind, namespace, statements } = request
  const isRestricted = kind === 'query' && request.options.caller !== undefined
  const sql = isRestricted && statements.length === 1 ? statements[0]?.sql : undefined
  return sql === undefined || sql.length > STATEMENT_LENGTH_MAX ? undefined : `${namespace} ${sql}`
}

function countInShare(reads: readonly Read[], read: Read): number {
  return reads.filter(({ holder }) => holder?.share === read.holder?.share).length
}

function countInGroup(reads: readonly Read[], read: Read): number {
  return reads.filter((other) => isSameGroup(other, read)).length
}

/**
 * Whether two reads are in the same scheduling group. All trusted callers of a fair share form one group, as do the
 * node's internal reads.
 */
function isSameGroup({ holder: a }: Read, { holder: b }: Read): boolean {
  return a?.share === b?.share && a?.caller === b?.caller
}
