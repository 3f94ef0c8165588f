import { legacyDetails } from './legacy/sql-messages.ts'
import type { SqlErrorDetails, SqlFailure } from './sql-errors.ts'

export type SqlCode = 'denied' | 'rule-broken' | 'unique' | 'not-null' | 'check' | 'foreign-key' | 'other'

/** Maps SQLite's extended result codes to the kind of constraint that was violated. */
const CONSTRAINTS: Readonly<Record<number, SqlCode>> = {
  275: 'check',
  787: 'foreign-key',
  1299: 'not-null',
  1555: 'unique', // a primary key
  2067: 'unique',
  2579: 'unique', // a rowid
}

/** The names of SQLite's primary result codes that a statement can fail with. */
const SQLITE_CODES: Readonly<Record<number, string>> = {
  1: 'SQLITE_ERROR',
  4: 'SQLITE_ABORT',
  6: 'SQLITE_LOCKED',
  8: 'SQLITE_READONLY',
  11: 'SQLITE_CORRUPT',
  13: 'SQLITE_FULL',
  18: 'SQLITE_TOOBIG',
  19: 'SQLITE_CONSTRAINT',
  20: 'SQLITE_MISMATCH',
  23: 'SQLITE_AUTH',
  25: 'SQLITE_RANGE',
}

const STATEMENT_ERRORS = new Set(['SQL_FAILED', 'SQL_ERROR', 'SQL_REFUSED'])

/**
 * Returns a SQL error's details. Errors from before feature level 6 have none, so their details are derived from the
 * message.
 */
export function detailsOf(error: SqlFailure, text?: string): SqlErrorDetails {
  return error.details ?? legacyDetails(error.message, text)
}

export type SqlCodes = Pick<DebrosError, 'sqlCode' | 'sqliteCode' | 'sqliteExtendedCode'>

/** Derives the SQL code fields of an error. Returns undefined if the error is not a statement failure. */
export function sqlCodesFor(code: string, message: string, details?: SqlErrorDetails): SqlCodes | undefined {
  // Only statement failures get SQL codes. Conflict and limit errors can also have `details`, but SQL codes on them
  // would wrongly suggest that the statement was at fault.
  if (!STATEMENT_ERRORS.has(code) && !(details && code === 'FEED_QUERY_FAILED')) return undefined
  const { extendedCode = 0, reason } = details ?? legacyDetails(message)
  const constraint = CONSTRAINTS[extendedCode]
  const sqliteCode = SQLITE_CODES[extendedCode & 0xff]
  return {
    sqlCode: reason === 'denied' || reason === 'rule-broken' ? reason : (constraint ?? 'other'),
    ...(sqliteCode && { sqliteCode }),
    // The extended code is never guessed from the message, because several codes share the same message.
    ...(details?.extendedCode && { sqliteExtendedCode: extendedCode }),
  }
}

/**
 * The known outcome of a failed operation.
 *
 * - `not-applied`: it did not happen and never will; retrying is safe.
 * - `unknown`: it may have happened or may still happen; only a read can tell.
 * - `applied`: it has happened; only the response is missing.
 */
export type Outcome = 'not-applied' | 'unknown' | 'applied'

export interface DebrosErrorOptions {
  /** Whether the same call may succeed later, unchanged. @default false */
  readonly retryable?: boolean
  /** @default 'not-applied' */
  readonly outcome?: Outcome
  readonly cause?: unknown
  /**
   * Details of a failed statement. Nodes up to 0.2.0 send none, in which case the SQL codes are inferred from the
   * message.
   */
  readonly details?: SqlErrorDetails | undefined
  readonly rolledBackAt?: number | undefined
}

/**
 * The base class of all expected failures. `code` is stable and part of the API; the message is for humans. Details are
 * typed fields of subclasses, never parsed from the message.
 */
export class DebrosError extends Error {
  override name = 'DebrosError'
  readonly code: string
  readonly retryable: boolean
  readonly outcome: Outcome
  /** Why a SQL statement failed. Only set for statement failures. */
  declare readonly sqlCode?: SqlCode
  /** SQLite's primary result code, such as `SQLITE_CONSTRAINT`, if SQLite rejected the statement. */
  declare readonly sqliteCode?: string
  /** SQLite's extended result code, such as 2067 for SQLITE_CONSTRAINT_UNIQUE. Nodes up to 0.2.0 send none. */
  declare readonly sqliteExtendedCode?: number
  /** What the node reported about a failed statement. Nodes up to 0.2.0 send none. */
  declare readonly details?: SqlErrorDetails
  /** The log index at which a write was rolled back for lack of disk space, if known. */
  declare readonly rolledBackAt?: number

  // A program may load two copies of this class, from the packages `debros` and `debros-client`.
  static {
    const brand = Symbol.for('debros.error')
    const isInstance = Function.prototype[Symbol.hasInstance]
    Object.defineProperty(DebrosError.prototype, brand, { value: true })
    Object.defineProperty(DebrosError, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        return this === DebrosError ? value instanceof Error && brand in value : isInstance.call(this, value)
      },
    })
  }

  constructor(code: string, message: string, options: DebrosErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retryable = options.retryable ?? false
    this.outcome = options.outcome ?? 'not-applied'
    const { details, rolledBackAt } = options
    if (rolledBackAt !== undefined) this.rolledBackAt = rolledBackAt
    Object.assign(this, details && { details }, sqlCodesFor(code, message, details))
  }
}

/** The error for a failed statement. */
export function sqlFailed({ message, details }: SqlFailure, outcome: Outcome = 'not-applied'): DebrosError {
  return new DebrosError('SQL_FAILED', message, { details, outcome })
}

/** The message of any thrown value, for messages and logs. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** Converts any thrown value to an Error. */
export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}

/** Whether a system or library error has the given `code`, such as `ENOENT` or `EADDRINUSE`. */
export function hasErrorCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code
}

/** Whether a system call or LevelDB's I/O has caused the error. Across threads, `retryable` stands for such a cause. */
export function isSystemError(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  if ('syscall' in error || hasErrorCode(error, 'LEVEL_IO_ERROR')) return true
  return (error instanceof DebrosError && error.retryable) || isSystemError(error.cause)
}

/** The result of a file operation. Undefined if the file does not exist. */
export async function ifExists<T>(found: Promise<T>): Promise<T | undefined> {
  try {
    return await found
  } catch (error) {
    if (hasErrorCode(error, 'ENOENT')) return undefined
    throw error
  }
}

const failedParts = new WeakMap<Error, number>()

/** Notes which of the requests in a log entry has caused a failure, counted from 1. The note crosses threads. */
export function withFailedPart(error: Error, part: number | undefined): Error {
  if (part !== undefined) failedParts.set(error, part)
  return error
}

export function failedPartOf(error: unknown): number | undefined {
  return error instanceof Error ? (failedParts.get(error) ?? failedPartOf(error.cause)) : undefined
}
