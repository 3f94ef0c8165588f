import { REFUSALS_PER_SECOND } from './defaults.ts'

const TICK_MS = 5
/**
 * The target time for draining the queue of delayed overload responses. If the queue is too long for that, they are
 * sent faster than the normal rate.
 */
const DRAIN_MS = 2_000

/**
 * Rate-limits overload rejections by delaying them. A rejection is cheap, but clients that retry immediately can cause
 * so many that nothing else gets done. The delay acts as backpressure, because a waiting client sends nothing new.
 */
export class PacedRefusals {
  readonly #perMs: number
  #waiting: (() => void)[] = []
  /** How many more rejections may be sent without delay before the next tick. */
  #left: number
  #timer: NodeJS.Timeout | undefined
  #ticked = 0

  constructor(perSecond = REFUSALS_PER_SECOND) {
    this.#perMs = perSecond / 1_000
    this.#left = this.#perMs * TICK_MS
  }

  /** Resolves when the next rejection may be sent, in FIFO order. */
  turn(): Promise<void> {
    if (this.#timer === undefined) this.#wait()
    if (this.#left >= 1) {
      this.#left--
      return Promise.resolve()
    }
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  #wait(): void {
    this.#ticked = performance.now()
    this.#timer = setTimeout(() => this.#tick(), TICK_MS)
  }

  /**
   * Releases queued rejections in proportion to the elapsed time, so that late ticks on a busy node do not lower the
   * rate.
   */
  #tick(): void {
    const perMs = Math.max(this.#perMs, this.#waiting.length / DRAIN_MS)
    const room = Math.max(1, Math.floor((performance.now() - this.#ticked) * perMs))
    const turn = this.#waiting.slice(0, room)
    this.#waiting = this.#waiting.slice(turn.length)
    this.#left = this.#waiting.length > 0 ? 0 : Math.min(room - turn.length, this.#perMs * TICK_MS)
    this.#timer = undefined
    if (turn.length > 0) this.#wait()
    for (const resolve of turn) resolve()
  }
}
