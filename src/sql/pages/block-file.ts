/**
 * A file whose pages live in a `PageStore`. Snapshots and the versions seen by reader threads cost almost nothing,
 * because they share the file's pages copy-on-write (see page-store.ts, versions.ts). Growing never moves existing
 * data. A block's hash is computed on demand, and cached until the block is written.
 */

import { createHash } from 'node:crypto'
import { assert } from '../../base/index.ts'
import { EngineFailure } from '../errors.ts'
import { BLOCK_PAGES, BlockHashes, readPlaces } from './block-places.ts'
import type { StoredSnapshot } from './file-snapshot.ts'
import type { PageDisk } from './page-disk.ts'
import { PageStore } from './page-store.ts'
import { DAMAGED, NO_SLOT, newBase, type Pages, SLOT_BYTES, type WholeTable } from './pages.ts'
import { grown, noteUnusedTable } from './shared-memory.ts'
import type { Versions } from './versions.ts'

/** The offset of the schema cookie in a database's header (sqlite.org/fileformat2.html, section 1.3). */
const SCHEMA_COOKIE_AT = 40
const cookie = new Uint8Array(4)

/** The page cache of each temporary file. */
const TEMPORARY_CACHE_BYTES = 32 * 1024 * 1024

/** The cost of scanning one slot table entry, relative to moving a page. */
const SCAN_COST = 1 / 2048

/** The initial length of a file's slot table. */
const PARTS_MIN = 4

/** The operations that SQLite needs. */
export interface VfsFile {
  readonly size: number
  /** Copies up to `target.length` bytes from `offset`. Returns the number of bytes. */
  read(target: Uint8Array, offset: number): number
  write(source: Uint8Array, offset: number): void
  truncate(size: number): void
}

/**
 * A file whose changes can be undone, even after SQLite has committed them. SQLite's own journal cannot do that,
 * because it is discarded after each autocommit statement.
 */
export interface UndoableFile extends VfsFile {
  /** Starts an undo scope. Earlier changes become permanent. */
  begin(): void
  /** Undoes everything since {@link begin}. */
  revert(): void
  /** Keeps the changes. */
  settle(): void
}

/** The differences between a version of a file and the previous one. */
export interface FileChange {
  /** Set for the first version, which includes the whole slot table. */
  readonly isWhole: boolean
  /** The complete slot table, to which the changes in `moved` apply. Only set if `isWhole` is true. */
  readonly base?: WholeTable['base'] | undefined
  readonly size: number
  /** SQLite's schema cookie, which changes whenever the schema does. */
  readonly schema: number
  /** Pairs of a slot table index and its new slot. */
  readonly moved: Int32Array<ArrayBuffer>
}

/** The budget of a compaction step: how many more pages it may move, and how many it has moved. */
export interface Budget {
  left: number
  moved: number
}

/** The state of a file at `begin`, for `revert`. */
interface Before {
  readonly size: number
  readonly count: number
  /**
   * The undo log: pairs of a page index and its previous slot. If a page appears repeatedly, its first pair has the
   * original slot.
   */
  readonly changed: number[]
  /** For each page, the position of its original slot in the first `length` numbers of `changed`, or 0. Built on demand. */
  index?: { readonly positions: Int32Array; length: number }
}

/** With fewer changed pages, copies cost less than the index. */
const RESTORED_PAGES_MIN = 256

function indexedOriginal({ changed, index }: Before, at: number): number | undefined {
  const position = index?.positions[at]
  return position ? changed[position] : undefined
}

export class BlockFile implements UndoableFile {
  readonly #store: PageStore
  readonly #pages: Pages
  readonly #versions: Versions
  /** The slot table: the slot of each page of the file. May be longer than the file. */
  #table = new Int32Array(PARTS_MIN)
  /** The number of pages. */
  #count = 0
  #size = 0
  #hashes = new BlockHashes()
  /** Slot table changes since the last {@link takeChange}. Undefined if the whole table must be sent. */
  #moved: number[] | undefined
  #isChanged = true
  #isDiscarded = false
  #before: Before | undefined

  /**
   * `store` holds the file's pages. Files must share a store if readers are to see them at one consistent version.
   * @default a new in-memory store
   */
  constructor(store = new PageStore()) {
    this.#store = store
    this.#pages = store.pages
    this.#versions = store.versions
  }

  get size(): number {
    return this.#size
  }

  get isDiscarded(): boolean {
    return this.#isDiscarded
  }

  /**
   * Verifies a block's pages on disk. Returns how many corrupt pages were rewritten from memory, and throws if the
   * block cannot be repaired.
   */
  scrub(block: number): number {
    const hash = createHash('sha256')
    let rewritten = 0
    for (let at = block * BLOCK_PAGES; at < (block + 1) * BLOCK_PAGES; at++) {
      const slot = at < this.#count ? (this.#table[at] as number) : NO_SLOT
      hash.update(slot === NO_SLOT ? ZEROS : this.#store.scrub(slot, () => rewritten++))
    }
    const found = hash.digest()
    if (!found.equals(this.#hashes.get(block) ?? found)) throw new EngineFailure(DAMAGED)
    this.#hashes.set(block, found) // cache it for the next scrub: without peers, no state digest would do so
    return rewritten
  }

  /** Whether one of the file's pages is stored in this slot. */
  isIn(slot: number): boolean {
    return this.#table.subarray(0, this.#count).includes(slot)
  }

  newTemporary(): BlockFile {
    return temporaryIn(this.#pages.disk?.temporary?.())
  }

  read(target: Uint8Array, offset: number): number {
    return this.#pages.read(this.#table, this.#size, target, offset)
  }

  /** Writing after the end fills the gap with zeros. */
  write(source: Uint8Array, offset: number): void {
    this.#versions.touch()
    const end = offset + source.length
    this.#extendTo(Math.ceil(end / SLOT_BYTES))
    let position = offset
    while (position < end) {
      const within = position % SLOT_BYTES
      const count = Math.min(SLOT_BYTES - within, end - position)
      const from = position - offset
      const at = Math.floor(position / SLOT_BYTES)
      const part = count === source.length ? source : source.subarray(from, from + count)
      // SQLite zeroes the pages that it frees. Deleting must not need room for them.
      if (count === SLOT_BYTES && part[0] === 0 && Buffer.compare(part, ZEROS) === 0)
        this.#replaceSlot(at, NO_SLOT)
      else if (!this.#restore(at, part)) this.#writable(at, count === SLOT_BYTES).set(part, within)
      position += count
    }
    this.#size = Math.max(this.#size, end)
    this.#isChanged = true
  }

  /** Gives a zeroed page its original slot back, if that has this content, so that rolling back a large deletion needs no room. */
  #restore(at: number, content: Uint8Array): boolean {
    const before = this.#before
    if (before === undefined || this.#table[at] !== NO_SLOT || before.changed.length < 2 * RESTORED_PAGES_MIN)
      return false
    before.index ??= { positions: new Int32Array(before.count), length: 0 }
    const { changed, index } = before
    for (; index.length < changed.length; index.length += 2)
      index.positions[changed[index.length] as number] ||= index.length + 1
    const slot = indexedOriginal(before, at)
    if (slot === undefined || Buffer.compare(this.readSlot(slot), content) !== 0) return false
    this.#setSlot(at, slot)
    return true
  }

  truncate(size: number): void {
    if (size >= this.#size) return
    this.#versions.touch()
    const count = Math.ceil(size / SLOT_BYTES)
    this.#shorten(count)
    // The truncated part must read as zeros if the file grows again.
    if (size % SLOT_BYTES !== 0) this.#writable(count - 1, false).fill(0, size % SLOT_BYTES)
    this.#size = size
    this.#isChanged = true
    this.#store.reclaim()
  }

  begin(): void {
    this.settle()
    this.#versions.close() // freeze the current pages, so that later writes copy them
    this.#before = { size: this.#size, count: this.#count, changed: [] }
  }

  revert(): void {
    const before = this.#before
    if (before === undefined) return
    this.#before = undefined
    this.#versions.touch()
    this.#shorten(before.count)
    this.#extendTo(before.count)
    const { changed } = before
    for (let i = changed.length - 2; i >= 0; i -= 2) {
      const at = changed[i] as number
      if (this.#table[at] !== indexedOriginal(before, at)) this.#store.retire(this.#table[at] as number)
      this.#setSlot(at, changed[i + 1] as number)
    }
    this.#size = before.size
    this.#isChanged = true
  }

  /** The slot of the page at `offset`, if it keeps its content until the undo scope ends, even if the page changes. */
  originalSlot(offset: number): number | undefined {
    const at = offset / SLOT_BYTES
    const slot = at < Math.min(this.#count, this.#before?.count ?? 0) ? this.#table[at] : undefined
    return slot === undefined || this.#store.isNew(slot) ? undefined : slot
  }

  /** The result is valid until the next read. */
  readSlot(slot: number): Uint8Array {
    return slot === NO_SLOT ? ZEROS : this.#pages.slot(slot)
  }

  settle(): void {
    const { changed = [] } = this.#before ?? {}
    this.#before = undefined
    for (let i = 1; i < changed.length; i += 2)
      if (changed[i] !== this.#table[changed[i - 1] as number]) this.#store.retire(changed[i] as number)
  }

  snapshot(): StoredSnapshot {
    const version = this.#versions.close()
    this.#versions.pin(version)
    const size = this.#size
    const table = this.#table.slice(0, this.#count)
    let isHeld = true
    return {
      size,
      read: (target, offset) => {
        assert(isHeld, 'a snapshot is not read after its release')
        return this.#pages.read(table, size, target, offset)
      },
      blockHash: (position) => {
        assert(isHeld, 'a snapshot is not read after its release')
        return this.#hashOf(table, position)
      },
      slotAt: (at) => table[at] ?? NO_SLOT,
      sumOf: (slot) => this.#pages.sumOf(slot) ?? 0,
      knownHash: (position) => {
        assert(isHeld, 'a snapshot is not read after its release')
        return this.#isCurrent(table, position) ? this.#hashes.get(position) : undefined
      },
      release: () => {
        if (!isHeld) return
        isHeld = false
        this.#versions.unpin(version)
        noteUnusedTable(table)
      },
    }
  }

  /** Another file with the same content. Both share their pages until they change. */
  copy(): BlockFile {
    this.#versions.touch()
    this.#versions.close() // freeze the shared pages, so that later writes copy them
    const copy = new BlockFile(this.#store)
    copy.#table = this.#table.slice(0, this.#count)
    copy.#count = this.#count
    copy.#size = this.#size
    copy.#hashes = this.#hashes.copy()
    this.#store.share(copy.#table)
    return copy
  }

  /**
   * Replaces page `at` with zeros, which take no space, provided that it is still in `slot`. Must not be called within
   * an undo scope.
   */
  clear(at: number, slot: number): void {
    if (this.#isDiscarded || slot === NO_SLOT || at >= this.#count || this.#table[at] !== slot) return
    this.#versions.touch()
    this.#replaceSlot(at, NO_SLOT)
    this.#isChanged = true
  }

  /**
   * Compaction: moves pages beyond the store's target size to earlier slots, from page `from` on and within the budget.
   * Returns the page to continue with, or undefined when done.
   */
  moveForward(from: number, budget: Budget): number | undefined {
    if (this.#isDiscarded) return undefined
    const { endSlot } = this.#store
    for (let at = from; at < this.#count; at++) {
      budget.left -= SCAN_COST
      if (budget.left <= 0) return at
      const slot = this.#table[at] as number
      if (slot < endSlot) continue
      this.#versions.touch()
      const block = Math.floor(at / BLOCK_PAGES)
      const hash = this.#hashes.get(block)
      this.#replaceSlot(at, this.#store.move(slot))
      this.#hashes.set(block, hash)
      this.#isChanged = true
      budget.left--
      budget.moved++
    }
    return undefined
  }

  /** Appends blocks from a checkpoint to a new file. `size` is the size of the file including them. */
  adopt(places: Uint8Array, size: number): void {
    let at = this.#count
    let block = at / BLOCK_PAGES
    this.#extendTo(Math.ceil(size / SLOT_BYTES))
    readPlaces(
      places,
      (slot, sum) => {
        if (at >= this.#count) return // the last block is not full
        if (slot !== NO_SLOT) this.#store.adopt(slot, sum)
        this.#table[at++] = slot
      },
      (hash) => this.#hashes.set(block++, hash),
    )
    this.#size = size
  }

  /**
   * Releases the file's pages, which would otherwise stay in the store. Existing snapshots remain valid until they are
   * released.
   */
  discard(): void {
    this.settle()
    if (!this.#isDiscarded) this.#store.discard(this.#table.subarray(0, this.#count))
    this.#isDiscarded = true
  }

  /** Returns the changes since the last call, if any. If other threads read the file, close the current version first. */
  takeChange(): FileChange | undefined {
    if (!this.#isChanged) return undefined
    const isWhole = this.#moved === undefined
    const base = isWhole ? newBase(this.#count) : undefined
    base?.set(this.#table.subarray(0, this.#count))
    const change: FileChange = {
      isWhole,
      base,
      size: this.#size,
      schema: this.#schema(),
      moved: this.#takeMoved(),
    }
    this.#isChanged = false
    return change
  }

  #schema(): number {
    this.read(cookie.fill(0), SCHEMA_COOKIE_AT)
    return cookie.reduce((number, byte) => 256 * number + byte)
  }

  #takeMoved(): Int32Array<ArrayBuffer> {
    const positions = this.#moved ?? []
    this.#moved = []
    const moved: number[] = []
    for (const at of positions) if (at < this.#count) moved.push(at, this.#table[at] as number)
    return new Int32Array(moved)
  }

  #hashOf(table: Int32Array, block: number): Uint8Array {
    const isCurrent = this.#isCurrent(table, block)
    const known = isCurrent ? this.#hashes.get(block) : undefined
    if (known !== undefined) return known
    const sha = createHash('sha256')
    for (let at = block * BLOCK_PAGES; at < (block + 1) * BLOCK_PAGES; at++) {
      const slot = table[at] ?? NO_SLOT
      sha.update(slot === NO_SLOT ? ZEROS : this.#pages.slot(slot))
    }
    const hash = sha.digest()
    if (isCurrent) this.#hashes.set(block, hash)
    return hash
  }

  /**
   * Whether the block is unchanged since the snapshot with this slot table. A snapshot's slots are never overwritten,
   * so comparing slot numbers is enough.
   */
  #isCurrent(table: Int32Array, block: number): boolean {
    const from = block * BLOCK_PAGES
    const to = Math.min(from + BLOCK_PAGES, table.length)
    for (let at = from; at < to; at++) if (this.#table[at] !== table[at]) return false
    return to === Math.min(from + BLOCK_PAGES, this.#count)
  }

  #shorten(count: number): void {
    if (count >= this.#count) return
    for (let at = count; at < this.#count; at++) this.#replaceSlot(at, NO_SLOT)
    this.#count = count
  }

  /** Assigns another slot to a page, and retires the old one unless `revert` may need it. */
  #replaceSlot(at: number, to: number): void {
    const slot = this.#table[at] as number
    const before = this.#before
    if (before === undefined || at >= before.count || this.#store.isNew(slot)) this.#store.retire(slot)
    else if (slot !== indexedOriginal(before, at)) before.changed.push(at, slot)
    this.#setSlot(at, to)
  }

  #setSlot(at: number, slot: number): void {
    this.#table[at] = slot
    this.#hashes.set(Math.floor(at / BLOCK_PAGES), undefined)
    this.#moved?.push(at)
  }

  #extendTo(count: number): void {
    if (count <= this.#count) return
    if (count > this.#table.length) {
      noteUnusedTable(this.#table)
      this.#table = grown(this.#table, count)
    }
    this.#table.fill(NO_SLOT, this.#count, count)
    if (this.#moved !== undefined) for (let at = this.#count; at < count; at++) this.#moved.push(at)
    this.#count = count
  }

  /**
   * Returns writable memory for a page, copying the page first if it belongs to a closed (immutable) version. `whole`
   * means that the caller will overwrite the entire page.
   */
  #writable(at: number, whole: boolean): Uint8Array {
    this.#hashes.set(Math.floor(at / BLOCK_PAGES), undefined)
    const slot = this.#table[at] as number // callers only pass existing pages
    if (this.#store.reuse(slot)) return this.#pages.slot(slot)
    const moved = this.#store.allocate()
    const bytes = this.#pages.slot(moved)
    if (!whole) {
      if (slot === NO_SLOT) bytes.fill(0)
      else bytes.set(this.#pages.slot(slot))
    }
    this.#replaceSlot(at, moved)
    return bytes
  }
}

/**
 * Creates a temporary file that spills to disk, so it takes little memory at any size. Without a disk, it stays in
 * memory.
 */
export function temporaryIn(file: PageDisk | undefined): BlockFile {
  return new BlockFile(new PageStore({ disk: file && { file, cacheBytes: TEMPORARY_CACHE_BYTES } }))
}

const ZEROS = new Uint8Array(SLOT_BYTES)

export function sha256(bytes: Uint8Array): Uint8Array {
  return createHash('sha256').update(bytes).digest()
}
