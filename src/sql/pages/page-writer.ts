/**
 * Tracks dirty pages and writes them to disk. Clean slots are never overwritten, so the last checkpoint survives a
 * crash during any write.
 */
import type { DurableDisk, PageDisk } from './page-disk.ts'
import { type Pages, pageChecksum, SLAB_SLOTS, SLOT_BYTES } from './pages.ts'
import type { Slab } from './shared-memory.ts'
import { grown } from './shared-memory.ts'

/**
 * The number of slots that a checkpoint writes between fsyncs. It is small, so that the Raft log's fsyncs are not
 * delayed for long.
 */
const STEP_SLOTS = 256

/** The state of a slot that is free, or whose content is already on disk. */
const CLEAN = 0
const DIRTY = 1
/**
 * The state of a slot with a checkpoint write in flight. Freeing and reusing the slot overwrites this state, so that
 * when the write completes, it does not wrongly mark the new content as clean.
 */
const WRITING = 2

/** Consecutive slots. */
interface Run {
  readonly first: number
  readonly count: number
}

export class PageWriter {
  readonly #pages: Pages
  readonly #disk: PageDisk
  #marks = new Uint8Array(SLAB_SLOTS)
  /** The writes in flight. Two writes of one slot could complete in either order, so there is one group at a time. */
  #busy: { readonly slab: number; readonly settled: Promise<unknown> } | undefined

  constructor(pages: Pages, disk: PageDisk) {
    this.#pages = pages
    this.#disk = disk
  }

  /** Whether writes from the slab's memory are in flight, which prevents its eviction. */
  isBusy(slab: number): boolean {
    return slab === this.#busy?.slab
  }

  /** Whether an allocated slot's content has been written to disk. */
  isWritten(slot: number): boolean {
    return (this.#marks[slot] ?? CLEAN) === CLEAN
  }

  /** Marks the slot dirty. */
  note(slot: number): void {
    if (slot >= this.#marks.length) this.#marks = grown(this.#marks, slot + 1)
    this.#marks[slot] = DIRTY
  }

  /** Marks a freed slot clean. */
  forget(slot: number): void {
    this.#marks[slot] = CLEAN
  }

  /** Writes the dirty pages of a slab before its eviction. */
  write(slab: number, memory: Slab): void {
    for (const run of this.#runs(slab, () => true)) {
      this.#disk.write(this.#bytesOf(run, memory), run.first * SLOT_BYTES)
      this.#mark(run, DIRTY, CLEAN)
    }
  }

  /**
   * Makes all slots that pass `isIncluded` durable, in steps between which other work can run. Yields the number of
   * bytes that each step wrote.
   */
  async *persist(disk: DurableDisk, isIncluded: (slot: number) => boolean): AsyncGenerator<number> {
    let count = 0
    for (let slab = 0; slab < this.#pages.memory.length; slab++) {
      while (this.#busy !== undefined) await this.#busy.settled // drain an abandoned checkpoint's writes
      const memory = this.#pages.memory[slab]
      if (memory === undefined) continue // the slab was written on eviction
      const runs = this.#runs(slab, isIncluded)
      if (runs.length === 0) continue
      const writes = runs.map((run) => this.#writeLater(disk, run, memory))
      const settled = Promise.allSettled(writes).then(() => {
        this.#busy = undefined
      })
      this.#busy = { slab, settled }
      await settled // no write may stay in flight after an error
      await Promise.all(writes)
      for (const run of runs) count += run.count
      if (count < STEP_SLOTS) continue
      await disk.sync()
      yield count * SLOT_BYTES
      count = 0
    }
    await disk.sync() // also covers slabs evicted meanwhile
    yield count * SLOT_BYTES
  }

  async #writeLater(disk: DurableDisk, run: Run, memory: Slab): Promise<void> {
    this.#mark(run, DIRTY, WRITING)
    try {
      await disk.writeLater(this.#bytesOf(run, memory), run.first * SLOT_BYTES)
      this.#mark(run, WRITING, CLEAN)
    } catch (error) {
      this.#mark(run, WRITING, DIRTY)
      throw error
    }
  }

  #runs(slab: number, isIncluded: (slot: number) => boolean): Run[] {
    const runs: Run[] = []
    const start = slab * SLAB_SLOTS
    const end = start + SLAB_SLOTS
    if (!this.#marks.subarray(start, end).includes(DIRTY)) return runs
    const isDue = (slot: number): boolean => this.#marks[slot] === DIRTY && isIncluded(slot)
    for (let slot = start; slot < end; slot++) {
      if (!isDue(slot)) continue
      const first = slot
      while (slot < end && isDue(slot)) slot++
      runs.push({ first, count: slot - first })
    }
    return runs
  }

  /** Returns the run's bytes, and stores their checksums. */
  #bytesOf({ first, count }: Run, memory: Slab): Uint8Array {
    const from = (first % SLAB_SLOTS) * SLOT_BYTES
    for (let i = 0; i < count; i++) {
      const page = memory.subarray(from + i * SLOT_BYTES, from + (i + 1) * SLOT_BYTES)
      this.#pages.setSum(first + i, pageChecksum(page, first + i))
    }
    return memory.subarray(from, from + count * SLOT_BYTES)
  }

  #mark({ first, count }: Run, from: number, to: number): void {
    for (let slot = first; slot < first + count; slot++)
      if (this.#marks[slot] === from) this.#marks[slot] = to
  }
}
