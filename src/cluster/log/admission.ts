/**
 * Fair shares of the log. Entries are applied in order, so every write waits for all that were proposed before it. The leader
 * therefore bounds the apply time that a share may have in the log, and pauses a share that has used too much of it while
 * others write. Trusted callers have no {@link Sharer}, and never wait here.
 *
 * The cost of a SQL write is unknown until it has run, and cheap writes in the past promise nothing. So it first runs as a
 * trial, with a tiny budget, and many trials share a batch. A trial that exceeds its budget leaves no trace; the write is
 * then proposed again with its full budget, and has the share to itself.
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

/** The apply time that is reserved for a write: the budget of a trial, and the default limit of a restricted write. */
export const WORK_MS = { trial: 1, full: 100, kvOperation: 0.02 } as const
/** The cost of replicating and storing an entry, beside applying it. */
const ENTRY_MS = 0.02
const BYTES_PER_MS = 50_000
/** A larger write could take long just to parse, and would be replicated twice. */
const TRIAL_BYTES_MAX = 32 * 1024
/** The assumed duration of a share's trials, until one has been measured. */
const FIRST_TRIAL_MS = 20
/** Every entry reserves this much more, which bounds their number. */
const MARGIN_MS = 0.5
/** A write with its full budget is charged this many times, because all other writers wait for it. */
const FULL_FACTOR = 2
/** Without a delay, callers who retry immediately would leave no time for the work. */
const REJECTION_DELAY_MS = 5
/** How long a turn lasts at most, if its entry is never applied. */
const TURN_MS_MAX = 60_000

export interface LogSharer extends Sharer {
  /** Called on the node that received the request. */
  readonly onRejected?: () => void
}

/** The maximum apply time of a write, and of its trial run if it has one. */
export interface Cost {
  readonly workMs: number
  readonly trialMs?: number
}

/** The limits of a proposal. */
export interface Turn extends CallLimits {
  readonly isTrial?: boolean
  /** Called once the entry is applied. `applyMs` is measured for SQL only. */
  readonly onApplied?: (applyMs: number | undefined) => void
}

export class Admission {
  /** By share: the slowest recent trial. Opening a database and rolling back take time that no budget bounds. */
  readonly #trialMs = new Map<string, number>()
  readonly #places = new FairSlots(PLACES_MAX)
  readonly #scheduler = new FairScheduler({
    // One write with its full budget at a time, and trials of other shares beside it.
    capacity: 1.8 * WORK_MS.full,
    shareCapacity: WORK_MS.full,
    dutyCycle: 1 / 8,
    waitingMax: 4 * PLACES_MAX,
    busy: overShare,
  })

  /** Bounds a share's requests in progress on the node that received them, in place of the load shedder. */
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

  /** Reads are not scheduled. They compete with applying for CPU, though, so trusted reads count as activity. */
  read<T>(sharer: LogSharer | undefined, shedder: LoadShedder, work: () => Promise<T>): Promise<T> {
    if (sharer !== undefined) return this.hold(sharer, 0, work)
    this.noteTrusted()
    return shedder.run(work)
  }

  noteTrusted(): void {
    this.#scheduler.noteOther()
  }

  /**
   * On the leader: calls `propose` on the sharer's turn, and again if the trial run exceeded its budget. A `blocked` write
   * yields its turn while it waits.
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
      // The entry stays in the log when its caller gives up, so the turn must not end then.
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
