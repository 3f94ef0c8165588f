/** Computes a log entry's net effect on each row. One transaction can change a row, and even its key, several times. */

import type { SqlValue, SyncedEvent } from '../../sql/index.ts'
import { RowEncoder, type RowValue, shownText } from '../../sql/portable/index.ts'

type Row = readonly RowValue[]

export interface KeyedTable {
  readonly name: string
  /** Positions of the key's columns. */
  readonly key: readonly number[]
  /** Columns to leave out of `before` and `after`. A row whose other columns are unchanged is not reported. */
  readonly omitted?: readonly string[]
  /** Whether a row with these values belongs to the subscriber's subset of the table. */
  readonly has: (row: Row, rowId: RowValue) => boolean
}

/**
 * A row's key, and its values before and after a log entry. `before` or `after` is undefined if the row did not exist
 * at that point.
 */
export interface TouchedRow {
  readonly key: Row
  readonly before: Row | undefined
  after: Row | undefined
}

/** The changed rows of each table, in the order of their first change. */
export function touchedRows<Table extends KeyedTable>(
  events: readonly SyncedEvent[],
  tableOf: (name: string) => Table | undefined,
): Map<Table, TouchedRow[]> {
  const touched = new Map<Table, Map<string, TouchedRow>>()
  for (const event of events) {
    const table = event.kind === 'row' ? tableOf(event.table) : undefined
    if (event.kind !== 'row' || table === undefined) continue
    const rows = touched.get(table) ?? new Map<string, TouchedRow>()
    touched.set(table, rows)
    const [oldId, newId] = event.ids
    const { omitted = [] } = table
    const isSent = (_: RowValue, place: number): boolean => !omitted.includes(event.columns[place] ?? '')
    const note = (whole: Row | undefined, rowId: RowValue, isAfter: boolean): void => {
      if (whole === undefined || !table.has(whole, rowId)) return
      const key = table.key.map((place) => whole[place] ?? null)
      const row = omitted.length === 0 ? whole : whole.filter(isSent)
      if (key.includes(null)) return // a key with NULL does not identify a row
      const text = textOf(key)
      const known = rows.get(text)
      if (known !== undefined) known.after = isAfter ? row : undefined
      else rows.set(text, { key, before: isAfter ? undefined : row, after: isAfter ? row : undefined })
    }
    note(event.before, oldId, false)
    note(event.after, newId, true)
  }
  const differs = ({ before = [], after = [] }: TouchedRow): boolean => textOf(before) !== textOf(after)
  return new Map(
    [...touched].map(([table, rows]) => [
      table,
      [...rows.values()].filter((row) => !table.omitted?.length || differs(row)),
    ]),
  )
}

/** Converts a row value to the form that a query returns. A REAL becomes a plain number, so 1.0 equals 1. */
export function plain(value: RowValue): SqlValue {
  if (typeof value === 'string') return shownText(value)
  return value !== null && typeof value === 'object' && 'real' in value ? value.real : value
}

const encoder = new RowEncoder()

/** Encodes the values as a map key. Two keys are equal if and only if the values are identical. */
function textOf(values: Row): string {
  encoder.clear()
  encoder.addRow(values)
  return Buffer.from(encoder.bytes.buffer, 0, encoder.length).toString('latin1')
}
