/**
 * Finds problems that should block an import even though SQLite can open the database: missing modules, functions or
 * collations, and oversized rows. Without these checks, they would surface only when a statement touches the affected
 * table.
 */
import { CorruptionReport, StatementError } from '../errors.ts'
import { SQL_VALUE_BYTES_MAX } from '../limits.ts'
import { quoteIdentifier, SqlTokens } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import { virtualTable } from './dump-schema.ts'

/** The maximum number of schema objects to list for each missing feature. */
const USERS_MAX = 5

const MISSING_FEATURE_ERRORS = [
  ['module', /^no such module: (.+)$/s],
  ['function', /^no such function: (.+)$/s],
  ['function', /^unknown function: (.+)\(\)$/s],
  ['collation', /^no such collation sequence: (.+)$/s],
  ['tokenizer', /^unknown tokenizer: (.+)$/s],
] as const

interface SchemaEntry {
  readonly type: string
  readonly name: string
  readonly sql: string
}

/** Statements that failed, with SQLite's message. */
export interface FailedStatement extends SchemaEntry {
  readonly complaint: string
}

/**
 * Returns an error message if INSERT, UPDATE or DELETE would fail for lack of a SQLite feature, in which case the
 * database must not be imported. The message names the feature and the objects that use it. The check compiles these
 * statements for each table, which also covers the table's triggers, constraints and indexes.
 */
export function describeMissingFeatures(
  connection: Connection,
  failed: readonly FailedStatement[] = [],
  onlyVirtualTables = false,
): string | undefined {
  const made = connection
    .texts('SELECT type, name, sql FROM sqlite_schema WHERE sql IS NOT NULL')
    .map(([type = '', name = '', sql = '']): SchemaEntry => ({ type, name, sql }))
  const triggered = new Set(
    connection.texts("SELECT tbl_name FROM sqlite_schema WHERE type = 'trigger'").flat(),
  )
  const written = made.filter(
    ({ type, name }) => type === 'table' || (type === 'view' && triggered.has(name)),
  )
  const complaints = [
    ...failed.map(({ complaint }) => complaint),
    ...written
      .filter(({ sql }) => !onlyVirtualTables || virtualTable(sql))
      .flatMap((table) => compileErrorsOf(connection, table)),
  ]
  const missing = new Map<string, string>()
  for (const complaint of complaints) {
    for (const [kind, pattern] of MISSING_FEATURE_ERRORS) {
      const name = pattern.exec(complaint)?.[1]
      if (name !== undefined) missing.set(`${kind} ${name}`, name)
    }
  }
  if (missing.size === 0) return undefined
  const schema = [...made, ...failed]
  const named = [...missing].map(([feature, name]) => `${feature} (${usersOf(schema, name)})`)
  return `it needs what is not part of this SQLite: ${named.join(', ')}`
}

function compileErrorsOf(connection: Connection, { name, sql }: SchemaEntry): string[] {
  const complaints: string[] = []
  const compile = (statement: () => string): void => {
    try {
      connection.useOnce(statement(), () => undefined)
    } catch (error) {
      // A damaged virtual table reports corruption when it is opened. Real corruption has its own check.
      if (!(error instanceof StatementError || error instanceof CorruptionReport)) throw error
      complaints.push(error.message)
    }
  }
  const table = quoteIdentifier(name)
  if (virtualTable(sql) !== undefined) compile(() => `SELECT 1 FROM ${table}`)
  else {
    compile(() => `INSERT INTO ${table} DEFAULT VALUES`)
    compile(() => {
      const columns = connection.texts(`PRAGMA table_info(${table})`)
      return `UPDATE ${table} SET ${columns.map(([, column = '']) => `${quoteIdentifier(column)} = NULL`).join(', ')}`
    })
    compile(() => `DELETE FROM ${table}`)
  }
  return complaints
}

function usersOf(schema: readonly SchemaEntry[], name: string): string {
  const users = schema
    .filter(({ sql }) => hasName(sql, name))
    .map(({ type, name: user }) => `${type} ${user}`)
  const more = users.length - USERS_MAX
  return `${users.slice(0, USERS_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

function hasName(sql: string, name: string): boolean {
  const tokens = new SqlTokens(sql)
  const wanted = name.toLowerCase()
  while (tokens.next()) if (tokens.kind !== 'symbol' && tokens.name() === wanted) return true
  return false
}

/**
 * The `hidden` values of `table_xinfo` for columns that store nothing: hidden columns of virtual tables, and virtual
 * generated columns.
 */
const UNSTORED = new Set(['1', '2'])

/**
 * Describes the first row that exceeds our row size limit, which would make statements fail. SQLite's
 * own limit is 1 GB, so a file can have such rows. Lengths come from the row headers, without reading the values.
 */
export function describeOversizedRow(connection: Connection, fileBytes: number): string | undefined {
  if (fileBytes <= SQL_VALUE_BYTES_MAX) return undefined
  for (const [, table = '', type] of connection.texts('PRAGMA main.table_list')) {
    if (type === 'view' || type === 'virtual') continue
    const columns = connection
      .texts(`PRAGMA main.table_xinfo(${quoteIdentifier(table)})`)
      .filter(([, , , , , , hidden = '']) => !UNSTORED.has(hidden))
      .map(([, name = '']) => name)
    const lengths = columns.map((name) => `ifnull(octet_length(${quoteIdentifier(name)}), 0)`)
    const total = lengths.join(' + ')
    const sql = `SELECT ${total}, ${lengths.join(', ')} FROM main.${quoteIdentifier(table)} WHERE ${total} > ${SQL_VALUE_BYTES_MAX} LIMIT 1`
    const [found] = connection.texts(sql)
    if (found === undefined) continue
    const [bytes, ...each] = found.map(Number)
    const column = columns[each.indexOf(Math.max(...each))]
    return (
      `a row of table ${table} has ${bytes} bytes, most of them in column ${column}; a value and a row can have at most ` +
      `${SQL_VALUE_BYTES_MAX}. Split such values into several rows first, or keep them elsewhere`
    )
  }
  return undefined
}
