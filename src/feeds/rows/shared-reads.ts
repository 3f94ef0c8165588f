/**
 * Runs identical concurrent reads once. One commit wakes many feeds, which then all ask for the same rules and sets.
 * Nothing is kept after a read ends, so there is nothing to invalidate.
 */
export class SharedReads {
  readonly #applied: () => number
  readonly #running = new Map<string, { readonly result: Promise<unknown>; readonly signal: AbortSignal }>()

  /** `applied` returns this node's applied index. */
  constructor(applied: () => number) {
    this.#applied = applied
  }

  /** Runs `read`, or joins a read of the same `name`, which must cover all its inputs. `signal` is the one that aborts `read`. */
  async run<T>(name: string, signal: AbortSignal, read: () => Promise<T>): Promise<T> {
    signal.throwIfAborted()
    // A read that began at an earlier index may lack the very change that the feed is reacting to.
    const key = `${this.#applied()} ${name}`
    const running = this.#running.get(key) ?? {
      result: read().finally(() => this.#running.delete(key)),
      signal,
    }
    this.#running.set(key, running)
    try {
      return (await running.result) as T // the name determines the type
    } catch (error) {
      if (!running.signal.aborted) throw error
      return await this.run(name, signal, read) // the feed that began the read must not end the others
    }
  }
}
