/** A read-only view of a file that another thread writes: the slot table of one version. */
import { assert } from '../../base/index.ts'
import { type BlockFile, type FileChange, temporaryIn, type UndoableFile } from './block-file.ts'
import { usedBytes } from './free-pages.ts'
import { NO_SLOT, newBase, Pages, SECTION_SLOTS, SLOT_BYTES, type WholeTable } from './pages.ts'

function refuse(): never {
  assert(false, 'nobody writes what another thread writes')
}

export class FileView implements UndoableFile {
  readonly #pages: Pages
  readonly #table = new SlotTable()
  #size = 0
  #schema = 0
  #usedBytes: number | undefined
  #changeCounter = 1

  /** `pages`: this thread's view of the page store. */
  constructor(pages = new Pages()) {
    this.#pages = pages
  }

  get size(): number {
    return this.#size
  }

  newTemporary(): BlockFile {
    return temporaryIn(this.#pages.disk?.temporary?.())
  }

  get changeCounter(): number {
    return this.#changeCounter
  }

  get usedBytes(): number {
    this.#usedBytes ??= usedBytes(this)
    return this.#usedBytes
  }

  /** SQLite's schema cookie, which changes whenever the schema does. */
  get schema(): number {
    return this.#schema
  }

  read(target: Uint8Array, offset: number): number {
    return this.#table.read(this.#pages, this.#size, target, offset)
  }

  write(): never {
    return refuse()
  }

  truncate(): never {
    return refuse()
  }

  begin(): never {
    return refuse()
  }

  revert(): never {
    return refuse()
  }

  settle(): never {
    return refuse()
  }

  /** Moves to the next version in which the file was changed. */
  apply({ base, size, schema, moved }: FileChange): void {
    if (base !== undefined) this.#table.reset(base)
    // After a truncation, the slot table keeps stale entries past the file's end. They are harmless: if the file grows
    // again, `moved` lists all new pages and overwrites those entries.
    for (let i = 0; i < moved.length; i += 2) this.#table.set(moved[i] as number, moved[i + 1] as number)
    this.#size = size
    this.#schema = schema
    this.#usedBytes = undefined
    this.#changeCounter = (this.#changeCounter + 1) >>> 0
  }

  /** The file's complete state rather than a delta, for a reader thread that has not seen the file yet. */
  whole(): FileChange {
    const table = this.#table.whole(Math.ceil(this.#size / SLOT_BYTES))
    return { isWhole: true, size: this.#size, schema: this.#schema, ...table }
  }
}

const SECTION_BYTES = SECTION_SLOTS * SLOT_BYTES
/** A new shared table is built once more than this fraction of the sections has changed. */
const CHANGED_PART_MAX = 1 / 8
const NONE = new Int32Array(0)

/**
 * A reader thread's map from a file's pages to their slots. It takes a megabyte per gigabyte of file, so all threads
 * share an immutable base table, and each copies only the sections that have changed since.
 */
export class SlotTable {
  #base: Int32Array = NONE
  #sections: Int32Array[] = []
  /** For each section, whether it is a private copy rather than a view of the shared base table. */
  #isOwn: boolean[] = []

  /** Replaces the whole table with `base`. */
  reset(base: Int32Array): void {
    this.#base = base
    this.#sections = []
    this.#isOwn = []
    for (let at = 0; at < base.length; at += SECTION_SLOTS) {
      this.#sections.push(base.length <= SECTION_SLOTS ? base : base.subarray(at, at + SECTION_SLOTS))
      this.#isOwn.push(false)
    }
  }

  get(at: number): number {
    return this.#sections[Math.floor(at / SECTION_SLOTS)]?.[at % SECTION_SLOTS] ?? NO_SLOT
  }

  set(at: number, slot: number): void {
    const number = Math.floor(at / SECTION_SLOTS)
    const place = at % SECTION_SLOTS
    let section = this.#sections[number] ?? NONE
    if (place >= section.length || this.#isOwn[number] !== true) {
      const length = place < section.length ? section.length : Math.min(SECTION_SLOTS, 2 * (place + 1))
      const copy = new Int32Array(length).fill(NO_SLOT, section.length)
      copy.set(section)
      section = copy
      this.#sections[number] = copy
      this.#isOwn[number] = true
    }
    section[place] = slot
  }

  /** Like {@link Pages.read}, for a file of `size` bytes whose pages are all in the table. */
  read(pages: Pages, size: number, target: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(target.length, size - offset))
    for (let done = 0; done < count; ) {
      const number = Math.floor((offset + done) / SECTION_BYTES)
      const start = number * SECTION_BYTES
      const section = this.#sections[number] as Int32Array // in bounds
      const rest = done === 0 ? target : target.subarray(done)
      done += pages.read(section, Math.min(size - start, SECTION_BYTES), rest, offset + done - start)
    }
    return count
  }

  /** Exports the first `count` entries of the slot table for another thread, as a shared base table plus changes. */
  whole(count: number): WholeTable {
    const numbers = Array.from({ length: Math.ceil(count / SECTION_SLOTS) }, (_, number) => number)
    const changed = numbers.filter((number) => this.#isOwn[number])
    if (changed.length <= CHANGED_PART_MAX * numbers.length) {
      return { base: this.#base, moved: this.#movedIn(changed, count) }
    }
    const base = newBase(count)
    for (const number of numbers) {
      const at = number * SECTION_SLOTS
      base.set((this.#sections[number] as Int32Array).subarray(0, count - at), at)
    }
    this.reset(base)
    return { base, moved: new Int32Array(0) }
  }

  #movedIn(numbers: readonly number[], count: number): Int32Array<ArrayBuffer> {
    const moved: number[] = []
    for (const number of numbers) {
      const end = Math.min(count, (number + 1) * SECTION_SLOTS)
      for (let at = number * SECTION_SLOTS; at < end; at++) {
        const slot = this.get(at)
        if (slot !== this.#base[at]) moved.push(at, slot)
      }
    }
    return Int32Array.from(moved)
  }
}
