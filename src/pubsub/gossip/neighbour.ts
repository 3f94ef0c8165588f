/** The pub/sub state for one other cluster member. */
import type { Stream } from '@libp2p/interface'
import { ABSENCE_MS, MEETING_MS } from './limits.ts'

export class Neighbour {
  /**
   * Resolves once both nodes have exchanged their subscriptions, or after a timeout in case the peer is dead. The peer
   * may miss messages published before then, and is later told how many.
   */
  readonly met: Promise<void>
  hasMet = false
  /** Incremented for every new stream to the peer. */
  link = 0
  /** The stream to the peer before which it knows of all its gaps. */
  informedOn: Stream | undefined
  #heardOn: Stream | undefined
  readonly #end: () => void
  #absence: NodeJS.Timeout | undefined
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

  /** Call this when the other node has reported what it subscribes to. `stream` is our current one to it. */
  heard(stream: Stream | undefined): void {
    this.#heardOn = stream
    this.#heard = true
    if (this.#told) this.#end()
  }

  /** Call this when the other node has received our response to that report. */
  informed(): void {
    this.informedOn = this.#heardOn
  }

  /** Call this when our stream to the other node is lost. Calls `onAbsent` unless it returns within {@link ABSENCE_MS}. */
  left(onAbsent: () => void): void {
    this.#absence = setTimeout(onAbsent, ABSENCE_MS).unref()
  }

  /** Call this when there is a stream to the other node again. */
  returned(): void {
    clearTimeout(this.#absence)
  }

  forget(): void {
    clearTimeout(this.#absence)
    this.#end()
  }
}
