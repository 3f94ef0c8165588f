/** Decides when a slot can be freed: when no file refers to it, and no version in use contains it. */
import { assert } from '../../base/index.ts'
import { grown } from './shared-memory.ts'
import type { Versions } from './versions.ts'

/** How many slots are looked at in one step, which takes about a millisecond. */
const STEP_SLOTS = 8192

/** Flattened pairs of a slot and the first version that no longer contains it. */
type Pairs = number[]

interface Discarded {
  readonly slots: Int32Array
  readonly died: number
}

interface RetiredSlotsInit {
  readonly versions: Versions
  /** The version in which a slot was allocated. */
  readonly bornIn: (slot: number) => number
  /** Called once no reader can reach the slot. */
  readonly release: (slot: number) => void
}

/**
 * Slots that no file refers to. Each is freed once nobody can read a version that contains it. There may be millions,
 * for example after a table was dropped, so they are checked in steps.
 */
export class RetiredSlots {
  readonly #init: RetiredSlotsInit
  /** Retired slots that new reads may still reach, keyed by the first version that no longer contains them. */
  readonly #reachable = new Map<number, Pairs>()
  /** Retired slots that cannot be freed yet because a pinned version still contains them, keyed by one such version. */
  readonly #held = new Map<number, Pairs>()
  /** The slots of discarded files. */
  #discarded: Discarded[] = []
  /** Slots to check again because a version was released, processed from the end. */
  readonly #unchecked: Pairs[] = []
  readonly #free: { readonly slots: Int32Array; next: number }[] = []
  #seenReleases = 0
  /**
   * The pinned version that was last found to contain a retired slot. It is checked first for the next slot, to avoid a
   * search.
   */
  #lastHolder = 0
  #count = 0
  /** `#total` counts all slots ever retired. `#totals` holds its values at the last two checkpoints. */
  #total = 0
  #totals = [0, 0]

  constructor(init: RetiredSlotsInit) {
    this.#init = init
  }

  /** Whether {@link review} has slots that it can check or free now, without waiting for a version to be released. */
  get hasBacklog(): boolean {
    return this.#unchecked.length > 0 || this.#free.length > 0
  }

  get count(): number {
    return this.#count
  }

  /** An estimate of the slots that only the last two checkpoints need. */
  get obsolete(): number {
    return Math.min(this.#count, this.#total - (this.#totals[0] as number))
  }

  checkpointBegins(): void {
    this.#totals = [this.#totals[1] as number, this.#total]
  }

  add(slot: number, died: number): void {
    this.#count++
    this.#total++
    this.#classify(slot, died)
  }

  /** Retires a whole slot table, which may include {@link NO_SLOT}. */
  discard(slots: Int32Array, died: number): void {
    this.#count += slots.length
    this.#total += slots.length
    this.#discarded.push({ slots, died })
    this.#seenReleases = -1
  }

  /** Frees slots that no reader can reach, at most {@link STEP_SLOTS} per call. */
  review(): void {
    const { release } = this.#init
    this.#collect()
    let left = STEP_SLOTS
    while (left > 0 && this.#unchecked.length > 0) {
      const pairs = this.#unchecked.at(-1) as Pairs
      for (; left > 0 && pairs.length > 0; left--) {
        const died = pairs.pop() as number
        this.#classify(pairs.pop() as number, died)
      }
      if (pairs.length === 0) this.#unchecked.pop()
    }
    while (left > 0 && this.#free.length > 0) {
      const file = this.#free[0] as { slots: Int32Array; next: number }
      const end = Math.min(file.slots.length, file.next + left)
      left -= end - file.next
      this.#count -= end - file.next
      for (; file.next < end; file.next++) release(file.slots[file.next] as number)
      if (end === file.slots.length) this.#free.shift()
    }
  }

  #collect(): void {
    const { versions } = this.#init
    if (versions.releases === this.#seenReleases) return
    this.#seenReleases = versions.releases
    this.#lastHolder = 0
    for (const [died, pairs] of this.#reachable) {
      if (versions.isReachable(0, died)) continue
      this.#reachable.delete(died)
      this.#unchecked.push(pairs)
    }
    for (const [version, pairs] of this.#held) {
      if (versions.isPinned(version)) continue
      this.#held.delete(version)
      this.#unchecked.push(pairs)
    }
    const isHeld = ({ died }: Discarded): boolean =>
      versions.isReachable(0, died) || versions.holder(0, died) !== undefined
    for (const file of this.#discarded) if (!isHeld(file)) this.#free.push({ slots: file.slots, next: 0 })
    this.#discarded = this.#discarded.filter(isHeld)
  }

  #classify(slot: number, died: number): void {
    const { versions, bornIn, release } = this.#init
    const born = bornIn(slot)
    const isHeldByLast = born <= this.#lastHolder && this.#lastHolder < died
    const holder = isHeldByLast ? this.#lastHolder : versions.holder(born, died)
    if (holder !== undefined) {
      this.#lastHolder = holder
      append(this.#held, holder, slot, died)
    } else if (versions.isReachable(born, died)) append(this.#reachable, died, slot, died)
    else {
      this.#count--
      release(slot)
    }
  }
}

function append(lists: Map<number, Pairs>, key: number, slot: number, died: number): void {
  const pairs = lists.get(key)
  if (pairs === undefined) lists.set(key, [slot, died])
  else pairs.push(slot, died)
}

/** The range of a 16-bit counter. */
const SHARERS_MAX = 0xffff

/** Reference counts for slots that several files share, because one began as a copy of another. */
export class SlotSharers {
  /** For each slot, the number of references besides the first. */
  #counts = new Uint16Array(0)

  /** Whether no slot has ever been shared. */
  get isEmpty(): boolean {
    return this.#counts.length === 0
  }

  /** Whether several files have the slot. */
  has(slot: number): boolean {
    return (this.#counts[slot] ?? 0) > 0
  }

  /** Adds a reference to the slot. */
  add(slot: number): void {
    if (slot >= this.#counts.length) this.#counts = grown(this.#counts, slot + 1)
    const count = (this.#counts[slot] as number) + 1
    assert(count <= SHARERS_MAX, 'so many copies take longer to make than they last')
    this.#counts[slot] = count
  }

  /** Drops a reference to the slot. Returns false if it was the last one. */
  leave(slot: number): boolean {
    const count = this.#counts[slot] ?? 0
    if (count > 0) this.#counts[slot] = count - 1
    return count > 0
  }
}
