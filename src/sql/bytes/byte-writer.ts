/** Writes bytes to memory that grows as needed. */
import { varintBytes } from '../../base/index.ts'

/** The initial size, which is enough in most cases. */
const SCRATCH_BYTES = 1024
/** The largest buffer that is retained for reuse. */
const SCRATCH_BYTES_MAX = 256 * 1024
/** A large buffer is handed over without a copy if at least this fraction of it is used. */
const FULL = 0.9
const COUNT_BYTES_MAX = 8
const NUMBER_BYTES = 8
/** Strings up to this length are encoded in a JavaScript loop, which is faster than making two native calls. */
const SHORT_TEXT = 48

export class ByteWriter {
  #scratch = new Uint8Array(SCRATCH_BYTES)
  /** A view of the memory with methods for strings and numbers. */
  #bytes = Buffer.from(this.#scratch.buffer)
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Starts a new encoding, discarding any bytes left by a failed one. `bytes` is the expected size, if known. */
  begin(bytes = 0): void {
    this.#length = 0
    this.#reserve(bytes)
  }

  /** The bytes written so far, as a view that is valid until the next call. */
  get written(): Uint8Array {
    return this.#scratch.subarray(0, this.#length)
  }

  /** Returns everything written since the last call, in a buffer that the caller then owns. */
  take(): Uint8Array<ArrayBuffer> {
    const scratch = this.#scratch
    const length = this.#length
    this.#length = 0
    if (scratch.length <= SCRATCH_BYTES_MAX) return scratch.slice(0, length)
    this.#moveTo(new Uint8Array(SCRATCH_BYTES))
    return length >= scratch.length * FULL ? scratch.subarray(0, length) : scratch.slice(0, length)
  }

  byte(byte: number): void {
    this.#reserve(1)
    this.#scratch[this.#length++] = byte
  }

  /** Writes a non-negative safe integer as a varint (LEB128). */
  count(count: number): void {
    this.#reserve(COUNT_BYTES_MAX)
    let rest = count
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) {
      this.#scratch[this.#length++] = (rest % 0x80) | 0x80
    }
    for (; rest > 0x7f; rest >>>= 7) this.#scratch[this.#length++] = (rest & 0x7f) | 0x80
    this.#scratch[this.#length++] = rest
  }

  /** Writes a varint of up to 64 bits. */
  bigCount(count: bigint): void {
    let rest = count
    for (; rest > 0x7fn; rest >>= 7n) this.byte(Number(rest & 0x7fn) | 0x80)
    this.byte(Number(rest))
  }

  /** Writes the length in UTF-8 bytes, then the text. */
  text(text: string): void {
    if (text.length <= SHORT_TEXT && this.#isShortText(text)) return
    const byteLength = Buffer.byteLength(text)
    this.count(byteLength)
    this.#reserve(byteLength)
    this.#length += this.#bytes.write(text, this.#length, byteLength === text.length ? 'latin1' : 'utf8')
  }

  /** Writes the length, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.count(bytes.byteLength)
    this.raw(bytes)
  }

  /** Writes the bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.byteLength)
    this.#scratch.set(bytes, this.#length)
    this.#length += bytes.byteLength
  }

  doubleLE(value: number): void {
    this.#reserve(NUMBER_BYTES)
    this.#length = this.#bytes.writeDoubleLE(value, this.#length)
  }

  doubleBE(value: number): void {
    this.#reserve(NUMBER_BYTES)
    this.#length = this.#bytes.writeDoubleBE(value, this.#length)
  }

  int64BE(value: bigint): void {
    this.#reserve(NUMBER_BYTES)
    this.#length = this.#bytes.writeBigInt64BE(value, this.#length)
  }

  /** Starts a length-prefixed section whose length is not known yet. `close` fills in the length. */
  open(): number {
    this.byte(0) // one byte is enough for most lengths
    return this.#length
  }

  /** Ends a length-prefixed section by inserting its length. `from` is the position that `open` returned. */
  close(from: number): void {
    const count = this.#length - from
    if (count < 0x80) {
      this.#scratch[from - 1] = count
      return
    }
    this.#reserve(COUNT_BYTES_MAX)
    const to = from - 1 + varintBytes(count)
    this.#scratch.copyWithin(to, from, this.#length)
    this.#length = from - 1
    this.count(count)
    this.#length = to + count
  }

  /** Fast path for writing a short string. Returns false unless it is ASCII, where byte length equals character count. */
  #isShortText(text: string): boolean {
    this.#reserve(SHORT_TEXT + 1)
    const from = this.#length + 1
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i)
      if (code > 0x7f) return false
      this.#scratch[from + i] = code
    }
    this.#scratch[this.#length] = text.length
    this.#length = from + text.length
    return true
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes
    if (needed <= this.#scratch.length) return
    const larger = new Uint8Array(Math.max(needed, 2 * this.#scratch.length))
    larger.set(this.#scratch.subarray(0, this.#length))
    this.#moveTo(larger)
  }

  #moveTo(scratch: Uint8Array<ArrayBuffer>): void {
    this.#scratch = scratch
    this.#bytes = Buffer.from(scratch.buffer)
  }
}
