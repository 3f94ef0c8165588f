/**
 * Admission control, which divides the log's apply time fairly among groups of callers, called fair shares. Entries are
 * applied in order, so every write waits for all earlier proposals. The leader therefore bounds the apply time that
 * each share may have in flight, and pauses a share that has used too much while others are writing. Trusted callers
 * have no {@link Sharer}, and never wait here.
 *
 * The cost of a SQL write is unknown until it has run, even if the caller's earlier writes were cheap. So a write first
 * gets a trial run with a tiny time budget, which lets many writes fit into one batch. A trial run that exceeds its
 * budget is rolled back. The write is then proposed again with its full budget, as the only write in flight for its
 * share.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type CallLimits,
  countdown,
  DebrosError,
  FairScheduler,
  FairSlots,
  hasErrorCode,
  type Sharer,
  withinLimits,
} from '../../base/index.ts'
import { BYTES_PER_PLACE, PLACES_MAX } from '../defaults.ts'
import type { LoadShedder } from './load-shedder.ts'

/**
 * Apply time reserved for a write. `trial` is the tiny budget of its first attempt, the trial run. `full` is the
 * default time limit of a restricted caller's write.
 */
export const WORK_MS = { trial: 1, full: 100, kvOperation: 0.02 } as const
/** The cost of replicating and storing an entry, on top of applying it. */
const ENTRY_MS = 0.02
const BYTES_PER_MS = 50_000
/**
 * The largest write that first gets a trial run with a tiny time budget. Just parsing a larger write could take long,
 * and it would be replicated twice if the trial failed.
 */
const TRIAL_BYTES_MAX = 32 * 1024
/**
 * The initial estimate of how long a trial run (a write's first attempt, with a tiny time budget) takes. Each fair
 * share uses it until one of its trial runs has been measured.
 */
const FIRST_TRIAL_MS = 20
/**
 * Extra time reserved for every entry. It ensures that even very cheap entries cannot be in flight in unlimited
 * numbers.
 */
const MARGIN_MS = 0.5
/**
 * The penalty for a write that runs with its full time budget: its caller is charged this multiple of the apply time,
 * because the write holds up all other writers.
 */
const FULL_FACTOR = 2
/** Rejections are delayed by this much. Otherwise, callers that retry immediately would starve the admitted work. */
const REJECTION_DELAY_MS = 5
/** How long a write keeps its scheduler reservation if its entry is never applied. */
const TURN_MS_MAX = 60_000

export interface LogSharer extends Sharer {
  /** Called when the request is rejected, on the node that received it. */
  readonly onRejected?: () => void
}

/** The maximum apply time of a write. `trialMs` is the smaller budget of its first attempt (trial run), if it gets one. */
export interface Cost {
  readonly workMs: number
  readonly trialMs?: number
}

/** The options of one proposal, including its timeout and abort signal. */
export interface Turn extends CallLimits {
  readonly isTrial?: boolean
  /** Called once the entry is applied. `applyMs` is measured for SQL only. */
  readonly onApplied?: (applyMs: number | undefined) => void
}

export class Admission {
  /**
   * For each fair share, the duration of its slowest recent trial run (a write's first attempt, with a tiny time
   * budget). This can exceed the budget, which does not cover opening a database or rolling back.
   */
  readonly #trialMs = new Map<string, number>()
  readonly #places = new FairSlots(PLACES_MAX)
  readonly #scheduler = new FairScheduler({
    // Room for one full-budget write at a time, plus trial runs from other fair shares.
    capacity: 1.8 * WORK_MS.full,
    shareCapacity: WORK_MS.full,
    dutyCycle: 1 / 8,
    waitingMax: 4 * PLACES_MAX,
    busy: overShare,
  })

  /**
   * Runs `work` while holding admission slots. The slots limit how many requests a fair share has in flight on the node
   * that receives them. Requests that hold slots bypass the load shedder.
   */
  async hold<T>(sharer: LogSharer, bytes: number, work: () => Promise<T>): Promise<T> {
    const release = this.#places.take(sharer, 1 + Math.floor(bytes / BYTES_PER_PLACE))
    try {
      if (release !== undefined) return await work()
      await sleep(REJECTION_DELAY_MS)
      throw overShare()
    } catch (error) {
      if (error instanceof DebrosError && error.code === 'RAFT_BUSY') sharer.onRejected?.()
      throw error
    } finally {
      release?.()
    }
  }

  /**
   * Admits a read. Reads never wait in the scheduler. But they compete for CPU with applying the log, so a trusted
   * caller's read is reported to the scheduler as competing activity.
   */
  read<T>(sharer: LogSharer | undefined, shedder: LoadShedder, work: () => Promise<T>): Promise<T> {
    if (sharer !== undefined) return this.hold(sharer, 0, work)
    this.noteTrusted()
    return shedder.run(work)
  }

  noteTrusted(): void {
    this.#scheduler.noteOther()
  }

  /**
   * On the leader, calls `propose` once the scheduler admits the write. If the first attempt exceeds its small trial
   * budget, calls `propose` again with the full budget. If `blocked` returns a promise, the write releases its
   * scheduler reservation, awaits the promise, and queues again.
   */
  async propose<T>(
    sharer: Sharer,
    { workMs, trialMs, bytes }: Cost & { readonly bytes: number },
    limits: CallLimits,
    propose: (turn: Turn) => Promise<T>,
    blocked?: (left: () => CallLimits) => Promise<void> | undefined,
  ): Promise<T> {
    const left = countdown(limits)
    const entryMs = ENTRY_MS + bytes / BYTES_PER_MS
    const inTurn = async (reservedMs: number, isTrial: boolean): Promise<T> => {
      const recentMs = (): number => this.#trialMs.get(sharer.share) ?? FIRST_TRIAL_MS
      const expectedMs = isTrial ? Math.max(reservedMs, recentMs()) : reservedMs
      const weight = Math.min(MARGIN_MS + entryMs + expectedMs, WORK_MS.full)
      const end = await this.#scheduler.take(sharer, left(), weight)
      const waiting = blocked?.(left)
      if (waiting !== undefined) {
        end(0)
        return await waiting.then(() => inTurn(reservedMs, isTrial))
      }
      let usedMs = 0
      const onApplied = (applyMs = reservedMs): void => {
        usedMs = entryMs + applyMs * (reservedMs < WORK_MS.full ? 1 : FULL_FACTOR)
        if (isTrial) this.#trialMs.set(sharer.share, Math.max(applyMs, recentMs() / 2))
      }
      // The entry stays in the log even if its caller gives up, so its reservation must outlast the caller's timeout.
      const proposing = propose({ timeoutMs: Math.max(limits.timeoutMs, TURN_MS_MAX), isTrial, onApplied })
      const ended = proposing.finally(() => end(usedMs))
      const settled = ended.catch(() => {})
      await withinLimits<void>(left(), 'unknown', (done) => settled.then(() => done(undefined)))
      return await ended
    }
    if (trialMs === undefined || bytes > TRIAL_BYTES_MAX) return await inTurn(workMs, false)
    return await inTurn(trialMs, true).catch((error: unknown) => {
      if (!hasErrorCode(error, 'REQUEST_FORGOTTEN')) throw error
      return inTurn(workMs, false)
    })
  }
}

export function overShare(): DebrosError {
  const message = 'the caller or its namespace has its fair share of requests in progress; try again shortly'
  return new DebrosError('RAFT_BUSY', message, { retryable: true })
}
