/**
 * Sources of changes, such as the keys of a namespace. A source never pushes anything, it only answers questions about
 * its history. So a slow subscriber costs nothing, and misses nothing as long as the history reaches back far enough.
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
  /** Set if changes cannot describe what the entry did. Subscribers then have to read everything again. */
  readonly reset?: { readonly reason: ResetReason; readonly message: string }
}

export interface FeedPage<Change> {
  /** In log order, and all after the requested index. */
  readonly entries: readonly FeedEntry<Change>[]
  /** The last log index that this page covers. Never below the requested index. */
  readonly through: number
  /** The history is complete after this index. If that is above the requested index, changes are missing. */
  readonly completeSince: number
}

export interface FeedSource<Change> {
  /** Returns about as much as the limits allow, and at least one entry if there is any. */
  read(after: number, limits: FeedReadLimits): Promise<FeedPage<Change>>
}

export interface FeedReadLimits {
  readonly entriesMax: number
  readonly bytesMax: number
}

/** Everything that exists at one index. */
export interface FeedState<Item> {
  readonly index: number
  /** The items, page by page. Can be iterated only once. */
  readonly pages: AsyncIterable<readonly Item[]>
  /** Called at the end, even if not everything was read. */
  readonly release?: () => void
}
