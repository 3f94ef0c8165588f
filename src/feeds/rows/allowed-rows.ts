/**
 * Reads the rows that row-level security lets a caller see. The change history contains all rows, and does not record
 * what the rules allowed at the time. So unless the rules can be evaluated on change events, the rows are queried as
 * the caller and diffed against the previous result.
 */
import { type RowChange, rowKeyOf, type TableRow } from '../../api/index.ts'
import { DebrosError, detailsOf } from '../../base/index.ts'
import { byColumn, monotonicMs, type SqlResult, type SqlValue, type SyncedEvent } from '../../sql/index.ts'
import { invalidFilter, quoteIdentifier } from '../../sql/portable/index.ts'
import { LIVE_QUERY_LIMITS } from '../limits.ts'
import { type RowSelection, selectedTables } from './row-filter.ts'
import {
  ATTEMPTS_MAX,
  changingTooQuickly,
  type DescribedTable,
  plainStatement,
  valuesOrThrow,
} from './schema-cache.ts'
import { type KeyedTable, plain, touchedRows } from './touched-rows.ts'
import type { VisibleChanges, VisibleChangesInit } from './visible-changes.ts'

const { ownRowsBytesMax, ownRowsMax, resultBytesMax, rowsMax, runMs } = LIVE_QUERY_LIMITS
const RULES = 'SELECT on_table, action, allow FROM main.debros_rules ORDER BY on_table, action'

export interface AllowedRow extends TableRow {
  /** The row's values as a string. Two rows of a table have the same string if and only if their values are equal. */
  readonly text: string
}

export interface AllowedRows {
  /** The log index as of which the rows are current. */
  readonly index: number
  /** The rows, keyed by table name and primary key (or by their values, if they have no complete key). */
  readonly rows: Map<string, AllowedRow>
  /** Each table's column names as a JSON string, by table name. */
  readonly columns: ReadonlyMap<string, string>
  /** The tables for which a row's visibility can be decided from change events alone, by lower-case name. */
  readonly own: ReadonlyMap<string, OpenTable & KeyedTable>
  /** The total size of the rows' `text` fields. */
  readonly bytes: number
  readonly costMs: number
}

export interface AllowedRowsInit extends VisibleChangesInit {
  readonly selection: RowSelection
}

interface OpenTable extends DescribedTable {
  /** The positions of the primary key's columns. */
  readonly key: readonly number[]
  /** Whether the primary key is the row id. */
  readonly isRowId: boolean
}

/**
 * Reads the rows that the caller may see. If `mustBeOpen` is set, each selected table must have a read rule. Rejects
 * with `FEED_FILTER_INVALID`, or with `FEED_QUERY_FAILED` if there are too many rows.
 */
export async function allowedRows(
  { sql, applied, namespace, schema, selection, caller }: AllowedRowsInit,
  visible: VisibleChanges,
  mustBeOpen: boolean,
): Promise<AllowedRows> {
  const options = { deadlineMs: monotonicMs() + runMs, signal: visible.signal }
  const ask = async (statements: readonly string[]): Promise<readonly SqlResult[]> =>
    (await sql.queryAt(namespace, statements.map(plainStatement), options)).results
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    const described = await schema.refresh()
    selection.check()
    const rules = rulesIn((await ask([RULES]))[0])
    const readable = new Set(
      rules.filter(([, action]) => action === 'read').map(([table]) => String(table).toLowerCase()),
    )
    const selected = selectedTables(described, selection)
    const open = selected.filter(({ name }) => readable.has(name.toLowerCase()))
    const closed = mustBeOpen && selected.find((table) => !open.includes(table))
    if (closed) throw invalidFilter(`no rule allows callers to read rows of ${closed.name}`)
    const keys = await ask(open.flatMap(keyPragmas))
    const tables = open.map((table, i) => withKey(table, keys.slice(2 * i, 2 * i + 2)))
    const keyless = tables.flatMap(({ name, key }) => (key.length === 0 ? [name.toLowerCase()] : []))
    const names = tables.map(({ name }) => name)
    await visible.prepare(names, (others) => [...others, ...keyless])
    const before = applied()
    const selects = tables.map(selectAll)
    const found = await sql.queryAt(namespace, selects.map(plainStatement), { ...options, caller })
    const [rulesNow] = await ask([RULES])
    // Retry if the schema or the rules changed during the read, because the rows may match neither the old nor the new
    // version.
    const isSame = JSON.stringify(rulesIn(rulesNow)) === JSON.stringify(rules)
    if (!isSame || (await schema.refresh()) !== described) continue
    const own = new Map<string, OpenTable & KeyedTable>()
    for (const table of tables) {
      const rule = visible.rules.get(table.name.toLowerCase())
      if (rule !== undefined) own.set(rule.table, { ...table, has: rule.has })
    }
    return {
      index: Math.max(before, found.index),
      ...rowsOf(tables, found.results, !visible.isRereading),
      own,
      columns: new Map(tables.map(({ name, columns }) => [name, JSON.stringify(columns)])),
      costMs: found.results.reduce((sum, result) => sum + ('time' in result ? result.time * 1_000 : 0), 0),
    }
  }
  throw changingTooQuickly()
}

/**
 * Returns the rules in a query result. The rules table is created with the first rule, so a missing table means no
 * rules, and nothing is readable.
 */
function rulesIn(result: SqlResult | undefined): ReturnType<typeof valuesOf> {
  return result?.kind === 'error' && detailsOf(result).reason === 'no-such-table' ? [] : valuesOf(result)
}

function keyPragmas({ name }: DescribedTable): string[] {
  return [
    `PRAGMA main.table_xinfo(${quoteIdentifier(name)})`,
    `PRAGMA main.index_list(${quoteIdentifier(name)})`,
  ]
}

function withKey(table: DescribedTable, [info, indexes]: readonly SqlResult[]): OpenTable {
  const key = valuesOf(info)
    .filter(([, , , , , place]) => place !== 0)
    .map(([, name]) => table.columns.indexOf(String(name)))
  // SQLite creates an index for every primary key except a rowid alias.
  const isRowId = key.length === 1 && !valuesOf(indexes).some(([, , , origin]) => origin === 'pk')
  return { ...table, key, isRowId }
}

/**
 * Builds a SELECT of all columns. They are qualified with the table name, or SQLite would read a dropped column's
 * quoted name as a string literal.
 */
function selectAll({ name, columns }: DescribedTable): string {
  return `SELECT ${columns.map((column) => `${quoteIdentifier(name)}.${quoteIdentifier(column)}`).join()} FROM ${quoteIdentifier(name)}`
}

/**
 * Collects the rows of the query results. Higher size limits apply if `isOwn` is set, which means that row visibility
 * in every table can be decided from change events alone (see `AllowedRows.own`).
 */
function rowsOf(
  tables: readonly OpenTable[],
  results: readonly SqlResult[],
  isOwn: boolean,
): Pick<AllowedRows, 'rows' | 'bytes'> {
  const rows = new Map<string, AllowedRow>()
  const [rowsMost, bytesMost] = isOwn ? [ownRowsMax, ownRowsBytesMax] : [rowsMax, resultBytesMax]
  let bytes = 0
  for (const [i, table] of tables.entries()) {
    const counts = new Map<string, number>()
    for (const cells of valuesOf(results[i])) {
      const [identity, row] = allowedRow(table, cells)
      bytes += row.text.length
      if (rows.size >= rowsMost) throw tooMuch(`${rowsMost} rows`)
      if (bytes > bytesMost) throw tooMuch(`${bytesMost} bytes`)
      const count = counts.get(identity) ?? 0
      counts.set(identity, count + 1)
      rows.set(count === 0 ? identity : `${count}${identity}`, row)
    }
  }
  return { rows, bytes }
}

/**
 * Returns the row's identity and the row. A row without a complete primary key is identified by its values, which may
 * not be unique.
 */
function allowedRow(
  { name, columns, key, isRowId }: OpenTable,
  cells: readonly SqlValue[],
): [string, AllowedRow] {
  const text = rowKeyOf(cells)
  const own = key.map((place) => cells[place] ?? null)
  const identity = own.length > 0 && !own.includes(null) ? `k${rowKeyOf(own)}` : `r${text}`
  const rowId = isRowId ? (own[0] as number | bigint) : undefined // a rowid is an integer
  return [JSON.stringify([name, identity]), { table: name, rowId, values: byColumn(columns, cells), text }]
}

/** Diffs two sets of rows. Deletes come first, because an inserted row may reuse a deleted row's unique values. */
export function changesBetween(
  before: ReadonlyMap<string, AllowedRow>,
  after: ReadonlyMap<string, AllowedRow>,
): RowChange[] {
  const changes: RowChange[] = []
  for (const [identity, { table, rowId, values }] of before) {
    if (!after.has(identity)) changes.push({ kind: 'delete', table, rowId, before: values })
  }
  for (const [identity, { table, rowId, values, text }] of after) {
    const known = before.get(identity)
    if (known === undefined) changes.push({ kind: 'insert', table, rowId, after: values })
    else if (known.text !== text) {
      changes.push({ kind: 'update', table, rowId, before: known.values, after: values })
    }
  }
  return changes
}

function tooMuch(what: string): DebrosError {
  const message = `you may read more than ${what} of these tables; subscribe to fewer tables, or to a query with a LIMIT (\`live\`)`
  return new DebrosError('FEED_QUERY_FAILED', message)
}

const valuesOf = valuesOrThrow(
  (why) => new DebrosError('FEED_QUERY_FAILED', `the rows cannot be read: ${why}`),
)

/** The changed rows that the caller may read, before and after these events. Undefined if they must be read again. */
export function changedRows(
  events: readonly SyncedEvent[],
  own: AllowedRows['own'],
): Record<'before' | 'after', AllowedRows['rows']> | undefined {
  for (const event of events) {
    if (event.kind === 'schema') return undefined
    const { key = [] } = own.get(event.table.toLowerCase()) ?? {}
    // A row with NULL in its key can only be identified by its values.
    if (key.some((place) => event.before?.[place] === null || event.after?.[place] === null)) return undefined
  }
  const before = new Map<string, AllowedRow>()
  const after = new Map<string, AllowedRow>()
  for (const [table, touched] of touchedRows(events, (name) => own.get(name.toLowerCase()))) {
    for (const row of touched) {
      if (row.before !== undefined) before.set(...allowedRow(table, row.before.map(plain)))
      if (row.after !== undefined) after.set(...allowedRow(table, row.after.map(plain)))
    }
  }
  return { before, after }
}
