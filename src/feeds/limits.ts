import { DebrosError, FairSlots, SharedLimit } from '../base/index.ts'
import { PARTS_MAX } from '../sql/portable/index.ts'

export function feedLimit(max: number, what: string): SharedLimit {
  const message = `the caller or its namespace has its share of this node's ${max} ${what}; close some, or use another node`
  return new SharedLimit(max, () => new DebrosError('RPC_BUSY', message, { retryable: true }))
}

/** Limits of change feeds. Each source limits its own history. */
export const FEED_LIMITS = Object.freeze({
  /** The memory that the subscribers of one history share: its tail, and pages cached for slower ones. */
  tailEntriesMax: 10_000,
  tailBytesMax: 2 * 1024 * 1024,
  pagesMax: 4,
  /** The most that is read at a time. */
  pageEntriesMax: 1_000,
  pageBytesMax: 512 * 1024,
  /** Subscriptions per node. */
  subscribersMax: 50_000,
  /** How often a subscriber without events gets a newer cursor, so that it does not fall out of the history. */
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
  /** Different queries per node. All subscribers of a query share it. */
  queriesMax: 10_000,
  /** Feeds per node whose rules cannot filter changes. */
  rereadingMax: 1_000,
  rowsMax: 10_000,
  resultBytesMax: 4 * 1024 * 1024,
  /** The row and byte limits for a restricted caller's rows if all their changes can be filtered. */
  ownRowsMax: 100_000,
  ownRowsBytesMax: 32 * 1024 * 1024,
  /** Values of a team rule's subquery for one caller. With more, the caller's rows are read again after changes. */
  setValuesMax: 10_000,
  /** Like `setValuesMax`, for a live query, which is cheaper to run again than a large set is to maintain. */
  querySetValuesMax: 1_000,
  /**
   * The memory of one share for subquery values, for the results of live queries, and for the rows that filtered feeds
   * keep to compare.
   */
  feedMemoryBytesMax: 512 * 1024 * 1024,
  /** How long one run may take. */
  runMs: 5_000,
  /** The time limit of a run, including its wait for a thread. After a migration, all live queries run concurrently. */
  queuedMs: 60_000,
  /** A query may run without pauses while one run takes no longer than this. */
  cheapMs: 10,
  /** After a longer run, the query pauses for this many times as long. */
  restFactor: 10,
  /** The shortest pause between two runs of a query that reads virtual tables or the schema. */
  lookMs: 100,
  /** How often rows are read again if their rules depend on the time. */
  clockMs: 5_000,
  /** The most rows of a result in one event. */
  pageRowsMax: 1_000,
})

/** The memory budget for all feeds of this process. One share gets at most half. */
export const feedMemory = new FairSlots(2 * LIVE_QUERY_LIMITS.feedMemoryBytesMax)

/** Limits for offline sync. */
export const COPY_LIMITS = Object.freeze({
  copiedTablesMax: 100,
  /** Parts of each table whose digests are compared. */
  partsMax: PARTS_MAX,
  /** Local replicas that are compared concurrently. The others wait. */
  comparingMax: 2,
  /** The read-ahead buffer for all slow sync clients together. */
  aheadBytesMax: 64 * 1024 * 1024,
})
