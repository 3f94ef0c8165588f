/**
 * A feed of the rows that row-level security lets a caller read. A row that becomes hidden is reported as a delete, and
 * a row that becomes visible as an insert, whether the cause is a change to the row, to a rule, or to another table
 * that a rule reads. Rows are reread only if their visibility cannot be decided from the change events.
 */
import {
  changesEvent,
  type FeedEvent,
  liveEvent,
  type ResetReason,
  type RowChange,
  resetEvent,
  stateEvent,
  type TableRow,
} from '../../api/index.ts'
import { callerMemory, memoryBusy, type Reservation } from '../../base/system/index.ts'
import { cursorOf } from '../core/cursor.ts'
import { LocalFeed } from '../core/local-feed.ts'
import { comparedRowsBytes, LIVE_QUERY_LIMITS } from '../limits.ts'
import {
  type AllowedRows,
  type AllowedRowsInit,
  allowedRows,
  changedRows,
  changesBetween,
} from './allowed-rows.ts'
import { type FeedStep, VisibleChanges } from './visible-changes.ts'

type Event = FeedEvent<TableRow, RowChange>

const { pageRowsMax, resultBytesMax, rowsMax } = LIVE_QUERY_LIMITS

interface AllowedFeedInit extends AllowedRowsInit {
  /** The tables that the caller named. */
  readonly named: readonly string[] | undefined
  readonly wantsState: boolean
  /** Whether the subscriber is resuming from a cursor. */
  readonly continues: boolean
}

export class AllowedFeed extends LocalFeed<TableRow, RowChange> {
  readonly #init: AllowedFeedInit
  readonly #visible: VisibleChanges
  #tables: Pick<AllowedRows, 'columns' | 'own'> = { columns: new Map(), own: new Map() }
  /** The rows that the subscriber has. Undefined if they are too many to keep. */
  #rows: AllowedRows['rows'] | undefined
  #bytes = 0
  readonly #memory: Reservation
  #first: Event[] = []

  constructor(init: AllowedFeedInit) {
    super()
    this.#init = init
    this.holder = init.holder
    this.#memory = callerMemory.open({ use: 'feeds', holder: init.holder })
    this.#visible = new VisibleChanges(init, init.selection.hasTable)
  }

  /** Starts the feed. Call this before any other method, and close the feed if it rejects. */
  async start(): Promise<void> {
    const { continues, named } = this.#init
    await this.#visible.subscribe()
    const rows = await this.#read({ mustBeOpen: named !== undefined })
    // A resuming subscriber gets a reset, because there is no record of which rows it could see at its cursor.
    const message = 'the rows that you may read can have changed since the cursor'
    this.#first = this.#begin(rows, continues ? { reason: 'history-gone', message } : undefined)
  }

  async #read({ mustBeOpen = false } = {}): Promise<AllowedRows> {
    const found = await allowedRows(this.#init, this.#visible, mustBeOpen)
    const { bytes, columns, costMs, index, own, rows } = found
    this.#visible.hasRun(index, costMs)
    this.#tables = { columns, own }
    this.#keep(rows, bytes)
    return found
  }

  /** Caches the subscriber's rows for diffing, if they fit. A feed that rereads its tables after each change needs that. */
  #keep(rows: AllowedRows['rows'], bytes: number): void {
    const isSmall = rows.size <= rowsMax && bytes <= resultBytesMax && !this.hasEnded
    const fits = isSmall && this.#memory.tryResize(memoryOf(rows, bytes))
    if (isSmall && !fits && this.#visible.isRereading) throw memoryBusy()
    if (!fits) this.#memory.resize(0)
    this.#rows = fits ? rows : undefined
    this.#bytes = bytes
  }

  protected async next(): Promise<readonly Event[]> {
    const events = this.#first.splice(0)
    if (events.length === 0 && this.#rows === undefined) this.#memory.resize(0)
    for (const step of events.length > 0 ? [] : await this.#visible.next()) {
      if (step.type === 'live') continue
      const filtered = step.type === 'changes' ? this.#filtered(step) : undefined
      events.push(...(filtered ?? (await this.#readAgain(step.timeMs))))
      if (filtered === undefined) break
    }
    if (events.length > 0) this.#init.check()
    return events
  }

  /** Derives the feed's events from the changes alone. Returns undefined if the rows must be reread instead. */
  #filtered({ changes, index, timeMs }: Extract<FeedStep, { type: 'changes' }>): Event[] | undefined {
    const changed = changedRows(changes, this.#tables.own)
    if (changed === undefined) return undefined
    const { before, after } = changed
    const rows = this.#rows
    if (rows !== undefined) {
      for (const identity of before.keys()) rows.delete(identity)
      for (const [identity, row] of after) rows.set(identity, row)
      this.#keep(rows, this.#bytes - bytesOf(before) + bytesOf(after))
    }
    return this.#changed(changesBetween(before, after), index, timeMs)
  }

  async #readAgain(timeMs: number): Promise<Event[]> {
    const [tables, before] = [this.#tables, this.#rows]
    await this.#visible.rest()
    const now = await this.#read()
    if (isReshaped(tables, now)) {
      return this.#begin(now, { reason: 'data-replaced', message: 'the columns of a table have changed' })
    }
    if (before !== undefined) return this.#changed(changesBetween(before, now.rows), now.index, timeMs)
    const message = 'what you may read can have changed, and it is too much to compare'
    return this.#begin(now, { reason: 'data-replaced', message })
  }

  #changed(changes: readonly RowChange[], index: number, timeMs: number): Event[] {
    const selected = this.#init.selection.select(changes)
    return selected.length === 0 ? [] : [changesEvent(this.#cursorAt({ index }), timeMs, selected)]
  }

  #begin(rows: AllowedRows, reset?: { readonly reason: ResetReason; readonly message: string }): Event[] {
    const { selection, wantsState } = this.#init
    const cursor = this.#cursorAt(rows)
    const events: Event[] = reset === undefined ? [] : [resetEvent(cursor, reset.reason, reset.message)]
    if (wantsState) {
      // The rows are held until the subscriber reads them.
      if (!this.#memory.tryResize(Math.min(memoryOf(rows.rows, rows.bytes), callerMemory.limitBytes)))
        throw memoryBusy()
      this.nextBytes = rows.bytes
      const items = [...rows.rows.values()]
        .filter(({ table, values, rowId }) => selection.meets(table, values, rowId))
        .map(({ table, rowId, values }): TableRow => ({ table, rowId, values }))
      for (let at = 0; at === 0 || at < items.length; at += pageRowsMax) {
        events.push(stateEvent(cursor, items.slice(at, at + pageRowsMax), at + pageRowsMax >= items.length))
      }
    }
    return [...events, liveEvent(cursor)]
  }

  /**
   * Returns a cursor that is marked as partial, so that resuming from it causes a reset. By the time the caller
   * reconnects, it may be allowed to read more rows, or even all, and a plain resume would never send them.
   */
  #cursorAt({ index }: Pick<AllowedRows, 'index'>): string {
    return cursorOf(index, { log: this.#init.log, isPartial: true })
  }

  protected release(): void {
    this.#visible.stop()
    this.#memory.release()
  }
}

function memoryOf(rows: AllowedRows['rows'], characters: number): number {
  const [first] = rows.values()
  return comparedRowsBytes(characters, rows.size, Object.keys(first?.values ?? {}).length)
}

function bytesOf(rows: AllowedRows['rows']): number {
  return [...rows.values()].reduce((sum, { text }) => sum + text.length, 0)
}

function isReshaped(before: Pick<AllowedRows, 'columns'>, now: AllowedRows): boolean {
  return [...now.columns].some(([table, columns]) => (before.columns.get(table) ?? columns) !== columns)
}
