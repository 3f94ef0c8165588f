/**
 * A condition variable without lost wake-ups. A loop that waits for changes does not miss a change made just before the
 * wait began.
 */
export class Waker {
  #count = 0
  readonly #waiting = new Set<() => void>()

  /** The number of wake-ups so far. Read it before checking for changes, then pass it to `woken`. */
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

  /**
   * Resolves at the next wake-up. To avoid a lost wake-up, do not `await` between checking the condition and calling
   * this.
   */
  next(): Promise<void> {
    return new Promise((resolve) => this.#waiting.add(resolve))
  }

  /** Resolves once the wake-up count exceeds `seen`, or the signal is aborted. */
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
