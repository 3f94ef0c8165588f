/** Helpers for SQL values that all servers share. */
import type { SqlResult } from '../sql/index.ts'
import { rowsBytes } from '../sql/portable/index.ts'

/** Roughly the memory that results take, in bytes. */
export function resultBytes(results: readonly SqlResult[]): number {
  let bytes = 0
  for (const result of results) if (result.kind === 'rows') bytes += rowsBytes(result.values)
  return bytes
}

/**
 * Parses a signed 64-bit integer exactly, returning a `number` if it is in the safe range. Returns undefined for other
 * text.
 */
export function int64Of(text: string): number | bigint | undefined {
  const integer = /^-?\d{1,19}$/.test(text) ? BigInt(text) : undefined
  if (integer === undefined || BigInt.asIntN(64, integer) !== integer) return undefined
  const number = Number(integer)
  return Number.isSafeInteger(number) ? number : integer
}
