/**
 * Errors that are only a message: those of nodes up to 0.2.0, of the builds of SQLite before feature level 6, and the
 * remembered ones of entries before that level. Replicas replay old entries with this, so the reasons that it
 * returns must not change, nor which messages have the code 18.
 */
import type { SqlErrorDetails, SqlFailure, SqlReason } from '../sql-errors.ts'

/**
 * Ends the error of a statement that keeps what it did before, because of a conflict clause FAIL: its own, that of a
 * table, or RAISE(FAIL) in a trigger. Clients of rqlite's API see nothing but the message.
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
  // SQLite quotes the values in its messages, and those must not decide. The last phrase is from feature level 4.
  [/^(?:the rules of |no rule allows |[^']*(?:restricted callers|callers whom rules limit))/, 'denied'],
]

/** Several statements, of which the first may stay, or OR FAIL, whose error did not always say so. Errs on the safe side. */
const MAY_APPLY_IN_PART = /;\s*\S|\bor\s+fail\b/i

/** `text`: the SQL that failed, unless it was rolled back as a whole. */
export function legacyDetails(message: string, text = ''): SqlErrorDetails {
  const reason = REASONS.find(([pattern]) => pattern.test(message))?.[1]
  const extendedCode = CODES.find(([pattern]) => pattern.test(message))?.[1]
  // These have no statement journal, so the rows before them may have been committed, see `standAlone`.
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
