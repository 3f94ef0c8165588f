import {
  DebrosError,
  detailsOf,
  errorMessage,
  FAILURES_LEVEL,
  FIRST_LEVEL,
  isSystemError,
  legacyDetails,
  type SqlErrorDetails,
  type SqlReason,
} from '../base/index.ts'
import { SQL_RESULT_BYTES_MAX } from './limits.ts'
import type { SqlStatement } from './portable/index.ts'

export interface SqlErrorResult {
  readonly kind: 'error'
  readonly message: string
  /** Structured error details. Absent in results stored before feature level 6, which `detailsOf` handles. */
  readonly details?: SqlErrorDetails | undefined
}

/** The error of a command that exceeds its `databaseBytesMax`. */
export const DATABASE_FULL =
  'the limit storedBytes or callerWrittenBytesPerDay was exceeded: delete data, or ask an operator to raise it with `debros namespace limit`'

export const CONFLICT =
  'database is locked: another write has changed what the transaction saw; retry the transaction'

/**
 * The error message for `PRAGMA foreign_keys` inside a transaction. Its advice is misleading if the PRAGMA restores the
 * setting after a table rebuild. But the message is replicated state, so it cannot change.
 */
export const LATE_FOREIGN_KEYS = 'PRAGMA foreign_keys has no effect in a transaction: put it in front of it'
/** The message that callers see instead of {@link LATE_FOREIGN_KEYS}. */
export const LATE_FOREIGN_KEYS_ADVICE =
  'PRAGMA foreign_keys has no effect in a transaction: send it first, as a separate statement, and omit the one that ' +
  'restores it, because the setting ends with the request. "debros migrate" applies table rebuilds unedited'

/** Cuts a message to `lengthMax` characters, including an ellipsis. */
export function cutMessage(message: string, lengthMax: number): string {
  if (message.length <= lengthMax) return message
  // A slice would keep the whole message in memory, and "…" would make V8 store two bytes for each character.
  return `${Buffer.from(message.slice(0, lengthMax - 3)).toString()}...`
}

/** Builds the result for an error that does not come from SQLite, where the statement or request changed nothing. */
export function errorResult(message: string, reason?: SqlReason): SqlErrorResult {
  return { kind: 'error', message, details: { ...(reason && { reason }), keptChanges: false } }
}

/** The result of a statement that has thrown this error. */
export function resultOfError(error: Error, keptChanges = false, message = error.message): SqlErrorResult {
  const { extendedCode, reason, foreignKey } = error instanceof StatementError ? error : CORRUPTION
  const details = {
    ...(extendedCode && { extendedCode }),
    ...(reason && { reason }),
    ...(foreignKey && { foreignKey }),
    keptChanges,
  }
  return { kind: 'error', message, details }
}

/**
 * Returns an error's details in the form that all replicas agree on, so that they can be acted on while applying a log
 * entry. Before feature level 6, they are inferred from the message, even if the message is misleading.
 */
export function replicatedDetails(
  error: SqlErrorResult,
  { featureLevel = FIRST_LEVEL }: { readonly featureLevel?: number },
): SqlErrorDetails {
  return featureLevel < FAILURES_LEVEL ? legacyDetails(error.message) : detailsOf(error)
}

/** Whether a statement has failed with SQLITE_INTERNAL, which is a bug in SQLite's planner or in our changes to it. */
export function hasInternalError(
  results: readonly { readonly kind: string; readonly details?: SqlErrorDetails | undefined }[],
): boolean {
  return results.some(({ details }) => details?.extendedCode === 2)
}

const CORRUPTION: StatementErrorInit = { extendedCode: 11 }

/** This replica's databases can no longer be trusted, or are gone. Fatal: the node stops. */
export function engineFailed(message: string, cause?: unknown): DebrosError {
  const reason = cause === undefined ? message : `${message}: ${errorMessage(cause)}`
  return new DebrosError('SQL_ENGINE_FAILED', reason, {
    outcome: 'unknown',
    retryable: isSystemError(cause),
    cause,
  })
}

/**
 * A page on this node's disk is corrupt. The only repair is to fetch the databases from another member. `names` lists
 * the databases that contain the page.
 */
export function databaseDamaged(names: readonly string[], cause: unknown): DebrosError {
  const whose = names.length === 0 ? 'the databases are' : `the database ${names.join(', ')} is`
  const message = `${whose} damaged on this node: ${errorMessage(cause)}`
  return new DebrosError('SQL_DATABASE_DAMAGED', message, { outcome: 'unknown', retryable: true, cause })
}

/** A read hit a corrupt page. Its statement may be fine, and other nodes can serve it. */
export function readDamaged(namespace: string): DebrosError {
  const message = `the database ${namespace} is damaged on this node, which gets it from the others; use another node`
  return new DebrosError('SQL_DATABASE_DAMAGED', message, { retryable: true })
}

/** The data to restore is not a snapshot, or is incomplete. */
export function snapshotInvalid(reason: string): DebrosError {
  return new DebrosError('SQL_SNAPSHOT_INVALID', `not a valid SQL snapshot: ${reason}`)
}

/** The caller's time limit ended before the read was started. */
export function tooLate(): DebrosError {
  return new DebrosError('SQL_TIMEOUT', 'context deadline exceeded')
}

/** A read exceeded its time limit, which exists so that endless reads cannot occupy all reader threads. */
export function readTooLong(budgetMs: number): DebrosError {
  return new DebrosError(
    'SQL_READ_TIMEOUT',
    `the read took longer than the ${budgetMs / 1000} s that a read may take (database.read_timeout)`,
  )
}

/** The thread in which a read ran has ended. Nothing else is affected. */
export function readFailed(cause: unknown): DebrosError {
  return new DebrosError('SQL_READ_FAILED', `the read failed: ${errorMessage(cause)}`, { cause })
}

/** The caller has cancelled the read. */
export function readAbandoned(): DebrosError {
  return new DebrosError('CALL_ABORTED', 'the caller gave up')
}

export function readDisplaced(): DebrosError {
  const message =
    'the result was left unread while the node needed its memory or its old data; run the query again'
  return new DebrosError('RPC_STREAM_EXPIRED', message)
}

export function readEnded(): DebrosError {
  return new DebrosError('CALL_ABORTED', 'an operator has ended the statement')
}

export function notRunning(): DebrosError {
  return new DebrosError('SQL_NOT_RUNNING', 'the SQL engine is not running', { outcome: 'unknown' })
}

/** The file cannot be imported. Every replica stores this message as the import's result, so it must never change. */
export function imageInvalid(reason: string): DebrosError {
  return new DebrosError('SQL_IMAGE_INVALID', `not a database that can be loaded: ${reason}`)
}

/** Work on a scratch database failed. The replicated state is not affected. */
export function scratchFailed(what: string, cause: unknown): DebrosError {
  return new DebrosError('SQL_SCRATCH_FAILED', `${what} failed: ${errorMessage(cause)}`, { cause })
}

export function tooManyReads(): DebrosError {
  return new DebrosError('SQL_BUSY', 'the caller or its namespace has too many reads waiting', {
    retryable: true,
  })
}

/** Too many results are being streamed. Their number is limited because each occupies a thread. */
export function tooManyStreams(most: number): DebrosError {
  const message = `${most} large results are already being read from this node; try again, or use another node`
  return new DebrosError('SQL_BUSY', message, { retryable: true })
}

/** Too many digests are being computed. Their number is limited because each pins a snapshot of the state in memory. */
export function tooManyDigests(): DebrosError {
  return new DebrosError('SQL_BUSY', 'too many digests are being computed', { retryable: true })
}

/**
 * SQLite or its host failed during a statement: out of memory, a WebAssembly trap, or a corrupt file. The same
 * statement may succeed on another replica, so this error never becomes the statement's result.
 */
export class EngineFailure extends Error {
  override name = 'EngineFailure'
}

/** The instance has no memory for a statement. A new instance may have enough. */
export class OutOfMemory extends EngineFailure {
  override name = 'OutOfMemory'
}

/** The estimated instruction count cannot tell whether a log entry exceeded its budget, so an exact count is needed. */
export class StepsInDoubt extends Error {
  override name = 'StepsInDoubt'
}

interface StatementErrorInit {
  /** @default 'SQLITE_ERROR' */
  readonly code?: string | undefined
  readonly extendedCode?: number | undefined
  readonly reason?: SqlReason | undefined
  readonly foreignKey?: string | undefined
  readonly isOrFail?: boolean | undefined
}

/**
 * An error of the statement itself. The message is SQLite's, or in its style, and the same on every replica.
 */
export class StatementError extends Error {
  override name = 'StatementError'
  /** The name of SQLite's primary result code, or one of ours. */
  readonly code: string
  /** SQLite's extended result code, as in `SqlErrorDetails`. */
  readonly extendedCode: number | undefined
  readonly reason: SqlReason | undefined
  readonly foreignKey: string | undefined
  /**
   * Whether the FAIL conflict clause applied. Before feature level 6, this is used to infer whether the statement kept
   * its partial changes. Undefined in the SQLite build for feature levels 0 to 3, and if the statement did not run.
   */
  readonly isOrFail: boolean | undefined

  constructor(message: string, { code = 'SQLITE_ERROR', ...init }: StatementErrorInit = {}) {
    super(message)
    this.code = code
    this.extendedCode = init.extendedCode
    this.reason = init.reason
    this.foreignKey = init.foreignKey
    this.isOrFail = init.isOrFail
  }
}

export const RESULTS_TOO_LARGE = `the results of a request must not exceed ${SQL_RESULT_BYTES_MAX} bytes`

export function resultsTooLarge(message = RESULTS_TOO_LARGE): StatementError {
  return new StatementError(message, { reason: 'results-too-large' })
}

/** The statement exceeded its time limit or instruction budget. */
export class Interrupted extends StatementError {
  override name = 'Interrupted'

  constructor() {
    super('execute timeout', { reason: 'timeout' })
  }
}

/**
 * SQLite found invalid data. That is fatal if the database is broken. But a virtual table reports the same if
 * a client has overwritten its shadow tables, which is the client's error.
 */
export class CorruptionReport extends EngineFailure {
  override name = 'CorruptionReport'
}

/** A virtual table has reported corruption to an internal query, although the database is sound. */
export class DamagedVirtualTable extends StatementError {
  override name = 'DamagedVirtualTable'

  constructor({ message }: Error) {
    super(message, { code: 'SQLITE_CORRUPT', ...CORRUPTION })
  }
}

/** The error of a request that an operator has skipped. It is replicated state, so it must not change. */
export const SKIPPED =
  'this request, or another in its log entry, made the nodes fail, so an operator has skipped it; nothing of the request was done'

const crashedStatements = new WeakMap<Error, SqlStatement>()

/** Notes which statement was running when the engine crashed, and returns the error. */
export function crashedIn(statement: SqlStatement | undefined, error: unknown): unknown {
  if (statement !== undefined && error instanceof Error) crashedStatements.set(error, statement)
  return error
}

export function crashedStatementOf(error: unknown): SqlStatement | undefined {
  return error instanceof Error
    ? (crashedStatements.get(error) ?? crashedStatementOf(error.cause))
    : undefined
}
