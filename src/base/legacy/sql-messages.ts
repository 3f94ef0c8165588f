/**
 * Classifies errors that have only a message: from nodes up to 0.2.0, from SQLite builds before feature level 6, and
 * from stored responses of entries before that level. Replicas use this to replay old entries, so neither the reasons
 * nor the set of messages with code 18 may change.
 */
import type { SqlErrorDetails, SqlFailure, SqlReason } from '../sql-errors.ts'

/**
 * Message suffix for a failed statement whose partial changes remain: after OR FAIL, a table's ON CONFLICT FAIL, or
 * RAISE(FAIL) in a trigger. Clients of rqlite's API see only the message.
 */
export const KEPT = '; what it changed before that remains'

/** Where several extended codes share a message, one stands for all. */
const CODES: readonly (readonly [RegExp, number])[] = [
  [/^string or blob too big/, 18],
  [/^UNIQUE constraint failed/, 2067],
  [/^NOT NULL constraint failed/, 1299],
  [/^CHECK constraint failed/, 275],
  [/^FOREIGN KEY constraint failed/, 787],
  [/^cannot store \w+ value in /, 3091],
  [/^datatype mismatch$/, 20],
  [/^(?:near "|incomplete input|unrecognized token: |no such (?:table|column|function): )/, 1],
]

const REASONS: readonly (readonly [RegExp, SqlReason])[] = [
  [/^(?:execute|query) timeout/, 'timeout'],
  [/^the limit storedBytes or callerWrittenBytesPerDay was exceeded: /, 'database-full'],
  [/^the results of a request must not exceed /, 'results-too-large'],
  [/^out of memory/, 'out-of-memory'],
  [/^database is locked: another write /, 'conflict'],
  [/^write conflict: /, 'write-conflict'],
  [/^not authorized to use function: /, 'refused'],
  [/^(?:near ".*": syntax error|incomplete input|unrecognized token: .*|parser stack overflow)$/s, 'syntax'],
  [/^no such (?:table|view): /, 'no-such-table'],
  [/^no such column: /, 'no-such-column'],
  [/^attempt to change database /, 'write-in-query'],
  [/^PRAGMA foreign_keys has no effect in a transaction: /, 'late-foreign-keys'],
  [/^the transaction was still open at the end /, 'left-open'],
  [/^the rule for \w+ on .* is wrong: /s, 'rule-broken'],
  // SQLite quotes the values in its messages, and a quoted value must not match. The last phrase is from feature level
  // 4.
  [/^(?:the rules of |no rule allows |[^']*(?:restricted callers|callers whom rules limit))/, 'denied'],
]

/**
 * Conservatively matches SQL that can apply partially: several statements, or OR FAIL, whose error did not always say
 * so.
 */
const MAY_APPLY_IN_PART = /;\s*\S|\bor\s+fail\b/i

/** `text`: the SQL that failed, unless it was rolled back as a whole. */
export function legacyDetails(message: string, text = ''): SqlErrorDetails {
  const reason = REASONS.find(([pattern]) => pattern.test(message))?.[1]
  const extendedCode = CODES.find(([pattern]) => pattern.test(message))?.[1]
  // A type error can occur without a statement journal, so earlier rows may have been committed. See `standAlone`.
  const isTypeError = extendedCode === 3091 || extendedCode === 20
  return {
    ...(extendedCode && { extendedCode }),
    ...(reason && { reason }),
    keptChanges: message.endsWith(KEPT) || MAY_APPLY_IN_PART.test(text) || (text !== '' && isTypeError),
  }
}

/** The details of an error, whichever version or feature level it is from. */
export function detailsOf(error: SqlFailure, text?: string): SqlErrorDetails {
  return error.details ?? legacyDetails(error.message, text)
}
