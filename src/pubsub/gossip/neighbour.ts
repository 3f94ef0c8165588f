/** Another member of the cluster, as topics see it. */
import { MEETING_MS } from './limits.ts'

export class Neighbour {
  /**
   * Resolves once both nodes have exchanged their subscriptions, or on timeout, because the peer may be dead. Until then,
   * the peer could miss messages. It learns later how many.
   */
  readonly met: Promise<void>
  hasMet = false
  /** Incremented for every new stream to the peer. */
  link = 0
  readonly #end: () => void
  #told = false
  #heard = false

  constructor() {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.met = promise
    const timer = setTimeout(() => this.#end(), MEETING_MS)
    this.#end = () => {
      clearTimeout(timer)
      this.hasMet = true
      resolve()
    }
  }

  /** Call this when the other node knows what we subscribe to. */
  told(): void {
    this.#told = true
    if (this.#heard) this.#end()
  }

  /** Call this when it has reported what it subscribes to. */
  heard(): void {
    this.#heard = true
    if (this.#told) this.#end()
  }

  forget(): void {
    this.#end()
  }
}
