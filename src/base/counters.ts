/**
 * Counts events since the process started, by name, for `/debug/vars`. Counters are grouped as in rqlite, so that
 * clients find `store.num_snapshots` where they expect it.
 */
export class Counters {
  readonly #groups = new Map<string, Map<string, number>>()

  /** Declares a group and its names, so that they are shown as 0 before anything has been counted. */
  declare(group: string, names: readonly string[]): void {
    this.#group(group)
    for (const name of names) this.add(group, name, 0)
  }

  add(group: string, name: string, count = 1): void {
    const counts = this.#group(group)
    counts.set(name, (counts.get(name) ?? 0) + count)
  }

  get(group: string, name: string): number {
    return this.#groups.get(group)?.get(name) ?? 0
  }

  #group(name: string): Map<string, number> {
    let counts = this.#groups.get(name)
    if (counts === undefined) {
      counts = new Map()
      this.#groups.set(name, counts)
    }
    return counts
  }

  /** Returns a copy: groups of counts, keyed by name. */
  toJSON(): Record<string, Record<string, number>> {
    return Object.fromEntries([...this.#groups].map(([group, counts]) => [group, Object.fromEntries(counts)]))
  }
}
