/**
 * Compares a column's value with another value as SQLite's WHERE does, using the column's affinity and collation. The
 * only difference is that NULL equals NULL here.
 */
import type { ColumnCondition } from '../../api/index.ts'
import type { SqlValue } from '../../sql/index.ts'
import type { ColumnComparison } from './schema-cache.ts'

const COMPARISONS: Readonly<Record<ColumnCondition['is'], (order: number) => boolean>> = {
  '=': (order) => order === 0,
  '!=': (order) => order !== 0,
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
}

const NUMBER = /^\s*[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?\s*$/i
const INTEGER = /^\s*[+-]?\d+\s*$/
const INTEGER_MAX = 2n ** 63n - 1n

/** Applies the column's type affinity to the value. */
export function convert(value: SqlValue, { affinity }: ColumnComparison): SqlValue {
  if (affinity === 'text' && (typeof value === 'number' || typeof value === 'bigint')) return textOf(value)
  if (affinity !== 'number' || typeof value !== 'string' || !NUMBER.test(value)) return value
  const number = Number(value)
  if (!INTEGER.test(value) || Number.isSafeInteger(number)) return number
  const integer = BigInt(value.trim().replace('+', ''))
  return integer <= INTEGER_MAX && integer >= -INTEGER_MAX - 1n ? integer : number
}

/**
 * Formats a number as SQLite does, which differs from JavaScript (`1e-7`, for example). A 17th digit may be rounded
 * differently than in SQLite.
 */
function textOf(value: number | bigint): string {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return String(value)
  if (!Number.isFinite(value)) return value < 0 ? '-Inf' : 'Inf'
  const digits = Number(value.toPrecision(15)) === value ? 15 : 17
  const [mantissa = '', power = ''] = value.toExponential(digits - 1).split('e')
  const trimmed = (text: string): string =>
    text.includes('.') ? text.replace(/(?<=\.\d+?)0+$/, '') : `${text}.0`
  if (Number(power) >= -4 && Number(power) < 17)
    return trimmed(value.toPrecision(Math.max(digits, Number(power) + 1)))
  return `${trimmed(mantissa)}e${power[0]}${power.slice(1).padStart(2, '0')}`
}

/**
 * Compares a column's value, `found`, with `value`, using the operator `is`. `value` must already have been passed
 * through `convert`.
 */
export function comparisonHolds(
  found: SqlValue,
  is: ColumnCondition['is'],
  value: SqlValue,
  { collation }: ColumnComparison,
): boolean {
  if (found === null || value === null) return COMPARISONS[is](found === value ? 0 : 1) && !/[<>]/.test(is)
  return COMPARISONS[is](order(found, value, collation))
}

/** Compares as SQLite sorts values: numbers, text, blobs. */
function order(a: NonNullable<SqlValue>, b: NonNullable<SqlValue>, collation: string): number {
  const [rank, other] = [rankOf(a), rankOf(b)]
  if (rank !== other) return rank - other
  if (typeof a === 'string' && typeof b === 'string') {
    return a === b
      ? 0
      : Buffer.compare(Buffer.from(collated(a, collation)), Buffer.from(collated(b, collation)))
  }
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b)
  return a < b ? -1 : a > b ? 1 : 0
}

function rankOf(value: NonNullable<SqlValue>): number {
  if (typeof value === 'string') return 1
  return value instanceof Uint8Array ? 2 : 0
}

/** Normalizes a string for the collation, so that it can be compared bytewise. */
export function collated(text: string, collation: string): string {
  if (collation === 'NOCASE') return text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())
  if (collation !== 'RTRIM') return text
  let end = text.length
  while (text[end - 1] === ' ') end--
  return text.slice(0, end)
}
