/** Reads the schema of a database for a dump. */
import { DebrosError } from '../../base/index.ts'
import { foldCase, IMPLICIT_ROWID_TABLES, SqlTokens } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'

export interface SchemaEntry {
  readonly name: string
  /** The table that this object belongs to. For a table or view, its own name. */
  readonly table: string
  readonly sql: string
}

export interface DumpedTable extends SchemaEntry {
  /**
   * The kind of table, which determines how it is dumped:
   * - `rows`: an ordinary table;
   * - `documents`: a virtual table that is restored from the rows that a query returns;
   * - `virtual`: a virtual table that is restored from its shadow tables, if it has any;
   * - `shadow`: a shadow table of a `virtual` table;
   * - `covered`: a shadow table that its virtual table restores;
   * - `own`: a table that SQLite maintains itself.
   */
  readonly kind: 'rows' | 'documents' | 'virtual' | 'shadow' | 'covered' | 'own'
  /** For a shadow table, the name of its virtual table. Otherwise the table's own name. */
  readonly owner: string
  /**
   * Whether the table is dumped after the views. True for a virtual table with external content, which may come from a
   * view, and for its shadow tables.
   */
  readonly isLate: boolean
  /** Set if no column holds the rowid. */
  readonly hasImplicitRowids?: boolean
}

export interface DumpSchema {
  /** Sorted by name. */
  readonly tables: readonly DumpedTable[]
  /** Indexes, triggers and views, in the order in which they were created. */
  readonly others: readonly SchemaEntry[]
}

/**
 * Reads the schema to dump. `names` restricts it to these tables and everything that belongs to them. Throws
 * `BACKUP_INVALID` if a named table does not exist.
 */
export function readDumpSchema(connection: Connection, names: readonly string[] | undefined): DumpSchema {
  const tables = readTables(connection)
  const others = entriesOf(connection, "type IN ('index', 'trigger', 'view') ORDER BY rowid")
  if (names === undefined) return { tables, others }
  const owners = new Map(others.map(({ table }) => [foldCase(table), table])) // includes views
  for (const { name, owner } of tables) owners.set(foldCase(name), owner)
  const missing = names.filter((name) => !owners.has(foldCase(name)))
  if (missing.length > 0) throw new DebrosError('BACKUP_INVALID', `no such table: ${missing.join(', ')}`)
  const chosen = new Set(names.map((name) => owners.get(foldCase(name))))
  return {
    tables: tables.filter(({ owner }) => chosen.has(owner)),
    others: others.filter(({ table }) => chosen.has(owners.get(foldCase(table)))),
  }
}

function readTables(connection: Connection): DumpedTable[] {
  const found = entriesOf(connection, "type = 'table' ORDER BY name")
  const shadows = new Set<string>()
  for (const [, name = '', type] of connection.texts('PRAGMA main.table_list')) {
    if (type === 'shadow') shadows.add(name)
  }
  const virtual = found.flatMap((entry) => {
    const module = virtualTable(entry.sql)?.module
    if (module === undefined) return []
    const holdsDocuments = shadows.has(`${entry.name}_content`)
    const isKnown = [...shadows].some((name) => name.startsWith(`${entry.name}_`))
    const dumpsDocuments = holdsDocuments && isRestorableFromDocuments(module, entry.sql)
    return [{ ...entry, isKnown, holdsDocuments, dumpsDocuments }]
  })
  const implicit = new Set(connection.column(IMPLICIT_ROWID_TABLES))
  virtual.sort((a, b) => b.name.length - a.name.length)
  return found.map((entry): DumpedTable => {
    const { name } = entry
    // If a virtual table's module is missing, SQLite cannot identify its shadow tables, so match by name prefix alone.
    // False positives are harmless in that case.
    const mayBeShadow = (isKnown: boolean): boolean => !isKnown || shadows.has(name)
    const owner = virtual.find(
      (table) => name === table.name || (mayBeShadow(table.isKnown) && name.startsWith(`${table.name}_`)),
    )
    if (owner === undefined) {
      const kind = name.startsWith('sqlite_') ? 'own' : 'rows'
      return { ...entry, kind, owner: name, isLate: false, hasImplicitRowids: implicit.has(foldCase(name)) }
    }
    const { holdsDocuments, dumpsDocuments } = owner
    const isItself = name === owner.name
    const kind = isItself ? (dumpsDocuments ? 'documents' : 'virtual') : dumpsDocuments ? 'covered' : 'shadow'
    return { ...entry, kind, owner: owner.name, isLate: !holdsDocuments }
  })
}

/**
 * Whether a full-text table can be restored from its documents alone. A table with a language id cannot, because that
 * id is a hidden column.
 */
function isRestorableFromDocuments(module: string, sql: string): boolean {
  return (module === 'fts3' || module === 'fts4') && !/\blanguageid\b/i.test(sql)
}

function entriesOf(connection: Connection, where: string): SchemaEntry[] {
  return connection
    .texts(`SELECT name, tbl_name, sql FROM sqlite_schema WHERE sql IS NOT NULL AND ${where}`)
    .map(([name = '', table = '', sql = '']) => ({ name, table, sql }))
}

interface VirtualTable {
  /** The table's name, unquoted and in lower case. */
  readonly name: string
  /** The module that implements the table, in lower case. */
  readonly module: string
}

/**
 * Parses CREATE VIRTUAL TABLE, which is also the table's text in the schema. Undefined for other statements.
 */
export function virtualTable(sql: string): VirtualTable | undefined {
  const tokens = new SqlTokens(sql)
  const isWord = (word: string): boolean => tokens.kind === 'word' && tokens.name() === word
  if (!tokens.next() || !isWord('create') || !tokens.next() || !isWord('virtual')) return undefined
  for (let name = ''; tokens.next(); name = tokens.name()) {
    if (isWord('using')) return tokens.next() ? { name, module: tokens.name() } : undefined
  }
  return undefined
}
