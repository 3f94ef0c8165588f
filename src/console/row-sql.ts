/**
 * SQL that changes exactly the rows that the user saw, or none. A rowid alone does not identify a row, because SQLite
 * reuses it after a delete. So the primary key must match too, or every shown value if the key proves nothing.
 * An update also compares the columns that it overwrites, and a delete all of them.
 */

import type { Cell } from '../server/console/index.ts'
import { assertCount, NOT_DELETED, quoteIdentifier, STALE } from '../sql/portable/index.ts'
import { isRowid, type Statement, type Table } from './table-sql.ts'
import { hex, isCut, sizeOf, toBytes } from './values.tsx'

export interface ShownRow {
  /** The values of `Table.key`. */
  readonly key: readonly Cell[]
  /** The values of `Table.columns`, which may be truncated. */
  readonly cells: readonly Cell[]
}

export interface Change {
  readonly column: string
  readonly to: Cell
}

/** The values that a write destroys, which must still be the shown ones. */
type Overwritten = readonly Change[] | 'all'

/** Keeps a pattern below the limit of 16 KiB. */
const PREFIX_MAX = 1_000
/** Longer values are compared by length and prefix, so that a request stays within its limit. */
const COMPARED_MAX = 200_000

/** Builds a row's INSERT. Omitted columns get their defaults. */
export function insertOf(table: Table, values: readonly Change[]): Statement {
  const into = `INSERT${conflictClause(table)} INTO ${quoteIdentifier(table.name)}`
  if (values.length === 0) return { sql: `${into} DEFAULT VALUES`, args: [] }
  const names = values.map(({ column }) => quoteIdentifier(column)).join(', ')
  return {
    sql: `${into} (${names}) VALUES (${values.map(() => '?').join(', ')})`,
    args: values.map(({ to }) => to),
  }
}

/** Reads a row's current values. */
export function rowOf(table: Table, row: ShownRow): Statement {
  return from(selectAll(table), table, sameKey(table, row))
}

/** Reads a cell's whole value. A view has no key, so rows that look alike may yield a second value. */
export function cellOf(table: Table, row: ShownRow, column: string): Statement {
  const select = `SELECT DISTINCT ${quoteIdentifier(column)} COLLATE BINARY`
  const { sql, args } = from(select, table, table.isView ? sameRow(table, row, 'all') : sameKey(table, row))
  return { sql: `${sql} LIMIT 2`, args }
}

export function sampleOf(table: Table): Statement {
  return { sql: `${selectAll(table)} FROM ${quoteIdentifier(table.name)} LIMIT 20`, args: [] }
}

export function selectAll({ columns }: Table): string {
  return `SELECT ${columns.map(({ name }) => quoteIdentifier(name)).join(', ')}`
}

/** Builds a row's UPDATE, which also has no effect if someone else has changed the edited columns. */
export function updateOf(table: Table, row: ShownRow, changes: readonly Change[]): Statement {
  const set = changes.map(({ column }) => `${quoteIdentifier(column)} = ?`).join(', ')
  const { sql, args } = sameRow(table, row, changes)
  return {
    sql: `UPDATE${conflictClause(table)} ${quoteIdentifier(table.name)} SET ${set} WHERE ${sql}`,
    args: [...changes.map(({ to }) => to), ...args],
  }
}

export function deleteOf(table: Table, row: ShownRow): Statement {
  return from('DELETE', table, sameRow(table, row, 'all'))
}

/** Builds a transaction that deletes all rows or fails. Cascades and triggers make the count of changes useless. */
export function deleteAllOf(table: Table, rows: readonly ShownRow[]): Statement[] {
  const keys = rows.map((row) => sameKey(table, row))
  return [
    ...rows.map((row) => assertUnchanged(table, row, 'all')),
    from('DELETE', table, join(keys, 'OR')),
    from(assertCount(0, NOT_DELETED), table, join(keys, 'OR')),
  ]
}

export function assertUnchanged(table: Table, row: ShownRow, overwritten: Overwritten): Statement {
  return from(assertCount(1, STALE), table, sameRow(table, row, overwritten))
}

/** REPLACE would delete another row. Other tables get no clause, because it overrides those in their triggers. */
function conflictClause({ mayReplace }: Table): string {
  return mayReplace ? ' OR ABORT' : ''
}

function sameRow(table: Table, row: ShownRow, overwritten: Overwritten): Statement {
  const key = row.cells.filter((_, i) => table.columns[i]?.keyPlace && !isRowid(table, table.columns[i]))
  const isIdentified = key.length > 0 && key.every((cell) => cell !== null && isExact(cell))
  const values = table.columns.flatMap(({ name, keyPlace }, i) => {
    const isOverwritten = overwritten === 'all' || overwritten.some(({ column }) => column === name)
    const isCompared = !keyPlace && (!isIdentified || isOverwritten)
    return isCompared ? sameValue(name, truncated(row.cells[i] ?? null)) : []
  })
  return join([sameKey(table, row), ...values], 'AND')
}

function sameKey({ key, columns }: Table, row: ShownRow): Statement {
  const seek = key.map((name, i) => ({ sql: `${name} IS ?`, args: [row.key[i] ?? null] }))
  const primary = columns.flatMap(({ name, keyPlace }, i) => {
    const whole = row.key[key.indexOf(quoteIdentifier(name))]
    return keyPlace ? sameValue(name, whole ?? row.cells[i] ?? null) : []
  })
  return join([...seek, ...primary], 'AND')
}

/** Compares bytes, whatever the column's collation. */
function sameValue(column: string, cell: Cell): Statement {
  const name = quoteIdentifier(column)
  if (isExact(cell))
    return { sql: `${name} IS ?${typeof cell === 'string' ? ' COLLATE BINARY' : ''}`, args: [cell] }
  const bytes = `CAST(${name} AS BLOB)`
  const sql = `hex(substr(${bytes}, 1, ${PREFIX_MAX * 4})) GLOB upper(?)`
  if (!isCut(cell)) return { sql, args: [patternOf(String(cell))] }
  const start = cell.isText ? patternOf(cell.start) : hex(toBytes(cell.start).subarray(0, PREFIX_MAX))
  // Without the size of a text, its number of UTF-16 units is a lower bound.
  const size = cell.isText ? cell.size : cell.length
  return {
    sql: `${sql} AND length(${bytes}) ${size ? '=' : '>='} ?`,
    args: [`${start}*`, size ?? cell.length],
  }
}

function truncated(cell: Cell): Cell {
  if (typeof cell === 'string' && cell.length > COMPARED_MAX) {
    return {
      start: cell,
      isText: true,
      length: cell.length,
      ...(isExact(cell) && { size: new Blob([cell]).size }),
    }
  }
  if (typeof cell === 'object' && cell && 'bytes' in cell && cell.bytes.length > COMPARED_MAX)
    return { start: cell.bytes.slice(0, PREFIX_MAX), isText: false, length: sizeOf(cell.bytes) }
  return cell
}

/** Invalid UTF-8 arrives as U+FFFD, so the stored bytes are unknown there. */
function isExact(cell: Cell): boolean {
  return typeof cell === 'string' ? !cell.includes('\ufffd') : !isCut(cell)
}

function patternOf(text: string): string {
  const known = text
    .slice(0, PREFIX_MAX)
    .toWellFormed()
    .split(/\ufffd+/)
  const pattern = known.map((part) => hex(new TextEncoder().encode(part))).join('??*')
  return text.length > PREFIX_MAX ? `${pattern}*` : pattern
}

function join(conditions: readonly Statement[], operator: 'AND' | 'OR'): Statement {
  return {
    sql: conditions.flatMap(({ sql }) => sql || []).join(` ${operator} `),
    args: conditions.flatMap(({ args }) => args),
  }
}

function from(head: string, { name }: Table, { sql, args }: Statement): Statement {
  return { sql: `${head} FROM ${quoteIdentifier(name)} WHERE ${sql}`, args }
}
