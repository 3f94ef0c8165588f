/** Runs the batch of an entry or a read. It leaves no transaction open, and the connection's counters as they were. */
import { isMet, type SessionState, type StepError, type StepResult } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'
import type { SqlResult, SqlStatement } from '../types.ts'
import { type AppliedBatch, packBatchOutcome } from './outcome.ts'
import { type BatchPlan, type BatchRequest, planOf } from './plan.ts'
import { Recording } from './recording.ts'
import { StepRunner, type StepRunnerInit } from './step-runner.ts'

const CONFLICT: StepError = {
  kind: 'error',
  code: 'SQLITE_BUSY',
  message: 'database is locked: another write has changed what the transaction saw; retry the transaction',
}

interface Ran extends AppliedBatch {
  readonly failure: string | undefined
}

/** Returns the results in the form of `outcome.ts`. */
export function runBatch(
  session: SqliteSession,
  { statements, batch }: BatchRequest,
  init: StepRunnerInit,
): SqlResult[] {
  const plan = planOf(batch)
  const { sticky } = session.connection
  const startedMs = init.elapsedMs()
  if (plan.describes === true) {
    const description = new StepRunner(session, plan.state, init).describe(statements[0]?.sql ?? '')
    session.connection.sticky = sticky
    return [{ kind: 'rows', columns: [''], types: [''], values: [[JSON.stringify(description)]], time: 0 }]
  }
  const ran = plan.replay
    ? replay(session, statements, { ...plan.replay, state: plan.state }, init)
    : runSteps(session, statements, plan, init)
  session.connection.sticky = sticky
  return packBatchOutcome(ran, (init.elapsedMs() - startedMs) / 1000, ran.failure)
}

function runSteps(
  session: SqliteSession,
  statements: readonly SqlStatement[],
  { state, steps }: BatchPlan,
  init: StepRunnerInit,
): Ran {
  const runner = new StepRunner(session, state, init)
  const results: StepResult[] = []
  let before = { openAt: 0, state }
  for (const [at, statement] of statements.entries()) {
    const isAutocommit = !runner.isInTransaction
    if (isAutocommit && init.analyses.get(statement.sql).usesSession)
      before = { openAt: at, state: runner.state }
    const runs = isMet(steps?.[at]?.condition, results, isAutocommit)
    results.push(runs ? runner.runAt(statement, at, steps?.[at]?.wantsRows) : { kind: 'skipped' })
    if (session.connection.ranOutOfMemory) return { results, state, failure: 'out of memory' } // all is undone
  }
  if (!runner.isInTransaction) return { results, state: runner.state, failure: runner.failure }
  runner.rollBack()
  return { ...before, results: results.slice(0, before.openAt), failure: runner.failure }
}

function replay(
  session: SqliteSession,
  statements: readonly SqlStatement[],
  { steps, ...start }: NonNullable<BatchPlan['replay']> & { readonly state: SessionState },
  init: StepRunnerInit,
): Ran {
  const runner = new Recording(session, { ...init, ...start })
  const recorded = statements.map(({ sql, positional, named }, at) => {
    const [timeMs, digest] = steps[at] as [number, string] // one for each
    return { sql, positional, named, timeMs, digest }
  })
  const isSame = runner.repeat(recorded)
  const { lastResult = CONFLICT } = runner
  if (isSame && !runner.isInTransaction)
    return { results: [lastResult], state: runner.state, failure: runner.failure }
  if (runner.isInTransaction) runner.rollBack()
  // A retry would exceed the budget again.
  const error = lastResult.kind === 'error' && lastResult.code === 'SQL_TIMEOUT' ? lastResult : CONFLICT
  return { results: [error], state: start.state, failure: error.message }
}
