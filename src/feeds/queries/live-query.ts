/**
 * A live query. It runs in the reader threads, once for all its subscribers, and reruns after each commit that touches
 * rows visible to it. A subscriber only remembers which result it saw last, so a slow subscriber costs nothing: it gets
 * the diff to the newest result.
 *
 * A costly query pauses after each run, and its subscribers are told for how long.
 */
import {
  areListsEqual,
  changesEvent,
  differenceOf,
  type FeedEvent,
  type LiveChange,
  liveEvent,
  type RowChange,
  type RowList,
  type RowValues,
  resetEvent,
  rowListOf,
  stateEvent,
} from '../../api/index.ts'
import { assert, DebrosError, type Holder, type SqlErrorDetails, toError, Waker } from '../../base/index.ts'
import { callerMemory, memoryBusy, type Reservation } from '../../base/system/index.ts'
import { monotonicMs, type SqlMachine, type SqlResult, type SqlStatement } from '../../sql/index.ts'
import type { RowCaller } from '../../sql/portable/index.ts'
import { cursorOf, parseCursor } from '../core/cursor.ts'
import { LocalFeed } from '../core/local-feed.ts'
import type { FeedEntry } from '../core/source.ts'
import { comparedRowsBytes, LIVE_QUERY_LIMITS } from '../limits.ts'
import { VisibleChanges, type VisibleChangesInit } from '../rows/visible-changes.ts'

const { pageRowsMax, queuedMs, resultBytesMax, rowsMax, runMs } = LIVE_QUERY_LIMITS

export interface LiveQueryComponents {
  readonly sql: Pick<SqlMachine, 'queryAt'>
  /** Returns this node's applied index. */
  readonly applied: () => number
  readonly onEnded: () => void
}

export interface LiveQueryInit extends VisibleChangesInit {
  readonly statement: SqlStatement
  /** A caller who may see all rows, but has the resource limits of a restricted caller. See `SqlQueryOptions`. */
  readonly publicCaller?: RowCaller | undefined
}

/** A query result, and the log index as of which it was read. */
interface LiveResult extends RowList {
  readonly index: number
  readonly timeMs: number
  /** The length of all its rows as text. */
  readonly characters: number
}

export class LiveQuery {
  readonly #components: LiveQueryComponents
  readonly #init: LiveQueryInit
  readonly #feeds = new Set<LiveFeed>()
  /** Subscribers that are still being set up. */
  #joining = 0
  readonly #changes: VisibleChanges
  /**
   * The applied index when the query's change filter was last built. The filter accounts for all changes up to this
   * index.
   */
  #preparedAt = 0
  readonly #memory: Reservation
  /** The memory of the earlier results that slow subscribers still have to compare with. */
  readonly #earlier = new Map<RowList['rows'], Reservation>()
  #knowsTables = false
  #result: LiveResult | undefined
  /** The present result has been valid since this index. */
  unchangedSince = 0
  #running: Promise<void> | undefined
  #difference:
    | { readonly from: RowList; readonly to: RowList; readonly changes: readonly LiveChange[] }
    | undefined
  readonly started: Promise<void>

  constructor(components: LiveQueryComponents, init: LiveQueryInit) {
    this.#components = components
    this.#init = init
    this.#memory = callerMemory.open({ use: 'feeds', holder: init.holder })
    this.#changes = new VisibleChanges({ ...init, takeQuery: undefined }, () => true)
    this.started = this.#start()
    this.started.catch(() => {}) // its subscribers get the error
  }

  async #start(): Promise<void> {
    try {
      await this.#changes.subscribe()
      await this.#prepare(Date.now())
      void this.#rerunOnChanges()
    } catch (error) {
      this.stop()
      throw error
    }
  }

  /** How long the query pauses after each run. */
  get intervalMs(): number {
    return this.#changes.intervalMs
  }

  get result(): LiveResult {
    if (this.#result === undefined) throw ended()
    return this.#result
  }

  /** Resolves once the result includes everything up to this index, which must have been applied. */
  async reach(index: number, timeMs = Date.now()): Promise<void> {
    while (this.#result === undefined || this.#result.index < index) await this.#runShared(timeMs)
  }

  #runShared(timeMs: number): Promise<void> {
    this.#running ??= this.#run(timeMs).finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  /** Runs `begin`, which may add a subscriber. The query stays open meanwhile, even if all others leave. */
  async keepOpenFor<T>(begin: () => Promise<T>): Promise<T> {
    this.#joining++
    try {
      return await begin()
    } finally {
      this.#joining--
      this.#stopIfUnused()
    }
  }

  /** Adds a subscriber. Throws if the query has ended. */
  add(feed: LiveFeed): void {
    this.#changes.signal.throwIfAborted()
    this.#feeds.add(feed)
  }

  remove(feed: LiveFeed): void {
    const wasSubscribed = this.#feeds.delete(feed)
    assert(wasSubscribed, 'a subscriber is removed once')
    this.#stopIfUnused()
  }

  #stopIfUnused(): void {
    if (this.#feeds.size + this.#joining === 0) this.stop()
  }

  stop(reason: Error = ended()): void {
    if (this.#changes.signal.aborted) return
    this.#changes.stop(reason)
    for (const memory of [this.#memory, ...this.#earlier.values()]) memory.release()
    this.#components.onEnded()
  }

  /** Whether an entry may have changed the result. */
  touches({ changes, reset }: Pick<FeedEntry<RowChange>, 'changes' | 'reset'>): boolean {
    if (reset !== undefined || !this.#knowsTables) return true
    const { names } = this.#changes.reads
    return changes.some((change) => change.kind === 'schema' || names.has(change.table.toLowerCase()))
  }

  /** Whether the result can change without a matching row change in the history, so that the query has to be polled. */
  get canChangeSilently(): boolean {
    return this.#changes.reads.isSilent
  }

  /** Returns the diff from an earlier result to the current one. Subscribers that saw the same result share the diff. */
  differenceFrom(from: RowList): readonly LiveChange[] {
    const to = this.result
    if (from.rows === to.rows) return []
    if (this.#difference?.from !== from || this.#difference.to.rows !== to.rows) {
      this.#difference = { from, to, changes: differenceOf(from, to) }
    }
    return this.#difference.changes
  }

  /**
   * Builds the filter for the changes that affect the query, and then runs the query. Call this only between reads of
   * the history.
   */
  async #prepare(timeMs: number): Promise<void> {
    this.#knowsTables = false
    this.#preparedAt = this.#components.applied()
    await this.#changes.prepareQuery(this.#init.statement.sql)
    this.#knowsTables = true
    // Wait for any run in flight, and then start a fresh one. A change made after that run began but before the new
    // filter was built could otherwise be missed by both.
    await this.#running
    await this.#runShared(timeMs)
  }

  async #rerunOnChanges(): Promise<void> {
    const changes = this.#changes
    try {
      for (;;) {
        const events = await changes.read()
        const last = events.findLast(({ type }) => type === 'changes' || type === 'reset')
        const isOutdated = events.some(
          (event) =>
            event.type === 'reset' ||
            (event.type === 'changes' &&
              parseCursor(event.cursor).index > this.#preparedAt &&
              event.changes.some((change) => changes.outdatesFilter(change))),
        )
        if (isOutdated) this.#knowsTables = false
        const index = last === undefined ? 0 : parseCursor(last.cursor).index
        if (index <= changes.index && !changes.isDue && !isOutdated) continue
        await changes.rest()
        const timeMs = last?.type === 'changes' ? last.timeMs : Date.now()
        if (isOutdated) await this.#prepare(timeMs)
        else if (changes.isDue) await this.#runShared(timeMs)
        await this.reach(index, timeMs)
      }
    } catch (error) {
      this.#fail(toError(error))
    }
  }

  #fail(error: Error): void {
    if (this.#changes.signal.aborted) return
    // Stop first, so that no new subscriber joins the failed query.
    this.stop(error)
    for (const feed of [...this.#feeds]) feed.fail(error)
  }

  async #run(timeMs: number): Promise<void> {
    const { sql, applied } = this.#components
    const { namespace, statement, caller, publicCaller } = this.#init
    const before = applied()
    const options = { runMs, deadlineMs: monotonicMs() + queuedMs, signal: this.#changes.signal }
    const { index, results } = await sql.queryAt(namespace, [statement], { ...options, publicCaller, caller })
    const [result] = results
    const list = listOf(result)
    const [earlierBytes, characters] = [this.#memory.bytes, this.#reserve(list)]
    const at = Math.max(before, index)
    this.#changes.hasRun(at, result !== undefined && 'time' in result ? result.time * 1_000 : 0)
    this.unchangedSince = at
    const known = this.#result
    const { rows, keys, columns } = known !== undefined && areListsEqual(known, list) ? known : list
    this.#result = { rows, keys, columns, index: at, timeMs, characters }
    for (const feed of this.#feeds) feed.wake()
    if (known !== undefined && known.rows !== rows) this.#keepEarlier(known.rows, earlierBytes)
  }

  /** Reserves memory for a new result instead of the previous one, and returns its length as text. */
  #reserve({ keys, rows }: RowList): number {
    const characters = keys.reduce((sum, { length }) => sum + length, 0)
    if (characters > resultBytesMax)
      throw failed(`its result takes more than ${resultBytesMax} bytes: select less`)
    this.#changes.signal.throwIfAborted()
    if (this.#memory.tryResize(comparedRowsBytes(characters, rows.length, Object.keys(rows[0] ?? {}).length)))
      return characters
    throw memoryBusy()
  }

  /** Counts a replaced result until no subscriber has it, or its memory is needed. They then get all rows again. */
  #keepEarlier(rows: RowList['rows'], bytes: number): void {
    const forget = (old: RowList['rows']): void => {
      for (const feed of this.#feeds) feed.forget(old)
      if (this.#difference?.from.rows === old) this.#difference = undefined
      this.#earlier.get(old)?.release()
      this.#earlier.delete(old)
    }
    const needed = new Set([...this.#feeds].map(({ seenRows }) => seenRows))
    for (const old of this.#earlier.keys()) if (!needed.has(old)) forget(old)
    const waits = ({ seenRows, isReading }: LiveFeed): boolean => seenRows === rows && isReading
    const caller = {
      progress: () => ([...this.#feeds].some(waits) ? undefined : 0),
      giveWay: () => forget(rows),
    }
    const memory = callerMemory.open({ use: 'feeds', holder: this.#init.holder, caller })
    this.#earlier.set(rows, memory)
    memory.resize(bytes)
  }
}

function ended(): DebrosError {
  return new DebrosError('NODE_STOPPED', 'the query has ended', { retryable: true })
}

/** Extracts the rows of a query result. Throws `FEED_QUERY_FAILED` if the query failed or is not one that returns rows. */
function listOf(result: SqlResult | undefined): RowList {
  if (result?.kind === 'error') throw failed(result.message, result.details)
  if (result?.kind !== 'rows') throw failed('it returns no rows')
  const { columns, values } = result
  if (values.length > rowsMax) throw failed(`it returns more than ${rowsMax} rows: add a LIMIT`)
  return rowListOf(columns, values)
}

function failed(why: string, details?: SqlErrorDetails): DebrosError {
  return new DebrosError('FEED_QUERY_FAILED', `cannot subscribe to the query: ${why}`, { details })
}

type Event = FeedEvent<RowValues, LiveChange>

export interface LiveFeedInit {
  /** The result that the consumer already has: none, the current one, a different one, or one from another cluster. */
  readonly has: 'nothing' | 'this' | 'another one' | 'other data'
  /** The name that identifies this cluster's log in cursors. */
  readonly log: string
  /** Throws if the caller has lost the right to subscribe. */
  readonly check: () => void
  readonly holder: Holder | undefined
}

/** One subscriber of a query. */
export class LiveFeed extends LocalFeed<RowValues, LiveChange> {
  readonly #query: LiveQuery
  readonly #init: LiveFeedInit
  /** The last result that the reader saw. */
  #seen: LiveResult | undefined
  #has: LiveFeedInit['has']
  #intervalMs = 0
  readonly #waker = new Waker()

  constructor(query: LiveQuery, init: LiveFeedInit) {
    super()
    this.#query = query
    this.#init = init
    this.#has = init.has
    this.holder = init.holder
    query.add(this)
  }

  get seenRows(): RowList['rows'] | undefined {
    return this.#seen?.rows
  }

  /** Gives up a result. If it was the last that the reader saw, a reset follows. */
  forget(rows: RowList['rows']): void {
    if (this.#seen?.rows !== rows) return
    this.#seen = undefined
    this.#has = 'another one'
  }

  protected async next(): Promise<readonly Event[]> {
    const events = this.#unsent()
    if (events.length > 0) {
      this.#init.check()
      return events
    }
    await this.#waker.next()
    return []
  }

  #unsent(): readonly Event[] {
    const { result, intervalMs } = this.#query
    const [has, { log }] = [this.#has, this.#init]
    const seen = this.#seen
    this.#seen = result
    if (seen === undefined) {
      const live = liveEvent(cursorOf(result.index, { log }))
      if (has === 'this') return [live]
      this.nextBytes = result.characters
      return [...(has === 'nothing' ? [] : [this.#resetAt(result)]), ...stateOf(result, log), live]
    }
    const difference = this.#query.differenceFrom(seen)
    this.nextBytes = result.characters * Math.min(1, difference.length / (result.rows.length || 1))
    const isToldInterval = intervalMs === this.#intervalMs
    this.#intervalMs = intervalMs
    if (!isToldInterval) return [changesAt(result, [...difference, { kind: 'throttled', intervalMs }], log)]
    return difference.length === 0 ? [] : [sharedChanges(result, difference, log)]
  }

  #resetAt({ index }: LiveResult): Event {
    const [has, { log }] = [this.#has, this.#init]
    const cursor = cursorOf(index, { log, isPartial: true })
    if (has === 'other data') {
      const message = 'the cluster was recovered, or the cursor is from another one'
      return resetEvent(cursor, 'data-replaced', message)
    }
    const message = 'the rows may have changed since the cursor, so they come again'
    return resetEvent(cursor, 'history-gone', message)
  }

  /** Call this when there may be a newer result. */
  wake(): void {
    this.#waker.wake()
  }

  protected release(): void {
    this.#query.remove(this)
    this.wake()
  }
}

function changesAt({ index, timeMs }: LiveResult, changes: readonly LiveChange[], log: string): Event {
  return changesEvent(cursorOf(index, { log }), timeMs, changes)
}

/** Subscribers that have seen the same result get the same event, which is encoded once for all of them. */
const SHARED = new WeakMap<readonly LiveChange[], { readonly result: LiveResult; readonly event: Event }>()

function sharedChanges(result: LiveResult, changes: readonly LiveChange[], log: string): Event {
  const known = SHARED.get(changes)
  if (known?.result === result) return known.event
  const event = changesAt(result, changes, log)
  SHARED.set(changes, { result, event })
  return event
}

function stateOf({ rows, index }: LiveResult, log: string): Event[] {
  const events: Event[] = []
  for (let at = 0; at === 0 || at < rows.length; at += pageRowsMax) {
    const isLast = at + pageRowsMax >= rows.length
    const cursor = cursorOf(index, { log, isPartial: !isLast })
    events.push(stateEvent(cursor, rows.slice(at, at + pageRowsMax), isLast))
  }
  return events
}
