/**
 * An approximate LRU cache with two generations instead of an exact order, so that a lookup costs only one access. A
 * used entry moves to the young generation. When the young generation is full, the old one is evicted.
 */
export class Recent<V> {
  readonly #generationMax: number
  readonly #onEvict: (value: V) => void
  #young = new Map<string, V>()
  #old = new Map<string, V>()

  /** Keeps at least the `generationMax` most recently used entries, and at most twice as many. */
  constructor(generationMax: number, onEvict: (value: V) => void = () => {}) {
    this.#generationMax = generationMax
    this.#onEvict = onEvict
  }

  get(key: string): V | undefined {
    const young = this.#young.get(key)
    if (young !== undefined) return young
    const old = this.#old.get(key)
    if (old === undefined) return undefined
    this.#old.delete(key)
    this.set(key, old)
    return old
  }

  /** Adds an entry. The key must not be in the map yet. */
  set(key: string, value: V): void {
    if (this.#young.size >= this.#generationMax) {
      for (const gone of this.#old.values()) this.#onEvict(gone)
      this.#old = this.#young
      this.#young = new Map()
    }
    this.#young.set(key, value)
  }

  clear(): void {
    for (const gone of [...this.#young.values(), ...this.#old.values()]) this.#onEvict(gone)
    this.#young.clear()
    this.#old.clear()
  }
}
