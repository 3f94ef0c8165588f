/** Estimates the memory that a read's results use. */

/** The approximate memory overhead per value, excluding text or blob content. */
const VALUE_BYTES = 8
/** The memory overhead per row, excluding its values. It dominates the size of a small row. */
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
