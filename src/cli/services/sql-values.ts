/** Parses SQL values from command-line arguments, and converts SQL values to JSON. */
import { exactInteger } from '../../base/index.ts'
import type { NetworkRow } from '../../client/index.ts'

const INTEGER_MAX = 2n ** 63n - 1n

/**
 * Converts a command-line parameter to a number if it is written in canonical form, so that `length(name) > ?` compares
 * numerically. If a string was meant, nothing is lost: a TEXT column converts the number back to the same text.
 * Anything else, such as `007`, stays a string.
 */
export function parameterOf(text: string): string | number | bigint {
  if (/^(?:0|-?[1-9]\d{0,18})$/.test(text)) {
    const integer = BigInt(text)
    if (Number.isSafeInteger(Number(integer))) return Number(integer)
    return integer <= INTEGER_MAX && integer >= -INTEGER_MAX ? integer : text
  }
  return /^-?\d+\.\d+$/.test(text) && String(Number(text)) === text ? Number(text) : text
}

/** Converts a SQL value for JSON output. Integers keep all their digits, and BLOBs become `{"base64":"…"}`. */
export function sqlValueToJson(value: NetworkRow[string]): unknown {
  if (typeof value === 'bigint') return exactInteger(value)
  if (value instanceof Uint8Array) return { base64: Buffer.from(value).toString('base64') }
  return value
}

export function rowToJson(row: NetworkRow): object {
  return Object.fromEntries(Object.entries(row).map(([column, value]) => [column, sqlValueToJson(value)]))
}
