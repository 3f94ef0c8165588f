/** Runs the statements of a request in the required transactions. */
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { CorruptionReport, Interrupted, StatementError } from '../errors.ts'
import type { TransactionChanges } from '../session/change-keeping.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import type { SqlResult, SqlStatement } from '../types.ts'
import type { StatementRunner } from './statement-runner.ts'

const LEFT_OPEN =
  'the transaction was still open at the end of the request and was rolled back: COMMIT belongs into the same request'

/** Statements with their positions in the request. */
export type Numbered = Iterable<readonly [number, SqlStatement]>

/** Each statement stands alone: SQLite commits it, or undoes what it did. */
export function runEach(runner: StatementRunner, statements: Numbered): SqlResult[] {
  const results: SqlResult[] = []
  for (const [at, statement] of statements) {
    const result = runner.run(statement, at)
    if (result !== undefined) results.push(result)
  }
  return results
}

/**
 * Like a connection of its own: statements start and end transactions. A transaction that is open at the end
 * is rolled back, and the last result says so.
 */
export function runSession(
  connection: Connection,
  runner: StatementRunner,
  statements: Numbered,
  changes?: TransactionChanges,
): SqlResult[] {
  const results: SqlResult[] = []
  for (const [at, statement] of statements) {
    const result = runner.run(statement, at)
    if (result !== undefined) results.push(result)
    if (connection.ranOutOfMemory) return results
  }
  if (!connection.isInTransaction) return results
  rollback(connection)
  changes?.rolledBack()
  return withOpenEnd(results)
}

/** The results of a request that left a transaction open. */
export function withOpenEnd(results: readonly SqlResult[]): SqlResult[] {
  const last = results.at(-1)
  const message = last?.kind === 'error' ? `${last.message}; ${LEFT_OPEN}` : LEFT_OPEN
  return [...results.slice(0, -1), { kind: 'error', message }]
}

interface TransactionOptions {
  /** Whether a statement only changes a setting of the connection, which has to happen before the transaction begins. */
  readonly isSetting?: (statement: SqlStatement) => boolean
  /** Runs at the end of the transaction, and belongs to it. */
  readonly close?: (() => void) | undefined
  /** For the commit, which writes full-text indexes. */
  readonly meter?: ExecutionGuard | undefined
}

/** All or nothing. The list ends with the first error. */
export function runAtomically(
  connection: Connection,
  runner: StatementRunner,
  statements: Numbered,
  recorder: ChangeRecorder | undefined,
  { isSetting = () => false, close, meter }: TransactionOptions = {},
): SqlResult[] {
  const results: SqlResult[] = []
  const mark = recorder?.mark ?? 0
  let isBegun = false
  for (const [at, statement] of statements) {
    if (!isBegun && !isSetting(statement)) {
      connection.control('BEGIN')
      isBegun = true
    }
    const result = runner.run(statement, at)
    if (result === undefined) continue
    results.push(result)
    if (result.kind !== 'error') continue
    recorder?.rewind(mark)
    attempt(() => connection.control('ROLLBACK')) // unless a statement has already rolled back
    return results
  }
  const end = (): void => {
    if (close !== undefined) {
      if (!isBegun) connection.control('BEGIN')
      close()
    }
    connection.control('COMMIT', meter)
  }
  const failure = isBegun || close !== undefined ? attempt(end) : undefined
  if (failure === undefined) return results
  recorder?.rewind(mark)
  // A deferred foreign key is violated. That is the fault of the whole transaction, so the last statement
  // gets the error.
  attempt(() => connection.control('ROLLBACK'))
  return [...results.slice(0, -1), { kind: 'error', message: failure.message }]
}

/**
 * Runs one statement as SQLite would without a transaction. But if it is stopped, it is always rolled back.
 */
export function standAlone<T>(connection: Connection, meter: ExecutionGuard | undefined, run: () => T): T {
  connection.control('BEGIN')
  try {
    const result = run()
    const failure = commit(connection, meter)
    if (failure !== undefined) throw failure
    return result
  } catch (error) {
    // A failed statement has rolled itself back, or left what it should leave (OR FAIL).
    if (error instanceof Interrupted) rollback(connection)
    // A virtual table whose shadow tables were overwritten reports corruption. That is an ordinary error.
    else if (error instanceof StatementError || error instanceof CorruptionReport) commit(connection, meter)
    throw error
  }
}

/**
 * Has no effect if the statement has rolled back everything. Full-text indexes are written now, which must not count as
 * the statement's changes: without a transaction, they are written before these are counted.
 */
function commit(connection: Connection, meter: ExecutionGuard | undefined): StatementError | undefined {
  const { changes } = connection.sticky
  const failure = attempt(() => connection.control('COMMIT', meter))
  if (failure !== undefined) rollback(connection)
  else connection.sticky = { ...connection.sticky, changes }
  return failure
}

/** Nothing was changed, so no changes may be reported. The transaction may be over. */
export function rollback(connection: Connection): void {
  attempt(() => connection.control('ROLLBACK'))
  connection.sticky = { ...connection.sticky, changes: 0n }
}

function attempt(run: () => void): StatementError | undefined {
  try {
    run()
    return undefined
  } catch (error) {
    if (error instanceof StatementError) return error
    throw error
  }
}
