/** Pub/sub methods. The pub/sub service checks the caller's rights. */

import { ownerName } from '../../api/access/index.ts'
import {
  memberMetaFromWire,
  type NodeServices,
  type ReplayEvent,
  type TopicSubscription,
  topicEventToWire,
  topicMemberToWire,
  topicMessageToWire,
} from '../../api/index.ts'
import { batchesFrom, DebrosError, type EventBatch } from '../../base/index.ts'
import {
  ClientHistory,
  ClientHistoryPage,
  ClientKeep,
  ClientPresence,
  ClientPresenceUpdate,
  ClientPresenceUpdated,
  ClientPublish,
  ClientPublishAll,
  ClientSubscribe,
  ClientTopicEvent,
  ClientTopics,
  decodeFrame,
  encodeFrames,
  PUBLISHED_TOGETHER_MAX,
  TopicMembers,
  TopicNames,
} from '../../wire/index.ts'
import {
  type ClientCall,
  type ClientMethod,
  type ClientMethods,
  NO_RESULT,
  optionsOf,
} from './client-call.ts'
import { DELIVERY_PACER } from './delivery-pacer.ts'

const PUBLISH_ALL_LIMITS = { limits: { data: PUBLISHED_TOGETHER_MAX } }
const readAll = (bytes: Uint8Array): ClientPublishAll => ClientPublishAll.decode(bytes, PUBLISH_ALL_LIMITS)
const readOne = (bytes: Uint8Array): ClientPublishAll => {
  const { topic, data, neverHeld } = ClientPublish.decode(bytes)
  return { topic, data: [data], neverHeld }
}

/** Chunks are coalesced up to this size, below which copying costs less than an extra write. */
const JOINED_BYTES = 16 * 1024

/** A subscription, with or without history replay (`from`). */
type AnySubscription = TopicSubscription<ReplayEvent> | TopicSubscription

interface OpenSubscription {
  readonly topic: string
  readonly owner: string | undefined
  readonly isMember: boolean
  readonly subscription: AnySubscription
  isDraining: boolean
}

type Subscriptions = Map<string, OpenSubscription>

/** The subscriptions of each node, keyed by namespace and client-chosen id. */
const SUBSCRIPTIONS = new WeakMap<NodeServices, Subscriptions>()

export const PUBSUB_METHODS: ClientMethods = {
  'pubsub/publish': publisher(readOne, {}),
  'pubsub/repeat': publisher(readOne, { mustBeKept: true }),
  'pubsub/publish-all': publisher(readAll, {}),
  'pubsub/repeat-all': publisher(readAll, { mustBeKept: true }),
  'pubsub/keep': async ({ services }, bytes, call) => {
    const { topic, memory } = decodeFrame('memory of a topic', () => ClientKeep.decode(bytes))
    const limits = memory && {
      count: memory.count,
      ...(memory.ageMs !== 0 && { ageMs: memory.ageMs }),
      ...(memory.bytes !== 0 && { bytes: memory.bytes }),
    }
    await services.pubsub.keep(topic, limits, optionsOf(call))
    return NO_RESULT
  },
  'pubsub/history': async ({ services }, bytes, call) => {
    const { topic, before, limit } = decodeFrame('history', () => ClientHistory.decode(bytes))
    const page = await services.pubsub.history(topic, {
      ...optionsOf(call),
      ...(limit !== 0 && { limit }),
      ...(before !== undefined && { before }),
    })
    const messages = page.messages.map(topicMessageToWire)
    return ClientHistoryPage.encode({ messages, ...(page.before !== undefined && { before: page.before }) })
  },
  'pubsub/subscribe': async ({ services }, bytes, call) => {
    const wire = decodeFrame('subscription', () => ClientSubscribe.decode(bytes))
    const { topic, presence, from } = wire
    const id = nameOf(wire.subscription, call)
    const subscriptions = subscriptionsOf(services)
    const member =
      wire.member === undefined ? undefined : { id: wire.member, meta: memberMetaFromWire(wire.meta) }
    if (member !== undefined && subscriptions.has(id)) {
      // Authorize first, so that only a caller who may subscribe learns that the id is taken.
      await (await services.pubsub.subscribe(topic, optionsOf(call))).close()
      throw new DebrosError('PUBSUB_INVALID', 'a subscription with this id already exists')
    }
    const options = { ...optionsOf(call), presence, failsOver: true, ...(member !== undefined && { member }) }
    const subscription: AnySubscription = await (from === undefined
      ? services.pubsub.subscribe(topic, options)
      : services.pubsub.subscribe(topic, { ...options, from }))
    const isMember = member !== undefined
    const open = { topic, owner: ownerName(call.principal), isMember, subscription, isDraining: false }
    if (isMember || !subscriptions.has(id)) subscriptions.set(id, open)
    const onEnd = (): void => {
      // Delete the entry only if it is still ours, because another subscription may have reused the id.
      if (subscriptions.get(id) === open) subscriptions.delete(id)
    }
    return eventsOf(open, { signal: call.signal, onEnd })
  },
  'pubsub/update': async ({ services }, bytes, call) => {
    const { subscription: id, meta } = decodeFrame('update', () => ClientPresenceUpdate.decode(bytes))
    const found = find(services, id, call)
    if (found?.isMember) found.subscription.update(memberMetaFromWire(meta))
    return ClientPresenceUpdated.encode({ known: found?.isMember === true })
  },
  'pubsub/drain': async ({ services }, bytes, call) => {
    const { subscription: id } = decodeFrame('drain', () => ClientPresenceUpdate.decode(bytes))
    const found = find(services, id, call)
    if (found !== undefined) found.isDraining = true
    await found?.subscription.drain()
    return ClientPresenceUpdated.encode({ known: found !== undefined })
  },
  'pubsub/topics': async ({ services }, bytes, call) => {
    const { kept } = decodeFrame('list of topics', () => ClientTopics.decode(bytes))
    const topics = [...(await services.pubsub.topics({ ...optionsOf(call), kept }))]
    return TopicNames.encode({ topics, kept })
  },
  'pubsub/presence': async ({ services }, bytes, call) => {
    const { topic } = decodeFrame('topic', () => ClientPresence.decode(bytes))
    const members = await services.pubsub.presence(topic, optionsOf(call))
    return TopicMembers.encode({ members: members.map(topicMemberToWire) })
  },
}

function publisher(read: (bytes: Uint8Array) => ClientPublishAll, more: { mustBeKept?: true }): ClientMethod {
  return async ({ services }, bytes, call) => {
    const { topic, data, neverHeld } = decodeFrame('message', () => read(bytes))
    const { stored } = await services.pubsub.publishAllWithReceipt(
      topic,
      data,
      Object.assign(optionsOf(call), neverHeld && { mustBeKept: false }, more),
    )
    return Uint8Array.of(Number(stored))
  }
}

function subscriptionsOf(services: NodeServices): Subscriptions {
  const known = SUBSCRIPTIONS.get(services)
  if (known !== undefined) return known
  const none: Subscriptions = new Map()
  SUBSCRIPTIONS.set(services, none)
  return none
}

/** The subscription with this id, if the caller has opened it or could have. Its credential may have changed since. */
function find(services: NodeServices, id: string, call: ClientCall) {
  const found = subscriptionsOf(services).get(nameOf(id, call))
  if (found === undefined || found.owner === ownerName(call.principal)) return found
  return call.may('subscribe', { kind: 'topic', namespace: call.namespace, topic: found.topic })
    ? found
    : undefined
}

function nameOf(id: string, { namespace }: ClientCall): string {
  return `${namespace}:${id}`
}

/** Streams the subscription's events, batching those that are pending. */
async function* eventsOf(
  open: OpenSubscription,
  { signal, onEnd }: { readonly signal: AbortSignal; readonly onEnd: () => void },
): AsyncGenerator<Uint8Array> {
  const { subscription } = open
  // Close the subscription on abort. Otherwise the abort would only be noticed at the next event.
  const close = (): void => void subscription.close()
  signal.addEventListener('abort', close)
  if (signal.aborted) close()
  try {
    const { cursor } = subscription
    yield encodeFrames([{ live: cursor === undefined ? {} : { cursor } }], ClientTopicEvent.codec())
    while (true) {
      const batches = await batchesFrom<ReplayEvent>(subscription)
      if (batches.length === 0) break
      yield* coalesce(batches.map(encoded))
      const pause = DELIVERY_PACER.delivered(subscription)
      if (pause !== undefined) await pause
    }
    if (open.isDraining && !signal.aborted) yield encodeFrames([{ drained: true }], ClientTopicEvent.codec())
  } finally {
    signal.removeEventListener('abort', close)
    onEnd()
    await subscription.close()
  }
}

/** Caches encoded event batches, so that each is encoded once for all clients. */
const ENCODED = new WeakMap<EventBatch<ReplayEvent>, Uint8Array>()

function encoded(events: EventBatch<ReplayEvent>): Uint8Array {
  const known = ENCODED.get(events)
  if (known !== undefined) return known
  const frames = encodeFrames(events.map(topicEventToWire), ClientTopicEvent.codec())
  ENCODED.set(events, frames)
  return frames
}

/** Coalesces small chunks, because each chunk costs a write. */
function* coalesce(pieces: readonly Uint8Array[]): Generator<Uint8Array> {
  let joined: Uint8Array[] = []
  let bytes = 0
  for (const piece of pieces) {
    if (bytes > 0 && bytes + piece.length > JOINED_BYTES) {
      yield Buffer.concat(joined)
      joined = []
      bytes = 0
    }
    joined.push(piece)
    bytes += piece.length
  }
  yield joined.length === 1 ? (joined[0] as Uint8Array) : Buffer.concat(joined)
}
