/**
 * An open database of a namespace: settings, compiled statements, and the state that SQLite keeps per
 * connection.
 */
import { StatementError } from '../errors.ts'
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
 * The values of `last_insert_rowid()`, `changes()` and `total_changes()`. SQLite loses them with the
 * connection. Here, they are part of the replicated state, because statements can store them.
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
 * `normal`: others write the file between statements, so SQLite checks for changes. Such connections only read, and may
 * read values that are too large to be written. `exclusive`: nobody else writes.
 */
export type Locking = 'exclusive' | 'normal'

interface ConnectionInit {
  /** Undefined for entries before feature level 4. */
  readonly authorizer: StatementJudge | undefined
  readonly foreignKeys: boolean
  readonly generator: RandomGenerator
  readonly locking: Locking
  /** For local replicas, whose triggers must also fire for REPLACE and for each other. @default false */
  readonly recurses?: boolean
  readonly sticky: Sticky
}

const PAGE_BYTES = 4096
const VIRTUAL_TABLES = "SELECT name FROM sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL%'"
/** Also matches names and comments, which only costs speed. */
const DEFERRED_KEYS = "SELECT name FROM sqlite_schema WHERE sql LIKE '%DEFERRED%'"

const INTEGER_BYTES = 8
/** The positions at which the C helper writes last_insert_rowid(), changes() and total_changes(). */
const COUNTERS = [0, 1, 2] as const

/** Indexes of SQLite's limits. */
const LIMIT_LENGTH = 0
const LIMIT_PATTERN_LENGTH = 8

/** How many compiled statements to keep. Each takes a few kilobytes. */
const STATEMENTS = 64
const STATEMENT_LENGTH_MAX = 4096

/**
 * - The database is in memory: no syncing. Nobody else writes while it is open here: the VFS has no locks.
 * - The journal is a file, which is in the worker's memory, too, but outside of the 2 GiB that an instance
 *   can have. With `journal_mode` MEMORY, which is 15 % faster for single rows, a transaction too large for
 *   that would stop every replica. For the same reason sorts and VACUUM use files (`temp_store`).
 * - `secure_delete` overwrites deleted data with zeros. Without it, free space within pages would keep old
 *   data, and replicas with equal contents would not be equal byte for byte.
 * - Pages of 4 KiB (the default): a commit copies every page it touched into the file, most touch one row in
 *   each of a few pages. A cache of 4 MiB: a page outside of it costs a copy within memory, no I/O; larger
 *   caches measured no faster, and every namespace has its own.
 * - `max_page_count`: a database that grows beyond it is full, on every replica at the same statement.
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
   * Set while SQLite compiles statements differently, for a sync client. They are cached separately, under this prefix.
   */
  variant: string | undefined
  readonly #variants = new Recent<Statement>(STATEMENTS, (statement) => statement.finalize())
  /** Whether the database has virtual tables. The connection is closed when the schema changes. */
  #virtualTables: boolean | undefined
  #deferredKeys: boolean | undefined
  #foreignKeys: boolean

  constructor(
    instance: SqliteInstance,
    { authorizer, foreignKeys, generator, locking, recurses, sticky }: ConnectionInit,
  ) {
    super(instance, DATABASE_NAME, authorizer)
    this.#generator = generator
    this.#foreignKeys = foreignKeys
    this.run(`PRAGMA locking_mode = ${locking}`)
    for (const setting of SETTINGS) this.run(`PRAGMA ${setting}`)
    // The build, and so the presence of an authorizer, identifies the feature level.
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

  /** Has no effect in a transaction. Much faster than opening a connection. */
  enforceForeignKeys(isOn: boolean): void {
    if (isOn === this.#foreignKeys || this.isInTransaction) return
    this.#foreignKeys = isOn
    // SQLite would recompile cached statements when they run, so the first error reported would depend on the cache.
    for (const cache of [this.#statements, this.#variants]) cache.clear()
    this.run(`PRAGMA foreign_keys = ${Number(isOn)}`)
  }

  /** Whether a commit may find a violated foreign key. */
  get checksAtCommit(): boolean {
    if (!this.#foreignKeys) return false
    this.#deferredKeys ??= this.column(DEFERRED_KEYS).length > 0
    return this.#deferredKeys
  }

  /** Sets the source of all random values from now on. */
  seed(words: Uint32Array): void {
    this.#generator.seed(words)
  }

  /** See `RandomGenerator`. */
  drawKeys(words: Uint32Array): void {
    this.#generator.drawKeys(words)
  }

  /** Compiles and runs an internal statement. */
  override run(sql: string): void {
    this.#trusted(() => super.run(sql))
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

  /** Whether its build of SQLite enforces rules itself. */
  get hasRowSecurity(): boolean {
    return this.instance.api._debros_restrict !== undefined
  }

  /** Calls a function of the instance with the `sqlite3` pointer, and with pointers to copies of these texts. */
  withTexts<T>(texts: readonly string[], call: (handle: number, pointers: readonly number[]) => T): T {
    let at = this.reserve(texts.reduce((sum, text) => sum + maxBytes(text) + 1, 0))
    const pointers = texts.map((text) => {
      const pointer = at
      at += this.instance.memory.writeString(pointer, text) + 1
      return pointer
    })
    return call(this.handle, pointers)
  }

  /** Runs a statement that starts or ends the transaction. There is only one at a time. */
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

  /** Passes a cached statement to `run`. Undefined if the text contains none. */
  use<T>(sql: string, run: (statement: Statement) => T): T | undefined {
    return useAndRelease(this.prepareToKeep(sql), run)
  }

  /** Like {@link use}, without caching. */
  useOnce<T>(sql: string, run: (statement: Statement) => T): T | undefined {
    return useAndRelease(this.prepare(sql), run)
  }

  /** Called with each text before it is compiled or reused. */
  onUse: ((sql: string) => void) | undefined

  /** Compiles a statement. The caller has to release it. Undefined if the text contains none. */
  prepare(sql: string, meter?: ExecutionGuard): Statement | undefined {
    this.onUse?.(sql)
    const pointer = this.compile(sql, meter)
    return pointer === 0 ? undefined : new Statement(this, pointer)
  }

  /** Like {@link prepare}, but the statement may have been used before, and may be used again. */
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

  /** Virtual tables keep state in memory that SQLite does not know about. */
  hasVirtualTables(): boolean {
    this.#virtualTables ??= this.column(VIRTUAL_TABLES).length > 0
    return this.#virtualTables
  }

  /**
   * Checks that all tables can be read. Virtual tables do not count, because their data is in other tables.
   */
  isSound(): boolean {
    const tables = this.column(
      "SELECT name FROM sqlite_schema WHERE type = 'table' AND sql NOT LIKE 'CREATE VIRTUAL%'",
    )
    return tables.every((table) => {
      const verdict = this.column(`PRAGMA quick_check(${quoteString(table)})`)
      return verdict.length === 1 && verdict[0] === 'ok'
    })
  }

  /** Rolls back the open transaction. The instance can open another connection afterwards. */
  override close(): void {
    for (const cache of [this.#statements, this.#variants]) cache.clear()
    super.close()
  }

  /** A loaded file may have another page size than ours. */
  #pageBytes(): number {
    return Number(this.column('PRAGMA page_size')[0] ?? PAGE_BYTES)
  }

  /** The rows of an internal query. */
  texts(sql: string): string[][] {
    const rows: string[][] = []
    this.#trusted(() =>
      this.useOnce(sql, (statement) => {
        while (statement.step()) rows.push(statement.row().map(String))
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
