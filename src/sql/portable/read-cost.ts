/** The cost of a read in memory and in time. */
import type { StepResult } from './batch.ts'

/** Roughly the memory that a value takes besides its text or bytes. */
const VALUE_BYTES = 8
/** Bytes that a row takes besides its values, which is most of a small row. */
const ROW_BYTES = 48

/** Roughly the memory that the rows of a result take, in bytes. */
export function rowsBytes(rows: readonly (readonly unknown[])[]): number {
  let bytes = ROW_BYTES * rows.length
  for (let i = 0; i < rows.length; i++)
    for (const value of rows[i] ?? []) bytes += VALUE_BYTES + lengthOf(value)
  return bytes
}

function lengthOf(value: unknown): number {
  if (typeof value === 'string') return value.length
  return value instanceof Uint8Array ? value.byteLength : 0
}

/** Time and rows of one query. I/O workers use it to recognise point reads. */
export interface ReadCost {
  readonly seconds: number
  readonly rows: number
}

/** Of an `SqlResult`. */
type Result =
  | { readonly kind: 'rows'; readonly time: number; readonly values: readonly unknown[] }
  | { readonly kind: 'write' | 'empty' | 'error' }

/** The same for a batch. It is not timed, so only its rows and its query plan tell whether it is a point read. */
export function batchCostOf([result, ...others]: readonly StepResult[]): ReadCost | undefined {
  if (result?.kind !== 'done' || result.lastInsertId !== undefined || others.length > 0) return undefined
  return result.columns.length === 0 ? undefined : { seconds: 0, rows: result.values.length }
}

/** Undefined unless the only result has rows. */
export function readCostOf([result, ...others]: readonly Result[]): ReadCost | undefined {
  if (result?.kind !== 'rows' || others.length > 0) return undefined
  return { seconds: result.time, rows: result.values.length }
}
