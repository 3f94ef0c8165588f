/** The live queries of this node. Each runs once for all its subscribers. */
import { type StatementInput, toStatement } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { inspect } from '../../cluster/index.ts'
import { inspectCallerRequest, isQuery, type RowEvents, rowEvents, type SqlMachine } from '../../sql/index.ts'
import { checkParameters } from '../../sql/portable/index.ts'
import { type Position, parseCursor } from '../core/cursor.ts'
import { feedLimit, LIVE_QUERY_LIMITS } from '../limits.ts'
import { LiveFeed, type LiveFeedInit, LiveQuery, type LiveQueryInit } from './live-query.ts'

const { queriesMax } = LIVE_QUERY_LIMITS
/**
 * How much history to scan to prove that a query's result is unchanged since a subscriber's cursor. Beyond this limit,
 * all rows are resent.
 */
const SEARCH = { entriesMax: 1_000, bytesMax: 512 * 1024 }

interface LiveQueriesComponents {
  readonly sql: Pick<SqlMachine, 'queryAt' | 'rowHistory'>
  /** The name that identifies this cluster's log in cursors. */
  readonly log: string
  /** Returns this node's applied index. */
  readonly applied: () => number
}

/**
 * A subscription to a live query. If several subscribers share a query, it counts only against the quota of the first
 * subscriber's `holder`.
 */
interface LiveSubscription extends Omit<LiveQueryInit, 'statement'> {
  readonly statement: StatementInput
  readonly since: number
  readonly from: string | undefined
}

export class LiveQueries {
  readonly #components: LiveQueriesComponents
  readonly #queries = new Map<string, LiveQuery>()
  readonly #limit = feedLimit(queriesMax, 'different live queries')

  constructor(components: LiveQueriesComponents) {
    this.#components = components
  }

  /** Subscribes to a live query. Rejects with `FEED_CURSOR_INVALID`, `FEED_QUERY_FAILED`, `RPC_BUSY`, or as a read does. */
  async subscribe(init: LiveSubscription): Promise<LiveFeed> {
    const { namespace, caller, publicCaller, since, check } = init
    const from = init.from === undefined ? undefined : parseCursor(init.from)
    const statement = toStatement(init.statement)
    checkParameters([statement])
    inspect([statement])
    if (!isQuery(statement.sql)) {
      throw new DebrosError('FEED_QUERY_FAILED', 'a live query must be a single SELECT')
    }
    const refusal = caller && inspectCallerRequest([statement]).refusal
    if (refusal !== undefined) throw new DebrosError('FEED_QUERY_FAILED', refusal)
    const key = JSON.stringify([namespace, statement, caller, !publicCaller], (_, value: unknown) =>
      typeof value === 'bigint' ? [`${value}`] : value instanceof Uint8Array ? [[...value]] : value,
    )
    let query = this.#queries.get(key)
    if (query === undefined) {
      const release = this.#limit.take(init.holder)
      const created: LiveQuery = new LiveQuery(
        {
          ...this.#components,
          onEnded: () => {
            release()
            if (this.#queries.get(key) === created) this.#queries.delete(key)
          },
        },
        { ...init, statement },
      )
      query = created
      this.#queries.set(key, created)
    }
    const opened = query
    return await opened.keepOpenFor(async () => {
      await opened.started
      await opened.reach(since)
      const has = from === undefined ? 'nothing' : await this.#knownWith(from, opened, { namespace, caller })
      return new LiveFeed(opened, { has, log: this.#components.log, check, holder: init.holder })
    })
  }

  async #knownWith(
    { index, log, isPartial }: Position,
    query: LiveQuery,
    { namespace, caller }: Pick<LiveSubscription, 'namespace' | 'caller'>,
  ): Promise<LiveFeedInit['has']> {
    const isOther = log !== undefined && log !== this.#components.log
    if (isOther || index > query.result.index) return 'other data'
    // A restricted caller's claims may have changed since the cursor was issued, so it may have seen different rows.
    const isSame = caller === undefined && !isPartial && (await this.#isUnchanged(query, namespace, index))
    return isSame ? 'this' : 'another one'
  }

  /** Whether the result is certainly the same as at `index`, which comes from a cursor. */
  async #isUnchanged(query: LiveQuery, namespace: string, index: number): Promise<boolean> {
    if (index >= query.unchangedSince) return true
    if (query.canChangeSilently) return false
    const { completeSince, entries, hasMore } = await this.#components.sql.rowHistory(
      namespace,
      index,
      SEARCH,
    )
    if (completeSince === undefined || completeSince > index || hasMore) return false
    return !entries.some(({ changes }) => query.touches(feedEntry(rowEvents(changes))))
  }
}

function feedEntry({ events, reset }: RowEvents): Parameters<LiveQuery['touches']>[0] {
  return { changes: events, ...(reset && { reset }) }
}
