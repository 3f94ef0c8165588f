/**
 * An index from changes to the subscribers that they may concern. There may be thousands of subscribers and a change
 * matches few, so this avoids scanning them all.
 */

/** Describes which changes a subscriber wants: those for which `keysOf` returns one of the given keys. */
export interface Interest<Change> {
  /**
   * Identifies the `keysOf` function. Interests with the same name must have equivalent functions, so that one call
   * serves them all.
   */
  readonly name: string
  readonly keysOf: (change: Change) => readonly string[]
  readonly keys: Iterable<string>
}

export class InterestIndex<T, Change> {
  readonly #byName = new Map<string, Pick<Interest<Change>, 'keysOf'> & { byKey: Map<string, Set<T>> }>()
  readonly #interests = new Map<T, readonly Interest<Change>[]>()

  /**
   * Replaces the subscriber's interests, or removes the subscriber if they are undefined. Passing the same array again
   * is a no-op.
   */
  set(subscriber: T, interests: readonly Interest<Change>[] | undefined): void {
    const known = this.#interests.get(subscriber)
    if (known === interests) return
    for (const { name, keys } of known ?? []) {
      const byKey = this.#byName.get(name)?.byKey
      for (const key of keys) {
        byKey?.get(key)?.delete(subscriber)
        if (byKey?.get(key)?.size === 0) byKey.delete(key)
      }
      if (byKey?.size === 0) this.#byName.delete(name)
    }
    if (interests === undefined) this.#interests.delete(subscriber)
    else this.#interests.set(subscriber, interests)
    for (const { name, keysOf, keys } of interests ?? []) {
      const { byKey } = this.#byName.get(name) ?? { byKey: new Map<string, Set<T>>() }
      this.#byName.set(name, { keysOf, byKey })
      for (const key of keys) byKey.set(key, (byKey.get(key) ?? new Set<T>()).add(subscriber))
    }
  }

  /** Returns the subscribers that are interested in these changes, possibly with duplicates. */
  of(changes: readonly Change[]): T[] {
    const found = new Set<Set<T> | undefined>()
    for (const { keysOf, byKey } of this.#byName.values()) {
      for (const change of changes) for (const key of keysOf(change)) found.add(byKey.get(key))
    }
    return [...found].flatMap((subscribers) => [...(subscribers ?? [])])
  }
}

export function prefixInterest<Change>(
  prefix: Uint8Array,
  keyOf: (change: Change) => Uint8Array,
): Interest<Change> {
  const { length } = prefix
  const textOf = (key: Uint8Array): string => Buffer.from(key.subarray(0, length)).toString('latin1')
  return { name: `${length}`, keysOf: (change) => [textOf(keyOf(change))], keys: [textOf(prefix)] }
}
