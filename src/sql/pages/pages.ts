/**
 * One thread's view of the page store: 4 KiB slots, grouped into slabs of up to 1 MiB. A slab is either in (shareable)
 * memory or on disk. A slot in use never changes, so threads need not agree on where a slab is.
 */

import { crc32 } from 'node:zlib'
import { EngineFailure } from '../errors.ts'
import type { PageDisk } from './page-disk.ts'
import type { Slab } from './shared-memory.ts'
import { noteUnused } from './shared-memory.ts'

/** The size of our database pages, which are always written as a whole. */
export const SLOT_BYTES = 4096
/** The size of a block, the unit in which files are hashed. */
export const FILE_BLOCK_BYTES = 32 * 1024
/** Slots per slab. A slot's number is its slab's number times this, plus its index in the slab. */
export const SLAB_SLOTS = 256
export const SLAB_BYTES = SLAB_SLOTS * SLOT_BYTES
/** The slot table entry of a page that has no storage, and reads as zeros. */
export const NO_SLOT = -1
/** The read-ahead for sequential reads. */
const AHEAD_SLOTS = 32
/** Checksums are allocated in blocks of this many slots. */
const SUMS_SLOTS = 64 * SLAB_SLOTS

/** The slabs that have changed. */
export interface PagesChange {
  /** Set for a complete description rather than a delta. */
  readonly isWhole: boolean
  /** The changed slabs. `memory` is undefined if a slab is on disk or unused. */
  readonly slabs: readonly { readonly number: number; readonly memory: SharedArrayBuffer | undefined }[]
  /** All checksums. */
  readonly sums: readonly SharedArrayBuffer[]
}

export const DAMAGED = 'the disk returns other bytes than were written to it, in the file "pages"'

export class Pages {
  /** The slabs in memory. */
  readonly memory: (Slab | undefined)[] = []
  /** Checksums of the slots on disk. */
  readonly #sums: Uint32Array<SharedArrayBuffer>[] = []
  readonly disk: PageDisk | undefined
  readonly #page = new Uint8Array(SLOT_BYTES)
  /** The read-ahead buffer and its first slot. Later writes may have made it stale, which the checksums reveal. */
  #ahead = new Uint8Array(0)
  #aheadFirst = 0
  #lastLoaded = NO_SLOT

  /**
   * `disk` holds the evicted slabs.
   * @default evicted pages cannot be read
   */
  constructor(disk?: PageDisk) {
    this.disk = disk
  }

  isInMemory(slot: number): boolean {
    return slot === NO_SLOT || this.memory[Math.floor(slot / SLAB_SLOTS)] !== undefined
  }

  /** The bytes of a slot. Valid until the next call. */
  slot(slot: number): Uint8Array {
    const slab = this.memory[Math.floor(slot / SLAB_SLOTS)]
    if (slab === undefined) {
      this.#load(slot, this.#page)
      return this.#page
    }
    const at = (slot % SLAB_SLOTS) * SLOT_BYTES
    return slab.subarray(at, at + SLOT_BYTES)
  }

  /**
   * Copies up to `target.length` bytes of a file, starting at `offset`, and returns the number copied. `table` maps the
   * file's pages to slots, and `size` is its length in bytes.
   */
  read(table: Int32Array, size: number, target: Uint8Array, offset: number): number {
    const end = Math.min(offset + target.length, size)
    let position = offset
    while (position < end) {
      const within = position % SLOT_BYTES
      const count = Math.min(SLOT_BYTES - within, end - position)
      const slot = table[Math.floor(position / SLOT_BYTES)] as number // the table covers all `size` bytes
      this.#copy(slot, within, target, position - offset, count)
      position += count
    }
    return Math.max(0, end - offset)
  }

  #copy(slot: number, within: number, target: Uint8Array, to: number, count: number): void {
    if (slot === NO_SLOT) {
      target.fill(0, to, to + count)
      return
    }
    const number = Math.floor(slot / SLAB_SLOTS)
    const slab = this.memory[number]
    if (slab !== undefined) {
      const from = (slot % SLAB_SLOTS) * SLOT_BYTES + within
      target.set(slab.subarray(from, from + count), to)
      this.disk?.noteUse(number)
    } else if (count === SLOT_BYTES) this.#load(slot, target.subarray(to, to + count))
    else {
      this.#load(slot, this.#page)
      target.set(this.#page.subarray(within, within + count), to)
    }
  }

  #load(slot: number, target: Uint8Array): void {
    if (this.disk === undefined) throw new EngineFailure('a page of a database is not in memory')
    const isNext = slot === this.#lastLoaded + 1
    this.#lastLoaded = slot
    this.disk.noteUse(Math.floor(slot / SLAB_SLOTS))
    if (this.#takeAhead(slot, target)) return
    if (isNext) {
      if (this.#ahead.length === 0) this.#ahead = new Uint8Array(AHEAD_SLOTS * SLOT_BYTES)
      this.disk.read(this.#ahead, slot * SLOT_BYTES)
      this.#aheadFirst = slot
      target.set(this.#ahead.subarray(0, SLOT_BYTES))
    } else this.disk.read(target, slot * SLOT_BYTES)
    this.check(target, slot)
  }

  #takeAhead(slot: number, target: Uint8Array): boolean {
    const at = (slot - this.#aheadFirst) * SLOT_BYTES
    if (at < 0 || at >= this.#ahead.length) return false
    target.set(this.#ahead.subarray(at, at + SLOT_BYTES))
    return pageChecksum(target, slot) === this.sumOf(slot)
  }

  /** Verifies a page against its slot's checksum, and throws on a mismatch. */
  check(page: Uint8Array, slot: number): void {
    if (pageChecksum(page, slot) === this.sumOf(slot)) return
    this.disk?.noteDamage?.(slot)
    throw new EngineFailure(DAMAGED)
  }

  /** The checksum of a slot on disk. */
  sumOf(slot: number): number | undefined {
    return this.#sums[Math.floor(slot / SUMS_SLOTS)]?.[slot % SUMS_SLOTS]
  }

  /** Stores a slot's checksum in shared memory, where other threads see it too. */
  setSum(slot: number, sum: number): void {
    const block = Math.floor(slot / SUMS_SLOTS)
    while (this.#sums.length <= block) {
      this.#sums.push(new Uint32Array(new SharedArrayBuffer(SUMS_SLOTS * Uint32Array.BYTES_PER_ELEMENT)))
    }
    const sums = this.#sums[block] as Uint32Array
    sums[slot % SUMS_SLOTS] = sum
  }

  /** Applies slab changes published by the writing thread. Returns true if some memory is no longer used. */
  apply({ isWhole, slabs, sums }: PagesChange): boolean {
    const unused = isWhole ? this.memory.splice(slabs.length) : []
    for (const { number, memory } of slabs) {
      const before = this.memory[number]
      if (before?.buffer === memory) continue
      if (before !== undefined) unused.push(before)
      this.memory[number] = memory && new Uint8Array(memory)
    }
    for (let block = this.#sums.length; block < sums.length; block++) {
      this.#sums.push(new Uint32Array(sums[block] as SharedArrayBuffer))
    }
    noteUnused(unused)
    return unused.length > 0
  }

  /** The state of all slabs rather than a delta, for a thread that has not seen the pages yet. */
  whole(): PagesChange {
    return { ...this.describe([...this.memory.keys()]), isWhole: true }
  }

  /** Describes these slabs for another thread. Requires shared memory. */
  describe(numbers: Iterable<number>): PagesChange {
    const slabs = [...numbers].map((number) => ({
      number,
      memory: this.memory[number]?.buffer as SharedArrayBuffer | undefined,
    }))
    return { isWhole: false, slabs, sums: this.#sums.map(({ buffer }) => buffer) }
  }

  /** Releases all slabs. Call this after the last read. */
  discard(): void {
    noteUnused(this.memory)
    this.memory.length = 0
  }
}

/** A page's CRC-32, seeded with the slot number so that it also detects misdirected writes. */
export function pageChecksum(page: Uint8Array, slot: number): number {
  return crc32(page, slot)
}

/** Readers copy a shared slot table in sections of this many entries, see `SlotTable`. */
export const SECTION_SLOTS = 1024

/** A complete slot table: `base` with the changes in `moved` applied. */
export interface WholeTable {
  /** The base slot table. It is immutable, because threads share it. */
  readonly base: Int32Array
  /** Pairs of a table index and its slot. */
  readonly moved: Int32Array<ArrayBuffer>
}

/**
 * Allocates a base slot table. Only large tables use shared memory, because sharing a small one costs more than copying
 * it.
 */
export function newBase(count: number): Int32Array {
  if (count <= SECTION_SLOTS) return new Int32Array(count)
  return new Int32Array(new SharedArrayBuffer(count * Int32Array.BYTES_PER_ELEMENT))
}
