/** Time that only passes when nothing else happens. */
export class VirtualTime {
  nowMs = 1_700_000_000_000
  readonly #sleepers: { readonly atMs: number; readonly wake: () => void }[] = []
  readonly #intervals = new Set<{ readonly tick: () => void; readonly everyMs: number; atMs: number }>()

  readonly now = (): number => this.nowMs

  readonly sleep = (ms: number, signal?: AbortSignal): Promise<void> =>
    new Promise((resolve, reject) => {
      if (signal?.aborted) {
        reject(signal.reason)
        return
      }
      const sleeper = { atMs: this.nowMs + Math.ceil(ms), wake: () => resolve() }
      this.#sleepers.push(sleeper)
      signal?.addEventListener(
        'abort',
        () => {
          const at = this.#sleepers.indexOf(sleeper)
          if (at >= 0) this.#sleepers.splice(at, 1)
          reject(signal.reason)
        },
        { once: true },
      )
    })

  /**
   * Puts the process's clocks and intervals on this time, for code that takes no clock. Intervals wake nobody: they
   * catch up whenever time passes.
   */
  replaceClocks(): Disposable {
    const setInterval = (tick: () => void, everyMs: number) => {
      const interval = { tick, everyMs, atMs: this.nowMs + everyMs, unref: () => interval }
      this.#intervals.add(interval)
      return interval
    }
    const clearRealInterval = clearInterval
    const startMs = this.nowMs
    const replaced = [
      [Date, 'now', this.now],
      [performance, 'now', () => this.nowMs - startMs],
      [process.hrtime, 'bigint', () => BigInt(this.nowMs - startMs) * 1_000_000n],
      [globalThis, 'setInterval', setInterval],
      [
        globalThis,
        'clearInterval',
        (interval) => this.#intervals.delete(interval) || clearRealInterval(interval),
      ],
    ].map(([owner, name, virtual]) => {
      const real = owner[name]
      owner[name] = virtual
      return () => Object.assign(owner, { [name]: real })
    })
    return {
      [Symbol.dispose]: () => {
        for (const putBack of replaced) putBack()
      },
    }
  }

  #advanceTo(atMs: number): void {
    this.nowMs = Math.max(this.nowMs, atMs)
    for (const interval of [...this.#intervals]) {
      for (
        ;
        interval.atMs <= this.nowMs && this.#intervals.has(interval);
        interval.atMs += interval.everyMs
      ) {
        interval.tick()
      }
    }
  }

  /** Runs until the promise settles. Throws if nothing is left that could settle it. */
  async run<T>(promise: Promise<T>): Promise<T> {
    let isOver = false
    const end = (): void => {
      isOver = true
    }
    promise.then(end, end)
    for (;;) {
      await settled()
      if (isOver) return await promise
      const next = this.#sleepers.reduce((first, one) => (one.atMs < first.atMs ? one : first), NEVER)
      if (next === NEVER) throw new Error('nothing happens any more')
      this.#sleepers.splice(this.#sleepers.indexOf(next), 1)
      this.#advanceTo(next.atMs)
      next.wake()
    }
  }
}

const NEVER = { atMs: Number.POSITIVE_INFINITY, wake: () => {} }

/** Resolves when all that follows without time has happened. */
export async function settled(): Promise<void> {
  for (let i = 0; i < 3; i++) await new Promise((resolve) => setImmediate(resolve))
}
