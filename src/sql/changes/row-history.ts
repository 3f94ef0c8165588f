/**
 * Row histories: the recent row changes of each namespace that has subscribers. Any number of readers can follow a
 * history, each with its own cursor. This is replicated state, so a cursor means the same on every node.
 *
 * A log entry starts a history, which expires unless a later entry renews it. Expiry follows the timestamps in the log,
 * so a faulty node cannot end a history on its own. Those timestamps come from wall clocks, which may jump. So a
 * history's age is the sum of the time gaps between consecutive entries, with each gap capped at a minute.
 *
 * A history is bounded by count and size. Readers can detect missing changes, because they are told the log index after
 * which the history has no gaps.
 */
import { ROW_HISTORY_LIMITS } from '../limits.ts'
import { EntryBlocks, type RecordedChanges } from './entry-blocks.ts'
import type { RowHistoryEntry, RowHistoryPage, RowHistoryReadLimits } from './types.ts'

type RowHistoryLimits = Readonly<Record<keyof typeof ROW_HISTORY_LIMITS, number>>

/** A namespace's row history as stored in a snapshot. Its entries are immutable. */
export interface RowHistoryState {
  readonly namespace: string
  /** The log index after which the history has no gaps. */
  readonly completeSince: number
  /** The history's remaining TTL. */
  readonly leftMs: number
  /** The time of the last log entry. */
  readonly seenMs: number
  /** Oldest first. */
  readonly entries: Iterable<RowHistoryEntry> & { readonly length: number }
}

/** The memory that an entry takes besides its bytes. */
const ENTRY_BYTES = 200
/** The most that the clock for history expiry advances between two log entries, however far apart their timestamps are. */
const STEP_MS_MAX = 60_000

class RowHistory {
  completeSince: number
  keptUntilMs: number
  bytes = 0
  readonly entries = new EntryBlocks()

  constructor(completeSince: number, keptUntilMs: number, entries: Iterable<RowHistoryEntry>) {
    this.completeSince = completeSince
    this.keptUntilMs = keptUntilMs
    for (const { index, timeMs, changes } of entries) {
      const { tables, missing, bytes: memory, length, jsonBytesMax } = changes
      this.entries.push(index, timeMs, { tables, missing, memory, length, jsonBytesMax })
      this.settleNext()
    }
  }

  /** Commits the next tentative entry. Returns false if there is none. */
  settleNext(): boolean {
    const length = this.entries.settleNext()
    if (length === undefined) return false
    this.bytes += length + ENTRY_BYTES
    return true
  }

  dropOldest(): void {
    this.completeSince = this.entries.oldestIndex ?? this.completeSince
    this.bytes -= this.entries.dropOldest() + ENTRY_BYTES
  }
}

export class RowHistories {
  readonly #limits: RowHistoryLimits
  readonly #histories = new Map<string, RowHistory>()
  /**
   * The clock for history expiry, advanced by log entry timestamps. It counts from when the first history began, or
   * from when the restored snapshot was taken.
   */
  #clockMs = 0
  /** The index and timestamp of the last log entry seen. */
  #seenIndex = 0
  #seenMs = 0
  /** The earliest expiry of any history, in terms of `#clockMs`. */
  #nextEndMs = Number.POSITIVE_INFINITY
  #bytes = 0
  /** The history whose newest entries are not committed yet, if any. */
  #tentative: RowHistory | undefined

  constructor(limits: RowHistoryLimits = ROW_HISTORY_LIMITS) {
    this.#limits = limits
  }

  has(namespace: string): boolean {
    return this.#histories.has(namespace)
  }

  /** Starts a namespace's row history at log index `index`, or renews its TTL. Returns true if the history is new. */
  keep(namespace: string, index: number, timeMs: number): boolean {
    this.#advance(index, timeMs)
    const known = this.#histories.get(namespace)
    const keptUntilMs = this.#clockMs + this.#limits.keptMs
    if (known !== undefined) known.keptUntilMs = keptUntilMs
    else this.#histories.set(namespace, new RowHistory(index, keptUntilMs, []))
    this.#nextEndMs = Math.min(this.#nextEndMs, keptUntilMs)
    return known === undefined
  }

  /**
   * Clears a namespace's row history, and restarts it at log index `index`. Subscribers with an older cursor get a
   * reset.
   */
  empty(namespace: string, index: number): void {
    const history = this.#histories.get(namespace)
    if (history === undefined) return
    this.#bytes -= history.bytes
    this.#histories.set(namespace, new RowHistory(index, history.keptUntilMs, []))
  }

  /** Whether a history would expire while entries with these timestamps are applied. */
  endsDuring(timesMs: readonly number[]): boolean {
    if (this.#histories.size === 0) return false
    let [clockMs, seenMs] = [this.#clockMs, this.#seenMs]
    for (const timeMs of timesMs) {
      clockMs += passed(seenMs, timeMs)
      seenMs = timeMs
    }
    return clockMs > this.#nextEndMs
  }

  /** Advances the expiry clock. Idempotent per index, because applying an entry may take several attempts. */
  #advance(index: number, timeMs: number): void {
    if (index <= this.#seenIndex) return
    this.#clockMs = this.#histories.size === 0 ? 0 : this.#clockMs + passed(this.#seenMs, timeMs)
    this.#seenIndex = index
    this.#seenMs = timeMs
  }

  /** Drops expired histories, and returns whether there were any. Call this for each log entry. */
  endOld(index: number, timeMs: number): boolean {
    this.#advance(index, timeMs)
    if (this.#clockMs <= this.#nextEndMs) return false
    let hasEnded = false
    this.#nextEndMs = Number.POSITIVE_INFINITY
    for (const [namespace, history] of this.#histories) {
      if (history.keptUntilMs < this.#clockMs) {
        this.#bytes -= history.bytes
        this.#histories.delete(namespace)
        hasEnded = true
      } else this.#nextEndMs = Math.min(this.#nextEndMs, history.keptUntilMs)
    }
    return hasEnded
  }

  /**
   * Tentatively adds a log entry's changes to the namespace's history, if it has one. Commit them with {@link settle},
   * or roll them back with {@link takeBack}. Until then, further entries may be added only for the same namespace.
   */
  try(
    namespace: string,
    source: { readonly index: number; readonly timeMs: number },
    changes: RecordedChanges,
  ): void {
    const history = this.#tentative ?? this.#histories.get(namespace)
    if (history === undefined) return
    this.#tentative = history
    history.entries.push(source.index, source.timeMs, changes)
  }

  takeBack(): void {
    this.#tentative?.entries.takeBack()
    this.#tentative = undefined
  }

  /**
   * Commits the tentative entries. Eviction runs after each entry, so that the result does not depend on how entries
   * were grouped.
   */
  settle(): void {
    const history = this.#tentative
    if (history === undefined) return
    this.#tentative = undefined
    const { entriesMax, bytesMax, totalBytesMax } = this.#limits
    for (let before = history.bytes; history.settleNext(); before = history.bytes) {
      while (history.entries.count > entriesMax || history.bytes > bytesMax) history.dropOldest()
      this.#bytes += history.bytes - before
      while (this.#bytes > totalBytesMax) this.#dropOldest()
    }
  }

  /** Evicts the oldest entry across all namespaces. */
  #dropOldest(): void {
    let found: RowHistory | undefined
    for (const history of this.#histories.values()) {
      const { oldestIndex } = history.entries
      if (oldestIndex !== undefined && oldestIndex < (found?.entries.oldestIndex ?? Number.POSITIVE_INFINITY))
        found = history
    }
    if (found === undefined) return
    const before = found.bytes
    found.dropOldest()
    this.#bytes += found.bytes - before
  }

  /** The first entries after `after`, at least one if there are any. */
  read(namespace: string, after: number, limits: RowHistoryReadLimits): RowHistoryPage {
    const history = this.#histories.get(namespace)
    const entries: RowHistoryEntry[] = []
    if (history === undefined) return { completeSince: undefined, entries, hasMore: false }
    const { completeSince } = history
    let bytes = 0
    for (const entry of history.entries.after(after)) {
      const isFull = entries.length >= limits.entriesMax || bytes >= limits.bytesMax
      if (entries.length > 0 && isFull) return { completeSince, entries, hasMore: true }
      entries.push(entry)
      bytes += entry.changes.length + ENTRY_BYTES
    }
    return { completeSince, entries, hasMore: false }
  }

  /** Returns an immutable snapshot of all histories, sorted by namespace. */
  snapshot(): readonly RowHistoryState[] {
    return [...this.#histories]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([namespace, { completeSince, keptUntilMs, entries }]) => ({
        namespace,
        completeSince,
        entries: entries.slice(),
        leftMs: keptUntilMs - this.#clockMs,
        seenMs: this.#seenMs,
      }))
  }

  restore(states: readonly RowHistoryState[]): void {
    this.#histories.clear()
    this.#bytes = 0
    this.#nextEndMs = Number.POSITIVE_INFINITY
    this.#clockMs = 0
    this.#seenIndex = 0
    for (const { namespace, completeSince, leftMs, seenMs, entries } of states) {
      const history = new RowHistory(completeSince, leftMs, entries)
      this.#histories.set(namespace, history)
      this.#bytes += history.bytes
      this.#seenMs = seenMs
      this.#nextEndMs = Math.min(this.#nextEndMs, leftMs)
    }
  }
}

function passed(fromMs: number, untilMs: number): number {
  return Math.min(Math.max(0, untilMs - fromMs), STEP_MS_MAX)
}
