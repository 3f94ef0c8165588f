/**
 * Structured reasons for a failed SQL statement. Code must not rely on the error message, which can quote user values
 * or be any text that a trigger raises.
 */

/** Failure reasons that SQLite's result codes do not distinguish. Later versions may add more. */
export type SqlReason =
  /** The statement exceeded its time limit or work budget, or was skipped because an earlier statement had done so. */
  | 'timeout'
  /** The namespace's storage quota was exceeded, or the leader's disk is full. */
  | 'database-full'
  | 'results-too-large'
  | 'out-of-memory'
  /** Another write has changed data that an interactive transaction read. */
  | 'conflict'
  /** An offline write no longer has the effects that it had on the device. */
  | 'write-conflict'
  /** A replicated database does not support the statement. */
  | 'refused'
  /** Denied by row-level security. */
  | 'denied'
  /** A rule of row-level security does not compile. */
  | 'rule-broken'
  | 'syntax'
  | 'no-such-table'
  | 'no-such-column'
  /** A read-only request contains a write. */
  | 'write-in-query'
  /** `PRAGMA foreign_keys` came too late: the request's transaction had already begun. */
  | 'late-foreign-keys'
  /** The request ended inside a transaction, which was rolled back. */
  | 'left-open'

/** A failed statement, represented either by an error result or by a `DebrosError`. */
export interface SqlFailure {
  readonly message: string
  readonly details?: SqlErrorDetails | undefined
}

export interface SqlErrorDetails {
  /** SQLite's extended result code, such as 2067 for SQLITE_CONSTRAINT_UNIQUE. Its low byte is the primary code. */
  readonly extendedCode?: number | undefined
  readonly reason?: SqlReason | undefined
  /** A foreign key that failed, such as `photos (album_id) REFERENCES albums`. Restricted callers are not told. */
  readonly foreignKey?: string | undefined
  /**
   * Whether partial changes remain in the database or the open transaction: for example, rows changed before an OR
   * FAIL, or earlier statements of a multi-statement string.
   */
  readonly keptChanges: boolean
}

/**
 * Message suffix for a failed statement whose partial changes remain: after OR FAIL, a table's ON CONFLICT FAIL, or
 * RAISE(FAIL) in a trigger. Clients of rqlite's API see only the message.
 */
export const KEPT = '; what it changed before that remains'
