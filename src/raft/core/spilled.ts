/**
 * The compacted entries that the driver can still read from disk (see catch-up-log.ts). The core only needs their
 * terms. All of them are committed, so they are never replaced.
 */
import { assert } from '../../base/index.ts'
import type { LogPosition } from './types.ts'

export class SpilledRange {
  /** The index just before the first spilled entry. The term at this index is also recorded. */
  #base = 0
  /** The last position of each term, in order. Empty if there are no entries. */
  #ends: LogPosition[] = []

  /** Adds the entries that follow `previous`. */
  extend(previous: LogPosition, entries: readonly LogPosition[]): void {
    if (this.#ends.length === 0) this.#base = previous.index
    else assert(this.#ends.at(-1)?.index === previous.index, 'spilled entries are contiguous')
    for (const { index, term } of [previous, ...entries]) {
      if (this.#ends.at(-1)?.term === term) this.#ends.pop()
      this.#ends.push({ index, term })
    }
  }

  dropThrough(index: number): void {
    this.#ends = this.has(index + 1) ? this.#ends.filter((end) => end.index >= index) : []
    this.#base = index
  }

  has(index: number): boolean {
    return index > this.#base && this.term(index) !== undefined
  }

  term(index: number): number | undefined {
    return index < this.#base ? undefined : this.#ends.find((end) => end.index >= index)?.term
  }

  /**
   * Estimates the last index at which another log may match the spilled entries, like `RaftLog.agreementBefore`.
   * `index` must not be past the last spilled entry.
   */
  agreementBefore(index: number, term: number): number {
    return Math.min(index, this.#ends.findLast((end) => end.term <= term)?.index ?? this.#base)
  }
}
