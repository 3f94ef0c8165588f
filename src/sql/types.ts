/** The interface of the SQL state machine. `threads/sql-machine.ts` implements it on top of `engine/engine.ts`. */

import type { Holder } from '../base/index.ts'
import type { RequestOutcome, RequestTag } from '../raft/dedup/index.ts'
import type { NamespaceAction } from '../wire/index.ts'
import type {
  ChangeLogLimits,
  ChangePage,
  ChangeSettings,
  RowHistoryPage,
  RowHistoryReadLimits,
} from './changes/types.ts'
import type { Draft, DraftInit } from './drafts/types.ts'
import type { SqlErrorResult } from './errors.ts'
import type { ScrubStep } from './pages/scrub.ts'
import type { EncodedPlan, RowCaller, SqlStatement, SqlValue, StoredSetting } from './portable/index.ts'
import type { ReplicaPiece, ReplicaRead } from './sync/replica-read.ts'
import type { DeviceScope } from './sync/write-run.ts'

export type { EncodedPlan, SqlParameter, SqlStatement, SqlValue } from './portable/index.ts'
export type { SqlErrorResult }

export type SqlResult =
  /**
   * The result of a write. As in SQLite, `lastInsertId` and `rowsAffected` may carry over from an earlier statement on
   * the same database.
   */
  | {
      readonly kind: 'write'
      readonly lastInsertId: number | bigint
      readonly rowsAffected: number
      /** The execution time in seconds. */
      readonly time: number
    }
  | {
      readonly kind: 'rows'
      readonly columns: readonly string[]
      /**
       * The columns' declared types, in lower case. For an expression, this is the storage class of its value in the
       * first row, or "" if there is no such value.
       */
      readonly types: readonly string[]
      readonly values: readonly (readonly SqlValue[])[]
      readonly time: number
    }
  /** A statement that ran and has neither rows nor counts, such as a comment. */
  | { readonly kind: 'empty'; readonly time: number }
  | SqlErrorResult

/**
 * The first result of a request that has a batch plan, see `batches/outcome.ts`. It is left out of the `SqlResult`
 * union, because applications switch over that union's kinds and no other request produces this one. It is cast to
 * `SqlResult` where it is created.
 */
export interface SqlBatchResult {
  readonly kind: 'batch'
  /** An `AppliedSteps` of `proto/steps.proto`. */
  readonly outcome: Uint8Array
  readonly time: number
}

export type AnySqlResult = SqlResult | SqlBatchResult

/**
 * How a request runs, as rqlite's endpoints do:
 * - `execute`: for writes; a SELECT yields no rows, RETURNING does;
 * - `query`: for reads; a write is rejected and changes nothing;
 * - `request`: each statement runs as a read or a write, as appropriate.
 */
export type SqlMode = 'execute' | 'query' | 'request'

/** A namespace's limits, as recorded in a log entry. They require the feature level {@link TENANT_LEVEL}. */
export interface SqlWriteLimits extends SpaceLimits {
  /** Whether `stepsMax` also bounds the work inside instructions, see `execution-guard.ts`. @default false */
  readonly countsWork?: boolean | undefined
  /**
   * The maximum size of a newly written value or row. Larger ones that are already stored stay usable. Needs
   * `countsWork`.
   */
  readonly valueBytesMax?: number | undefined
  /**
   * Makes the command a trial run: if it exceeds `stepsMax`, it is rolled back and not recorded for deduplication, and
   * its outcome is `forgotten`.
   */
  readonly isTrial?: boolean | undefined
  /** A rejection for lack of disk space is not recorded, because the leader will try again with a larger budget. */
  readonly isProvisional?: boolean | undefined
}

/** The leader sets these. A command or import that exceeds one is rolled back entirely. */
export interface SpaceLimits {
  /** The quota: the size to which the database's used pages may grow. 0 forbids any growth. */
  readonly databaseBytesMax?: number | undefined
  /** The same limit, for the room on the leader's disk. From feature level 7. */
  readonly diskBytesMax?: number | undefined
  /** The size of the pages that may be added or changed. The command stops as soon as it needs more. From feature level 7. */
  readonly changedBytesMax?: number | undefined
}

/** See `engine/entry-parts.ts`. */
export interface SqlParts {
  /** The number of statements of each queued request. */
  readonly counts: readonly number[]
  /** The full budget, if the command has that of a trial run. */
  readonly stepsMax?: number
}

/**
 * A replicated request. It carries every input that could otherwise differ between replicas, such as the time and
 * random seed.
 */
export interface SqlCommand extends SqlWriteLimits {
  readonly namespace: string
  readonly mode: SqlMode
  readonly statements: readonly SqlStatement[]
  /** All or nothing: the first error rolls back everything and ends the list of results. */
  readonly transaction: boolean
  /** The wall-clock time that the statements see, in milliseconds since the epoch. */
  readonly timeMs: number
  /**
   * The budget for all statements together, in SQLite VM instructions, or 0 for no limit. Exceeding it fails with
   * `execute timeout` or `query timeout`, at the same instruction on every replica.
   * @default 0
   */
  readonly stepsMax?: number
  /** Name result columns `table.column` if they come from a table. @default false */
  readonly qualifyColumns?: boolean
  /** The feature level at which the command was created, see `base/feature-levels.ts`. @default FIRST_LEVEL */
  readonly featureLevel?: number
  /** The restricted caller. @default none: everything is allowed */
  readonly caller?: RowCaller | undefined
  /** The 32-bit seed for random(), randomblob() and all other random values in the command. */
  readonly seed: number
  /**
   * The request id, mixed into the random seed. The 32-bit `seed` alone is likely to collide within 100,000 commands,
   * which would repeat `randomblob(16)` values. Needs SALT_LEVEL.
   */
  readonly salt?: string | undefined
  /** The seed with which a sync client applied this write locally, to reproduce its result. Needs OFFLINE_SYNC_LEVEL. */
  readonly deviceSeed?: DeviceSeed
  /** Set if the statements are a sync client's writes, see `sync/device-writes.ts`. Needs OFFLINE_SYNC_LEVEL. */
  readonly device?: DeviceUpload
  /** The batch plan. Set if the statements are the steps of a batch, see `batches/plan.ts`. Needs BATCH_LEVEL. */
  readonly batch?: EncodedPlan | undefined
  /** Set if the statements are several queued requests. */
  readonly parts?: SqlParts | undefined
  /** Returns internal SQL to run at the end of the transaction. Added at apply time, and never stored in the log. */
  readonly closing?: () => string
  /** The error of a request that an operator has skipped. Added at apply time. */
  readonly rejection?: string
  /** The queued requests or offline writes that an operator has skipped, counted from 1. Added at apply time. */
  readonly skippedParts?: readonly number[]
  /** The rows and columns to which a sync client's write is confined. Added at apply time, and never stored in the log. */
  readonly scope?: DeviceScope | undefined
}

interface DeviceSeed {
  /** The 16-byte seed for the keys of rows that are inserted without their INTEGER PRIMARY KEY. */
  readonly bytes: Uint8Array
  /** Whether `bytes` also replaces `seed` for all other random values. @default true */
  readonly isForAll?: boolean
}

/** The writes of one sync client. The command holds their statements, concatenated in order. */
export interface DeviceUpload {
  /** The sync client's id: 128 random bits in hex. */
  readonly id: string
  /** The caller that owns the sync client. */
  readonly owner: string
  /** The number of the last write whose outcome the client knows. */
  readonly known: number
  readonly writes: readonly {
    readonly number: number
    /** The number of the preceding write. */
    readonly after: number
    /** When the client applied the write locally, in milliseconds since the epoch. */
    readonly timeMs: number
    readonly seed: Uint8Array
    /** The number of statements in the write. */
    readonly count: number
    /** The write's `WriteEffects` as JSON. Needs WRITE_EFFECTS_LEVEL. */
    readonly effects?: string | undefined
  }[]
}

/**
 * One step of importing a file that is too large for one log entry. Chunks arrive in order, each with its `offset` in
 * the file. The `commit` step carries the last chunk.
 */
export type SqlLoad = {
  readonly mode: 'load'
  /** The error of a large request that an operator has skipped. Added at apply time. */
  readonly rejection?: string
  /** A random id chosen by the importing node: 16 bytes, one per character. */
  readonly loadId: string
  readonly namespace: string
  readonly timeMs: number
  /** The feature level at which the step was created, as in {@link SqlCommand}. */
  readonly featureLevel?: number
} & SpaceLimits &
  (
    | { readonly step: 'stage'; readonly offset: number; readonly data: Uint8Array }
    | {
        readonly step: 'commit'
        readonly offset: number
        readonly data: Uint8Array
        /**
         * What the imported bytes contain:
         * - `file`: a SQLite file, which replaces the namespace's database;
         * - `text`: SQL in UTF-8, which runs atomically;
         * - `request`: a command encoded by `encodeSqlParts`, which is applied with this step's time, seed and feature
         * level. Needs feature level 1;
         * - `branch`: the name of the database to clone, see `encodeBranch`. Needs {@link SQLITE_BUILD_LEVEL}.
         */
        readonly content: 'file' | 'text' | 'request' | 'branch'
        readonly seed: number
      }
    | { readonly step: 'abort' }
  )

export interface SqlApplyItem {
  /** Log index. */
  readonly index: number
  /**
   * The command or import step to apply. An import step returns no result or one error. After an error, nothing has
   * changed and the import cannot continue. An imported SQL script returns the result of its last statement.
   */
  readonly command: SqlCommand | SqlLoad
  /**
   * The idempotency tag, which makes a retried request apply only once. Ignored for mode `query`, which changes
   * nothing.
   */
  readonly request?: RequestTag | undefined
  /** False if no caller waits for the response. The results are then not returned. */
  readonly wantResults: boolean
}

/** Like {@link SqlApplyItem}, but with the command still encoded as in the log entry, see `encodeSqlEntry`. */
export interface SqlEntryItem extends Pick<SqlApplyItem, 'index' | 'wantResults'> {
  readonly entry: Uint8Array
  /**
   * Treat the request's `timeMs` as 0, so that this entry's timestamp does not expire outcomes stored for
   * deduplication. @default false
   */
  readonly isAgeless?: boolean
}

export interface SqlQueryOptions extends Pick<SqlCommand, 'valueBytesMax' | 'batch'> {
  /** The time that the statements see, in milliseconds since the epoch. @default the current time */
  readonly timeMs?: number
  /** Marks an internal read of the node, which bypasses the namespace's fair-share limits. */
  readonly isOwn?: boolean
  /** The random seed, as in {@link SqlCommand}. @default unpredictable */
  readonly seed?: number
  readonly transaction?: boolean
  /** Name result columns `table.column` if they come from a table. */
  readonly qualifyColumns?: boolean
  /** The restricted caller, to whom row-level security applies. */
  readonly caller?: RowCaller | undefined
  /**
   * A caller who is exempt from row-level security, but is subject to the same limits and fair-share scheduling as a
   * restricted caller.
   */
  readonly publicCaller?: RowCaller | undefined
  /**
   * The deadline, in milliseconds on the `process.hrtime` clock. Statements still running then fail with `query
   * timeout`. If it passes before the first statement starts, `query` rejects with `SQL_TIMEOUT`.
   * @default never
   */
  readonly deadlineMs?: number
  /**
   * How long statements may run, in milliseconds, excluding the time that they wait for a thread or for their consumer.
   * After that, they fail with `query timeout`. @default without limit
   */
  readonly runMs?: number | undefined
  /** Cancels the read, which then promptly rejects with `CALL_ABORTED`. @default the read runs to completion */
  readonly signal?: AbortSignal | undefined
}

export type SqlStreamOptions = Omit<SqlQueryOptions, 'timeMs' | 'seed' | 'deadlineMs' | 'signal' | 'batch'>

/** A chunk of rows from a streamed result. */
export interface SqlRows {
  readonly columns: readonly string[]
  /** The column types, as in {@link SqlResult}. */
  readonly types: readonly string[]
  readonly values: readonly (readonly SqlValue[])[]
}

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

export interface SlowSqlStatement {
  readonly kind: 'read' | 'write'
  readonly namespace: string
  /** The text without parameters. */
  readonly sql: string
  readonly tookMs: number
  /** Milliseconds since the epoch. */
  readonly timeMs: number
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

/** Engine methods that {@link SqlMachine} exposes as async methods, by forwarding them to the engine's thread. */
export interface SqlOperations {
  /**
   * Sets which changes to capture, from the log entry at `index` on. Passing undefined disables capture and drops
   * undelivered changes.
   */
  configureChanges(settings: ChangeSettings | undefined, index: number): void
  /** Drops captured changes up to and including the log entry at this index, because they were delivered. */
  trimChanges(through: number): void
  /**
   * Returns the next page of captured changes after log index `after`. The first change is included even if it exceeds
   * the limits.
   */
  changes(after: number, limits: ChangeLogLimits): ChangePage
  /** Evicts the outcomes of requests up to and including the log entry at this index. */
  forgetRequests(through: number): void
  /**
   * Retains a namespace's row changes from log index `index` on. Retention expires unless it is renewed by another
   * call. The namespace need not exist.
   */
  followRows(namespace: string, index: number, timeMs: number): void
  /** Returns the next page of retained row changes after log index `after`. The limits are approximate. */
  rowHistory(namespace: string, after: number, limits: RowHistoryReadLimits): RowHistoryPage
  /** The present version of the pages, for `wipePages`. */
  pagesVersion(): number
  /**
   * Zeroes the unused slots of the page file. Does nothing and resolves with false if a version older than `version` is
   * still in use.
   */
  wipePages(version: number): Promise<boolean>
  /** Applies a `NamespaceChange` to the databases, without running its statements. */
  changeNamespace(
    namespace: string,
    action: `${NamespaceAction}`,
    index: number,
    keepsFailures?: boolean,
  ): void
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
   * batched into calls does not change their effects. Each item's local execution time, including failures and reruns,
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
  /** The size of a database without its free pages, after the last completed call. */
  usedBytes(namespace: string): number
  /** Whether the setting is on in the newest version of the database. */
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

/** Which databases a version has changed. */
export interface PublishedSchemas {
  /** Whether all databases were replaced. */
  readonly isReset: boolean
  readonly databases: readonly {
    readonly namespace: string
    /** How the database changed. `isWhole` means that its file was replaced, and `schema` is SQLite's schema cookie. */
    readonly change: { readonly isWhole: boolean; readonly schema: number } | undefined
  }[]
  /** Database growth in bytes, for each write by a restricted caller who has a quota. */
  readonly growth?: { readonly namespace: string; readonly caller: RowCaller; readonly bytes: number }[]
  /** The size of all stored pages, including the old versions that readers and checkpoints still need. */
  readonly pageBytes?: number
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

export interface SqlBuild {
  readonly sqliteVersion: string
  readonly compileOptions: readonly string[]
}

export interface SqlStats extends SqlBuild {
  readonly namespaces: readonly { readonly name: string; readonly sizeBytes: number }[]
}

export type DryRunCommand = Omit<SqlCommand, 'mode' | 'transaction' | 'timeMs' | 'seed'>

export interface DryRunner {
  /**
   * Applies each command as a transaction to a copy of the pinned version, which is then discarded. Returns the results
   * of the last one, or of the first that fails.
   */
  dryRun(commands: readonly DryRunCommand[]): Promise<readonly SqlResult[]>
}
