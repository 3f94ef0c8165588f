/**
 * Queued requests share log entries, and so do a sync client's offline writes. Each is a part of its entry. If one of
 * them crashes the engine, an operator skips only that part (see `cluster/failed-entry`).
 */
import { FIRST_LEVEL } from '../../base/index.ts'
import { crashedIn, crashedStatementOf, errorResult, SKIPPED } from '../errors.ts'
import { ResultBudget } from '../statements/result-budget.ts'
import type { SqlCommand, SqlErrorResult, SqlResult, SqlStatement } from '../types.ts'

const EMPTY: SqlStatement = { sql: '', positional: [], named: {} }

/** The number of statements in each part. */
export function partCountsOf({ device, parts, statements }: SqlCommand): readonly number[] {
  return device?.writes.map(({ count }) => count) ?? parts?.counts ?? [statements.length]
}

/** The part, counted from 1, whose statement has thrown the error. */
export function crashedPartOf(command: SqlCommand, error: unknown): number | undefined {
  const statement = crashedStatementOf(error)
  let at = statement === undefined ? -1 : command.statements.indexOf(statement)
  if (at < 0) return undefined
  for (const [i, count] of partCountsOf(command).entries()) {
    if (at < count) return i + 1
    at -= count
  }
  return undefined
}

/**
 * Applies the queued requests that were not skipped, each as a command of its own with the full budget. A queue resends
 * requests that another one has rolled back or timed out, but this entry's queue has ended with its node.
 */
export function applyRemaining(
  { parts, skippedParts, ...command }: SqlCommand,
  apply: (request: SqlCommand) => readonly SqlResult[],
): SqlResult[] {
  const limits = { isTrial: false, stepsMax: parts?.stepsMax ?? command.stepsMax ?? 0 }
  const results: SqlResult[] = [PARTLY_SKIPPED]
  const messages = new ResultBudget(FIRST_LEVEL) // keeps what can be stored, and little more
  let from = 0
  for (const [i, count] of parts?.counts.entries() ?? []) {
    // A statement's random values depend on its position.
    const statements = command.statements.slice(0, from + count).fill(EMPTY, 0, from)
    try {
      const own = skippedParts?.includes(i + 1) ? [] : apply({ ...command, ...limits, statements })
      for (const result of own) if (result.kind === 'error') results.push(messages.keep(result))
    } catch (error) {
      throw crashedIn(statements[from], error)
    }
    from += count
  }
  return results
}

/** The first result of such a command, before the errors of its requests. It is replicated state. */
export const PARTLY_SKIPPED: SqlErrorResult = {
  ...errorResult(
    'this batch made the nodes fail, so it was applied without any request that an operator has skipped',
  ),
  details: { reason: 'refused', keptChanges: true },
}

/** Whether these are the results of an entry that an operator has skipped, or a part of it. */
export function wasSkipped([result]: readonly SqlResult[]): boolean {
  // Below feature level 6, a retry gets no details.
  if (result?.kind !== 'error' || (result.details && result.details.reason !== 'refused')) return false
  return result.message === SKIPPED || result.message === PARTLY_SKIPPED.message
}
