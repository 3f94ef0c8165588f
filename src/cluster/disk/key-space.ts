/**
 * LevelDB's demands on the disk. It rewrites its files in the background, while checkpoints retain the old ones, and it
 * stops the node if that fails. Deleted keys free no space until their files are rewritten.
 */
import type { KvMachine } from '../../kv/index.ts'

/** More than LevelDB rewrites between the snapshots of a node that is short of space. */
const RESERVE_BYTES_MAX = 512 * 1024 * 1024
/** Each of the last two checkpoints may retain its own copy of files that have since been rewritten. */
const RETAINED_COPIES = 2
/** Compaction is repeated once the keys have shrunk to this share of their peak. */
const SHRUNK = 0.8
const SPARE_BYTES = 16 * 1024 * 1024

export class KeySpace {
  readonly #kv: Pick<KvMachine, 'sizes' | 'freeSpace'>
  #bytes: number | undefined
  /** Since the last compaction. It is unknown what an earlier process has deleted. */
  #peakBytes = Infinity
  #shrankMs = -Infinity
  /** When the last compaction ended, until the files that it replaced are deleted. */
  #compactedMs: number | undefined
  #isBusy = false

  constructor(kv: Pick<KvMachine, 'sizes' | 'freeSpace'>) {
    this.#kv = kv
  }

  /** By how much the disk's reserve must be larger. */
  get reserveBytes(): number {
    return Math.min(RETAINED_COPIES * (this.#bytes ?? 0), RESERVE_BYTES_MAX)
  }

  /** Measures the keys, and compacts them if that is worthwhile and fits into `usableBytes`. Returns whether files changed. */
  async update(usableBytes: number): Promise<boolean> {
    if (this.#isBusy) return false
    this.#isBusy = true
    try {
      const isCompacted = await this.#compact(usableBytes)
      return (await this.#sweep()) || isCompacted
    } finally {
      this.#isBusy = false
    }
  }

  async #compact(usableBytes: number): Promise<boolean> {
    const before = this.#bytes
    let bytes = 0
    for (const { keys, topics } of (await this.#kv.sizes(false)).values()) bytes += keys + topics
    this.#bytes = bytes
    this.#peakBytes = Math.max(this.#peakBytes, bytes)
    const isShrinking = before === undefined || bytes < before
    if (isShrinking) this.#shrankMs = performance.now()
    if (
      isShrinking ||
      bytes + SPARE_BYTES / 4 > SHRUNK * this.#peakBytes ||
      2 * bytes + SPARE_BYTES > usableBytes
    )
      return false
    if (!(await this.#kv.freeSpace?.('compact', this.#shrankMs))) return false
    this.#peakBytes = bytes
    this.#compactedMs = performance.now()
    return true
  }

  async #sweep(): Promise<boolean> {
    if (this.#compactedMs === undefined) return false
    if (!(await this.#kv.freeSpace?.('sweep', this.#compactedMs))) return false
    this.#compactedMs = undefined
    return true
  }
}
