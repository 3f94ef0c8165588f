/** Buffered output with backpressure, and a progress display. */
import { once } from 'node:events'
import type { Writable } from 'node:stream'

const BUFFER_BYTES = 64 * 1024

/** Buffers small writes, to save system calls. */
export class BufferedOutput {
  readonly #stream: Writable
  #pieces: Buffer[] = []
  #bytes = 0
  /** Pending until the stream drains. All writers wait for it. */
  #drained: Promise<unknown> | undefined

  constructor(stream: Writable) {
    this.#stream = stream
  }

  async write(piece: string | Uint8Array): Promise<void> {
    await this.#drained
    const bytes =
      typeof piece === 'string'
        ? Buffer.from(piece)
        : Buffer.from(piece.buffer, piece.byteOffset, piece.length)
    this.#pieces.push(bytes)
    this.#bytes += bytes.length
    if (this.#bytes >= BUFFER_BYTES) await this.flush()
  }

  async flush(): Promise<void> {
    const bytes = Buffer.concat(this.#pieces)
    this.#pieces = []
    this.#bytes = 0
    if (bytes.length > 0 && !this.#stream.write(bytes)) this.#drained = once(this.#stream, 'drain')
    await this.#drained
  }
}

const REDRAW_MS = 100
/** Delay before progress is first shown. */
const PROGRESS_DELAY_MS = 500

/** Shows the progress of long work on a terminal. */
export class ItemProgress implements Disposable {
  readonly #terminal: Writable | undefined
  readonly #what: string
  #nextMs = performance.now() + PROGRESS_DELAY_MS
  #shown = false
  #count = 0

  constructor(error: Writable & { readonly isTTY?: boolean }, what: string) {
    this.#terminal = error.isTTY === true ? error : undefined
    this.#what = what
  }

  get count(): number {
    return this.#count
  }

  add(count: number): void {
    this.#count += count
    const now = performance.now()
    if (this.#terminal === undefined || now < this.#nextMs) return
    this.#nextMs = now + REDRAW_MS
    this.#shown = true
    this.#terminal.write(`\r\x1b[K${this.#count.toLocaleString('en')} ${this.#what}`)
  }

  /** Clears the progress line, to make way for other output. Returns the item count. */
  end(): number {
    if (this.#shown) this.#terminal?.write('\r\x1b[K')
    this.#shown = false
    return this.#count
  }

  [Symbol.dispose](): void {
    this.end()
  }
}
