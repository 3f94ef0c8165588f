export type SqlCode = 'denied' | 'rule-broken' | 'unique' | 'not-null' | 'check' | 'foreign-key' | 'other'

const PATTERNS: readonly (readonly [RegExp, SqlCode])[] = [
  [/^UNIQUE constraint failed/, 'unique'],
  [/^NOT NULL constraint failed/, 'not-null'],
  [/^CHECK constraint failed/, 'check'],
  [/^FOREIGN KEY constraint failed/, 'foreign-key'],
  [/^the rule for \w+ on .* is wrong: /s, 'rule-broken'],
  // SQLite quotes the values in its messages, and those must not decide.
  // The last phrase is in the replicated messages of feature level 4 (src/sql/legacy), which never change.
  [/^(?:the rules of |no rule allows |[^']*(?:restricted callers|callers whom rules limit))/, 'denied'],
]

/** Only primary codes, because extended ones share messages: PRIMARYKEY with UNIQUE, and TRIGGER with FOREIGNKEY. */
const SQLITE_CODES: readonly (readonly [RegExp, string])[] = [
  [/^(?:[A-Z ]+ constraint failed|cannot store \w+ value in )/, 'SQLITE_CONSTRAINT'],
  [/^datatype mismatch$/, 'SQLITE_MISMATCH'],
  [/^string or blob too big$/, 'SQLITE_TOOBIG'],
  [/^(?:near "|incomplete input|unrecognized token: |no such (?:table|column|function): )/, 'SQLITE_ERROR'],
]

/** Why a SQL statement failed. Replicas store only the message, so this is the one place that reads it. */
export function sqlCodeOf(message: string): SqlCode {
  return PATTERNS.find(([pattern]) => pattern.test(message))?.[1] ?? 'other'
}

/** For errors with this code and message. Undefined if they are not about a statement. */
export function sqlCodeFor(code: string, message: string): SqlCode | undefined {
  return code === 'SQL_FAILED' || code === 'SQL_ERROR' || code === 'SQL_REFUSED'
    ? sqlCodeOf(message)
    : undefined
}

export type SqlCodes = Pick<DebrosError, 'sqlCode' | 'sqliteCode'>

/** The fields that describe a failed statement. Undefined for other errors. */
export function sqlCodesFor(code: string, message: string): SqlCodes | undefined {
  const sqlCode = sqlCodeFor(code, message)
  const sqliteCode = sqlCode && SQLITE_CODES.find(([pattern]) => pattern.test(message))?.[1]
  return sqlCode && { sqlCode, ...(sqliteCode && { sqliteCode }) }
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
  /** Why a SQL statement failed. Other errors have none. */
  declare readonly sqlCode?: SqlCode
  /** SQLite's primary result code, such as `SQLITE_CONSTRAINT`, if its message identifies one. */
  declare readonly sqliteCode?: string

  constructor(code: string, message: string, options: DebrosErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retryable = options.retryable ?? false
    this.outcome = options.outcome ?? 'not-applied'
    // Derived here, so that it survives every thread and protocol that carries a code and a message.
    Object.assign(this, sqlCodesFor(code, message))
  }
}

/** The message of any thrown value, for messages and logs. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

/** Converts any thrown value to an Error. */
export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown))
}

/** Whether the error has this `code`, which the system or a library has given it: `ENOENT`, `EADDRINUSE`. */
export function hasErrorCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code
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
