import { TIMER_MS_MAX } from '../../base/index.ts'

/**
 * A FIFO queue of received chunks, for a single reader. `onTaken` is called as the reader consumes them, so that the
 * sender can be granted more flow-control credit. The queue itself is unbounded.
 */
export class ChunkQueue implements AsyncIterable<Uint8Array> {
  readonly #onTaken: (chunk: Uint8Array) => void
  readonly #chunks: Uint8Array[] = []
  /** The chunk that the reader holds until it asks for the next. */
  #taken: Uint8Array | undefined
  #end: { readonly error: Error | undefined } | undefined
  #changed = Promise.withResolvers<void>()

  constructor(init: { readonly onTaken: (chunk: Uint8Array) => void }) {
    this.#onTaken = init.onTaken
  }

  push(chunk: Uint8Array): void {
    if (this.#end !== undefined) return
    this.#chunks.push(chunk)
    this.#changed.resolve()
  }

  /** Ends the queue. The reader still drains the chunks already pushed. */
  end(): void {
    this.#end ??= { error: undefined }
    this.#changed.resolve()
  }

  /** Fails the queue, so that the reader gets the error instead of further chunks. */
  fail(error: Error): void {
    if (this.#end !== undefined) return
    this.#end = { error }
    this.#chunks.length = 0
    this.#changed.resolve()
  }

  /** Implemented without an async generator, which would be several times slower per chunk. */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return { next: () => this.#next() }
  }

  async #next(): Promise<IteratorResult<Uint8Array>> {
    const taken = this.#taken
    this.#taken = undefined
    if (taken !== undefined) this.#onTaken(taken)
    while (true) {
      const chunk = this.#chunks.shift()
      if (chunk !== undefined) {
        this.#taken = chunk
        return { done: false, value: chunk }
      }
      if (this.#end?.error !== undefined) throw this.#end.error
      if (this.#end !== undefined) return { done: true, value: undefined }
      this.#changed = Promise.withResolvers()
      await awake(this.#changed.promise)
    }
  }
}

/** The number of pending {@link awake} calls. */
let waiting = 0
let timer: NodeJS.Timeout | undefined

/** Awaits the promise while keeping the event loop alive, which the underlying socket may not do. */
async function awake(promise: Promise<void>): Promise<void> {
  timer ??= setInterval(() => {}, TIMER_MS_MAX)
  waiting += 1
  // `ref` is missing in browsers, where timers are numbers.
  if (waiting === 1) timer.ref?.()
  await promise
  waiting -= 1
  if (waiting === 0) timer.unref?.()
}
