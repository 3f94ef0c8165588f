/** Counts and limits the memory that clients' calls hold: per connection, and for the node across all its threads. */
import { type Counters, DebrosError } from '../../base/index.ts'
import type { SharedCounts } from '../../base/system/index.ts'
import { addLoads, type CallLoad, NO_LOAD } from '../../wire/rpc/index.ts'
import type { ClientLimits } from './limits.ts'

/** The counters shared between threads. `stopping` is a flag, set to 1 once the main thread rejects new calls. */
export const COUNTED = ['calls', 'requestBytes', 'responseBytes', 'stopping'] as const

/** The fraction of the node's limits guaranteed to each connection, so that large calls cannot starve small ones. */
const GUARANTEED = 1 / 1_024

export type ClientCounts = SharedCounts<(typeof COUNTED)[number]>

/** Counts a call and its duration, for the console and the metrics. */
export function countCall(counters: Counters, beganMs: number): void {
  counters.add('clients', 'calls')
  counters.add('clients', 'call_ms', performance.now() - beganMs)
}

/** The load of all clients. Each thread has an instance, and they share their counts. */
export class NodeLoad {
  readonly #counts: ClientCounts
  #own = NO_LOAD

  constructor(counts: ClientCounts) {
    this.#counts = counts
  }

  add(change: CallLoad): void {
    this.#own = addLoads(this.#own, change)
    if (change.calls !== 0) this.#counts.set('calls', this.#own.calls)
    if (change.requestBytes !== 0) this.#counts.set('requestBytes', this.#own.requestBytes)
    if (change.responseBytes !== 0) this.#counts.set('responseBytes', this.#own.responseBytes)
  }

  total(what: keyof CallLoad): number {
    return this.#own[what] + this.#counts.others(what)
  }
}

/** The load of one connection in one thread. */
export class SessionLoad {
  readonly #node: NodeLoad
  readonly #limits: ClientLimits
  #load = NO_LOAD

  constructor(node: NodeLoad, limits: ClientLimits) {
    this.#node = node
    this.#limits = limits
  }

  add(change: CallLoad): void {
    this.#load = addLoads(this.#load, change)
    this.#node.add(change)
  }

  /**
   * The error with which to reject a request of this size, or undefined to accept it. `isKnown` means that the client's
   * credential has been verified.
   */
  refusal(sizeBytes: number, isKnown: boolean): DebrosError | undefined {
    const limits = this.#limits
    if (sizeBytes > limits.requestBytesMax) {
      const message = `the request has ${sizeBytes} bytes; the limit is ${limits.requestBytesMax}`
      return new DebrosError('RPC_REQUEST_TOO_LARGE', message)
    }
    const { calls, requestBytes } = this.#load
    const ownMax = isKnown ? limits.requestsBytesMax : limits.unknownRequestsBytesMax
    const isBusy =
      calls >= limits.callsMax ||
      requestBytes + sizeBytes > ownMax ||
      (this.#node.total('requestBytes') + sizeBytes > limits.allRequestsBytesMax &&
        !(isKnown && requestBytes + sizeBytes <= limits.allRequestsBytesMax * GUARANTEED))
    return isBusy ? new DebrosError('RPC_BUSY', 'too many calls in progress', { retryable: true }) : undefined
  }

  /** Whether a response of this size fits in the send queue. */
  hasRoom(bytes: number): boolean {
    return this.#load.responseBytes + bytes <= this.#limits.responsesBytesMax && this.#nodeHasRoom(bytes)
  }

  #nodeHasRoom(bytes: number): boolean {
    const { allResponsesBytesMax: max } = this.#limits
    return (
      this.#load.responseBytes + bytes <= max * GUARANTEED || this.#node.total('responseBytes') + bytes <= max
    )
  }

  /**
   * Reserves memory for a response; see `ClientCall`. A result may exceed the per-connection limit if no other response
   * is pending.
   */
  hold(bytes: number): () => void {
    const { allResponsesBytesMax } = this.#limits
    if (bytes > allResponsesBytesMax) {
      const message = `the result has ${bytes} bytes; the limit is ${allResponsesBytesMax}`
      throw new DebrosError('RPC_RESPONSE_TOO_LARGE', message, { outcome: 'unknown' })
    }
    const isFirst = this.#load.responseBytes === 0
    if (!(isFirst ? this.#nodeHasRoom(bytes) : this.hasRoom(bytes))) {
      const message = 'too many results are waiting to be read'
      throw new DebrosError('RPC_BUSY', message, { retryable: true, outcome: 'unknown' })
    }
    this.add({ ...NO_LOAD, responseBytes: bytes })
    return () => this.add({ ...NO_LOAD, responseBytes: -bytes })
  }
}
