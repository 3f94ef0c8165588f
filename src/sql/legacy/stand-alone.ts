/**
 * Before feature level 6, SQLite could be interrupted after it had committed. So a statement whose budget was counted
 * exactly ran in a transaction of its own. That differs from autocommit: a failed statement that has no
 * statement journal keeps its earlier rows, and deferred foreign keys give other counters and errors. Later entries build on
 * those results, so this behaviour must stay.
 */
import { CorruptionReport, Interrupted, StatementError } from '../errors.ts'
import type { Connection } from '../sqlite/connection.ts'
import { type ExecutionGuard, isEstimated } from '../sqlite/execution-guard.ts'
import type { SqlCommand, SqlResult } from '../types.ts'

/**
 * Whether this replica's caches may have decided if {@link standAlone} is used: they affect whether an estimate of the
 * budget is enough. The command must then start again on a new connection, which is alike on all replicas. Commands
 * without errors have the same result either way, and no estimate is enough for one that exceeds its budget.
 */
export function mayDependOnWarmth(
  { countsWork, stepsMax = 0, transaction }: SqlCommand,
  connection: Connection | undefined,
  results: readonly SqlResult[] | undefined,
): boolean {
  if (connection?.tracksChanges !== false || stepsMax === 0 || transaction) return false
  if (!countsWork && !isEstimated({ stepsMax })) return false
  const errors = results?.filter((result) => result.kind === 'error')
  return (
    errors === undefined ||
    (errors.length > 0 && errors.every(({ details }) => details?.reason !== 'timeout'))
  )
}

export function standAlone<T>(connection: Connection, meter: ExecutionGuard | undefined, run: () => T): T {
  connection.control('BEGIN')
  try {
    const result = run()
    const failure = commit(connection, meter)
    if (failure !== undefined) throw failure
    return result
  } catch (error) {
    if (error instanceof Interrupted) connection.rollBack()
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
  const failure = connection.tryControl('COMMIT', meter)
  if (failure !== undefined) connection.rollBack()
  else connection.sticky = { ...connection.sticky, changes }
  return failure
}
