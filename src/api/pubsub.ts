/** Topics: a published message reaches all subscribers, on any node. */

import { assertNever, DebrosError, type Events } from '../base/index.ts'
import type { ClientTopicEvent, ClientTopicMessage, TopicPresence } from '../wire/index.ts'
import type { Authenticated, Guarded } from './access/index.ts'
import {
  type Cursor,
  type LiveEvent,
  liveEvent,
  type ResetEvent,
  type ResetReason,
  resetEvent,
} from './feed.ts'
import type { CallOptions, RequestOptions } from './options.ts'

export interface SubscribeOptions extends CallOptions {
  /** Also emit presence events (join, leave, update), beginning with the current members. @default false */
  readonly presence?: boolean
  /** Appear in the topic's presence while the subscription lasts. @default do not appear */
  readonly member?: TopicMemberInit
}

export interface TopicsOptions extends CallOptions {
  /** Also list durable topics without subscribers. @default false */
  readonly kept?: boolean
}

export interface ReplayOptions extends SubscribeOptions {
  /** Replay the messages after this cursor, or all retained messages. A `reset` event reports a gap. */
  readonly from: Cursor | 'start'
}

export interface TopicMemberInit {
  /** A string of 1 to 256 bytes, chosen by the caller. Subscriptions with the same id count as one member. */
  readonly id: string
  /** Any JSON value of up to 4 KiB. @default nothing */
  readonly meta?: unknown
}

/** A member of a topic. */
export interface TopicMember {
  readonly id: string
  /** The member's metadata, if it gave any. */
  readonly meta: unknown
  /** When the member joined, in milliseconds since the epoch. */
  readonly joinedMs: number
}

export interface TopicMessage {
  readonly type: 'message'
  /** The message's payload, which may be empty. */
  readonly data: Uint8Array
  /** When a node accepted it, in milliseconds since the epoch. */
  readonly publishedMs: number
  /**
   * Identifies the message across nodes, for clients that fail over. Undefined if the message is delivered on only one
   * node.
   */
  readonly origin?: MessageOrigin
  /** The position in a durable topic. Pass it as `from` to resume, or as `before` to page back. */
  readonly cursor?: Cursor
}

/** The retention of a durable topic. The oldest messages are removed first. */
export interface TopicMemory {
  /** The maximum number of messages, 1 to 100,000. */
  readonly count: number
  /** The maximum age of a message, in milliseconds. @default as old as the other limits allow */
  readonly ageMs?: number
  /** The maximum total size of the retained messages, in bytes. @default 64 MiB */
  readonly bytes?: number
}

/** A message to publish, with its topic. */
export interface TopicPost {
  readonly topic: string
  readonly data: Uint8Array
}

export interface PublishOptions extends CallOptions, RequestOptions {
  /**
   * `true`: store the message, or reject with `PUBSUB_NOT_KEPT` if the topic is not durable. `false`: do not wait for a
   * node that is cut off or behind, which then does not store the message if it has missed `keep`.
   * @default in a namespace that uses durable topics, such a node holds the message until it has caught up
   */
  readonly mustBeKept?: boolean
}

export interface PublishReceipt {
  /** Whether the message was stored in a durable topic. */
  readonly stored: boolean
}

export interface HistoryOptions extends CallOptions {
  /** Return the messages before this cursor. @default the newest messages */
  readonly before?: Cursor
  /** The maximum number of messages per page, 1 to 1,000. A page may have fewer if messages are large. @default 100 */
  readonly limit?: number
}

export interface HistoryPage {
  /** The page's messages, oldest first. Each has a cursor. */
  readonly messages: readonly TopicMessage[]
  /** The cursor to pass as `before` for the next older page. Undefined if there are no older messages. */
  readonly before: Cursor | undefined
}

export interface MessageOrigin {
  /** The incarnation of the node that accepted the message. It changes when that node restarts. */
  readonly run: number
  /** A sequence number, which increases with every message that this node accepts for the topic. */
  readonly number: number
}

export type TopicEvent =
  | TopicMessage
  /**
   * This subscriber may have missed messages, because it was too slow or a connection was lost. `messages` is how many
   * it missed, or undefined if that is unknown (possibly none).
   */
  | { readonly type: 'lost'; readonly messages: number | undefined }
  /** A presence event, sent only with the option `presence`. Subscribers also get events about themselves. */
  | { readonly type: 'join' | 'leave' | 'update'; readonly member: TopicMember }

/**
 * Events of subscriptions with the option `from`. `live`: all retained messages have been delivered, and new messages
 * follow. `reset`: messages before `cursor` are no longer retained; later messages follow.
 */
export type ReplayEvent = TopicEvent | LiveEvent | ResetEvent

/**
 * Events, in each publisher's order. A slow subscriber blocks no one: unless the topic is durable, the subscriber loses
 * messages, and a `lost` event reports how many.
 *
 * Reading fails with `AUTH_INVALID` if the API key expires or is revoked, and with `NODE_STOPPED` (retryable) if the
 * node stops.
 */
export interface TopicSubscription<Event = TopicEvent> extends Events<Event> {
  /**
   * The resume cursor of a durable topic, positioned after the last event that `read` has returned. If you iterate
   * instead of calling `read`, use the last event's own `cursor`, because the iterator may have read ahead.
   */
  readonly cursor?: Cursor | 'start' | undefined
  /** Changes the member's `meta`. Only with the option `member`. */
  update(meta: unknown): void
  /**
   * Stops taking new messages, but still delivers those that have arrived, and then ends. `close` drops them instead.
   * On a durable topic, it delivers all that were stored before this call.
   */
  drain(): Promise<void>
}

/**
 * A topic exists while it is in use, and retains messages only if it is durable. A durable topic is replicated like
 * other data: every subscriber gets each message once, in the same order, even after being offline.
 *
 * A topic name is a string of 1 to 256 bytes, scoped to the namespace in `options`. The service checks the rights of
 * `options.principal`: `publish` to publish and to increase retention, `admin` to reduce retention, which deletes other
 * callers' messages, and `subscribe` for everything else.
 *
 * Rejects with `NOT_AUTHORIZED`, `NAMESPACE_INVALID`, and `PUBSUB_*` for invalid input and exceeded limits.
 */
export interface PubSubService {
  /**
   * Resolves when the message is on its way to all nodes with subscribers. It also succeeds if there are none. The
   * publisher gets its own message if it has subscribed.
   *
   * On a durable topic, it resolves when the message is stored, and a request that is retried with the same `requestId`
   * is applied once.
   */
  publish(topic: string, data: Uint8Array, options?: PublishOptions): Promise<void>
  /** Like {@link publish}, and says whether the message was stored. */
  publishWithReceipt(topic: string, data: Uint8Array, options?: PublishOptions): Promise<PublishReceipt>
  /**
   * Makes a topic durable, or changes its retention. If `memory` is undefined, deletes the topic's messages and makes
   * it non-durable. A namespace's first call needs every member, and otherwise rejects with `NODE_UNREACHABLE`.
   */
  keep(topic: string, memory: TopicMemory | undefined, options?: CallOptions & RequestOptions): Promise<void>
  /** Pages through the messages of a durable topic, from the newest to the oldest. */
  history(topic: string, options?: HistoryOptions): Promise<HistoryPage>
  /**
   * Resolves when the subscription is live: it receives every message published from then on, through any node, exactly
   * once. `topic` is a name, not a pattern.
   */
  subscribe(topic: string, options: ReplayOptions): Promise<TopicSubscription<ReplayEvent>>
  subscribe(topic: string, options?: SubscribeOptions): Promise<TopicSubscription>
  /** Topics with subscribers on any node, sorted. Omits those to which the caller may not subscribe. */
  topics(options?: TopicsOptions): Promise<readonly string[]>
  /** The members of the topic, on any node, sorted by id. */
  presence(topic: string, options?: CallOptions): Promise<readonly TopicMember[]>
}

export interface NodePubSub extends PubSubService {
  /** Publishes messages in order, as one batch with one outcome. Do not modify the buffers afterwards. */
  publishAll(topic: string, messages: readonly Uint8Array[], options?: PublishOptions): Promise<void>
  /** Like {@link publishAll}, and says whether the messages were stored. */
  publishAllWithReceipt(
    topic: string,
    messages: readonly Uint8Array[],
    options?: PublishOptions,
  ): Promise<PublishReceipt>
}

/**
 * The server-facing pub/sub service. `subscribe` is declared by hand, because `Guarded` would keep only its last
 * overload.
 */
export type GuardedPubSub<Service = PubSubService> = Guarded<Omit<Service, 'subscribe'>> & {
  subscribe(topic: string, options: ReplayOptions & Authenticated): Promise<TopicSubscription<ReplayEvent>>
  subscribe(topic: string, options: SubscribeOptions & Authenticated): Promise<TopicSubscription>
}

// The wire form of events.

const NO_ORIGIN: MessageOrigin = { run: 0, number: 0 }

export function topicEventToWire(event: ReplayEvent): ClientTopicEvent {
  switch (event.type) {
    case 'message':
      return { message: topicMessageToWire(event) }
    case 'lost':
      return { lost: event.messages === undefined ? {} : { messages: event.messages } }
    case 'join':
      return { joined: topicMemberToWire(event.member) }
    case 'leave':
      return { left: topicMemberToWire(event.member) }
    case 'update':
      return { updated: topicMemberToWire(event.member) }
    case 'live':
      return { caughtUp: { cursor: event.cursor } }
    case 'reset': {
      const { cursor, reason, message } = event
      return { reset: { cursor, reason, message } }
    }
    default:
      return assertNever(event)
  }
}

/** Decodes a topic event. Returns undefined for the stream's opening event, and for event types from newer versions. */
export function topicEventFromWire(wire: ClientTopicEvent): ReplayEvent | undefined {
  const { message, lost, joined, left, updated, caughtUp, reset } = wire
  if (message !== undefined) return topicMessageFromWire(message)
  if (caughtUp !== undefined) return liveEvent(caughtUp.cursor)
  if (reset !== undefined) return resetEvent(reset.cursor, reset.reason as ResetReason, reset.message)
  if (lost !== undefined) return { type: 'lost', messages: lost.messages }
  if (joined !== undefined) return { type: 'join', member: topicMemberFromWire(joined) }
  if (left !== undefined) return { type: 'leave', member: topicMemberFromWire(left) }
  return updated && { type: 'update', member: topicMemberFromWire(updated) }
}

export function topicMessageToWire(message: TopicMessage): ClientTopicMessage {
  const { data, publishedMs, origin = NO_ORIGIN, cursor } = message
  return { data, publishedMs, ...origin, cursor }
}

export function topicMessageFromWire(message: ClientTopicMessage): TopicMessage {
  const { data, publishedMs, run, number, cursor } = message
  return {
    type: 'message',
    publishedMs,
    data: ownData(data),
    ...(run !== 0 && { origin: { run, number } }),
    // Omit unset fields, so that they do not show up as `undefined` when an application prints the message.
    ...(cursor !== undefined && { cursor }),
  }
}

/**
 * A message smaller than this fraction of its backing buffer is copied, so that it does not pin the whole buffer in
 * memory.
 */
const COPY_BELOW_FRACTION = 1 / 8

function ownData(data: Uint8Array): Uint8Array {
  const { buffer, byteOffset, byteLength } = data
  return byteLength < COPY_BELOW_FRACTION * buffer.byteLength
    ? new Uint8Array(data)
    : new Uint8Array(buffer, byteOffset, byteLength)
}

export function topicMemberToWire({ id, meta, joinedMs }: TopicMember): TopicPresence {
  return { id, meta: memberMetaToWire(meta), joinedMs, changedMs: 0 }
}

export function topicMemberFromWire({ id, meta, joinedMs }: TopicPresence): TopicMember {
  return { id, meta: memberMetaFromWire(meta), joinedMs }
}

/** Encodes a member's metadata as JSON. Throws `PUBSUB_INVALID`. */
export function memberMetaToWire(meta: unknown): string {
  if (meta === undefined) return ''
  const text = JSON.stringify(meta) as string | undefined
  if (text === undefined) throw notJson()
  return text
}

export function memberMetaFromWire(meta: string): unknown {
  if (meta === '') return undefined
  try {
    return JSON.parse(meta)
  } catch {
    throw notJson()
  }
}

function notJson(): DebrosError {
  return new DebrosError('PUBSUB_INVALID', "a member's `meta` must be something that JSON can express")
}

const KIB = 1024
const MIB = 1024 * KIB

export const PUBSUB_LIMITS = Object.freeze({
  topicBytesMax: 256,
  messageBytesMax: MIB,
  /** Size of a member's id. */
  memberIdBytesMax: 256,
  /** Size of a member's `meta`, as JSON. */
  memberMetaBytesMax: 4 * KIB,
  /** Subscriptions that appear in a topic's presence, per topic and node. */
  membersMax: 1_000,
  /** Topics with subscribers on one node. */
  topicsMax: 10_000,
  /** Subscriptions on one node. */
  subscriptionsMax: 100_000,
  /** Events waiting for one subscriber. */
  unreadEventsMax: 10_000,
  unreadBytesMax: 4 * MIB,
  /** Total size of the messages waiting to be sent to other nodes. */
  unsentBytesMax: 64 * MIB,
  /** Durable topics in the whole cluster. */
  keptTopicsMax: 100_000,
  /** Messages that a durable topic retains. */
  keptMessagesMax: 100_000,
  /** The total size of the messages that a durable topic retains. */
  keptBytesMax: 1024 * MIB,
  keptBytesDefault: 64 * MIB,
  /** Messages per page of a topic's history. */
  historyMessagesMax: 1_000,
  historyMessagesDefault: 100,
  historyBytesMax: 4 * MIB,
  /** Messages per SQL transaction. */
  transactionMessagesMax: 1_000,
})
