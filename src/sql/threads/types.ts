/** The interface of the SQL state machine. `sql-machine.ts` implements it on top of `engine/engine.ts`. */
import type { Holder } from '../../base/index.ts'
import type { RequestOutcome } from '../../raft/dedup/index.ts'
import type { TipPool } from '../drafts/tip.ts'
import type { Draft, DraftInit, DryRunner } from '../drafts/types.ts'
import type { SqlOperations } from '../engine/operations.ts'
import type { ScrubStep } from '../pages/scrub.ts'
import type { RowCaller, StoredSetting } from '../portable/index.ts'
import type { ReplicaPiece, ReplicaRead } from '../sync/replica-read.ts'
import type {
  PublishedSchemas,
  SlowSqlStatement,
  SqlApplyItem,
  SqlEntryItem,
  SqlQueryOptions,
  SqlResult,
  SqlRows,
  SqlStatement,
  SqlStats,
  SqlStreamOptions,
} from '../types.ts'

/** A slow read that is still running. */
export interface RunningRead {
  readonly id: number
  readonly namespace: string
  readonly sql: string
  readonly ranForMs: number
}

/** The log entry that the SQL thread is applying. */
export interface ApplyingEntry extends Omit<RunningRead, 'id'> {
  readonly index: number
  /** The caller, if restricted. The log does not identify other callers. */
  readonly caller?: string
}

export interface SqlActivity {
  readonly running: readonly RunningRead[]
  /** Cancels a running read, which then rejects with `CALL_ABORTED`. Returns false if it has already finished. */
  end(id: number): boolean
  /** The slow statement log. The machine records reads, and the proposer records writes. */
  readonly slow: {
    readonly all: readonly SlowSqlStatement[]
    note(
      kind: SlowSqlStatement['kind'],
      request: { readonly namespace: string; readonly statements: readonly SqlStatement[] },
      tookMs: number,
    ): void
  }
}

/** A handle that lets another thread read the databases directly, see `SqlMachine.share`. */
export interface SqlShare {
  /** The `BudgetedReaderInit` for the reading thread. */
  readonly init: unknown
  /**
   * Waits until the databases can be read, then resolves with a function. The function returns a `VersionUpdate` for
   * the state after the last completed `apply`, which must be sent to the thread immediately. Rejects like `query`.
   */
  next(): Promise<() => unknown>
  /** Whether the thread holds otherwise unused memory, which it releases when it gets the next version. */
  readonly isStale: boolean
  /**
   * Makes the thread request a version update before its next read. This also happens whenever a new version is
   * published.
   */
  expire(): void
  /** Call this when the thread has ended. */
  close(): void
}

export type Promised<Methods> = {
  [Name in keyof Methods]: Methods[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never
}

/**
 * SQLite databases, one per namespace. One worker thread writes; calls run there in the order made. Other
 * threads read (`query`, `classify`, `parse`), and see the state after the last completed call, or a later one,
 * so reads and writes do not wait for each other. Every rejection of `apply` is fatal for the replica
 * (`SQL_ENGINE_FAILED`); an error of a statement is a result.
 */
export interface SqlMachine extends Promised<SqlOperations> {
  /** Called when the databases turn out to be corrupt, or are gone, even if no call is in progress. */
  onFailed?: ((error: Error) => void) | undefined
  /** Returns the fair share that a read counts against. @default all reads count as internal to the node */
  holderOf?: ((namespace: string, caller: RowCaller | undefined) => Holder | undefined) | undefined
  start(): Promise<void>
  stop(): Promise<void>
  /**
   * Applies log entries, and returns one outcome per item. A retried request has no effect: it returns the index and
   * results of the first attempt, with statement times of 0. Results are empty if `wantResults` is false. How items are
   * grouped into calls does not change their effects. Each item's local execution time, including failures and reruns,
   * is appended to `timesMs`.
   */
  apply(
    items: readonly (SqlApplyItem | SqlEntryItem)[],
    timesMs?: number[],
  ): Promise<readonly RequestOutcome<readonly SqlResult[]>[]>
  /**
   * Reads the state after the last completed `apply`, or a later state. The namespace need not exist yet. All
   * statements see the same state. With the `transaction` option, statements may not begin or end a transaction
   * themselves.
   */
  query(
    namespace: string,
    statements: readonly SqlStatement[],
    options?: SqlQueryOptions,
  ): Promise<readonly SqlResult[]>
  /**
   * Streams any number of rows from a read, with backpressure, in at least one chunk. All rows come from one version of
   * the database, which stays pinned meanwhile. To cancel, end the iteration. Rejects like `query`, with `SQL_FAILED`
   * if the statement fails, and with `SQL_BUSY` if there are too many streams.
   */
  stream(
    namespace: string,
    statement: SqlStatement,
    options?: SqlStreamOptions & Pick<SqlQueryOptions, 'signal'>,
  ): AsyncIterable<SqlRows>
  /**
   * Reads tables for a local replica, at one version of the database. Ends and rejects like {@link stream}, and with
   * `FEED_FILTER_INVALID` if a table cannot be copied.
   */
  readForReplica(
    namespace: string,
    read: ReplicaRead,
    options?: Pick<SqlQueryOptions, 'signal'>,
  ): AsyncIterable<ReplicaPiece>
  /**
   * Opens an interactive transaction, pinned to the state after the last completed `apply`. Needs BATCH_LEVEL. Rejects
   * with the same errors as the methods of `Draft`.
   */
  draft(namespace: string, init: DraftInit): Promise<Draft & DryRunner>
  /** Undefined unless the machine runs, with `readsInline`. */
  readonly tips?: TipPool | undefined
  /** The size of a database without its free pages, after the last completed call. */
  usedBytes(namespace: string): number
  /** Whether the setting is on for the next write to the database. */
  hasSetting(namespace: string, name: StoredSetting): boolean
  /** The PRAGMAs that libSQL clients have left in effect, after the last completed call. */
  readonly pragmaMarks: { of(client: string | undefined): readonly { readonly setting: string }[] }
  /** Whether there are threads for reads. The first read starts one. */
  readonly hasReaders: boolean
  /** Lets another thread of this process read the databases directly, with a `BudgetedReader`. */
  share(): SqlShare
  readonly activity: SqlActivity
  readonly applying?: ApplyingEntry | undefined
  /** For each namespace, how many requests have failed with SQLITE_INTERNAL since the start. */
  readonly internalErrors?: ReadonlyMap<string, number>
  /** Returns statistics as of the last completed call, without waiting for the writer thread. */
  stats(): Promise<SqlStats>
  /**
   * Returns whether each statement is read-only. A statement that cannot be prepared counts as a write, unless it is
   * EXPLAIN or would be rejected anyway. All DDL counts as a write, because `IF EXISTS` may evaluate differently when
   * it is applied.
   */
  classify(namespace: string, statements: readonly SqlStatement[]): Promise<readonly boolean[]>
  /**
   * Returns the syntax error of each statement, or undefined. Runs nothing, and does not check whether tables
   * exist.
   */
  parse(namespace: string, statements: readonly SqlStatement[]): Promise<readonly (string | undefined)[]>
  /**
   * Sets the feature level for subsequent calls, which selects the SQLite build. A machine starts at level 0.
   * `foreignKeys` sets foreign key enforcement, and defaults to the value that the machine was created with.
   */
  useFeatureLevel(featureLevel: number, foreignKeys?: boolean): Promise<void>
  /** The level last passed to {@link useFeatureLevel}. */
  readonly featureLevel: number
  /** Like `query`. `index` is the last SQL log entry that the results reflect. */
  queryAt(
    namespace: string,
    statements: readonly SqlStatement[],
    options?: SqlQueryOptions,
  ): Promise<{ readonly index: number; readonly results: readonly SqlResult[] }>
  /**
   * A copy of the state (all databases and the request deduplication table) after the previous calls. It can be read
   * while later calls run.
   */
  snapshot(): Promise<SqlSnapshot>
  /** The directory that holds the databases. Undefined if they are only in memory. */
  readonly directory?: string | undefined
  /** Whether the databases are on disk, so that there can be a {@link checkpoint}. */
  readonly hasCheckpoints: boolean
  /**
   * The total size of pages that are retained only for recent checkpoints, or were written since the last checkpoint.
   * @default 0
   */
  readonly staleBytes?: number
  /**
   * Like `snapshot`, but holds only the pages' locations on disk. So it is small, only this node can restore it, and
   * restoring takes no longer for larger databases. Chunks are yielded once the pages are durable. If flushing fails,
   * the iteration throws a disk-full error or `SQL_ENGINE_FAILED`.
   */
  checkpoint(): Promise<SqlCheckpoint>
  /**
   * A copy of one database after the previous calls. It can be read while later calls run. It is a SQLite
   * file in rollback-journal mode, with at least one page, and zeros in its free pages.
   */
  snapshotDatabase(namespace: string): Promise<SqlSnapshot>
  /**
   * Computes a SHA-256 digest, in hex, of the state after the previous calls. Replicas have equal digests if and only
   * if they would write equal snapshots, although this is not the snapshot's own hash (see `digestSteps`). It does not
   * block later calls, and rehashes only the blocks written since an earlier digest. Rejects with `SQL_BUSY` if too
   * many digests are being computed.
   */
  digest(): Promise<string>
  /** Checks the next 256 KiB of the databases on disk against their checksums and the hashes that digests use. */
  scrub?(): Promise<ScrubStep>
  /** Replaces the state with that of a snapshot, read from its `chunks`. */
  restore(chunks: AsyncIterable<Uint8Array>): Promise<void>
  /** Called with each new version of the databases, as soon as reads use it. */
  onPublished?: (publication: PublishedSchemas) => void
}

export interface SqlSnapshot {
  chunks(): AsyncIterable<Uint8Array>
  release(): void
}

export interface SqlCheckpoint extends SqlSnapshot {
  /** How many bytes of pages were written. */
  readonly writtenBytes: number
  /**
   * Call this once the checkpoint's chunks are durable. Its pages are then preserved until two more checkpoints have
   * been taken.
   */
  saved(): void
}
