/**
 * The attempts to run a command before feature level 7; see `engine/command-run.ts` for the current ones. In a new
 * instance, most requests without a transaction ran statement by statement, each with its own undo point. A request
 * that was then rejected, because of a broken rule, kept all but its last statement. Later log entries depend on those
 * results, so this behaviour must stay.
 */
import { FAILURES_LEVEL } from '../../../base/index.ts'
import { mayDependOnWarmth } from '../../legacy/index.ts'
import type { SqliteSession } from '../../session/session.ts'
import type { ExecutionGuard } from '../../sqlite/execution-guard.ts'
import type { ResultBudget } from '../../statements/result-budget.ts'
import type { Numbered } from '../../statements/transaction.ts'
import type { SqlCommand, SqlResult } from '../../types.ts'

/** See `CommandRun`. */
interface Attempts {
  attempt(start: 'warm' | 'cold'): SqlResult[] | undefined
  revert(mayKeepInstance?: boolean): boolean
  inNewInstance(): SqlResult[]
  newSession(): SqliteSession
  run(
    session: SqliteSession,
    guard: ExecutionGuard | undefined,
    part: Numbered,
    budget: ResultBudget,
  ): SqlResult[]
}

interface Context {
  readonly command: SqlCommand
  readonly usesSession: boolean
  /** The feature level in force. */
  readonly featureLevel: number
  readonly database: { readonly session: SqliteSession | undefined; dropSession(): void }
  /** One budget for all statements of the command. */
  readonly budget: ResultBudget
  readonly newUndoPoint: () => { outOfMemory(session: SqliteSession): SqlResult }
}

export function attemptBeforeLevel7(attempts: Attempts, context: Context): SqlResult[] {
  const { command, database } = context
  const inThisInstance = (): SqlResult[] | undefined => {
    const results = attempts.attempt('warm')
    if (results !== undefined || !command.countsWork || database.session?.guard.isEstimate !== true)
      return results
    return database.session.isSound && attempts.revert() ? attempts.attempt('cold') : undefined
  }
  let results = inThisInstance()
  if (mayDependOnWarmth(command, database.session?.connection, results)) {
    attempts.revert()
    database.session?.reopen(database.session.connection.sticky)
    results = inThisInstance()
  }
  return results ?? (runsWhole(context) ? attempts.inNewInstance() : statementByStatement(attempts, context))
}

function runsWhole({ command, usesSession, featureLevel }: Context): boolean {
  const isLimited = command.countsWork === true || command.databaseBytesMax !== undefined
  const hasOwnCounters = command.caller !== undefined && featureLevel >= FAILURES_LEVEL
  return isLimited || hasOwnCounters || usesSession || command.transaction || command.batch !== undefined
}

/** A statement that runs out of memory fails alone, and the next one gets another instance. */
function statementByStatement(
  attempts: Attempts,
  { command, database, budget, newUndoPoint }: Context,
): SqlResult[] {
  const { stepsMax = 0, valueBytesMax } = command
  let steps = stepsMax
  attempts.revert(false)
  const results = [...command.statements.entries()].flatMap((statement) => {
    const undoPoint = newUndoPoint()
    const session = database.session ?? attempts.newSession()
    const guard = stepsMax > 0 ? session.guard : undefined
    guard?.begin({ kind: 'steps', steps, valueBytesMax })
    const results = attempts.run(session, guard, [statement], budget)
    steps = guard?.stepsLeft ?? 0
    return session.connection.ranOutOfMemory ? [undoPoint.outOfMemory(session)] : results
  })
  database.dropSession()
  return results
}
