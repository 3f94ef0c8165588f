/**
 * A row encoding that preserves SQLite's storage classes. Encoded rows are hashed, and sent to local replicas.
 *
 *   per value:  1  SQLite's type   8  an integer or a real, big-endian | 4  length   …  text in UTF-8, or blob
 */

import { exactText, rawTextOf } from './raw-text.ts'

/** A SQLite value. A REAL without a fractional part is wrapped as `{ real }`, because a plain number would mean INTEGER. */
export type RowValue = null | number | bigint | string | Uint8Array | { readonly real: number }

const TYPE = { integer: 1, real: 2, text: 3, blob: 4, null: 5 } as const
const NUMBER_BYTES = 1 + 8
const LENGTH_BYTES = 1 + 4
/** The maximum number of UTF-8 bytes per UTF-16 code unit. */
const CHARACTER_BYTES_MAX = 3
/** Strings up to this length are encoded in a JavaScript loop, which is faster than the native encoder. */
const SHORT = 24

const UTF8 = new TextEncoder()

/** Encodes rows into a buffer, which is reused after `clear`. */
export class RowEncoder {
  bytes = new Uint8Array(1024)
  length = 0
  #view = new DataView(this.bytes.buffer)

  clear(): void {
    this.length = 0
  }

  addRow(row: readonly RowValue[]): void {
    for (let column = 0; column < row.length; column++) this.add(row[column] as RowValue) // in bounds
  }

  /** Returns a copy of the bytes encoded so far. */
  take(): Uint8Array<ArrayBuffer> {
    return this.bytes.slice(0, this.length)
  }

  add(value: RowValue): void {
    const raw = rawTextOf(value)
    if (raw !== undefined) this.#bytes(TYPE.text, raw)
    else if (typeof value === 'string') this.#text(value)
    else if (typeof value === 'bigint') this.#bigint(value)
    else if (value === null) this.#begin(TYPE.null, 1)
    else if (value instanceof Uint8Array) this.#bytes(TYPE.blob, value)
    else if (typeof value === 'object') this.#real(value.real)
    // -0 is encoded as a real, because an integer would lose the sign.
    else if (Number.isSafeInteger(value) && !Object.is(value, -0)) this.#integer(value)
    else this.#real(value)
  }

  #integer(value: number): void {
    this.#begin(TYPE.integer, NUMBER_BYTES)
    this.#view.setInt32(this.length, Math.floor(value / 2 ** 32))
    this.#view.setUint32(this.length + 4, value >>> 0)
    this.length += 8
  }

  #bigint(value: bigint): void {
    this.#begin(TYPE.integer, NUMBER_BYTES)
    this.#view.setBigInt64(this.length, value)
    this.length += 8
  }

  #real(value: number): void {
    this.#begin(TYPE.real, NUMBER_BYTES)
    this.#view.setFloat64(this.length, value)
    this.length += 8
  }

  #bytes(type: number, value: Uint8Array): void {
    this.#begin(type, LENGTH_BYTES + value.length)
    this.#view.setUint32(this.length, value.length)
    this.bytes.set(value, this.length + 4)
    this.length += 4 + value.length
  }

  #text(text: string): void {
    this.#begin(TYPE.text, LENGTH_BYTES + CHARACTER_BYTES_MAX * text.length)
    const from = this.length + 4
    const written = this.#ascii(text, from) ?? UTF8.encodeInto(text, this.bytes.subarray(from)).written
    this.#view.setUint32(this.length, written)
    this.length = from + written
  }

  /** The fast path for short ASCII strings. Returns the number of bytes written, or undefined for any other string. */
  #ascii(text: string, from: number): number | undefined {
    const { length } = text
    if (length > SHORT) return undefined
    const { bytes } = this
    for (let i = 0; i < length; i++) {
      const code = text.charCodeAt(i)
      if (code >= 0x80) return undefined
      bytes[from + i] = code
    }
    return length
  }

  #begin(type: number, length: number): void {
    const needed = this.length + length
    if (needed > this.bytes.length) {
      const larger = new Uint8Array(Math.max(2 * this.bytes.length, needed))
      larger.set(this.bytes.subarray(0, this.length))
      this.bytes = larger
      this.#view = new DataView(larger.buffer)
    }
    this.bytes[this.length++] = type
  }
}

const FROM_UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** Decodes the output of a `RowEncoder`. Throws a `RangeError` if the bytes end too early. */
export function decodeRows(bytes: Uint8Array, columns: number): RowValue[][] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let at = 0
  const long = (): Uint8Array => {
    const length = view.getUint32(at)
    at += 4 + length
    if (at > bytes.length) throw new RangeError('a value of a row is incomplete')
    return bytes.subarray(at - length, at)
  }
  const value = (): RowValue => {
    const type = view.getUint8(at++)
    if (type === TYPE.null) return null
    if (type === TYPE.text) return textOf(long())
    if (type === TYPE.blob) return long().slice()
    at += 8
    if (type === TYPE.real) {
      const real = view.getFloat64(at - 8)
      return Number.isSafeInteger(real) ? { real } : real
    }
    if (type !== TYPE.integer) throw new RangeError('a value of a row has an unknown type')
    const integer = view.getInt32(at - 8) * 2 ** 32 + view.getUint32(at - 4)
    return Number.isSafeInteger(integer) ? integer : view.getBigInt64(at - 8)
  }
  const rows: RowValue[][] = []
  while (at < bytes.length) rows.push(Array.from({ length: columns }, value))
  return rows
}

function textOf(bytes: Uint8Array): string {
  if (bytes.length > SHORT) return exactText(FROM_UTF8.decode(bytes), () => bytes)
  let text = ''
  for (const byte of bytes) {
    if (byte >= 0x80) return exactText(FROM_UTF8.decode(bytes), () => bytes)
    text += String.fromCharCode(byte)
  }
  return text
}
