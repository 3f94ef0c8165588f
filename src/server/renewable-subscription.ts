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
 * A topic subscription that can switch to another credential without a gap. It deduplicates events by object identity, so
 * it has to run on the main thread, where the topic is.
 */
export class RenewableSubscription {
  readonly #subscribe: (options: RenewableOptions) => Promise<Source>
  readonly #options: RenewableOptions
  #source: Source
  /** The read of the source that is in progress. */
  #reading: Promise<readonly ReplayEvent[]> | undefined
  /** Takes over when the source has nothing more. */
  #next: { readonly source: Source; readonly done: () => void } | undefined
  /** The events passed on while another subscription takes over, which receives them, too. */
  #passed: Passed | undefined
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
      const passed = this.#passed
      const unseen = passed === undefined ? events : events.filter((event) => passed.isNew(event))
      if (unseen.length > 0) return unseen
    }
  }

  async #readFrom(source: Source): Promise<readonly ReplayEvent[]> {
    this.#reading = source.read()
    this.#changeIfIdle()
    try {
      return await this.#reading
    } catch (error) {
      if (source === this.#source) throw error
      return []
    } finally {
      this.#reading = undefined
    }
  }

  /** Resolves when it continues for this caller, which needs a reader. Calls must not overlap. */
  async renew(caller: CallOptions): Promise<void> {
    this.#passed = new Passed()
    const from = this.#source.cursor ?? this.#options.from
    const source = await this.#subscribe({ ...this.#options, ...caller, from })
    if (this.#isClosed) return await source.close()
    await new Promise<void>((done) => {
      this.#next = { source, done }
      this.#changeIfIdle()
    })
  }

  /** If a read still waits after a turn of the event loop, everything that had arrived has been passed on. */
  #changeIfIdle(): void {
    const reading = this.#reading
    if (this.#next === undefined || reading === undefined) return
    setImmediate(() => {
      const next = this.#next
      if (next === undefined || reading !== this.#reading || this.#source.isHoldingEvents) return
      const old = this.#source
      this.#source = next.source
      this.#next = undefined
      this.#passed?.end()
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

/** The events that one subscription has passed on while another one takes over. */
class Passed {
  /** Events of a live topic, because all its subscribers get the same objects. */
  readonly #events = new WeakSet<ReplayEvent>()
  /** Cursors of a durable topic's messages. */
  #cursors: Set<string> | undefined = new Set()
  #isOver = false

  /** Call this when the other subscription has taken over. Messages come in order, so all are new after the first new one. */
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
