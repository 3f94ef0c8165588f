/**
 * Keeps a dump of SQLite's shell from pointing a search index at other rows, perhaps another user's.
 *
 * Without `--preserve-rowids`, such a dump has the old rowids in the shadow tables of an index, but closes the gaps between
 * the rowids of a table without an INTEGER PRIMARY KEY. The text does not show whether there were gaps, so the dump is loaded
 * into a scratch database, and SQLite compares each index with its table.
 */
import { DebrosError } from '../../base/index.ts'
import { StatementError } from '../errors.ts'
import {
  IMPLICIT_ROWID_TABLES,
  INDEX_MODULE,
  indexOfAnyTable,
  namesIn,
  optionOf,
  quoteIdentifier,
  quoteString,
  type RowidUser,
  SCHEMA_ROWID_USERS,
  usersOfRowids,
  wordsOf,
} from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import { virtualTable } from './dump-schema.ts'

const ROWID_TABLES = `SELECT lower(name) FROM pragma_table_list
  WHERE schema = 'main' AND type = 'table' AND NOT wr AND name NOT GLOB 'sqlite_*'`

/** A virtual table that may refer to rows by rowids that the dump has changed. */
export interface SuspectIndex {
  readonly name: string
  readonly module: string
  /** The table or view from which it can be rebuilt. Empty if it is contentless, undefined if it has its own. */
  readonly content: string | undefined
  /** The tables whose rows it may mean. */
  readonly tables: readonly string[]
  /** False if only the app knows which table it means, which may also be one that keeps its rowids. */
  readonly isLinked: boolean
}

/** Reads only the schema. `filled` names the tables whose rows the dump inserts without a rowid, in lower case. */
export function suspectIndexes(connection: Connection, filled: ReadonlySet<string>): SuspectIndex[] {
  const renumbered = connection
    .column(IMPLICIT_ROWID_TABLES)
    .filter((name) => filled.has(name) && !name.startsWith('debros_'))
  const users = connection
    .texts(SCHEMA_ROWID_USERS)
    .map(([what = '', owner = '', sql = '']): RowidUser => ({ what, owner, sql }))
  return users.flatMap((index) => {
    const { owner: name, sql } = index
    const module = virtualTable(sql)?.module ?? ''
    if (!INDEX_MODULE.test(module)) return []
    const content = optionOf(wordsOf(sql), 'content')
    const links = users.filter((user) =>
      content
        ? user === index || (user.owner === content && user.what.startsWith('the view'))
        : namesIn(user.sql).has(name),
    )
    const linked = [...usersOfRowids(renumbered, links).keys()]
    const isLinked = linked.length > 0 || links.some(({ what }) => what.startsWith('the trigger'))
    const tables = isLinked || indexOfAnyTable([index]) === undefined ? linked : renumbered
    return tables.length > 0 ? [{ name, module, content, tables, isLinked }] : []
  })
}

/**
 * Returns the statement that repairs the index, if it needs one. Throws `LOAD_INVALID` if there is no safe repair. The
 * connection must have the loaded dump, and may change it.
 */
export function repairOf(connection: Connection, index: SuspectIndex): string | undefined {
  const { name, content, tables, isLinked } = index
  if (!content) {
    if (hasIdsOfRows(connection, index)) return undefined
  } else {
    if (matchesContent(connection, index)) return undefined
    // Rebuilding an index of only some rows, such as the published ones, would let a search find the others.
    const isWhole = `SELECT (SELECT count(*) FROM (${idsOf(connection, index)})) >= count(*) FROM ${quoteIdentifier(content)}`
    if (holds(connection, isWhole)) return commandOf(name, 'rebuild')
    if (hasOnlyWordsOfRows(connection, index)) return undefined
  }
  throw new DebrosError(
    'LOAD_INVALID',
    `the index ${name} does not match the rowids that this dump gives to ${isLinked ? tables.join(', ') : 'its table'}, so a search ` +
      'could return the wrong rows. Nothing was changed. Dump with ".dump --preserve-rowids", or import the database file',
  )
}

function commandOf(index: string, command: string): string {
  return `INSERT INTO ${quoteIdentifier(index)}(${quoteIdentifier(index)}) VALUES ('${command}')`
}

/** A query for the rowids that the index has, as `id`. A contentless index cannot always be scanned. */
function idsOf(connection: Connection, { name, module }: SuspectIndex): string {
  const sizes = `${name}_docsize`
  if (connection.texts(`PRAGMA table_info(${quoteIdentifier(sizes)})`).length > 0)
    return `SELECT rowid AS id FROM ${quoteIdentifier(sizes)}`
  if (module === 'fts5') return `SELECT DISTINCT doc AS id FROM ${wordsTableOf(connection, name)}`
  return `SELECT rowid AS id FROM ${quoteIdentifier(name)}`
}

/** Returns the name of a table that lists each word of an FTS5 index with its place. */
function wordsTableOf(connection: Connection, index: string): string {
  const table = `temp.${quoteIdentifier(`debros_words_${index}`)}`
  connection.run(
    `CREATE VIRTUAL TABLE IF NOT EXISTS ${table} USING fts5vocab(main, ${quoteString(index)}, instance)`,
  )
  return table
}

/** Closing a gap leaves the largest rowid of the index without a row. */
function hasIdsOfRows(connection: Connection, index: SuspectIndex): boolean {
  const ids = idsOf(connection, index)
  const areIn = (table: string): boolean =>
    holds(connection, `SELECT NOT EXISTS (${ids} EXCEPT SELECT _rowid_ FROM ${quoteIdentifier(table)})`)
  const candidates = index.isLinked ? index.tables : connection.column(ROWID_TABLES)
  // An unrelated table may have all these rowids, so prefer those that have as many rows as the index.
  const alike = candidates.filter((table) =>
    holds(connection, `SELECT (SELECT count(*) FROM (${ids})) = count(*) FROM ${quoteIdentifier(table)}`),
  )
  if (alike.some((table) => index.tables.includes(table))) return alike.some(areIn)
  const mayStandAlone = !index.isLinked && index.content === undefined
  return mayStandAlone || candidates.some(areIn)
}

function matchesContent(connection: Connection, { name, module }: SuspectIndex): boolean {
  const index = quoteIdentifier(name)
  const check =
    module === 'fts5'
      ? `INSERT INTO ${index}(${index}, rank) VALUES ('integrity-check', 1)`
      : commandOf(name, 'integrity-check')
  return attempted(connection, check) !== undefined
}

/** Whether an index of only some rows agrees with those. Only FTS5 can list its words by row. */
function hasOnlyWordsOfRows(connection: Connection, { name, module }: SuspectIndex): boolean {
  if (module !== 'fts5') return false
  const words = wordsTableOf(connection, name)
  connection.run('DROP TABLE IF EXISTS temp.debros_dumped')
  return (
    attempted(connection, `CREATE TEMP TABLE debros_dumped AS SELECT * FROM ${words}`) !== undefined &&
    attempted(connection, commandOf(name, 'rebuild')) !== undefined &&
    holds(connection, `SELECT NOT EXISTS (SELECT * FROM temp.debros_dumped EXCEPT SELECT * FROM ${words})`)
  )
}

/** What cannot be checked does not hold. */
function holds(connection: Connection, query: string): boolean {
  return attempted(connection, query)?.[0] === '1'
}

/** The first column of the statement's rows, or undefined if it fails. */
function attempted(connection: Connection, sql: string): string[] | undefined {
  try {
    return connection.column(sql)
  } catch (error) {
    if (error instanceof StatementError) return undefined
    throw error
  }
}
