/**
 * Statement types and parameter validation. Parameters are checked at run time because JavaScript callers can pass
 * anything, and an unsupported value would be altered or become unreadable in the log.
 */
import { DebrosError } from '../../base/index.ts'

/**
 * A value as SQLite stores it. INTEGER is a `number` when it is a safe integer and a `bigint`
 * beyond that; REAL is a `number`; BLOB is a `Uint8Array`.
 */
export type SqlValue = null | number | bigint | string | Uint8Array

/** A REAL whose value is a whole number, which a bare `number` would bind as INTEGER. */
interface SqlReal {
  readonly real: number
}

/**
 * A value that can be bound to a placeholder. Booleans bind as 1 and 0, safe integers as INTEGER, and other numbers as
 * REAL.
 */
export type SqlParameter = SqlValue | boolean | SqlReal

export interface SqlStatement {
  readonly sql: string
  /** Bound in order to `?` placeholders. */
  readonly positional: readonly SqlParameter[]
  /** The named parameters. Keys have no prefix: `n` matches `:n`, `@n` and `$n`. */
  readonly named: Readonly<Record<string, SqlParameter>>
}

const ALLOWED = 'null, a boolean, a number, a bigint of 64 bits, a string, a Uint8Array, or { real: number }'

/** A statement's parameters before validation. */
interface Given {
  readonly positional: unknown
  readonly named: Readonly<Record<string, unknown>>
}

/** Validates the statements' parameters. Throws `REQUEST_INVALID`. */
export function checkParameters(statements: readonly Given[]): void {
  for (const [at, { positional, named }] of statements.entries()) {
    if (!Array.isArray(positional))
      throw invalid(`the positional parameters of statement ${at + 1}`, 'an array')
    for (const [i, value] of positional.entries()) {
      if (isParameter(value)) continue
      const hint = Array.isArray(value) ? '; for a list in the sql tag, use sql.join(array)' : ''
      throw invalid(`parameter ${i + 1} of statement ${at + 1}`, ALLOWED + hint)
    }
    for (const name in named) {
      if (!isParameter(named[name])) throw invalid(`parameter "${name}" of statement ${at + 1}`, ALLOWED)
    }
  }
}

function isParameter(value: unknown): boolean {
  switch (typeof value) {
    case 'string':
    case 'number':
    case 'boolean':
      return true
    case 'bigint':
      return BigInt.asIntN(64, value) === value
    case 'object':
      return value === null || value instanceof Uint8Array || isReal(value)
    default:
      return false
  }
}

function isReal(value: object): boolean {
  return 'real' in value && typeof value.real === 'number'
}

function invalid(what: string, expected: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', `${what} must be ${expected}`)
}
