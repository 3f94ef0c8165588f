/**
 * Dumps a database as SQL, in the format of rqlite and SQLite's shell: the tables in name order, each with its rows,
 * then indexes, triggers and views. Running the dump on an empty database reproduces the original. That includes
 * implicit rowids, to which a search index or an app may refer: a row names its rowid if SQLite would give it another.
 *
 * A full-text table is dumped as INSERTs of its documents. Its shadow tables are dumped instead if it stores no
 * documents (it has external content or is contentless), or if the documents alone cannot restore it. Creating the
 * table also creates those shadow tables, so the dump empties and refills them. SQLite's internal tables follow the
 * ordinary tables, because they only exist once earlier statements have made SQLite create them.
 */
import { isUtf8 } from 'node:buffer'
import { rowIdAlias } from '../changes/watched-schema.ts'
import { quoteIdentifier, STORED_SETTINGS, stringExpression, wordsOf } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { Statement } from '../sqlite/statement.ts'
import { type DumpedTable, type DumpSchema, readDumpSchema, type SchemaEntry } from './dump-schema.ts'

/**
 * Yields the dump as string fragments. A string or blob value is never split, however large. `names` restricts the dump
 * to these tables and everything that belongs to them. Throws `BACKUP_INVALID` if a named table does not exist.
 */
export function dumpSql(connection: Connection, names: readonly string[] | undefined): Generator<string> {
  return statements(connection, readDumpSchema(connection, names), names === undefined)
}

function* statements(
  connection: Connection,
  { tables, others }: DumpSchema,
  isWhole: boolean,
): Generator<string> {
  yield 'PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n'
  const late = new Set(tables.filter(({ isLate }) => isLate).map(({ name }) => name))
  for (const table of tables) if (!late.has(table.name)) yield* tableOf(connection, table)
  yield* sequencesOf(connection, tables, isWhole)
  if (tables.some(({ name }) => name === 'sqlite_stat1')) {
    yield 'ANALYZE "sqlite_master";\n'
    yield* insertsOf(connection, 'sqlite_stat1')
  }
  for (const { table, sql } of others) if (!late.has(table)) yield ended(sql)
  for (const table of tables) if (late.has(table.name)) yield* tableOf(connection, table)
  for (const { table, sql } of others) if (late.has(table)) yield ended(sql)
  if (isWhole) yield* numbersOf(connection)
  // Make the dump reload the schema. Otherwise an R*Tree would keep using the tree depth that it cached before its
  // shadow tables were filled.
  if (tables.some(({ kind }) => kind === 'virtual')) yield 'PRAGMA writable_schema=RESET;\n'
  yield 'COMMIT;\n'
}

function* tableOf(connection: Connection, table: DumpedTable): Generator<string> {
  const { kind, name, sql } = table
  if (kind === 'covered' || kind === 'own') return
  if (kind === 'shadow') yield* shadowHead(table)
  else yield ended(sql)
  if (kind === 'virtual') return
  const columns = connection.texts(`PRAGMA table_xinfo(${quoteIdentifier(name)})`).map(([, one = '']) => one)
  const rowid = table.hasImplicitRowids ? rowIdAlias(columns) : undefined
  yield* insertsOf(connection, name, kind === 'documents' ? { key: 'docid' } : { key: rowid, isRowid: true })
}

/**
 * Creates a shadow table if necessary, and empties it. Some shadow tables are created with their virtual table, others
 * only on first use.
 */
function* shadowHead({ name, sql }: SchemaEntry): Generator<string> {
  yield ended(sql.replace(/^CREATE\s+TABLE\s+/i, 'CREATE TABLE IF NOT EXISTS '))
  yield `DELETE FROM ${quoteIdentifier(name)};\n`
}

/**
 * Terminates a schema statement with a semicolon. SQLite stores statements verbatim, so a trailing comment must be
 * closed first, or it would swallow the semicolon.
 */
function ended(sql: string): string {
  const end = ['', '\n', '*/'].find((closing) => wordsOf(`${sql}${closing};`).at(-1)?.symbol === ';') ?? ''
  return `${sql}${end};\n`
}

/**
 * Dumps the AUTOINCREMENT counters. SQLite creates their table, `sqlite_sequence`, when it is first needed, and never
 * drops it.
 */
function* sequencesOf(
  connection: Connection,
  tables: readonly DumpedTable[],
  isWhole: boolean,
): Generator<string> {
  const counted = tables.filter(
    ({ kind, sql }) => kind === 'rows' && wordsOf(sql).some(({ word }) => word === 'autoincrement'),
  )
  if (counted.length === 0) return
  const names = counted.map(({ name }) => stringExpression(name)).join(',')
  const where = isWhole ? '' : ` WHERE name IN (${names})`
  yield `DELETE FROM "sqlite_sequence"${where};\n`
  yield* insertsOf(connection, 'sqlite_sequence', { where })
}

/**
 * Dumps the PRAGMA values stored in the file: `application_id`, `user_version` (usually a schema version), and the
 * namespace's settings.
 */
function* numbersOf(connection: Connection): Generator<string> {
  for (const name of ['application_id', 'user_version', ...STORED_SETTINGS]) {
    const [[value = '0'] = []] = connection.texts(`PRAGMA ${name}`)
    if (value !== '0') yield `PRAGMA ${name}=${value};\n`
  }
}

interface InsertOptions {
  readonly key?: string | undefined
  readonly isRowid?: boolean
  readonly where?: string
}

/**
 * Dumps a table's rows as INSERTs, without generated columns, which cannot be inserted. `key` names a hidden column to
 * include. A rowid is left out where it follows the previous one.
 */
function* insertsOf(
  connection: Connection,
  table: string,
  { key, isRowid = false, where = '' }: InsertOptions = {},
): Generator<string> {
  const columns = connection
    .texts(`PRAGMA table_info(${quoteIdentifier(table)})`)
    .map(([, name = '']) => name)
  if (columns.length === 0) return
  if (key !== undefined) columns.unshift(key)
  const order = key !== undefined && isRowid ? ` ORDER BY ${key}` : ''
  const sql = `SELECT ${columns.map(quoteIdentifier).join(', ')} FROM ${quoteIdentifier(table)}${where}${order}`
  const statement = connection.prepare(sql)
  if (statement === undefined) return
  try {
    const plain = `INSERT INTO ${quoteIdentifier(table)} VALUES(`
    const named = `INSERT INTO ${quoteIdentifier(table)}(${columns.map(quoteIdentifier).join(',')}) VALUES(`
    let previous = 0n
    while (statement.step()) {
      let first = 0
      if (order !== '') {
        const rowid = BigInt(statement.value(0) as number | bigint) // a rowid is an integer
        if (rowid === previous + 1n) first = 1
        previous = rowid
      }
      let text = key === undefined || first === 1 ? plain : named
      for (let column = first; column < columns.length; column++) {
        if (column > first) text += ','
        for (const piece of literal(statement, column)) {
          text += piece
          if (text.length < PIECE_LENGTH) continue
          yield text
          text = ''
        }
      }
      yield `${text});\n`
    }
  } finally {
    statement.finalize()
  }
}

const PIECE_LENGTH = 64 * 1024

const HEX_PIECE_BYTES = 32 * 1024

/** Yields a column of the current row as a SQL literal, in fragments. */
function* literal(statement: Statement, column: number): Generator<string> {
  switch (statement.storageClass(column)) {
    case 'integer':
      yield String(statement.value(column))
      return
    case 'real':
      yield realLiteral(statement.value(column) as number) // the storage class says so
      return
    case 'text': {
      const bytes = statement.textBytes(column)
      // A string literal cannot hold a NUL or invalid UTF-8, so such values are dumped as a blob cast to TEXT.
      if (!bytes.includes(0) && isUtf8(bytes)) yield stringExpression(bytes.toString('utf8'))
      else yield* blobLiteral(Buffer.from(bytes), 'CAST(', ' AS TEXT)')
      return
    }
    case 'blob':
      yield* blobLiteral(statement.value(column) as Uint8Array) // the storage class is blob
      return
    default:
      yield 'NULL'
  }
}

/** Infinity is written as a literal that overflows. SQLite has no NaN. */
export function realLiteral(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? '9e999' : '-9e999'
  const text = Object.is(value, -0) ? '-0' : String(value)
  return /[.e]/.test(text) ? text : `${text}.0`
}

function* blobLiteral(blob: Uint8Array, before = '', after = ''): Generator<string> {
  const bytes = Buffer.from(blob.buffer, blob.byteOffset, blob.byteLength)
  yield `${before}X'`
  for (let at = 0; at < bytes.length; at += HEX_PIECE_BYTES) {
    yield bytes.toString('hex', at, Math.min(at + HEX_PIECE_BYTES, bytes.length)).toUpperCase()
  }
  yield `'${after}`
}
