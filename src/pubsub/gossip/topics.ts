/**
 * The topics of one node: its own subscribers, and what it exchanges with the other members.
 *
 * Gossipsub carries the messages, and tells nobody when a subscription has arrived, or when it has dropped something.
 * So nodes also call each other (`pubsub/follow`):
 *
 * ```
 *   subscriber's node                      every other member
 *   tells gossipsub it wants the topic --> gossipsub sends it what is published from now on
 *   pubsub/follow                      --> waits for that, and returns its position: run, messages, members
 *   all have responded: it is live
 * ```
 *
 * Each batch says how many messages came before it. If some are missing, subscribers get a `lost` event. After a lost
 * connection, a node asks again for all topics that it subscribes to, and learns what it has missed meanwhile.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { assert, DebrosError, errorMessage } from '../../base/index.ts'
import { abortable } from '../../base/system/index.ts'
import type { MemberTable, PeerHost, PeerIdentity, Rpc, RpcContext } from '../../p2p/index.ts'
import {
  decodeFrame,
  TopicBatch,
  TopicFollow,
  TopicMembers,
  TopicMembersQuery,
  TopicNames,
  TopicPositions,
  TopicQuery,
} from '../../wire/index.ts'
import { Gossip } from './gossip.ts'
import { IDLE_MS, MEETING_MS, PUBSUB_LIMITS, STOP_TIMEOUT_MS } from './limits.ts'
import { Neighbour } from './neighbour.ts'
import { mergeMembers, type PresentMember, presenceFromWire, presenceToWire } from './presence.ts'
import { PublishedTopics, type PublishedTopicsComponents } from './published-topics.ts'
import { SendWindow } from './send-window.ts'
import { Subscription } from './subscription.ts'
import { Topic } from './topic.ts'
import { TopicSender } from './topic-sender.ts'

const CALL_TIMEOUT_MS = 3_000
const RETRY_MS = 500
const SWEEP_MS = 60_000

interface TopicsComponents extends PublishedTopicsComponents {
  /** The peer host, which must already be started. */
  readonly host: PeerHost
  readonly identity: PeerIdentity
  readonly members: Pick<MemberTable, 'has' | 'list' | 'watch' | 'byPeerId'>
  readonly rpc: Rpc
}

interface TopicSubscriber {
  readonly presence: boolean
  readonly member: Pick<PresentMember, 'id' | 'meta'> | undefined
  readonly signal: AbortSignal
}

export class Topics {
  readonly #components: TopicsComponents
  readonly #gossip: Gossip
  readonly #topics = new Map<string, Topic>()
  readonly #senders = new Map<string, TopicSender>()
  readonly #window = new SendWindow()
  readonly #neighbours = new Map<string, Neighbour>()
  /** Topics being unsubscribed: they have no local subscriber, but other nodes still send us their messages. */
  readonly #leaving = new Map<string, Promise<void>>()
  readonly #published: PublishedTopics
  #unsentBytes = 0
  #subscriptions = 0
  #stopped = false
  #undo: (() => void)[] = []

  constructor(components: TopicsComponents) {
    this.#components = components
    this.#published = new PublishedTopics(components)
    this.#gossip = new Gossip(components, {
      onMessage: (topic, from, data) => this.#received(topic, from, data),
      onLink: (peerId, isUp) => (isUp ? this.#linkOpened(peerId) : this.#linkLost(peerId)),
    })
  }

  async start(): Promise<void> {
    const { rpc, members } = this.#components
    await this.#published.load()
    rpc.handle('pubsub/follow', 'member', (bytes, context) => this.#register(bytes, context))
    rpc.handle('pubsub/topics', 'member', async (bytes) => {
      const { prefix } = decodeFrame('topic query', () => TopicQuery.decode(bytes))
      return TopicNames.encode({ topics: this.#ownNames(prefix) })
    })
    rpc.handle('pubsub/members', 'member', async (bytes) => {
      const { topic } = decodeFrame('topic query', () => TopicMembersQuery.decode(bytes))
      return TopicMembers.encode({ members: this.#ownMembers(topic).map(presenceToWire) })
    })
    const sweep = setInterval(() => this.#sweep(), SWEEP_MS)
    this.#undo = [members.watch(() => this.#membersChanged()), () => clearInterval(sweep)]
    this.#membersChanged()
    await this.#gossip.start()
  }

  /** Ends all subscriptions, so that their owners can move to another node. Afterwards, nothing can be published. */
  end(): void {
    this.#stopped = true
    const reason = stopped()
    for (const { subscriptions } of [...this.#topics.values()]) {
      for (const subscription of [...subscriptions]) subscription.fail(reason, { atOnce: false })
    }
  }

  async stop(): Promise<void> {
    this.end()
    for (const undo of this.#undo.splice(0)) undo()
    const deadlineMs = performance.now() + STOP_TIMEOUT_MS
    while (this.#isOwing() && performance.now() < deadlineMs) await sleep(5)
    for (const neighbour of this.#neighbours.values()) neighbour.forget()
    // A node that has published nothing need not wait for the others.
    const isAccountedFor = !this.#published.isEmpty && this.#unsentBytes === 0 && this.#confirmDelivery()
    await this.#gossip.stop()
    await this.#published.close({ isAccountedFor: await isAccountedFor })
  }

  /** Whether messages are queued, or a connected member has yet to learn of its gaps. */
  #isOwing(): boolean {
    const isUninformed = ([peerId, { informedOn }]: [string, Neighbour]): boolean =>
      this.#gossip.isLinked(peerId) && this.#gossip.linkTo(peerId) !== informedOn
    return this.#unsentBytes > 0 || (!this.#published.isEmpty && [...this.#neighbours].some(isUninformed))
  }

  /** Whether every member has learned of its earlier gaps, and reads our current stream to its end. */
  async #confirmDelivery(): Promise<boolean> {
    const signal = AbortSignal.timeout(STOP_TIMEOUT_MS)
    const confirmations = [...this.#neighbours].map(
      ([peerId, { informedOn }]) =>
        informedOn !== undefined && this.#gossip.confirmsEnd(peerId, informedOn, signal),
    )
    return (await Promise.all(confirmations)).every(Boolean)
  }

  /**
   * Publishes messages. Returns a promise for their delivery to other nodes, or undefined if there is nothing to wait for.
   * Throws `PUBSUB_BUSY` or `NODE_STOPPED` without publishing any. The promise may reject with `RAFT_STORAGE_FAILED`.
   */
  publish(name: string, messages: readonly Uint8Array[]): Promise<void> | undefined {
    if (this.#stopped) throw stopped()
    const bytes = messages.reduce((sum, data) => sum + data.length, 0)
    if (this.#unsentBytes + bytes > PUBSUB_LIMITS.unsentBytesMax) {
      throw new DebrosError('PUBSUB_BUSY', 'too many messages wait to be sent to other nodes', {
        retryable: true,
      })
    }
    const sent = this.#deliver(name, messages)
    this.#published.add(name)
    const recorded = this.#neighbours.size === 0 ? undefined : this.#published.record(name)
    return recorded === undefined ? sent : Promise.all([sent, recorded]).then(() => {})
  }

  #deliver(name: string, messages: readonly Uint8Array[]): Promise<void> | undefined {
    const publishedMs = Date.now()
    const topic = this.#topics.get(name)
    if (!this.#mayHaveSubscribers(name)) {
      topic?.deliver(messages.map((data) => ({ type: 'message', data, publishedMs })))
      return undefined
    }
    const sender = this.#senderOf(name)
    const { run, messages: before } = sender
    const sent = sender.add(messages.map((data) => ({ post: { data, publishedMs } })))
    topic?.deliver(
      messages.map((data, i) => {
        return { type: 'message', data, publishedMs, origin: { run, number: before + i + 1 } }
      }),
    )
    return sent
  }

  #mayHaveSubscribers(name: string): boolean {
    return this.#senders.has(name) || this.#gossip.hasSubscribers(name) || !this.#hasMetAll()
  }

  #hasMetAll(): boolean {
    return [...this.#neighbours.values()].every(({ hasMet }) => hasMet)
  }

  /** Subscribes to a topic. Rejects with `PUBSUB_LIMIT_REACHED`, `NODE_STOPPED`, or the signal's reason. */
  async subscribe(name: string, { presence, member, signal }: TopicSubscriber): Promise<Subscription> {
    if (this.#stopped) throw stopped()
    const topic = this.#topicFor(name, { asMember: member !== undefined })
    const subscription: Subscription = new Subscription({
      presence,
      onUpdate: (meta) => this.#update(topic, subscription, meta),
    })
    subscription.onClosed(() => this.#remove(topic, subscription))
    topic.subscriptions.add(subscription)
    this.#subscriptions += 1
    try {
      await abortable(this.#live(topic), signal)
    } catch (error) {
      await subscription.close()
      throw error
    }
    if (!topic.subscriptions.has(subscription)) throw stopped()
    if (member !== undefined) {
      const nowMs = Date.now()
      this.#join(topic, subscription, { ...member, joinedMs: nowMs, changedMs: nowMs })
    }
    if (presence) topic.watch(subscription)
    return subscription
  }

  #topicFor(name: string, { asMember }: { readonly asMember: boolean }): Topic {
    const { topicsMax, subscriptionsMax, membersMax } = PUBSUB_LIMITS
    if (this.#subscriptions >= subscriptionsMax) throw full(`${subscriptionsMax} subscriptions`)
    const existing = this.#topics.get(name)
    if (existing !== undefined) {
      if (
        asMember &&
        existing.subscriptions.size >= membersMax &&
        existing.localMembers.length >= membersMax
      ) {
        throw full(`${membersMax} members on this topic`)
      }
      return existing
    }
    if (this.#topics.size >= topicsMax) throw full(`subscribers on ${topicsMax} topics`)
    const topic = new Topic(name)
    this.#topics.set(name, topic)
    topic.opened = this.#open(topic)
    return topic
  }

  async #open(topic: Topic): Promise<void> {
    // Wait for any unsubscribe from this topic that is still in flight, so that it is not mistaken for the end of the
    // new subscription.
    for (let left = this.#leaving.get(topic.name); left !== undefined; left = this.#leaving.get(topic.name)) {
      await left
    }
    if (topic.closing.signal.aborted || this.#stopped) return
    this.#gossip.subscribe(topic.name)
    topic.isOpen = true
    for (const peerId of this.#neighbours.keys()) {
      if (this.#gossip.isLinked(peerId)) this.#subscribeAt(topic, peerId)
    }
  }

  /** Resolves once every reachable member is forwarding its messages on this topic to us. */
  async #live(topic: Topic): Promise<void> {
    await topic.opened
    for (const [peerId, neighbour] of this.#neighbours) {
      await neighbour.met
      await this.#linkedAgain(peerId, neighbour)
      await topic.registrations.get(peerId)
    }
    topic.isLive = true
  }

  /**
   * If a member is still connected but its gossip stream has closed, waits for the stream to reopen. That normally
   * takes only a moment.
   */
  async #linkedAgain(peerId: string, { link }: Neighbour): Promise<void> {
    if (link === 0 || this.#gossip.isLinked(peerId)) return
    if (this.#components.host.connection(peerId) === undefined) return
    const limits = { wanted: true, signal: AbortSignal.timeout(MEETING_MS) }
    await this.#gossip.untilSubscribed(peerId, [], limits).catch(() => {})
  }

  #subscribeAt(topic: Topic, peerId: string): void {
    const { signal } = topic.closing
    const asked = this.#ask(peerId, [topic], { introduction: false, signal }).catch((error: unknown) => {
      if (signal.aborted) return
      this.#components.logger.debug(
        { peerId, error: errorMessage(error) },
        'could not subscribe to a topic at a member; retrying',
      )
      void this.#introduce(peerId)
    })
    topic.registrations.set(peerId, asked)
  }

  async #ask(
    peerId: string,
    topics: readonly Topic[],
    { introduction, signal }: { readonly introduction: boolean; readonly signal?: AbortSignal },
  ): Promise<void> {
    const request = { topics: topics.map(({ name }) => name), introduction }
    const { positions } = TopicPositions.decode(await this.#call(peerId, request, signal))
    for (const [i, topic] of topics.entries()) {
      const reply = positions[i]
      if (reply === undefined || topic.closing.signal.aborted) continue
      if (!topic.registered(peerId, reply, { isSameStream: !introduction })) this.#subscribeAt(topic, peerId)
    }
  }

  async #call(peerId: string, request: Partial<TopicFollow>, signal?: AbortSignal): Promise<Uint8Array> {
    const peer = this.#components.members.byPeerId(peerId)
    if (peer === undefined) {
      throw new DebrosError('PEER_UNREACHABLE', `${peerId} is no longer a member`, { retryable: true })
    }
    const options = { timeoutMs: CALL_TIMEOUT_MS, signal }
    return await this.#components.rpc.call(peer, 'pubsub/follow', TopicFollow.encode(request), options)
  }

  /** Tells a newly connected member which topics this node subscribes to, retrying until it succeeds. */
  async #introduce(peerId: string): Promise<void> {
    const neighbour = this.#neighbours.get(peerId)
    if (neighbour === undefined) return
    neighbour.link += 1
    const { link } = neighbour
    while (neighbour.link === link && this.#gossip.isLinked(peerId) && !this.#stopped) {
      const topics = [...this.#topics.values()].filter(({ isOpen }) => isOpen)
      const asked = this.#ask(peerId, topics, { introduction: true })
      const settled = asked.catch(() => {})
      for (const topic of topics) topic.registrations.set(peerId, settled)
      try {
        await asked
        neighbour.told()
        // If this fails, the member only keeps its record of published topics.
        if (neighbour.link === link) await this.#call(peerId, { informed: true }).catch(() => {})
        return
      } catch (error) {
        const fields = { peerId, error: errorMessage(error) }
        this.#components.logger.debug(fields, 'could not send topic subscriptions to a member; retrying')
        await sleep(RETRY_MS, undefined, { ref: false })
      }
    }
  }

  /** Called when another member subscribes to topics, or unsubscribes. */
  async #register(bytes: Uint8Array, { peerId, signal }: RpcContext): Promise<Uint8Array> {
    const { topics, ended, introduction, informed } = decodeFrame('topics', () => TopicFollow.decode(bytes))
    if (informed) this.#neighbours.get(peerId)?.informed()
    const limit = AbortSignal.any([signal, AbortSignal.timeout(MEETING_MS)])
    try {
      await this.#gossip.untilSubscribed(peerId, topics, { wanted: !ended, signal: limit })
    } catch (cause) {
      const message = 'there is no stream for topics between the nodes yet'
      throw new DebrosError('PEER_UNREACHABLE', message, { retryable: true, cause })
    }
    if (introduction) this.#neighbours.get(peerId)?.heard(this.#gossip.linkTo(peerId))
    if (ended) {
      for (const name of topics) this.#forgetUnused(name)
      return TopicPositions.encode({ positions: [] })
    }
    const positions = topics.map((name) => ({
      ...this.#senderOf(name).position,
      members: this.#ownMembers(name).map(presenceToWire),
    }))
    return TopicPositions.encode({ positions })
  }

  /**
   * Drops an unused topic's sender, but only if all members are connected. A disconnected member may be a subscriber,
   * and will need the sender's counters to learn how many messages it missed.
   */
  #forgetUnused(name: string): void {
    const isComplete = [...this.#neighbours.keys()].every((peerId) => this.#gossip.isLinked(peerId))
    const isUnused = this.#senders.get(name)?.isIdle === true && !this.#gossip.hasSubscribers(name)
    if (isComplete && isUnused) this.#senders.delete(name)
  }

  #received(name: string, from: string, data: Uint8Array): void {
    const topic = this.#topics.get(name)
    if (topic === undefined) return
    const batch = decodeFrame('batch of messages', () => TopicBatch.decode(data))
    if (!topic.receive(from, batch)) this.#subscribeAt(topic, from)
  }

  #senderOf(name: string): TopicSender {
    const existing = this.#senders.get(name)
    if (existing !== undefined) return existing
    const sender = new TopicSender({
      hasUncounted: this.#published.has(name),
      acquire: async (bytes) => {
        if (!this.#hasMetAll()) await Promise.all([...this.#neighbours.values()].map(({ met }) => met))
        return await this.#window.acquire(bytes)
      },
      send: async (encode) => {
        if (this.#gossip.hasSubscribers(name)) await this.#gossip.publish(name, encode())
      },
      onWaiting: (bytes) => {
        this.#unsentBytes += bytes
      },
    })
    this.#senders.set(name, sender)
    return sender
  }

  #join(topic: Topic, subscription: Subscription, member: PresentMember): void {
    if (topic.local.set(subscription, member) !== undefined) this.#announce(topic, member.id)
  }

  #update(topic: Topic, subscription: Subscription, meta: unknown): void {
    const member = topic.local.at(subscription)
    if (member !== undefined) this.#join(topic, subscription, { ...member, meta, changedMs: Date.now() })
  }

  /** Broadcasts the local state of a presence member to all nodes. */
  #announce(topic: Topic, id: string): void {
    const { peerId } = this.#components.host
    const member = topic.local.find(id)
    const event =
      member === undefined ? topic.presence.delete(peerId, id) : topic.presence.set(peerId, member)
    topic.announce([event])
    if (this.#stopped || !this.#mayHaveSubscribers(topic.name)) return
    const item = member === undefined ? { left: id } : { member: presenceToWire(member) }
    void this.#senderOf(topic.name).add([item])
  }

  #remove(topic: Topic, subscription: Subscription): void {
    assert(this.#topics.get(topic.name) === topic, 'a topic with subscribers is registered')
    assert(topic.subscriptions.has(subscription), 'a subscription is removed once')
    this.#subscriptions -= 1
    topic.remove(subscription)
    const member = topic.local.at(subscription)
    if (member !== undefined && topic.local.delete(subscription, member.id) !== undefined) {
      this.#announce(topic, member.id)
    }
    if (topic.subscriptions.size === 0) this.#leave(topic)
  }

  #leave(topic: Topic): void {
    this.#topics.delete(topic.name)
    topic.closing.abort(new Error('the topic has no more subscribers'))
    if (!topic.isOpen || this.#stopped) return
    this.#gossip.unsubscribe(topic.name)
    const request = { topics: [topic.name], ended: true }
    const linked = [...this.#neighbours.keys()].filter((peerId) => this.#gossip.isLinked(peerId))
    const left = Promise.allSettled(linked.map((peerId) => this.#call(peerId, request))).then(() => {
      this.#leaving.delete(topic.name)
    })
    this.#leaving.set(topic.name, left)
  }

  #membersChanged(): void {
    const { members, host } = this.#components
    for (const { peerId } of members.list()) {
      if (peerId !== host.peerId && !this.#neighbours.has(peerId)) {
        this.#neighbours.set(peerId, new Neighbour())
      }
    }
    for (const [peerId, neighbour] of this.#neighbours) {
      if (members.has(peerId)) continue
      neighbour.forget()
      this.#neighbours.delete(peerId)
      for (const topic of this.#topics.values()) {
        topic.forget(peerId)
        // It will never tell us what it has published. Even an open stream may hide a partition.
        if (topic.isLive && !this.#components.isDurable(topic.name)) topic.lose(undefined)
      }
    }
  }

  #linkOpened(peerId: string): void {
    this.#neighbours.get(peerId)?.returned()
    void this.#introduce(peerId)
  }

  /** Call this when a node becomes unreachable. Removes its presence members from all topics, unless it returns soon. */
  #linkLost(peerId: string): void {
    const sinceMs = performance.now()
    const inbound = this.#gossip.lastInbound(peerId)
    for (const topic of this.#topics.values()) topic.registrations.delete(peerId)
    this.#neighbours.get(peerId)?.left(() => {
      if (this.#stopped) return
      const hasFinished = inbound?.hasFinished ?? false
      for (const topic of this.#topics.values()) topic.lost(peerId, { sinceMs, hasFinished })
    })
  }

  #sweep(): void {
    const idleSinceMs = performance.now() - IDLE_MS
    for (const [name, sender] of this.#senders) {
      if (sender.usedMs > idleSinceMs || !sender.isIdle) continue
      if (!this.#topics.has(name) && !this.#gossip.hasSubscribers(name)) this.#senders.delete(name)
    }
  }

  /** Names of topics with subscribers at any member that responds, sorted. */
  async names(prefix: string): Promise<readonly string[]> {
    const request = TopicQuery.encode({ prefix })
    const answers = await this.#askAll('pubsub/topics', request, (bytes) => TopicNames.decode(bytes).topics)
    return [...new Set([...this.#ownNames(prefix), ...answers.flat()])].sort()
  }

  #ownNames(prefix: string): string[] {
    return [...this.#topics.keys()].filter((name) => name.startsWith(prefix))
  }

  /** Collects the topic's presence members from all nodes that respond, sorted by id. */
  async membersOf(name: string): Promise<readonly PresentMember[]> {
    const request = TopicMembersQuery.encode({ topic: name })
    const answers = await this.#askAll('pubsub/members', request, (bytes) =>
      TopicMembers.decode(bytes).members.map(presenceFromWire),
    )
    const merged = mergeMembers([...this.#ownMembers(name), ...answers.flat()])
    return [...merged.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  #ownMembers(name: string): readonly PresentMember[] {
    return this.#topics.get(name)?.localMembers ?? []
  }

  async #askAll<Answer>(
    method: string,
    request: Uint8Array,
    decode: (bytes: Uint8Array) => Answer,
  ): Promise<readonly Answer[]> {
    const { members, rpc, host } = this.#components
    const others = members.list().filter(({ peerId }) => peerId !== host.peerId)
    const reachable = others.filter(({ peerId }) => host.connection(peerId) !== undefined)
    const asked = reachable.map(async (peer) =>
      decode(await rpc.call(peer, method, request, { timeoutMs: CALL_TIMEOUT_MS })),
    )
    const answers = await Promise.allSettled(asked)
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []))
  }
}

function stopped(): DebrosError {
  return new DebrosError('NODE_STOPPED', 'the node is stopping', { retryable: true })
}

function full(what: string): DebrosError {
  return new DebrosError('PUBSUB_LIMIT_REACHED', `this node already has ${what}`, { retryable: true })
}
