/**
 * A hash table from content hashes to storage positions. It lives in one typed array, because the garbage collector
 * would visit every entry of a Map.
 */

/** The minimum number of slots. Must be a power of 2. */
const SLOTS_MIN = 1024
/** Each slot has two words: the hash, and the low 32 bits of `position + 1`. A second word of 0 marks a free slot. */
const SLOT_LENGTH = 2

export class IdTable {
  #slots = new Int32Array(SLOTS_MIN * SLOT_LENGTH)
  #mask = SLOTS_MIN - 1
  #size = 0

  /**
   * Adds a position. Only 32 bits of `position + 1` are stored, so all positions must lie within 2^32 of each other. A
   * position's low 32 bits must not be all ones: it would be stored as 0, which marks a free slot.
   */
  add(hash: number, position: number): void {
    this.#size++
    if (2 * this.#size > this.#mask) this.#grow()
    this.#put(hash, markOf(position))
  }

  /**
   * Finds the last position with this hash that satisfies `isIt`. `begin` must be a lower bound on all positions in the
   * table.
   */
  find(hash: number, begin: number, isIt: (position: number) => boolean): number | undefined {
    const slots = this.#slots
    let last: number | undefined
    for (let at = hash & this.#mask; ; at = (at + 1) & this.#mask) {
      const mark = slots[at * SLOT_LENGTH + 1] as number // `at` is within the array
      if (mark === 0) return last
      if (slots[at * SLOT_LENGTH] !== hash) continue
      const position = begin + ((mark - markOf(begin)) >>> 0)
      if (position > (last ?? -1) && isIt(position)) last = position
    }
  }

  /** Removes a position, which must be in the table. */
  delete(hash: number, position: number): void {
    const slots = this.#slots
    const mask = this.#mask
    const mark = markOf(position)
    let free = hash & mask
    while (slots[free * SLOT_LENGTH + 1] !== mark) free = (free + 1) & mask
    // Backward-shift deletion. Probing stops at a free slot, so any later entry that the gap would make unreachable is
    // moved into the gap.
    for (let at = (free + 1) & mask; slots[at * SLOT_LENGTH + 1] !== 0; at = (at + 1) & mask) {
      const moved = slots[at * SLOT_LENGTH] as number
      const isFound = ((at - moved) & mask) < ((at - free) & mask)
      if (isFound) continue
      slots[free * SLOT_LENGTH] = moved
      slots[free * SLOT_LENGTH + 1] = slots[at * SLOT_LENGTH + 1] as number
      free = at
    }
    slots[free * SLOT_LENGTH + 1] = 0
    this.#size--
  }

  #put(hash: number, mark: number): void {
    const slots = this.#slots
    let at = hash & this.#mask
    while (slots[at * SLOT_LENGTH + 1] !== 0) at = (at + 1) & this.#mask
    slots[at * SLOT_LENGTH] = hash
    slots[at * SLOT_LENGTH + 1] = mark
  }

  #grow(): void {
    const before = this.#slots
    this.#slots = new Int32Array(2 * before.length)
    this.#mask = 2 * this.#mask + 1
    for (let at = 0; at < before.length; at += SLOT_LENGTH) {
      const mark = before[at + 1] as number
      if (mark !== 0) this.#put(before[at] as number, mark)
    }
  }
}

function markOf(position: number): number {
  return (position + 1) | 0
}
