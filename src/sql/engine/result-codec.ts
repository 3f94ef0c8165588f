/**
 * Encodes results for request deduplication. Equal results produce equal bytes, so the time
 * that a statement took is left out. For values, texts and counts, see `bytes/values.ts`.
 *
 *    results   count of results, each of them
 *    result    1 byte for its kind, and
 *              empty   nothing
 *              write   two values: lastInsertId, rowsAffected
 *              rows    count of columns, their names, their types, count of rows, the values row by row
 *              batch   count of bytes, then the bytes
 *              error   text
 *              error with details   text, count (extended code), text (reason), 1 byte (whether changes were kept)
 */
import { assert, assertNever, type SqlReason } from '../../base/index.ts'
import { ByteReader } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import { readResultValue, writeResultValue } from '../bytes/values.ts'
import type { AnySqlResult, SqlResult, SqlValue } from '../types.ts'

const RESULT = { empty: 0, write: 1, rows: 2, error: 3, errorWithDetails: 4, batch: 5 } as const
/** Flags of an error's details. */
const KEPT_CHANGES = 1
const HAS_FOREIGN_KEY = 2

export class ResultEncoder {
  readonly #writer = new ByteWriter()

  /**
   * Encodes results into a buffer that is valid until the next call. Encoding may stop early once it exceeds
   * `bytesMax`, so output longer than that may be incomplete.
   */
  encode(results: readonly SqlResult[], bytesMax: number): Uint8Array {
    this.#writer.begin()
    writeResults(this.#writer, results, bytesMax)
    return this.#writer.written
  }
}

/** See {@link ResultEncoder.encode}. */
export function writeResults(
  writer: ByteWriter,
  results: readonly SqlResult[],
  bytesMax = Number.POSITIVE_INFINITY,
): void {
  const from = writer.length
  writer.count(results.length)
  for (const result of results) {
    writeResult(writer, result)
    if (writer.length - from > bytesMax) return
  }
}

function writeResult(writer: ByteWriter, result: AnySqlResult): void {
  writer.byte(RESULT[result.kind === 'error' && result.details ? 'errorWithDetails' : result.kind])
  switch (result.kind) {
    case 'empty':
      return
    case 'write':
      writeResultValue(writer, result.lastInsertId)
      writeResultValue(writer, result.rowsAffected)
      return
    case 'rows':
      writer.count(result.columns.length)
      for (const column of result.columns) writer.text(column)
      for (const type of result.types) writer.text(type)
      writer.count(result.values.length)
      for (const row of result.values) for (const value of row) writeResultValue(writer, value)
      return
    case 'batch':
      writer.bytes(result.outcome)
      return
    case 'error':
      writer.text(result.message)
      if (result.details === undefined) return
      writer.count(result.details.extendedCode ?? 0)
      writer.text(result.details.reason ?? '')
      writer.byte(
        (result.details.keptChanges ? KEPT_CHANGES : 0) | (result.details.foreignKey ? HAS_FOREIGN_KEY : 0),
      )
      if (result.details.foreignKey) writer.text(result.details.foreignKey)
      return
    default:
      assertNever(result)
  }
}

/** Decodes results, with 0 for the time each statement took. They share no memory with `bytes`. */
export function decodeResults(bytes: Uint8Array): SqlResult[] {
  const reader = new ByteReader(bytes)
  const results = readResults(reader)
  assert(reader.isAtEnd, 'results end where their bytes do')
  return results
}

/** Like {@link decodeResults}, but reads from the reader's current position. */
export function readResults(reader: ByteReader): SqlResult[] {
  return reader.list(() => readResult(reader) as SqlResult) // see `SqlBatchResult`
}

function readResult(reader: ByteReader): AnySqlResult {
  const kind = reader.byte()
  switch (kind) {
    case RESULT.empty:
      return { kind: 'empty', time: 0 }
    case RESULT.write: {
      const lastInsertId = readResultValue(reader) as number | bigint // as it was stored
      const rowsAffected = readResultValue(reader) as number
      return { kind: 'write', lastInsertId, rowsAffected, time: 0 }
    }
    case RESULT.rows: {
      const columns = reader.list(() => reader.text())
      const types = columns.map(() => reader.text())
      const values = reader.list(() => columns.map(() => readResultValue(reader) as SqlValue))
      return { kind: 'rows', columns, types, values, time: 0 }
    }
    case RESULT.batch:
      return { kind: 'batch', outcome: reader.bytes(), time: 0 }
    case RESULT.errorWithDetails: {
      const [message, extendedCode, reason] = [reader.text(), reader.count(), reader.text() as SqlReason]
      const details = { ...(extendedCode && { extendedCode }), ...(reason && { reason }) }
      const flags = reader.byte()
      const key = (flags & HAS_FOREIGN_KEY) !== 0 && { foreignKey: reader.text() }
      return {
        kind: 'error',
        message,
        details: { ...details, ...key, keptChanges: (flags & KEPT_CHANGES) !== 0 },
      }
    }
    default:
      assert(kind === RESULT.error, 'results are of a known kind')
      return { kind: 'error', message: reader.text() }
  }
}
