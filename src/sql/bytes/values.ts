/**
 * The values of results as bytes. Numbers of 8 bytes are big-endian.
 *
 *    value     1 byte for its kind, and
 *              null      nothing
 *              natural   count: a safe integer from 0 on
 *              negative  count: the magnitude of a negative safe integer
 *              number    8 bytes: any other number
 *              bigint    8 bytes, signed
 *              text      text
 *              blob      count of bytes, then the bytes
 *              real      a value: a whole number that is a REAL
 *    text      count of UTF-8 bytes, then the bytes
 *    count     a varint (LEB128)
 */
import { assert } from '../../base/index.ts'
import type { TypedValue } from '../portable/index.ts'
import type { ByteReader } from './byte-reader.ts'
import type { ByteWriter } from './byte-writer.ts'

const VALUE = { null: 0, natural: 1, negative: 2, number: 3, bigint: 4, text: 5, blob: 6, real: 7 } as const

/** The canonical NaN, so that equal results encode to equal bytes. */
const NAN_BITS = 0x7ff8_0000_0000_0000n

export function writeResultValue(writer: ByteWriter, value: TypedValue): void {
  switch (typeof value) {
    case 'number':
      writeNumber(writer, value)
      return
    case 'bigint':
      writer.byte(VALUE.bigint)
      writer.int64BE(value)
      return
    case 'string':
      writer.byte(VALUE.text)
      writer.text(value)
      return
  }
  if (value === null) {
    writer.byte(VALUE.null)
    return
  }
  const isBlob = value instanceof Uint8Array
  writer.byte(isBlob ? VALUE.blob : VALUE.real)
  if (isBlob) writer.bytes(value)
  else writeNumber(writer, value.real)
}

function writeNumber(writer: ByteWriter, value: number): void {
  if (Number.isSafeInteger(value) && !Object.is(value, -0)) {
    writer.byte(value < 0 ? VALUE.negative : VALUE.natural)
    writer.count(Math.abs(value))
    return
  }
  writer.byte(VALUE.number)
  if (Number.isNaN(value)) writer.int64BE(NAN_BITS)
  else writer.doubleBE(value)
}

export function readResultValue(reader: ByteReader): TypedValue {
  const kind = reader.byte()
  switch (kind) {
    case VALUE.null:
      return null
    case VALUE.natural:
      return reader.count()
    case VALUE.negative:
      return -reader.count()
    case VALUE.number:
      return reader.doubleBE()
    case VALUE.bigint:
      return reader.int64BE()
    case VALUE.text:
      return reader.text()
    case VALUE.real:
      return { real: readResultValue(reader) as number }
    default:
      assert(kind === VALUE.blob, 'values are of a known kind')
      return reader.bytes()
  }
}
