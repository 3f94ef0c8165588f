import type { Port } from './web.ts'

/**
 * The transport between a browser tab and the thread that hosts the replica. Messages are plain objects for
 * `postMessage`, without functions or transferables. So a channel can be a `MessagePort`, a worker, a
 * `BroadcastChannel` with addresses, or two functions in one thread. Delivery must be FIFO. If the channel breaks, both
 * sides are notified.
 */
export interface Channel {
  send(message: unknown): void
  /** Registers the handlers. Called once, before anything is sent. No messages arrive after `onClosed`. */
  listen(onMessage: (message: unknown) => void, onClosed: () => void): void
  /** Closes the channel. Idempotent. */
  close(): void
}

/** The close marker. Real messages are wrapped in an array, so they cannot be mistaken for it. */
const CLOSED = null

/**
 * A channel through a `MessagePort`, or a `BroadcastChannel` whose name only its two ends know. Neither kind gets an
 * event when the other end has gone.
 */
export class PortChannel implements Channel {
  readonly #port: Port
  #onMessage: ((message: unknown) => void) | undefined
  #onClosed: (() => void) | undefined
  /** Messages that arrived before `listen`. */
  #early: unknown[] = []
  #isClosed = false

  constructor(port: Port) {
    this.#port = port
    port.onmessage = ({ data }) => {
      if (data === CLOSED) this.lose()
      else this.#receive((data as readonly [unknown])[0])
    }
  }

  send(message: unknown): void {
    if (!this.#isClosed) this.#port.postMessage([message])
  }

  listen(onMessage: (message: unknown) => void, onClosed: () => void): void {
    this.#onMessage = onMessage
    this.#onClosed = onClosed
    for (const message of this.#early.splice(0)) onMessage(message)
    if (this.#isClosed) onClosed()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#port.postMessage(CLOSED)
    this.#port.close()
  }

  /** Call this when the other end has gone without closing the channel. */
  lose(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#port.close()
    this.#onClosed?.()
  }

  #receive(message: unknown): void {
    if (this.#isClosed) return
    if (this.#onMessage === undefined) this.#early.push(message)
    else this.#onMessage(message)
  }
}

/** Both ends of a channel within a thread. Messages are not cloned. */
export function localChannel(): readonly [Channel, Channel] {
  const portTo = (other: () => Port): Port => ({
    onmessage: null,
    postMessage: (data) => queueMicrotask(() => other().onmessage?.({ data })),
    close: () => {},
  })
  const a: Port = portTo(() => b)
  const b: Port = portTo(() => a)
  return [new PortChannel(a), new PortChannel(b)]
}
