/** One subscription. It stores only its position, and reads from the history when its consumer reads. */

import {
  type Cursor,
  changesEvent,
  type FeedEvent,
  liveEvent,
  type ResetReason,
  resetEvent,
  stateEvent,
} from '../../api/index.ts'
import { assert, toError } from '../../base/index.ts'
import { callerMemory } from '../../base/system/index.ts'
import { FEED_LIMITS } from '../limits.ts'
import { cursorOf, type Position } from './cursor.ts'
import type { HistoryPart } from './history-part.ts'
import type { Interest } from './interests.ts'
import { LocalFeed } from './local-feed.ts'
import type { FeedEntry, FeedState } from './source.ts'

const { pageEntriesMax, pageBytesMax, stateBytes, statePauseMs } = FEED_LIMITS

export interface SubscribeInit<Item, Change> {
  /**
   * The log index at which the subscription becomes live. This node has applied all entries up to it, and every write
   * acknowledged from now on has a higher index.
   */
  readonly since: number
  /** The cursor after which to resume. @default `since` */
  readonly from?: Cursor | undefined
  /**
   * Returns the changes of an entry that concern the subscriber. Called once per entry. If every change matches, return
   * `entry.changes` itself, so that subscribers share the event. Throwing ends the feed.
   */
  readonly select: (entry: FeedEntry<Change>) => readonly Change[]
  /**
   * Returns a prefilter for `select`: a change that matches none of these interests is never selected. The interests
   * must not change while a read of the feed is in progress.
   */
  readonly interests?: (() => readonly Interest<Change>[]) | undefined
  /** Reads the initial state, and is called again after each reset. The state's index must not be below `since`. */
  readonly state?: (() => Promise<FeedState<Item>>) | undefined
}

type SubscriberInit<Item, Change> = Omit<SubscribeInit<Item, Change>, 'from'> & {
  readonly from: Position | undefined
}

/**
 * The options for opening a {@link HistoryReader}. Feeds use such a reader to derive their own events from a change
 * history.
 */
export type Watch<Change> = Pick<SubscribeInit<never, Change>, 'select' | 'interests' | 'from'>
export type HistoryReader<Change> = Pick<Subscriber<never, Change>, 'read' | 'seek' | 'close'>

/** What a subscriber asks of its history, see `history.ts`. */
export interface SubscribedHistory<Change> {
  readonly log: string | undefined
  readonly applied: number
  partAfter(index: number): HistoryPart<Change> | Promise<HistoryPart<Change>> | undefined
  wait(subscriber: Subscriber<unknown, Change>, index: number): void
  unwait(subscriber: Subscriber<unknown, Change>): void
}

interface OpenState<Item> {
  readonly index: number
  readonly pages: AsyncIterator<readonly Item[]>
  readonly release: () => void
}

/** Caches each entry's event. Subscribers that select the whole entry share that object, so it is encoded only once. */
const SHARED = new WeakMap<FeedEntry<unknown>, FeedEvent<never, unknown>>()

export class Subscriber<Item, Change> extends LocalFeed<Item, Change> {
  readonly #history: SubscribedHistory<Change>
  readonly #init: SubscriberInit<Item, Change>
  /** Everything up to this index was delivered, or does not match the subscription. */
  #index: number
  /** The index of the last cursor sent to the consumer. */
  #sentIndex = 0
  /** The index at which the subscription becomes live. Undefined once that has been reported. */
  #liveAt: number | undefined
  #needsState = false
  #state: OpenState<Item> | undefined
  /** The next page of the initial state. It is read ahead, because each event must say whether its page is the last. */
  #part: readonly Item[] | undefined
  /** The number of the state's pages that the consumer has taken. Undefined while it waits for one. */
  #stateProgress: number | undefined
  #wake: ((events: readonly FeedEvent<Item, Change>[]) => void) | undefined
  /** The position before the last changes were taken. Undefined after a reset. */
  #before: { readonly index: number; readonly liveAt: number | undefined } | undefined
  /** Resets to report before anything else. */
  #first: FeedEvent<Item, Change>[] = []

  constructor(history: SubscribedHistory<Change>, init: SubscriberInit<Item, Change>) {
    super()
    const { from, since, state } = init
    this.#history = history
    this.#init = init
    this.#index = from === undefined ? since : from.index
    this.#liveAt = since
    this.#needsState = from === undefined && state !== undefined
    if (from?.log !== undefined && from.log !== history.log) {
      this.#reset('data-replaced', 'the cluster was recovered, or the cursor is from another one')
    } else if (from?.isPartial === true) {
      this.#reset('history-gone', 'the state had not arrived completely')
    } else if (this.#index > since) {
      // The log was truncated since the cursor was issued, or the cursor is from another cluster.
      this.#reset(
        'data-replaced',
        'the cluster was restored to an earlier state, or the cursor is from another one',
      )
    }
  }

  protected async next(): Promise<readonly FeedEvent<Item, Change>[]> {
    if (this.#first.length > 0) return this.#first.splice(0)
    if (this.#needsState || this.#state !== undefined) return await this.#nextOfState()
    const part = this.#history.partAfter(this.#index)
    if (part !== undefined) return this.#take(part instanceof Promise ? await part : part)
    if (this.#liveAt !== undefined && this.#index >= this.#liveAt) return [this.#live()]
    const { promise, resolve } = Promise.withResolvers<readonly FeedEvent<Item, Change>[]>()
    assert(this.#wake === undefined, 'one read waits at a time')
    this.#wake = resolve
    this.#history.wait(this as Subscriber<unknown, Change>, this.#index)
    return await promise
  }

  protected override putBack(): boolean {
    if (this.#before === undefined) return false
    this.#index = this.#before.index
    this.#liveAt = this.#before.liveAt
    return true
  }

  get interests(): readonly Interest<Change>[] | undefined {
    return this.#init.interests?.()
  }

  /**
   * Repositions the subscriber to continue after `index`, and to emit `live` on reaching `liveAt`. Pass `index` only
   * between reads.
   */
  seek(liveAt: number | undefined, index = this.#index): void {
    this.#liveAt = liveAt
    this.#index = index
    this.#awake([])
  }

  /** Whether the subscriber is live and positioned exactly at this index. */
  hasSeen(index: number): boolean {
    return this.#index === index && this.#liveAt === undefined
  }

  /** Advances to `index`. The caller guarantees that no skipped entry concerns the subscriber. */
  skipTo(index: number): void {
    this.#index = Math.max(this.#index, index)
  }

  /**
   * Called when entries arrive while the subscriber waits. `entries` are the entries of `part` with an index above
   * `after`.
   */
  offer(part: HistoryPart<Change>, after: number, entries: readonly FeedEntry<Change>[]): void {
    if (part.since > this.#index) {
      this.#awake([])
      return
    }
    try {
      // Most subscribers are up to date, so they can take `entries` directly without searching for their position.
      const events = this.#take(part, this.#index === after ? entries : undefined)
      if (events.length > 0) this.#awake(events)
    } catch (error) {
      this.fail(toError(error))
    }
  }

  /** Sends a fresh cursor, so that an idle consumer's position stays within the retained history. */
  remind(): void {
    if (this.#index > this.#sentIndex) this.#awake([this.#live()])
  }

  #awake(events: readonly FeedEvent<Item, Change>[]): void {
    const wake = this.#wake
    this.#wake = undefined
    this.#history.unwait(this as Subscriber<unknown, Change>)
    wake?.(events)
  }

  #cursorAt(index: number, isPartial = false): Cursor {
    this.#sentIndex = index
    return cursorOf(index, { log: this.#history.log, isPartial })
  }

  #eventOf(entry: FeedEntry<Change>, changes: readonly Change[]): FeedEvent<Item, Change> {
    const known = changes === entry.changes ? SHARED.get(entry) : undefined
    const { index, timeMs } = entry
    this.#sentIndex = index
    if (known !== undefined) return known as FeedEvent<never, Change>
    const event = changesEvent(this.#cursorAt(index), timeMs, changes)
    if (changes === entry.changes) SHARED.set(entry, event)
    return event
  }

  #live(): FeedEvent<Item, Change> {
    this.#liveAt = undefined
    return liveEvent(this.#cursorAt(this.#index))
  }

  /** Turns `entries`, the entries of `part` that the subscriber has not seen yet, into events. */
  #take(
    part: HistoryPart<Change>,
    entries: Iterable<FeedEntry<Change>> = part.after(this.#index),
  ): readonly FeedEvent<Item, Change>[] {
    if (part.since > this.#index) {
      this.#reset('history-gone', 'older changes are no longer known')
      return this.#first.splice(0)
    }
    const events: FeedEvent<Item, Change>[] = []
    let sizeBytes = 0
    this.#before = { index: this.#index, liveAt: this.#liveAt }
    for (const entry of entries) {
      if (this.#liveAt !== undefined && entry.index > this.#liveAt) {
        this.#index = Math.max(this.#index, this.#liveAt)
        events.push(this.#live())
      }
      if (entry.reset !== undefined) {
        this.#reset(entry.reset.reason, entry.reset.message)
        return [...events, ...this.#first.splice(0)]
      }
      let changes: readonly Change[]
      try {
        changes = this.#init.select(entry)
      } catch (error) {
        if (events.length > 0) return events // deliver these first; the next read throws again
        throw error
      }
      this.#index = entry.index
      if (changes.length === 0) continue
      events.push(this.#eventOf(entry, changes))
      sizeBytes += entry.sizeBytes
      // The reader of a derived feed has no holder, and encodes nothing.
      if (this.holder !== undefined) this.nextBytes = sizeBytes
      if (events.length >= pageEntriesMax || sizeBytes >= pageBytesMax) return events
    }
    this.#index = Math.max(this.#index, part.through)
    if (this.#liveAt !== undefined && this.#index >= this.#liveAt) events.push(this.#live())
    return events
  }

  /** Restarts the subscription at the applied index. If it includes an initial state, the whole state is sent again. */
  #reset(reason: ResetReason, message: string): void {
    this.#before = undefined
    this.#index = this.#history.applied
    this.#needsState = this.#init.state !== undefined
    const cursor = this.#cursorAt(this.#index, this.#needsState)
    this.#first.push(resetEvent(cursor, reason, message))
    if (!this.#needsState) this.#first.push(this.#live())
  }

  async #nextOfState(): Promise<readonly FeedEvent<Item, Change>[]> {
    const taken = this.#stateProgress ?? 0
    this.#stateProgress = undefined
    const state = this.#state ?? (await this.#openState())
    const items = this.#part ?? (await nextPage(state.pages)) ?? []
    this.#part = await nextPage(state.pages)
    this.#stateProgress = taken + 1
    const isLast = this.#part === undefined
    const events: FeedEvent<Item, Change>[] = [
      stateEvent(this.#cursorAt(state.index, !isLast), items, isLast),
    ]
    if (isLast) {
      this.#releaseState()
      this.#index = state.index
      events.push(this.#live())
    }
    return events
  }

  async #openState(): Promise<OpenState<Item>> {
    const { state } = this.#init
    this.#needsState = false
    assert(state !== undefined && this.#state === undefined, 'a state was asked for, and is not open yet')
    const giveWay = (): void => {
      this.#releaseState()
      this.#reset('history-gone', 'the state was left unread, so it comes again')
    }
    const caller = { progress: () => this.#stateProgress, giveWay, pinsForMs: statePauseMs }
    const { holder } = this
    // Like a request's body, this does not keep out the read that opening the state may need.
    const turn = await callerMemory.reserve(stateBytes, { use: 'requests', holder }, this.ending)
    const opened = await state().finally(() => turn.release())
    const memory = callerMemory.open({ use: 'responses', holder, caller })
    memory.resize(stateBytes + (opened.heldBytes ?? 0))
    const release = (): void => {
      memory.release()
      opened.release?.()
    }
    const begun = { index: opened.index, pages: opened.pages[Symbol.asyncIterator](), release }
    this.#state = begun
    if (this.hasEnded) this.#releaseState()
    return begun
  }

  #releaseState(): void {
    const state = this.#state
    this.#state = undefined
    this.#part = undefined
    state?.pages.return?.().catch(() => {}) // nobody needs the rest
    state?.release()
  }

  protected release(): void {
    this.#awake([])
    this.#releaseState()
  }
}

async function nextPage<Item>(pages: AsyncIterator<readonly Item[]>): Promise<readonly Item[] | undefined> {
  const next = await pages.next()
  return next.done === true ? undefined : next.value
}
