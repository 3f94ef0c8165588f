/**
 * Records changed rows for entries before feature level 4, whose build of SQLite has no preupdate hook. Their history
 * is replicated, so this behaviour must not change, including the rows it misses and its instruction counts.
 * `ChangeHook` does this for all later entries.
 *
 * There is one AFTER trigger for each kind of change of each table, in the connection's temporary schema, which passes
 * the row to a function. Temporary triggers run before all others, so other triggers cannot hide a change that
 * persists. A SELECT in a trigger does not affect last_insert_rowid(), changes() or total_changes().
 *
 * Triggers do not see rows that REPLACE removes to make room for another one. Those are looked up first, if there can be any
 * (trigger-inputs.ts). What remains unseen: rows replaced because of a unique index that is partial or on an expression, or
 * in a table with too many of them, rows that CREATE TABLE AS starts with, and virtual tables.
 */

import { toError } from '../../base/index.ts'
import { EVENT } from '../changes/captured-changes.ts'
import type { ChangeRecorder, ChangeSource } from '../changes/change-recorder.ts'
import { REPLACE } from '../changes/change-recorder.ts'
import type { ChangeWatch } from '../changes/types.ts'
import { tableNames } from '../changes/watched-schema.ts'
import { EngineFailure, StatementError } from '../errors.ts'
import { CHANGE_MESSAGE_BYTES_MAX } from '../limits.ts'
import { quoteIdentifier } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqliteInstance } from '../sqlite/sqlite-binary.ts'
import { CHANGE_FUNCTION } from '../text/sql-filter.ts'
import {
  copyValue,
  describeTables,
  indexesByTable,
  jsonOf,
  ReplacedRows,
  type TriggerTable,
} from './trigger-inputs.ts'

/** The name of a trigger consists of this prefix, the number of its table, and the kind of change. */
const TRIGGER_PREFIX = 'sys_row_change_'
const TRIGGER_KINDS = ['insert', 'update', 'delete', 'before_insert', 'before_update'] as const

/**
 * The maximum number of column values that a trigger passes in one function call. SQLite allows at least 100 arguments,
 * four of which are needed for metadata.
 */
const VALUES_MAX = 96

/**
 * The memory limit for tracking rows that REPLACE might delete. Such rows can pile up: if IGNORE skips a new row, the
 * rows that conflict with it stay tracked until the statement ends.
 */
const REPLACED_SIZE_MAX = 4 * CHANGE_MESSAGE_BYTES_MAX

/**
 * The maximum number of values that a table's triggers may pass in order to find replaced rows. With more, the triggers
 * would dominate memory and time. A table with 100 unique columns is within the limit.
 */
const SEARCH_VALUES_MAX = 10_000

const SCHEMA_REPLACES = "SELECT 1 FROM main.sqlite_schema WHERE sql LIKE '%replace%' LIMIT 1"
const SCHEMA_IS_STRICT = "SELECT 1 FROM main.sqlite_schema WHERE sql LIKE '%strict%' LIMIT 1"

const OPERATIONS = ['INSERT', 'UPDATE', 'DELETE'] as const
type Operation = (typeof OPERATIONS)[number]
/** The event kind recorded for each operation. */
const EVENTS = [EVENT.insert, EVENT.update, EVENT.delete, EVENT.copied] as const

const POINTER_BYTES = 4
/**
 * The index of the first column value among the change function's arguments. It follows the table, the kind of call,
 * and the old and new rowids.
 */
const FIRST_VALUE = 4

/** A trigger's call of the change function. `values` is the address of `count` argument pointers. */
interface Call {
  readonly number: number
  readonly kind: number
  readonly count: number
  readonly values: number
}

/** Codes that a trigger can pass to the change function instead of an operation. */
const KINDS = {
  /** The call carries only some of the values of a row that is too wide for one call. The next call continues the row. */
  more: -1,
  /** An initial row of a newly created table. */
  copied: 3,
  /** The trigger asks whether the current statement may replace rows. */
  ask: 10,
  /** A row is about to be inserted or updated. */
  insertComing: 11,
  updateComing: 12,
  /** Rows that the new row may replace: the one with its rowid, or those with the same value in a unique index. */
  inTheWay: 13,
  inTheWayByRowId: 14,
} as const

/** Trigger-based change capture for one SQLite instance and its connection. */
export class ChangeTriggers implements ChangeSource {
  readonly #instance: SqliteInstance
  /** The WebAssembly function pointer of the change function that the triggers call. */
  readonly #callback: number
  /** The tables, by the number that their triggers pass. */
  readonly #tables = new Map<number, TriggerTable>()
  #lastNumber = 0
  /** The index names of each table, to detect index changes. */
  #indexes: ReadonlyMap<string, string> = new Map()
  #rowIdsOnly = false
  /** The values received so far for a row that has too many columns for one call of the change function. */
  #pending: Uint8Array[] = []
  /** The values in `#pending` as JSON. Collected only if the statement may replace rows. */
  #pendingTexts: string[] = []
  /** The total size of the current row's strings and blobs. */
  #rowBytes = 0
  #failure: Error | undefined

  readonly #replaced = new ReplacedRows()
  /** Whether the triggers that find replaced rows exist. */
  #looksForReplaced = false
  /** Whether the schema itself contains REPLACE. */
  #schemaReplaces = false
  /** Whether the schema may contain STRICT tables. */
  #isStrict = false

  readonly isHook = false
  /** The recorder that receives the changes. While it is undefined, nothing is recorded. */
  recorder: ChangeRecorder | undefined
  /** Whether the current statement may replace rows, judging by its text. */
  mayReplace = false

  constructor(instance: SqliteInstance) {
    this.#instance = instance
    this.#callback = instance.api.addFunction((context: number, count: number, values: number) => {
      this.#guard(context, count, values)
      return undefined
    }, 'viii')
  }

  /**
   * Whether the error for a row that violates several constraints may depend on what this connection ran before. An
   * earlier statement may have installed the BEFORE INSERT triggers that detect replaced rows. With such a trigger,
   * SQLite checks STRICT column types first, and so may report a different violation.
   */
  get misreports(): boolean {
    return this.#isStrict && this.#looksForReplaced && !this.#schemaReplaces
  }

  /** An error thrown while a change was being recorded. It did not stop SQLite's statement. */
  get failure(): Error | undefined {
    return this.#failure
  }

  /** Call this before each statement. */
  expect(connection: Connection, sql: string): void {
    this.mayReplace = this.#schemaReplaces || REPLACE.test(sql)
    if (this.mayReplace) this.expectReplace(connection)
    this.#replaced.clear()
    if (this.#pending.length > 0) this.#pending = []
    if (this.#pendingTexts.length > 0) this.#pendingTexts = []
    this.#rowBytes = 0
  }

  /** Starts watching the existing tables on a new connection. */
  install(connection: Connection, watch: ChangeWatch): void {
    connection.define(CHANGE_FUNCTION, this.#callback)
    this.#tables.clear()
    this.#lastNumber = 0
    // Unless schema changes are captured, install the triggers that detect REPLACE now rather than on demand. Nodes on
    // older versions may apply the same entry, and this node's instruction count must match theirs.
    this.#looksForReplaced = watch.withSchema !== true
    this.refresh(connection, watch)
  }

  /** Call this after tables or indexes were created or dropped. Watches the tables that exist now. */
  refresh(connection: Connection, watch: ChangeWatch): void {
    const { sticky } = connection
    this.#rowIdsOnly = watch.rowIdsOnly
    const names = tableNames(connection).filter(watch.matches)
    const indexes = indexesByTable(connection)
    const known = new Set<string>()
    for (const [number, { name }] of this.#tables) {
      if (!names.includes(name))
        this.#tables.delete(number) // the triggers were dropped with the table
      else if (indexes.get(name) === this.#indexes.get(name)) known.add(name)
      else this.#unwatch(connection, number)
    }
    this.#indexes = indexes
    const added = names.filter((name) => !known.has(name))
    for (const table of describeTables(connection, added)) this.#watch(connection, table)
    this.#schemaReplaces = connection.column(SCHEMA_REPLACES).length > 0
    this.#isStrict = connection.column(SCHEMA_IS_STRICT).length > 0
    if (this.#schemaReplaces) this.expectReplace(connection)
    connection.sticky = sticky
  }

  /**
   * Installs the triggers that detect replaced rows. They slow down all writes, so they are created on demand. Call
   * this before statements that may replace rows, and outside a transaction, or a rollback would remove the triggers.
   */
  expectReplace(connection: Connection): void {
    if (this.#looksForReplaced) return
    this.#looksForReplaced = true
    const { sticky } = connection
    const tables = [...this.#tables.values()]
    for (const number of [...this.#tables.keys()]) this.#unwatch(connection, number)
    for (const table of tables) this.#watch(connection, table)
    connection.sticky = sticky
  }

  #watch(connection: Connection, table: TriggerTable): void {
    const number = ++this.#lastNumber
    this.#tables.set(number, table)
    try {
      for (const trigger of this.#triggersOf(number, table)) connection.run(trigger)
    } catch (error) {
      // A loaded file may contain a table that no statement could create. Such a table is not watched.
      if (!(error instanceof StatementError)) throw error
      this.#unwatch(connection, number)
    }
  }

  #unwatch(connection: Connection, number: number): void {
    this.#tables.delete(number)
    for (const kind of TRIGGER_KINDS) {
      connection.run(`DROP TRIGGER IF EXISTS temp.${TRIGGER_PREFIX}${number}_${kind}`)
    }
  }

  /** Removes the triggers before a table is altered, so that they do not interfere. */
  beforeSchema(connection: Connection, verb: string): void {
    if (verb !== 'alter') return
    const { sticky } = connection
    for (const name of connection.column(`SELECT name FROM sqlite_temp_schema WHERE type = 'trigger'`)) {
      if (name.startsWith(TRIGGER_PREFIX)) connection.run(`DROP TRIGGER temp.${name}`)
    }
    this.#tables.clear()
    connection.sticky = sticky
  }

  /** Records all rows of a watched table. */
  recordRows(connection: Connection, name: string): void {
    for (const [number, table] of this.#tables) {
      if (table.name !== name) continue
      const { sticky } = connection
      this.mayReplace = false
      const id = table.rowId === undefined ? 'NULL' : `t.${table.rowId}`
      const call = callOf(number, KINDS.copied, 'NULL', id, this.#valuesOf('t', table.columns))
      connection.run(`SELECT ${call} FROM main.${quoteIdentifier(name)} AS t`)
      connection.sticky = sticky
    }
  }

  #triggersOf(number: number, table: TriggerTable): string[] {
    const after = OPERATIONS.map((operation) => this.#afterTrigger(number, table, operation))
    // When only rowids are reported, a table without rowids gets no REPLACE detection, because its rows cannot be told
    // apart.
    if (!this.#looksForReplaced) return after
    const canBeReplaced = table.rowId !== undefined || (!this.#rowIdsOnly && table.uniques.length > 0)
    return canBeReplaced ? [...after, ...this.#beforeTriggers(number, table)] : after
  }

  #afterTrigger(number: number, { name, columns, rowId }: TriggerTable, operation: Operation): string {
    const old = operation === 'INSERT' ? undefined : 'OLD'
    const fresh = operation === 'DELETE' ? undefined : 'NEW'
    const values = [old, fresh].flatMap((row) => this.#valuesOf(row, columns))
    const id = (row: string | undefined): string =>
      row === undefined || rowId === undefined ? 'NULL' : `${row}.${rowId}`
    const call = callOf(number, OPERATIONS.indexOf(operation), id(old), id(fresh), values)
    const trigger = `${TRIGGER_PREFIX}${number}_${operation.toLowerCase()}`
    return `CREATE TEMP TRIGGER ${trigger} AFTER ${operation} ON main.${quoteIdentifier(name)} BEGIN SELECT ${call}; END`
  }

  #beforeTriggers(number: number, { name, columns, rowId, uniques }: TriggerTable): string[] {
    const table = `main.${quoteIdentifier(name)}`
    const found = (kind: number, where: string): string => {
      const id = rowId === undefined ? 'NULL' : `t.${rowId}`
      return `SELECT ${callOf(number, kind, id, 'NULL', this.#valuesOf('t', columns))} FROM ${table} AS t WHERE ${where};`
    }
    const isTooWide = uniques.length * columns.length > SEARCH_VALUES_MAX
    const searches = (isTooWide ? [] : uniques).map((unique) =>
      found(
        KINDS.inTheWay,
        unique
          .map(
            ({ column, collation }) =>
              `t.${quoteIdentifier(column)} COLLATE ${quoteIdentifier(collation)} = NEW.${quoteIdentifier(column)}`,
          )
          .join(' AND '),
      ),
    )
    if (rowId !== undefined) searches.push(found(KINDS.inTheWayByRowId, `t.${rowId} = NEW.${rowId}`))
    return (['INSERT', 'UPDATE'] as const).map((operation) => {
      const coming = operation === 'INSERT' ? KINDS.insertComing : KINDS.updateComing
      return `CREATE TEMP TRIGGER ${TRIGGER_PREFIX}${number}_before_${operation.toLowerCase()}
        BEFORE ${operation} ON ${table} WHEN ${callOf(number, KINDS.ask, 'NULL', 'NULL', [])}
        BEGIN SELECT ${callOf(number, coming, 'NULL', 'NULL', this.#valuesOf('NEW', columns))}; ${searches.join(' ')} END`
    })
  }

  #valuesOf(row: string | undefined, columns: readonly string[]): string[] {
    return row === undefined || this.#rowIdsOnly
      ? []
      : columns.map((column) => `${row}.${quoteIdentifier(column)}`)
  }

  /**
   * Runs the trigger callback and catches exceptions, because unwinding through SQLite would leave SQLite's state
   * inconsistent.
   */
  #guard(context: number, count: number, values: number): void {
    if (this.recorder === undefined) return
    try {
      this.#onCall(this.recorder, context, count, values)
    } catch (error) {
      this.#failure ??= toError(error)
    }
  }

  #onCall(recorder: ChangeRecorder, context: number, count: number, values: number): void {
    if (recorder.isOverflown) return
    const { api, memory } = this.#instance
    const number = api._sqlite3_value_double(memory.getUint32(values))
    const kind = api._sqlite3_value_double(memory.getUint32(values + POINTER_BYTES))
    if (this.#replaced.size > REPLACED_SIZE_MAX) recorder.overflow()
    if (kind === KINDS.ask) {
      api._sqlite3_result_int(context, this.mayReplace ? 1 : 0)
      return
    }
    const operation = EVENTS[kind]
    if (this.mayReplace || operation === undefined || this.#pending.length > 0) {
      this.#onCallSlowPath(recorder, { number, kind, count, values })
      if (kind !== KINDS.more) this.#rowBytes = 0
      return
    }
    this.#rowBytes = 0
    recorder.begin(operation, this.#tableOf(number), !this.#rowIdsOnly)
    if (this.#copy(recorder, values, 2, count)) recorder.end()
  }

  /** Handles statements that may have replaced rows, and rows that are too wide for one call. */
  #onCallSlowPath(recorder: ChangeRecorder, { number, kind, count, values }: Call): void {
    const from = recorder.position
    if (kind === KINDS.more) {
      if (!this.#copy(recorder, values, FIRST_VALUE, count)) return
      this.#pending.push(recorder.takeBack(from))
      if (this.mayReplace) this.#pendingTexts.push(...this.#textsOf(values, FIRST_VALUE, count))
      return
    }
    const pending = this.#pending
    const before = this.#pendingTexts
    this.#pending = []
    this.#pendingTexts = []
    if (!this.#copy(recorder, values, 2, FIRST_VALUE)) return
    for (const part of pending) recorder.append(part)
    if (!this.#copy(recorder, values, FIRST_VALUE, count)) return
    const raw = recorder.takeBack(from)
    const texts = this.mayReplace ? this.#textsOf(values, 2, count) : []
    const [oldId = 'null', newId = 'null'] = texts
    const row = [...before, ...texts.slice(2)]
    switch (kind) {
      case KINDS.insertComing:
      case KINDS.updateComing:
        this.#replaced.coming(number, kind === KINDS.insertComing ? 'INSERT' : 'UPDATE', row)
        return
      case KINDS.inTheWay:
      case KINDS.inTheWayByRowId:
        this.#replaced.found({ rowId: oldId, values: row, byRowId: kind === KINDS.inTheWayByRowId, raw })
        return
    }
    const table = this.#tableOf(number)
    const operation = OPERATIONS[kind]
    const event = EVENTS[kind]
    if (event === undefined) throw new EngineFailure('an unknown change')
    if (this.mayReplace && operation !== undefined) {
      if (operation !== 'INSERT') this.#replaced.changed(number, oldId, row.slice(0, table.columns.length))
      if (operation !== 'DELETE') {
        const fresh = operation === 'INSERT' ? row : row.slice(table.columns.length)
        for (const replaced of this.#replaced.arrived(number, operation, newId, fresh)) {
          recorder.add(EVENT.delete, table, replaced.raw, !this.#rowIdsOnly)
        }
      }
    }
    recorder.add(event, table, raw, !this.#rowIdsOnly)
  }

  /** Copies a range of the row's values into the recorder. Returns false if the row is too large. */
  #copy(recorder: ChangeRecorder, values: number, from: number, to: number): boolean {
    const { memory } = this.#instance
    for (let i = from; i < to; i++) {
      this.#rowBytes += copyValue(recorder, this.#instance, memory.getUint32(values + i * POINTER_BYTES))
      // Give up on an oversized row now: its JSON would be at least as long, and could exceed the maximum string
      // length.
      if (this.#rowBytes <= CHANGE_MESSAGE_BYTES_MAX) continue
      recorder.overflow()
      return false
    }
    return true
  }

  #textsOf(values: number, from: number, to: number): string[] {
    const { memory } = this.#instance
    const texts: string[] = []
    for (let i = from; i < to; i++) {
      texts.push(jsonOf(this.#instance, memory.getUint32(values + i * POINTER_BYTES)))
    }
    return texts
  }

  #tableOf(number: number): TriggerTable {
    const table = this.#tables.get(number)
    if (table === undefined) throw new EngineFailure('a change of an unknown table')
    return table
  }
}

/** Builds the SELECT list that reports one row to the change function. A wide row takes several calls. */
function callOf(number: number, kind: number, old: string, fresh: string, values: readonly string[]): string {
  const calls: string[] = []
  let rest = values
  for (; rest.length > VALUES_MAX; rest = rest.slice(VALUES_MAX)) {
    calls.push([number, KINDS.more, 'NULL', 'NULL', ...rest.slice(0, VALUES_MAX)].join())
  }
  calls.push([number, kind, old, fresh, ...rest].join())
  return calls.map((call) => `${CHANGE_FUNCTION}(${call})`).join()
}
