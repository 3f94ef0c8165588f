/** Turn PostgreSQL's text for a value into SQLite's value and back, so that both sides can compute the same checksum. */
import type { SqlParameter, SqlValue } from '../../sql/index.ts'

export interface Codec {
  decode(text: string): SqlParameter
  encode(value: SqlValue): string
}

const DIGITS_SAFE = 15
const WHOLE = /^-?\d+$/
const double = Buffer.alloc(8)
const bytesOf = (value: SqlValue): Buffer => Buffer.from(value instanceof Uint8Array ? value : [])

export const AS_TEXT: Codec = { decode: String, encode: (value) => (typeof value === 'string' ? value : '') }

/** Values such as NaN and an infinite date stay text. */
export const AS_INTEGER: Codec = {
  decode: (text) => (!WHOLE.test(text) ? text : text.length > DIGITS_SAFE ? BigInt(text) : Number(text)),
  encode: String,
}

/** Of a double's bits. A column of NUMERIC affinity stores a whole number as an integer. */
export const AS_REAL: Codec = {
  decode(text) {
    if (text === 'NaN') return text
    double.write(text, 'hex')
    return { real: double.readDoubleBE() }
  },
  encode(value) {
    if (typeof value !== 'number' && typeof value !== 'bigint') return String(value)
    double.writeDoubleBE(Number(value))
    return double.toString('hex')
  },
}

/** For JSON in a column of NUMERIC affinity, where a document that is just a number becomes one. `#` marks those. */
export const AS_JSON_OR_REAL: Codec = {
  decode: (text) => (text.startsWith('#') ? AS_REAL.decode(text.slice(1)) : text),
  encode: (value) => (typeof value === 'string' ? value : `#${AS_REAL.encode(value)}`),
}

export const AS_BLOB: Codec = {
  decode: (text) => Buffer.from(text, 'hex'),
  encode: (value) => bytesOf(value).toString('hex'),
}

export const AS_TEXT_IN_BLOB: Codec = {
  decode: (text) => Buffer.from(text),
  encode: (value) => bytesOf(value).toString(),
}

/** PostgreSQL's floats are big-endian. */
export const AS_VECTOR: Codec = {
  decode: (text) => Buffer.from(text, 'hex').swap32(),
  encode: (value) => bytesOf(value).swap32().toString('hex'),
}
