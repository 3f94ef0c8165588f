/**
 * Presents a live query as a series of complete results. `debros/drizzle` and `debros/react` share this module, so
 * neither imports the other.
 */
import {
  applyLiveChange,
  type Feed,
  type LiveChange,
  type QueryResult,
  type RowValues,
  type StatementInput,
} from '../api/index.ts'
import { DebrosError } from '../base/index.ts'
import type { SqlStatement } from '../sql/index.ts'

type RowFeed = Feed<RowValues, LiveChange>

/** `client.database()`, `node.database` or a local replica. */
export interface LiveSource {
  query(statement: StatementInput): Promise<QueryResult>
  live(statement: StatementInput): RowFeed | Promise<RowFeed>
}

export interface LivePlan {
  readonly source: LiveSource
  readonly statement: SqlStatement
  /** Distinguishes queries that have the same SQL, but map its rows to differently shaped objects. */
  readonly shape?: unknown
  readonly map?: (rows: readonly RowValues[]) => Promise<unknown[]>
}

/** A select or relational query of `debros/drizzle`. */
export type DrizzleSelect<Result> = { toSQL(): unknown; execute(): Promise<Result> }

/** The row type of a Drizzle result, which is an array of rows or, for `findFirst`, a single row. */
export type DrizzleRow<Result> = Result extends readonly (infer Row)[] ? Row : NonNullable<Result>

export function livePlanOf(query: object): LivePlan {
  const prepared = (query as { prepare?(): { livePlan?(): LivePlan | undefined } }).prepare?.()
  const plan = prepared?.livePlan?.()
  if (plan !== undefined) return plan
  const message =
    'a live query is a select, findMany or findFirst of debros/drizzle, not awaited and not in a transaction'
  throw new DebrosError('REQUEST_INVALID', message)
}

/** Yields only complete results, and ends when the signal aborts or the client closes the feed. */
export async function* liveResults(plan: LivePlan, signal?: AbortSignal): AsyncGenerator<unknown[]> {
  const feed = await plan.source.live(plan.statement)
  const close = (): void => void feed.close()
  signal?.addEventListener('abort', close)
  try {
    if (signal?.aborted) return
    let rows: RowValues[] = []
    let parts: (readonly RowValues[])[] = []
    for await (const event of feed) {
      if (event.type === 'reset') parts = []
      if (event.type === 'state') parts.push(event.items)
      if (event.type === 'state' && event.isLast) rows = parts.splice(0).flat()
      else if (event.type !== 'changes' || event.changes.every(({ kind }) => kind === 'throttled')) continue
      else for (const change of event.changes) applyLiveChange(rows, change)
      yield (await plan.map?.(rows)) ?? [...rows]
    }
  } finally {
    signal?.removeEventListener('abort', close)
    await feed.close()
  }
}
