/** Resource usage that a server counts and limits across all its threads. */
import { assert } from '../../base/index.ts'
import type { SharedCounts } from '../../base/system/index.ts'

export const HTTP_COUNTED = [
  'connections',
  'webSockets',
  'requests',
  'bodyBytes',
  'answerBytes',
  'partialHeadBytes',
  'longestHeadBytes',
] as const

export type Counted = (typeof HTTP_COUNTED)[number]

export type HttpCounts = SharedCounts<Counted>

/** A limited resource: bytes of request bodies, bytes of unsent responses, or requests in flight. */
export class SharedBudget {
  readonly #max: number
  readonly #shared: HttpCounts
  readonly #name: Counted
  /** The amount that this thread has reserved. */
  #own = 0

  constructor(max: number, shared: HttpCounts, name: Counted) {
    this.#max = max
    this.#shared = shared
    this.#name = name
  }

  get total(): number {
    return this.#own + this.#shared.others(this.#name)
  }

  /** Reserves `amount`. Returns false, and reserves nothing, if that would exceed the limit. */
  take(amount: number): boolean {
    if (this.total + amount > this.#max) return false
    this.add(amount)
    return true
  }

  /** Reserves `amount` regardless of the limit. A negative amount releases a reservation. */
  add(amount: number): void {
    if (amount === 0) return
    this.#own += amount
    assert(this.#own >= 0, 'no more is released than was taken')
    this.#shared.set(this.#name, this.#own)
  }
}
