/**
 * Runs short reads on the main thread, with the same reader and budget as an I/O worker: waking a reader thread costs
 * more than most of an app's queries.
 *
 * This thread also runs Raft, and a write needs several turns of its event loop. So all reads together get one time slice
 * per turn, and a backlog goes to the reader pool, which schedules it fairly.
 */

import { runInNewContext } from 'node:vm'
import { type Holder, NEWEST_LEVEL } from '../../base/index.ts'
import { traitsOf } from '../engine/command-traits.ts'
import type { SharedPageFile } from '../pages/page-disk.ts'
import { sqliteCode } from '../shipped-sqlite.ts'
import { monotonicMs } from '../sqlite/execution-guard.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import { Recent } from '../text/recent.ts'
import type { SqlQueryOptions, SqlResult } from '../types.ts'
import { type BudgetedRead, BudgetedReader, READ_BUDGET } from './budgeted-reader.ts'
import { isUntrusted } from './read-shares.ts'
import type { ReaderPool } from './reader-pool.ts'
import { FEED, type VersionFeed } from './version-feed.ts'

export const SLICE_MS = 2
/** How many slices a read may wait for. A short wait is still cheaper than the pool. */
export const TURNS_MAX = 4
/**
 * Opening a database parses its schema, which SQLite's meter cannot interrupt, so V8 does after `timeoutMs`. The
 * namespace then stays in the pool for `banMs`, and twice as long each time. Beyond `burstMs`, opening gets only `share` of
 * this thread's time, or more namespaces than sessions would evict each other at every read.
 */
const OPENING = { timeoutMs: 200, banMs: 10_000, banMsMax: 600_000, burstMs: 300, share: 0.02 }
const BANS_MAX = 256

interface Waiting {
  readonly read: BudgetedRead
  readonly holder: Holder | undefined
  readonly lastTurn: number
  readonly resolve: (results: readonly SqlResult[] | undefined) => void
}

export class InlineReads {
  readonly #pool: ReaderPool
  readonly #pageFile: SharedPageFile | undefined
  readonly #waiting: Waiting[] = []
  readonly #analyses = new AnalysisCache()
  readonly #bans = new Recent<{ ms: number; endsMs: number }>(BANS_MAX)
  #local: { readonly reader: BudgetedReader; readonly feed: VersionFeed }
  #turn = 0
  /** When the time spent on opening databases will be back within its share. */
  #repaidMs = 0

  constructor(pool: ReaderPool, pageFile: SharedPageFile | undefined) {
    this.#pool = pool
    this.#pageFile = pageFile
    this.#local = this.#follow()
  }

  #follow(): { reader: BudgetedReader; feed: VersionFeed } {
    const words = new SharedArrayBuffer(FEED.words * Int32Array.BYTES_PER_ELEMENT)
    const reader = new BudgetedReader({ words, sqlite: sqliteCode(), pageFile: this.#pageFile })
    return { reader, feed: this.#pool.follow(words) }
  }

  /** Resolves with undefined if the pool must run the read. Never rejects. */
  attempt(
    read: BudgetedRead & SqlQueryOptions,
    holder: Holder | undefined,
  ): Promise<readonly SqlResult[] | undefined> | undefined {
    // Only the pool enforces fair shares, and only a restricted caller's work is all metered.
    if (isUntrusted(holder) && (read.caller === undefined || holder.isContended?.())) return undefined
    if (needsPool(read) || !this.#local.reader.accepts(read)) return undefined
    const { statements, batch, caller } = read
    const { usesSession, reshapes } = traitsOf(
      { statements, batch, caller, featureLevel: NEWEST_LEVEL },
      this.#analyses,
    )
    if (usesSession || reshapes) return undefined // each such statement may parse the schema again
    if (this.#waiting.length === 0) setImmediate(this.#runSlice)
    return new Promise((resolve) => {
      this.#waiting.push({ read, holder, lastTurn: this.#turn + TURNS_MAX, resolve })
    })
  }

  /** Runs a plain read ahead of all others, for a transaction that others wait for. Undefined if it is not short. */
  now(read: BudgetedRead): readonly SqlResult[] | undefined {
    const { reader, feed } = this.#local
    let results: readonly SqlResult[] | undefined
    if (reader.accepts(read))
      reader.move(feed.next(), () => {
        results = this.#run(read, performance.now())
      })
    return results
  }

  /** Call this after each new version, because the reader's old one may keep memory alive. */
  releaseMemory(): void {
    const { reader, feed } = this.#local
    if (feed.isStale) reader.move(feed.next(), () => {})
  }

  /** Call this when the pool stops. It will reject the waiting reads. */
  close(): void {
    for (const { resolve } of this.#waiting.splice(0)) resolve(undefined)
  }

  readonly #runSlice = (): void => {
    const waiting = this.#waiting
    if (waiting.length === 0) return
    const { reader, feed } = this.#local
    reader.move(feed.next(), () => {
      let nowMs = performance.now()
      const endsMs = nowMs + SLICE_MS
      while (waiting.length > 0 && nowMs < endsMs && reader === this.#local.reader) {
        const { read, holder, resolve } = waiting.shift() as Waiting
        const results = this.#run(read, nowMs)
        const tookMs = performance.now() - nowMs
        nowMs += tookMs
        if (tookMs >= OPENING.timeoutMs) this.#ban(read.namespace)
        holder?.count?.('readTimeMs', tookMs)
        if (results !== undefined) this.#pool.slow.note('read', read, tookMs)
        resolve(results)
      }
    })
    this.#turn++
    while (waiting[0] !== undefined && waiting[0].lastTurn <= this.#turn) waiting.shift()?.resolve(undefined)
    if (waiting.length > 0) setImmediate(this.#runSlice)
  }

  #ban(namespace: string): void {
    const { ms = OPENING.banMs, endsMs = 0 } = this.#bans.get(namespace) ?? {}
    const nowMs = performance.now()
    if (nowMs >= endsMs)
      this.#bans.set(namespace, { ms: Math.min(2 * ms, OPENING.banMsMax), endsMs: nowMs + ms })
  }

  #run(read: BudgetedRead, beganMs: number): readonly SqlResult[] | undefined {
    const { reader, feed } = this.#local
    if (beganMs < (this.#bans.get(read.namespace)?.endsMs ?? 0)) return undefined
    if (reader.isOpen(read)) return reader.query(read)
    if ((this.#repaidMs - beganMs) * OPENING.share > OPENING.burstMs) return undefined
    try {
      return runInNewContext('run()', { run: () => reader.query(read) }, { timeout: OPENING.timeoutMs })
    } catch {
      this.#ban(read.namespace)
      // The reader was stopped at an arbitrary point, without any cleanup.
      feed.close()
      this.#local = this.#follow()
      return undefined
    } finally {
      this.#repaidMs = Math.max(this.#repaidMs, beganMs) + (performance.now() - beganMs) / OPENING.share
    }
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
