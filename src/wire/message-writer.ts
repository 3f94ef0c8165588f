/**
 * Writes protobuf messages for the generated codecs. The runtime of protons creates an object for each value and joins
 * all of them at the end, which takes several times as long.
 *
 * Remove this once the writer of `protons-runtime` writes into one buffer.
 */

import type { Codec, Writer } from 'protons-runtime'
import { allocUnsafe } from 'uint8arrays/alloc'
import { varintBytes } from '../base/index.ts'

const SCRATCH_BYTES = 4 * 1024
/** A scratch buffer that grows beyond this size is not reused. */
const SCRATCH_BYTES_MAX = 256 * 1024
const VARINT_BYTES_MAX = 10
/**
 * Strings up to this length are encoded in a loop, which is faster than a native call. The loop preserves lone
 * surrogates, as `protons-runtime` does for such short strings.
 */
const SHORT_TEXT = 39

const encoder = new TextEncoder()

/** The shared empty value for absent bytes fields. */
export const NO_BYTES = new Uint8Array(0)

/** Has the methods of `Writer` that the generated codecs use, and `int32` for enumerations. */
class MessageWriter {
  #bytes = new Uint8Array(SCRATCH_BYTES)
  #view = new DataView(this.#bytes.buffer)
  #length = 0
  /** A stack of the start offsets of unfinished nested messages. */
  #begun: number[] = []

  /** Resets the writer, discarding any partial output from a failed encode. */
  begin(): void {
    this.#length = 0
    this.#begun = []
  }

  finish(): Uint8Array {
    const message = allocUnsafe(this.#length)
    message.set(this.#bytes.subarray(0, this.#length))
    if (this.#bytes.length > SCRATCH_BYTES_MAX) this.#moveTo(new Uint8Array(SCRATCH_BYTES))
    return message
  }

  uint32(value: number): this {
    return this.uint64Number(value >>> 0)
  }

  uint64Number(value: number): this {
    this.#reserve(VARINT_BYTES_MAX)
    const bytes = this.#bytes
    let rest = value
    for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) bytes[this.#length++] = (rest % 0x80) | 0x80
    for (; rest > 0x7f; rest >>>= 7) bytes[this.#length++] = (rest & 0x7f) | 0x80
    bytes[this.#length++] = rest
    return this
  }

  int32(value: number): this {
    return value < 0 ? this.#bigVarint(BigInt(value)) : this.uint64Number(value)
  }

  sint64(value: bigint): this {
    return this.#bigVarint((value << 1n) ^ (value >> 63n))
  }

  #bigVarint(value: bigint): this {
    this.#reserve(VARINT_BYTES_MAX)
    let rest = BigInt.asUintN(64, value)
    for (; rest > 0x7fn; rest >>= 7n) this.#bytes[this.#length++] = Number(rest & 0x7fn) | 0x80
    this.#bytes[this.#length++] = Number(rest)
    return this
  }

  sint64Number(value: number): this {
    return this.sint64(BigInt(value))
  }

  bool(value: boolean): this {
    return this.uint64Number(value ? 1 : 0)
  }

  fixed32(value: number): this {
    this.#reserve(4)
    this.#view.setUint32(this.#length, value, true)
    this.#length += 4
    return this
  }

  double(value: number): this {
    this.#reserve(8)
    this.#view.setFloat64(this.#length, value, true)
    this.#length += 8
    return this
  }

  bytes(value: Uint8Array): this {
    this.uint64Number(value.length)
    this.#reserve(value.length)
    this.#bytes.set(value, this.#length)
    this.#length += value.length
    return this
  }

  string(value: string): this {
    this.fork()
    this.#reserve(3 * value.length)
    if (value.length <= SHORT_TEXT) this.#putText(value)
    else this.#length += encoder.encodeInto(value, this.#bytes.subarray(this.#length)).written
    return this.ldelim()
  }

  #putText(text: string): void {
    const bytes = this.#bytes
    for (let i = 0; i < text.length; i++) {
      const code = text.codePointAt(i) as number // in bounds
      if (code < 0x80) {
        bytes[this.#length++] = code
        continue
      }
      if (code >= 0x1_0000) {
        i++ // a surrogate pair
        bytes[this.#length++] = 0xf0 | (code >>> 18)
        bytes[this.#length++] = 0x80 | ((code >>> 12) & 0x3f)
      } else if (code >= 0x800) bytes[this.#length++] = 0xe0 | (code >>> 12)
      bytes[this.#length++] = code < 0x800 ? 0xc0 | (code >>> 6) : 0x80 | ((code >>> 6) & 0x3f)
      bytes[this.#length++] = 0x80 | (code & 0x3f)
    }
  }

  /** Starts a message within the current one. */
  fork(): this {
    this.#reserve(1) // one byte fits most length prefixes
    this.#begun.push(++this.#length)
    return this
  }

  /** Ends the nested message, and inserts its length prefix. */
  ldelim(): this {
    const begin = this.#begun.pop() ?? 1
    const length = this.#length - begin
    if (length <= 0x7f) {
      this.#bytes[begin - 1] = length
      return this
    }
    this.#reserve(VARINT_BYTES_MAX)
    const moved = begin - 1 + varintBytes(length)
    this.#bytes.copyWithin(moved, begin, this.#length)
    this.#length = begin - 1
    this.uint64Number(length)
    this.#length = moved + length
    return this
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes
    if (needed <= this.#bytes.length) return
    const larger = new Uint8Array(Math.max(needed, 2 * this.#bytes.length))
    larger.set(this.#bytes.subarray(0, this.#length))
    this.#moveTo(larger)
  }

  #moveTo(bytes: Uint8Array<ArrayBuffer>): void {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer)
  }
}

const writer = new MessageWriter()

/** Encodes messages one after the other, each preceded by its length as a varint. */
export function encodeFrames<T>(
  messages: readonly Partial<T>[],
  codec: Pick<Codec<T>, 'encode'>,
): Uint8Array {
  writer.begin()
  for (const message of messages) codec.encode(message, writer as unknown as Writer)
  return writer.finish()
}

export function encodeMessage<T>(message: Partial<T>, codec: Pick<Codec<T>, 'encode'>): Uint8Array {
  writer.begin()
  codec.encode(message, writer as unknown as Writer, { lengthDelimited: false })
  return writer.finish()
}
