/**
 * The feed that syncs a client's local replica. First, a reader thread compares the digests of each table's partitions
 * with the client's, and sends the rows of the partitions that differ. A client whose cursor is still within the
 * history skips this step. Then the client gets each transaction's changes. If the security rules cannot be evaluated
 * on the changes, the digests are compared again instead.
 */
import { hash } from 'node:crypto'
import type {
  ClosedTable,
  Cursor,
  DeviceState,
  ReplicaChange,
  ReplicaMessage,
  ReplicaRequest,
  ReplicaSchema,
} from '../../api/index.ts'
import { SCOPE_MARK } from '../../api/index.ts'
import {
  byColumn,
  DEVICES_TABLE,
  deviceRowOf,
  type ReplicaDevice,
  type ReplicaPiece,
  type SqlMachine,
  type SqlValue,
  type SyncedEvent,
  type TableDigests,
} from '../../sql/index.ts'
import { cursorOf, parseCursor } from '../core/cursor.ts'
import { LocalStream } from '../core/local-feed.ts'
import { selectionOf } from '../rows/row-filter.ts'
import { type KeyedTable, plain, type TouchedRow, touchedRows } from '../rows/touched-rows.ts'
import { type FeedStep, VisibleChanges, type VisibleChangesInit } from '../rows/visible-changes.ts'
import { inTurn, readAhead } from './replica-turns.ts'

interface ReplicaFeedInit extends VisibleChangesInit {
  readonly request: ReplicaRequest
  readonly sql: Pick<SqlMachine, 'readForReplica' | 'queryAt'>
  /** The owner that the client's `DeviceRow` must have. */
  readonly owner: string
}

type Messages = AsyncGenerator<readonly ReplicaMessage[], void>
type Changes = Extract<FeedStep, { readonly type: 'changes' }>

const UNKNOWN: DeviceState = { last: 0, mark: '', refused: [] }
/** The length of a scope hash (see `#scope`): 128 bits, so that the hashes of different callers do not collide. */
const SCOPE_LENGTH = 32
/**
 * Caches messages, so that feeds that select the same rows can share them. The outer key is the first change selected
 * from a log entry. The inner key is the hash of caller, rules and conditions (see `#scope`).
 */
const SHARED = new WeakMap<SyncedEvent, Map<string, ReplicaMessage | undefined>>()

export class ReplicaFeed extends LocalStream<ReplicaMessage> {
  readonly #init: ReplicaFeedInit
  readonly #visible: VisibleChanges
  readonly #messages = this.#run()
  /** The tables that the caller may read, by lower-case name. */
  readonly #tables = new Map<string, KeyedTable>()
  /** The digest of each table definition that the client has, by lower-case table name. */
  #schemas: Map<string, Uint8Array | undefined>
  /**
   * The digests of the client's rows, by lower-case table name. Undefined if this feed no longer tracks them, so that
   * only the client can compute them.
   */
  #digests: Map<string, TableDigests> | undefined
  /**
   * A hash of everything that decides which rows the client gets: the caller, the security rules and the filter
   * conditions. Cursors include it, so that a resumed feed does not filter old changes by new rules.
   */
  #scope = ''
  readonly #callerScope: string
  /**
   * Maps each lower-case table name to the log index up to which the client already has that table's changes. Filled
   * only when the client resumes with per-table cursors, and empty once the feed is live.
   */
  readonly #ahead = new Map<string, number>()
  #device = UNKNOWN
  #closed: readonly ClosedTable[] = []
  /** The last index reported to the client. No `live` message is sent for an index at or below it. */
  #reportedIndex = -1

  constructor(init: ReplicaFeedInit) {
    super()
    const { device, from, have, tables } = init.request
    this.#init = init
    this.#callerScope = init.caller ? hash('sha256', JSON.stringify(init.caller)).slice(0, SCOPE_LENGTH) : ''
    this.#schemas = new Map(tables.map(({ name, schema }) => [name.toLowerCase(), schema]))
    this.#visible = new VisibleChanges(init, (name) => this.#schemas.has(name.toLowerCase()), device)
    if (from !== undefined && have === undefined) return
    this.#digests = new Map(have?.tables.map(({ name, ...digests }) => [name.toLowerCase(), digests]))
  }

  protected async next(): Promise<readonly ReplicaMessage[]> {
    const { done, value } = await this.#messages.next()
    if (done === true) {
      await this.close()
      return []
    }
    this.#init.check()
    return value
  }

  async *#run(): Messages {
    const news = await this.#resume()
    let stale = news === undefined ? 'the tables have changed, or what you may read of them' : undefined
    if (news !== undefined) yield news
    while (stale === undefined || this.#digests !== undefined) {
      if (stale !== undefined) yield* this.#compare()
      stale = undefined
      const messages: ReplicaMessage[] = []
      for (const step of await this.#visible.next()) {
        if (step.type === 'stale') stale = step.reason
        const message = step.type === 'stale' ? undefined : this.#messageOf(step)
        if (message !== undefined) messages.push(message)
      }
      if (messages.length > 0) yield messages
    }
    yield [{ type: 'reset', reason: stale }]
  }

  /**
   * Subscribes to the history, and tries to resume from the client's cursor. Returns undefined if that is impossible.
   * Otherwise returns the schema messages to send first; these only change SQL indexes, so the client keeps its rows.
   */
  async #resume(): Promise<readonly ReplicaMessage[] | undefined> {
    const { applied, log, request } = this.#init
    const cursors = (request.cursors ?? [request.from ?? '0']).map((cursor) => {
      const [, scope, callerScope] = cursor.split(SCOPE_MARK)
      return { ...parseCursor(plainCursor(cursor)), scope, callerScope }
    })
    const index = Math.min(...cursors.map((cursor) => cursor.index))
    const schemas = new Map(this.#schemas)
    const news: ReplicaMessage[] = []
    if (cursors.every((one) => one.scope !== undefined && one.log === log && one.index <= applied())) {
      for await (const messages of this.#read({ onlyDescribes: true })) news.push(...messages)
    }
    const keepsRows = news.every(
      (one) => one.type === 'schema' && one.tables.every((table) => table.keepsRows),
    )
    // A single cursor must match the whole scope hash: caller, conditions and rules. Per-table cursors only need to
    // match the caller, because the client asserts that its conditions are unchanged, and any rule change shows up in
    // the history.
    const isSame =
      keepsRows &&
      this.#scope !== '' &&
      cursors.every((one) =>
        request.cursors ? one.callerScope === this.#callerScope : one.scope === this.#scope,
      )
    await this.#visible.subscribe(isSame ? cursorOf(index, { log }) : undefined)
    if (isSame && (await this.#visible.resume(index))) {
      for (const [i, { name }] of request.cursors ? request.tables.entries() : [])
        this.#ahead.set(name.toLowerCase(), cursors[i]?.index ?? 0)
      return news
    }
    this.#schemas = schemas
    return undefined
  }

  async *#compare(): Messages {
    const stateOf = (): string => JSON.stringify([this.#device, this.#closed, this.#scope])
    const before = stateOf()
    let hasChanges = this.#reportedIndex < 0
    await this.#visible.rest()
    for await (const messages of this.#read({ onlyDescribes: false })) {
      hasChanges = true
      yield messages
    }
    this.#reportedIndex = this.#visible.index
    if (hasChanges || stateOf() !== before) yield [this.#live()]
  }

  /** Sends the table definitions and rows that differ from those in the client's local replica. */
  async *#read({ onlyDescribes }: { readonly onlyDescribes: boolean }): Messages {
    const { applied, holder, request } = this.#init
    const visible = this.#visible
    const sharer = { share: holder?.share ?? '', caller: holder?.caller ?? request.device }
    const digests = new Map<string, TableDigests>()
    let before = 0
    const begin = async (): Promise<AsyncIterable<ReplicaPiece>> => {
      const names = [...this.#schemas.keys()]
      // If any table must be reread, reread all of them, because only a full read keeps the digests up to date.
      await visible.prepare(names, (others) => (others.length > 0 ? names : []))
      before = applied()
      return this.#pieces(onlyDescribes)
    }
    for await (const piece of readAhead(inTurn(begin, sharer, visible.signal), holder)) {
      if (piece.type === 'schema') {
        const tables = this.#describe(piece)
        if (tables.length > 0) yield [{ type: 'schema', tables }]
      } else if (piece.type === 'digests') {
        digests.set(piece.table.toLowerCase(), { parts: piece.parts, digests: piece.digests })
      } else if (piece.type === 'end') {
        this.#device = this.#stateOf(piece.device)
        visible.hasRun(Math.max(before, piece.index), piece.costMs)
        if (!onlyDescribes) this.#digests = visible.isIndirect ? digests : undefined
      } else if (piece.type !== 'rows' || piece.bytes.length > 0) yield [piece]
    }
  }

  #pieces(onlyDescribes: boolean): AsyncIterable<ReplicaPiece> {
    const { caller, namespace, request, sql } = this.#init
    const { acceptsClosed, device } = request
    const { isIndirect: tellsDigests, signal } = this.#visible
    const tables = request.tables.map(({ name, where = [], columns, omit }) => {
      const have = onlyDescribes ? undefined : this.#digests?.get(name.toLowerCase())
      return { name, where, columns, omit, have, schema: this.#schemas.get(name.toLowerCase()) }
    })
    const read = { acceptsClosed, caller, device, onlyDescribes, tables, tellsDigests }
    return sql.readForReplica(namespace, read, { signal })
  }

  /** Returns the definitions that the client needs before it gets rows. */
  #describe({ tables, closed, rules }: Extract<ReplicaPiece, { readonly type: 'schema' }>): ReplicaSchema[] {
    const { caller, request, schema: cache } = this.#init
    const wanted = request.tables.map(({ name, where = [], columns, omit = [] }) => {
      return [name.toLowerCase(), where, columns, ...omit]
    })
    const scope = JSON.stringify([caller, rules, wanted, closed], (_, value: unknown) =>
      typeof value === 'bigint' ? [`${value}`] : value,
    )
    this.#scope = hash('sha256', scope).slice(0, SCOPE_LENGTH)
    this.#closed = closed
    this.#tables.clear()
    return tables.flatMap(({ columns, isNew, ...schema }) => {
      const { name, key, omitted, digest } = schema
      const lower = name.toLowerCase()
      const rule = this.#visible.rules.get(lower)
      const { where = [] } = request.tables.find((one) => one.name.toLowerCase() === lower) ?? {}
      const { meets } = selectionOf({ where }, () => cache.current)
      const has: KeyedTable['has'] = (row, rowId) => {
        const id = rowId === null ? undefined : (rowId as number | bigint) // a rowid is an integer
        if (rule?.has(row) !== true) return false
        return where.length === 0 || meets(name, byColumn(columns, row.map(plain)), id)
      }
      this.#tables.set(lower, { name, omitted, has, key: key.map((column) => columns.indexOf(column)) })
      const known = this.#schemas.get(lower)
      this.#schemas.set(lower, digest)
      return known !== undefined && Buffer.compare(known, digest) === 0
        ? []
        : [{ ...schema, keepsRows: !isNew }]
    })
  }

  #messageOf(step: Exclude<FeedStep, { readonly type: 'stale' }>): ReplicaMessage | undefined {
    if (!this.#visible.isRereading) this.#digests = undefined
    if (step.type === 'live') {
      if (step.index <= this.#reportedIndex || step.index < Math.max(...this.#ahead.values()))
        return undefined
      this.#ahead.clear()
      this.#reportedIndex = step.index
      return this.#live()
    }
    const device = this.#deviceIn(step.changes)
    this.#device = device ?? this.#device
    const [first] = step.changes
    if (
      first === undefined ||
      device !== undefined ||
      this.#init.caller !== undefined ||
      this.#ahead.size > 0
    )
      return this.#changed(step, device)
    // Local replicas of the same rows get the same message, which is made and encoded once for all of them.
    const messages = SHARED.get(first) ?? new Map<string, ReplicaMessage | undefined>()
    SHARED.set(first, messages)
    if (!messages.has(this.#scope)) messages.set(this.#scope, this.#changed(step, undefined))
    return messages.get(this.#scope)
  }

  #changed(
    { changes: events, index, timeMs }: Changes,
    device: DeviceState | undefined,
  ): ReplicaMessage | undefined {
    const touched = touchedRows(events, (name) =>
      index > (this.#ahead.get(name.toLowerCase()) ?? 0) ? this.#tables.get(name.toLowerCase()) : undefined,
    )
    const changes = [...touched].flatMap(([{ name }, rows]) => changeOf(name, rows) ?? [])
    if (changes.length === 0 && device === undefined) return undefined
    return { type: 'changes', cursor: this.#cursorAt(index), timeMs, changes, ...(device && { device }) }
  }

  #live(): ReplicaMessage {
    const cursor = this.#cursorAt(this.#reportedIndex)
    return { type: 'live', cursor, device: this.#device, caller: this.#init.caller, closed: this.#closed }
  }

  #cursorAt(index: number): Cursor {
    return [cursorOf(index, { log: this.#init.log }), this.#scope, this.#callerScope].join(SCOPE_MARK)
  }

  /**
   * Returns the sync client's new state from its row of `debros_devices`, or undefined if the events do not touch that
   * row.
   */
  #deviceIn(events: readonly SyncedEvent[]): DeviceState | undefined {
    const rows = events.filter((event) => event.kind === 'row').filter(({ table }) => table === DEVICES_TABLE)
    const { device } = this.#init.request
    const last = rows.findLast(({ before, after }) => before?.[0] === device || after?.[0] === device)
    const after = last?.after as readonly SqlValue[] | undefined // safe cast: the table has no REAL values
    return last && this.#stateOf(after && deviceRowOf(byColumn(last.columns, after)))
  }

  #stateOf(device: ReplicaDevice | undefined): DeviceState {
    if (device === undefined || device.owner !== this.#init.owner) return UNKNOWN
    const { last, mark, refused, counts } = device
    return { last, mark, refused, ...(counts && { counts }) }
  }

  protected release(): void {
    this.#visible.stop()
    // Close the generator: if it stayed suspended at a `yield`, it would never release its read-ahead memory.
    this.#messages.return().catch(() => {}) // the feed has no reader left to report an error to
  }
}

function changeOf(table: string, rows: readonly TouchedRow[]): ReplicaChange | undefined {
  const removed = rows.filter(({ before, after }) => before !== undefined && after === undefined)
  const written = rows.flatMap(({ after }) => (after === undefined ? [] : [after]))
  if (removed.length + written.length === 0) return undefined
  return { table, removed: removed.map(({ key }) => key), rows: written }
}

/** Strips this feed's scope suffixes from a cursor. */
export function plainCursor(cursor: Cursor): Cursor {
  return cursor.split(SCOPE_MARK)[0] ?? ''
}
