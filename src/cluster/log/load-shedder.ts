/**
 * Sheds load: admits only as many requests as can finish without queueing for long. If requests arrive faster than they
 * are served, latency grows until callers no longer want the results. So the excess is rejected immediately, which is
 * cheap, and callers can retry.
 *
 * The node's capacity is not known in advance, so it is inferred from latency. During a short burst, some requests
 * still finish as fast as usual. But if even the fastest request of an interval was slow, there is a standing queue (as
 * in CoDel, RFC 8289). The concurrency limit then follows from Little's law: throughput times the allowed latency.
 * Without a standing queue, there is no limit.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Counters, DebrosError, type Sharer } from '../../base/index.ts'
import { DEFAULT_SHEDDING } from '../defaults.ts'

interface LoadShedderInit {
  /**
   * The target queueing delay: how much longer the fastest request of an interval may take than it would on an idle
   * node.
   */
  readonly waitMs: number
  /** Length of an interval, after which the limit is adjusted. */
  readonly intervalMs: number
  /** The minimum concurrency limit: this many requests are always admitted. */
  readonly inFlightMin: number
  /** If no request has finished for this long, concurrency is capped at its current level. */
  readonly stallMs: number
  readonly onRefusal?: () => void
  /** Sleeps for `ms`, to delay rejections. @default a timer */
  readonly pause?: (ms: number) => Promise<void>
}

/** Separate load shedders for reads and writes, because they queue for different resources. */
export interface LoadShedders {
  readonly reads: LoadShedder
  readonly writes: LoadShedder
}

/** Growth factors of the limit: `fast` if queueing took less than half of `waitMs`, otherwise `slow`. */
const GROWTH = { fast: 1.5, slow: 1.1 }
/** The delay before a rejection is returned to callers in this process and to other nodes. */
const REJECTION_DELAY_MS = 5
/**
 * How long the lowest observed latency serves as the baseline. It must age out, because it may come from cheaper
 * requests than the current ones.
 */
const BEST_AGE_MS = 60_000

export class LoadShedder {
  readonly #init: LoadShedderInit
  readonly #now: () => number
  #inFlight = 0
  #limit = Number.POSITIVE_INFINITY
  #bestMs = Number.POSITIVE_INFINITY
  #lastDone: number
  /** The start of the current interval. The fields below hold that interval's statistics. */
  #since: number
  #done = 0
  #leastMs = Number.POSITIVE_INFINITY
  #peak = 0
  #wasRejectedElsewhere = false
  #pause: Promise<void> | undefined

  /** `now` returns the time in milliseconds on a monotonic clock. */
  constructor(init: LoadShedderInit, now: () => number = () => performance.now()) {
    this.#init = init
    this.#now = now
    this.#since = now()
    this.#lastDone = this.#since
  }

  /** Throws `RAFT_BUSY` if work would be rejected now. */
  check(): void {
    this.#closeInterval(this.#now())
    if (this.#inFlight < this.#limit) return
    this.#init.onRefusal?.()
    // The request has not started, so it is safe to retry.
    throw new DebrosError('RAFT_BUSY', 'the node is overloaded; try again shortly', {
      retryable: true,
    })
  }

  /**
   * Runs `work`, or rejects with `RAFT_BUSY` after a short delay. Without the delay, callers that retry immediately
   * would starve the admitted work.
   *
   * Work with a `sharer` bypasses the shedder, because admission control throttles it instead. Its latency then says
   * nothing about the node's load, and must not cause other requests to be shed.
   */
  async run<T>(work: () => Promise<T>, sharer?: Sharer): Promise<T> {
    if (sharer !== undefined) return await work()
    try {
      this.check()
    } catch (error) {
      await this.#rejectionDelay()
      throw error
    }
    const startedMs = this.#now()
    if (this.#inFlight++ === 0) this.#lastDone = startedMs
    this.#peak = Math.max(this.#peak, this.#inFlight)
    try {
      const result = await work()
      this.#count(startedMs)
      return result
    } catch (error) {
      // Do not record a failed request's latency: it may have been fast only because nothing was done.
      if (error instanceof DebrosError && error.code === 'RAFT_BUSY') this.#wasRejectedElsewhere = true
      throw error
    } finally {
      this.#inFlight--
    }
  }

  /** Delays a rejection. Concurrent rejections share one timer. */
  #rejectionDelay(): Promise<void> {
    this.#pause ??= (this.#init.pause ?? sleep)(REJECTION_DELAY_MS).then(() => {
      this.#pause = undefined
    })
    return this.#pause
  }

  #count(startedMs: number): void {
    const now = this.#now()
    this.#closeInterval(now)
    this.#lastDone = now
    this.#done++
    this.#leastMs = Math.min(this.#leastMs, now - startedMs)
  }

  /** Adjusts the limit when an interval is over. */
  #closeInterval(now: number): void {
    const elapsedMs = now - this.#since
    if (elapsedMs < this.#init.intervalMs) return
    if (this.#done > 0) this.#adjust(elapsedMs)
    else if (this.#inFlight === 0) this.#limit = Number.POSITIVE_INFINITY
    else if (now - this.#lastDone >= this.#init.stallMs) this.#restrict(this.#inFlight)
    this.#since = now
    this.#done = 0
    this.#leastMs = Number.POSITIVE_INFINITY
    this.#peak = this.#inFlight
    this.#wasRejectedElsewhere = false
  }

  #adjust(elapsedMs: number): void {
    const { waitMs } = this.#init
    const isLimited = this.#limit !== Number.POSITIVE_INFINITY
    if (this.#leastMs < this.#bestMs) this.#bestMs = this.#leastMs
    // Raise the baseline latency only while concurrency is unlimited. Under a limit, even the fastest request may have
    // queued.
    else if (!isLimited) {
      this.#bestMs += (this.#leastMs - this.#bestMs) * Math.min(1, elapsedMs / BEST_AGE_MS)
    }
    const waitedMs = this.#leastMs - this.#bestMs
    if (waitedMs > waitMs || this.#wasRejectedElsewhere) {
      this.#restrict((this.#done / elapsedMs) * (this.#bestMs + waitMs))
    } else if (isLimited) {
      const isNeeded = this.#peak > this.#limit / 2
      const growth = waitedMs < waitMs / 2 ? GROWTH.fast : GROWTH.slow
      this.#limit = isNeeded ? Math.ceil(this.#limit * growth) : Number.POSITIVE_INFINITY
    }
  }

  #restrict(inFlight: number): void {
    this.#limit = Math.max(this.#init.inFlightMin, Math.min(this.#limit, Math.ceil(inFlight)))
  }
}

/**
 * Creates the read and write shedders. They count rejections as `refused_reads` and `refused_writes` in the counter
 * group `group`.
 */
export function openShedders(counters: Counters, group: string): LoadShedders {
  const open = (name: string): LoadShedder => {
    counters.declare(group, [name])
    return new LoadShedder({ ...DEFAULT_SHEDDING, onRefusal: () => counters.add(group, name) })
  }
  return { reads: open('refused_reads'), writes: open('refused_writes') }
}
