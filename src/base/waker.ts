/** Lets a loop wait for changes without missing one that came just before it started to wait. */
export class Waker {
  #count = 0
  readonly #waiting = new Set<() => void>()

  /** How often it has been woken. Read this before you check for changes. */
  get count(): number {
    return this.#count
  }

  wake(): void {
    this.#count++
    if (this.#waiting.size === 0) return
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const resume of waiting) resume()
  }

  /** Resolves at the next wake-up. For callers that have checked their condition without an `await` in between. */
  next(): Promise<void> {
    return new Promise((resolve) => this.#waiting.add(resolve))
  }

  /** Resolves once it has been woken more often than `seen`, or the signal is aborted. */
  async woken(seen: number, signal: AbortSignal): Promise<void> {
    if (this.#count !== seen || signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const resume = (): void => resolve()
    this.#waiting.add(resume)
    signal.addEventListener('abort', resume)
    try {
      await promise
    } finally {
      this.#waiting.delete(resume)
      signal.removeEventListener('abort', resume)
    }
  }
}
