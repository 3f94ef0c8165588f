/**
 * Sources of changes, such as the keys of a namespace. Sources are pull-based: subscribers read from a retained
 * history. So a slow subscriber needs no buffering, and misses nothing as long as it stays within the retention.
 */
import type { ResetReason } from '../../api/index.ts'

/** The changes of one log entry. */
export interface FeedEntry<Change> {
  readonly index: number
  /** When the entry was proposed, in milliseconds since the epoch. */
  readonly timeMs: number
  readonly changes: readonly Change[]
  /** The approximate size of the changes in memory. */
  readonly sizeBytes: number
  /** Set if the entry's effect cannot be expressed as a list of changes. Subscribers must then reload their state. */
  readonly reset?: { readonly reason: ResetReason; readonly message: string }
}

export interface FeedPage<Change> {
  /** The entries after the requested index, in log order. */
  readonly entries: readonly FeedEntry<Change>[]
  /** The last log index that this page covers. Never below the requested index. */
  readonly through: number
  /** The log index after which the history has every change. If it exceeds the requested index, there is a gap. */
  readonly completeSince: number
}

export interface FeedSource<Change> {
  /**
   * Reads a page of entries after log index `after`. The limits are approximate: the page has at least one entry if any
   * exists.
   */
  read(after: number, limits: FeedReadLimits): Promise<FeedPage<Change>>
}

export interface FeedReadLimits {
  readonly entriesMax: number
  readonly bytesMax: number
}

/** A feed's initial state: a snapshot of all its items at one log index. */
export interface FeedState<Item> {
  readonly index: number
  /** The items, page by page. Can be iterated only once. */
  readonly pages: AsyncIterable<readonly Item[]>
  /** The memory of the items, if they are all read at once. */
  readonly heldBytes?: number
  /** Releases the snapshot. Called even if not all pages were read. */
  readonly release?: () => void
}
