/**
 * Runs a batch for a log entry or a read. Afterwards no transaction is open, and the connection's counters are
 * unchanged.
 */

import { CONFLICT, errorResult } from '../errors.ts'
import { isMet, type StepResult } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'
import type { EncodedPlan, SqlErrorResult, SqlResult, SqlStatement } from '../types.ts'
import { encodeLegacyOutcome, legacyRow } from './legacy/batch-format.ts'
import { localOutcome, localPlans, packDescription, packOutcome, withoutCode } from './outcome.ts'
import { planOf } from './plan.ts'
import { Recording } from './recording.ts'
import { NO_ROWS, StepRunner, type StepRunnerInit } from './step-runner.ts'
import type { AppliedBatch, BatchPlan, StepRecord } from './types.ts'

/**
 * Runs a batch, and returns results as described in `outcome.ts`. If the only result is an error, the caller must
 * revert the database file, because some steps may have committed.
 */
export function runBatch(
  session: SqliteSession,
  { statements, batch }: { readonly statements: readonly SqlStatement[]; readonly batch: EncodedPlan },
  init: StepRunnerInit,
): SqlResult[] {
  const { state, steps, replay, describes } = planOf(batch)
  const isLegacy = typeof batch === 'string'
  const { connection } = session
  const { sticky } = connection
  const startedMs = init.elapsedMs()
  const runner = replay
    ? new Recording(session, { ...init, ...replay, state, isLegacy })
    : new StepRunner(session, state, init)
  if (describes) {
    // Describing always runs as a read, and the read path restores the connection's counters itself.
    const description = runner.describe(statements[0]?.sql ?? '')
    return isLegacy ? [legacyRow(JSON.stringify(description))] : packDescription(description)
  }
  const outcome =
    runner instanceof Recording
      ? commit(runner, statements, replay?.records ?? [])
      : runSteps(runner, statements, steps)
  if (runner.isInTransaction && !connection.ranOutOfMemory) runner.rollBack()
  connection.sticky = sticky
  if ('message' in outcome) {
    const details = { ...outcome.details, keptChanges: false }
    return [{ kind: 'error', message: outcome.message, details }]
  }
  const time = (init.elapsedMs() - startedMs) / 1000
  if (!isLegacy && runner.errors.length === 0 && localPlans.has(batch)) return localOutcome(outcome, time)
  if (!isLegacy) return packOutcome(outcome, runner.errors, time)
  const row = legacyRow(encodeLegacyOutcome(outcome), time)
  return runner.failure === undefined ? [row] : [row, withoutCode(runner.failure)]
}

/** Runs a batch's steps. Returns their outcome, or the error that requires the whole batch to be rolled back. */
function runSteps(
  runner: StepRunner,
  statements: readonly SqlStatement[],
  steps: BatchPlan['steps'],
): AppliedBatch | SqlErrorResult {
  const results: StepResult[] = []
  let before = { openAt: 0, state: runner.state }
  for (const [at, statement] of statements.entries()) {
    const runs = isMet(steps?.[at]?.condition, results, !runner.isInTransaction)
    const isLast = at === statements.length - 1
    results.push(runs ? runner.runAt(statement, at, steps?.[at]?.wantsRows, isLast) : { kind: 'skipped' })
    if (runner.fatal !== undefined) return runner.fatal
    if (!runner.isInTransaction) before = { openAt: at + 1, state: runner.state }
  }
  if (!runner.isInTransaction) return { results, state: before.state }
  return { ...before, results: results.slice(0, before.openAt) }
}

/**
 * Like `runSteps`, but replays a recorded transaction. The database may have changed even if this returns an error: a
 * COMMIT that failed during recording can succeed on replay, and the mismatch is only detected afterwards.
 */
function commit(runner: Recording, statements: readonly SqlStatement[], records: readonly StepRecord[]) {
  const recorded = statements.map(({ sql, positional, named }, at) => {
    return { sql, positional, named, record: records[at] as StepRecord } // one record per statement
  })
  if (runner.repeat(recorded) && !runner.isInTransaction) return { results: [NO_ROWS], state: runner.state }
  return runner.timeout ?? errorResult(CONFLICT, 'conflict') // a timeout is no conflict: a retry would time out too
}
