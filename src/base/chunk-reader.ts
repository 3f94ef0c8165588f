/** Reads exact numbers of bytes from a stream, regardless of its chunk boundaries. */
export class ChunkReader {
  readonly #chunks: AsyncIterator<Uint8Array>
  readonly #truncated: () => Error
  #rest: Uint8Array = new Uint8Array(0)

  /** `truncated` creates the error for a stream that ends too early. */
  constructor(chunks: AsyncIterable<Uint8Array>, truncated: () => Error) {
    this.#chunks = chunks[Symbol.asyncIterator]()
    this.#truncated = truncated
  }

  /** Reads the next `length` bytes into a new buffer. */
  async take(length: number): Promise<Uint8Array<ArrayBuffer>> {
    const bytes = new Uint8Array(length)
    for (let filled = 0; filled < length; ) {
      const part = await this.#takeUpTo(length - filled)
      bytes.set(part, filled)
      filled += part.length
    }
    return bytes
  }

  /** Yields the next `length` bytes without copying them. */
  async *parts(length: number): AsyncGenerator<Uint8Array, void> {
    for (let missing = length; missing > 0; ) {
      const part = await this.#takeUpTo(missing)
      missing -= part.length
      yield part
    }
  }

  /** Reads between 1 and `length` bytes, and returns them as a view of the current chunk. */
  async #takeUpTo(length: number): Promise<Uint8Array> {
    if (this.#rest.length === 0 && (await this.isAtEnd())) throw this.#truncated()
    const part = this.#rest.subarray(0, length)
    this.#rest = this.#rest.subarray(part.length)
    return part
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next()
      if (next.done === true) return true
      this.#rest = next.value
    }
    return false
  }

  /** Closes the stream, even if it was not read to its end. */
  async close(): Promise<void> {
    await this.#chunks.return?.()
  }
}
