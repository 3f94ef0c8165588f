import type { RequestTag } from '../raft/dedup/index.ts'
import type { SqlErrorResult } from './errors.ts'
import type { EncodedPlan, RowCaller, SqlStatement, SqlValue } from './portable/index.ts'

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
  /** The seed with which a sync client applied this write locally, to reproduce its result. */
  readonly deviceSeed?: DeviceSeed
  /** Set if the statements are a sync client's writes, see `sync/device-writes.ts`. */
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

export interface SlowSqlStatement {
  readonly kind: 'read' | 'write'
  readonly namespace: string
  /** The text without parameters. */
  readonly sql: string
  readonly tookMs: number
  /** Milliseconds since the epoch. */
  readonly timeMs: number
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

export interface SqlBuild {
  readonly sqliteVersion: string
  readonly compileOptions: readonly string[]
}

export interface SqlStats extends SqlBuild {
  readonly namespaces: readonly { readonly name: string; readonly sizeBytes: number }[]
}
