/**
 * Batches fan-out, because sending two messages together costs about as much as sending one. After each delivery, a
 * subscriber waits briefly, and messages that arrive meanwhile are sent together. While there are few subscribers, each
 * gets every message immediately.
 */
import { setTimeout as sleep } from 'node:timers/promises'

const INTERVAL_MS = 2
const FEW = 2
/**
 * The approximate time that one delivery takes. The pause between rounds of deliveries is this value times the number
 * of subscribers, which leaves half of the node's time for other work.
 */
const DELIVERY_MS = 0.05

export class DeliveryPacer {
  /** Subscribers that received something in this interval. */
  #served = new Set<object>()
  /** The number of subscribers served in the previous interval. */
  #servedBefore = 0
  #end: Promise<void> | undefined

  /** Call this after each delivery. If it returns a promise, wait for it before the next one. */
  delivered(subscriber: object): Promise<void> | undefined {
    this.#served.add(subscriber)
    this.#end ??= this.#endInterval()
    return Math.max(this.#served.size, this.#servedBefore) > FEW ? this.#end : undefined
  }

  async #endInterval(): Promise<void> {
    await sleep(Math.max(INTERVAL_MS, this.#servedBefore * DELIVERY_MS))
    this.#servedBefore = this.#served.size
    this.#served.clear()
    this.#end = undefined
  }
}

/** Paces the deliveries to all clients of this process. */
export const DELIVERY_PACER = new DeliveryPacer()
