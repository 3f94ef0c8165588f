import { DebrosError } from '../base/index.ts'
import type { SqlStatement } from './portable/index.ts'

/**
 * The maximum size of a value or row, in bytes. SQLite's own limit is 1 GB, but a SQLite instance has no room for two
 * values of that size. Running out of memory would stop a replica, whereas exceeding this limit is an ordinary error.
 * Must be the same on every replica.
 */
export const SQL_VALUE_BYTES_MAX = 128 * 1024 * 1024

/**
 * The value size limit for reads, equal to SQLite's own. It exceeds the limit for writes, because earlier versions
 * could import files with oversized values.
 */
export const SQL_READ_VALUE_BYTES_MAX = 1_000_000_000

/**
 * The longest pattern of LIKE and GLOB. They recurse for each wildcard, and with SQLite's own limit of 50,000
 * bytes, they would overflow a worker's stack and stop the replica. The same on every replica.
 */
export const SQL_PATTERN_BYTES_MAX = 16 * 1024

/** Maximum total result size per request, in bytes. The same on every replica. */
export const SQL_RESULT_BYTES_MAX = 128 * 1024 * 1024

/** From feature level 8, error messages are cut to this many characters. The same on every replica. */
export const SQL_MESSAGE_LENGTH_MAX = 4096

/** The maximum size of a namespace's row-level security rules, from feature level 8. The same on every replica. */
export const SQL_RULES_BYTES_MAX = 8 * 1024 * 1024

/**
 * The largest database of a namespace. The same on every replica. For each gigabyte, a node keeps about 10 MB of page
 * tables in memory.
 */
export const SQL_DATABASE_BYTES_MAX = 128 * 1024 ** 3

/** The database size limit before feature level 4, when databases were in memory. */
export const SQL_FIRST_DATABASE_BYTES_MAX = 4 * 1024 ** 3

/**
 * The size limit for a statement's temporary files, so that a huge sort fails before the process runs out of memory.
 * The limit rises to twice the database size if that is larger, because VACUUM builds a copy. The same on every
 * replica.
 */
export const SQL_TEMPORARY_BYTES_MAX = 1024 * 1024 * 1024

/**
 * Converts `db_timeout` into a deterministic budget for log entries: the number of SQLite VM instructions that count as
 * one millisecond. Measured rates are 34,000 to 90,000, depending on the instructions.
 */
export const SQL_STEPS_PER_MILLISECOND = 40_000

/** The cost of analyzing a statement: a fixed part, and a part per character. */
const STATEMENT_STEPS = 400
const CHARACTER_STEPS = 16

/** The cost, in VM instructions, charged for analyzing statements outside SQLite. A repeated SQL text is analyzed once. */
export function stepsOfTexts(statements: readonly (string | Pick<SqlStatement, 'sql'>)[]): number {
  const texts = statements.map((each) => (typeof each === 'string' ? each : each.sql))
  const characters = texts.reduce(
    (sum, sql, i) => sum + (sql === texts[i - 1] && sql.length < 4096 ? 0 : sql.length),
    0,
  )
  return STATEMENT_STEPS * texts.length + CHARACTER_STEPS * characters
}

/** The maximum number of bytes of pages that an interactive transaction may write. */
export const DRAFT_WRITTEN_BYTES_MAX = 512 * 1024 * 1024

/** The maximum nesting depth of a batch's conditions, which every replica evaluates recursively. */
export const CONDITION_DEPTH_MAX = 100

/** The maximum number of a sync client's writes in one log entry. */
export const UPLOAD_WRITES_MAX = 500
/** Sync clients that have not written for this long are evicted. The same on every replica. */
export const DEVICE_DAYS_MAX = 180
/**
 * The maximum number of sync clients per caller. Beyond it, the client that wrote least recently is evicted. The same
 * on every replica.
 */
export const DEVICES_MAX = 10_000

/**
 * How many databases can hold a SQLite instance at a time, per thread. An instance takes about a megabyte, and
 * reassigning it to another database takes a fraction of a millisecond.
 */
export const SQL_SESSIONS_MAX = 64

/**
 * The maximum number of state digests computed concurrently. Each pins a snapshot, so pages written meanwhile take
 * twice the memory.
 */
export const SQL_DIGESTS_MAX = 4

/**
 * The capacity of the CDC queue. Beyond it, the oldest messages are dropped, and
 * reported as missing. The same on every replica.
 */
export const CHANGE_LOG_BYTES_MAX = 64 * 1024 * 1024
export const CHANGE_LOG_MESSAGES_MAX = 100_000

/**
 * The maximum size of one log entry's captured changes, as JSON. If they exceed it, they are reported as missing. Must
 * be the same on every replica.
 */
export const CHANGE_MESSAGE_BYTES_MAX = 16 * 1024 * 1024

/** Limits of the history of row changes for subscribers. The same on every replica. */
export const ROW_HISTORY_LIMITS = Object.freeze({
  /** The maximum number and total size of log entries per namespace. */
  entriesMax: 100_000,
  bytesMax: 16 * 1024 * 1024,
  /** Size for all namespaces together. */
  totalBytesMax: 128 * 1024 * 1024,
  /** How long changes are still captured after the last subscriber has left. */
  keptMs: 15 * 60_000,
})

/**
 * How many imports can be in progress at one time, their total size, and how long an import may be idle before it
 * expires. The same on every replica.
 */
export const SQL_LOADS_MAX = 4
export const SQL_LOADS_BYTES_MAX = SQL_DATABASE_BYTES_MAX
export const SQL_FIRST_LOADS_BYTES_MAX = SQL_FIRST_DATABASE_BYTES_MAX
export const SQL_LOAD_IDLE_MS = 15 * 60_000

/** An import that is idle for this long is evicted if another one needs its slot. The same on every replica. */
export const SQL_LOAD_YIELD_MS = 60_000

/** Settings for reads. */
export interface SqlReadLimits {
  /**
   * The maximum number of reader threads per fair share (a group of callers with a common quota). Threads beyond the
   * first exist only while reads are slow.
   * @default 4
   */
  readonly readersMax: number
  /** How long a read may run, in milliseconds. 0: without limit. @default 30_000 */
  readonly readTimeoutMs: number
  /** The maximum number of concurrently streamed results. Each has its own thread. @default 16 */
  readonly streamsMax: number
}

export const DEFAULT_SQL_READS: SqlReadLimits = Object.freeze({
  readersMax: 4,
  readTimeoutMs: 30_000,
  streamsMax: 16,
})

/**
 * Limits of a single request. Checked when a request arrives, before it is proposed, and never while a log
 * entry is applied, because replicas with other settings must apply it in the same way.
 */
export interface SqlLimits {
  /** @default 50_000 */
  readonly statementsMax: number
  /** UTF-8 bytes of all statements together. @default 32 MiB */
  readonly textBytesMax: number
}

export const DEFAULT_SQL_LIMITS: SqlLimits = Object.freeze({
  statementsMax: 50_000,
  textBytesMax: 32 * 1024 * 1024,
})

/** The maximum number of UTF-8 bytes per UTF-16 code unit. */
const UTF8_BYTES_MAX = 3

/** Throws `SQL_TOO_LARGE`. */
export function checkSqlSize(
  statements: readonly Pick<SqlStatement, 'sql'>[],
  limits: SqlLimits = DEFAULT_SQL_LIMITS,
): void {
  if (statements.length > limits.statementsMax) {
    throw tooLarge(`${statements.length} statements in one request`, `${limits.statementsMax}`)
  }
  if (UTF8_BYTES_MAX * lengthOf(statements) <= limits.textBytesMax) return // cheap check for the common case
  let bytes = 0
  for (const { sql } of statements) {
    bytes += Buffer.byteLength(sql)
    if (bytes > limits.textBytesMax) throw tooLarge('the SQL text', `${limits.textBytesMax} bytes`)
  }
}

function lengthOf(statements: readonly Pick<SqlStatement, 'sql'>[]): number {
  let length = 0
  for (const { sql } of statements) length += sql.length
  return length
}

function tooLarge(what: string, limit: string): DebrosError {
  return new DebrosError('SQL_TOO_LARGE', `${what} exceeds the limit of ${limit}`)
}
