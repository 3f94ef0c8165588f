/**
 * Feeds report changes in order and without gaps, through any node and across failovers. There are feeds of keys, rows,
 * queries and durable topics.
 */
import type { Events } from '../base/index.ts'
import type { CallOptions } from './options.ts'

/** A position in the history of the cluster. Valid on every node. Treat it as opaque. */
export type Cursor = string

export interface FollowOptions extends CallOptions {
  /** Resume after the event with this cursor. @default report only new changes */
  readonly from?: Cursor | undefined
  /**
   * Begin with the complete state, and send it again if the history since `from` is gone.
   * @default false
   */
  readonly state?: boolean | undefined
}

/** An event of a change feed or live query. */
export type FeedEvent<Item, Change> = StateEvent<Item> | LiveEvent | ChangesEvent<Change> | ResetEvent

/** The fields common to all events. */
interface FeedPoint {
  readonly cursor: Cursor
}

/** The complete state at `cursor`, in one or more events. Later changes follow. */
export interface StateEvent<Item> extends FeedPoint {
  readonly type: 'state'
  readonly items: readonly Item[]
  readonly isLast: boolean
}

/**
 * The feed has caught up and reports every acknowledged write from here on. Resent with a newer cursor while the feed
 * is idle.
 */
export interface LiveEvent extends FeedPoint {
  readonly type: 'live'
}

/** The changes of one transaction. */
export interface ChangesEvent<Change> extends FeedPoint {
  readonly type: 'changes'
  /** When the transaction was accepted, in milliseconds since the epoch. */
  readonly timeMs: number
  readonly changes: readonly Change[]
}

/**
 * Reports that changes up to `cursor` are no longer available, so the subscriber must reread all data. With the option
 * `state`, the feed resends the data itself.
 */
export interface ResetEvent extends FeedPoint {
  readonly type: 'reset'
  readonly reason: ResetReason
  readonly message: string
}

export type ResetReason =
  /** Older changes were removed to make room, or were not recorded because there were no subscribers yet. */
  | 'history-gone'
  /** All data was replaced: a file was loaded. */
  | 'data-replaced'
  /** The transaction made more changes than can be reported. */
  | 'change-too-large'

/**
 * A change feed. A slow subscriber blocks no one, and loses nothing that the history still retains.
 *
 * Reading fails with `AUTH_INVALID` if the API key expires or is revoked, and with `NODE_STOPPED` (retryable) if the
 * node stops.
 */
export interface Feed<Item, Change> extends Events<FeedEvent<Item, Change>> {}

export function stateEvent<Item>(cursor: Cursor, items: readonly Item[], isLast: boolean): StateEvent<Item> {
  return { type: 'state', cursor, items, isLast }
}

export function liveEvent(cursor: Cursor): LiveEvent {
  return { type: 'live', cursor }
}

export function changesEvent<Change>(
  cursor: Cursor,
  timeMs: number,
  changes: readonly Change[],
): ChangesEvent<Change> {
  return { type: 'changes', cursor, timeMs, changes }
}

export function resetEvent(cursor: Cursor, reason: ResetReason, message: string): ResetEvent {
  return { type: 'reset', cursor, reason, message }
}
