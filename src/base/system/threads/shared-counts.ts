/**
 * Counters behind the limits of a server, such as its connections. Each thread writes its own numbers, and a limit holds for the sum.
 * Threads that count at the same moment may exceed it by one request each.
 */

/** Counts saturate at this value. */
const COUNT_MAX = 2 ** 31 - 1

/** Can be sent to other threads. */
export interface CountsTable<Name extends string> {
  readonly names: readonly Name[]
  /** One row for each thread. */
  readonly words: Int32Array
}

export class SharedCounts<Name extends string> {
  readonly table: CountsTable<Name>
  readonly #own: number

  /** `thread`: 0 is the main thread. */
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

  /** The sum of the other threads. */
  others(what: Name): number {
    return this.#fold(what, (sum, count) => sum + count)
  }

  /** The highest count of another thread. */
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
