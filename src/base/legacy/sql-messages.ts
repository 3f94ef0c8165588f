/**
 * Classifies errors that have only a message. These come from SQLite builds before feature level 6, and from responses
 * stored before that level.
 *
 * Replaying old log entries depends on this classification. So never change which reason a message maps to, or which
 * messages map to code 18 (SQLITE_TOOBIG).
 */

import type { SqlErrorDetails, SqlReason } from '../sql-errors.ts'
import { KEPT } from '../sql-errors.ts'

/** Maps error messages to SQLite's extended result codes. If several codes share a message, only one of them is listed. */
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
  // SQLite's messages can quote user values, so `[^']*` allows a match only before the first quote. "callers whom rules
  // limit" is the wording used at feature level 4.
  [/^(?:the rules of |no rule allows |[^']*(?:restricted callers|callers whom rules limit))/, 'denied'],
]

/**
 * Matches SQL that may leave partial changes when it fails: multiple statements, or OR FAIL. False positives are
 * acceptable. OR FAIL must be detected in the SQL, because older error messages did not always mention the partial
 * changes.
 */
const MAY_APPLY_IN_PART = /;\s*\S|\bor\s+fail\b/i

/** Infers error details from the message. `text` is the SQL that failed; omit it if it was rolled back completely. */
export function legacyDetails(message: string, text = ''): SqlErrorDetails {
  const reason = REASONS.find(([pattern]) => pattern.test(message))?.[1]
  const extendedCode = CODES.find(([pattern]) => pattern.test(message))?.[1]
  // A type error may leave partial changes. It can abort a statement that has no statement journal, and SQLite then
  // cannot undo the rows already written. See `standAlone`.
  const isTypeError = extendedCode === 3091 || extendedCode === 20
  return {
    ...(extendedCode && { extendedCode }),
    ...(reason && { reason }),
    keptChanges: message.endsWith(KEPT) || MAY_APPLY_IN_PART.test(text) || (text !== '' && isTypeError),
  }
}
