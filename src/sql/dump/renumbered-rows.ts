/**
 * Keeps a dump of SQLite's shell from pointing a search index at other rows, perhaps another user's.
 *
 * Without `--preserve-rowids`, such a dump has the old rowids in the shadow tables of an index, but closes the gaps between
 * the rowids of a table without an INTEGER PRIMARY KEY. The text does not show whether there were gaps, so the dump is loaded
 * into a scratch database, and SQLite compares each index with its table.
 *
 * An index is never rebuilt, because that would add what the app has kept out of it. In doubt, the dump is rejected.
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
  type RowidUser,
  SCHEMA_ROWID_USERS,
  usersOfRowids,
  wordsOf,
} from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import { virtualTable } from './dump-schema.ts'

/** A virtual table that may refer to rows by rowids that the dump has changed. */
export interface SuspectIndex {
  readonly name: string
  readonly module: string
  /** The table or view that has its text. Empty if it is contentless, undefined if it has its own. */
  readonly content: string | undefined
  /** The renumbered tables whose rows it may mean: all of them, if only the app knows which. */
  readonly tables: readonly string[]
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
    return tables.length > 0 ? [{ name, module, content, tables }] : []
  })
}

/** Throws `LOAD_INVALID` unless the index still leads to the right rows. The connection must have the loaded dump. */
export function checkIndex(connection: Connection, index: SuspectIndex): void {
  const { name, content, tables } = index
  // Every table must pass: the one that does may be unrelated, and have the same rowids by chance.
  const isRight = content
    ? matchesContent(connection, index)
    : tables.every((table) => hasRowidsOf(connection, name, table))
  if (isRight) return
  throw new DebrosError(
    'LOAD_INVALID',
    `the index ${name} may refer to rowids that this dump omits, so a search could return the wrong rows. ` +
      'Nothing was changed. Dump with ".dump --preserve-rowids", or import the database file',
  )
}

/** Whether the index is empty, or has exactly the table's rowids. If it has only some, a closed gap may not show. */
function hasRowidsOf(connection: Connection, index: string, table: string): boolean {
  // A contentless index cannot always be scanned.
  const sizes = quoteIdentifier(`${index}_docsize`)
  const hasSizes = connection.texts(`PRAGMA table_info(${sizes})`).length > 0
  const ids = `SELECT rowid FROM ${hasSizes ? sizes : quoteIdentifier(index)}`
  const rowids = `SELECT _rowid_ FROM ${quoteIdentifier(table)}`
  const query = `SELECT NOT EXISTS (${ids})
    OR NOT (EXISTS (${ids} EXCEPT ${rowids}) OR EXISTS (${rowids} EXCEPT ${ids}))`
  return attempted(connection, query)?.[0] === '1'
}

function matchesContent(connection: Connection, { name, module }: SuspectIndex): boolean {
  const index = quoteIdentifier(name)
  const check =
    module === 'fts5'
      ? `INSERT INTO ${index}(${index}, rank) VALUES ('integrity-check', 1)`
      : `INSERT INTO ${index}(${index}) VALUES ('integrity-check')`
  return attempted(connection, check) !== undefined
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
