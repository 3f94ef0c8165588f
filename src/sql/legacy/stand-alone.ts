/**
 * Runs a statement in an explicit transaction instead of autocommit. Before feature level 6, SQLite could be
 * interrupted after it had committed, so this was done for statements whose instructions were counted exactly. The
 * results differ from autocommit: a failed statement without a statement journal keeps its partial changes, and
 * deferred foreign keys yield different counters and errors. Later log entries depend on those results, so this
 * behaviour must stay.
 */
import { CorruptionReport, Interrupted, StatementError } from '../errors.ts'
import type { Connection } from '../sqlite/connection.ts'
import { type ExecutionGuard, isEstimated } from '../sqlite/execution-guard.ts'
import type { SqlCommand, SqlResult } from '../types.ts'

/**
 * Whether the result may depend on how warm this replica's caches are. Caches affect whether an estimated instruction
 * count suffices, and thus whether {@link standAlone} is used. If true, the command must be rerun on a new connection,
 * which behaves the same on all replicas.
 *
 * Two cases are safe: a command without errors has the same result either way, and a command that exceeds its budget is
 * always counted exactly.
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
    // Treat a corruption report as an ordinary error, because a virtual table reports corruption if its shadow tables
    // were overwritten.
    else if (error instanceof StatementError || error instanceof CorruptionReport) commit(connection, meter)
    throw error
  }
}

/**
 * Commits, unless the statement has already rolled back. The commit flushes full-text indexes, which must not affect
 * `changes()`: in autocommit mode, they are flushed before that counter is set.
 */
function commit(connection: Connection, meter: ExecutionGuard | undefined): StatementError | undefined {
  const { changes } = connection.sticky
  const failure = connection.tryControl('COMMIT', meter)
  if (failure !== undefined) connection.rollBack()
  else connection.sticky = { ...connection.sticky, changes }
  return failure
}
