/** SQL for the schema of tables, and for browsing and changing their rows. */

import type { Cell, SqlAnswer } from '../server/console/index.ts'
import { quoteIdentifier, quoteString } from '../sql/portable/index.ts'
import type { Connection } from './connection.ts'
import { hex, isCut, isNumeric, textOfCell } from './values.tsx'

export interface Column {
  readonly name: string
  readonly type: string
  readonly isRequired: boolean
  /** Whether this is a generated column, computed by the database. */
  readonly isGenerated: boolean
  /** The column's 1-based position in the primary key, or 0 if it is not a key column. */
  readonly keyPlace: number
}

export interface Table {
  readonly name: string
  readonly isView: boolean
  readonly columns: readonly Column[]
  /** The SQL expressions that identify a row. Empty for views. */
  readonly key: readonly string[]
  /** Whether a constraint may have ON CONFLICT REPLACE. */
  readonly mayReplace?: boolean
  /** The table's foreign keys, with one entry per column. */
  readonly references: readonly Reference[]
  /** The foreign keys that refer to this table, likewise. */
  readonly referrers: readonly Reference[]
}

export interface Reference {
  readonly child: string
  /** Identifies the foreign key within `child`. All columns of a composite foreign key share the id. */
  readonly id: number
  readonly from: string
  readonly table: string
  readonly to: string
}

const COLUMN = 'c.name, c.type, c."notnull", c.hidden, c.pk'
const STATEMENTS_MAX = 1_000

/** SQLite lists a broken view with no columns, and asking for them would fail the whole query. */
const SQL = `SELECT l.name, l.type, l.wr, ${COLUMN},
    l.name IN (SELECT name FROM sqlite_schema WHERE sql LIKE '%CONFLICT%REPLACE%')
  FROM pragma_table_list l LEFT JOIN pragma_table_xinfo(iif(l.ncol > 0, l.name, '')) c
  WHERE l.schema = 'main' AND l.type IN ('table', 'view', 'virtual') AND l.name NOT LIKE 'sqlite~_%' ESCAPE '~' AND c.hidden IS NOT 1
  ORDER BY l.name, c.cid`

export const REFERENCES = `SELECT s.name, k.id, k."from", p.name AS parent,
    ifnull(k."to", (SELECT name FROM pragma_table_info(p.name) WHERE pk = k.seq + 1)) AS parent_column
  FROM sqlite_schema s JOIN pragma_foreign_key_list(s.name) k JOIN sqlite_schema p ON p.name = k."table" COLLATE NOCASE
  WHERE s.type = 'table' AND p.type = 'table'`

export async function readSchema(connection: Connection, signal?: AbortSignal): Promise<readonly Table[]> {
  const { results } = await connection.call<SqlAnswer>(
    'sql',
    { statements: [{ sql: SQL }, { sql: REFERENCES }] },
    { signal },
  )
  const [result, keys] = results
  if (result?.kind === 'error') throw new Error(result.message)
  if (result?.kind !== 'rows') return []
  const byName = Map.groupBy(result.rows, ([name = '']) => textOfCell(name))
  // SQLite stops resolving at the first broken view, so healthy views and virtual tables can lack columns too.
  const unresolved = result.rows.filter(([, , , column]) => column === null)
  while (unresolved.length > 0) {
    const statements = unresolved.splice(0, STATEMENTS_MAX).map((row) => ({
      sql: `SELECT ?1, ?2, ?3, ${COLUMN} FROM pragma_table_xinfo(?1) c WHERE c.hidden <> 1 ORDER BY c.cid`,
      args: row.slice(0, 3),
    }))
    for (const one of (await connection.call<SqlAnswer>('sql', { statements }, { signal })).results)
      if (one.kind === 'rows') byName.get(String(one.rows[0]?.[0]))?.push(...one.rows)
  }
  const references = (keys?.kind === 'rows' ? keys.rows : []).map(([child, id, from, table, to]) => ({
    child: String(child),
    id: Number(id),
    from: String(from),
    table: String(table),
    to: String(to),
  }))
  return [...byName].map(([name, rows]) => {
    const named = rows.filter(([, , , column]) => column !== null)
    const columns = named.map(([, , , column = '', type = '', required, hidden, place]) => ({
      name: textOfCell(column),
      type: textOfCell(type).toLowerCase(),
      isRequired: required === 1,
      isGenerated: hidden === 2 || hidden === 3,
      keyPlace: Number(place),
    }))
    const isView = rows[0]?.[1] === 'view'
    return {
      name,
      isView,
      columns,
      references: references.filter(({ child }) => child === name),
      referrers: references.filter(({ table }) => table === name),
      mayReplace: rows[0]?.[8] === 1,
      key: isView ? [] : keyOf(columns, rows[0]?.[2] === 1),
    }
  })
}

function keyOf(columns: readonly Column[], hasNoRowid: boolean): readonly string[] {
  if (hasNoRowid) {
    const key = columns.filter(({ keyPlace }) => keyPlace > 0)
    return key.sort((a, b) => a.keyPlace - b.keyPlace).map(({ name }) => quoteIdentifier(name))
  }
  const taken = columns.map(({ name }) => name.toLowerCase())
  return [['rowid', '_rowid_', 'oid'].find((name) => !taken.includes(name)) ?? 'rowid']
}

/** Whether the column is an INTEGER PRIMARY KEY, which SQLite fills automatically. */
export function isRowid({ columns, key }: Table, { name, type, keyPlace }: Column): boolean {
  const isOnlyKey = keyPlace === 1 && columns.every((column) => column.keyPlace < 2)
  return isOnlyKey && type === 'integer' && key[0] !== quoteIdentifier(name)
}

export const PAGE_ROWS = 100

export interface Place {
  /**
   * The pagination cursor: the sort value (if any) and key of the row just before or after this page. Undefined for the
   * first or last page.
   */
  readonly key?: readonly Cell[]
  readonly direction: 'next' | 'previous'
  /** Views have no key, so they are paged by offset. */
  readonly offset?: number
}

export interface Statement {
  readonly sql: string
  readonly args: readonly Cell[]
}

export function plain(sql: string): Statement {
  return { sql, args: [] }
}

export interface Sort {
  readonly column: string
  readonly isDescending: boolean
}

/**
 * Builds the queries for one page, using keyset pagination so that the last page is as fast as the first. The caller
 * concatenates their results. The first {@link PAGE_ROWS} rows are the page, and any extra row means that another page
 * follows. Each row's leading columns are its pagination cursor (`Place.key`).
 */
export function pageOf(
  table: Table,
  filter: string,
  { key, direction, offset = 0 }: Place,
  sort?: Sort,
): Statement[] {
  const sorted = sort && quoteIdentifier(sort.column)
  const order = sorted === undefined ? table.key : [sorted, ...table.key]
  const columns = [...order, ...table.columns.map(({ name }) => quoteIdentifier(name))]
  const isAscending = (direction === 'next') !== (sort?.isDescending === true)
  const select = (range = '', args: readonly Cell[] = []): Statement => {
    // The newline terminates any trailing `--` comment in the filter.
    const where = [filter.trim() && `(${filter}\n)`, range].filter(Boolean).join(' AND ')
    const parts = [
      `SELECT ${columns.join(', ')} FROM ${quoteIdentifier(table.name)}`,
      where && `WHERE ${where}`,
      order.length > 0 && `ORDER BY ${order.map((name) => (isAscending ? name : `${name} DESC`)).join(', ')}`,
      `LIMIT ${PAGE_ROWS + 1}${offset > 0 ? ` OFFSET ${offset}` : ''}`,
    ]
    return { sql: parts.filter(Boolean).join(' '), args }
  }
  if (key === undefined) return [select()]
  const afterKey = `(${table.key.join(', ')}) ${isAscending ? '>' : '<'} (${table.key.map(() => '?').join(', ')})`
  if (sorted === undefined) return [select(afterKey, key)]
  // Use separate queries for rows that tie with the cursor's sort value, rows after that value, and NULLs. SQLite could
  // not use an index seek for the combined condition.
  const ties = select(`${sorted} IS ? AND ${afterKey}`, key)
  const [value = null] = key
  if (value === null) return isAscending ? [ties, select(`${sorted} IS NOT NULL`)] : [ties]
  if (isAscending) return [ties, select(`${sorted} > ?`, [value])]
  return [ties, select(`${sorted} < ?`, [value]), select(`${sorted} IS NULL`)]
}

export interface Selection {
  readonly table: string
  readonly filter: string
}

/**
 * The row that a cell references. Undefined if the cell is not part of a foreign key, or a column of that key is NULL
 * or truncated.
 */
export function referencedBy(
  { columns, references }: Table,
  row: readonly Cell[],
  at: number,
): Selection | undefined {
  const found = references.find(({ from }) => from === columns[at]?.name)
  const conditions = references
    .filter(({ id }) => id === found?.id)
    .map(({ from, to }) => {
      const cell = row[columns.findIndex(({ name }) => name === from)] ?? null
      return cell === null || isCut(cell) ? '' : `${quoteIdentifier(to)} = ${literal(cell)}`
    })
  return found && !conditions.includes('')
    ? { table: found.table, filter: conditions.join(' AND ') }
    : undefined
}

export function literal(cell: Cell): string {
  if (cell === null) return 'NULL'
  const text = textOfCell(cell)
  if (isNumeric(cell)) return text.replace('Infinity', '9e999')
  if (typeof cell !== 'string') return `x'${text}'`
  // SQLite would take a NUL byte as the end of the statement, so write such text in hex.
  if (text.includes('\0')) return `CAST(x'${hex(new TextEncoder().encode(text))}' AS TEXT)`
  return quoteString(text)
}
