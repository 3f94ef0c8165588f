/** The interface of the key-value state machine. Keys and values are bytes, ordered bytewise. */

import type { RequestOutcome, RequestTag } from '../raft/dedup/index.ts'
import type { NamespaceChange } from '../wire/index.ts'
import type { KvOperation } from './operations/index.ts'

/** One reading of a proposer's monotonic clock. All times are whole milliseconds. */
export interface KvStamp {
  /** Identifies the clock: a random number for each process. */
  readonly source: number
  readonly readingMs: number
  /**
   * The index of the last stamped entry that the proposer had applied, and the proposer's clock reading right after
   * applying it. Both are 0 if there is no such entry.
   */
  readonly seenIndex: number
  readonly seenMs: number
}

/** The state of the log clock (`machine/log-clock.ts`), which is part of the replicated state. */
export interface KvClock {
  /** Log time. Starts at 0 and never goes back. */
  readonly timeMs: number
  /** The index of the last entry with a timestamp. `source` and `readingMs` are that entry's clock id and reading. */
  readonly index: number
  readonly source: number
  readonly readingMs: number
}

export interface KvEntry {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** Index of the log entry that last wrote this key. Grows with every write to it. */
  readonly revision: number
  /** The key's remaining TTL in log time, set only in listings. Undefined if the key does not expire. */
  readonly ttlMs?: number
}

/**
 * A replicated request. All operations are applied, or none if a comparison fails or the input is invalid.
 * Every comparison uses the state before the command; then the writes are made in order.
 */
export interface KvCommand {
  readonly namespace: string
  readonly operations: readonly KvOperation[]
}

export type KvResult =
  /** The command was applied. `existed[i]` says whether the key of operation i existed before the command. */
  | {
      readonly kind: 'applied'
      readonly revision: number
      readonly existed: readonly boolean[]
      /** The new values of the counters, one for each increment. Undefined if there were no increments. */
      readonly counts?: readonly number[]
    }
  /**
   * A comparison failed, and nothing was applied. `operation` is the position of the first failed comparison, and
   * `actual` is its key's current entry.
   */
  | { readonly kind: 'conflict'; readonly operation: number; readonly actual: KvEntry | undefined }
  /**
   * The command is invalid, and every replica rejects it. Either the proposer did not call `checkKvCommand`, or the
   * current state does not allow the command, as when incrementing a value that is not a counter.
   */
  | { readonly kind: 'invalid'; readonly code: string; readonly message: string }

/** The results that are returned to callers. An `invalid` result is thrown as an error instead. */
export type KvAnswer = Exclude<KvResult, { kind: 'invalid' }>

/** Starts the history of a namespace's keys, or renews its lease. See key-history.ts. */
export interface KeysFollowed {
  readonly namespace: string
  /** The lease's duration: how long the key change history is kept after this log entry, in log time. */
  readonly leaseMs: number
  readonly limits: StreamLimits
}

/** The state of a key after one log entry. */
export interface KvKeyChange {
  readonly kind: 'put' | 'delete' | 'expire'
  readonly key: Uint8Array
  /** The new value, or undefined if the key was deleted. */
  readonly value: Uint8Array | undefined
}

export interface KvApplyItem {
  /** Log index; becomes the revision of the keys it writes. */
  readonly index: number
  /** The key-value command. Undefined for other kinds of entry; unrelated entries only advance the applied index. */
  readonly command: KvCommand | undefined
  /** A command for streams, in place of `command`. Always comes with a `stamp`. */
  readonly streams?: StreamCommand
  /** Starts or renews the lease on a namespace's key change history. Set instead of `command` or `streams`. */
  readonly followed?: KeysFollowed
  /** A change to a namespace. Always comes with a `stamp`. Deleting a namespace starts a purge, see purge.ts. */
  readonly change?: NamespaceChange
  /** The error to record for `request`, in place of a command that an operator has skipped. */
  readonly rejection?: string
  /** When the entry was proposed, in milliseconds since the epoch, for readers of streams. @default 0 */
  readonly timeMs?: number
  /** Identifies the request for deduplication: of several entries with the same request, only the first is applied. */
  readonly request?: RequestTag | undefined
  /**
   * The proposer's clock reading, which advances log time. Every command that sets a TTL has a stamp. An item with a
   * stamp but no command deletes a bounded number of expired keys.
   */
  readonly stamp?: KvStamp | undefined
  /** Outcomes of requests up to this index are evicted. @default none */
  readonly forgetThrough?: number
}

export interface KvListOptions {
  readonly prefix?: Uint8Array
  /** The maximum number of entries per page, from 1 to 10,000. @default 100 */
  readonly limit?: number
  /** The `cursor` of the previous page. */
  readonly cursor?: Uint8Array
  /** Omit values. @default false */
  readonly keysOnly?: boolean
}

export interface KvPage {
  readonly entries: readonly KvEntry[]
  /** The cursor for requesting the next page. Undefined on the last page. */
  readonly cursor: Uint8Array | undefined
}

/**
 * Namespaced keys in LevelDB. The applied index and the request outcomes are written in the same atomic batch as the
 * data, so a restart replays exactly what is missing. Writes are not fsynced: the Raft log is the durable copy.
 *
 * After an OS crash, or a process crash during a restore, the state machine continues from its last checkpoint. Without
 * a checkpoint, it starts empty, at applied index 0. So before applying anything, the caller must restore the Raft
 * snapshot if the applied index is below the snapshot's index, and must not restore it if the applied index is higher.
 */
export interface KvMachine {
  start(): Promise<void>
  stop(): Promise<void>
  /** The last index whose effects are stored. Items at or below it are skipped by `apply`. */
  readonly appliedIndex: number
  /**
   * Applies the items, and returns the result of each. A retried request gets the result of its first attempt. The
   * result is undefined for an item without a command, and for an already applied item whose outcome has been evicted.
   */
  apply(items: readonly KvApplyItem[]): Promise<readonly (RequestOutcome<KvResult> | undefined)[]>
  get(namespace: string, key: Uint8Array): Promise<KvEntry | undefined>
  exists(namespace: string, key: Uint8Array): Promise<boolean>
  list(namespace: string, options?: KvListOptions): Promise<KvPage>
  /** Whether the outcome of this request is recorded. */
  hasApplied(requestId: string): boolean
  /** Whether any non-reserved namespace has keys. */
  hasKeys(): Promise<boolean>
  /**
   * The sizes of the non-empty namespaces. The returned map is kept up to date until the next `restore`. The first call
   * may have to read the whole database. `maySave` allows persisting the sizes. Versions from before feature level 5
   * would leave them stale, so set it only if no such version will open the database again.
   */
  sizes(maySave: boolean): Promise<ReadonlyMap<string, KvSizes>>
  /** Log time. Undefined until the first key has had a TTL. */
  readonly clock: KvClock | undefined
  /** No key expires before this log time. Undefined if none will. */
  readonly nextExpiryMs: number | undefined
  /**
   * Calls `wake` once, after the next change to the key; spurious wakeups are possible. Returns a function that stops
   * watching.
   */
  watch(namespace: string, key: Uint8Array, wake: () => void): () => void
  readonly streams: KvStreams
  /** Every key with the prefix, from one snapshot, in bytewise order. Must be released. */
  view(namespace: string, prefix: Uint8Array): Promise<KvView>
  /** A consistent view at `appliedIndex`. It can be read while later calls run. */
  snapshot(): Promise<KvSnapshot>
  /**
   * Replaces the whole state with a snapshot, whose chunk boundaries do not matter. Sets `appliedIndex`, which must not
   * decrease. Reads see the previous state until the call resolves. If a restart interrupts the restore, the state
   * machine continues from its last checkpoint, or starts empty.
   */
  restore(chunks: AsyncIterable<Uint8Array>, appliedIndex: number): Promise<void>
  /**
   * Makes the current state durable, and resolves with its applied index once it is on disk. Like `snapshot`, call this
   * between changes; later calls need not wait for it. After an OS crash or corruption, the state machine continues
   * from the last checkpoint. The cost depends only on what has changed since the previous checkpoint. On failure, such
   * as a full disk, rejects with `KV_CHECKPOINT_FAILED` and keeps the previous checkpoint. An in-memory store's
   * checkpoint does not outlive the process.
   */
  checkpoint(): Promise<number>
  /**
   * Rewrites the database's files without deleted keys and old values, while later calls run. Checkpoints are not
   * rewritten.
   */
  rewrite?(signal: AbortSignal): Promise<void>
  /**
   * Takes a step to free disk space. Does nothing and returns false while a reader is in its way that began before
   * `sinceMs`, a time of `performance.now()`.
   */
  freeSpace?(step: FreeSpaceStep, sinceMs: number): Promise<boolean>
  /** Hashes the whole database at a throttled pace, without blocking later calls. */
  digest(): Promise<KvDigest>
}

/**
 * - `compact` rewrites the files without what was deleted. For a reader from before the deletion, it would copy the
 *   deleted values, which takes more space, into files that later compactions skip.
 * - `sweep` deletes the files that a compaction has replaced. LevelDB keeps them for a scan from before its end, and
 *   does not look at them again when that scan closes.
 */
export type FreeSpaceStep = 'compact' | 'sweep'

/** The size of a namespace's keys and durable topics, in bytes. See machine/sizes.ts. */
export interface KvSizes {
  readonly keys: number
  readonly topics: number
}

export interface KvView {
  /** The view includes every key change up to this index. Later entries may have been applied, but changed no keys. */
  readonly appliedIndex: number
  readonly pages: AsyncIterable<readonly KvEntry[]>
  /** Releases the view's snapshot. Idempotent. */
  release(): void
}

export interface KvDigest {
  /** The applied index when `digest` was called. */
  readonly index: number
  /**
   * The hex SHA-256 of the state at `index`, serialized as in a snapshot: keys, values, revisions and request outcomes.
   * It is equal on all replicas that have applied the same log up to `index`. Entries without a command do not change
   * it.
   */
  readonly digest: string
}

export interface KvSnapshot {
  /**
   * The index of the state. Store it with the chunks, and pass it to `restore`. After a restart, it may be
   * higher than the index of other state machines that are still replaying the log.
   */
  readonly appliedIndex: number
  chunks(): AsyncIterable<Uint8Array>
  /** Yields the snapshot's user data, for a backup. */
  contents(): AsyncIterable<readonly KvContent[]>
  release(): void
}

export type KvContent =
  | {
      readonly kind: 'key'
      readonly namespace: string
      readonly key: Uint8Array
      readonly value: Uint8Array
      /** The key's remaining TTL, at least a millisecond. Undefined if the key does not expire. */
      readonly ttlMs: number | undefined
    }
  | ({ readonly kind: 'stream'; readonly stream: StreamName } & Pick<
      StreamPage,
      'limits' | 'since' | 'first'
    >)
  /** A record of a stream. Records come after their `stream` item, oldest first. */
  | {
      readonly kind: 'record'
      readonly stream: StreamName
      readonly timeMs: number
      readonly data: Uint8Array
    }

/** A source for rebuilding the state: a snapshot, if there is one, and the log after it. */
export interface KvOrigin {
  readonly snapshot: { readonly appliedIndex: number; readonly chunks: AsyncIterable<Uint8Array> } | undefined
  /**
   * Without a snapshot, the rebuild starts from the state machine's checkpoint. This is the index that the checkpoint
   * must cover; `items` begin after it.
   * @default 0
   */
  readonly since?: number
  /** The commands up to `index`, in log order. The snapshot may already contain some of them. */
  items(index: number): Iterable<KvApplyItem>
  /** The highest log index that this source can rebuild to. */
  readonly through: number
  /**
   * Returns the highest index, up to the given one, for which `items` can supply commands. It is lower only while the
   * node is replaying its log, and that replay will pass the remaining commands to `apply`.
   * @default all commands are available
   */
  readonly knownThrough?: (index: number) => number
  /** Releases the source. Call this once, when the rebuild has ended. */
  release(): Promise<void>
}

/**
 * A stream is a named sequence of records in a namespace. It grows at its end and is trimmed at its beginning, in the
 * same way on all replicas.
 */
export interface StreamName {
  readonly namespace: string
  /**
   * The stream's name: any string of up to 64 KiB. By convention, it starts with the kind of stream, followed by an
   * identifier such as a topic's name.
   */
  readonly name: string
}

export interface StreamLimits {
  /** At least this many records are kept, as far as the other limits allow. */
  readonly count: number
  /** The maximum age of records, in log time. @default as old as the other limits allow */
  readonly ageMs?: number | undefined
  /**
   * The maximum total size of the records. Records are trimmed in groups, and this limit never removes the newest
   * group.
   */
  readonly bytes: number
}

export interface StreamRecord {
  /** The index of the log entry that added the record. One entry may add several records. */
  readonly index: number
  /** The record's sequence number in the stream. */
  readonly offset: number
  /** When the entry was proposed, in milliseconds since the epoch. */
  readonly timeMs: number
  readonly data: Uint8Array
}

export interface StreamCommand {
  readonly namespace: string
  readonly operations: readonly StreamOperation[]
}

export type StreamOperation =
  /** Creates a stream, or changes its limits. Without limits, deletes it with all its records. */
  | { readonly kind: 'keep'; readonly stream: string; readonly limits: StreamLimits | undefined }
  | {
      readonly kind: 'append'
      readonly stream: string
      readonly data: Uint8Array
      /**
       * The limits with which to create the stream if it does not exist. @default a missing stream fails the whole
       * command
       */
      readonly orKeep?: StreamLimits
    }

export interface StreamPosition {
  /** A log index. The position is just after the last record that was added at or before this index. */
  readonly index: number
  /** Narrows the position to within the log entry at `index`: just after the record with this offset. */
  readonly offset?: number | undefined
}

export interface StreamQuery {
  /** Read the records after this position. */
  readonly after?: StreamPosition | undefined
  /**
   * Read the last records before this offset, as an alternative to `after`. @default with neither, read from the oldest
   * record
   */
  readonly before?: number | undefined
  /** The most records to return, at least 1. A page may exceed it, to keep the records of one log entry together. */
  readonly limit: number
  /** A page ends early once its data has this many bytes. */
  readonly bytesMax: number
}

export interface StreamPage {
  /** The page's records, oldest first. */
  readonly records: readonly StreamRecord[]
  /** The offset of the oldest existing record, and that of the next one to be added. */
  readonly first: number
  readonly next: number
  /** The stream retains every record that was added after this log index. */
  readonly since: number
  /** For a query with `after`: true if no record is missing between that position and the page's first record. */
  readonly isComplete: boolean
  /** For a query with `after`: the last log index that this page covers. */
  readonly through: number
  readonly limits: StreamLimits
}

export interface KvStreams {
  /** Whether the stream exists. */
  has(stream: StreamName): boolean
  /** Whether the namespace has a stream of this kind: the start of its name, up to and including the first colon. */
  hasAny(namespace: string, kind: string): boolean
  /** The names of a namespace's streams, in no order. */
  names(namespace: string): readonly string[]
  /** The number of streams in all namespaces. Filtering by a name prefix scans all of them. */
  size(prefix?: string): number
  /** Reads a page of a stream. Resolves with undefined if the stream does not exist. */
  read(stream: StreamName, query: StreamQuery): Promise<StreamPage | undefined>
  /**
   * Calls `wake` once, after the next change to the stream; spurious wakeups are possible. Returns a function that
   * stops watching.
   */
  watch(stream: StreamName, wake: () => void): () => void
}
