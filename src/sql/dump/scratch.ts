/**
 * Work on a copy of a database, separate from the replicated state: checking whether a file may replace a
 * database, compacting it, dumping it as SQL. All of that can take long, so every copy has its own thread,
 * see `scratch-thread.ts`.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { assert, DebrosError, errorMessage } from '../../base/index.ts'
import { CHUNK_BYTES } from '../engine/snapshot-format.ts'
import { imageInvalid, StatementError, scratchFailed } from '../errors.ts'
import { SQL_DATABASE_BYTES_MAX } from '../limits.ts'
import { type BlockFile, temporaryIn, type VfsFile } from '../pages/block-file.ts'
import { imageOf, normalizeHeader } from '../pages/database-image.ts'
import { TemporaryFile } from '../pages/page-disk.ts'
import { quoteIdentifier, quoteString, SqlTokens } from '../portable/index.ts'
import { SessionFactory, type SqliteSession } from '../session/session.ts'
import { type Connection, HARMLESS, NOTHING_STICKY } from '../sqlite/connection.ts'
import type { SqliteBinary } from '../sqlite/sqlite-binary.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import { checkScript } from './check-script.ts'
import { dumpSql } from './dump.ts'
import { inspectText } from './inspect-text.ts'
import { describeMissingFeatures, describeOversizedRow } from './load-checks.ts'

const VIRTUAL_TABLES = "sqlite_schema WHERE sql LIKE 'CREATE VIRTUAL TABLE %'"
const LIBSQL_INDEXES = "SELECT 1 FROM sqlite_schema WHERE name = 'libsql_vector_meta_shadow'"
const USE_DUMP = "libSQL's vector indexes have another format, so import a SQL dump instead of the file"

export interface TableSize {
  readonly name: string
  readonly rows: number
}

export class Scratch {
  readonly #sessions: SessionFactory
  readonly #file: BlockFile

  /** Data that does not fit in a small cache spills to `directory`. @default everything is in memory */
  constructor(binary: SqliteBinary, directory?: string) {
    const disk = directory === undefined ? undefined : new TemporaryFile(directory, { failsWhenFull: true })
    this.#file = temporaryIn(disk)
    this.#sessions = new SessionFactory(binary, false, { locking: 'normal' }) // `normal` allows dumping values of any size
  }

  /** Appends to the file. Throws `SQL_IMAGE_INVALID` if it becomes too large. */
  write(chunk: Uint8Array): void {
    if (this.#file.size + chunk.length > SQL_DATABASE_BYTES_MAX) {
      throw imageInvalid(`it is larger than ${SQL_DATABASE_BYTES_MAX} bytes`)
    }
    try {
      this.#file.write(chunk, this.#file.size)
    } catch (error) {
      throw failed('making a copy', error)
    }
  }

  /**
   * Validates the file for import, and converts its header to the replicated form. Throws `SQL_IMAGE_INVALID`. Replicas
   * must not discover problems later, so the pages must be valid, the schema must contain only what allowed statements
   * could create, and no write may need a feature that this SQLite build lacks. The contents of virtual tables are not
   * checked: any writer can damage them, which harms no node, and must not make a backup useless. For the same
   * reason, triggers in a cluster's backup may call unknown functions.
   */
  check(isBackup = false): void {
    this.#check(this.#file, isBackup)
  }

  /** Like {@link check}, for a file on disk, which is neither changed nor read into memory as a whole. */
  checkAt(path: string): void {
    const file = new DiskFile(path)
    try {
      this.#check(file)
    } finally {
      file.close()
    }
  }

  #check(file: VfsFile, isBackup = false): void {
    normalizeHeader(file)
    try {
      const { connection } = this.#open('write', file)
      checkSchema(connection)
      const missing = describeMissingFeatures(connection, [], isBackup)
      if (missing !== undefined) throw new Error(missing)
      const oversized = describeOversizedRow(connection, file.size)
      if (oversized !== undefined) throw new Error(oversized)
      connection.run('PRAGMA ignore_check_constraints = ON') // rows that violate constraints are not corruption
      const problem = corruptionIn(connection, "'sqlite_schema'") ?? corruptionOfTables(connection)
      if (problem !== undefined)
        throw new Error(connection.column(LIBSQL_INDEXES).length > 0 ? `${problem}; ${USE_DUMP}` : problem)
    } catch (error) {
      throw imageInvalid(errorMessage(error))
    }
  }

  /** The virtual tables that fail their own integrity check. */
  damagedTables(): string[] {
    const { connection } = this.#open('read')
    return connection.column(`SELECT name FROM ${VIRTUAL_TABLES}`).filter((name) => {
      return columnOrNothing(connection, `PRAGMA integrity_check(${quoteString(name)})`)[0] !== 'ok'
    })
  }

  vacuum(): void {
    try {
      this.#open('write').connection.run('VACUUM')
    } catch (error) {
      throw scratchFailed('VACUUM', error)
    }
  }

  /** The tables and their numbers of rows, as JSON. A virtual table that cannot be read has none. */
  contents(): Generator<Uint8Array<ArrayBuffer>> {
    const { connection } = this.#open('read')
    const names = connection.column(
      "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite~_%' ESCAPE '~' ORDER BY name",
    )
    const tables: readonly TableSize[] = names.map((name) => {
      const [rows = 0] = columnOrNothing(connection, `SELECT count(*) FROM ${quoteIdentifier(name)}`)
      return { name, rows: Number(rows) }
    })
    return encoded([JSON.stringify(tables)])
  }

  /** Yields the file in chunks. Consume them all before calling any other method. */
  read(): Generator<Uint8Array<ArrayBuffer>> {
    return chunksOf(imageOf(this.#file.snapshot()))
  }

  /**
   * Treats the file as a SQL script, and yields it in the form to replicate, rewritten if necessary. Throws
   * `LOAD_INVALID` if it cannot be imported.
   */
  text(trustsIndexes = false): Generator<Uint8Array<ArrayBuffer>> {
    return chunksOf(this.#inspected(trustsIndexes))
  }

  /** Like {@link text}, but only checks the script, and also for the faults that an import finds by running it. */
  checkText(trustsIndexes: boolean): void {
    try {
      checkScript(this.#inspected(trustsIndexes), this.#open('write', this.#file.newTemporary()).connection)
    } catch (error) {
      if (!(error instanceof StatementError)) throw failed('the look at the text', error)
      throw new DebrosError('LOAD_INVALID', `not a SQLite file or a complete SQL dump: ${error.message}`)
    }
  }

  #inspected(trustsIndexes: boolean): BlockFile {
    try {
      const { text, refusal } = inspectText(this.#file, (file) => this.#open('write', file), trustsIndexes)
      if (refusal !== undefined)
        throw new DebrosError('LOAD_INVALID', `not a text that can be loaded: ${refusal}`)
      return text
    } catch (error) {
      throw failed('the look at the text', error)
    }
  }

  /**
   * The whole database as SQL text, or only these tables with everything that belongs to them. Throws `BACKUP_INVALID`
   * if a table does not exist.
   */
  dump(tables: readonly string[] | undefined): Generator<Uint8Array<ArrayBuffer>> {
    try {
      return encoded(dumpSql(this.#open('read').connection, tables))
    } catch (error) {
      throw failed('the dump', error)
    }
  }

  #open(access: 'read' | 'write', file: VfsFile = this.#file): SqliteSession {
    const session = this.#sessions.open(file, NOTHING_STICKY)
    session.vfs.begin(Date.now(), access)
    return session
  }
}

/** Runs the file's schema through the SQL filter, because the statements that created it were never checked. */
function checkSchema(connection: Connection): void {
  const analyses = new AnalysisCache()
  for (const sql of connection.column('SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL')) {
    const { segments, refusalAtFirstLevel: refusal } = analyses.get(sql)
    if (refusal !== undefined) throw new Error(refusal)
    if (segments.length !== 1 || segments[0]?.verb !== 'create') throw new Error('its schema is damaged')
    // SQLite always stores a virtual table's SQL with exactly this prefix, so any other spelling means corruption.
    // Other code relies on the prefix to identify virtual tables.
    if (isVirtual(sql) && !sql.startsWith('CREATE VIRTUAL TABLE ')) throw new Error('its schema is damaged')
  }
}

/**
 * Checks all pages, tables and indexes. SQLite would also open and check each virtual table, so a transaction removes
 * those from the schema first. It is never committed, and stays in the cache, so the file does not change.
 */
function corruptionOfTables(connection: Connection): string | undefined {
  connection.run('PRAGMA cache_spill = OFF')
  connection.setForbiddenPragma('writable_schema = ON')
  connection.run('BEGIN')
  connection.run(`DELETE FROM ${VIRTUAL_TABLES}`)
  connection.setForbiddenPragma('writable_schema = RESET')
  const tables = connection.column("SELECT name FROM sqlite_schema WHERE type = 'table'")
  return corruptionIn(connection, String(2 ** 31 - 1), tables)
}

/**
 * The first problem that `integrity_check` finds with this argument. A generated column that fails on a row ends that
 * check, after the pages. Each of `tables` is then checked on its own.
 */
function corruptionIn(connection: Connection, argument: string, tables: string[] = []): string | undefined {
  return connection.useOnce(`PRAGMA integrity_check(${argument})`, (statement) => {
    try {
      while (statement.step()) {
        const verdict = String(statement.row(Infinity, Infinity)[0])
        if (!HARMLESS.test(verdict)) return verdict
      }
      return undefined
    } catch (error) {
      if (!(error instanceof StatementError)) throw error
      return tables.map((name) => corruptionIn(connection, quoteString(name))).find(Boolean)
    }
  })
}

function columnOrNothing(connection: Connection, sql: string): string[] {
  try {
    return connection.column(sql)
  } catch (error) {
    if (error instanceof StatementError) return []
    throw error
  }
}

function isVirtual(sql: string): boolean {
  const tokens = new SqlTokens(sql)
  return tokens.next() && tokens.next() && tokens.name() === 'virtual'
}

function* chunksOf(file: Pick<BlockFile, 'size' | 'read'>): Generator<Uint8Array<ArrayBuffer>> {
  for (let at = 0; at < file.size; ) {
    const chunk = new Uint8Array(Math.min(CHUNK_BYTES, file.size - at))
    at += file.read(chunk, at)
    yield chunk
  }
}

/** Buffers the small strings of a dump into chunks, and yields large ones immediately. */
function* encoded(texts: Iterable<string>): Generator<Uint8Array<ArrayBuffer>> {
  const encoder = new TextEncoder()
  let gathered = ''
  try {
    for (const text of texts) {
      gathered += text
      if (gathered.length < CHUNK_BYTES) continue
      yield encoder.encode(gathered)
      gathered = ''
    }
  } catch (error) {
    throw failed('the dump', error)
  }
  if (gathered.length > 0) yield encoder.encode(gathered)
}

function failed(what: string, error: unknown): DebrosError {
  return error instanceof DebrosError ? error : scratchFailed(what, error)
}

/**
 * A database file on disk, which SQLite can check without loading all of it into memory. The file is never modified:
 * changes that the check makes to the header are held in memory.
 */
class DiskFile implements VfsFile {
  readonly #file: number
  #size: number
  #header = new Uint8Array(0)

  /** Opens the file. Errors of the operating system are thrown unchanged. */
  constructor(path: string) {
    this.#file = openSync(path, 'r')
    this.#size = fstatSync(this.#file).size
  }

  get size(): number {
    return this.#size
  }

  read(target: Uint8Array, offset: number): number {
    const wanted = Math.min(target.length, Math.max(0, this.#size - offset))
    let count = 0
    while (count < wanted) {
      const read = readSync(this.#file, target, count, wanted - count, offset + count)
      if (read === 0) break // the file has been truncated
      count += read
    }
    if (offset < this.#header.length) target.set(this.#header.subarray(offset, offset + count))
    return count
  }

  write(source: Uint8Array, offset: number): void {
    assert(offset === 0 && source.length <= this.#size, 'only the header of a file that is checked changes')
    this.#header = source.slice()
  }

  truncate(size: number): void {
    this.#size = Math.min(this.#size, size)
  }

  close(): void {
    closeSync(this.#file)
  }
}
