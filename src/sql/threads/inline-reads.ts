/**
 * Runs short reads on the main thread, with the same reader and budget as an I/O worker: waking a reader thread costs
 * more than most of an app's queries.
 *
 * This thread also runs Raft, and a write needs several turns of its event loop. So all reads together get one time slice
 * per turn, and a backlog goes to the reader pool, which schedules it fairly.
 */
import type { Holder } from '../../base/index.ts'
import type { SharedPageFile } from '../pages/page-disk.ts'
import { sqliteCode } from '../shipped-sqlite.ts'
import { monotonicMs } from '../sqlite/execution-guard.ts'
import type { SqlQueryOptions, SqlResult } from '../types.ts'
import { type BudgetedRead, BudgetedReader, READ_BUDGET } from './budgeted-reader.ts'
import { isUntrusted } from './read-shares.ts'
import type { ReaderPool } from './reader-pool.ts'
import { FEED, type VersionFeed } from './version-feed.ts'

export const SLICE_MS = 2
/** How many slices a read may wait for. A short wait is still cheaper than the pool. */
export const TURNS_MAX = 4
/** Parsing a large schema cannot be interrupted. After a slice that long, reads stay off this thread for a multiple of it. */
const OVERRUN = { ms: 100, restFactor: 20 }

interface Waiting {
  readonly read: BudgetedRead
  readonly holder: Holder | undefined
  readonly lastTurn: number
  readonly resolve: (results: readonly SqlResult[] | undefined) => void
}

export class InlineReads {
  readonly #reader: BudgetedReader
  readonly #feed: VersionFeed
  readonly #slow: ReaderPool['slow']
  readonly #waiting: Waiting[] = []
  #turn = 0
  #restsUntilMs = 0

  constructor(pool: Pick<ReaderPool, 'follow' | 'slow'>, pageFile: SharedPageFile | undefined) {
    const words = new SharedArrayBuffer(FEED.words * Int32Array.BYTES_PER_ELEMENT)
    this.#reader = new BudgetedReader({ words, sqlite: sqliteCode(), pageFile })
    this.#feed = pool.follow(words)
    this.#slow = pool.slow
  }

  /** Resolves with undefined if the pool must run the read. Never rejects. */
  attempt(
    read: BudgetedRead & SqlQueryOptions,
    holder: Holder | undefined,
  ): Promise<readonly SqlResult[] | undefined> | undefined {
    // Only the pool enforces fair shares, and only a restricted caller's work is all metered.
    if (isUntrusted(holder) && (read.caller === undefined || holder.isContended?.())) return undefined
    if (needsPool(read) || performance.now() < this.#restsUntilMs || !this.#reader.accepts(read))
      return undefined
    if (this.#waiting.length === 0) setImmediate(this.#runSlice)
    return new Promise((resolve) => {
      this.#waiting.push({ read, holder, lastTurn: this.#turn + TURNS_MAX, resolve })
    })
  }

  /** Call this after each new version, because the reader's old one may keep memory alive. */
  releaseMemory(): void {
    if (this.#feed.isStale) this.#reader.move(this.#feed.next(), () => {})
  }

  /** Call this when the pool stops. It will reject the waiting reads. */
  close(): void {
    for (const { resolve } of this.#waiting.splice(0)) resolve(undefined)
  }

  readonly #runSlice = (): void => {
    const waiting = this.#waiting
    if (waiting.length === 0) return
    const beganMs = performance.now()
    let nowMs = beganMs
    this.#reader.move(this.#feed.next(), () => {
      while (waiting.length > 0 && nowMs < beganMs + SLICE_MS) {
        const { read, holder, resolve } = waiting.shift() as Waiting
        const results = this.#reader.query(read)
        const tookMs = performance.now() - nowMs
        nowMs += tookMs
        holder?.count?.('readTimeMs', tookMs)
        if (results !== undefined) this.#slow.note('read', read, tookMs)
        resolve(results)
      }
    })
    const isOverrun = nowMs - beganMs > OVERRUN.ms
    if (isOverrun) this.#restsUntilMs = nowMs + OVERRUN.restFactor * (nowMs - beganMs)
    this.#turn += isOverrun ? TURNS_MAX : 1
    while (waiting[0] !== undefined && waiting[0].lastTurn <= this.#turn) waiting.shift()?.resolve(undefined)
    if (waiting.length > 0) setImmediate(this.#runSlice)
  }
}

/** Whether the read has an option that the budgeted reader ignores, or a limit below its budget. */
function needsPool({
  qualifyColumns,
  timeMs,
  seed,
  deadlineMs,
  runMs,
  valueBytesMax,
}: SqlQueryOptions): boolean {
  if (qualifyColumns === true || timeMs !== undefined || seed !== undefined) return true
  if (deadlineMs !== undefined && deadlineMs < monotonicMs() + TURNS_MAX * READ_BUDGET.ms) return true
  return (runMs ?? Infinity) < READ_BUDGET.ms || (valueBytesMax || Infinity) < READ_BUDGET.bytes
}
