/** Wakes callers that wait for a key to change. Only stores the keys they wait for, so other keys cost nothing. */
export class KeyWatchers {
  /** Maps each watched storage key (as a string) to its callbacks. */
  readonly #waking = new Map<string, Set<() => void>>()

  /** Calls `wake` once, after the next change. Returns a function that stops watching. */
  add(name: string, wake: () => void): () => void {
    const waking = this.#waking.get(name) ?? new Set()
    this.#waking.set(name, waking)
    waking.add(wake)
    return () => {
      waking.delete(wake)
      if (waking.size === 0 && this.#waking.get(name) === waking) this.#waking.delete(name)
    }
  }

  get isEmpty(): boolean {
    return this.#waking.size === 0
  }

  changed(name: string): void {
    const waking = this.#waking.get(name)
    if (waking === undefined) return
    this.#waking.delete(name)
    for (const wake of waking) wake()
  }

  /** Call this when any key may have changed. */
  changedAll(): void {
    for (const name of [...this.#waking.keys()]) this.changed(name)
  }
}
