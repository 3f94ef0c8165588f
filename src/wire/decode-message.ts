/**
 * Decodes messages with a faster reader. The one in `protons-runtime` builds a character array for every string and
 * splits every integer into two halves, which is much of the cost of decoding a small message.
 *
 * Remove this once `protons-runtime` has fast paths for strings and small integers.
 */
import type { Codec, DecodeOptions as Options, Reader } from 'protons-runtime'
import type { Uint8ArrayList } from 'uint8arraylist'
import { reader } from './generated/runtime.ts'

/** Strips `readonly` from arrays, because the runtime's type for limits only supports mutable ones. */
type Mutable<T> = T extends Uint8Array
  ? T
  : T extends readonly (infer Item)[]
    ? Mutable<Item>[]
    : { [Key in keyof T]: Mutable<T[Key]> }

export type DecodeOptions<T> = Options<Mutable<T>>

const RuntimeReader = reader(new Uint8Array()).constructor as new (bytes: Uint8Array) => Reader

/** Strings up to this length are decoded in a loop instead of by `TextDecoder`. */
const SHORT = 24

class QuickReader extends RuntimeReader {
  /**
   * Reads a string. Invalid UTF-8 and short non-ASCII strings are left to `protons-runtime`, so that lone surrogates
   * are preserved.
   */
  override string(): string {
    const begin = this.pos
    const length = this.uint32()
    const end = this.pos + length
    const read = length <= SHORT ? shortAscii : validText
    const text = end <= this.len ? read(this.buf, this.pos, end) : undefined
    if (text !== undefined) {
      this.pos = end
      return text
    }
    this.pos = begin
    return super.string()
  }

  override sint64(): bigint {
    // Fast path: a varint of up to four bytes fits in a 32-bit integer.
    for (let i = 0, bits = 0; i < 4 && this.pos + i < this.len; i++) {
      const byte = this.buf[this.pos + i] as number
      bits |= (byte & 0x7f) << (7 * i)
      if (byte >= 0x80) continue
      this.pos += i + 1
      return BigInt((bits >>> 1) ^ -(bits & 1))
    }
    return super.sint64()
  }
}

function shortAscii(bytes: Uint8Array, from: number, to: number): string | undefined {
  let text = ''
  for (let at = from; at < to; at++) {
    const code = bytes[at] as number
    if (code >= 0x80) return undefined
    text += String.fromCharCode(code)
  }
  return text
}

const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

function validText(bytes: Uint8Array, from: number, to: number): string | undefined {
  const text = UTF8.decode(bytes.subarray(from, to))
  return text.includes('\ufffd') ? undefined : text
}

export function decodeMessage<T>(
  bytes: Uint8Array | Uint8ArrayList,
  codec: Pick<Codec<T>, 'decode'>,
  options?: DecodeOptions<T>,
): T {
  const whole = bytes instanceof Uint8Array ? bytes : bytes.subarray()
  return codec.decode(new QuickReader(whole), undefined, options as Options<T>)
}
