/** The wire form of feeds: their events, and the items and changes of keys, rows and queries. */
import type { KvEntry } from '../kv/index.ts'
import type { SqlValue } from '../sql/index.ts'
import {
  ClientFeedEvent,
  ClientKeyChange,
  ClientLiveChange,
  ClientRowChange,
  ClientRowFilter,
  ClientTableRow,
  SqlRequest,
  SqlRowsResult,
  KvEntry as WireEntry,
} from '../wire/index.ts'
import type {
  ColumnCondition,
  LiveChange,
  RowChange,
  RowFilter,
  RowValues,
  StatementInput,
  TableRow,
} from './database.ts'
import { changesEvent, type FeedEvent, liveEvent, type ResetReason, resetEvent, stateEvent } from './feed.ts'
import { sqlRequestFromWire, sqlRequestToWire, sqlResultFromWire, sqlResultToWire } from './sql-codec.ts'
import { toStatement } from './statements.ts'
import { type KeyChange, kvEntryFromWire, kvEntryToWire } from './storage.ts'

export interface FeedCodec<Item, Change> {
  readonly itemToWire: (item: Item) => Uint8Array
  readonly itemFromWire: (bytes: Uint8Array) => Item
  readonly changeToWire: (change: Change) => Uint8Array
  readonly changeFromWire: (bytes: Uint8Array) => Change
}

export function feedEventToWire<Item, Change>(
  event: FeedEvent<Item, Change>,
  codec: Pick<FeedCodec<Item, Change>, 'itemToWire' | 'changeToWire'>,
): Uint8Array {
  const { cursor } = event
  switch (event.type) {
    case 'state': {
      const { items, isLast } = event
      return ClientFeedEvent.encode({ cursor, state: { items: items.map(codec.itemToWire), last: isLast } })
    }
    case 'live':
      return ClientFeedEvent.encode({ cursor })
    case 'changes': {
      const { timeMs, changes } = event
      return ClientFeedEvent.encode({ cursor, changes: { timeMs, changes: changes.map(codec.changeToWire) } })
    }
    case 'reset': {
      const { reason, message } = event
      return ClientFeedEvent.encode({ cursor, reset: { reason, message } })
    }
  }
}

export function feedEventFromWire<Item, Change>(
  bytes: Uint8Array,
  codec: Pick<FeedCodec<Item, Change>, 'itemFromWire' | 'changeFromWire'>,
): FeedEvent<Item, Change> {
  const { cursor, state, changes, reset } = ClientFeedEvent.decode(bytes)
  if (state !== undefined) return stateEvent(cursor, state.items.map(codec.itemFromWire), state.last)
  if (changes !== undefined) {
    return changesEvent(cursor, changes.timeMs, changes.changes.map(codec.changeFromWire))
  }
  if (reset === undefined) return liveEvent(cursor)
  return resetEvent(cursor, reset.reason as ResetReason, reset.message)
}

export const KEY_FEED: FeedCodec<KvEntry, KeyChange> = {
  itemToWire: (entry) => WireEntry.encode(kvEntryToWire(entry)),
  itemFromWire: (bytes) => kvEntryFromWire(WireEntry.decode(bytes)),
  changeToWire: ({ value, ...change }) => ClientKeyChange.encode({ ...change, value }),
  changeFromWire: (bytes) => {
    const { kind, key, value, revision } = ClientKeyChange.decode(bytes)
    return { kind: kind as KeyChange['kind'], key, value, revision }
  },
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] }

/** Encodes the row as a result with a single row. */
function rowToWire(row: RowValues): Uint8Array {
  const [columns, values] = [Object.keys(row), Object.values(row)]
  const { rows } = sqlResultToWire({ kind: 'rows', columns, types: [], values: [values], time: 0 })
  return SqlRowsResult.encode(rows ?? {})
}

function rowFromWire(bytes: Uint8Array): RowValues {
  const result = sqlResultFromWire({ rows: SqlRowsResult.decode(bytes) })
  if (result.kind !== 'rows') return {}
  const { columns } = result
  const [values = []] = result.values
  const valueAt = (i: number): SqlValue => ownValue(values[i] ?? null)
  // Assigning to `__proto__` would lose the column.
  if (columns.includes('__proto__'))
    return Object.fromEntries(columns.map((column, i) => [column, valueAt(i)]))
  const row: Record<string, SqlValue> = {}
  for (const [i, column] of columns.entries()) row[column] = valueAt(i)
  return row
}

/** Copies a blob, because a decoded Buffer keeps its whole network message in memory. */
export function ownValue(value: SqlValue): SqlValue {
  return value instanceof Uint8Array ? new Uint8Array(value) : value
}

export function rowIdFromWire(id: bigint | undefined): number | bigint | undefined {
  return id !== undefined && Number.isSafeInteger(Number(id)) ? Number(id) : id
}

export function rowFilterToWire({ tables, where = [] }: RowFilter): Uint8Array {
  return ClientRowFilter.encode({
    ...(tables !== undefined && { tables: { names: [...tables] } }),
    where: where.map(({ column, is, value }) => ({ column, is, value: rowToWire({ value }) })),
  })
}

export function rowFilterFromWire(bytes: Uint8Array): RowFilter {
  const { tables, where } = ClientRowFilter.decode(bytes)
  return {
    ...(tables !== undefined && { tables: tables.names }),
    where: where.map(({ column, is, value }) => {
      // The service rejects unknown operators.
      return { column, is: is as ColumnCondition['is'], value: rowFromWire(value).value ?? null }
    }),
  }
}

export const ROW_FEED: FeedCodec<TableRow, RowChange> = {
  itemToWire: ({ table, rowId, values }) =>
    ClientTableRow.encode({
      table,
      values: rowToWire(values),
      ...(rowId !== undefined && { rowId: BigInt(rowId) }),
    }),
  itemFromWire: (bytes) => {
    const { table, rowId, values } = ClientTableRow.decode(bytes)
    return { table, rowId: rowIdFromWire(rowId), values: rowFromWire(values) }
  },
  changeToWire: (change) => {
    const { kind } = change
    if (kind === 'schema') {
      const tables = change.tables.map(({ name, sql }) => ({ name, sql }))
      return ClientRowChange.encode({ kind, table: '', schema: { sql: change.sql, tables } })
    }
    const { table, rowId, oldRowId, before, after } = change
    return ClientRowChange.encode({
      kind,
      table,
      ...(rowId !== undefined && { rowId: BigInt(rowId) }),
      ...(oldRowId !== undefined && { oldRowId: BigInt(oldRowId) }),
      ...(before !== undefined && { before: rowToWire(before) }),
      ...(after !== undefined && { after: rowToWire(after) }),
    })
  },
  changeFromWire: (bytes) => {
    const { kind, table, rowId, oldRowId, before, after, schema } = ClientRowChange.decode(bytes)
    if (schema !== undefined) return { kind: 'schema', ...schema }
    const change: Mutable<Exclude<RowChange, { kind: 'schema' }>> = {
      kind: kind as Exclude<RowChange['kind'], 'schema'>,
      table,
      rowId: rowIdFromWire(rowId),
    }
    if (oldRowId !== undefined) change.oldRowId = rowIdFromWire(oldRowId) as number | bigint
    if (before !== undefined) change.before = rowFromWire(before)
    if (after !== undefined) change.after = rowFromWire(after)
    return change
  },
}

export function liveQueryToWire(statement: StatementInput): Uint8Array {
  const request = { namespace: '', mode: 'query', transaction: false } as const
  return SqlRequest.encode(sqlRequestToWire({ ...request, statements: [toStatement(statement)] }))
}

export function liveQueryFromWire(bytes: Uint8Array): StatementInput {
  const [statement = ''] = sqlRequestFromWire(SqlRequest.decode(bytes)).statements
  return statement
}

export const QUERY_FEED: FeedCodec<RowValues, LiveChange> = {
  itemToWire: rowToWire,
  itemFromWire: rowFromWire,
  changeToWire: (change) => {
    const { kind } = change
    if (kind === 'throttled') {
      return ClientLiveChange.encode({ kind, at: 0, intervalMs: change.intervalMs })
    }
    const row = kind === 'remove' ? undefined : rowToWire(change.row)
    return ClientLiveChange.encode({ kind, at: change.at, intervalMs: 0, row })
  },
  changeFromWire: (bytes) => {
    const { kind, at, row, intervalMs } = ClientLiveChange.decode(bytes)
    if (kind === 'throttled') return { kind, intervalMs }
    if (row === undefined) return { kind: 'remove', at }
    return { kind: kind === 'add' ? 'add' : 'change', at, row: rowFromWire(row) }
  },
}
