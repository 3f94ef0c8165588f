/**
 * Fair shares of the reader threads. The cost of a read is unknown until it has run, so shares are kept apart: a thread
 * takes the reads of a second share only while it keeps up, and keeps an untrusted caller's reads apart from all others.
 *
 * Once slow reads occupy all threads of a share, one more thread runs its other reads as trials, with a small budget. So short
 * reads and health checks still pass. A read that exceeds the budget waits for one of the other threads, and starts again.
 * Reads that have waited for a thread to start are trials, too. Otherwise, a short one would wait for a start per slow one.
 *
 * Untrusted callers also take turns, one read each, and are charged its time. While other shares are active, they get an
 * eighth of the cores: a share that has used more pauses between its reads, and long reads pause while they run.
 *
 * One wake-up per read would halve the throughput of an app's end users. So while no other share is active, a statement that was
 * quick the last time takes a light turn: it is a trial, and shares its thread with other light turns of its namespace.
 */
import { availableParallelism } from 'node:os'
import { FairScheduler, type Holder } from '../../base/index.ts'
import { tooManyReads } from '../errors.ts'
import { Recent } from '../text/recent.ts'
import type { Read, ReaderThread } from './reader-thread.ts'

/** A read that has run for this long counts as long. */
export const LONG_MS = 50
const CORES = availableParallelism() / 8
const WAITING_MAX = 16_384
export const WAIT_MS = 60_000

/** About the budget of a trial. */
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
  /** How many full turns, and how many threads, the untrusted callers of a share get. */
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
      callerCapacity: LIGHT_WEIGHT, // any one turn fills it
      dutyCycle: CORES,
      waitingMax: WAITING_MAX,
      busy: tooManyReads,
    })
  }

  /** See `FairScheduler.take`. */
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
   * Call this when a read has ended, or has exceeded its trial budget. A trial is judged by its work, because a busy
   * machine inflates its time.
   */
  noteCost(read: Read, usedMs: number): void {
    const key = statementKey(read)
    if (key === undefined) return
    const isQuick = read.isSlow !== true && usedMs < (read.isLight ? LONG_MS : QUICK_MS)
    const known = this.#statements.get(key)
    if (known === undefined) this.#statements.set(key, { isQuick })
    else known.isQuick = isQuick
  }

  /** Returns a test for the reads that the thread may get now. `first`: the one that would start its batch. */
  admission(thread: ReaderThread, nowMs: number): (read: Read, first: Read | undefined) => boolean {
    const { owner } = thread
    const isBehind = thread.behindMs(nowMs) >= LONG_MS
    const slow = this.#slowOwners(nowMs)
    const others = [...this.#threads].flatMap(
      (other) => (other !== thread && !other.isStreaming && other.owner) || [],
    )
    /** Light reads could otherwise keep the thread busy forever, and overtake one that needs it for itself. */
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

  /** Call this before the thread gets the reads. Moves trials to the front. */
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
   * Whether the read's group already uses its full thread quota, not counting this thread. Any read but a trial may
   * turn out to be slow.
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

  /** Whether reads wait in the thread behind those of another share. */
  delaysOthers(thread: ReaderThread, nowMs: number): boolean {
    const { owner } = thread
    return !!owner && thread.behindMs(nowMs) >= LONG_MS && thread.has((read) => !isSameGroup(owner, read))
  }

  /** Whether a thread should be started, even beyond `readersMax`, because other shares occupy all. */
  needsThread(waiting: readonly Read[], nowMs: number): boolean {
    const working = [...this.#threads].filter(({ isStreaming }) => !isStreaming)
    if (waiting.length === 0 || working.some(({ isBusy }) => !isBusy)) return false
    return waiting.some((read) => {
      // The node's own reads always get a thread.
      if (read.holder !== undefined && working.length > 3 * this.#readersMax) return false
      const own = working.filter(({ owner }) => owner !== undefined && isSameGroup(owner, read))
      return own.length < this.#threadsMax(read) && own.every((thread) => thread.ranForMs(nowMs) >= LONG_MS)
    })
  }

  /** Call this regularly. Slows down the long reads of untrusted callers. */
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

/** A stream cannot start again, because its consumer may already have rows. */
function mayTry({ isSlow, take }: Read): boolean {
  return isSlow !== true && take === undefined
}

/** Undefined for reads that never take a light turn. Only restricted callers are confined to metered functions. */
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

/** All trusted callers of a share are one group, and so are the node's own reads. */
function isSameGroup({ holder: a }: Read, { holder: b }: Read): boolean {
  return a?.share === b?.share && a?.caller === b?.caller
}
