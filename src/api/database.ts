/** The replicated SQL database, as servers offer it to clients. */
import type { SqlParameter, SqlResult, SqlRows, SqlStatement, SqlValue } from '../sql/index.ts'
import type { RowCaller } from '../sql/portable/index.ts'
import type { Guarded, SqlAccessOptions } from './access/index.ts'
import type { DeviceWrites } from './device-writes.ts'
import type { Feed, FollowOptions } from './feed.ts'
import type { FileService } from './files.ts'
import type { CallOptions, ExecutionOptions, RequestOptions } from './options.ts'
import type { TopicPost } from './pubsub.ts'

/** The read consistency levels, as in rqlite. */
export type ReadLevel = 'none' | 'weak' | 'linearizable' | 'strong' | 'auto'

/** A replaced leader can miss acknowledged writes at `weak`, so only rqlite's API defaults to that. */
export const DEFAULT_READ_LEVEL: ReadLevel = 'linearizable'

export interface MessageOptions {
  /**
   * Transactional outbox: messages for durable topics, stored atomically with the statements' writes. The statements
   * run as one transaction. Needs the right `publish`. @default none
   */
  readonly messages?: readonly TopicPost[]
}

export interface CountOptions {
  /**
   * Omit the row counts from the result of a statement that changes no rows, such as CREATE TABLE. By default, as in
   * SQLite and rqlite, such a result repeats the counts of the last statement that did change rows. @default false
   */
  readonly ownCounts?: boolean
  /**
   * Run a multi-statement string atomically, unless it controls transactions or changes settings itself. Without this
   * option, the statements before a failed one stay applied, as in rqlite. To run atomically, a string over 64 KiB must
   * not contain a word such as BEGIN, END or PRAGMA anywhere, even in a value. @default false
   */
  readonly wholeText?: boolean
}

export interface RowSecurityOptions {
  /**
   * Apply row-level security (`debros_rules`) as this caller. The request may contain only SELECT, INSERT, UPDATE and
   * DELETE. @default unrestricted
   */
  readonly caller?: RowCaller
}

export interface WriteOptions extends CallOptions, RequestOptions, ExecutionOptions {
  /** Apply all statements or none. @default false */
  readonly transaction?: boolean
}

export interface ReadOptions extends CallOptions, RequestOptions, ExecutionOptions {
  /** @default 'linearizable' */
  readonly level?: ReadLevel
  readonly transaction?: boolean
  /**
   * The staleness bound for reads at level `none` on a follower: reject the read if the last contact with the leader is
   * older than this. 0 disables the check.
   */
  readonly freshnessMs?: number
  /**
   * Also reject the read if this node is lagging: it has committed entries left to apply, and it applied its last entry
   * more than `freshnessMs` after that entry's timestamp.
   */
  readonly freshnessStrict?: boolean
  /** Name columns `table.column` if their table is known. @default false */
  readonly qualifyColumns?: boolean
  /** How long a linearizable read waits for the state machine to catch up. @default 10_000 */
  readonly linearizableTimeoutMs?: number
}

/** A statement, with or without parameters. */
export type StatementInput = string | (Pick<SqlStatement, 'sql'> & Partial<SqlStatement> & ParameterAliases)

/** Alternative field names for a statement's parameters: Drizzle's `toSQL()` uses `params`, and libSQL uses `args`. */
type ParameterAliases = Readonly<Partial<Record<'params' | 'args', StatementParameters | readonly unknown[]>>>

/** A list for `?`, or an object for `:name`, `@name` and `$name`. */
export type StatementParameters = readonly SqlParameter[] | Readonly<Record<string, SqlParameter>>

export interface BackupOptions extends CallOptions {
  /** If the namespace is empty, reject with `NAMESPACE_NOT_FOUND` instead of returning an empty database. @default false */
  readonly mustExist?: boolean
  /**
   * - `binary`: a SQLite file in write-ahead-log mode that needs no other file, as in rqlite;
   * - `delete`: a SQLite file in rollback-journal mode;
   * - `sql`: statements that create the same database, as UTF-8 text.
   * @default 'binary'
   */
  readonly format?: 'binary' | 'delete' | 'sql'
  /** Compact the file, which leaves it in rollback-journal mode. Only for the format `binary`. @default false */
  readonly vacuum?: boolean
  /**
   * Dump only these tables (case-insensitive), with their indexes and triggers. Only for the format `sql`. @default all
   * tables
   */
  readonly tables?: readonly string[]
  /** Use this node's data without checking that it is up to date. @default false */
  readonly local?: boolean
}

export interface Backup {
  readonly servedBy: string
  /**
   * Data that the cluster has and the backup omits, as phrases such as `the key-value store`. Empty if only some tables
   * were requested.
   */
  readonly leftOut: readonly string[]
  /**
   * The backup's bytes. They contain every write acknowledged before the call, possibly some later writes, and no
   * partial transaction. Iterate once, at any pace; the node keeps serving meanwhile. A backup that is not read for
   * five minutes fails with `BACKUP_EXPIRED`. To release it early, end the iteration (`return`). If the iteration
   * fails, the data read so far is not a usable backup.
   */
  readonly chunks: AsyncIterable<Uint8Array>
}

export interface LoadOptions extends CallOptions {
  /** Replication timeout of each chunk. Does not limit the duration of the whole import. @default 10_000 */
  readonly timeoutMs?: number
  /** The maximum size of the source after decompression. @default 2 GiB */
  readonly bytesMax?: number
  /** Accepts a file whose triggers call unknown functions, as a cluster's own databases may. @default false */
  readonly isBackup?: boolean
}

export interface FileContents {
  /** A SQLite file, or SQL text. */
  readonly kind: 'file' | 'text'
  /** The file's tables and their row counts. Empty for SQL text, whose tables are known only after it has run. */
  readonly tables: readonly { readonly name: string; readonly rows: number }[]
}

export interface DatabaseResponse {
  readonly results: readonly SqlResult[]
  /** Index of the log entry, if the request went through the log. */
  readonly raftIndex: number | undefined
  /**
   * The address of the node that served the request: its HTTP address if it is this node, otherwise its node-to-node
   * address.
   */
  readonly servedBy: string
}

export interface ParsedStatement {
  readonly original: string
  /**
   * The SQL as the log would store it. Despite the field's name, the SQL is never rewritten: time and random functions
   * are already deterministic, because their values come from the log.
   */
  readonly rewritten?: string
  readonly error?: string
}

/** Values, keyed by column names. */
export type RowValues = Readonly<Record<string, SqlValue>>

/** The rows to subscribe to. */
export interface RowFilter {
  /** Table names, case-insensitive. @default all tables */
  readonly tables?: readonly string[]
  /**
   * Conditions that a row must all meet. If a table lacks a condition's column, none of its rows match. @default all
   * rows
   */
  readonly where?: readonly ColumnCondition[]
}

/**
 * A comparison that follows SQLite's rules for the column's type and collation, except that NULL equals NULL (and
 * nothing else).
 */
export interface ColumnCondition {
  /** A column name, case-insensitive, or `rowid`. Generated columns are not supported. */
  readonly column: string
  readonly is: '=' | '!=' | '<' | '<=' | '>' | '>='
  readonly value: SqlValue
}

export interface TableRow<Row = RowValues> {
  readonly table: string
  /** The row's SQLite rowid. Undefined for a WITHOUT ROWID table. */
  readonly rowId: number | bigint | undefined
  readonly values: Row
}

export type RowChange<Row = RowValues> =
  | {
      /** `enter` means that an update made the row match the filter, and `leave` that the row no longer matches. */
      readonly kind: 'insert' | 'update' | 'delete' | 'enter' | 'leave'
      readonly table: string
      /** The row's id after the change. For a deleted row, the id before it. */
      readonly rowId: number | bigint | undefined
      /** Set only if the update changed the row id. */
      readonly oldRowId?: number | bigint
      /** The row before the change. Undefined for `insert`. */
      readonly before?: Row
      /** The row after the change. Undefined for `delete`. */
      readonly after?: Row
    }
  /** A statement created, altered or dropped tables or views. Run it on your own copy to get the same schema. */
  | {
      readonly kind: 'schema'
      readonly sql: string
      readonly tables: readonly {
        readonly name: string
        /** The CREATE statement. Absent if the table or view was dropped. */
        readonly sql?: string
      }[]
    }

/**
 * A change of a query's result. Apply the changes of an event to the list of rows, in order, to get the result at that
 * event's cursor. `at` is a position in the list at that moment, counted from 0.
 */
export type LiveChange<Row = RowValues> =
  | { readonly kind: 'add'; readonly at: number; readonly row: Row }
  | { readonly kind: 'change'; readonly at: number; readonly row: Row }
  | { readonly kind: 'remove'; readonly at: number }
  /**
   * A notice that changes no rows: the query is expensive, so it now reruns at most once per `intervalMs`. An interval
   * of 0 means that throttling has ended.
   */
  | { readonly kind: 'throttled'; readonly intervalMs: number }

/** Change feeds and live queries on the SQL database. Rejects with `FEED_*` for invalid input. */
export interface DatabaseFeeds {
  /**
   * Opens a change feed on tables, with one event for each transaction that changed matching rows. With the option
   * `state`, all existing rows come first.
   */
  changes(filter?: RowFilter, options?: FollowOptions): Promise<Feed<TableRow, RowChange>>
  /**
   * Subscribes to the result of a query: the current rows, and then their changes whenever a commit touches a table that the
   * query reads. `state` is always on. With `from`, the rows are only sent again if they may have changed since.
   * Columns with the same name get the suffixes `:1`, `:2` and so on.
   */
  live(statement: StatementInput, options?: FollowOptions): Promise<Feed<RowValues, LiveChange>>
}

/**
 * The replicated SQL database. An error in a statement is a result of kind `error`. Rejections are DebrosErrors:
 * - `RAFT_NO_LEADER` (not-applied, retryable): no leader was found in time;
 * - `RAFT_LEADERSHIP_LOST` (unknown): the write may or may not be committed;
 * - `REQUEST_ANSWER_LOST` (applied): the request was applied, but its results are too large to return or to keep;
 * - `REQUEST_FORGOTTEN` (this attempt was not applied, retryable): it is no longer known whether an earlier one was;
 * - `RAFT_BUSY` (not-applied, retryable): overload, or a queue is full;
 * - `CALL_TIMEOUT` (unknown for writes, not-applied for reads);
 * - `SQL_STALE_READ` (not-applied): this node cannot provide the requested freshness;
 * - `SQL_TIMEOUT` (not-applied): see {@link ExecutionOptions};
 * - `CLUSTER_VERSION_MIXED` (not-applied, retryable): a member runs a version that does not support the request;
 * - `SQL_DISALLOWED_PRAGMA`, `SQL_REFUSED`, `SQL_TOO_LARGE`, `NAMESPACE_INVALID`, `REQUEST_INVALID` (not-applied): the
 *   request is invalid.
 */
export interface DatabaseService extends DatabaseFeeds, FileService<ReadOptions & RowSecurityOptions> {
  /**
   * @internal Throws `RAFT_BUSY` if requests of this kind are being shed. Servers call it before reading a
   * request.
   */
  admit(kind: 'read' | 'write'): void
  /** @internal For servers: whether a reader thread is running. The first read starts one, which is costly. */
  readonly hasReaders: boolean
  /** Runs writes. A failed statement yields a result of kind `error`, or for applications a `StatementsError`. */
  execute(
    statements: readonly StatementInput[],
    options?: WriteOptions & MessageOptions & CountOptions & RowSecurityOptions,
  ): Promise<DatabaseResponse>
  query(
    statements: readonly StatementInput[],
    options?: ReadOptions & CountOptions & RowSecurityOptions,
  ): Promise<DatabaseResponse>
  /**
   * Streams the rows of a read of any size in batches, from this node's data, with backpressure. The first batch has
   * the columns even if there are no rows. End the iteration to stop early. Rejects with `SQL_FAILED` if the statement
   * fails, even after some rows, and with `SQL_BUSY` (retryable) if this node is streaming too many large results.
   */
  parts(
    statement: StatementInput,
    parameters?: StatementParameters,
    options?: ReadOptions & RowSecurityOptions,
  ): AsyncIterable<SqlRows>
  /**
   * Checks statements on this node without running them. It reports syntax errors, and statements that this
   * database rejects.
   */
  parse(statements: readonly StatementInput[], options?: CallOptions): Promise<readonly ParsedStatement[]>
  /**
   * Runs mixed reads and writes. They go through the log if any statement may write, there are messages, or the level
   * is strong.
   */
  request(
    statements: readonly StatementInput[],
    options?: ReadOptions & MessageOptions & CountOptions & RowSecurityOptions,
  ): Promise<DatabaseResponse>
  /**
   * Applies a sync client's offline writes. Resolves once each write is applied or rejected; the outcomes are recorded
   * in `debros_devices`. Rejects with `DEVICE_UNKNOWN`, `DEVICE_TAKEN`, `DEVICE_GAP` or `DEVICE_BEHIND`: see
   * docs/reference/errors.md.
   */
  writeFromDevice(writes: DeviceWrites, options?: CallOptions & RowSecurityOptions): Promise<void>
  /**
   * Backs up a namespace's database. Resolves once the content is final. Also rejects with `BACKUP_BUSY` (retryable) if
   * this node is serving too many backups, and with `BACKUP_INVALID` if options conflict or a table does not exist.
   */
  backup(options?: BackupOptions): Promise<Backup>
  /**
   * Loads `source` on every node, through the log. It may be compressed with gzip.
   * - A SQLite file replaces the namespace's database, after it has been read completely and checked. There are no
   *   results.
   * - SQL text, such as a dump, runs as a whole or not at all. The result is that of its last statement, or
   *   an error.
   *
   * Others see the database before or after the load, never in between. Also rejects with:
   * - `SQL_IMAGE_INVALID`, `LOAD_INVALID` (not-applied): the source is invalid;
   * - `LOAD_TOO_LARGE` (not-applied);
   * - `SCRATCH_BUSY` (not-applied, retryable): too many loads and backups are in progress here;
   * - `LOAD_FAILED`: not-applied and retryable if replication was incomplete; unknown if a file was
   *   replicated and nobody reported the result. Loading it again is harmless if nobody has written since.
   */
  load(source: AsyncIterable<Uint8Array>, options?: LoadOptions): Promise<DatabaseResponse>
  /**
   * Checks whether `source` could be loaded, and describes it. Changes nothing. Rejects like `load`, and with
   * `LOAD_INVALID` for SQL text that is blank, is cut off or has a syntax error.
   */
  examine(source: AsyncIterable<Uint8Array>, options?: LoadOptions): Promise<FileContents>
  /**
   * Loads a SQLite file as the first data of a cluster. Rejects with `BOOT_REFUSED` if this node is not the
   * leader and only member, or the file is shorter than a header; otherwise like `load`.
   */
  boot(source: AsyncIterable<Uint8Array>, options?: LoadOptions): Promise<DatabaseResponse>
}

/**
 * The server-facing database, which authorizes each call's principal. If the principal is a restricted caller, its
 * identity replaces the `caller` option.
 */
export type GuardedDatabase = Guarded<DatabaseService, SqlAccessOptions>

export interface QueueOptions extends Omit<CallOptions, 'timeoutMs'>, RequestOptions {
  /** How long to wait for room in the queue. @default 10_000 */
  readonly timeoutMs?: number
}

export interface QueuedWrite {
  /** Increases with every write that this node queues. The initial value is derived from the clock. */
  readonly sequenceNumber: bigint
  /**
   * Settles once this write and all earlier ones are done. As with `execute`, errors in statements do not reject it. If
   * the write was dropped, it rejects with `QUEUE_STOPPED` or like `execute`.
   */
  readonly written: Promise<void>
}

export interface WriteQueueStatus {
  readonly capacity: number
  readonly batchSize: number
  readonly timeoutMs: number
  readonly transaction: boolean
  /** Writes that have been accepted but not yet written. */
  readonly length: number
  /** The sequence number of the last queued write that has finished, successfully or not. 0 if none has. */
  readonly sequenceNumber: bigint
}

/**
 * A queue of writes that are acknowledged before they are applied. The node commits them in order, in batches of one
 * log entry each. Queued writes are in memory only, and are lost if the node dies. While there is no leader, a batch is
 * retried; it is still applied only once.
 */
export interface WriteQueue {
  /**
   * Resolves once the write is accepted. Rejects like `execute` for an invalid request, or with `QUEUE_FULL`
   * (not-applied, retryable) or `QUEUE_STOPPED` (not-applied). While a disk is nearly full, it waits for the write
   * to run, and rejects like `written`, or with `QUEUE_WAIT_TIMEOUT` (unknown). Writes that were accepted before the disk
   * filled up wait for space, and meanwhile new ones are rejected with `DISK_FULL`.
   */
  enqueue(statements: readonly StatementInput[], options?: QueueOptions): Promise<QueuedWrite>
  /** Queues an empty write, so that everything before it is written immediately. */
  flush(options?: QueueOptions): Promise<QueuedWrite>
  readonly status: WriteQueueStatus
}

export type GuardedWriteQueue = Guarded<WriteQueue, SqlAccessOptions>
