/** Pub/sub over the client protocol. Messages may be published as strings, and received through a handler callback. */
import {
  asBytes,
  type Cursor,
  type HistoryOptions,
  type HistoryPage,
  memberMetaToWire,
  type NetworkBytes,
  PUBSUB_LIMITS,
  type PublishOptions,
  type PublishReceipt,
  type PubSubService,
  type ReplayEvent,
  type ReplayOptions,
  type SubscribeOptions,
  type TopicEvent,
  type TopicMember,
  type TopicMemberInit,
  type TopicMemory,
  type TopicMessage,
  type TopicSubscription,
  type TopicsOptions,
  topicEventFromWire,
  topicMemberFromWire,
  topicMessageFromWire,
} from '../../api/index.ts'
import { DebrosError, randomRequestId, toError } from '../../base/index.ts'
import {
  ClientHistory,
  ClientHistoryPage,
  ClientKeep,
  ClientPresence,
  ClientPresenceUpdate,
  ClientPresenceUpdated,
  ClientPublish,
  ClientSubscribe,
  ClientTopicEvent,
  ClientTopics,
  TopicMembers,
  TopicNames,
} from '../../wire/index.ts'
import { ResumedStream } from './network-feed.ts'
import { BUFFERED_BYTES_MAX, type PublishBuffer, PublishBuffers, type SentBuffer } from './publish-buffers.ts'
import {
  type NetworkCallOptions,
  type NetworkWriteOptions,
  type OwnBytes,
  RemoteService,
  readCall,
  type ServiceContext,
} from './service-call.ts'

/**
 * Handles a topic's messages, one at a time: the next is delivered once the handler resolves. If it throws, later
 * messages still arrive.
 */
export type MessageHandler = (topic: string, data: OwnBytes, message: TopicMessage) => void | Promise<void>

/** A handler may also return a value, as `(_, data) => received.push(data)` does. It is ignored. */
type AnyHandler = (
  topic: string,
  data: OwnBytes,
  message: TopicMessage,
  // biome-ignore lint/suspicious/noConfusingVoidType: a function that returns void is not one that returns undefined
) => void | Promise<unknown> | NonNullable<unknown> | null

export type NetworkPublishOptions = NetworkWriteOptions & Pick<PublishOptions, 'mustBeKept'>

export interface NetworkSubscribeOptions extends NetworkCallOptions {
  /** Aborting this signal ends the subscription. */
  readonly signal?: AbortSignal | undefined
  /** Appear in the topic's presence while the subscription lasts. @default do not appear */
  readonly member?: TopicMemberInit | undefined
  /** Also emit presence events (join, leave, update), beginning with the current members. @default false */
  readonly presence?: boolean | undefined
  /**
   * When subscribing with a handler, receives all events other than messages, most importantly `lost`. @default a
   * certain loss goes to `onError`, as `PUBSUB_MESSAGES_LOST`
   */
  readonly onEvent?: ((event: Exclude<TopicEvent, { type: 'message' }>) => void) | undefined
  /**
   * When subscribing with a handler, receives errors thrown by handlers, and the error that ends the subscription.
   * @default logs to the console
   */
  readonly onError?: ((error: Error) => void) | undefined
}

export interface NetworkReplayOptions extends Omit<NetworkSubscribeOptions, 'onEvent'> {
  /** Replay the messages after this cursor, or all retained messages. A `reset` event reports a gap. */
  readonly from: Cursor | 'start'
  /**
   * When subscribing with a handler, receives all events other than messages, most importantly `reset`. @default a
   * reset goes to `onError`, as `PUBSUB_MESSAGES_LOST`
   */
  readonly onEvent?: (event: Exclude<ReplayEvent, { type: 'message' }>) => void
}

/** A topic subscription of the client library. */
export interface NetworkSubscription<Event = TopicEvent> extends TopicSubscription<Event> {
  readonly topic: string
  /**
   * Resolves when you close the subscription. Rejects if the subscription fails, for example with `AUTH_INVALID`
   * because the API key was revoked.
   */
  readonly ended: Promise<void>
  /** Changes this subscriber's presence `meta`. Requires a subscription with the `member` option. */
  update(meta: unknown, options?: NetworkCallOptions): Promise<void>
  /**
   * Stops taking new messages, but still delivers those that have reached the node, and then ends. With a handler, it
   * resolves once the last call of the handler has returned, so do not await it there. It continues on another node
   * after a failover. If it rejects, messages may be left.
   */
  drain(options?: NetworkCallOptions): Promise<void>
  /** Alias for `close`, which drops the messages that were not handled yet. */
  unsubscribe(): Promise<void>
}

/**
 * Pub/sub in the client library. If the node fails during {@link publish}, the call rejects with the outcome `unknown`
 * and is not retried. Durable topics are the exception: the client retries on another node, and the message is stored
 * once.
 */
export interface NetworkPubSub extends PubSubService {
  publish(topic: string, data: NetworkBytes, options?: NetworkPublishOptions): Promise<void>
  publishWithReceipt(
    topic: string,
    data: NetworkBytes,
    options?: NetworkPublishOptions,
  ): Promise<PublishReceipt>
  /**
   * Resolves when the subscription is live: it receives every message that is published from then on, through any node.
   * Without a handler, iterate over the subscription. `topic` is a name, not a pattern.
   *
   * With `from`, a durable topic first delivers missed messages. If a node fails, the subscription resumes on another
   * node, without gaps or duplicates.
   */
  subscribe(
    topic: string,
    handler: AnyHandler | undefined,
    options: NetworkReplayOptions,
  ): Promise<NetworkSubscription<ReplayEvent>>
  subscribe(
    topic: string,
    handler?: AnyHandler,
    options?: NetworkSubscribeOptions,
  ): Promise<NetworkSubscription>
  subscribe(topic: string, options: ReplayOptions): Promise<NetworkSubscription<ReplayEvent>>
  subscribe(topic: string, options?: SubscribeOptions): Promise<NetworkSubscription>
  /** Ends all subscriptions of this client to the topic. */
  unsubscribe(topic: string, options?: Pick<NetworkCallOptions, 'namespace'>): Promise<void>
  /** Alias for `topics`. */
  listTopics(options?: TopicsOptions): Promise<readonly string[]>
}

/** Alias for the options of `history`. */
export type NetworkHistoryOptions = HistoryOptions

/** Options for both live and replaying subscriptions. Without `from`, only {@link TopicEvent}s are delivered. */
interface StreamOptions extends Omit<NetworkSubscribeOptions, 'onEvent'> {
  readonly from?: Cursor | 'start'
  onEvent?(event: Exclude<ReplayEvent, { type: 'message' }>): void
}

export class RemotePubSub extends RemoteService implements NetworkPubSub {
  readonly #buffers = new PublishBuffers({ send: (buffer) => this.#publishAll(buffer) })

  /** Publishes a message. Deliberately not `async`, so that all messages of a buffer can return the same promise. */
  publish(topic: string, data: NetworkBytes, options: NetworkPublishOptions = {}): Promise<void> {
    try {
      const published = this.#send(topic, asBytes(data), options)
      return 'sent' in published ? published.sent.promise : published.then(() => {})
    } catch (error) {
      return Promise.reject(toError(error))
    }
  }

  async publishWithReceipt(
    topic: string,
    data: NetworkBytes,
    options: NetworkPublishOptions = {},
  ): Promise<PublishReceipt> {
    const published = this.#send(topic, asBytes(data), options)
    if (!('sent' in published)) return await published
    await published.sent.promise
    return { stored: published.receipt?.stored === true }
  }

  #send(
    topic: string,
    data: Uint8Array,
    options: NetworkPublishOptions,
  ): SentBuffer | Promise<PublishReceipt> {
    const { namespace = this.context.namespace, timeoutMs = this.context.timeoutMs, mustBeKept } = options
    if (isBuffered(topic, data, options))
      return this.#buffers.add({ topic, namespace, timeoutMs, mustBeKept }, data)
    this.#buffers.flush()
    return this.#publish(ClientPublish.encode({ topic, data, neverHeld: mustBeKept === false }), options)
  }

  /** The method for retries is the one that only accepts durable topics, so it also serves `mustBeKept`. */
  async #publish(request: Uint8Array, options: NetworkPublishOptions): Promise<PublishReceipt> {
    const method = options.mustBeKept ? 'pubsub/repeat' : 'pubsub/publish'
    return receiptOf(await this.changeKeyed(method, request, options, 'pubsub/repeat'))
  }

  async #publishAll({ messages, request, ...options }: PublishBuffer): Promise<PublishReceipt> {
    // A buffer with one message has the same encoding as a plain publish request.
    if (messages === 1) return await this.#publish(request, options)
    const method = options.mustBeKept ? 'pubsub/repeat-all' : 'pubsub/publish-all'
    return receiptOf(await this.changeKeyed(method, request, options, 'pubsub/repeat-all'))
  }

  /** Sends the buffered messages immediately. */
  flush(): void {
    this.#buffers.flush()
  }

  async keep(topic: string, memory: TopicMemory | undefined, options?: NetworkWriteOptions): Promise<void> {
    const limits = memory && { count: memory.count, ageMs: memory.ageMs ?? 0, bytes: memory.bytes ?? 0 }
    await this.changeKeyed('pubsub/keep', ClientKeep.encode({ topic, memory: limits }), options)
  }

  async history(topic: string, { before, limit = 0, ...options }: HistoryOptions = {}): Promise<HistoryPage> {
    const request = ClientHistory.encode({ topic, limit, before })
    const page = ClientHistoryPage.decode(await this.ask('pubsub/history', request, options))
    return { messages: page.messages.map(topicMessageFromWire), before: page.before }
  }

  subscribe(
    topic: string,
    handler: AnyHandler | ReplayOptions | undefined,
    options?: NetworkReplayOptions,
  ): Promise<NetworkSubscription<ReplayEvent>>
  subscribe(
    topic: string,
    handler?: AnyHandler | SubscribeOptions,
    options?: NetworkSubscribeOptions,
  ): Promise<NetworkSubscription>
  async subscribe(
    topic: string,
    handler?: AnyHandler | StreamOptions,
    options: StreamOptions = {},
  ): Promise<NetworkSubscription<ReplayEvent>> {
    const isHandled = typeof handler === 'function'
    const subscription = new StreamSubscription(
      this.context,
      topic,
      isHandled ? options : (handler ?? options),
    )
    await subscription.begin()
    if (isHandled) subscription.handling = handle(subscription, handler, options)
    return subscription
  }

  async unsubscribe(
    topic: string,
    { namespace = this.context.namespace }: Pick<NetworkCallOptions, 'namespace'> = {},
  ): Promise<void> {
    for (const one of this.context.open) {
      if (one instanceof StreamSubscription && one.topic === topic && one.namespace === namespace)
        await one.close()
    }
  }

  async topics({ kept = false, ...options }: TopicsOptions = {}): Promise<readonly string[]> {
    const response = await this.ask('pubsub/topics', ClientTopics.encode({ kept }), options)
    return TopicNames.decode(response).topics
  }

  listTopics(options?: TopicsOptions): Promise<readonly string[]> {
    return this.topics(options)
  }

  async presence(topic: string, options?: NetworkCallOptions): Promise<readonly TopicMember[]> {
    const response = await this.ask('pubsub/presence', ClientPresence.encode({ topic }), options)
    return TopicMembers.decode(response).members.map(topicMemberFromWire)
  }
}

function receiptOf([stored]: Uint8Array): PublishReceipt {
  return { stored: stored === 1 }
}

/**
 * Whether a message can join a buffer. One with a signal or a request id needs its own call. So does one with an
 * overlong topic name, which the node will reject.
 */
function isBuffered(topic: string, data: Uint8Array, { signal, requestId }: NetworkWriteOptions): boolean {
  return (
    signal === undefined &&
    requestId === undefined &&
    data.length <= BUFFERED_BYTES_MAX &&
    typeof topic === 'string' &&
    topic.length <= PUBSUB_LIMITS.topicBytesMax &&
    topic.isWellFormed()
  )
}

async function handle(
  subscription: StreamSubscription,
  handler: AnyHandler,
  { onEvent = throwIfLost, onError = console.error }: StreamOptions,
): Promise<void> {
  const { topic } = subscription
  try {
    await subscription.forEach(async (event) => {
      try {
        if (event.type === 'message') await handler(topic, event.data as OwnBytes, event)
        else onEvent(event)
      } catch (error) {
        onError(toError(error))
      }
    })
  } catch (error) {
    onError(toError(error))
  }
}

/** A `lost` event without a count follows every failover, and often means no loss. */
function throwIfLost(event: ReplayEvent): void {
  const count = event.type === 'reset' ? 'some' : event.type === 'lost' ? event.messages : undefined
  if (count === undefined) return
  const message = `this subscriber has missed ${count} of the topic's messages, and continues after them; pass \`onEvent\` to handle such gaps`
  throw new DebrosError('PUBSUB_MESSAGES_LOST', message)
}

/** An event as the node sends it. Each stream starts with `begin`, which has the cursor for resuming a durable topic. */
type StreamEvent =
  | ReplayEvent
  | { readonly type: 'begin'; readonly cursor: Cursor | undefined }
  | { readonly type: 'drained' }

const LOST = { type: 'lost', messages: undefined } as const

/** The most publisher incarnations tracked for deduplication. Far more than the number of nodes that publish to a topic. */
const RUNS_MAX = 1_000

/** A subscription that resumes on another node after a failure, and reports when messages may have been lost. */
class StreamSubscription
  extends ResumedStream<StreamEvent, ReplayEvent>
  implements TopicSubscription<ReplayEvent>
{
  readonly topic: string
  readonly namespace: string
  readonly #options: SubscribeOptions & Partial<ReplayOptions>
  /** The id by which the node knows the subscription. */
  #id = ''
  /** High-water mark of the messages from each incarnation of a publishing node, to drop duplicates after a failover. */
  readonly #last = new Map<number, number>()
  #meta: unknown
  /** The cursor from which to resume a durable topic after a failover. */
  #from: Cursor | 'start' | undefined
  #isResumed = false
  /** Whether the subscriber has been told that the subscription is live. */
  #isLive = false
  /** The request to drain, and the id that it was sent for. It is repeated on each node where the stream resumes. */
  #drain: { readonly id: string; readonly sent: Promise<void> } | undefined
  /** `sent`: the node has sent everything. `read`: the subscriber has consumed it. */
  #drained: 'sent' | 'read' | undefined
  #first: readonly StreamEvent[] | undefined
  /** Resolves when the handler, if there is one, has returned for the last time. */
  handling: Promise<void> | undefined

  constructor(context: ServiceContext, topic: string, options: SubscribeOptions & Partial<ReplayOptions>) {
    super(context, options)
    this.#options = options
    this.topic = topic
    this.namespace = options.namespace ?? context.namespace
    this.#meta = options.member?.meta
    this.#from = options.from
  }

  protected nextCall(): { readonly method: string; readonly request: Uint8Array } {
    const { member, presence = false } = this.#options
    this.#isResumed = this.#id !== ''
    this.#id = randomRequestId()
    const request = ClientSubscribe.encode({
      topic: this.topic,
      presence,
      subscription: this.#id,
      member: member?.id,
      meta: memberMetaToWire(this.#meta),
      from: this.#from,
    })
    return { method: 'pubsub/subscribe', request }
  }

  protected decode(message: Uint8Array): StreamEvent | undefined {
    const wire = ClientTopicEvent.decode(message)
    if (wire.drained) return { type: 'drained' }
    return wire.live ? { type: 'begin', cursor: wire.live.cursor } : topicEventFromWire(wire)
  }

  /** Also receives the first events. Their cursor must survive a failover, however late the subscriber starts reading. */
  async begin(): Promise<void> {
    await this.start()
    this.#first = await this.receive()
    this.throwIfOver()
  }

  async read(): Promise<readonly ReplayEvent[]> {
    for (;;) {
      // Close only now, because closing would drop the rest of the previous batch.
      if (this.#drained === 'sent' && !this.isOver) {
        this.#drained = 'read'
        await this.close()
      }
      const received = (this.isOver ? undefined : this.#first) ?? (await this.receive())
      this.#first = undefined
      const events = received.flatMap((event) => this.#eventOf(event) ?? [])
      if (events.length > 0 || received.length === 0) return events
    }
  }

  get cursor(): Cursor | 'start' | undefined {
    return this.#from
  }

  /** Converts a stream event into the event to deliver to the subscriber, if any. */
  #eventOf(event: StreamEvent): ReplayEvent | undefined {
    const isDurable = this.#from !== undefined && 'cursor' in event && event.cursor !== undefined
    if ('cursor' in event) this.#from = event.cursor ?? this.#from
    switch (event.type) {
      case 'begin':
        if (this.#drain !== undefined) this.#drainAgain()
        return this.#isResumed && !isDurable ? LOST : undefined
      case 'drained':
        this.#drained = 'sent'
        return undefined
      case 'message':
        return this.#isNew(event) ? event : undefined
      case 'live':
        if (this.#options.from === undefined || this.#isLive) return undefined
        this.#isLive = true
        return event
      case 'reset':
        this.#isLive = false
        return this.#options.from === undefined ? LOST : event
      default:
        return event
    }
  }

  #isNew({ origin }: TopicMessage): boolean {
    if (origin === undefined) return true
    const { run, number } = origin
    if (number <= (this.#last.get(run) ?? 0)) return false
    this.#last.set(run, number)
    const [oldest] = this.#last.keys()
    if (this.#last.size > RUNS_MAX && oldest !== undefined) this.#last.delete(oldest)
    return true
  }

  async update(meta: unknown, options?: NetworkCallOptions): Promise<void> {
    if (this.#options.member === undefined) {
      throw new DebrosError('PUBSUB_INVALID', 'the subscription was made without a member')
    }
    this.#meta = meta
    if (!(await this.#tell('pubsub/update', meta, options))) this.resume()
  }

  async drain(options?: NetworkCallOptions): Promise<void> {
    if (!this.isOver) await this.#sendDrain(options)
    if (this.handling === undefined) return
    await Promise.all([this.handling, this.ended])
    if (this.#drained !== 'read') this.throwIfOver() // it was closed, which drops messages
  }

  /** Sends the request once per stream, because the node forgets a subscription that it has sent in full. */
  #sendDrain(options?: NetworkCallOptions): Promise<void> {
    const id = this.#id
    if (this.#drain?.id === id) return this.#drain.sent
    const sent = this.#tell('pubsub/drain', undefined, options).then(
      (isKnown) => {
        if (!isKnown && this.#id === id) this.resume()
      },
      (error: unknown) => {
        if (this.#drain?.id === id) this.#drain = undefined
        throw error
      },
    )
    this.#drain = { id, sent }
    return sent
  }

  /** No caller awaits this request, so its failure ends the subscription. */
  #drainAgain(): void {
    this.#sendDrain().catch((error: unknown) => this.fail(toError(error)))
  }

  /** Returns false if the client has failed over to a node that does not know this subscription. */
  async #tell(method: string, meta: unknown, options: NetworkCallOptions | undefined): Promise<boolean> {
    const request = ClientPresenceUpdate.encode({ subscription: this.#id, meta: memberMetaToWire(meta) })
    const { namespace } = this
    const call = readCall(this.context, { method, request }, { ...options, namespace })
    return ClientPresenceUpdated.decode(await this.context.link().call(call)).known
  }

  unsubscribe(): Promise<void> {
    return this.close()
  }
}
