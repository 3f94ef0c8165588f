/**
 * Drives the row feeds that find changes by rerunning a read and diffing its results, instead of filtering the change
 * history. The read reruns after each commit to one of its tables. It also reruns periodically if its result can change
 * without such a commit. An expensive read is throttled. Live queries, restricted callers' feeds and local replicas
 * each format the diff in their own way.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { FeedEvent } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { monotonicMs, type TablesRead } from '../../sql/index.ts'
import type { HistoryReader } from '../core/subscriber.ts'
import { LIVE_QUERY_LIMITS } from '../limits.ts'

const { cheapMs, clockMs, lookMs, restFactor } = LIVE_QUERY_LIMITS
/** A read's cost is its shortest time over this many runs, because the slower runs may have waited for the CPU. */
const RUNS = 3

export class Rerun<Change> {
  /** The tables that the result depends on. */
  reads: TablesRead = { names: new Set(), isSilent: false, usesClock: false }
  /** The result includes everything up to this index. */
  index = 0
  /** The pause after each run. */
  intervalMs = 0
  protected changes: HistoryReader<Change> | undefined
  readonly #applied: () => number
  readonly #lifetime = new AbortController()
  #costsMs: number[] = []
  #ranMs = 0
  #poll: NodeJS.Timeout | undefined
  #isExpired = false

  /** `applied` returns this node's applied index. */
  constructor(applied: () => number) {
    this.#applied = applied
  }

  get signal(): AbortSignal {
    return this.#lifetime.signal
  }

  /** Attaches the history reader. Call this once, before the first run. */
  async open(changes: Promise<HistoryReader<Change>>): Promise<void> {
    this.changes = await changes
    if (this.signal.aborted) await this.changes.close()
  }

  /** Records a run, and updates the throttling interval. Call this after each run, once `reads` is up to date. */
  hasRun(index: number, costMs: number): void {
    this.index = index
    this.#ranMs = monotonicMs()
    this.#isExpired = false
    this.#costsMs = [...this.#costsMs, costMs].slice(-RUNS)
    const leastMs = Math.min(...this.#costsMs)
    // Round up to a power of two, so that the interval rarely changes: subscribers are notified of each change.
    this.intervalMs = leastMs <= cheapMs ? 0 : 2 ** Math.ceil(Math.log2(leastMs * restFactor))
    clearInterval(this.#poll)
    const { isSilent, usesClock } = this.reads
    if (this.signal.aborted || !(isSilent || usesClock)) return
    const poll = (): void => {
      this.#isExpired = usesClock && (!isSilent || monotonicMs() >= this.#ranMs + clockMs)
      if (this.isDue) this.changes?.seek(this.#applied())
    }
    this.#poll = setInterval(poll, isSilent ? lookMs : clockMs).unref()
  }

  /**
   * Whether the result may have changed without a trace in the history, because it depends on the clock or on a virtual
   * table.
   */
  get isDue(): boolean {
    return this.#isExpired || (this.reads.isSilent && this.#applied() > this.index)
  }

  /** Waits for history events. Resolves no later than when a rerun becomes due (see {@link isDue}). */
  async read(): Promise<readonly FeedEvent<never, Change>[]> {
    const events = (await this.changes?.read()) ?? []
    if (events.length > 0) return events
    throw new DebrosError('NODE_STOPPED', 'the feed has ended', { retryable: true })
  }

  /** Waits out the throttling interval. Call this before each rerun. */
  async rest(): Promise<void> {
    const leftMs = this.#ranMs + this.intervalMs - monotonicMs()
    if (leftMs > 0) await sleep(leftMs, undefined, { signal: this.signal })
  }

  stop(reason?: Error): void {
    this.#lifetime.abort(reason)
    clearInterval(this.#poll)
    void this.changes?.close()
  }
}
