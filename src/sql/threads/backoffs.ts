/** Keeps what has exceeded the budget of a thread that must stay responsive from being tried there again and again. */
import { Recent } from '../text/recent.ts'

/** The cap on exponential backoff: after a statement fails, up to this many of its next executions go elsewhere. */
const SKIPS_MAX = 1_024
/**
 * How many of a namespace's statements go elsewhere after one has exceeded its page budget. Exceeding it destroys the
 * SQLite instance, and a new instance costs as much as dozens of reads. The backoff covers the whole namespace, because
 * if its database is on disk, any statement can fail in the same way.
 */
const COLD_SKIPS = 128
const TEXTS = 128

export class Backoffs {
  readonly #texts = new Recent<{ skips: number; left: number }>(TEXTS)
  readonly #cold = new Recent<{ left: number }>(TEXTS)

  /** Each call counts as an execution. */
  allowsNamespace(namespace: string): boolean {
    const cold = this.#cold.get(namespace)
    return cold === undefined || cold.left-- <= 0
  }

  /** Each call counts as an execution. */
  allows(key: string): boolean {
    const backoff = this.#texts.get(key)
    return backoff === undefined || backoff.left-- <= 0
  }

  noteCold(namespace: string): void {
    const cold = this.#cold.get(namespace)
    if (cold === undefined) this.#cold.set(namespace, { left: COLD_SKIPS })
    else cold.left = COLD_SKIPS
  }

  note(key: string, hasSucceeded: boolean): void {
    const backoff = this.#texts.get(key)
    if (backoff !== undefined) {
      backoff.skips = hasSucceeded ? 0 : Math.min(2 * backoff.skips + 1, SKIPS_MAX)
      backoff.left = backoff.skips
    } else if (!hasSucceeded) this.#texts.set(key, { skips: 0, left: 0 })
  }
}
