/**
 * A subscription to a topic that may be durable. A durable topic's messages are read from the log on demand, so a slow
 * subscriber needs no buffering and misses nothing. Presence events, and messages published while the topic is not yet
 * durable, come from the live (gossip) subscription.
 */
import {
  type Cursor,
  liveEvent,
  type ReplayEvent,
  resetEvent,
  type TopicSubscription,
} from '../../api/index.ts'
import {
  assert,
  batchesFrom,
  type EventBatch,
  EventStream,
  eventsIn,
  toError,
  Waker,
} from '../../base/index.ts'
import type { StreamPosition } from '../../kv/index.ts'
import type { TopicName } from '../topic-name.ts'
import type { DurablePage, DurablePages } from './durable-pages.ts'
import { topicCursorOf } from './topic-cursor.ts'

const GONE = 'older messages are no longer retained'

export interface DurableSubscriptionInit {
  readonly name: TopicName
  /** Deliver everything after this position. Undefined: begin with the oldest retained message. */
  readonly from: StreamPosition | undefined
  /**
   * The log index at which replay ends and live delivery begins. Set only if the subscriber asked to replay missed
   * messages. Such a subscriber is notified on reaching this index, and gets a `reset` event if the history is no
   * longer retained. Other subscribers get a `lost` event with the number of missed messages instead.
   */
  readonly liveAt: number | undefined
  /** A reset event to deliver before any other event. */
  readonly reset?: Extract<ReplayEvent, { type: 'reset' }>
  /** Resolves once this node has every acknowledged message. */
  readonly catchUp: () => Promise<void>
  /** Called after stored messages were read, see `reauthorize` in `api/access`. An error ends the subscription. */
  readonly reauthorize: () => Promise<void> | undefined
  /** Awaited before each delivery. A rejection ends the subscription. */
  readonly authorize?: () => Promise<void>
}

export class DurableSubscription extends EventStream<ReplayEvent> implements TopicSubscription<ReplayEvent> {
  readonly #topics: DurablePages
  readonly #live: TopicSubscription
  readonly #init: DurableSubscriptionInit
  #position: StreamPosition | undefined
  #liveAt: number | undefined
  /** Whether there may be something to read. */
  #mayHaveMore = true
  #unwatch = (): void => {}
  /**
   * True if the last read found that the topic is not durable. If the topic then becomes durable, its history starts at
   * that point, and the subscriber must not be told that earlier messages are missing.
   */
  #isAbsent: boolean
  /** Events from the live topic that await delivery. No more are read until the subscriber has consumed these. */
  #arrived: readonly EventBatch<ReplayEvent>[] = []
  #isListening = false
  /** Whether events have been read but are waiting for authorization before delivery. */
  isHoldingEvents = false
  /** While draining: the log index up to which stored messages are still delivered. */
  #drainIndex: number | undefined
  #isLiveOver = false
  #end: { readonly error: Error | undefined } | undefined
  readonly #waker = new Waker()

  constructor(topics: DurablePages, live: TopicSubscription, init: DurableSubscriptionInit) {
    super()
    this.#topics = topics
    this.#live = live
    this.#init = init
    this.#position = init.from
    this.#liveAt = init.liveAt
    this.#isAbsent = init.liveAt === undefined && !topics.has(init.name)
    if (init.reset !== undefined) this.#arrived = [[init.reset]]
  }

  async read(): Promise<readonly ReplayEvent[]> {
    return eventsIn(await this.readBatches())
  }

  readBatches(): Promise<readonly EventBatch<ReplayEvent>[]> {
    const { authorize } = this.#init
    return authorize === undefined ? this.#read() : this.#readAuthorized(authorize)
  }

  async #readAuthorized(authorize: () => Promise<void>): Promise<readonly EventBatch<ReplayEvent>[]> {
    const batches = await this.#read()
    this.isHoldingEvents = batches.length > 0
    if (this.isHoldingEvents) await authorize().catch((error: unknown) => this.revoke(toError(error)))
    this.isHoldingEvents = false
    if (this.#end?.error !== undefined) throw this.#end.error
    return this.#end === undefined ? batches : []
  }

  async #read(): Promise<readonly EventBatch<ReplayEvent>[]> {
    while (true) {
      this.#listen()
      if (this.#arrived.length > 0) return this.#takeArrived()
      const events = await this.#next()
      if (events.length > 0) return [events]
      if (this.#end?.error !== undefined) throw this.#end.error
      if (this.#end !== undefined) return []
    }
  }

  #takeArrived(): readonly EventBatch<ReplayEvent>[] {
    const batches = this.#arrived
    this.#arrived = []
    return batches
  }

  /** Reads the next events of the live topic in the background. */
  #listen(): void {
    if (this.#isListening || this.#isLiveOver || this.#arrived.length > 0 || this.#end !== undefined) return
    this.#isListening = true
    batchesFrom(this.#live)
      .then((batches) => {
        this.#isListening = false
        assert(this.#arrived.length === 0, 'unread events are not overwritten')
        this.#arrived = batches
        this.#isLiveOver = batches.length === 0
        if (this.#isLiveOver && this.#drainIndex === undefined) this.#finish(undefined)
      })
      .catch((error: unknown) => this.#finish(toError(error)))
      .finally(() => this.#waker.wake())
  }

  async #next(): Promise<readonly ReplayEvent[]> {
    if (this.#end !== undefined) return []
    // Without this bound, a drain would last as long as others keep publishing.
    const isPastDrain = (this.#position?.index ?? 0) > (this.#drainIndex ?? Infinity)
    if (this.#mayHaveMore && !isPastDrain) {
      this.#mayHaveMore = false
      this.#unwatch()
      this.#unwatch = this.#topics.watch(this.#init.name, () => {
        this.#mayHaveMore = true
        this.#waker.wake()
      })
      const { appliedIndex } = this.#topics
      const page = await this.#topics.read(this.#init.name, this.#position)
      try {
        const waiting = this.#end === undefined ? this.#init.reauthorize() : undefined
        if (waiting !== undefined) await waiting
      } catch (error) {
        this.revoke(toError(error))
      }
      if (this.#end !== undefined) return []
      return page === undefined ? this.#absent(appliedIndex) : this.#take(page)
    }
    if (this.#isLiveOver) this.#finish(undefined)
    else if (this.#arrived.length === 0) await this.#waker.next()
    return []
  }

  #absent(appliedIndex: number): readonly ReplayEvent[] {
    this.#isAbsent = true
    this.#position = { index: Math.max(appliedIndex, this.#position?.index ?? 0) }
    return this.#caughtUp(this.#liveAt ?? 0)
  }

  #take(page: DurablePage): readonly ReplayEvent[] {
    const { messages, last, isComplete, first, since, through } = page
    const events: ReplayEvent[] = []
    const isMissing = !isComplete && !(this.#isAbsent && first === 1)
    if (isMissing) events.push(this.#missing(since, first))
    this.#isAbsent = false
    events.push(...messages)
    this.#position = last ?? { index: Math.max(through, this.#position?.index ?? 0), offset: page.next - 1 }
    // There are more pages.
    if (last !== undefined && last.offset < page.next - 1) this.#mayHaveMore = true
    else events.push(...this.#caughtUp(through))
    return events
  }

  #missing(since: number, first: number): ReplayEvent {
    if (this.#init.liveAt !== undefined) {
      return resetEvent(topicCursorOf({ index: since }, this.#topics.log), 'history-gone', GONE)
    }
    const { offset } = this.#position ?? {}
    const messages = offset === undefined || offset >= first ? undefined : first - offset - 1
    return { type: 'lost', messages }
  }

  #caughtUp(through: number): readonly ReplayEvent[] {
    if (this.#liveAt === undefined || through < this.#liveAt) return []
    this.#liveAt = undefined
    return [liveEvent(topicCursorOf(this.#position ?? { index: through }, this.#topics.log))]
  }

  get cursor(): Cursor | 'start' | undefined {
    if (!this.#topics.has(this.#init.name)) return undefined
    return this.#position === undefined ? 'start' : topicCursorOf(this.#position, this.#topics.log)
  }

  update(meta: unknown): void {
    this.#live.update(meta)
  }

  async drain(): Promise<void> {
    await this.#init.catchUp()
    this.#drainIndex ??= this.#topics.appliedIndex
    await this.#live.drain()
  }

  /** Ends the subscription with `error`, and drops unread events. */
  revoke(error: Error): void {
    this.#arrived = []
    this.#finish(error)
    void this.#live.close()
  }

  async close(): Promise<void> {
    this.#arrived = []
    this.#finish(undefined)
    await this.#live.close()
  }

  #finish(error: Error | undefined): void {
    this.#end ??= { error }
    this.#unwatch()
    this.#waker.wake()
  }
}
