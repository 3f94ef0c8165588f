/**
 * Converts SQL values to and from JSON. Apps get a simple format that does not distinguish BLOBs from text. The
 * console, which edits values, gets a lossless one.
 */

import { exactInteger, NumberText } from '../../../base/index.ts'
import type { SqlParameter, SqlResult, SqlValue } from '../../../sql/index.ts'
import { int64Of } from '../../sql-values.ts'
import { invalidRequest } from '../errors.ts'
import { toBase64 } from '../parameters.ts'

/** Converts a JSON value to a SQL parameter. Whole numbers are bound as 64-bit integers, other numbers as REAL. */
export function toParameter(value: unknown): SqlParameter {
  if (value === null || typeof value === 'boolean') return value
  if (typeof value === 'string') return value.toWellFormed()
  if (typeof value === 'number') return value === 0 ? 0 : value
  if (value instanceof NumberText) return int64Of(value.text) ?? Number(value.text)
  throw invalidRequest('arguments must be strings, numbers, booleans or null')
}

/** Converts a SQL value for JSON. BLOBs become base64, and integers keep all their digits. */
export function toJson(value: SqlValue | undefined): unknown {
  if (typeof value === 'bigint') return exactInteger(value)
  if (value instanceof Uint8Array) return toBase64(value)
  return typeof value === 'number' && !Number.isFinite(value) ? String(value) : (value ?? null)
}

/** Returns each row twice: as an array in `rows`, and as an object in `items`. */
export function rowsOf(result: SqlResult | undefined) {
  if (result?.kind !== 'rows') return { columns: [], rows: [], items: [] }
  const { columns } = result
  const rows = result.values.map((values) => values.map(toJson))
  return { columns, rows, items: rows.map((row) => itemOf(columns, row)) }
}

function itemOf(columns: readonly string[], row: readonly unknown[]): Record<string, unknown> {
  if (columns.includes('__proto__')) return Object.fromEntries(columns.map((column, i) => [column, row[i]]))
  // Several times as fast as `Object.fromEntries`.
  const item: Record<string, unknown> = {}
  for (let i = 0; i < columns.length; i++) item[columns[i] as string] = row[i]
  return item
}

export function changesOf(result: SqlResult | undefined): object {
  if (result?.kind === 'write') {
    return { rows_affected: result.rowsAffected, last_insert_id: toJson(result.lastInsertId) }
  }
  // A statement with RETURNING yields rows instead of a change count, so count the rows.
  return { rows_affected: result?.kind === 'rows' ? result.values.length : 0, last_insert_id: 0 }
}

/**
 * A SQL value in the lossless JSON format. Values that JSON cannot represent, such as BLOBs and large integers, are
 * wrapped in an object that names their type.
 */
export type Cell =
  | null
  | number
  | string
  /** An integer beyond 2^53. */
  | { readonly integer: string }
  /** `Infinity` or `-Infinity`, or a whole number such as `1.0`. */
  | { readonly real: string }
  /** A BLOB, in base64. */
  | { readonly bytes: string }
  /** The beginning of a text or BLOB that is too long to show, and its full length. */
  | {
      readonly start: string
      readonly isText: boolean
      readonly length: number
      /** A text's length in bytes. Unknown if the text may be invalid UTF-8. */
      readonly size?: number
    }

/** Converts a SQL value to a `Cell`. Strings and BLOBs longer than `cutAt` are truncated. */
export function toCell(value: SqlValue, cutAt = Number.POSITIVE_INFINITY): Cell {
  if (value === null) return null
  if (typeof value === 'number') return Number.isFinite(value) ? value : { real: String(value) }
  if (typeof value === 'bigint') return { integer: String(value) }
  if (typeof value === 'string') {
    return value.length <= cutAt
      ? value
      : {
          start: value.slice(0, cutAt),
          isText: true,
          length: value.length,
          ...(!value.includes('\ufffd') && { size: Buffer.byteLength(value) }),
        }
  }
  const isWhole = value.length <= cutAt
  const bytes = Buffer.from(isWhole ? value : value.subarray(0, cutAt)).toString('base64')
  return isWhole ? { bytes } : { start: bytes, isText: false, length: value.length }
}

export function fromCell(cell: Cell): SqlParameter {
  if (typeof cell !== 'object' || cell === null) return cell
  if ('integer' in cell) return BigInt(cell.integer)
  if ('real' in cell) return { real: Number(cell.real) }
  return Buffer.from('bytes' in cell ? cell.bytes : cell.start, 'base64')
}
