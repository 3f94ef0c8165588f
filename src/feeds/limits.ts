import { DebrosError, SharedLimit } from '../base/index.ts'
import { PARTS_MAX } from '../sql/portable/index.ts'

export function feedLimit(max: number, what: string): SharedLimit {
  const message = `the caller or its namespace has its share of this node's ${max} ${what}; close some, or use another node`
  return new SharedLimit(max, () => new DebrosError('RPC_BUSY', message, { retryable: true }))
}

/** Limits of change feeds. Each source limits its own history. */
export const FEED_LIMITS = Object.freeze({
  /**
   * Limits on the cache that one history's subscribers share: the newest entries (the tail), and older pages for
   * lagging subscribers.
   */
  tailEntriesMax: 10_000,
  tailBytesMax: 2 * 1024 * 1024,
  pagesMax: 4,
  /** The size limits of one page read from a history. */
  pageEntriesMax: 1_000,
  pageBytesMax: 512 * 1024,
  /** The memory of a state that is being sent: two pages, and the copies of one. */
  stateBytes: 4 * 1024 * 1024,
  /** How long an unread state may keep deleted keys on disk. */
  statePauseMs: 60_000,
  /** Subscriptions per node. */
  subscribersMax: 50_000,
  /** How often an idle subscriber gets a fresh cursor, so that its position stays within the retained history. */
  cursorIntervalMs: 30_000,
})

/** Retention of a namespace's key history. All nodes use the leader's values. */
export const KEY_HISTORY = Object.freeze({
  historyCount: 100_000,
  historyBytes: 64 * 1024 * 1024,
  historyAgeMs: 24 * 3_600_000,
  /** How long the history is kept after the last lease renewal. */
  leaseMs: 3_600_000,
  /** How often a node with subscribers renews the lease. */
  renewMs: 1_200_000,
})

/** Limits for live queries, and for the rows of restricted callers. */
export const LIVE_QUERY_LIMITS = Object.freeze({
  /** Distinct live queries per node. A query counts once, however many subscribers it has. */
  queriesMax: 10_000,
  /**
   * The most feeds per node that reread their tables after each change. A feed must do so if its row-level security
   * rules cannot be evaluated on change events alone.
   */
  rereadingMax: 1_000,
  rowsMax: 10_000,
  resultBytesMax: 4 * 1024 * 1024,
  /** The row and byte limits for a restricted caller's feed when all its rules can be evaluated on change events. */
  ownRowsMax: 100_000,
  ownRowsBytesMax: 32 * 1024 * 1024,
  /**
   * The most values that a rule's subquery (such as a caller's team ids) may return. Above this, the feed rereads the
   * caller's rows after changes instead of filtering the changes.
   */
  setValuesMax: 10_000,
  /**
   * Like `setValuesMax`, but for a live query. It is lower, because rerunning the query is cheaper than maintaining a
   * large set.
   */
  querySetValuesMax: 1_000,
  /** The execution time limit for one run of a query. */
  runMs: 5_000,
  /**
   * The time limit for one run of a query, including its wait for a thread. It is generous, because a schema migration
   * makes all live queries rerun at the same time.
   */
  queuedMs: 60_000,
  /** A query is not throttled as long as a run takes no longer than this. */
  cheapMs: 10,
  /** After a run longer than `cheapMs`, the query pauses for the run's duration times this factor. */
  restFactor: 10,
  /** The shortest pause between two runs of a query that reads virtual tables or the schema. */
  lookMs: 100,
  /** How often rows are read again if their rules depend on the time. */
  clockMs: 5_000,
  /** The most rows of a result in one event. */
  pageRowsMax: 1_000,
})

/** The memory of rows that are kept with a text of each, for comparing. Texts may take two bytes a character, as may values. */
export function comparedRowsBytes(characters: number, rows: number, columns: number): number {
  return 4 * characters + rows * (240 + 80 * columns)
}

/** Limits for offline sync. */
export const REPLICA_LIMITS = Object.freeze({
  syncedTablesMax: 100,
  /** The most partitions into which a table is split for comparing digests. */
  partsMax: PARTS_MAX,
  /** The most local replicas whose digests are compared concurrently. The others wait. */
  comparingMax: 2,
})
