/**
 * Finds the free pages of a database file (sqlite.org/fileformat2.html, section 1.5). Their content depends on when
 * SQLite's cache spilled, and thus on earlier reads, so it is not part of the replicated state. Snapshots contain zeros
 * instead, and `SpaceReturn` releases the pages' slots.
 */
import { type BlockFile, type Budget, sha256 } from './block-file.ts'
import type { FileSnapshot, StoredSnapshot } from './file-snapshot.ts'
import type { PageStore } from './page-store.ts'
import { FILE_BLOCK_BYTES, SLOT_BYTES } from './pages.ts'

const HEADER_BYTES = 100
const PAGE_SIZE_AT = 16
const FIRST_TRUNK_AT = 32
const FREE_COUNT_AT = 36
const NUMBER_BYTES = 4
/** The number of freelist trunk pages per step. Each lists about a thousand free pages. */
const TRUNKS_PER_STEP = 4
const HASH_OF_ZEROS = sha256(new Uint8Array(FILE_BLOCK_BYTES))

/** The size of a database without its free pages. */
export function usedBytes(file: Pick<FileSnapshot, 'size' | 'read'>): number {
  if (file.size < HEADER_BYTES) return 0
  const header = viewOf(file, 0, HEADER_BYTES)
  return file.size - header.getUint32(FREE_COUNT_AT) * pageSizeIn(header)
}

/** The file, with zeros in place of its free pages. */
export function withoutFreePages(file: FileSnapshot): FileSnapshot {
  if (file.size < HEADER_BYTES) return file
  const header = viewOf(file, 0, HEADER_BYTES)
  const pageSize = pageSizeIn(header)
  const firstTrunk = header.getUint32(FIRST_TRUNK_AT)
  if (firstTrunk === 0) return file
  const isFree = freePages(file, pageSize, firstTrunk)
  const read = (target: Uint8Array, offset: number): number => {
    const count = file.read(target, offset)
    for (let page = Math.floor(offset / pageSize); page * pageSize < offset + count; page++) {
      if (isFree[page] !== 1) continue
      target.fill(0, Math.max(0, page * pageSize - offset), Math.min(count, (page + 1) * pageSize - offset))
    }
    return count
  }
  return {
    size: file.size,
    read,
    blockHash: (position) => {
      const from = position * FILE_BLOCK_BYTES
      const firstPage = Math.floor(from / pageSize)
      const areFree = isFree.subarray(firstPage, Math.ceil((from + FILE_BLOCK_BYTES) / pageSize))
      if (!areFree.includes(1)) return file.blockHash(position)
      // An entirely free block has a precomputed hash. Otherwise, every consistency check would hash all free blocks.
      if (!areFree.includes(0)) return HASH_OF_ZEROS
      const block = new Uint8Array(FILE_BLOCK_BYTES)
      read(block, from)
      return sha256(block)
    },
    release: () => file.release(),
  }
}

/** A byte for each page: 1 if it is free. Trunk pages, which list the others, do not count as free. */
function freePages(file: FileSnapshot, pageSize: number, firstTrunk: number): Uint8Array {
  const isFree = new Uint8Array(Math.ceil(file.size / pageSize))
  const trunks = new Set<number>()
  // Pages are numbered from 1; 0 ends the chain.
  for (let trunk = firstTrunk; trunk !== 0 && !trunks.has(trunk); ) {
    trunks.add(trunk)
    const { next, pages } = trunkOf(file, trunk, pageSize)
    for (const page of pages) isFree[page - 1] = 1
    trunk = next
  }
  return isFree
}

/**
 * Releases the slots of free pages, step by step. It reads the freelist from a snapshot. A page that was reused since
 * then has another slot, and is skipped.
 */
class FreePagesSweep {
  readonly #file: BlockFile
  readonly #snapshot: StoredSnapshot
  readonly #pageSize: number
  #trunk: number
  #trunksLeft: number

  constructor(file: BlockFile) {
    this.#file = file
    this.#snapshot = file.snapshot()
    const header = viewOf(this.#snapshot, 0, HEADER_BYTES)
    this.#pageSize = pageSizeIn(header)
    this.#trunk = header.getUint32(FIRST_TRUNK_AT)
    this.#trunksLeft = header.getUint32(FREE_COUNT_AT) // bounds the walk if a corrupt list has a cycle
  }

  /** The number of free pages. 0 if pages are smaller than a slot. */
  static count(file: BlockFile): number {
    if (file.size < HEADER_BYTES) return 0
    const header = viewOf(file, 0, HEADER_BYTES)
    return pageSizeIn(header) < SLOT_BYTES ? 0 : header.getUint32(FREE_COUNT_AT)
  }

  /** Sweeps the next few trunk pages of the freelist. Returns false once the sweep is complete. */
  step(): boolean {
    for (let i = 0; i < TRUNKS_PER_STEP; i++) {
      if (this.#trunk === 0 || this.#trunksLeft-- === 0) {
        this.#snapshot.release()
        return false
      }
      const { next, pages } = trunkOf(this.#snapshot, this.#trunk, this.#pageSize)
      for (const page of pages) this.#clear(page)
      this.#trunk = next
    }
    return true
  }

  #clear(page: number): void {
    const slots = this.#pageSize / SLOT_BYTES
    for (let at = (page - 1) * slots; at < page * slots; at++) {
      this.#file.clear(at, this.#snapshot.slotAt(at))
    }
  }
}

export function pageSizeIn(header: DataView): number {
  const size = header.getUint16(PAGE_SIZE_AT)
  return size === 1 ? 65_536 : size
}

/** Reads a freelist trunk page: the free pages that it lists, and the next trunk's number. */
function trunkOf(
  file: Readable,
  trunk: number,
  pageSize: number,
): { readonly next: number; readonly pages: Iterable<number> } {
  const entries = viewOf(file, (trunk - 1) * pageSize, pageSize)
  const count = Math.min(entries.getUint32(NUMBER_BYTES), pageSize / NUMBER_BYTES - 2)
  return {
    next: entries.getUint32(0),
    pages: Array.from({ length: count }, (_, i) => entries.getUint32((i + 2) * NUMBER_BYTES)),
  }
}

type Readable = Pick<FileSnapshot, 'read'>

function viewOf(file: Readable, offset: number, length: number): DataView {
  const bytes = new Uint8Array(length)
  file.read(bytes, offset)
  return new DataView(bytes.buffer)
}

/** How many pages are moved in a step, which takes about a millisecond. */
const MOVES_MAX = 64
/** The minimum number of newly freed pages that justifies a sweep of the whole freelist. */
const FREE_PAGES_MIN = 256
/** The minimum ratio of newly freed pages to already swept free pages that justifies another sweep. */
const FREE_PART = 1 / 8

type Files = ReadonlyMap<string, { readonly file: BlockFile }>

/**
 * Returns disk space that the databases no longer need, in small steps between other work.
 *
 * SQLite keeps the pages of a dropped table on its freelist. Their content does not matter, so their slots are
 * released. Free slots are reused, but a file can only be truncated at its end. So once many are free, compaction moves
 * the last pages to earlier slots. As with any changed page, the old slot stays as long as a reader or a checkpoint
 * needs it.
 */
export class SpaceReturn {
  readonly #store: PageStore
  readonly #databases: Files
  /** Databases that may have free pages. */
  readonly #written = new Set<string>()
  /** For each database, the number of free pages at its last sweep, minus those reused since. */
  readonly #known = new Map<string, number>()
  #sweep: { readonly name: string; readonly pages: FreePagesSweep } | undefined
  /** The compaction pass in progress, which the next step resumes. */
  #moving: Iterator<undefined, undefined, Budget> | undefined
  /** Databases whose pages were moved in this step. */
  #changed = new Set<string>()

  constructor(store: PageStore, databases: Files) {
    this.#store = store
    this.#databases = databases
  }

  /** Call this after a database was written. */
  wrote(name: string): void {
    this.#written.add(name)
  }

  /** Does one step of sweeping and compaction. Returns the databases that it changed, and whether there is more to do. */
  step(): { readonly changed: Iterable<string>; readonly isBusy: boolean } {
    this.#changed = new Set()
    const isSweeping = this.#sweepFree()
    const isMoving = this.#store.endSlot < Number.POSITIVE_INFINITY && this.#move()
    return { changed: this.#changed, isBusy: isSweeping || isMoving }
  }

  #sweepFree(): boolean {
    this.#sweep ??= this.#nextSweep()
    if (this.#sweep === undefined) return false
    this.#changed.add(this.#sweep.name)
    if (!this.#sweep.pages.step()) this.#sweep = undefined
    return true
  }

  #nextSweep(): { readonly name: string; readonly pages: FreePagesSweep } | undefined {
    for (const name of this.#written) {
      this.#written.delete(name)
      const file = this.#databases.get(name)?.file
      const free = file === undefined ? 0 : FreePagesSweep.count(file)
      const known = Math.min(free, this.#known.get(name) ?? 0)
      const isWorthIt = free - known >= Math.max(FREE_PAGES_MIN, known * FREE_PART)
      if (free < FREE_PAGES_MIN) this.#known.delete(name)
      else this.#known.set(name, isWorthIt ? free : known)
      if (file !== undefined && isWorthIt) return { name, pages: new FreePagesSweep(file) }
    }
    return undefined
  }

  /** Does one compaction step. Returns false once no page is left to move, although the old slots may still be in use. */
  #move(): boolean {
    const budget = { left: MOVES_MAX, moved: 0 }
    if (this.#moving === undefined) {
      this.#moving = this.#moves()
      this.#moving.next(budget) // runs to the first `yield`, which receives the budget
    }
    if (this.#moving.next(budget).done === true) this.#moving = undefined
    return budget.moved > 0 || this.#moving !== undefined
  }

  *#moves(): Generator<undefined, undefined, Budget> {
    let budget = yield
    for (const [name, { file }] of this.#databases) {
      for (let at: number | undefined = 0; at !== undefined; ) {
        if (budget.left <= 0) budget = yield
        const before = budget.moved
        at = file.moveForward(at, budget)
        if (budget.moved > before) this.#changed.add(name)
      }
    }
    return undefined
  }
}
