/** Batches the messages of one turn of the event loop, because each `postMessage` wakes the other thread. */
export class Outbox<Message> {
  readonly #post: (messages: readonly Message[], transfer: ArrayBuffer[]) => void
  readonly #schedule: (flush: () => void) => void
  #messages: Message[] = []
  #transfer: ArrayBuffer[] = []

  /** `schedule` decides when a batch is flushed. */
  constructor(
    post: (messages: readonly Message[], transfer: ArrayBuffer[]) => void,
    schedule = (flush: () => void): void => void setImmediate(flush),
  ) {
    this.#post = post
    this.#schedule = schedule
  }

  /** Queues a message for the next batch. Ownership of the `transfer` buffers moves to the other thread. */
  readonly add = (message: Message, ...transfer: readonly ArrayBuffer[]): void => {
    if (this.#messages.length === 0) this.#schedule(() => this.flush())
    this.#messages.push(message)
    if (transfer.length > 0) this.#transfer.push(...transfer)
  }

  /** Like `add`, but sends immediately. Use it for a message that is already a batch. */
  send(message: Message, ...transfer: readonly ArrayBuffer[]): void {
    this.#messages.push(message)
    this.#transfer.push(...transfer)
    this.flush()
  }

  flush(): void {
    if (this.#messages.length === 0) return
    const messages = this.#messages
    const transfer = this.#transfer
    this.#messages = []
    this.#transfer = []
    this.#post(messages, transfer)
  }
}

/** Copies a view into its own buffer, because `postMessage` would clone the whole backing buffer. */
export function ownBytes(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return new Uint8Array(bytes)
}
