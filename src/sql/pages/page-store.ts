/**
 * The copy-on-write store for the pages of all databases. A page of a version in use is never overwritten: its new
 * content gets another slot. When the cache is full, a slab that was not used recently is evicted to disk, and loaded
 * again once its pages are read often. Slot numbers do not change, so files and snapshots do not notice. Free slots on
 * disk are reused by loading their slab once half of it is free, so the disk holds at most twice the data. When the
 * data has shrunk, compaction empties the last slabs and truncates the file, see free-pages.ts.
 *
 * A checkpoint makes a version durable by writing its dirty pages. With the slot tables of all files, the next process
 * can start from it.
 */
import { assert } from '../../base/index.ts'
import { EngineFailure } from '../errors.ts'
import { type DurableDisk, isDiskFull, type PageDisk } from './page-disk.ts'
import { PageWriter } from './page-writer.ts'
import {
  DAMAGED,
  NO_SLOT,
  Pages,
  type PagesChange,
  pageChecksum,
  SLAB_BYTES,
  SLAB_SLOTS,
  SLOT_BYTES,
} from './pages.ts'
import { RetiredSlots, SlotSharers } from './retired-slots.ts'
import type { Slab } from './shared-memory.ts'
import { grown, noteUnused, noteUnusedTable, SlabMemory } from './shared-memory.ts'
import { Versions } from './versions.ts'

/** Size of the first slab, so that small temporary files waste little. */
const SLAB_SLOTS_MIN = 16
/** The number of disk reads after which a slab is loaded, if the cache has room. */
const READS_TO_LOAD = 4
/**
 * The threshold for loading a slab into a full cache, which evicts another slab. The slab must be read from disk this
 * many times in each of two consecutive `warmCache` intervals.
 */
const READS_TO_REPLACE = 64
/** The maximum number of slabs loaded into the cache at a time, because loading blocks writes. */
const LOADS_MAX = 4
/** Compaction normally starts when the file exceeds 1.5 times the size it needs, plus this many slabs. */
const SLACK_SLABS = 64
/** The ratio of page data to bookkeeping memory: the store and its files need 32 bytes for each 4 KiB page. */
const SLABS_PER_TABLE_SLAB = 128

/** A version that is being made durable. */
export interface Checkpoint {
  /** Writes the checkpoint's pages in steps, between which other work can run. Yields the bytes written in each step. */
  persist(): AsyncGenerator<number>
  /** Call this once the checkpoint is durable, so that a restart could recover from it. */
  saved(): void
  release(): void
}

interface PageStoreInit {
  /** The version tracker, shared by all files that readers must see at one consistent version. @default a new tracker */
  readonly versions?: Versions | undefined
  /** Use memory that can be shared with other threads. @default false */
  readonly shared?: boolean | undefined
  /** The disk to which pages are evicted, and the size of the cache. @default everything is in memory */
  readonly disk?: { readonly file: PageDisk; readonly cacheBytes: number } | undefined
}

export class PageStore {
  readonly versions: Versions
  readonly pages: Pages
  readonly #memory: SlabMemory
  readonly #disk: PageDisk | undefined
  readonly #writer: PageWriter | undefined
  /** The memory for cached pages and their bookkeeping. */
  readonly #budgetBytes: number
  /** How many slots of each slab are in use. */
  readonly #used: number[] = []
  /** The version in which each slab came into memory. */
  readonly #since: number[] = []
  /** The version in which each slot was allocated, or 0 if it is free. */
  #born = new Float64Array(SLAB_SLOTS_MIN)
  /** Free slots in memory. */
  #free: number[] = []
  /** Size of the slabs in memory. */
  #memoryBytes = 0
  /** Slots in use, in total and in memory. */
  #slots = 0
  #slotsInMemory = 0
  readonly #retired: RetiredSlots
  /** Slabs that have changed since the last {@link takeChange}. */
  readonly #changed = new Set<number>()
  /** The hand of the clock algorithm that picks slabs to evict. */
  #hand = 0
  readonly #sharers = new SlotSharers()
  /** Slabs on disk that were read often at the last {@link warmCache}. */
  #hot = new Set<number>()
  /** The checkpointed versions from which a restart may recover, newest last. */
  #durable: number[] = []
  /** The target size of compaction, in slabs. Infinity while no compaction is running. */
  #end = Number.POSITIVE_INFINITY
  /**
   * Maps old slots to new slots for shared pages that compaction has moved. An entry stays until every file that shares
   * the page is updated.
   */
  readonly #moves = new Map<number, number>()
  /** How many slots were allocated since the last checkpoint. */
  #written = 0
  /** Whether the file on disk may be longer than necessary. */
  #mayTruncate = false

  constructor({ versions = new Versions(), shared = false, disk }: PageStoreInit = {}) {
    this.versions = versions
    this.#memory = new SlabMemory(versions, shared)
    this.#disk = disk?.file
    this.#budgetBytes = disk?.cacheBytes ?? 0
    this.pages = new Pages(disk?.file)
    this.#writer = disk && new PageWriter(this.pages, disk.file)
    this.#retired = new RetiredSlots({
      versions,
      bornIn: (slot) => this.#born[slot] as number,
      release: (slot) => this.#release(slot),
    })
  }

  /** Whether the slot can be overwritten in place. Otherwise the page needs a new one. */
  reuse(slot: number): boolean {
    if (!this.isNew(slot) || !this.pages.isInMemory(slot)) return false
    this.#writer?.note(slot)
    return true
  }

  /** Whether the slot was allocated in the current version. */
  isNew(slot: number): boolean {
    return slot !== NO_SLOT && this.#born[slot] === this.versions.now
  }

  /** Returns a new, uninitialized slot. */
  allocate(): number {
    if (this.#free.length === 0) this.reclaim()
    if (this.#free.length === 0) this.#extend()
    const slot = this.#free.pop()
    assert(slot !== undefined && this.#born[slot] === 0, 'the free list has only free slots')
    this.#count(slot, 1)
    this.#born[slot] = this.versions.now
    this.#written++
    this.#writer?.note(slot)
    this.#disk?.noteUse(Math.floor(slot / SLAB_SLOTS))
    return slot
  }

  /**
   * Marks a slot to be freed once no reader needs it. Call this when the version being written no longer contains the
   * slot.
   */
  retire(slot: number): void {
    if (slot === NO_SLOT || this.#sharers.leave(slot)) return
    const born = this.#born[slot] as number
    assert(born !== 0, 'only a slot in use is retired')
    const died = this.versions.now
    if (born === died) this.#release(slot)
    else this.#retired.add(slot, died)
  }

  /** Drops a discarded file's references to its slots, and retires the slots that no other file shares. */
  discard(slots: Int32Array): void {
    this.versions.touch()
    const own = this.#sharers.isEmpty ? slots : slots.filter((slot) => !this.#sharers.leave(slot))
    this.#retired.discard(own, this.versions.now)
    this.#retired.review()
  }

  /** Adds a reference to each slot, for a copy of a file. */
  share(slots: Int32Array): void {
    for (const slot of slots) if (slot !== NO_SLOT) this.#sharers.add(slot)
  }

  /** Frees retired slots that no reader needs. The work per call is bounded, so some may remain. */
  reclaim(): void {
    this.#retired.review()
    if (this.#free.length > SLAB_SLOTS + 2 * this.#slotsInMemory) this.#dropSlabs()
    if (this.#mayTruncate) this.#mayTruncate = this.#disk?.truncate(this.#used.length * SLAB_BYTES) === true
  }

  get usedBytes(): number {
    return this.#slots * SLOT_BYTES
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0
  }

  /** Returns the slab changes since the last call, if any, for other threads. Requires a store in shared memory. */
  takeChange(): PagesChange | undefined {
    if (this.#changed.size === 0) return undefined
    const change = this.pages.describe(this.#changed)
    this.#changed.clear()
    return change
  }

  /** Starts a checkpoint of the newest closed (immutable) version. `disk` must be the disk that backs this store. */
  checkpoint(disk: DurableDisk): Checkpoint {
    // The Raft log has by now been compacted up to the newest checkpoint, so a restart cannot use older checkpoints.
    // Unpin them.
    for (const version of this.#durable.splice(0, this.#durable.length - 1)) this.versions.unpin(version)
    this.#retired.checkpointBegins()
    this.#written = 0
    const version = this.versions.close()
    this.versions.pin(version)
    const writer = this.#writer
    const isIncluded = (slot: number): boolean => (this.#born[slot] as number) <= version
    return {
      persist: async function* () {
        if (writer !== undefined) yield* writer.persist(disk, isIncluded)
      },
      saved: () => {
        this.versions.pin(version)
        this.#durable.push(version)
      },
      release: () => this.versions.unpin(version),
    }
  }

  /** Marks a slot of a restored checkpoint as used. Call {@link adopted} after the last one. */
  adopt(slot: number, sum: number): void {
    const slab = Math.floor(slot / SLAB_SLOTS)
    this.#reserve(slab * SLAB_SLOTS + SLAB_SLOTS)
    if (this.#born[slot] !== 0) {
      this.#sharers.add(slot)
      return
    }
    while (this.#used.length <= slab) this.#used.push(0)
    this.#count(slot, 1)
    this.#born[slot] = this.versions.now
    this.pages.setSum(slot, sum)
    if (this.pages.memory.length <= slab) this.pages.memory.length = slab + 1
  }

  adopted(): void {
    this.versions.touch()
    this.#mayTruncate = true // the previous process may have stopped before truncating
    // Mark a slab as changed, so that `takeChange` returns an update, which carries the checksums to other threads.
    this.#changed.add(0)
    const version = this.versions.close()
    this.versions.pin(version)
    this.#durable.push(version)
  }

  /**
   * Returns the content of a slot in use, after checking its copy on disk. If only that copy is corrupt, it is rewritten
   * from memory. Throws if no copy is intact; unlike a read, this does not stop the engine.
   */
  scrub(slot: number, onRewritten: () => void): Uint8Array {
    const disk = this.#disk
    if (disk === undefined || this.#writer?.isWritten(slot) === false) return this.pages.slot(slot)
    const stored = new Uint8Array(SLOT_BYTES)
    disk.read(stored, slot * SLOT_BYTES)
    const page = this.pages.isInMemory(slot) ? this.pages.slot(slot) : stored
    if (pageChecksum(page, slot) !== this.pages.sumOf(slot)) throw new EngineFailure(DAMAGED)
    if (Buffer.compare(page, stored) !== 0) {
      onRewritten()
      try {
        disk.write(page, slot * SLOT_BYTES)
      } catch (error) {
        if (!(error instanceof EngineFailure)) throw error // intact in memory; the next scrub retries
      }
    }
    return page
  }

  /** Zeroes the slots on disk that hold no current page. Other work runs between slabs. See `SqlOperations.wipePages`. */
  async wipe(version: number): Promise<boolean> {
    const disk = this.#disk
    if (disk === undefined) return true
    if (this.versions.holder(0, version) !== undefined || this.versions.isReachable(0, version)) return false
    do this.reclaim()
    while (this.#retired.hasBacklog)
    const bytes = Buffer.alloc(SLAB_BYTES)
    const zeros = new Uint8Array(SLOT_BYTES)
    for (let slab = 0; slab < this.#used.length; slab++) {
      do await disk.sync?.()
      while (this.#writer?.isBusy(slab))
      disk.read(bytes, slab * SLAB_BYTES)
      for (let at = 0; at < SLAB_BYTES; at += SLOT_BYTES) {
        const slot = slab * SLAB_SLOTS + at / SLOT_BYTES
        const isCurrent = (this.#born[slot] ?? 0) !== 0 && this.#writer?.isWritten(slot)
        if (!isCurrent && bytes.compare(zeros, 0, SLOT_BYTES, at, at + SLOT_BYTES) !== 0)
          disk.write(zeros, slot * SLOT_BYTES)
      }
    }
    while (disk.truncate(this.#used.length * SLAB_BYTES)) await disk.sync?.()
    await disk.sync?.()
    return true
  }

  /** The first slot beyond the target size of compaction. Pages from here on must be relocated with {@link move}. */
  get endSlot(): number {
    return this.#end * SLAB_SLOTS
  }

  /** Sets the target size of compaction. Infinity stops compaction. */
  shrinkTo(slabs: number): void {
    for (const slot of this.#moves.values()) this.retire(slot)
    this.#moves.clear()
    this.#end = slabs
    this.#free = []
    for (const slab of this.pages.memory.keys()) this.#offer(slab)
  }

  /**
   * Copies a page to a slot within the target size of compaction, and returns that slot. The calling file must then
   * retire the old slot.
   */
  move(slot: number): number {
    const isShared = this.#sharers.has(slot)
    let moved = this.#moves.get(slot)
    if (moved === undefined) {
      moved = this.allocate()
      this.pages.slot(moved).set(this.pages.slot(slot))
      if (!isShared) return moved
      this.#moves.set(slot, moved)
      this.versions.touch()
      this.versions.close() // so that a write to one file copies the shared page
    }
    if (isShared) this.#sharers.add(moved)
    else this.#moves.delete(slot)
    return moved
  }

  /** Frees some unused space. Call this periodically, and again soon if it returns true. */
  reclaimSpace(): boolean {
    const disk = this.#disk
    if (disk === undefined) return false
    this.reclaim()
    this.#planCompaction()
    disk.noteStale?.(Math.max(this.#retired.obsolete + this.#written, this.#excessSlots))
    return this.#mayTruncate || this.#retired.hasBacklog
  }

  /**
   * The number of slots beyond compaction's target size that cannot be truncated yet, because recent checkpoints still
   * hold pages. 0 if compaction is not waiting for checkpoints.
   */
  get #excessSlots(): number {
    const isWaiting = this.#end !== Number.POSITIVE_INFINITY && this.#retired.obsolete > 0
    return isWaiting ? Math.max(0, this.#used.length - this.#end) * SLAB_SLOTS : 0
  }

  /** Starts, adjusts or ends compaction, by setting the file's target size. */
  #planCompaction(): void {
    const needed = Math.ceil(this.#slots / SLAB_SLOTS)
    const slabs = this.#used.length
    // Check whether the live data has outgrown the target size. Retired slots are excluded, or a moved page would count
    // twice until later checkpoints release its old slot.
    const isOutgrown = this.#slots - this.#retired.count > 0.9 * this.endSlot
    if (this.#end !== Number.POSITIVE_INFINITY && (slabs <= this.#end || isOutgrown)) {
      this.shrinkTo(Number.POSITIVE_INFINITY)
    } else if (!this.#retired.hasBacklog) {
      const planned = Math.min(slabs, this.#end)
      if (planned > 1.2 * needed + 4 && this.#disk?.isScarce?.()) this.shrinkTo(Math.ceil(1.12 * needed + 1))
      else if (planned > 1.5 * needed + SLACK_SLABS) this.shrinkTo(Math.ceil(1.25 * needed + SLACK_SLABS / 4))
    }
  }

  /** Brings slabs into memory that are read often. Call this a few times per second. */
  warmCache(): void {
    const disk = this.#disk
    if (disk === undefined) return
    const wereHot = this.#hot
    this.#hot = new Set()
    let loads = 0
    const slabs = Math.min(this.pages.memory.length, this.#end)
    for (let slab = 0; slab < slabs && loads < LOADS_MAX; slab++) {
      if (this.pages.memory[slab] !== undefined || (this.#used[slab] ?? 0) === 0) continue
      if (this.#memoryBytes + SLAB_BYTES <= this.#cacheBytes) {
        if (disk.usesOf(slab) < READS_TO_LOAD) continue
      } else {
        const isHot = disk.usesOf(slab) >= READS_TO_REPLACE
        disk.forgetUses(slab)
        // A slab must be hot in two consecutive calls, so that a single scan cannot flush the cache.
        if (isHot) this.#hot.add(slab)
        if (!isHot || !wereHot.has(slab)) continue
        this.#makeRoom(disk, SLAB_BYTES)
        this.#free = this.#free.filter((slot) => this.pages.isInMemory(slot))
      }
      this.#load(disk, slab)
      loads++
    }
    if (loads > 0) this.versions.touch()
  }

  /**
   * The memory available for cached pages: the budget minus the bookkeeping overhead. That overhead grows with the
   * file, but at least half the budget is always left for pages.
   */
  get #cacheBytes(): number {
    const tableBytes = Math.floor(this.#used.length / SLABS_PER_TABLE_SLAB) * SLAB_BYTES
    return Math.max(this.#budgetBytes - tableBytes, this.#budgetBytes / 2)
  }

  #count(slot: number, change: 1 | -1): void {
    const slab = Math.floor(slot / SLAB_SLOTS)
    this.#used[slab] = (this.#used[slab] as number) + change
    this.#slots += change
    if (this.pages.memory[slab] !== undefined) this.#slotsInMemory += change
  }

  #release(slot: number): void {
    if (slot === NO_SLOT) return
    assert(this.#born[slot] !== 0, 'a slot is freed once')
    this.#count(slot, -1)
    this.#born[slot] = 0
    this.#writer?.forget(slot)
    const slab = Math.floor(slot / SLAB_SLOTS)
    if (this.pages.memory[slab] === undefined) {
      if (this.#used[slab] === 0) this.#forget(slab)
    } else if (slab < this.#end) this.#free.push(slot)
    else if (this.#used[slab] === 0) this.#drop(slab)
  }

  /** Refills the free list, by loading a sparse slab or adding a new one. */
  #extend(): void {
    const disk = this.#disk
    const isShrinking = this.#end !== Number.POSITIVE_INFINITY
    const empty = this.#emptySlab()
    const sparse =
      disk === undefined || (isShrinking && empty < this.#end) ? -1 : this.#sparseSlab(isShrinking)
    const slots = sparse >= 0 ? SLAB_SLOTS : Math.min(SLAB_SLOTS, Math.max(SLAB_SLOTS_MIN, this.#slots))
    if (disk !== undefined) this.#makeRoom(disk, slots * SLOT_BYTES)
    if (disk !== undefined && sparse >= 0) this.#load(disk, sparse)
    else this.#addSlab(slots)
  }

  /** The first slab that is not in use. */
  #emptySlab(): number {
    const { memory } = this.pages
    let slab = 0
    while (memory[slab] !== undefined || (this.#used[slab] ?? 0) > 0) slab++
    return slab
  }

  /** Finds a slab on disk with enough free slots to be worth refilling. Returns -1 if there is none. */
  #sparseSlab(isShrinking: boolean): number {
    const { memory } = this.pages
    const usedMax = isShrinking ? (7 * SLAB_SLOTS) / 8 : SLAB_SLOTS / 2
    return this.#used.findIndex(
      (used, slab) => memory[slab] === undefined && used > 0 && used <= usedMax && slab < this.#end,
    )
  }

  #addSlab(slots: number): void {
    const slab = this.#emptySlab() // looked up again, because slabs may have been evicted
    if (slab >= this.#end) this.shrinkTo(Number.POSITIVE_INFINITY)
    this.#used[slab] = 0
    this.#reserve(slab * SLAB_SLOTS + slots)
    this.#enter(slab, this.#memory.take(slots * SLOT_BYTES))
  }

  #reserve(slots: number): void {
    if (this.#born.length >= slots) return
    noteUnusedTable(this.#born)
    this.#born = grown(this.#born, slots)
  }

  /** Puts a slab into the cache, and makes its free slots available. */
  #enter(slab: number, memory: Slab): void {
    assert(this.pages.memory[slab] === undefined, 'a slab is in memory once')
    this.pages.memory[slab] = memory
    this.#memoryBytes += memory.length
    this.#slotsInMemory += this.#used[slab] as number
    this.#since[slab] = this.versions.now
    this.#changed.add(slab)
    this.#offer(slab)
  }

  /** Adds the slab's free slots to the free list, unless compaction is emptying that slab. */
  #offer(slab: number): void {
    const memory = this.pages.memory[slab]
    if (memory === undefined) return
    if (slab >= this.#end) {
      if (this.#used[slab] === 0) this.#drop(slab)
      return
    }
    const first = slab * SLAB_SLOTS
    for (let slot = first + memory.length / SLOT_BYTES - 1; slot >= first; slot--) {
      if (this.#born[slot] === 0) this.#free.push(slot)
    }
  }

  #makeRoom(disk: PageDisk, bytes: number): void {
    while (this.#memoryBytes > 0 && this.#memoryBytes + bytes > this.#cacheBytes) {
      const slab = this.#leastUsed(disk)
      if (slab === undefined) return
      try {
        this.#evict(disk, slab)
      } catch (error) {
        // On a full disk, let the cache exceed its limit. The excess is bounded, because the Raft log needs the disk
        // too, so writes soon stop.
        if (isDiskFull(error)) return
        throw error
      }
    }
  }

  /** Picks a slab to evict, by the clock algorithm. Undefined if none can be evicted now. */
  #leastUsed(disk: PageDisk): number | undefined {
    const { memory } = this.pages
    for (let turns = 0; turns <= 2 * memory.length; turns++) {
      this.#hand = (this.#hand + 1) % memory.length
      if (memory[this.#hand] === undefined || this.#writer?.isBusy(this.#hand) === true) continue
      if (disk.usesOf(this.#hand) === 0) return this.#hand
      disk.forgetUses(this.#hand)
    }
    return undefined
  }

  /** Moves a slab to disk. */
  #evict(disk: PageDisk, slab: number): void {
    const memory = this.pages.memory[slab]
    assert(memory !== undefined && !this.#writer?.isBusy(slab), 'only an idle slab in memory is evicted')
    this.#writer?.write(slab, memory)
    disk.forgetUses(slab)
    this.#leave(slab)
    this.#memory.giveBack({ memory, born: this.#since[slab] as number, died: this.versions.now })
    if (this.#used[slab] === 0) this.#forget(slab)
  }

  #leave(slab: number): void {
    this.#memoryBytes -= this.pages.memory[slab]?.length ?? 0
    this.pages.memory[slab] = undefined
    this.#slotsInMemory -= this.#used[slab] as number
    this.#changed.add(slab)
  }

  /** Loads a slab. Its copy on disk stays valid for other threads. */
  #load(disk: PageDisk, slab: number): void {
    const memory = this.#memory.take(SLAB_BYTES)
    this.#reserve((slab + 1) * SLAB_SLOTS)
    disk.read(memory, slab * SLAB_BYTES)
    for (let place = 0; place < SLAB_SLOTS; place++) {
      const slot = slab * SLAB_SLOTS + place
      if (this.#born[slot] === 0) continue
      this.pages.check(memory.subarray(place * SLOT_BYTES, (place + 1) * SLOT_BYTES), slot)
    }
    this.#enter(slab, memory)
  }

  /** Frees the memory of empty slabs, because databases that have shrunk may never grow again. */
  #dropSlabs(): void {
    const { memory } = this.pages
    for (const [slab, used] of this.#used.entries()) {
      if (used === 0 && memory[slab] !== undefined) this.#drop(slab)
    }
    this.#free = this.#free.filter((slot) => this.pages.isInMemory(slot))
  }

  /** Frees an empty slab that is in memory. */
  #drop(slab: number): void {
    assert(this.#used[slab] === 0, 'only an empty slab is dropped')
    noteUnused([this.pages.memory[slab]])
    this.#leave(slab)
    this.#forget(slab)
  }

  /** Makes an empty slab's number reusable, and trims empty slabs from the end. */
  #forget(slab: number): void {
    const { memory } = this.pages
    this.#changed.add(slab)
    if (slab < this.#used.length - 1) return
    while (
      this.#used.length > 0 &&
      (this.#used.at(-1) ?? 0) === 0 &&
      memory[this.#used.length - 1] === undefined
    ) {
      this.#used.pop()
    }
    memory.length = Math.min(memory.length, this.#used.length)
    this.#mayTruncate = true
  }
}
