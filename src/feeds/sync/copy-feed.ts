/**
 * The feed that syncs a client's local replica. A reader thread compares digests of the tables' parts, and sends the
 * rows of those that differ. Later changes come from `direct-copy-feed.ts` or `ruled-copy-feed.ts`, depending on the
 * rules.
 */
import type {
  ClosedTable,
  CopiedSchema,
  CopyMessage,
  CopyRequest,
  Cursor,
  DeviceState,
  Feed,
  FeedEvent,
} from '../../api/index.ts'
import { DebrosError, FairScheduler, type Holder, type Sharer } from '../../base/index.ts'
import {
  byColumn,
  type CopiedEvent,
  type CopyDevice,
  type CopyPiece,
  type CopyTable,
  DEVICES_TABLE,
  deviceRowOf,
  type SqlMachine,
  type SqlValue,
  type TableDigests,
} from '../../sql/index.ts'
import type { RowCaller } from '../../sql/portable/index.ts'
import { cursorOf } from '../core/cursor.ts'
import { LocalStream } from '../core/local-feed.ts'
import type { FeedEntry } from '../core/source.ts'
import { COPY_LIMITS } from '../limits.ts'
import type { RowSelection } from '../rows/row-filter.ts'
import { type RowLocalRule, rowLocalRule } from '../rows/row-local-rule.ts'
import type { SchemaCache, SchemaDescription } from '../rows/schema-cache.ts'
import { type KeyedTable, plain } from '../rows/touched-rows.ts'

export interface CopyFeedInit {
  readonly request: CopyRequest
  readonly namespace: string
  /** Set if row-level security restricts the caller. */
  readonly caller: RowCaller | undefined
  /** The conditions on each table, by its name in lower case, if there are any. */
  readonly selections: ReadonlyMap<string, RowSelection>
  readonly sql: Pick<SqlMachine, 'copy'>
  readonly holder?: Holder
  readonly schema: Pick<SchemaCache, 'refresh'>
  /** Everything up to this index has been applied. */
  readonly applied: () => number
  /** The log's name in cursors. */
  readonly log: string
  /** Subscribes to the namespace's changes of rows. */
  readonly changes: (
    select: (entry: FeedEntry<CopiedEvent>) => readonly CopiedEvent[],
    from: Cursor | undefined,
  ) => Promise<Feed<never, CopiedEvent>>
  /** The owner that the client's `DeviceRow` must have. */
  readonly owner: string
  /** Throws if the caller has lost the right to subscribe. */
  readonly check: () => void
}

export type Messages = AsyncGenerator<readonly CopyMessage[], void>

const UNKNOWN: DeviceState = { last: 0, mark: '', refused: [] }

export abstract class CopyFeed extends LocalStream<CopyMessage> {
  protected readonly init: CopyFeedInit
  protected tables: CopiedTables
  /** The index of the client's state once it has received everything sent. */
  protected index = 0
  protected device = UNKNOWN
  protected closed: readonly ClosedTable[] = []
  readonly #lifetime = new AbortController()
  readonly #messages: Messages
  #changes: Feed<never, CopiedEvent> | undefined

  constructor(init: CopyFeedInit) {
    super()
    this.init = init
    this.tables = new CopiedTables(init.request, init.selections)
    this.#messages = this.messages()
  }

  /** Everything that the device gets, in parts. */
  protected abstract messages(): Messages

  protected get signal(): AbortSignal {
    return this.#lifetime.signal
  }

  protected async next(): Promise<readonly CopyMessage[]> {
    const { done, value } = await this.#messages.next()
    if (done === true) {
      await this.close()
      return []
    }
    this.init.check()
    return value
  }

  /** Discards the schemas that `tables` has recorded. */
  protected forget(): void {
    this.tables = new CopiedTables(this.init.request, this.init.selections)
  }

  /** Call this once. */
  protected async open(
    select: (entry: FeedEntry<CopiedEvent>) => readonly CopiedEvent[],
    from?: Cursor,
  ): Promise<void> {
    this.#changes = await this.init.changes(select, from)
    if (this.hasEnded) await this.#changes.close()
  }

  /** Waits for at least one event of the history. */
  protected async news(): Promise<readonly FeedEvent<never, CopiedEvent>[]> {
    const events = (await this.#changes?.read()) ?? []
    if (events.length > 0) return events
    throw new DebrosError('NODE_STOPPED', 'the feed has ended', { retryable: true })
  }

  protected cursorAt(index: number): Cursor {
    return cursorOf(index, { log: this.init.log })
  }

  protected live(index: number): CopyMessage {
    this.index = index
    return {
      type: 'live',
      cursor: this.cursorAt(index),
      device: this.device,
      caller: this.init.caller,
      closed: this.closed,
    }
  }

  /** Sends the rows that differ from the client's. `tell` is called with each piece. */
  protected async *state(
    have: ReadonlyMap<string, TableDigests>,
    {
      tell,
      onlyDescribes = false,
    }: { readonly tell?: (piece: CopyPiece) => void; onlyDescribes?: boolean } = {},
  ): Messages {
    const { applied, caller, holder, namespace, request, sql } = this.init
    const before = applied()
    const tables = request.tables.map(({ name, where = [], columns }) => ({
      name,
      where,
      columns,
      schema: this.tables.schemaOf(name),
      have: have.get(name.toLowerCase()),
    }))
    const read = {
      device: request.device,
      acceptsClosed: request.acceptsClosed,
      caller,
      tables,
      tellsDigests: tell !== undefined,
      onlyDescribes,
    }
    const begin = (): AsyncIterable<CopyPiece> => sql.copy(namespace, read, { signal: this.signal })
    const sharer = { share: holder?.share ?? '', caller: holder?.caller ?? request.device }
    for await (const piece of readAhead(inTurn(begin, sharer, this.signal))) {
      tell?.(piece)
      if (piece.type === 'schema') {
        this.closed = piece.closed
        const news = this.tables.describe(piece.tables, await this.rulesIn(piece))
        if (news.length > 0) yield [{ type: 'schema', tables: news }]
      } else if (piece.type === 'end') {
        this.device = this.#stateOf(piece.device)
        this.index = Math.max(before, piece.index)
      } else if (piece.type !== 'digests' && !(piece.type === 'rows' && piece.bytes.length === 0))
        yield [piece]
    }
  }

  /** The rules that this node evaluates itself. */
  protected async rulesIn(
    _piece: Extract<CopyPiece, { readonly type: 'schema' }>,
  ): Promise<ReadonlyMap<string, RowLocalRule> | undefined> {
    return undefined
  }

  /** Undefined if the events do not concern the device's writes. */
  protected deviceIn(events: readonly CopiedEvent[]): DeviceState | undefined {
    let found: DeviceState | undefined
    for (const event of events) {
      if (event.kind !== 'row' || event.table !== DEVICES_TABLE) continue
      const { columns, before, after } = event
      const isOwn = (row: typeof before): boolean =>
        row?.[columns.indexOf('device')] === this.init.request.device
      if (!isOwn(before) && !isOwn(after)) continue
      const values = after && byColumn(columns, after as readonly SqlValue[]) // there are no reals in it
      found = this.#stateOf(values && deviceRowOf(values))
    }
    return found
  }

  #stateOf(device: CopyDevice | undefined): DeviceState {
    if (device === undefined || device.owner !== this.init.owner) return UNKNOWN
    const { last, mark, refused, counts } = device
    return { last, mark, refused, ...(counts && { counts }) }
  }

  protected release(): void {
    this.#lifetime.abort()
    void this.#changes?.close()
  }
}

export function resetMessage(reason: string): CopyMessage {
  return { type: 'reset', reason }
}

export function digestsIn({ have }: CopyRequest): ReadonlyMap<string, TableDigests> {
  return new Map(have?.tables.map(({ name, ...digests }) => [name.toLowerCase(), digests]))
}

/** The tables of a sync client's local replica, as this node knows them. */
class CopiedTables {
  readonly #selections: ReadonlyMap<string, RowSelection>
  readonly #tables = new Map<string, KeyedTable>()
  /** The definition of each table that the device has, by the table's name in lower case. */
  readonly #schemas: Map<string, Uint8Array>

  /** `selections`: the conditions on each table, by its name in lower case, if there are any. */
  constructor({ tables }: Pick<CopyRequest, 'tables'>, selections: ReadonlyMap<string, RowSelection>) {
    this.#selections = selections
    this.#schemas = new Map(
      tables.flatMap(({ name, schema }) => (schema === undefined ? [] : [[name.toLowerCase(), schema]])),
    )
  }

  /** Returns the schemas that the client needs before it gets rows. `rules`: see {@link rowLocalRulesIn}. */
  describe(
    described: readonly (CopyTable & { readonly isNew: boolean })[],
    rules: ReadonlyMap<string, RowLocalRule> = new Map(),
  ): readonly CopiedSchema[] {
    const news: CopiedSchema[] = []
    this.#tables.clear()
    for (const { columns, isNew, ...schema } of described) {
      const { name, key, omitted, digest } = schema
      const lower = name.toLowerCase()
      this.#tables.set(lower, {
        name,
        omitted,
        key: key.map((column) => columns.indexOf(column)),
        has: hasOf(name, this.#selections.get(lower), rules.get(lower)),
      })
      const known = this.#schemas.get(lower)
      if (known === undefined || Buffer.compare(known, digest) !== 0)
        news.push({ ...schema, keepsRows: !isNew })
      this.#schemas.set(lower, digest)
    }
    return news
  }

  schemaOf(name: string): Uint8Array | undefined {
    return this.#schemas.get(name.toLowerCase())
  }

  get(name: string): KeyedTable | undefined {
    return this.#tables.get(name.toLowerCase())
  }
}

/**
 * The rules for reading these tables, by the tables' names in lower case. Undefined if one of them depends on more than the
 * row, so that only SQLite can tell.
 */
export function rowLocalRulesIn(
  { tables, ruled }: Extract<CopyPiece, { readonly type: 'schema' }>,
  caller: RowCaller,
  schema: SchemaDescription,
): ReadonlyMap<string, RowLocalRule> | undefined {
  const rules = new Map<string, RowLocalRule>()
  for (const { name } of tables) {
    const isOwn = (other: string): boolean => other.toLowerCase() === name.toLowerCase()
    const [, allow] = ruled?.rules.find(([table = '']) => isOwn(table)) ?? []
    const described = schema.tables.find((table) => isOwn(table.name))
    const rule = allow === undefined ? () => false : described && rowLocalRule(allow, described, caller)
    if (rule === undefined) return undefined
    rules.set(name.toLowerCase(), rule)
  }
  return rules
}

function hasOf(
  table: string,
  selection: RowSelection | undefined,
  rule: RowLocalRule = () => true,
): KeyedTable['has'] {
  if (selection === undefined) return (_, row) => rule(row)
  return ({ columns }, row, rowId) => {
    if (!rule(row)) return false
    const id = rowId === null ? undefined : (rowId as number | bigint) // a rowid is an integer
    return selection.meets(table, byColumn(columns, row.map(plain)), id)
  }
}

const WAITING_MAX = 10_000
const WAIT_MS = 600_000

/** For all copies of this process. */
const turns = turnsFor(COPY_LIMITS.comparingMax)

export function turnsFor(count: number): FairScheduler {
  const message = `${WAITING_MAX} sync clients are already waiting for this node; use another node`
  const busy = (): Error => new DebrosError('RPC_BUSY', message, { retryable: true })
  return new FairScheduler({
    capacity: 2 * count,
    shareCapacity: count,
    callerCapacity: 1,
    waitingMax: 2 * WAITING_MAX,
    busy,
  })
}

/**
 * Limits how many local replicas are compared at a time, for each share. A comparison occupies a reader thread, and after an outage all
 * clients reconnect together, so other reads would find none. `begin` is called when a slot is free. The first rows
 * release it, because they flow at the client's pace.
 */
export async function* inTurn(
  begin: () => AsyncIterable<CopyPiece>,
  sharer: Sharer,
  signal: AbortSignal,
  scheduler = turns,
): AsyncGenerator<CopyPiece, void> {
  let endTurn: ((usedMs: number) => void) | undefined = await scheduler.take(sharer, {
    timeoutMs: WAIT_MS,
    signal,
  })
  const beganMs = performance.now()
  const end = (): void => {
    endTurn?.(performance.now() - beganMs)
    endTurn = undefined
  }
  try {
    for await (const piece of begin()) {
      if (piece.type === 'rows' && piece.bytes.length > 0) end()
      yield piece
    }
  } finally {
    end()
  }
}

/** For all copies of this process. */
const ahead = { bytes: 0 }

/** Buffers pieces for a slow client, because the reader thread is occupied until all are read. */
export async function* readAhead(
  pieces: AsyncIterable<CopyPiece>,
  { aheadBytesMax } = COPY_LIMITS,
): AsyncGenerator<CopyPiece, void> {
  const waiting: CopyPiece[] = []
  let end: { readonly error?: unknown } | undefined
  let wakeReader = (): void => {}
  let wakeDevice = (): void => {}
  const read = async (): Promise<void> => {
    for await (const piece of pieces) {
      if (end !== undefined) return
      waiting.push(piece)
      ahead.bytes += sizeOf(piece)
      wakeDevice()
      // One piece always waits, so that each copy goes on.
      while (end === undefined && waiting.length > 0 && ahead.bytes > aheadBytesMax) {
        await new Promise<void>((resolve) => (wakeReader = resolve))
      }
    }
  }
  const reading = read().then(
    () => (end ??= {}),
    (error: unknown) => (end ??= { error }),
  )
  reading.finally(() => wakeDevice())
  try {
    for (;;) {
      const piece = waiting.shift()
      if (piece !== undefined) {
        ahead.bytes -= sizeOf(piece)
        wakeReader()
        yield piece
      } else if (end === undefined) await new Promise<void>((resolve) => (wakeDevice = resolve))
      else if ('error' in end) throw end.error
      else return
    }
  } finally {
    end ??= {}
    for (const piece of waiting.splice(0)) ahead.bytes -= sizeOf(piece)
    wakeReader()
  }
}

function sizeOf(piece: CopyPiece): number {
  return piece.type === 'rows' ? piece.bytes.length : 0
}
