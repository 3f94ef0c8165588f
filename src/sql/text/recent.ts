/**
 * A map of recently used entries. A lookup costs only one access, because the order is kept as just two
 * generations: a used entry moves to the younger one, and when that is full, the older one is dropped.
 */
export class Recent<V> {
  readonly #generationMax: number
  readonly #onGone: (value: V) => void
  #young = new Map<string, V>()
  #old = new Map<string, V>()

  /** Keeps at least the `generationMax` most recently used entries, and at most twice as many. */
  constructor(generationMax: number, onGone: (value: V) => void = () => {}) {
    this.#generationMax = generationMax
    this.#onGone = onGone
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

  /** The key must not be in the map yet. */
  set(key: string, value: V): void {
    if (this.#young.size >= this.#generationMax) {
      for (const gone of this.#old.values()) this.#onGone(gone)
      this.#old = this.#young
      this.#young = new Map()
    }
    this.#young.set(key, value)
  }

  clear(): void {
    for (const gone of [...this.#young.values(), ...this.#old.values()]) this.#onGone(gone)
    this.#young.clear()
    this.#old.clear()
  }
}
