/** Resource usage that a server counts and limits across all its threads. */
import { assert } from '../../base/index.ts'
import type { SharedCounts } from '../../base/system/index.ts'

export const HTTP_COUNTED = [
  'connections',
  'webSockets',
  'requests',
  'partialHeadBytes',
  'longestHeadBytes',
] as const

export type Counted = (typeof HTTP_COUNTED)[number]

export type HttpCounts = SharedCounts<Counted>

/** The requests in flight. */
export class RequestCount {
  readonly #shared: HttpCounts
  /** Those of this thread. */
  #own = 0

  constructor(shared: HttpCounts) {
    this.#shared = shared
  }

  get total(): number {
    return this.#own + this.#shared.others('requests')
  }

  add(amount: 1 | -1): void {
    this.#own += amount
    assert(this.#own >= 0, 'no more is released than was taken')
    this.#shared.set('requests', this.#own)
  }
}
