/**
 * An open database of a namespace: settings, compiled statements, and the state that SQLite keeps per
 * connection.
 */
import {
  CorruptionReport,
  DamagedVirtualTable,
  OutOfMemory,
  resultsTooLarge,
  StatementError,
} from '../errors.ts'
import {
  SQL_DATABASE_BYTES_MAX,
  SQL_FIRST_DATABASE_BYTES_MAX,
  SQL_PATTERN_BYTES_MAX,
  SQL_READ_VALUE_BYTES_MAX,
  SQL_VALUE_BYTES_MAX,
} from '../limits.ts'
import { quoteString } from '../portable/index.ts'
import { Recent } from '../text/recent.ts'
import type { StatementJudge } from './authorizer.ts'
import type { ExecutionGuard } from './execution-guard.ts'
import { DATABASE_NAME } from './memory-vfs.ts'
import type { RandomGenerator } from './random.ts'
import { maxBytes, RawConnection } from './raw-connection.ts'
import type { SqliteInstance } from './sqlite-binary.ts'
import { Statement } from './statement.ts'

/**
 * The connection counters `last_insert_rowid()`, `changes()` and `total_changes()`. SQLite discards them when a
 * connection closes, but here they are replicated state, because statements can write their values into the database.
 */
export interface Sticky {
  readonly lastInsertId: bigint
  readonly changes: bigint
  readonly totalChanges: bigint
}

/** The counters that are reported to callers. */
interface LastWrite {
  readonly lastInsertId: number | bigint
  readonly rowsAffected: number
}

export const NOTHING_STICKY: Sticky = Object.freeze({ lastInsertId: 0n, changes: 0n, totalChanges: 0n })

/**
 * The connection's locking mode. With `exclusive`, nobody else writes the file. With `normal`, others write it between
 * statements, so SQLite checks for changes. A `normal` connection is read-only, and may read values that exceed the
 * size limit for writes.
 */
export type Locking = 'exclusive' | 'normal'

interface ConnectionInit {
  /** Checks statements as they are compiled. Undefined for log entries before feature level 4. */
  readonly authorizer: StatementJudge | undefined
  readonly featureLevel: number
  readonly foreignKeys: boolean
  readonly generator: RandomGenerator
  /**
   * Whether statements may read `pragma_database_list` (feature level 8 and later). It lists `temp` only once some
   * statement has opened that schema, so the connection opens it first, and the rows are always the same.
   */
  readonly listsDatabases: boolean
  readonly locking: Locking
  /**
   * Enables recursive triggers. Local replicas need them, so that REPLACE and other triggers also fire triggers.
   * @default false
   */
  readonly recurses?: boolean
  readonly sticky: Sticky
}

const PAGE_BYTES = 4096
const VIRTUAL_TABLES = "SELECT name FROM sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL%'"
/** Finds tables that may have deferred foreign keys. False matches in names and comments only cost speed. */
const DEFERRED_KEYS = "SELECT name FROM sqlite_schema WHERE sql LIKE '%DEFERRED%'"

/**
 * Results of `quick_check` that do not mean corruption. With PRAGMAs and generated columns, a client can create rows
 * that violate constraints and types.
 */
export const HARMLESS = /^(ok$|CHECK constraint failed in |(NULL|NUMERIC|TEXT|non-\w+) value in )/

const INTEGER_BYTES = 8
/** The positions at which the C helper writes last_insert_rowid(), changes() and total_changes(). */
const COUNTERS = [0, 1, 2] as const

/** Limit categories for `sqlite3_limit`. */
const LIMIT_LENGTH = 0
const LIMIT_PATTERN_LENGTH = 8

/**
 * How many compiled statements to keep. Each takes a few kilobytes. The meter charges for compiling, so another number
 * needs a new feature level.
 */
const STATEMENTS = 64
const STATEMENT_LENGTH_MAX = 4096

/**
 * The PRAGMAs for every connection, and their reasons:
 * - No fsync, because the Raft log and checkpoints provide durability. The VFS has no locks, because nobody else writes
 *   while the database is open.
 * - The journal is a temporary VFS file, so it does not count against the instance's 2 GiB limit. `journal_mode` MEMORY
 *   is 15 % faster for single rows, but a transaction beyond that limit would stop every replica. Sorts and VACUUM use
 *   files (`temp_store`) for the same reason.
 * - `secure_delete` zeroes deleted data. Otherwise free space within pages would keep old data, and replicas with equal
 *   contents would not be byte-identical.
 * - Pages are 4 KiB (the default), because a commit copies every touched page into the file, and most commits touch one
 *   row in each of a few pages.
 * - The cache is 4 MiB per namespace. A miss costs only a memory copy if the page store has the page in memory, and
 *   larger caches measured no faster.
 * - `max_page_count` makes the database report that it is full at the same statement on every replica.
 */
const SETTINGS: readonly string[] = [
  'journal_mode = DELETE',
  'journal_size_limit = 1048576',
  'synchronous = OFF',
  'secure_delete = ON',
  'cache_size = -4096',
  'temp_store = FILE',
]

export class Connection extends RawConnection {
  readonly #generator: RandomGenerator
  readonly #statements = new Recent<Statement>(STATEMENTS, (statement) => statement.finalize())
  /**
   * A cache key prefix, set while compiling for a sync client. SQLite compiles those statements differently, so they
   * are cached separately.
   */
  variant: string | undefined
  readonly #variants = new Recent<Statement>(STATEMENTS, (statement) => statement.finalize())
  /** Whether the database has virtual tables. Safe to cache, because a schema change closes the connection. */
  #virtualTables: boolean | undefined
  #deferredKeys: boolean | undefined
  #foreignKeys: boolean
  #keepsChildren = false

  constructor(
    instance: SqliteInstance,
    {
      authorizer,
      featureLevel,
      foreignKeys,
      generator,
      listsDatabases,
      locking,
      recurses,
      sticky,
    }: ConnectionInit,
  ) {
    super(instance, DATABASE_NAME, authorizer, featureLevel)
    this.#generator = generator
    this.#foreignKeys = foreignKeys
    this.run(`PRAGMA locking_mode = ${locking}`)
    for (const setting of SETTINGS) this.run(`PRAGMA ${setting}`)
    if (listsDatabases) this.run('PRAGMA temp.busy_timeout') // any PRAGMA opens it, but this one reads no schema
    // A connection without an authorizer uses a SQLite build from before feature level 4, so the old size limit
    // applies.
    const bytesMax = authorizer === undefined ? SQL_FIRST_DATABASE_BYTES_MAX : SQL_DATABASE_BYTES_MAX
    this.run(`PRAGMA max_page_count = ${bytesMax / this.#pageBytes()}`)
    this.run(`PRAGMA foreign_keys = ${foreignKeys ? 'ON' : 'OFF'}`)
    if (recurses === true) this.run('PRAGMA recursive_triggers = ON')
    const valueBytesMax = locking === 'normal' ? SQL_READ_VALUE_BYTES_MAX : SQL_VALUE_BYTES_MAX
    instance.api._sqlite3_limit(this.handle, LIMIT_LENGTH, valueBytesMax)
    instance.api._sqlite3_limit(this.handle, LIMIT_PATTERN_LENGTH, SQL_PATTERN_BYTES_MAX)
    authorizer?.install(this.handle)
    this.sticky = sticky
  }

  get sticky(): Sticky {
    const { handle, instance } = this
    const at = instance.api._debros_counters(handle)
    const [lastInsertId = 0n, changes = 0n, totalChanges = 0n] = COUNTERS.map((i) =>
      instance.memory.getInt64(at + i * INTEGER_BYTES),
    )
    return { lastInsertId, changes, totalChanges }
  }

  set sticky({ lastInsertId, changes, totalChanges }: Sticky) {
    const { handle, instance } = this
    const at = instance.api._debros_counters(handle)
    for (const [i, value] of [lastInsertId, changes, totalChanges].entries()) {
      instance.memory.setInt64(at + i * INTEGER_BYTES, value)
    }
    instance.api._debros_set_counters(handle, at)
  }

  /** SQLite's counters for the last write. */
  get lastWrite(): LastWrite {
    const { handle, instance } = this
    const at = instance.api._debros_counters(handle)
    return {
      lastInsertId: instance.memory.getInteger(at),
      rowsAffected: Number(instance.memory.getInteger(at + INTEGER_BYTES)),
    }
  }

  get isInTransaction(): boolean {
    return this.instance.api._sqlite3_get_autocommit(this.handle) === 0
  }

  /** Turns foreign key enforcement on or off, much faster than reopening the connection. Has no effect in a transaction. */
  enforceForeignKeys(isOn: boolean): void {
    if (isOn === this.#foreignKeys || this.isInTransaction) return
    this.#foreignKeys = isOn
    // Clear the caches. SQLite would recompile cached statements only when they run, so which error is reported first
    // would depend on what was cached.
    for (const cache of [this.#statements, this.#variants]) cache.clear()
    this.run(`PRAGMA foreign_keys = ${Number(isOn)}`)
  }

  /** Suspends the actions of foreign keys, see sqlite/foreign-keys/orphans.c. */
  keepChildren(isOn: boolean): void {
    if (isOn === this.#keepsChildren) return
    this.#keepsChildren = isOn
    for (const cache of [this.#statements, this.#variants]) cache.clear() // as in `enforceForeignKeys`
    this.instance.api._debros_keep_children?.(this.handle, Number(isOn))
  }

  /** Whether a commit may find a violated foreign key. */
  get checksAtCommit(): boolean {
    if (!this.#foreignKeys) return false
    this.#deferredKeys ??= this.column(DEFERRED_KEYS).length > 0
    return this.#deferredKeys
  }

  /** Seeds SQLite's random number generator. */
  seed(words: Uint32Array): void {
    this.#generator.seed(words)
  }

  /** Generates omitted INTEGER PRIMARY KEY values from this seed, until the next call of {@link seed}. */
  drawKeys(words: Uint32Array): void {
    this.#generator.drawKeys(words)
  }

  /** Compiles and runs an internal statement. */
  override run(sql: string): void {
    this.#trusted(() => super.run(sql))
  }

  /** Sets a PRAGMA that the authorizer rejects even in internal statements. Only for copies that are not replicated. */
  setForbiddenPragma(setting: string): void {
    if (this.authorizer) this.instance.api._debros_authorize(this.handle, 0)
    try {
      this.run(`PRAGMA ${setting}`)
    } finally {
      this.authorizer?.install(this.handle)
    }
  }

  #trusted<T>(run: () => T): T {
    const judge = this.authorizer
    if (judge?.isTrusting !== false) return run()
    judge.isTrusting = true
    try {
      return run()
    } finally {
      judge.isTrusting = false
    }
  }

  /** Whether this SQLite build has built-in row-level security (feature level 5 and later). */
  get hasRowSecurity(): boolean {
    return this.instance.api._debros_restrict !== undefined
  }

  /**
   * Copies the strings into WebAssembly memory, then invokes `call` with the `sqlite3` pointer and pointers to the
   * copies.
   */
  withTexts<T>(texts: readonly string[], call: (handle: number, pointers: readonly number[]) => T): T {
    let at = this.reserve(texts.reduce((sum, text) => sum + maxBytes(text) + 1, 0))
    const pointers = texts.map((text) => {
      const pointer = at
      at += this.instance.memory.writeString(pointer, text) + 1
      return pointer
    })
    return call(this.handle, pointers)
  }

  /** Begins, commits or rolls back the transaction. Transactions do not nest. */
  control(sql: 'BEGIN' | 'COMMIT' | 'ROLLBACK', meter?: ExecutionGuard): void {
    this.use(sql, (statement) => statement.step(meter))
  }

  /** Like `control`, but returns the error if SQLite rejects it. */
  tryControl(sql: 'COMMIT' | 'ROLLBACK', meter?: ExecutionGuard): StatementError | undefined {
    try {
      this.control(sql, meter)
      return undefined
    } catch (error) {
      if (error instanceof StatementError) return error
      throw error
    }
  }

  /** Rolls back and resets `changes()`, since no changes remain. The transaction may already have ended. */
  rollBack(): void {
    this.tryControl('ROLLBACK')
    this.sticky = { ...this.sticky, changes: 0n }
  }

  /** Passes the cached compiled statement to `run`. Returns undefined if `sql` contains no statement. */
  use<T>(sql: string, run: (statement: Statement) => T): T | undefined {
    return useAndRelease(this.prepareToKeep(sql), run)
  }

  /** Like {@link use}, without caching. */
  useOnce<T>(sql: string, run: (statement: Statement) => T): T | undefined {
    return useAndRelease(this.prepare(sql), run)
  }

  /** Called with each text before it is compiled or reused. */
  onUse: ((sql: string) => void) | undefined

  /** Compiles a statement, which the caller must release. Returns undefined if `sql` contains no statement. */
  prepare(sql: string, meter?: ExecutionGuard): Statement | undefined {
    this.onUse?.(sql)
    const pointer = this.compile(sql, meter)
    return pointer === 0 ? undefined : new Statement(this, pointer)
  }

  /** Like {@link prepare}, but uses the statement cache. */
  prepareToKeep(sql: string, meter?: ExecutionGuard): Statement | undefined {
    if (sql.length > STATEMENT_LENGTH_MAX) return this.prepare(sql, meter)
    const cache = this.variant === undefined ? this.#statements : this.#variants
    const key = this.variant === undefined ? sql : this.variant + sql
    const known = cache.get(key)
    if (known !== undefined) {
      this.onUse?.(sql)
      return known
    }
    const statement = this.prepare(sql, meter)
    if (statement === undefined) return undefined
    statement.keep()
    cache.set(key, statement)
    return statement
  }

  /** Whether the database has virtual tables, which keep in-memory state that SQLite does not know about. */
  hasVirtualTables(): boolean {
    this.#virtualTables ??= this.column(VIRTUAL_TABLES).length > 0
    return this.#virtualTables
  }

  /**
   * Whether a statement has bypassed the connection's caches, for example by writing the shadow table of a virtual
   * table. Its result may then differ on a new connection, and the caches may be stale. False before feature level 7.
   */
  get bypassesCaches(): boolean {
    return Boolean(this.instance.api._debros_bypasses_caches?.(this.handle))
  }

  /** During `run`, `PRAGMA table_list` does not look for missing columns. No effect before feature level 7. */
  withoutListedColumns<T>(run: () => T): T {
    const { api } = this.instance
    api._debros_list_without_columns?.(this.handle, 1)
    try {
      return run()
    } finally {
      api._debros_list_without_columns?.(this.handle, 0)
    }
  }

  /** Limits the pages that statements change from now on, or ends that limit. Returns whether the previous one was exceeded. */
  limitPages(bytesMax = Infinity): boolean {
    return Boolean(this.instance.api._debros_page_budget?.(bytesMax < Infinity ? Math.max(1, bytesMax) : 0))
  }

  /**
   * Whether an error is the fault of the statement, rather than of this replica. That includes the corruption that a
   * virtual table reports if its shadow tables were overwritten.
   */
  isOwnFault(error: unknown): error is Error {
    return error instanceof StatementError || (error instanceof CorruptionReport && this.#isSound())
  }

  /**
   * Checks that all tables can be read. Virtual tables do not count, because their data is in other tables. The check
   * evaluates users' expressions, which can run out of memory. `isFinal` is for callers that cannot retry after that.
   */
  #isSound(isFinal = false): boolean {
    const tables = this.#read(
      "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND sql NOT LIKE 'CREATE VIRTUAL%'",
    )
    return tables.every(([table = '']) => {
      try {
        return this.#isSoundTable(table)
      } catch (error) {
        if (isFinal && error instanceof OutOfMemory) return true
        if (!(error instanceof CorruptionReport)) throw error
        // A CHECK can read a virtual table, with `rtreecheck()`. This is not the first choice, because the PRAGMA
        // expires all compiled statements, and compiling is charged to a request's budget.
        const [[wasIgnoring] = []] = this.#read('PRAGMA ignore_check_constraints')
        this.run('PRAGMA ignore_check_constraints = 1')
        const isSound = this.#isSoundTable(table)
        this.run(`PRAGMA ignore_check_constraints = ${wasIgnoring}`)
        return isSound
      }
    })
  }

  #isSoundTable(table: string): boolean {
    const rows: string[][] = []
    try {
      this.#read(`PRAGMA main.quick_check(${quoteString(table)})`, rows)
    } catch (error) {
      // The pages are checked first. After that, a CHECK or a generated column has failed on a row.
      if (!(error instanceof StatementError)) throw error
    }
    return rows.every(([verdict = '']) => HARMLESS.test(verdict))
  }

  /** Closes the connection, rolling back any open transaction. The instance can then open another connection. */
  override close(): void {
    for (const cache of [this.#statements, this.#variants]) cache.clear()
    super.close()
  }

  /** Queries the page size, because an imported file may not use our default. */
  #pageBytes(): number {
    return Number(this.column('PRAGMA page_size')[0] ?? PAGE_BYTES)
  }

  /**
   * The rows of an internal query. Users can put a virtual table in the place of any of ours, and damage it. That is a
   * `StatementError`, and so are rows beyond `bytesMax`.
   */
  texts(sql: string, bytesMax = Infinity): string[][] {
    try {
      return this.#read(sql, [], bytesMax)
    } catch (error) {
      throw error instanceof CorruptionReport && this.#isSound(true) ? new DamagedVirtualTable(error) : error
    }
  }

  /** If the query fails, `rows` has those before the error. */
  #read(sql: string, rows: string[][] = [], bytesMax = Infinity): string[][] {
    let bytesLeft = bytesMax
    this.#trusted(() =>
      this.useOnce(sql, (statement) => {
        while (statement.step()) {
          rows.push(statement.row(bytesLeft, bytesLeft).map(String))
          bytesLeft -= statement.rowBytes
          if (bytesLeft < 0) throw resultsTooLarge()
        }
      }),
    )
    return rows
  }

  /** The first column of an internal query. */
  column(sql: string): string[] {
    return this.texts(sql).map(([value = '']) => value)
  }
}

function useAndRelease<T>(statement: Statement | undefined, run: (statement: Statement) => T): T | undefined {
  if (statement === undefined) return undefined
  try {
    return run(statement)
  } finally {
    statement.release()
  }
}
