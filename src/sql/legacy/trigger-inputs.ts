/**
 * The inputs of the change triggers: descriptions of tables, the values that a trigger passes to its function, and the
 * rows that REPLACE removes.
 */
import { TYPE } from '../changes/captured-changes.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { internalRows, rowIdAlias, tableList, UNSPEAKABLE } from '../changes/watched-schema.ts'
import { CHANGE_MESSAGE_BYTES_MAX } from '../limits.ts'
import { quoteString } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqliteInstance } from '../sqlite/sqlite-binary.ts'

export interface TriggerTable {
  readonly name: string
  /** Names of the columns, without generated ones. */
  readonly columns: readonly string[]
  /** The name of the table's rowid column. Undefined if it has no accessible rowid. */
  readonly rowId: string | undefined
  /**
   * For each unique index, its columns and how they are compared. Partial indexes and those on expressions
   * are left out.
   */
  readonly uniques: readonly (readonly { readonly column: string; readonly collation: string }[])[]
}

/** The concatenated index names of each table that has indexes. */
export function indexesByTable(connection: Connection): Map<string, string> {
  const indexes = new Map<string, string>()
  const sql = "SELECT tbl_name, name FROM main.sqlite_schema WHERE type = 'index' ORDER BY rowid"
  for (const [table, index] of internalRows(connection, sql)) {
    indexes.set(String(table), `${indexes.get(String(table)) ?? ''}${JSON.stringify(index)}`)
  }
  return indexes
}

/** Describes those of the named tables whose changes can be captured. */
export function describeTables(connection: Connection, names: readonly string[]): TriggerTable[] {
  if (names.length === 0) return []
  const withoutRowId = new Set<string>()
  for (const table of tableList(connection)) if (table.withoutRowId) withoutRowId.add(table.name)
  return names.flatMap((name) => {
    const info = internalRows(connection, `PRAGMA main.table_info(${quoteString(name)})`)
    const columns = info.map(([, column]) => String(column))
    if (columns.some((column) => column.includes(UNSPEAKABLE))) return []
    const rowId = rowIdAlias(columns)
    const indexes = internalRows(connection, `PRAGMA main.index_list(${quoteString(name)})`)
    const uniques = uniquesOf(connection, indexes)
    return [{ name, columns, rowId: withoutRowId.has(name) ? undefined : rowId, uniques }]
  })
}

/** Describes a table's unique indexes, given the rows of `PRAGMA index_list`. */
function uniquesOf(connection: Connection, indexes: readonly unknown[][]): TriggerTable['uniques'] {
  const names = indexes
    .filter(([, , unique, , partial]) => unique === 1 && partial === 0)
    .map(([, name]) => String(name))
  const uniques = names.sort().map((index) =>
    internalRows(connection, `PRAGMA main.index_xinfo(${quoteString(index)})`)
      .filter(([, , , , , isKey]) => isKey === 1)
      .map(([, , column, , collation]) => ({ column, collation: String(collation) })),
  )
  return uniques.filter((columns): columns is { column: string; collation: string }[] =>
    columns.every(({ column }) => typeof column === 'string'),
  )
}

/** The argument of a SQL function as JSON: exact integers, blobs in base64, and infinity as a string, as in results. */
export function jsonOf({ api, memory }: SqliteInstance, value: number): string {
  switch (api._sqlite3_value_type(value)) {
    case TYPE.integer:
      return String(api._sqlite3_value_int64(value))
    case TYPE.real: {
      const real = api._sqlite3_value_double(value)
      return Number.isFinite(real) ? String(real) : `"${real}"`
    }
    case TYPE.text: {
      const from = api._sqlite3_value_text(value)
      const to = from + api._sqlite3_value_bytes(value)
      return JSON.stringify(memory.bytes.toString('utf8', from, to))
    }
    case TYPE.blob: {
      const from = api._sqlite3_value_blob(value)
      const to = from + api._sqlite3_value_bytes(value)
      return `"${memory.bytes.toString('base64', from, to)}"`
    }
    default:
      return 'null'
  }
}

/** Copies an argument of a SQL function to the recorder. Returns its length if it is a string or blob, and otherwise 0. */
export function copyValue(recorder: ChangeRecorder, { api, memory }: SqliteInstance, value: number): number {
  const type = api._sqlite3_value_type(value)
  if (type === TYPE.text || type === TYPE.blob) {
    const length = api._sqlite3_value_bytes(value) // in UTF-8, even if the database is not
    if (length > CHANGE_MESSAGE_BYTES_MAX) return length // too large to record, so skip the copy
    const from = api._sqlite3_value_blob(value)
    recorder.putBytes(type, memory.bytes, from, length)
    return length
  }
  if (type === TYPE.null) recorder.putNull()
  else if (type === TYPE.real) recorder.putReal(api._sqlite3_value_double(value))
  else recorder.putInteger(api._sqlite3_value_int64(value))
  return 0
}

interface Candidate {
  /** The rowid as JSON. `null` if the table has no rowids. */
  readonly rowId: string
  /** Values of the columns, as JSON. */
  readonly values: readonly string[]
  /**
   * Whether this existing row is replaced only if the new row ends up with the same rowid. The new rowid is not known
   * in advance.
   */
  readonly byRowId: boolean
  /** The row's rowid and values in the encoding of `captured-changes.ts`. */
  readonly raw: Uint8Array
}

interface IncomingRow {
  readonly table: number
  readonly operation: string
  /** Values of the new row. One of them may become its rowid, which is not known yet. */
  readonly values: readonly string[]
  readonly candidates: Map<string, Candidate>
  /** The memory used by this row and its replacement candidates. */
  size: number
}

/** The memory that a row takes besides its values. */
const ROW_SIZE = 100

/**
 * Finds the rows that REPLACE deletes, which SQLite does not report. Before a row is inserted or updated, the rows that
 * conflict with it are noted as candidates. No conflict can remain after the write, so each candidate was replaced,
 * unless a trigger reported in between that it was changed or deleted.
 *
 * Triggers can write rows while another row is being inserted, so candidates are kept on a stack. The candidates of a
 * skipped row (IGNORE) stay on the stack until an entry below them is popped.
 */
export class ReplacedRows {
  #stack: IncomingRow[] = []
  #size = 0

  /** The approximate size of everything on the stack, in characters. */
  get size(): number {
    return this.#size
  }

  clear(): void {
    if (this.#stack.length > 0) this.#stack = []
    this.#size = 0
  }

  /** Call this when a row is about to be inserted or updated. */
  coming(table: number, operation: string, values: readonly string[]): void {
    const size = sizeOf(values)
    this.#stack.push({ table, operation, values, candidates: new Map(), size })
    this.#size += size
  }

  /** Adds a row that the incoming row may replace. */
  found(candidate: Candidate): void {
    const coming = this.#stack.at(-1)
    if (coming === undefined) return
    const key = keyOf(candidate.rowId, candidate.values)
    const known = coming.candidates.get(key)
    if (known !== undefined && !known.byRowId) return
    coming.candidates.set(key, candidate)
    if (known !== undefined) return
    const size = sizeOf(candidate.values)
    coming.size += size
    this.#size += size
  }

  /** Call this when the change or deletion of a row has been recorded. */
  changed(table: number, rowId: string, values: readonly string[]): void {
    if (this.#stack.length === 0) return
    const key = keyOf(rowId, values)
    for (const { table: its, candidates } of this.#stack) if (its === table) candidates.delete(key)
  }

  /** Call this when the new row exists. Returns the rows that it has replaced. */
  arrived(table: number, operation: string, rowId: string, values: readonly string[]): Candidate[] {
    const at = this.#stack.findLastIndex(
      (coming) =>
        coming.table === table &&
        coming.operation === operation &&
        coming.values.every((value, i) => value === values[i] || values[i] === rowId),
    )
    if (at < 0) return []
    const { candidates } = this.#stack[at] as IncomingRow // in bounds
    for (const { size } of this.#stack.splice(at)) this.#size -= size
    return [...candidates.values()].filter((candidate) => !candidate.byRowId || candidate.rowId === rowId)
  }
}

function sizeOf(values: readonly string[]): number {
  return values.reduce((size, { length }) => size + length, ROW_SIZE)
}

function keyOf(rowId: string, values: readonly string[]): string {
  return rowId === 'null' ? values.join() : rowId
}
