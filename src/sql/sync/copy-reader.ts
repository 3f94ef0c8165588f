/**
 * Reads tables for a local replica, at one version of the database. If the client sends its digests, only the parts
 * that differ are returned. Rows are encoded here, so no other thread has to process them.
 */
import { createHash } from 'node:crypto'
import { DebrosError } from '../../base/index.ts'
import { isWatchable, primaryKeyOf } from '../changes/watched-schema.ts'
import type { OpenDatabase } from '../engine/open-database.ts'
import { Interrupted, readAbandoned, readFailed, readTooLong, StatementError } from '../errors.ts'
import {
  conditionsToSql,
  differingParts,
  partsFor,
  quoteIdentifier,
  quoteString,
  RowEncoder,
  RowParts,
  type RowValue,
} from '../portable/index.ts'
import { type Rule, rulesIn } from '../row-security/rules-table.ts'
import type { SqliteSession } from '../session/session.ts'
import { type Connection, NOTHING_STICKY } from '../sqlite/connection.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { freshSeed } from '../sqlite/random.ts'
import type { SqlStatement } from '../types.ts'
import type { CopyPiece, CopyRead, CopyReadTable, CopyTable, RuledSchema } from './copy-read.ts'
import { findDevice } from './devices-table.ts'

export interface CopyReading {
  /** Receives the pieces. May wait until somebody takes them. */
  readonly emit: (piece: CopyPiece) => void
  /** Index of the last log entry in the database. */
  readonly index: number
  /** Whether nobody waits for the result. */
  readonly isAbandoned?: (() => boolean) | undefined
  /** How long it may take to find some rows. @default without limit */
  readonly timeBudgetMs?: number
}

/** Rows that are sent together. Few enough for the receiver to do other work in between. */
const PIECE_BYTES = 128 * 1024
/** The number of rows between two checks of the clock. */
const ROWS_PER_LOOK = 256
/** The heartbeat interval. */
const SIGN_MS = 1_000

/** Throws `FEED_FILTER_INVALID`, and what `SqlMachine.stream` does. */
export function readCopy(
  database: OpenDatabase<DatabaseFile>,
  read: CopyRead,
  { timeBudgetMs = Number.POSITIVE_INFINITY, ...reading }: CopyReading,
): void {
  const { now } = database.components
  let failure: unknown
  const crash = database.guarded(
    now(),
    (session) => {
      const reader = new CopyReader(database, session, read, { ...reading, timeBudgetMs })
      try {
        reader.run()
      } catch (error) {
        // These do not harm the session.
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

class CopyReader {
  readonly #database: OpenDatabase<DatabaseFile>
  readonly #session: SqliteSession
  readonly #read: CopyRead
  readonly #reading: Required<Pick<CopyReading, 'emit' | 'index' | 'timeBudgetMs'>>
  readonly #encoder = new RowEncoder()
  readonly #elapsedMs: () => number
  readonly #beganMs: number
  #waitedMs = 0
  /** Starts small, so that a link that drops often still completes pieces, after which it can resume. */
  #pieceBytes = PIECE_BYTES / 16
  #lookedMs: number
  #toldMs: number

  constructor(
    database: OpenDatabase<DatabaseFile>,
    session: SqliteSession,
    read: CopyRead,
    reading: CopyReading & { readonly timeBudgetMs: number },
  ) {
    this.#database = database
    this.#session = session
    this.#read = read
    this.#reading = reading
    this.#elapsedMs = database.components.elapsedMs
    this.#beganMs = this.#elapsedMs()
    this.#lookedMs = this.#beganMs
    this.#toldMs = this.#beganMs
    const { isAbandoned, timeBudgetMs } = reading
    session.guard.begin({
      kind: 'deadline',
      atMs: Number.POSITIVE_INFINITY,
      isAbandoned: () => isAbandoned?.() === true || this.#elapsedMs() > this.#lookedMs + timeBudgetMs,
    })
  }

  run(): void {
    const { caller, device, onlyDescribes = false, tables } = this.#read
    if (caller !== undefined) this.#session.connection.sticky = NOTHING_STICKY // others must not show in the counters
    this.#limit([])
    const described = tables.map(({ name }) => describeCopied(this.#session.connection, name))
    this.#limit(described.map((table, i) => rowsInOrder(table, tables[i]?.where)))
    const isNew = described.map(({ digest }, i) => !isSameTable(tables[i]?.schema, digest))
    const withNews = described.map((table, i) => ({ ...table, isNew: isNew[i] as boolean })) // one for each
    this.#emit({
      type: 'schema',
      tables: withNews,
      closed: [],
      ruled: caller && ruledSchema(this.#session.connection, described),
    })
    if (!onlyDescribes) {
      for (const [i, table] of withNews.entries()) this.#readTable(table, tables[i] as CopyReadTable)
    }
    const { index } = this.#reading
    this.#emit({
      type: 'end',
      index,
      device: findDevice(this.#session.connection, device),
      costMs: this.#elapsedMs() - this.#beganMs - this.#waitedMs,
    })
  }

  #limit(statements: readonly SqlStatement[]): ReturnType<SqliteSession['limit']> | undefined {
    const { caller } = this.#read
    return caller && this.#session.limit(caller, statements, this.#database.components.analyses)
  }

  #emit(piece: CopyPiece): void {
    const readyMs = this.#elapsedMs()
    this.#reading.emit(piece)
    this.#lookedMs = this.#elapsedMs()
    this.#toldMs = this.#lookedMs
    this.#waitedMs += this.#lookedMs - readyMs
  }

  #readTable(table: CopyTable & { readonly isNew: boolean }, { where, have }: CopyReadTable): void {
    const { name, columns, key, isNew } = table
    const { tellsDigests = false } = this.#read
    const rows = this.#allowed(table, rowsInOrder(table, where), have !== undefined)
    const places = key.map((column) => columns.indexOf(column))
    const partsOf = (parts: number): RowParts =>
      new RowParts({ parts, key: places, createHash: () => createHash('sha256') })
    if (have === undefined || isNew) {
      const found = tellsDigests ? partsOf(partsFor(this.#count(rows))) : undefined
      this.#emit({ type: 'parts', table: name, parts: 1, differing: [0] })
      this.#send(table, rows, (row) => {
        found?.add(row)
        return true
      })
      if (found === undefined) return
      const { parts } = found
      this.#emit({ type: 'digests', table: name, parts, digests: found.digests() })
      return
    }
    const { parts } = have
    const found = partsOf(parts)
    this.#each(rows, (row) => found.add(row))
    const digests = found.digests()
    const differing = differingParts(have.digests, digests)
    if (differing.length > 0) {
      this.#emit({ type: 'parts', table: name, parts, differing })
      const differs = new Uint8Array(parts)
      for (const part of differing) differs[part] = 1
      this.#send(table, rows, (row) => differs[found.partOf(row)] === 1)
    }
    if (tellsDigests) this.#emit({ type: 'digests', table: name, parts, digests })
  }

  /** Sends the rows for which `picks` returns true. */
  #send(
    { name: table, columns }: CopyTable,
    rows: SqlStatement | undefined,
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
   * Undefined if the caller has lost access to the table, which empties its local replica. Throws the reason if it
   * never had access.
   */
  #allowed({ name }: CopyTable, rows: SqlStatement, couldBefore: boolean): SqlStatement | undefined {
    if (this.#read.caller === undefined) return rows
    try {
      this.#session.connection.use(this.#textOf(rows.sql), () => {})
      return rows
    } catch (error) {
      if (!(error instanceof StatementError)) throw error
      if (couldBefore) return undefined
      throw new DebrosError('FEED_FILTER_INVALID', `${name} cannot be copied: ${error.message}`)
    }
  }

  /** The text as SQLite gets it. */
  #textOf(sql: string): string {
    const limited = this.#limit([])?.get(sql)
    if (limited === undefined) return sql
    if (limited.refusal !== undefined) throw new StatementError(limited.refusal)
    return limited.segments[0]?.sql ?? sql
  }

  /** Counts the rows that the caller may read. Hidden rows must not influence anything, even the number of parts. */
  #count(rows: SqlStatement | undefined): number {
    let count = 0
    this.#each(rows && { ...rows, sql: `SELECT count(*) FROM (${rows.sql})` }, ([found]) => {
      count = Number(found)
    })
    return count
  }

  #each(statement: SqlStatement | undefined, run: (row: RowValue[]) => void): void {
    if (statement === undefined) return
    const { connection, guard } = this.#session
    const text = this.#textOf(statement.sql)
    connection.seed(freshSeed())
    connection.use(text, (compiled) => {
      compiled.bind(statement, 0)
      let left = ROWS_PER_LOOK
      while (compiled.step(guard)) {
        run(compiled.exactRow())
        if (--left > 0) continue
        left = ROWS_PER_LOOK
        this.#look()
      }
    })
  }

  #look(): void {
    this.#lookedMs = this.#elapsedMs()
    if (this.#lookedMs < this.#toldMs + SIGN_MS) return
    this.#emit({ type: 'rows', table: '', columns: [], bytes: new Uint8Array(0) })
  }
}

function ruledSchema(connection: Connection, tables: readonly CopyTable[]): RuledSchema {
  const copied = new Set(tables.map(({ name }) => name.toLowerCase()))
  const concerns = ({ table, action }: Rule): boolean => action === 'read' && copied.has(table.toLowerCase())
  return {
    list: connection.texts('PRAGMA main.table_list'),
    views: connection.texts("SELECT name, sql FROM main.sqlite_schema WHERE type = 'view'"),
    rules: rulesIn(connection)
      .filter(concerns)
      .map(({ table, allow }) => [table, allow]),
  }
}

/** Whether the rows have the same form. The indexes may differ. */
function isSameTable(have: Uint8Array | undefined, digest: Uint8Array): boolean {
  return (
    have?.length === digest.length &&
    digest.subarray(0, SCHEMA_DIGEST_BYTES).every((byte, i) => byte === have[i])
  )
}

/** Half of a table's digest. */
const SCHEMA_DIGEST_BYTES = 16

/**
 * Describes a table for local replicas, which identify rows by primary key. Throws `FEED_FILTER_INVALID`, retryable if
 * there is no such table yet.
 */
function describeCopied(connection: Connection, name: string): CopyTable {
  const listed = connection
    .texts(`PRAGMA main.table_list(${quoteString(name)})`)
    .find(([schema]) => schema === 'main')
  if (listed === undefined) {
    throw new DebrosError('FEED_FILTER_INVALID', `there is no table ${name}`, { retryable: true })
  }
  const [, table = '', type] = listed
  if (type !== 'table' || !isWatchable(table)) {
    const what = type === 'table' ? 'an internal table' : `a ${type}${type === 'view' ? '' : ' table'}`
    throw invalid(`${table} is ${what}, and only ordinary tables can be copied`)
  }
  const info = connection.texts(`PRAGMA main.table_xinfo(${quoteString(table)})`)
  const columns = info.filter(([, , , , , , hidden]) => hidden === '0').map(([, column = '']) => column)
  const key = primaryKeyOf(info)
  if (key.length === 0) throw invalid(`${table} has no PRIMARY KEY, by which copies know its rows`)
  const statements = connection.texts(
    `SELECT type, sql FROM main.sqlite_schema
      WHERE tbl_name = ${quoteString(table)} AND type IN ('table', 'index') AND sql IS NOT NULL ORDER BY rowid`,
  )
  const [own, indexes] = ['table', 'index'].map((kind) =>
    statements.filter(([type]) => type === kind).map(([, sql = '']) => sql),
  ) as [string[], string[]]
  const digest = Buffer.concat([digestOf([table, columns, key, own]), digestOf(indexes)])
  return { name: table, sql: [...own, ...indexes], columns, omitted: [], key, digest: new Uint8Array(digest) }
}

function digestOf(what: unknown): Buffer {
  return createHash('sha256').update(JSON.stringify(what)).digest().subarray(0, SCHEMA_DIGEST_BYTES)
}

/** Reads the rows in the order in which both sides compute their digests. */
export function rowsInOrder(
  { name, columns, key }: Pick<CopyTable, 'name' | 'columns' | 'key'>,
  where: CopyReadTable['where'] = [],
): SqlStatement {
  // Qualified, because SQLite would take the quoted name of a dropped column for a string.
  const column = (other: string): string => `${quoteIdentifier(name)}.${quoteIdentifier(other)}`
  const { sql, positional } = conditionsToSql(where, name)
  const conditions = [
    ...key.map((part) => `${column(part)} IS NOT NULL`), // nothing tells such rows apart
    sql,
  ]
  return {
    sql: `SELECT ${columns.map(column).join(', ')} FROM ${quoteIdentifier(name)} WHERE ${conditions.join(' AND ')} ORDER BY ${key.map(column).join(', ')}`,
    positional,
    named: {},
  }
}

function invalid(message: string): DebrosError {
  return new DebrosError('FEED_FILTER_INVALID', message)
}
