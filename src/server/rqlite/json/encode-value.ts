/**
 * Encodes one SQLite value as JSON. It deliberately differs from rqlite in two cases:
 * - A BLOB is always base64 (or an array of bytes), whatever its column's declared type. rqlite garbles BLOBs of
 * unknown type.
 * - An infinite REAL is the string "Infinity" or "-Infinity", as in protobuf's JSON, because strict parsers reject a
 * bare 9e999. rqlite fails the whole response.
 */
import type { SqlRows, SqlValue } from '../../../sql/index.ts'

export type ValueEncoder = (value: SqlValue) => string

/** The encoder for a column, chosen once by its declared type. */
export function columnEncoder(type: string, blobArray: boolean): ValueEncoder {
  const plain = blobArray ? encodeWithBlobArray : encodeValue
  switch (type) {
    case 'boolean':
      return (value) => (isInteger(value) ? String(value > 0) : plain(value))
    case 'date':
    case 'datetime':
    case 'timestamp':
      return (value) => encodeDate(value) ?? plain(value)
    default:
      return plain
  }
}

/**
 * Values longer than this, in characters or bytes, are encoded in chunks. A multiple of 3, so that base64 chunks
 * concatenate without padding.
 */
const LARGE = 48 * 1024
const NUMBER_LENGTH_MAX = 25

/** Whether the result is small, and `JSON.stringify` encodes all its values as {@link columnEncoder} does. */
export function isPlainJson({ types, values }: SqlRows): boolean {
  if (types.some((type) => columnEncoder(type, false) !== encodeValue)) return false
  let length = 0
  for (const row of values) {
    for (const value of row) {
      if (typeof value === 'string') length += value.length
      else if (value !== null && !Number.isFinite(value)) return false
    }
    length += NUMBER_LENGTH_MAX * row.length
    if (length > LARGE) return false
  }
  return true
}

/**
 * Encodes a large string or BLOB in chunks, which concatenate to its normal encoding. Returns undefined for small
 * values.
 */
export function largeValuePieces(value: SqlValue, blobArray: boolean): Iterable<string> | undefined {
  if (typeof value === 'string') return value.length > LARGE ? textPieces(value) : undefined
  if (!(value instanceof Uint8Array) || value.length <= LARGE) return undefined
  return blobArray ? arrayPieces(value) : base64Pieces(asBuffer(value))
}

function* textPieces(text: string): Generator<string> {
  yield '"'
  for (let from = 0; from < text.length; ) {
    let end = Math.min(text.length, from + LARGE)
    // A surrogate pair must not be split, or its halves would be escaped.
    if (end < text.length && /[\uD800-\uDBFF]/.test(text[end - 1]!)) end--
    yield JSON.stringify(text.slice(from, end)).slice(1, -1)
    from = end
  }
  yield '"'
}

function* base64Pieces(bytes: Buffer): Generator<string> {
  yield '"'
  for (let from = 0; from < bytes.length; from += LARGE) yield bytes.toString('base64', from, from + LARGE)
  yield '"'
}

function* arrayPieces(bytes: Uint8Array): Generator<string> {
  for (let from = 0; from < bytes.length; from += LARGE)
    yield (from === 0 ? '[' : ',') + bytes.subarray(from, from + LARGE).join(',')
  yield ']'
}

function encodeValue(value: SqlValue): string {
  switch (typeof value) {
    case 'string':
      return JSON.stringify(value)
    case 'number':
      return Number.isFinite(value) ? String(value) : `"${value}"`
    case 'bigint':
      return String(value)
    default:
      return value === null ? 'null' : `"${asBuffer(value).toString('base64')}"`
  }
}

function encodeWithBlobArray(value: SqlValue): string {
  return value instanceof Uint8Array ? `[${value.join(',')}]` : encodeValue(value)
}

/**
 * Encodes a date column's value in RFC 3339 format. Returns undefined if it is not a date: NULL, REAL, BLOB,
 * unrecognized text, or a year out of range.
 */
function encodeDate(value: SqlValue): string | undefined {
  const date = isInteger(value)
    ? epochToRfc3339(value)
    : typeof value === 'string'
      ? textToRfc3339(value)
      : undefined
  return date === undefined ? undefined : `"${date}"`
}

/**
 * Whether a value from a boolean or date column is stored as an INTEGER. Such columns have NUMERIC affinity, so SQLite
 * stores whole numbers in them as INTEGER rather than REAL.
 */
function isInteger(value: SqlValue): value is number | bigint {
  return typeof value === 'bigint' || Number.isSafeInteger(value)
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

// Dates are converted to RFC 3339 from the forms that rqlite's SQLite driver recognizes.

/** Epoch timestamps up to this value are read as seconds, and larger ones as milliseconds. */
const SECONDS_MAX = 1_000_000_000_000

/**
 * Formats an epoch timestamp. Returns undefined if the year does not fit four digits, because the number is then
 * probably not a date.
 */
function epochToRfc3339(value: number | bigint): string | undefined {
  const ms = value > SECONDS_MAX || value < -SECONDS_MAX ? Number(value) : Number(value) * 1_000
  const date = new Date(ms)
  const year = date.getUTCFullYear()
  if (!(year >= 0 && year <= 9999)) return undefined
  const [whole = '', fraction = ''] = date.toISOString().slice(0, -1).split('.')
  return `${whole}${shortFraction(fraction)}Z`
}

const DATE = /^(\d{4})-(\d\d)-(\d\d)(?:[ T](\d\d):(\d\d)(?::(\d\d)(?:\.(\d+))?([-+]\d\d:\d\d)?)?)?Z?$/

/**
 * Converts `YYYY-MM-DD`, optionally with `HH:MM`, seconds, a fraction and an offset. Returns undefined for other text,
 * which is then sent unchanged, whereas rqlite turns it into the year 1.
 */
function textToRfc3339(text: string): string | undefined {
  const match = DATE.exec(text)
  if (!match) return undefined
  const [, year = '', month = '', day = '', ...time] = match
  const [hour = '00', minute = '00', second = '00', fraction = '', offset = ''] = time
  const lastDay = new Date(Date.UTC(2000 + (Number(year) % 400), Number(month), 0)).getUTCDate()
  const valid =
    inRange(month, 1, 12) &&
    inRange(day, 1, lastDay) &&
    inRange(hour, 0, 23) &&
    inRange(minute, 0, 59) &&
    inRange(second, 0, 59) &&
    (offset === '' || (inRange(offset.slice(1, 3), 0, 23) && inRange(offset.slice(4), 0, 59)))
  if (!valid) return undefined
  const zone = offset === '' || /^[-+]00:00$/.test(offset) ? 'Z' : offset
  return `${year}-${month}-${day}T${hour}:${minute}:${second}${shortFraction(fraction.slice(0, 9))}${zone}`
}

function inRange(digits: string, from: number, to: number): boolean {
  const value = Number(digits)
  return value >= from && value <= to
}

function shortFraction(digits: string): string {
  const kept = digits.replace(/0+$/, '')
  return kept === '' ? '' : `.${kept}`
}
