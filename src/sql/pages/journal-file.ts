/**
 * SQLite's rollback journal, which holds the original of every changed page. The database file retains those anyway
 * until its undo scope ends, so a long journal only refers to them. Otherwise, deleting a gigabyte would need a
 * gigabyte of free disk space.
 */
import { assert } from '../../base/index.ts'
import type { BlockFile, VfsFile } from './block-file.ts'
import { SLOT_BYTES } from './pages.ts'

/** Stored as it is. More than `journal_size_limit`, so that no reference outlives its transaction. */
const HEAD_BYTES = 2 * 1024 * 1024
const NUMBER_BYTES = 4

export class JournalFile implements VfsFile {
  readonly #stored: BlockFile
  readonly #database: BlockFile
  /** The pages that `#stored` omits: their ascending offsets in the journal, and their slots in the database. */
  readonly #offsets: number[] = []
  readonly #slots: number[] = []

  constructor(database: BlockFile) {
    this.#database = database
    this.#stored = database.newTemporary()
  }

  get size(): number {
    return this.#stored.size + this.#slots.length * SLOT_BYTES
  }

  write(source: Uint8Array, offset: number): void {
    const isPage = offset >= HEAD_BYTES && offset === this.size && source.length % SLOT_BYTES === 0
    if (!isPage) {
      const omitted = this.#omittedBefore(offset)
      assert(
        offset + source.length <= (this.#offsets[omitted] ?? Infinity),
        'a page in the journal never changes',
      )
      this.#stored.write(source, offset - omitted * SLOT_BYTES)
      return
    }
    const number = Buffer.alloc(NUMBER_BYTES) // precedes each page
    this.read(number, offset - NUMBER_BYTES)
    for (let at = 0; at < source.length; at += SLOT_BYTES) {
      const part = source.subarray(at, at + SLOT_BYTES)
      const slot = this.#database.originalSlot((number.readUInt32BE() - 1) * source.length + at)
      if (slot !== undefined && Buffer.compare(this.#database.readSlot(slot), part) === 0) {
        this.#offsets.push(offset + at)
        this.#slots.push(slot)
      } else this.#stored.write(part, this.#stored.size)
    }
  }

  read(target: Uint8Array, offset: number): number {
    const end = Math.min(offset + target.length, this.size)
    for (let at = offset; at < end; ) {
      const omitted = this.#omittedBefore(at)
      const next = this.#offsets[omitted] ?? Infinity
      const part = target.subarray(at - offset, Math.min(end, at < next ? next : next + SLOT_BYTES) - offset)
      if (at < next) this.#stored.read(part, at - omitted * SLOT_BYTES)
      else
        part.set(
          this.#database
            .readSlot(this.#slots[omitted] as number)
            .subarray(at - next, at - next + part.length),
        )
      at += part.length
    }
    return Math.max(0, end - offset)
  }

  truncate(size: number): void {
    const omitted = this.#omittedBefore(size)
    assert(size <= (this.#offsets[omitted] ?? Infinity), 'the journal is not cut within a page')
    this.#offsets.length = this.#slots.length = omitted
    this.#stored.truncate(size - omitted * SLOT_BYTES)
  }

  /** The number of omitted pages that end at or before the offset. */
  #omittedBefore(offset: number): number {
    let [low, high] = [0, this.#offsets.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#offsets[middle] as number) + SLOT_BYTES <= offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
