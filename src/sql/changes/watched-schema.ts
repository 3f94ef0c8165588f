/**
 * Reads the schema for change capture: the tables that can be watched, and those that a statement creates, alters or
 * drops.
 */
import { quoteString } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'

/**
 * The replacement character, which appears in names that are not valid UTF-8. An imported file may have such names, and
 * no statement can refer to them.
 */
export const UNSPEAKABLE = '\ufffd'

/** Whether a table's changes can be captured: it is not internal to SQLite, and its name is valid UTF-8. */
export function isWatchable(name: string): boolean {
  return !/^sqlite_/i.test(name) && !name.includes(UNSPEAKABLE)
}

/**
 * Lists all tables, except SQLite's internal tables and virtual tables (whose contents are in shadow tables). This
 * module uses PRAGMA statements rather than table-valued functions such as `pragma_table_list`, because a user table
 * with the same name would hide the function.
 */
export function tableNames(connection: Connection): string[] {
  const names = tableList(connection).filter(({ type }) => type === 'table')
  return names
    .map(({ name }) => name)
    .filter(isWatchable)
    .sort()
}

export function tableList(connection: Connection): { name: string; type: unknown; withoutRowId: boolean }[] {
  return listed(connection).map(([, name, type, , withoutRowId]) => ({
    name: String(name),
    type,
    withoutRowId: withoutRowId === 1,
  }))
}

/**
 * The rows of `PRAGMA table_list`. It would resolve every view and connect every virtual table, which a transaction's
 * draft has not done, because it captures nothing. After a change of the schema, the commit could then differ from it.
 */
function listed(connection: Connection, name?: string): unknown[][] {
  const argument = name === undefined ? '' : `(${quoteString(name)})`
  return connection.withoutListedColumns(() => internalRows(connection, `PRAGMA main.table_list${argument}`))
}

export function internalRows(connection: Connection, sql: string): unknown[][] {
  const found: unknown[][] = []
  connection.useOnce(sql, (statement) => {
    while (statement.step()) found.push(statement.row())
  })
  return found
}

/** A table's new definition. `sql` is absent if the table was dropped. */
export interface ChangedText {
  readonly name: string
  readonly sql?: string
}

/**
 * Detects the tables that a DDL statement changes. Call this before the statement, and the returned function
 * afterwards.
 */
export function schemaChanges(
  connection: Connection,
  verb: 'create' | 'alter' | 'drop',
): () => ChangedText[] {
  return verb === 'create' ? created(connection) : changed(connection)
}

/**
 * Detects created tables by reading only the rows appended to `sqlite_schema`. A full scan per statement would make
 * creating many tables slow.
 */
function created(connection: Connection): () => ChangedText[] {
  const [[last = 0] = []] = internalRows(connection, 'SELECT max(rowid) FROM main.sqlite_schema')
  return () => {
    const entries = internalRows(
      connection,
      `SELECT name, sql, type FROM main.sqlite_schema
        WHERE rowid > ${last ?? 0} AND type IN ('table', 'view') ORDER BY rowid`,
    )
    return entries
      .map(([name, sql, type]) => ({ name: String(name), sql: String(sql), type }))
      .filter(({ name, type }) => type === 'view' || isOrdinary(connection, name))
      .map(({ name, sql }) => ({ name, sql }))
  }
}

/** Whether this is a watchable table, as opposed to a view, a virtual table or a shadow table. */
function isOrdinary(connection: Connection, name: string): boolean {
  return describe(connection, name).type === 'table' && isWatchable(name)
}

/**
 * Whether `name` is an ordinary rowid table, the only kind that `CREATE TABLE AS` creates. This check is needed because
 * recognizing that statement from its SQL text gives false positives.
 */
export function isWithRowIds(connection: Connection, name: string): boolean {
  const { type, withoutRowId } = describe(connection, name)
  return type === 'table' && withoutRowId === 0
}

function describe(connection: Connection, name: string): { type: unknown; withoutRowId: unknown } {
  const [[, , type, , withoutRowId] = []] = listed(connection, name)
  return { type, withoutRowId }
}

/** Detects altered and dropped tables. Compares the whole schema, because ALTER TABLE can change other tables too. */
function changed(connection: Connection): () => ChangedText[] {
  const before = tableTexts(connection)
  return () => {
    const after = tableTexts(connection)
    const tables: ChangedText[] = []
    for (const name of before.keys()) if (!after.has(name)) tables.push({ name })
    for (const [name, sql] of after) if (before.get(name) !== sql) tables.push({ name, sql })
    return tables
  }
}

/** The CREATE statement of each watchable table and each view. */
function tableTexts(connection: Connection): Map<string, string> {
  const names = new Set(tableNames(connection))
  const texts = new Map<string, string>()
  const sql = "SELECT name, sql, type FROM main.sqlite_schema WHERE type IN ('table', 'view') ORDER BY rowid"
  for (const [name, text, type] of internalRows(connection, sql)) {
    if (type === 'view' || names.has(String(name))) texts.set(String(name), String(text))
  }
  return texts
}

/** An alias for the rowid that none of these columns shadows. */
export function rowIdAlias(columns: readonly string[]): string | undefined {
  return ['rowid', '_rowid_', 'oid'].find((alias) =>
    columns.every((column) => column.toLowerCase() !== alias),
  )
}

/** The columns of the primary key in its order, from the rows of `PRAGMA table_xinfo`. */
export function primaryKeyOf(info: readonly (readonly string[])[]): string[] {
  return info
    .filter(([, , , , , place]) => place !== '0')
    .sort((a, b) => Number(a[5]) - Number(b[5]))
    .map(([, column = '']) => column)
}
