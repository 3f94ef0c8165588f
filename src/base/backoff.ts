interface BackoffInit {
  readonly delayMs: number
  readonly delayMaxMs: number
  /** Returns a random number in `[0, 1)`, for the jitter. @default Math.random */
  readonly random?: (() => number) | undefined
  /** Whether to randomize delays. Disable it if the exact delays are documented, or no peers compete. @default true */
  readonly jitter?: boolean
}

/** Exponential backoff. Jitter shortens each delay by up to half, so that peers do not retry together. */
export class Backoff {
  readonly #init: BackoffInit
  #delayMs: number

  constructor(init: BackoffInit) {
    this.#init = init
    this.#delayMs = init.delayMs
  }

  next(): number {
    const delayMs = this.#delayMs
    this.#delayMs = Math.min(delayMs * 2, this.#init.delayMaxMs)
    if (this.#init.jitter === false) return delayMs
    return delayMs * (1 - (this.#init.random ?? Math.random)() / 2)
  }

  reset(): void {
    this.#delayMs = this.#init.delayMs
  }
}
