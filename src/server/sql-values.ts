/** Helpers for SQL values that all servers share. */
import { getHeapStatistics } from 'node:v8'
import { DebrosError } from '../base/index.ts'
import type { SqlResult } from '../sql/index.ts'
import { rowsBytes } from '../sql/portable/index.ts'

/** Roughly the memory that results take, in bytes. */
export function resultBytes(results: readonly SqlResult[]): number {
  let bytes = 0
  for (const result of results) if (result.kind === 'rows') bytes += rowsBytes(result.values)
  return bytes
}

/** A response that is built as one string is copied before it is sent, and V8's strings end at 512 Mi characters. */
const JSON_BYTES_MAX = Math.min(384 * 2 ** 20, getHeapStatistics().heap_size_limit / 6)

/** Whether this thread can hold the value as JSON text, in which a character takes up to 6, of 1 or 2 bytes each. */
export function fitsAsJson(value: unknown): boolean {
  const unescaped = jsonLength(value, (text) => text.length)
  if (unescaped * 12 <= JSON_BYTES_MAX || unescaped > JSON_BYTES_MAX) return unescaped <= JSON_BYTES_MAX
  let width = 1
  const escaped = jsonLength(value, (text) => {
    let length = text.length
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i)
      if (code > 0xff) width = 2
      else if (code === 0x22 || code === 0x5c || code === 9 || code === 10 || code === 13) length++
      else if (code < 0x20) length += 5
    }
    return length
  })
  return escaped * width <= JSON_BYTES_MAX
}

function jsonLength(value: unknown, lengthOf: (text: string) => number): number {
  if (typeof value === 'string') return lengthOf(value) + 3
  if (typeof value !== 'object' || value === null) return String(value).length + 1
  if ('toJSON' in value && typeof value.toJSON === 'function') return jsonLength(value.toJSON(), lengthOf)
  let length = 3
  if (Array.isArray(value)) for (const item of value) length += jsonLength(item, lengthOf)
  else for (const key in value) length += lengthOf(key) + 3 + jsonLength(Reflect.get(value, key), lengthOf)
  return length
}

/** The error for results that fail {@link fitsAsJson}. `outcome` is that of the request's writes. */
export function tooLargeAsJson(outcome: DebrosError['outcome']): DebrosError {
  const problem = 'its results are too large to return as JSON'
  if (outcome === 'not-applied')
    return new DebrosError('RESPONSE_TOO_LARGE', `the request has changed nothing, and ${problem}`)
  const what = outcome === 'applied' ? 'was applied' : 'ran, perhaps only in part'
  return new DebrosError('REQUEST_ANSWER_LOST', `the request ${what}, but ${problem}; do not retry it`, {
    outcome,
  })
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
