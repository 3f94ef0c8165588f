/**
 * Formats captured changes for their three consumers: change feed subscribers get plain values by column, local
 * replicas get the exact values, and a CDC endpoint gets JSON.
 */
import { type RowValue, shownText } from '../portable/index.ts'
import type { SqlValue } from '../types.ts'
import {
  type CapturedChanges,
  type CapturedEvent,
  type CapturedRow,
  type ChangedTable,
  capturedEvents,
  EVENT,
} from './captured-changes.ts'
import type { ChangeWatch } from './types.ts'

type ChangedValues = Readonly<Record<string, SqlValue>>

type RowEvent =
  | {
      readonly kind: 'insert' | 'update' | 'delete'
      readonly table: string
      /** The row's id after the change. For a deleted row, the id before it. Undefined if its table has none. */
      readonly rowId: number | bigint | undefined
      /** The previous rowid. Only set if the update changed the rowid. */
      readonly oldRowId?: number | bigint
      readonly before?: ChangedValues
      readonly after?: ChangedValues
    }
  | ({ readonly kind: 'schema' } & SchemaChange)

/** A change of the schema, as `ChangeKeeping` records it. */
interface SchemaChange {
  readonly sql: string
  readonly tables: readonly { readonly name: string; readonly sql?: string }[]
}

export interface RowEvents<Event = RowEvent> {
  readonly events: readonly Event[]
  /** Set if the changes cannot be reported as events, with the reason. */
  readonly reset?: { readonly reason: 'data-replaced' | 'change-too-large'; readonly message: string }
}

const KINDS = {
  [EVENT.insert]: 'insert',
  [EVENT.copied]: 'insert',
  [EVENT.update]: 'update',
  [EVENT.delete]: 'delete',
} as const

function formatEvents<Event>(
  changes: CapturedChanges,
  formatRow: (row: CapturedRow) => Event,
  formatSchema: (change: SchemaChange) => Event,
): RowEvents<Event> {
  if (changes.missing !== undefined) {
    return { events: [], reset: { reason: 'change-too-large', message: changes.missing } }
  }
  const events: Event[] = []
  for (const event of capturedEvents(changes)) {
    if (!('text' in event)) events.push(formatRow(event))
    else if (event.kind === EVENT.schema) events.push(formatSchema(JSON.parse(event.text)))
    else if (event.kind === EVENT.reset)
      return { events: [], reset: { reason: 'data-replaced', message: event.text } }
  }
  return { events }
}

export function rowEvents(changes: CapturedChanges): RowEvents {
  return formatEvents<RowEvent>(changes, rowEvent, (change) => ({ kind: 'schema', ...change }))
}

function rowEvent({ kind, table, oldId, newId, before, after }: CapturedRow): RowEvent {
  const rowId = integerOf(kind === EVENT.delete ? oldId : newId)
  const oldRowId = kind === EVENT.update ? integerOf(oldId) : rowId
  return {
    kind: KINDS[kind],
    table: table.name,
    rowId,
    ...(oldRowId !== rowId && oldRowId !== undefined && { oldRowId }),
    ...(before && { before: valuesOf(table, before) }),
    ...(after && { after: valuesOf(table, after) }),
  }
}

function integerOf(value: RowValue): number | bigint | undefined {
  return typeof value === 'number' || typeof value === 'bigint' ? value : undefined
}

function valuesOf({ columns }: ChangedTable, values: readonly RowValue[]): ChangedValues {
  return Object.fromEntries(columns.map((column, i) => [column, plain(values[i] ?? null)]))
}

function plain(value: RowValue): SqlValue {
  if (typeof value === 'string') return shownText(value)
  return typeof value === 'object' && value !== null && 'real' in value ? value.real : value
}

/**
 * Builds an object from column names and values. Works even for a column named `__proto__`, which an assignment would
 * lose.
 */
export function byColumn<T>(columns: readonly string[], values: readonly T[]): Readonly<Record<string, T>> {
  return Object.fromEntries(columns.map((column, i) => [column, values[i] as T])) // one value for each column
}

export type SyncedEvent =
  | {
      readonly kind: 'row'
      readonly table: string
      /** Column names, excluding generated columns. */
      readonly columns: readonly string[]
      /** The row's ids before and after the change. Null if its table has none. */
      readonly ids: readonly [before: RowValue, after: RowValue]
      /** The row's values before the change. Undefined for an inserted row. */
      readonly before: readonly RowValue[] | undefined
      /** The row's values after the change. Undefined for a deleted row. */
      readonly after: readonly RowValue[] | undefined
    }
  | { readonly kind: 'schema'; readonly tables: readonly string[] }

export function syncedEvents(changes: CapturedChanges): RowEvents<SyncedEvent> {
  return formatEvents<SyncedEvent>(changes, syncedRow, ({ tables }) => ({
    kind: 'schema',
    tables: tables.map(({ name }) => name),
  }))
}

function syncedRow({ table, oldId, newId, before, after }: CapturedRow): SyncedEvent {
  return { kind: 'row', table: table.name, columns: table.columns, ids: [oldId, newId], before, after }
}

/** Encodes each message into a separate buffer, so that a message can be posted to another thread individually. */
const ENCODER = new TextEncoder()
const OPERATIONS = { [EVENT.insert]: 'INSERT', [EVENT.update]: 'UPDATE', [EVENT.delete]: 'DELETE' }

export interface ChangeEvents {
  readonly count: number
  /** The events as a UTF-8 encoded JSON array. */
  readonly events: Uint8Array
}

/** Serializes changes as CDC events. Returns undefined if there is nothing to report. */
export function eventsJson(changes: CapturedChanges, watch?: ChangeWatch): ChangeEvents | undefined {
  if (changes.missing !== undefined) {
    return { count: 1, events: ENCODER.encode(JSON.stringify([{ error: changes.missing }])) }
  }
  const events = [...eventJsonTexts(changes, watch)]
  return events.length === 0
    ? undefined
    : { count: events.length, events: ENCODER.encode(`[${events.join()}]`) }
}

/** The number of events that `eventsJson` would return. */
export function countEvents(changes: CapturedChanges, watch: ChangeWatch): number {
  if (changes.missing !== undefined) return 1
  if (changes.count !== undefined && changes.tables.every(({ name }) => watch.matches(name)))
    return changes.count
  let count = 0
  for (const event of capturedEvents(changes)) if (isReported(event, watch)) count++
  return count
}

export function* eventJsonTexts(
  changes: Pick<CapturedChanges, 'tables' | 'bytes'>,
  watch?: ChangeWatch,
): Generator<string> {
  for (const event of capturedEvents(changes)) {
    if (!isReported(event, watch)) continue
    yield 'text' in event ? event.text : rowText(event, watch?.rowIdsOnly ?? false)
  }
}

function isReported(event: CapturedEvent, watch: ChangeWatch | undefined): boolean {
  if ('text' in event) return event.kind === EVENT.json
  return event.kind !== EVENT.copied && (watch?.matches(event.table.name) ?? true)
}

function rowText({ kind, table, oldId, newId, before, after }: CapturedRow, rowIdsOnly: boolean): string {
  const operation = OPERATIONS[kind as keyof typeof OPERATIONS]
  const fields = [`"op":"${operation}"`, `"table":${JSON.stringify(table.name)}`]
  if (newId !== null) fields.push(`"new_row_id":${valueText(newId)}`)
  if (oldId !== null) fields.push(`"old_row_id":${valueText(oldId)}`)
  if (before !== undefined && !rowIdsOnly) fields.push(`"before":${valuesText(table, before)}`)
  if (after !== undefined && !rowIdsOnly) fields.push(`"after":${valuesText(table, after)}`)
  return `{${fields.join()}}`
}

function valuesText({ columns }: ChangedTable, values: readonly RowValue[]): string {
  return `{${columns.map((column, i) => `${JSON.stringify(column)}:${valueText(values[i] ?? null)}`).join()}}`
}

/**
 * Formats a value as JSON. Integers are exact, and blobs are base64. Infinity, which JSON lacks, becomes a string, as
 * in query results.
 */
function valueText(exact: RowValue): string {
  const value = plain(exact)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (typeof value === 'string') return JSON.stringify(value)
  if (value instanceof Uint8Array)
    return `"${Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64')}"`
  return String(value)
}
