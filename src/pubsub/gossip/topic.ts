/** A topic with subscribers on this node. */
import type { TopicEvent, TopicMessage } from '../../api/index.ts'
import type { EventBatch } from '../../base/index.ts'
import type { TopicBatch, TopicPositions } from '../../wire/index.ts'
import { eventOf, Presence, type PresentMember, presenceFromWire } from './presence.ts'
import { eventBytes, type Subscription } from './subscription.ts'

type Reply = TopicPositions['positions'][number]
type TopicPost = NonNullable<TopicBatch['items'][number]['post']>

/**
 * A node that published within this time before becoming unreachable counts as an active publisher, so we assume that
 * some of its messages may have been lost.
 */
const RECENT_MS = 10_000

/** Our position in another node's message sequence. `run` identifies the incarnation of the sender; see `TopicBatch`. */
interface Position {
  readonly run: number
  readonly messages: number
  readonly changes: number
  /** When the last message arrived. */
  readonly heardMs: number
}

export class Topic {
  readonly name: string
  readonly subscriptions = new Set<Subscription>()
  /** Presence members, grouped by node. */
  readonly presence = new Presence<string>()
  /** This node's presence members, grouped by subscription. */
  readonly local = new Presence<Subscription>()
  /** One promise per remote node, which resolves once that node is sending us its messages on this topic. */
  readonly registrations = new Map<string, Promise<void>>()
  /** Resolves when gossipsub knows that we subscribe to the topic. */
  opened: Promise<void> = Promise.resolve()
  isOpen = false
  /** Whether the topic is live, meaning that its subscribers have been promised every subsequent message. */
  isLive = false
  readonly closing = new AbortController()
  /** Subscriptions that receive presence events. */
  readonly #watchers = new Set<Subscription>()
  readonly #positions = new Map<string, Position>()

  constructor(name: string) {
    this.name = name
  }

  deliver(events: EventBatch<TopicEvent>): void {
    const bytes = eventBytes(events)
    for (const subscription of this.subscriptions) subscription.push(events, bytes)
  }

  lose(messages: number | undefined): void {
    for (const subscription of this.subscriptions) subscription.lose(messages)
  }

  /** Sends the subscription the current presence members, followed by all later presence changes. */
  watch(subscription: Subscription): void {
    for (const member of this.presence.list()) subscription.push([eventOf('join', member)])
    this.#watchers.add(subscription)
  }

  remove(subscription: Subscription): void {
    this.subscriptions.delete(subscription)
    this.#watchers.delete(subscription)
  }

  announce(events: readonly (TopicEvent | undefined)[]): void {
    for (const event of events) {
      if (event === undefined) continue
      for (const subscription of this.#watchers) subscription.push([event])
    }
  }

  /**
   * Handles a batch from another node. Returns false if presence changes were lost, in which case the caller must
   * refetch that node's presence members.
   */
  receive(from: string, { run, messages, changes, items, hasUncounted }: TopicBatch): boolean {
    const known = this.#known(from, run)
    const posts = items.filter(({ post }) => post !== undefined).length
    let message = messages - posts
    let change = changes - (items.length - posts)
    if (this.#hasUnknownGap(from, { run, messages: message, hasUncounted })) this.lose(undefined)
    else if (known !== undefined && message > known.messages) this.lose(message - known.messages)
    const isComplete = known === undefined || change <= known.changes
    let arrived: TopicMessage[] = []
    for (const { post, member, left } of items) {
      if (post !== undefined) {
        message += 1
        if (message > (known?.messages ?? 0)) arrived.push(messageOf(post, run, message))
        continue
      }
      if (arrived.length > 0) this.deliver(arrived)
      arrived = []
      change += 1
      if (change <= (known?.changes ?? 0)) continue
      if (member !== undefined) this.announce([this.presence.set(from, presenceFromWire(member))])
      else if (left !== undefined) this.announce([this.presence.delete(from, left)])
    }
    if (arrived.length > 0) this.deliver(arrived)
    this.#positions.set(from, {
      run,
      messages: Math.max(messages, known?.messages ?? 0),
      changes: Math.max(changes, known?.changes ?? 0),
      heardMs: posts > 0 ? performance.now() : this.#heardMs(from),
    })
    return isComplete
  }

  /**
   * Our position in the messages from node `from`. It restarts at zero if `run`, the sender's incarnation, has changed.
   * Undefined if nothing is known about the node.
   */
  #known(from: string, run: number): Pick<Position, 'messages' | 'changes'> | undefined {
    const position = this.#positions.get(from)
    return position === undefined || position.run === run ? position : { messages: 0, changes: 0 }
  }

  /**
   * Whether subscribers may have missed messages before this position, without a way to count them. If the node was
   * unreachable when the topic went live, its earlier messages may be from before or after that.
   */
  #hasUnknownGap(from: string, next: Pick<Reply, 'run' | 'messages' | 'hasUncounted'>): boolean {
    const position = this.#positions.get(from)
    if (!this.isLive || position?.run === next.run) return false
    return next.hasUncounted || (position === undefined && next.messages > 0)
  }

  /**
   * Call this when a node has acknowledged our subscription, and will send everything after the position in `reply`.
   * Returns false if the reply's presence list is stale, because newer presence changes overtook it.
   * If the topic is live already, missing earlier messages are reported as lost. `isSameStream` means that the stream
   * was not interrupted, so messages sent before the reply will still arrive.
   */
  registered(from: string, reply: Reply, { isSameStream }: { readonly isSameStream: boolean }): boolean {
    const known = this.#known(from, reply.run)
    const missing = reply.messages - (known?.messages ?? 0)
    if (this.#hasUnknownGap(from, reply)) this.lose(undefined)
    else if (this.isLive && missing > 0 && !isSameStream) this.lose(missing)
    const isCurrent = reply.changes >= (known?.changes ?? 0)
    if (isCurrent) this.announce(this.presence.replace(from, reply.members.map(presenceFromWire)))
    this.#positions.set(from, {
      run: reply.run,
      messages:
        known !== undefined && isSameStream ? known.messages : Math.max(reply.messages, known?.messages ?? 0),
      changes: Math.max(reply.changes, known?.changes ?? 0),
      heardMs: this.#heardMs(from),
    })
    return isCurrent
  }

  /**
   * Call this when a node is unreachable. Removes its presence members. `hasFinished` means that all its messages
   * arrived before it disconnected.
   */
  lost(
    from: string,
    { sinceMs, hasFinished }: { readonly sinceMs: number; readonly hasFinished: boolean },
  ): void {
    this.announce(this.presence.replace(from, []))
    if (!hasFinished && sinceMs - this.#heardMs(from) < RECENT_MS) this.lose(undefined)
  }

  #heardMs(from: string): number {
    return this.#positions.get(from)?.heardMs ?? Number.NEGATIVE_INFINITY
  }

  /** Call this when the node is no longer a member. */
  forget(from: string): void {
    this.announce(this.presence.replace(from, []))
    this.#positions.delete(from)
    this.registrations.delete(from)
  }

  get localMembers(): readonly PresentMember[] {
    return this.local.list()
  }
}

/** Builds a message whose data is a plain `Uint8Array`. The decoder returns a Buffer, whose methods behave differently. */
function messageOf({ data, publishedMs }: TopicPost, run: number, number: number): TopicMessage {
  const own = new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
  return { type: 'message', data: own, publishedMs, origin: { run, number } }
}
