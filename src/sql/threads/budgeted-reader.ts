/**
 * The SQLite reader of the main thread or an I/O worker. A round trip to a reader thread takes longer than most
 * application queries, so the thread first tries every read itself. To stay responsive, it abandons a read that exceeds
 * a small budget. Abandoned and failed reads are retried in the reader pool, and only the pool reports errors.
 *
 * The budget counts work rather than time, because a thread on a busy machine can be descheduled for any length of
 * time. The clock is only a backstop.
 */
import { onlyReads } from '../batches/step-text.ts'
import { stepsOfTexts } from '../limits.ts'
import { PageFile, type SharedPageFile } from '../pages/page-disk.ts'
import { Pages, SLAB_SLOTS, SLOT_BYTES } from '../pages/pages.ts'
import type { SqliteCode } from '../shipped-sqlite.ts'
import type { Connection } from '../sqlite/connection.ts'
import { compileSqlite, type SqliteInstance } from '../sqlite/sqlite-binary.ts'
import { beginsAsWrite } from '../text/inspect-request.ts'
import type { SqlQueryOptions, SqlResult, SqlStatement } from '../types.ts'
import { Backoffs } from './backoffs.ts'
import { checksIntegrity, ReadEngine } from './reader-host.ts'
import { FEED, type VersionUpdate } from './version-feed.ts'

export const READ_BUDGET = Object.freeze({
  /** The maximum number of callbacks from SQLite's work meter, which calls back after about every 50 µs of work. */
  slices: 64,
  /** The maximum number of page reads. This also bounds unmetered work, such as parsing a large schema. */
  pages: 512,
  /**
   * The size limit for the results, and also for each value, because a SQL function cannot be interrupted while it
   * builds a value.
   */
  bytes: 128 * 1024,
  /** The limit on the cost of the SQL text itself: about 5,000 characters, see `stepsOfTexts`. */
  textSteps: 80_000,
  ms: 50,
})
/** The maximum number of open sessions. Each has its own SQLite instance, with a cache of up to 4 MiB. */
const SESSIONS_MAX = 16

/** The reader's startup data, sent by the main thread. */
export interface BudgetedReaderInit {
  readonly sqlite: SqliteCode
  /** Shared memory for coordinating versions with the main thread, see {@link FEED}. */
  readonly words: SharedArrayBuffer
  readonly pageFile: SharedPageFile | undefined
}

export interface BudgetedRead extends Pick<SqlQueryOptions, 'batch' | 'caller' | 'transaction'> {
  readonly namespace: string
  readonly statements: readonly SqlStatement[]
}

export class BudgetedReader {
  readonly #words: Int32Array
  readonly #budget: Budget
  readonly #engine: ReadEngine
  readonly #backoffs = new Backoffs()
  #place = 0
  /**
   * Set if a version update failed halfway. Updates are incremental, so further reads would mix pages of different
   * versions.
   */
  #isBroken = false

  constructor({ sqlite, words, pageFile }: BudgetedReaderInit) {
    this.#words = new Int32Array(words)
    this.#budget = new Budget(pageFile && new PageFile(pageFile))
    const init = { timeBudgetMs: 0, sessionsMax: SESSIONS_MAX, pages: this.#budget, onConnect: leaveToPool }
    this.#engine = new ReadEngine(compileSqlite(sqlite), init)
  }

  /**
   * Advances to the next database version, then calls `read`, which may run queries. Call this for every update, in
   * order.
   */
  move({ place, publications }: VersionUpdate, read: () => void): void {
    this.#place = place
    this.#budget.renew(0)
    try {
      this.#follow(publications)
      read()
    } finally {
      Atomics.store(this.#words, FEED.finished, place)
    }
  }

  #follow(publications: VersionUpdate['publications']): void {
    try {
      this.#engine.follow(publications)
    } catch {
      this.#isBroken = true
    }
  }

  /**
   * Calls `read` with the database version pinned, so that it can run queries. Returns undefined instead if the version
   * update identified by `stamp` has expired.
   */
  ifCurrent<Result>(stamp: number, read: () => Result): Result | undefined {
    // Pin the version, then check that it has not expired. If the main thread expires it concurrently, this order
    // ensures that either this thread sees the changed stamp, or the main thread sees the pin.
    Atomics.store(this.#words, FEED.finished, this.#place - 1)
    try {
      return Atomics.load(this.#words, FEED.stamp) === stamp ? read() : undefined
    } finally {
      Atomics.store(this.#words, FEED.finished, this.#place)
    }
  }

  /** Whether to try the read on this thread rather than in the reader pool. Call this once per read. */
  accepts(read: BudgetedRead): boolean {
    if (this.#isBroken || stepsOfTexts(read.statements) > READ_BUDGET.textSteps) return false
    if (checksIntegrity(read.statements)) return false // it opens a connection each time
    return this.#backoffs.allowsNamespace(read.namespace) && this.#backoffs.allows(keyOf(read))
  }

  isOpen(read: BudgetedRead): boolean {
    return this.#engine.isOpen(read.namespace, read)
  }

  /** Runs the read on this thread. Returns undefined if it must go to the reader pool instead. */
  query(read: BudgetedRead): readonly SqlResult[] | undefined {
    if (this.#isBroken) return undefined
    const results = this.#tryQuery(read)
    if (this.#budget.hasRefusedPage) this.#backoffs.noteCold(read.namespace)
    this.#backoffs.note(keyOf(read), results !== undefined)
    return results
  }

  #tryQuery({ namespace, statements, batch, caller, transaction }: BudgetedRead): SqlResult[] | undefined {
    const { bytes } = READ_BUDGET
    const { isSpent: isAbandoned } = this.#budget
    this.#budget.renew(statements.length)
    try {
      const options = { batch, caller, transaction, isAbandoned, valueBytesMax: bytes, resultBytesMax: bytes }
      const results = this.#engine.query(namespace, statements, options)
      return results.some(({ kind }) => kind === 'error') ? undefined : results
    } catch {
      return undefined
    }
  }
}

/** Whether the statements are short and read-only. The size is checked first, to bound the cost of analyzing them. */
export function isSmallRead(statements: readonly SqlStatement[]): boolean {
  if (statements.length === 0 || statements.some(({ sql }) => beginsAsWrite(sql))) return false
  return stepsOfTexts(statements) <= READ_BUDGET.textSteps && onlyReads(statements)
}

/**
 * The functions that return NULL when their result exceeds the limit for values, where all others fail. Nothing would
 * show that the limit was met, so here they always fail. A test tries every other function.
 */
const SILENT_FUNCTIONS = { geopoly_json: 1, geopoly_svg: -1 }
/** SQLITE_DETERMINISTIC and SQLITE_INNOCUOUS, like the originals. */
const PURE = 0x800 | 0x20_0000
const failing = new WeakMap<SqliteInstance, number>()

export function leaveToPool(connection: Connection): void {
  const { instance } = connection
  const fail = (context: number): undefined => void instance.api._sqlite3_result_error(context, 0, 0)
  const pointer = failing.get(instance) ?? instance.api.addFunction(fail, 'viii')
  failing.set(instance, pointer)
  for (const [name, parameters] of Object.entries(SILENT_FUNCTIONS))
    connection.define(name, pointer, { parameters, flags: PURE })
}

function keyOf({ namespace, statements }: BudgetedRead): string {
  return statements.reduce((key, { sql }) => `${key}\0${sql}`, namespace)
}

/** A view of the pages that enforces the current read's budget. */
export class Budget extends Pages {
  #slices = 0
  #pages = 0
  #endsMs = 0

  /**
   * Resets the budget, which is counted in calls of {@link isSpent}. One extra call per statement is allowed, because
   * the engine makes one before each statement starts.
   */
  renew(statements: number): void {
    this.#slices = READ_BUDGET.slices + statements
    this.#pages = READ_BUDGET.pages
    this.#endsMs = performance.now() + READ_BUDGET.ms
  }

  get hasRefusedPage(): boolean {
    return this.#pages < 0
  }

  readonly isSpent = (): boolean => --this.#slices < 0 || this.#pages < 0 || performance.now() > this.#endsMs

  override read(table: Int32Array, size: number, target: Uint8Array, offset: number): number {
    const end = Math.min(offset + target.length, size)
    for (let at = Math.floor(offset / SLOT_BYTES); at * SLOT_BYTES < end; at++) {
      // A page on disk exhausts the budget, because I/O could block this thread. The reader pool reads it instead, and
      // frequently read pages move into memory.
      const slot = table[at] as number
      if (this.isInMemory(slot)) this.#pages--
      else {
        this.#pages = -1
        // The pool's readers may keep this page in SQLite's own cache, and so never ask for it again.
        this.disk?.noteUse(Math.floor(slot / SLAB_SLOTS))
      }
    }
    if (this.#pages < 0) throw new Error('the read has exceeded its budget')
    return super.read(table, size, target, offset)
  }
}
