/** Collections for short-lived items, which a plain Map or Set would keep alive for too long. */

/**
 * A Map for short-lived entries, such as in-flight calls, that lets deleted values be garbage-collected promptly.
 *
 * V8 replaces a Map's hash table after a number of deletions, and the old table points to the new one. Once any table
 * reaches the old generation, it keeps all later tables alive until the next full GC, along with the requests, promises
 * and buffers that they held when replaced. On a busy server, half of all allocations survive that way, and each minor
 * GC takes many times as long. (In `node --trace-gc`, the heap after a Scavenge keeps growing.)
 *
 * To avoid this, each value is stored in a box, which is emptied when the entry is deleted.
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
 * An item of an intrusive linked list, with constant-time removal. Use it when a long-lived object tracks short-lived
 * items, such as in-flight requests. A Map or Set would keep many items alive long after their deletion; see {@link
 * TransitMap}.
 */
export class Linked {
  /** The item's neighbours. Undefined at the ends of the list, or if the item is not in a list. */
  before: Linked | undefined
  after: Linked | undefined
  isLinked = false
}

/** An intrusive doubly linked list. An item can only be in one list at a time. */
export class LinkedList<T extends Linked> {
  #first: Linked | undefined
  #last: Linked | undefined

  get first(): T | undefined {
    return this.#first as T | undefined // only items of type T are added
  }

  get last(): T | undefined {
    return this.#last as T | undefined // only items of type T are added
  }

  /** Adds the item at the end. */
  add(item: T): void {
    item.isLinked = true
    item.before = this.#last
    if (this.#last === undefined) this.#first = item
    else this.#last.after = item
    this.#last = item
  }

  /** Removes the item. Returns false if it was not in the list. */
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

  /** Returns the items as a new array, so that the caller may remove items while iterating. */
  all(): T[] {
    const items: T[] = []
    for (let item = this.#first; item !== undefined; item = item.after) items.push(item as T) // only items of type T are added
    return items
  }
}
