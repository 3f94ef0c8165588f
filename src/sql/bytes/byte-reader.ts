/** Reads what a `ByteWriter` has written. Throws if the bytes end too early. */
import { assert } from '../../base/index.ts'

const NUMBER_BYTES = 8

export class ByteReader {
  readonly #bytes: Buffer
  #at: number

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#at = at
  }

  get at(): number {
    return this.#at
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  /** The whole buffer, including the bytes already read. */
  get source(): Uint8Array {
    return this.#bytes
  }

  /** Peeks at the next byte. Must not be called at the end. */
  get next(): number {
    return this.#bytes[this.#at] as number
  }

  byte(): number {
    return this.#bytes[this.skip(1)] as number // `skip` checks the bounds
  }

  count(): number {
    let count = 0
    for (let weight = 1; ; weight *= 0x80) {
      const byte = this.byte()
      count += (byte & 0x7f) * weight
      if (byte < 0x80) return count
    }
  }

  bigCount(): bigint {
    let count = 0n
    for (let shift = 0n; ; shift += 7n) {
      const byte = this.byte()
      count |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return count
    }
  }

  text(): string {
    const length = this.count()
    return this.#bytes.toString('utf8', this.skip(length), this.#at)
  }

  /** Reads a length-prefixed Latin-1 string, which has one character per byte. */
  latin1(): string {
    const length = this.count()
    return this.#bytes.toString('latin1', this.skip(length), this.#at)
  }

  /** Skips a length-prefixed byte string. */
  skipBytes(): void {
    this.skip(this.count())
  }

  /** Reads a length-prefixed byte string into a new buffer. */
  bytes(): Uint8Array<ArrayBuffer> {
    const length = this.count()
    const from = this.skip(length)
    return new Uint8Array(this.#bytes.subarray(from, this.#at))
  }

  doubleLE(): number {
    return this.#bytes.readDoubleLE(this.skip(NUMBER_BYTES))
  }

  doubleBE(): number {
    return this.#bytes.readDoubleBE(this.skip(NUMBER_BYTES))
  }

  int64BE(): bigint {
    return this.#bytes.readBigInt64BE(this.skip(NUMBER_BYTES))
  }

  list<T>(take: () => T): T[] {
    const count = this.count()
    const list: T[] = []
    for (let i = 0; i < count; i++) list.push(take())
    return list
  }

  /** Skips these bytes if they come next. */
  skipIf(expected: Uint8Array): boolean {
    // Most comparisons are short or fail early, so a loop is faster than a native call.
    for (let i = 0; i < expected.length; i++) if (this.#bytes[this.#at + i] !== expected[i]) return false
    this.#at += expected.length
    return true
  }

  /** Reads a length-prefixed byte string without copying it. */
  part(): Uint8Array {
    const length = this.count()
    const from = this.skip(length)
    return this.#bytes.subarray(from, this.#at)
  }

  /** A copy of the bytes since `from`. */
  copy(from: number): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(from, this.#at))
  }

  /** Continues from an earlier position. */
  back(to: number): void {
    this.#at = to
  }

  /** Skips `length` bytes, and returns the position at which they begin. */
  skip(length: number): number {
    const from = this.#at
    this.#at += length
    assert(this.#at <= this.#bytes.length, 'values do not end before their bytes do')
    return from
  }
}

/** Reads a protobuf message's length prefix, and returns the position at which the message ends. */
export function messageEnd(reader: ByteReader): number {
  const length = reader.count()
  return reader.at + length
}

export function checkEnd(reader: ByteReader, end: number): void {
  if (reader.at !== end) throw unreadableCommand()
}

/** Skips a field that a later version may have added. */
export function skipField(reader: ByteReader, field: number): void {
  // The tag of a field numbered 16 or higher has a second byte, so skip that too.
  if (field >= 0x80) reader.count()
  switch (field & 7) {
    case 0:
      reader.count()
      return
    case 1:
      reader.skip(8)
      return
    case 2:
      reader.skipBytes()
      return
    case 5:
      reader.skip(4)
      return
    default:
      throw unreadableCommand()
  }
}

export function unreadableCommand(): Error {
  return new Error('a log entry holds an SQL command that this version cannot read')
}
