import type { Authenticated } from '../api/access/index.ts'
import type {
  CallOptions,
  Cursor,
  GuardedPubSub,
  ReplayEvent,
  SubscribeOptions,
  TopicSubscription,
} from '../api/index.ts'

type Source = (TopicSubscription<ReplayEvent> | TopicSubscription) & { readonly isHoldingEvents?: boolean }

type RenewableOptions = SubscribeOptions & Authenticated & { readonly from?: Cursor | undefined }

export type TopicReader = Pick<RenewableSubscription, 'read' | 'renew' | 'close'>
export type Subscribe = (topic: string, options: RenewableOptions) => Promise<TopicReader>

/**
 * A topic subscription that can switch to another credential without missing events. The old and new subscriptions
 * overlap briefly, and duplicates are detected by object identity. Cloning events to a worker would lose that identity,
 * so this class must run on the main thread.
 */
export class RenewableSubscription {
  readonly #subscribe: (options: RenewableOptions) => Promise<Source>
  readonly #options: RenewableOptions
  #source: Source
  /** The pending read on the current source subscription. */
  #reading: Promise<readonly ReplayEvent[]> | undefined
  /** The new subscription, which takes over once the current source is drained. */
  #next: { readonly source: Source; readonly done: () => void } | undefined
  /**
   * The events already delivered during a credential switch. The old and new subscriptions both receive them, so this
   * is used to drop duplicates.
   */
  #delivered: DeliveredEvents | undefined
  #isClosed = false

  static async open(
    pubsub: Pick<GuardedPubSub, 'subscribe'>,
    topic: string,
    options: RenewableOptions,
  ): Promise<RenewableSubscription> {
    const subscribe = ({ from, ...rest }: RenewableOptions): Promise<Source> =>
      from === undefined ? pubsub.subscribe(topic, rest) : pubsub.subscribe(topic, { ...rest, from })
    return new RenewableSubscription(subscribe, options, await subscribe(options))
  }

  private constructor(
    subscribe: (options: RenewableOptions) => Promise<Source>,
    options: RenewableOptions,
    source: Source,
  ) {
    this.#subscribe = subscribe
    this.#options = options
    this.#source = source
  }

  /** See `Events`. */
  async read(): Promise<readonly ReplayEvent[]> {
    for (;;) {
      const source = this.#source
      const events = await this.#readFrom(source)
      if (events.length === 0 && source === this.#source) return events
      const delivered = this.#delivered
      const unseen = delivered === undefined ? events : events.filter((event) => delivered.isNew(event))
      if (unseen.length > 0) return unseen
    }
  }

  async #readFrom(source: Source): Promise<readonly ReplayEvent[]> {
    this.#reading = source.read()
    this.#switchIfDrained()
    try {
      return await this.#reading
    } catch (error) {
      if (source === this.#source) throw error
      return []
    } finally {
      this.#reading = undefined
    }
  }

  /**
   * Resubscribes with `caller`'s credential, and resolves once the new subscription has replaced the old one. That only
   * happens while a `read` is pending, so keep reading. Calls must not overlap.
   */
  async renew(caller: CallOptions): Promise<void> {
    this.#delivered = new DeliveredEvents()
    const from = this.#source.cursor ?? this.#options.from
    const source = await this.#subscribe({ ...this.#options, ...caller, from })
    if (this.#isClosed) return await source.close()
    await new Promise<void>((done) => {
      this.#next = { source, done }
      this.#switchIfDrained()
    })
  }

  /**
   * Switches to the new subscription if the old one is drained. The old one counts as drained when a read on it is
   * still pending after one event loop iteration.
   */
  #switchIfDrained(): void {
    const reading = this.#reading
    if (this.#next === undefined || reading === undefined) return
    setImmediate(() => {
      const next = this.#next
      if (next === undefined || reading !== this.#reading || this.#source.isHoldingEvents) return
      const old = this.#source
      this.#source = next.source
      this.#next = undefined
      this.#delivered?.end()
      void old.close()
      next.done()
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const next = this.#next
    this.#next = undefined
    next?.done()
    await Promise.all([this.#source.close(), next?.source.close()])
  }
}

/** Deduplicates events while the old and the new subscription overlap. */
class DeliveredEvents {
  /**
   * Delivered events of a non-durable topic. They are compared by identity, because all subscribers get the same
   * objects.
   */
  readonly #events = new WeakSet<ReplayEvent>()
  /** The cursors of a durable topic's messages that have already been delivered. */
  #cursors: Set<string> | undefined = new Set()
  #isOver = false

  /**
   * Call this when the new subscription has taken over. The remembered cursors are then discarded at the first message
   * that is not a duplicate: messages arrive in order, so no duplicate can follow it.
   */
  end(): void {
    this.#isOver = true
  }

  isNew(event: ReplayEvent): boolean {
    const cursor = event.type === 'message' ? event.cursor : undefined
    if (cursor === undefined) {
      const isKnown = this.#events.has(event)
      this.#events.add(event)
      return !isKnown
    }
    if (this.#cursors?.has(cursor) === true) return false
    if (this.#isOver) this.#cursors = undefined
    this.#cursors?.add(cursor)
    return true
  }
}
