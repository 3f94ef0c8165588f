/**
 * Statement parameters in their log encoding, the message `SqlValue` of `proto/command.proto`. SQLite can bind strings
 * directly from these bytes. In a large import, decoding and re-encoding each string took as long as inserting the
 * rows.
 */
import type { TypedValue } from '../portable/index.ts'
import type { SqlParameter, SqlStatement } from '../types.ts'
import { type ByteReader, checkEnd, messageEnd, skipField } from './byte-reader.ts'
import type { ByteWriter } from './byte-writer.ts'

/** The protobuf tag (field number and wire type) of each value type, see entry-codec.ts. NULL has no tag. */
export const VALUE_FIELD = { integer: 0x08, real: 0x11, text: 0x1a, blob: 0x22 } as const

/** The largest number whose zigzag form is a safe integer. */
const SMALL_INTEGER_MAX = 2 ** 51
const NO_NAMES: SqlStatement['named'] = Object.freeze({})

/** A statement whose parameters are decoded lazily. */
export class PackedStatement implements SqlStatement {
  readonly sql: string
  readonly named = NO_NAMES
  /** How many parameters there are. */
  readonly count: number
  /** The reader over the log entry's bytes, shared by all statements of that entry. */
  readonly #reader: ByteReader
  /** Where the first parameter begins, and the last one ends. */
  readonly from: number
  readonly to: number
  #positional: readonly SqlParameter[] | undefined

  constructor(
    sql: string,
    reader: ByteReader,
    { from, to, count }: Pick<PackedStatement, 'from' | 'to' | 'count'>,
  ) {
    this.sql = sql
    this.count = count
    this.#reader = reader
    this.from = from
    this.to = to
  }

  /** The entry's shared reader, positioned at the first parameter. Use it immediately. */
  get reader(): ByteReader {
    this.#reader.back(this.from)
    return this.#reader
  }

  get positional(): readonly SqlParameter[] {
    this.#positional ??= this.#decoded()
    return this.#positional
  }

  #decoded(): SqlParameter[] {
    const { reader } = this
    return Array.from({ length: this.count }, () => {
      reader.skip(1) // the field tag
      return readParameter(reader)
    })
  }
}

export function readParameter(reader: ByteReader): TypedValue {
  let parameter: TypedValue = null
  const end = messageEnd(reader)
  while (reader.at < end) {
    const field = reader.byte()
    switch (field) {
      case VALUE_FIELD.integer:
        parameter = readInteger(reader)
        break
      case VALUE_FIELD.real: {
        const real = reader.doubleLE()
        parameter = Number.isSafeInteger(real) ? { real } : real
        break
      }
      case VALUE_FIELD.text:
        parameter = reader.text()
        break
      case VALUE_FIELD.blob:
        parameter = reader.bytes()
        break
      default:
        skipField(reader, field)
    }
  }
  checkEnd(reader, end)
  return parameter
}

function readInteger(reader: ByteReader): number | bigint {
  const from = reader.at
  const zigzag = reader.count()
  if (zigzag <= Number.MAX_SAFE_INTEGER) return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  reader.back(from) // precision was lost, so reread as a bigint
  const exact = BigInt.asUintN(64, reader.bigCount())
  const integer = exact & 1n ? -(exact >> 1n) - 1n : exact >> 1n
  const number = Number(integer)
  return Number.isSafeInteger(number) ? number : integer
}

/** Writes a parameter as a `SqlValue` message. NULL is an empty message. */
export function writeParameter(writer: ByteWriter, field: number, parameter: SqlParameter): void {
  writer.byte(field)
  const from = writer.open()
  switch (typeof parameter) {
    case 'string':
      writer.byte(VALUE_FIELD.text)
      writer.text(parameter)
      break
    case 'number':
      // Only safe integers become INTEGER, because a whole number such as 1e300 does not fit in 64 bits.
      if (Number.isSafeInteger(parameter)) writeInteger(writer, parameter)
      else writeReal(writer, parameter)
      break
    case 'bigint':
      writeBigInteger(writer, parameter)
      break
    case 'boolean':
      writeInteger(writer, parameter ? 1 : 0)
      break
    default:
      if (parameter instanceof Uint8Array) {
        writer.byte(VALUE_FIELD.blob)
        writer.bytes(parameter)
      } else if (parameter !== null) writeReal(writer, parameter.real)
  }
  writer.close(from)
}

/** Zigzag encoding: 0, -1, 1, -2 become 0, 1, 2, 3. */
function writeInteger(writer: ByteWriter, integer: number): void {
  if (Math.abs(integer) > SMALL_INTEGER_MAX) {
    writeBigInteger(writer, BigInt(integer))
    return
  }
  writer.byte(VALUE_FIELD.integer)
  writer.count(integer < 0 ? -2 * integer - 1 : 2 * integer)
}

function writeBigInteger(writer: ByteWriter, integer: bigint): void {
  writer.byte(VALUE_FIELD.integer)
  writer.bigCount(BigInt.asUintN(64, (integer << 1n) ^ (integer >> 63n)))
}

function writeReal(writer: ByteWriter, real: number): void {
  writer.byte(VALUE_FIELD.real)
  writer.doubleLE(real)
}
