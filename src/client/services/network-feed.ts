/**
 * Streams that last until the subscriber ends them: if a node fails, they resume at any other one, for as long as it
 * takes. Feeds resume at their cursor, so no event is missed or duplicated.
 */
import {
  type Cursor,
  type Feed,
  type FeedCodec,
  type FeedEvent,
  type FollowOptions,
  feedEventFromWire,
} from '../../api/index.ts'
import { DebrosError, EventStream, hasErrorCode } from '../../base/index.ts'
import { ClientFeedRequest, FrameDecoder, RPC_RESPONSE_BYTES_MAX } from '../../wire/index.ts'
import { isTokenUnavailable } from '../link/token-source.ts'
import { type NetworkCallOptions, readCall, type ServiceContext } from './service-call.ts'

/** Errors that are worth a failover to another node, although some are not marked as retryable. */
const NODE_FAILED = new Set([
  'PEER_UNREACHABLE',
  'PEER_CALL_LOST',
  'PEER_CALL_TIMEOUT',
  'NODE_STOPPED',
  'NODE_NOT_STARTED',
  'CALL_TIMEOUT',
  'RPC_BUSY',
  // The subscriber paused for too long.
  'RPC_STREAM_EXPIRED',
  'FEED_INTERRUPTED',
])

/** The pause between attempts when all nodes fail. */
const PAUSE_MS = 250
const TOKEN_PAUSE_MS = 2_000
/** The most retries with an expired token, in case the app keeps returning one. */
const TOKEN_RETRIES_MAX = 2

/** Whether a subscription should be retried after this error. Any other error ends it. */
export function mayWorkLater(error: unknown): boolean {
  return error instanceof DebrosError && (error.retryable || NODE_FAILED.has(error.code))
}

/**
 * Yields the decoded messages of each chunk, skipping any that decode to undefined. For a chunk without messages,
 * yields `progress` instead, if given.
 */
export async function* decodeStream<T>(
  chunks: AsyncIterable<Uint8Array>,
  decode: (message: Uint8Array) => T | undefined,
  progress?: T,
): AsyncGenerator<readonly T[]> {
  const decoder = new FrameDecoder({ frameBytesMax: RPC_RESPONSE_BYTES_MAX })
  for await (const chunk of chunks) {
    const received: T[] = []
    decoder.push(chunk, (message) => {
      const one = decode(message)
      if (one !== undefined) received.push(one)
    })
    if (received.length > 0) yield received
    else if (progress !== undefined) yield [progress]
  }
}

/**
 * A stream that resumes on another node after a failure. `Received` is the type that nodes send, and `Event` the type
 * that the subscriber gets.
 */
export abstract class ResumedStream<Received, Event> extends EventStream<Event> {
  /** Resolves when the client closes the stream. Rejects if the stream fails. */
  readonly ended: Promise<void>
  protected readonly context: ServiceContext
  readonly #options: NetworkCallOptions
  readonly #end = Promise.withResolvers<void>()
  readonly #closing = new AbortController()
  /** Aborts the current RPC without closing the stream. */
  #attempt = new AbortController()
  #tokenRetries = 0
  #failure: Error | undefined
  #received: AsyncIterator<readonly Received[]> | undefined

  constructor(context: ServiceContext, options: NetworkCallOptions) {
    super()
    this.context = context
    this.#options = options
    this.ended = this.#end.promise
    const forget = (): void => void context.open.delete(this)
    this.ended.then(forget, forget)
  }

  /** Builds the next RPC, whose request carries the position to resume from. */
  protected abstract nextCall(): { readonly method: string; readonly request: Uint8Array }
  /** Decodes a message. Returns undefined for message types that only later versions know. */
  protected abstract decode(message: Uint8Array): Received | undefined

  /** Resolves when a node has accepted the subscription. */
  async start(): Promise<void> {
    const { signal, timeoutMs } = this.#options
    signal?.throwIfAborted()
    signal?.addEventListener('abort', () => this.#finish(signal.reason), { signal: this.#closing.signal })
    this.context.open.add(this)
    try {
      this.#received = await this.#subscribe(timeoutMs)
    } catch (error) {
      this.#finish(error)
      throw error
    }
  }

  async #subscribe(timeoutMs?: number): Promise<AsyncIterator<readonly Received[]>> {
    this.#attempt = new AbortController()
    const signal = AbortSignal.any([this.#closing.signal, this.#attempt.signal])
    const { namespace } = this.#options
    const call = readCall(this.context, this.nextCall(), { namespace, timeoutMs, signal })
    return decodeStream(await this.context.link().stream({ ...call, isSubscription: true }), (message) =>
      this.decode(message),
    )
  }

  /** The next batch. Empty at the end of the stream. */
  protected async receive(): Promise<readonly Received[]> {
    while (!this.isOver) {
      try {
        if (this.#failure !== undefined) throw this.#failure
        this.#received ??= await this.#subscribe()
        const next = await this.#received.next()
        this.#tokenRetries = 0
        if (next.done !== true) return next.value
      } catch (error) {
        if (this.isOver) break
        if (this.#failure !== undefined) throw this.#failure
        // Retry if the access token expired while the connection was down. The next attempt asks the app for a new
        // token.
        const isExpired = hasErrorCode(error, 'AUTH_INVALID') && this.context.isTokenExpired?.() === true
        const needsToken =
          isTokenUnavailable(error) || (isExpired && this.#tokenRetries++ < TOKEN_RETRIES_MAX)
        if (!needsToken && !mayWorkLater(error)) {
          this.#end.reject(error)
          throw error
        }
        if (this.#received === undefined)
          await new Promise((resolve) => setTimeout(resolve, needsToken ? TOKEN_PAUSE_MS : PAUSE_MS))
      }
      this.#received = undefined
    }
    return []
  }

  /** Ends the stream with this error, instead of resuming it. */
  fail(error: Error): void {
    this.#failure = error
    this.#attempt.abort(error)
    this.#end.reject(error)
  }

  /** Resubscribes on the client's current node. */
  protected resume(): void {
    this.#attempt.abort(
      new DebrosError('PEER_CALL_LOST', 'the client uses another node', { outcome: 'unknown' }),
    )
  }

  protected override get isOver(): boolean {
    return this.#closing.signal.aborted
  }

  /** If the stream has been closed, throws the reason. */
  protected throwIfOver(): void {
    this.#closing.signal.throwIfAborted()
  }

  async close(): Promise<void> {
    this.#finish(new DebrosError('CLIENT_DISCONNECTED', 'the subscription was ended'))
  }

  #finish(reason: unknown): void {
    this.#closing.abort(reason)
    this.#end.resolve()
  }
}

export interface NetworkFollowOptions extends NetworkCallOptions, Pick<FollowOptions, 'from' | 'state'> {
  /** Aborting this signal closes the feed. */
  readonly signal?: AbortSignal | undefined
}

interface FeedInit<Item, Change> {
  readonly method: string
  /** The encoded key prefix, row filter or query to watch. See `ClientFeedRequest`. */
  readonly what: Uint8Array
  readonly codec: Pick<FeedCodec<Item, Change>, 'itemFromWire' | 'changeFromWire'>
  readonly options: NetworkFollowOptions
}

/** Opens a feed, which delivers every change made after the promise resolves. */
export async function follow<Item, Change>(
  context: ServiceContext,
  init: FeedInit<Item, Change>,
): Promise<Feed<Item, Change>> {
  for (;;) {
    const left = context.userChanged?.()
    const signal = AbortSignal.any([left, init.options.signal].filter((one) => one !== undefined))
    const feed = new StreamFeed(context, { ...init, options: { ...init.options, signal } }, left)
    try {
      await feed.begin()
      return feed
    } catch (error) {
      // Retry if the end user changed while the feed was opening. Opening can itself cause that, by fetching a token
      // for a different user.
      if (!left?.aborted) throw error
    }
  }
}

class StreamFeed<Item, Change>
  extends ResumedStream<FeedEvent<Item, Change>, FeedEvent<Item, Change>>
  implements Feed<Item, Change>
{
  readonly #init: FeedInit<Item, Change>
  readonly #userChanged: AbortSignal | undefined
  /** Where to continue: after the last event that the subscriber has received. */
  #cursor: Cursor | undefined
  #first: readonly FeedEvent<Item, Change>[] = []

  constructor(context: ServiceContext, init: FeedInit<Item, Change>, left: AbortSignal | undefined) {
    super(context, init.options)
    this.#userChanged = left
    this.#init = init
    this.#cursor = init.options.from
  }

  /** Reads the first events, because their cursor is needed to continue if the node fails. */
  async begin(): Promise<void> {
    await this.start()
    this.#first = await this.read()
    this.throwIfOver()
  }

  protected nextCall(): { readonly method: string; readonly request: Uint8Array } {
    const { method, what, options } = this.#init
    const { state = false } = options
    return { method, request: ClientFeedRequest.encode({ what, state, from: this.#cursor }) }
  }

  protected decode(message: Uint8Array): FeedEvent<Item, Change> {
    return feedEventFromWire(message, this.#init.codec)
  }

  /**
   * Whether the feed has ended. Throws if the end user has changed, so that the subscriber gets that error even in the
   * middle of a batch.
   */
  protected override get isOver(): boolean {
    this.#userChanged?.throwIfAborted()
    return super.isOver
  }

  async read(): Promise<readonly FeedEvent<Item, Change>[]> {
    const first = this.#first
    this.#first = []
    if (first.length > 0 && !this.isOver) return first
    const events = await this.receive()
    this.#cursor = events.at(-1)?.cursor ?? this.#cursor
    return events
  }
}
