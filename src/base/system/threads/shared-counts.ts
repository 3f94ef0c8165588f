/**
 * Cross-thread counters for a server's limits, such as its number of connections. Each thread writes only its own
 * counters, and a limit applies to their sum. Threads that race may exceed the limit by one request each.
 */

/** Counts saturate at this value. */
const COUNT_MAX = 2 ** 31 - 1

/** The counters in shared memory, in a form that can be sent to other threads. */
export interface CountsTable<Name extends string> {
  readonly names: readonly Name[]
  /** The counter values, in one row per thread. */
  readonly words: Int32Array
}

export class SharedCounts<Name extends string> {
  readonly table: CountsTable<Name>
  readonly #own: number

  /** `thread` is the number of this thread; the main thread is 0. */
  constructor(table: CountsTable<Name>, thread: number) {
    this.table = table
    this.#own = thread * table.names.length
  }

  /** Creates the main thread's instance, with rows for `workers` other threads. */
  static create<Name extends string>(names: readonly Name[], workers: number): SharedCounts<Name> {
    const memory = new SharedArrayBuffer((1 + workers) * names.length * Int32Array.BYTES_PER_ELEMENT)
    return new SharedCounts({ names, words: new Int32Array(memory) }, 0)
  }

  set(what: Name, count: number): void {
    const { names, words } = this.table
    Atomics.store(words, this.#own + names.indexOf(what), Math.min(count, COUNT_MAX))
  }

  /** The sum of a counter over all other threads. */
  others(what: Name): number {
    return this.#fold(what, (sum, count) => sum + count)
  }

  /** The maximum of a counter over all other threads. */
  highest(what: Name): number {
    return this.#fold(what, Math.max)
  }

  #fold(what: Name, join: (a: number, b: number) => number): number {
    const { names, words } = this.table
    const column = names.indexOf(what)
    let result = 0
    for (let row = 0; row < words.length; row += names.length) {
      if (row !== this.#own) result = join(result, Atomics.load(words, row + column))
    }
    return result
  }

  /** Resets the thread's counts. Call this when the thread has exited. */
  clear(): void {
    for (const what of this.table.names) this.set(what, 0)
  }
}
