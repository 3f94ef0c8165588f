/**
 * Reads tables for a local replica, at one version of the database. If the client sends its digests, only rows in the
 * hash buckets that differ are returned. Rows are encoded here, so no other thread has to process them.
 */
import { createHash } from 'node:crypto'
import { DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { isWatchable, primaryKeyOf } from '../changes/watched-schema.ts'
import { digestSuffix } from '../conflicts/column-ids.ts'
import { Interrupted, readAbandoned, readFailed, readTooLong, StatementError } from '../errors.ts'
import {
  checkConditions,
  conditionsToSql,
  differingParts,
  foldCase,
  invalidFilter,
  keyTermsOf,
  PART_DIGEST_BYTES,
  partsFor,
  quoteIdentifier,
  quoteString,
  RowEncoder,
  RowParts,
  type RowValue,
} from '../portable/index.ts'
import { rulesIn } from '../row-security/rules-table.ts'
import type { OpenDatabase } from '../session/open-database.ts'
import type { SqliteSession } from '../session/session.ts'
import { type Connection, NOTHING_STICKY } from '../sqlite/connection.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { freshSeed } from '../sqlite/random.ts'
import { columnHistoryOf } from './column-history.ts'
import { findDevice } from './devices-table.ts'
import { withoutColumns } from './omitted-columns.ts'
import type { ReplicaPiece, ReplicaRead, ReplicaReadTable, ReplicaTable } from './replica-read.ts'

export interface ReplicaReading {
  /** Receives each response message. May block for backpressure. */
  readonly emit: (piece: ReplicaPiece) => void
  /** Index of the last log entry in the database. */
  readonly index: number
  /** Whether the caller has cancelled. */
  readonly isAbandoned?: (() => boolean) | undefined
  /** The time limit for finding the next group of rows. @default without limit */
  readonly timeBudgetMs?: number
}

/** The size of a chunk of rows. Small enough for the receiver to do other work between chunks. */
const PIECE_BYTES = 128 * 1024
/** The number of rows between two checks of the clock. */
const ROWS_PER_CLOCK_CHECK = 256
/** The heartbeat interval. */
const HEARTBEAT_MS = 1_000

/**
 * Streams the requested tables for a local replica. Throws `FEED_FILTER_INVALID`, and the same errors as
 * `SqlMachine.stream`.
 */
export function readForReplica(
  database: OpenDatabase<DatabaseFile>,
  read: ReplicaRead,
  { timeBudgetMs = Number.POSITIVE_INFINITY, ...reading }: ReplicaReading,
): void {
  const { now } = database.components
  let failure: unknown
  const crash = database.guarded(
    now(),
    (session) => {
      const reader = new ReplicaReader(database, session, read, { ...reading, timeBudgetMs })
      try {
        reader.run()
      } catch (error) {
        // These errors leave the session usable.
        if (!(error instanceof DebrosError || error instanceof StatementError)) throw error
        failure = error
      }
      return undefined
    },
    read.caller === undefined ? 'all' : 'by rules',
  )
  database.trim()
  if (reading.isAbandoned?.() === true) throw readAbandoned()
  if (failure instanceof Interrupted) throw readTooLong(timeBudgetMs)
  if (failure instanceof DebrosError) throw failure
  if (failure instanceof StatementError) {
    throw new DebrosError('FEED_QUERY_FAILED', `the rows cannot be read: ${failure.message}`)
  }
  if (crash !== undefined) throw readFailed(crash.message)
}

/** The estimated number of rows to send for a table, and the function that sends them. */
interface TablePlan {
  readonly rows: number
  readonly send: () => void
}

class ReplicaReader {
  readonly #database: OpenDatabase<DatabaseFile>
  readonly #session: SqliteSession
  readonly #read: ReplicaRead
  readonly #reading: Required<Pick<ReplicaReading, 'emit' | 'index' | 'timeBudgetMs'>>
  readonly #encoder = new RowEncoder()
  readonly #elapsedMs: () => number
  readonly #beganMs: number
  #waitedMs = 0
  /**
   * The current chunk size. It starts small, so that a client on a flaky link still receives whole chunks and can
   * resume after them.
   */
  #pieceBytes = PIECE_BYTES / 16
  #progressMs: number
  #emittedMs: number

  constructor(
    database: OpenDatabase<DatabaseFile>,
    session: SqliteSession,
    read: ReplicaRead,
    reading: ReplicaReading & { readonly timeBudgetMs: number },
  ) {
    this.#database = database
    this.#session = session
    this.#read = read
    this.#reading = reading
    this.#elapsedMs = database.components.elapsedMs
    this.#beganMs = this.#elapsedMs()
    this.#progressMs = this.#beganMs
    this.#emittedMs = this.#beganMs
    const { isAbandoned, timeBudgetMs } = reading
    session.guard.begin({
      kind: 'deadline',
      atMs: Number.POSITIVE_INFINITY,
      isAbandoned: () => isAbandoned?.() === true || this.#elapsedMs() > this.#progressMs + timeBudgetMs,
    })
  }

  run(): void {
    const { caller, device, onlyDescribes = false, acceptsClosed = false } = this.#read
    if (caller !== undefined) this.#session.connection.sticky = NOTHING_STICKY // hide other callers' counters
    this.#limit()
    const tables: (ReplicaTable & { readonly isNew: boolean })[] = []
    const closed: { readonly table: string; readonly reason: string }[] = []
    const planners: (() => TablePlan)[] = []
    for (const wanted of this.#read.tables) {
      try {
        const described = describeSynced(this.#session, wanted, this.#read)
        const table = { ...described, isNew: !isSameTable(wanted.schema, described.digest) }
        const order = keyTermsOf(table, (sql) => this.#session.connection.texts(sql)).map(({ sql }) => sql)
        const rows = rowsInOrder({ ...table, columns: sentColumns(table) }, wanted.where, order)
        if (acceptsClosed) this.#allowed(table, rows, false)
        tables.push(table)
        planners.push(() => this.#plan(table, this.#allowed(table, rows, wanted.have !== undefined), wanted))
      } catch (error) {
        if (!acceptsClosed || !hasErrorCode(error, 'FEED_FILTER_INVALID')) throw error
        // An empty database may belong to a new cluster that has yet to be restored from backup. Fail the read, so that
        // clients keep their rows and pending writes.
        if (this.#session.connection.texts('SELECT 1 FROM main.sqlite_schema LIMIT 1').length === 0)
          throw error
        closed.push({ table: wanted.name, reason: errorMessage(error) })
        planners.push(() => ({ rows: 0, send: () => this.#empty(wanted) }))
      }
    }
    const rules = caller && readRules(this.#session.connection, tables)
    this.#emit({ type: 'schema', tables, closed, rules })
    const plans = onlyDescribes ? [] : planners.map((plan) => plan())
    const rows = Math.ceil(plans.reduce((sum, plan) => sum + plan.rows, 0))
    if (rows > 0) this.#emit({ type: 'size', rows })
    for (const { send } of plans) send()
    const { index } = this.#reading
    this.#emit({
      type: 'end',
      index,
      device: findDevice(this.#session.connection, device),
      costMs: this.#elapsedMs() - this.#beganMs - this.#waitedMs,
    })
  }

  #limit(): ReturnType<SqliteSession['limit']> | undefined {
    const { caller } = this.#read
    return caller && this.#session.limit(caller, [], this.#database.components.analyses)
  }

  #emit(piece: ReplicaPiece): void {
    const readyMs = this.#elapsedMs()
    this.#reading.emit(piece)
    this.#progressMs = this.#elapsedMs()
    this.#emittedMs = this.#progressMs
    this.#waitedMs += this.#progressMs - readyMs
  }

  /** Tells the local replica to empty a table that can no longer be synced, unless it is known to be empty already. */
  #empty({ name: table, schema, have }: ReplicaReadTable): void {
    if (schema === undefined || have?.digests.every((byte) => byte === 0) === true) return
    this.#emit({ type: 'parts', table, parts: 1, differing: [0] })
    const digests = new Uint8Array(PART_DIGEST_BYTES)
    if (this.#read.tellsDigests === true) this.#emit({ type: 'digests', table, parts: 1, digests })
  }

  /**
   * Plans which rows to send, by comparing digests with the client's. Rows beyond the range that its digests cover are
   * always sent.
   */
  #plan(
    table: ReplicaTable & { readonly isNew: boolean },
    rows: string | undefined,
    wanted: ReplicaReadTable,
  ): TablePlan {
    const have = table.isNew ? undefined : wanted.have
    const { tellsDigests = false } = this.#read
    const columns = sentColumns(table)
    const key = table.key.map((column) => columns.indexOf(column))
    const partsOf = (parts: number): RowParts =>
      new RowParts({ parts, key, createHash: () => createHash('sha256') })
    const parts = have?.parts ?? 1
    const compared = have === undefined ? 0 : have.rows || Number.POSITIVE_INFINITY
    let count = have === undefined ? this.#count(rows) : 0
    const digestsOf = (found: RowParts): Uint8Array => {
      if (have !== undefined) this.#each(rows, (row) => count++ < compared && found.add(row))
      return found.digests()
    }
    const digests = digestsOf(partsOf(parts))
    const differing = have === undefined ? [0] : differingParts(have.digests, digests)
    const rest = Math.max(0, count - compared)
    const send = (): void => {
      const { name } = table
      const all = tellsDigests && (rest > 0 || have === undefined) ? partsOf(partsFor(count)) : undefined
      if (differing.length > 0) this.#emit({ type: 'parts', table: name, parts, differing })
      if (differing.length > 0 || rest > 0) {
        const [finder, differs] = [partsOf(parts), new Set(differing)]
        let place = 0
        this.#send({ name, columns }, rows, (row) => {
          all?.add(row)
          return place++ >= compared || differs.has(finder.partOf(row))
        })
      }
      if (tellsDigests)
        this.#emit({
          type: 'digests',
          table: name,
          parts: all?.parts ?? parts,
          digests: all?.digests() ?? digests,
        })
    }
    return { rows: rest + ((count - rest) * differing.length) / parts, send }
  }

  /** Sends the rows for which `picks` returns true. */
  #send(
    { name: table, columns }: Pick<ReplicaTable, 'name' | 'columns'>,
    rows: string | undefined,
    picks: (row: RowValue[]) => boolean,
  ): void {
    const encoder = this.#encoder
    const flush = (): void => {
      const bytes = encoder.take()
      encoder.clear()
      if (bytes.length > 0) this.#emit({ type: 'rows', table, columns, bytes })
    }
    encoder.clear()
    this.#each(rows, (row) => {
      if (!picks(row)) return
      encoder.addRow(row)
      if (encoder.length < this.#pieceBytes) return
      flush()
      this.#pieceBytes = Math.min(PIECE_BYTES, this.#pieceBytes * 1.25)
    })
    flush()
  }

  /**
   * Returns the SQL query `rows` unchanged if the caller may read the table. Returns undefined if the caller has lost
   * access, so that the table is emptied in its local replica. Throws if the caller never had access.
   */
  #allowed({ name }: ReplicaTable, rows: string, hadAccess: boolean): string | undefined {
    if (this.#read.caller === undefined) return rows
    try {
      this.#session.connection.use(this.#textOf(rows), () => {})
      return rows
    } catch (error) {
      if (!(error instanceof StatementError)) throw error
      if (hadAccess) return undefined
      throw invalidFilter(`${name} cannot be synced: ${error.message}`)
    }
  }

  /** The SQL that is passed to SQLite, after any rewriting for row-level security. */
  #textOf(sql: string): string {
    const limited = this.#limit()?.get(sql)
    if (limited === undefined) return sql
    if (limited.refusal !== undefined) throw new StatementError(limited.refusal, { reason: 'denied' })
    return limited.segments[0]?.sql ?? sql
  }

  /**
   * Counts only the rows that the caller may read. The number of hash buckets derives from this count, and would
   * otherwise reveal hidden rows.
   */
  #count(rows: string | undefined): number {
    let count = 0
    this.#each(rows && `SELECT count(*) FROM (${rows})`, ([found]) => {
      count = Number(found)
    })
    return count
  }

  #each(sql: string | undefined, run: (row: RowValue[]) => void): void {
    if (sql === undefined) return
    const { connection, guard } = this.#session
    const text = this.#textOf(sql)
    connection.seed(freshSeed())
    connection.use(text, (compiled) => {
      let left = ROWS_PER_CLOCK_CHECK
      while (compiled.step(guard)) {
        run(compiled.syncedRow())
        if (--left > 0) continue
        left = ROWS_PER_CLOCK_CHECK
        this.#noteProgress()
      }
    })
  }

  #noteProgress(): void {
    this.#progressMs = this.#elapsedMs()
    if (this.#progressMs < this.#emittedMs + HEARTBEAT_MS) return
    this.#emit({ type: 'rows', table: '', columns: [], bytes: new Uint8Array(0) })
  }
}

function readRules(connection: Connection, tables: readonly ReplicaTable[]): string[][] {
  const synced = new Set(tables.map(({ name }) => name.toLowerCase()))
  return rulesIn(connection)
    .filter(({ table, action }) => action === 'read' && synced.has(table.toLowerCase()))
    .map(({ table, allow }) => [table, allow])
}

/** Whether the table definitions match, ignoring indexes. */
function isSameTable(have: Uint8Array | undefined, digest: Uint8Array): boolean {
  return (
    have?.length === digest.length &&
    digest.subarray(0, SCHEMA_DIGEST_BYTES).every((byte, i) => byte === have[i])
  )
}

/** The size of each of the two hashes in a table's schema digest. */
const SCHEMA_DIGEST_BYTES = 16

/**
 * Describes a table for local replicas, which identify rows by primary key. Throws `FEED_FILTER_INVALID`, retryable if
 * there is no such table yet.
 */
function describeSynced(
  { connection, foreignKeys }: SqliteSession,
  { name, where = [], columns: wanted, omit = [] }: ReplicaReadTable,
  { acceptsClosed }: ReplicaRead,
): ReplicaTable {
  const listed = connection
    .texts(`PRAGMA main.table_list(${quoteString(name)})`)
    .find(([schema]) => schema === 'main')
  if (listed === undefined) {
    throw new DebrosError('FEED_FILTER_INVALID', `there is no table ${name}`, { retryable: true })
  }
  const [, table = '', type, , isWithoutRowId] = listed
  if (type !== 'table' || !isWatchable(table)) {
    const what = type === 'table' ? 'an internal table' : `a ${type}${type === 'view' ? '' : ' table'}`
    throw invalidFilter(`${table} is ${what}, and only ordinary tables can be synced`)
  }
  const info = connection.texts(`PRAGMA main.table_xinfo(${quoteString(table)})`)
  const columns = info.filter(([, , , , , , hidden]) => hidden === '0').map(([, column = '']) => column)
  const key = primaryKeyOf(info)
  if (key.length === 0)
    throw invalidFilter(`${table} has no PRIMARY KEY, by which replicas identify its rows`)
  const all = info.map(([, column = '']) => column)
  const isIn = (list: readonly string[]) => (column: string) =>
    list.some((other) => foldCase(other) === foldCase(column))
  // Filters cannot use generated columns, because change events do not contain them.
  const compared = checkConditions(where).find(
    (column) =>
      !isIn(isIn(all)(column) || isWithoutRowId === '1' ? columns : ['rowid', 'oid', '_rowid_'])(column),
  )
  if (compared !== undefined)
    throw invalidFilter(`\`where\` needs a column ${compared} in ${table} that is not generated`)
  const statements = connection.texts(
    `SELECT sql FROM main.sqlite_schema WHERE tbl_name = ${quoteString(table)} AND type IN ('table', 'index')
      AND sql IS NOT NULL ORDER BY type DESC, rowid`,
  )
  const unwanted = new Set(omit.map(foldCase))
  const synced = [...key, ...(wanted ?? all).filter((column) => !unwanted.has(foldCase(column)))]
  const unsynced = columns.filter((column) => !isIn(synced)(column))
  const { sql, omitted } = withoutColumns(statements.flat(), all, unsynced)
  const missing = wanted?.find((column) => !isIn(all)(column) || isIn(omitted)(column))
  if (missing !== undefined)
    throw invalidFilter(`${table} has no column ${missing}, or generates it from omitted columns`)
  // An unknown name is a typo at the first sync. Later it is a dropped column, which the replica does not miss.
  const [known, left] = [new Set(all.map(foldCase)), new Set(omitted.map(foldCase))]
  const kept = [...unwanted].find((column) => (known.has(column) ? !left.has(column) : !acceptsClosed))
  if (kept !== undefined)
    throw invalidFilter(`\`omit\` needs a column ${kept} in ${table} that is neither a key nor generated`)
  const enforcesForeignKeys =
    foreignKeys && connection.texts(`PRAGMA main.foreign_key_list(${quoteString(table)})`).length > 0
  const ids = digestSuffix(all, columnHistoryOf(connection, table))
  const form = digestOf([table, sentColumns({ columns, omitted }), key, sql.slice(0, 1), ...ids])
  const digest = new Uint8Array([
    ...form,
    ...digestOf(enforcesForeignKeys ? [true, ...sql] : sql.slice(1)),
    ...ids,
  ])
  return { name: table, sql, columns, omitted, enforcesForeignKeys, key, digest }
}

function sentColumns({ columns, omitted }: Pick<ReplicaTable, 'columns' | 'omitted'>): string[] {
  return columns.filter((column) => !omitted.includes(column))
}

function digestOf(what: unknown): Buffer {
  return createHash('sha256').update(JSON.stringify(what)).digest().subarray(0, SCHEMA_DIGEST_BYTES)
}

/** Builds the query that returns rows in the order in which client and cluster both compute their digests. */
export function rowsInOrder(
  { name, columns, key }: Pick<ReplicaTable, 'name' | 'columns' | 'key'>,
  where: ReplicaReadTable['where'] = [],
  order = key.map(quoteIdentifier),
): string {
  // Qualified, because SQLite would take the quoted name of a dropped column for a string.
  const column = (other: string): string => `${quoteIdentifier(name)}.${quoteIdentifier(other)}`
  const hasKey = key.map((part) => `${column(part)} IS NOT NULL`) // NULL keys do not identify a row
  const conditions = [...hasKey, conditionsToSql(where, name)]
  return `SELECT ${columns.map(column).join(', ')} FROM ${quoteIdentifier(name)} WHERE ${conditions.join(' AND ')} ORDER BY ${order.join(', ')}`
}
