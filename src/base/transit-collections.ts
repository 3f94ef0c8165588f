/** Collections for short-lived items, which a plain Map or Set would keep alive for too long. */

/**
 * A Map for entries that are soon deleted again, such as calls waiting for their responses.
 *
 * V8 replaces a Map's table after a number of deletions, and the old table refers to the new one. Once one of them has
 * reached the old generation, it keeps all later tables alive until the next full collection, each with everything that
 * it contained when it was replaced: requests, promises, buffers. On a busy server half of all allocations survive that
 * way, and each collection of young objects takes many times as long. (`node --trace-gc` shows it: the heap after a
 * Scavenge keeps growing.) Here the table contains boxes, and a box is emptied when its entry is deleted.
 */
export class TransitMap<K, V> {
  readonly #boxes = new Map<K, { value: V | undefined }>()

  get size(): number {
    return this.#boxes.size
  }

  has(key: K): boolean {
    return this.#boxes.has(key)
  }

  get(key: K): V | undefined {
    return this.#boxes.get(key)?.value
  }

  set(key: K, value: V): void {
    this.delete(key)
    this.#boxes.set(key, { value })
  }

  delete(key: K): boolean {
    const box = this.#boxes.get(key)
    if (box === undefined) return false
    box.value = undefined
    return this.#boxes.delete(key)
  }

  clear(): void {
    for (const box of this.#boxes.values()) box.value = undefined
    this.#boxes.clear()
  }

  *entries(): Generator<[K, V]> {
    for (const [key, { value }] of this.#boxes) yield [key, value as V] // only deleted entries have empty boxes
  }

  *values(): Generator<V> {
    for (const [, value] of this.entries()) yield value
  }
}

/**
 * An item of an intrusive linked list, with constant-time removal. For short-lived items that a long-lived object has
 * to find, such as requests in progress. A Map or Set would keep many of them alive long after they were deleted, see
 * {@link TransitMap}.
 */
export class Linked {
  /** The neighbours in the list. Undefined at its ends, and outside of a list. */
  before: Linked | undefined
  after: Linked | undefined
  isLinked = false
}

/** An item can only be in one list at a time. */
export class LinkedList<T extends Linked> {
  #first: Linked | undefined
  #last: Linked | undefined

  get first(): T | undefined {
    return this.#first as T | undefined // only items of this list have neighbours
  }

  get last(): T | undefined {
    return this.#last as T | undefined // as above
  }

  /** Adds the item at the end. */
  add(item: T): void {
    item.isLinked = true
    item.before = this.#last
    if (this.#last === undefined) this.#first = item
    else this.#last.after = item
    this.#last = item
  }

  /** Returns false if it was not in the list. */
  delete(item: T): boolean {
    if (!item.isLinked) return false
    const { before, after } = item
    if (before === undefined) this.#first = after
    else before.after = after
    if (after === undefined) this.#last = before
    else after.before = before
    // A removed item must not keep its neighbours in memory.
    item.before = undefined
    item.after = undefined
    item.isLinked = false
    return true
  }

  /** The current items. Any of them may be removed during the iteration. */
  all(): T[] {
    const items: T[] = []
    for (let item = this.#first; item !== undefined; item = item.after) items.push(item as T) // only items of type T are added
    return items
  }
}
