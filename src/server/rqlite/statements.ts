/** Converts request bodies into statements, and JSON values into parameters. */

import { findJsonFault, type JsonFault, NumberText, parseJson } from '../../base/index.ts'
import type { SqlParameter, SqlStatement } from '../../sql/index.ts'
import { badRequest, HttpError } from '../http/index.ts'
import { int64Of } from '../sql-values.ts'

const [SPACE, QUOTE, DELETE] = [0x20, 0x27, 0x7f]

/** rqlite's error messages. Clients match on their prefixes. */
export const NO_ARRAY = 'invalid request: expected an array of statements'
export const NO_STATEMENT = 'invalid request: expected SQL as a text, or an array of it and its parameters'

const NO_NAMES: SqlStatement['named'] = Object.freeze(Object.create(null))

/** Builds a statement from plain SQL, as sent in a text body or the `q` parameter. */
export function textStatement(sql: string): SqlStatement {
  return { sql: sql.toWellFormed(), positional: [], named: {} }
}

/**
 * Parses a JSON array of statements. Each is a SQL string, or an array of the SQL and its parameters. Throws a 400 with
 * rqlite's error messages.
 */
export function parseStatements(text: string): SqlStatement[] {
  let document: unknown
  try {
    document = parseJson(text)
  } catch {
    throw invalidJson(text, findJsonFault(text))
  }
  if (!Array.isArray(document)) throw badRequest(NO_ARRAY)
  if (document.length === 0) throw badRequest('no statements')
  return document.map((element, i) => {
    try {
      return parseStatement(element)
    } catch (error) {
      throw error instanceof HttpError ? badRequest(inStatement(error.message, i)) : error
    }
  })
}

/**
 * The error for malformed JSON. Its message starts with `invalid JSON body`, which clients match on, then gives the
 * position.
 */
export function invalidJson(text: string, fault: JsonFault | undefined): HttpError {
  const isSql = /^\s*(?!true|false|null)[a-z]/i.test(text.slice(0, 1_000))
  const hint = isSql ? '; SQL by itself takes Content-Type: text/plain' : ''
  return badRequest(`invalid JSON body: ${fault?.message ?? 'it cannot be parsed'}${hint}`)
}

/** Appends the statement's number to an error message. `index` is zero-based. */
export function inStatement(problem: string, index: number): string {
  return `${problem} (statement ${index + 1})`
}

function parseStatement(element: unknown): SqlStatement {
  if (typeof element === 'string') return textStatement(element)
  if (!Array.isArray(element)) throw badRequest(NO_STATEMENT)
  const [sql] = element as readonly unknown[]
  if (typeof sql !== 'string') throw badRequest(NO_STATEMENT)
  const positional: SqlParameter[] = []
  let named: Record<string, SqlParameter> | undefined
  for (let i = 1; i < element.length; i++) {
    const parameter: unknown = element[i]
    if (!isObject(parameter)) {
      positional.push(toParameter(parameter))
      continue
    }
    // Use a null prototype, so that a caller's parameter name such as `__proto__` is just an ordinary key.
    named ??= Object.create(null) as Record<string, SqlParameter>
    for (const [name, value] of Object.entries(parameter)) named[name] = toParameter(value)
  }
  return { sql: sql.toWellFormed(), positional, named: named ?? NO_NAMES }
}

function toParameter(value: unknown): SqlParameter {
  if (value === null || typeof value === 'boolean') return value
  // A plain `number` is exact here, because numbers that would lose precision are parsed as NumberText. Normalize -0 to
  // 0, since an INTEGER has no negative zero.
  if (typeof value === 'number') return value === 0 ? 0 : value
  if (value instanceof NumberText) return toNumber(value.text)
  if (typeof value === 'string') return hexBlob(value) ?? value.toWellFormed()
  if (Array.isArray(value)) return toBlob(value)
  throw badRequest('unsupported type: object')
}

/** Converts a JSON number's text to a parameter: an exact INTEGER if it is a signed 64-bit integer, otherwise a REAL. */
export function toNumber(text: string): SqlParameter {
  const integer = int64Of(text)
  if (integer !== undefined) return integer
  const real = Number(text)
  if (!Number.isFinite(real))
    throw badRequest(`invalid number ${text.length > 64 ? `${text.slice(0, 64)}...` : text}`)
  return { real }
}

/** Decodes a SQL blob literal: `x'..'` with an even number of hex digits. Returns undefined for other text. */
export function hexBlob(text: string): Uint8Array | undefined {
  const last = text.charCodeAt(text.length - 1)
  if (last > SPACE && last < DELETE && last !== QUOTE) return undefined // fast path for the common case
  if (text.length < 3 || !/^\s*[xX]'(?:[0-9a-fA-F]{2})*'\s*$/.test(text)) return undefined
  const trimmed = text.trim()
  return new Uint8Array(Buffer.from(trimmed.slice(2, -1), 'hex'))
}

function toBlob(items: readonly unknown[]): Uint8Array {
  const bytes = new Uint8Array(items.length)
  items.forEach((item, i) => {
    const byte = item instanceof NumberText && /^\d{1,3}$/.test(item.text) ? Number(item.text) : item
    if (typeof byte !== 'number' || !Number.isInteger(byte) || byte < 0 || byte > 255) {
      throw badRequest('unsupported type: array of anything but integers from 0 to 255')
    }
    bytes[i] = byte
  })
  return bytes
}

function isObject(value: unknown): value is Record<string, unknown> {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof NumberText)
  )
}
