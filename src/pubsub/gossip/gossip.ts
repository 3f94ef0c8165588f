/**
 * Gossipsub among the members of a cluster.
 *
 * Gossipsub is made for thousands of untrusted peers, each of which knows a few others. Members of a cluster trust each
 * other, and each is connected to all others. So every message takes one hop: its publisher sends it to all subscribed
 * members (`floodPublish`), and nobody forwards it. That preserves the order of each publisher, avoids the mesh, which
 * takes a heartbeat (1 s) to build, and sends nothing twice. Two members without a connection do not receive each
 * other's messages, even if a third one reaches both. Streams of our own would save the signatures, but would not work
 * in larger networks.
 *
 * This file changes three things about gossipsub 17:
 * - It talks to every peer that offers the protocol. Here, it only learns of members.
 * - It opens one stream to each peer, and no other when that is lost.
 * - It sends regardless of how much the other side accepts.
 */
import { createPrivateKey, type JsonWebKey, sign } from 'node:crypto'
import { once } from 'node:events'
import {
  type GossipSub,
  type GossipSubComponents,
  type GossipsubMessage,
  type GossipsubOpts,
  gossipsub,
} from '@chainsafe/libp2p-gossipsub'
import type { Connection, PrivateKey, Startable, Stream, Topology } from '@libp2p/interface'
import { DebrosError, errorMessage, type Logger, toError } from '../../base/index.ts'
import type { MemberTable, PeerHost, PeerIdentity } from '../../p2p/index.ts'
import { PUBSUB_LIMITS, STALL_MS, STOP_TIMEOUT_MS } from './limits.ts'
import { trustConnections } from './proven-messages.ts'

const STREAMS_MAX = 4
const OPEN_TIMEOUT_MS = 2_000
const REOPEN_DELAY_MS = 100
/** The interval for retrying failed connections. */
const CHECK_INTERVAL_MS = 1_000

/** Gossipsub counts a subscription as its topic's length plus 1 KiB (`maxTopicBytesPerPeer`). */
const TOPIC_BYTES_MAX = PUBSUB_LIMITS.topicsMax * 2 * 1024

interface GossipComponents {
  readonly host: PeerHost
  readonly identity: PeerIdentity
  readonly members: Pick<MemberTable, 'has' | 'list' | 'watch' | 'byPeerId'>
  readonly logger: Logger
}

interface GossipInit {
  /** Called when a message from a member arrives. `from` is its peer id. */
  readonly onMessage: (topic: string, from: string, data: Uint8Array) => void
  /**
   * Called when a member becomes reachable or unreachable for messages. Also called when a member opens a new stream to
   * us, because messages on its previous stream may have been lost.
   */
  readonly onLink: (peerId: string, isUp: boolean) => void
}

interface InboundState {
  /** Whether the member closed the stream gracefully, which means that everything it sent on it has arrived. */
  hasFinished: boolean
}

export class Gossip {
  readonly #components: GossipComponents
  readonly #init: GossipInit
  /** The streams to members. */
  readonly #links = new Map<string, Stream>()
  /** The latest stream from each member. */
  readonly #inbound = new Map<string, Stream>()
  /** The state of that stream, which outlives it. */
  readonly #lastInbound = new Map<string, InboundState>()
  /** Our streams that the member closed after we did, which means that it has received everything on them. */
  readonly #delivered = new WeakSet<Stream>()
  /** The wait for each full stream, which all topics share. */
  readonly #draining = new WeakMap<Stream, Promise<void>>()
  /** Callbacks that run after every change to connections or subscriptions. */
  readonly #waiting = new Set<() => void>()
  readonly #gossip: GossipSub & Startable
  /** The callbacks through which gossipsub learns of peers connecting and disconnecting. */
  #topology: Topology | undefined
  #undo: (() => void)[] = []

  /** The host must have been started. */
  constructor(components: GossipComponents, init: GossipInit) {
    this.#components = components
    this.#init = init
    const create = gossipsub(SETTINGS)
    // Gossipsub is `Startable`, although its type does not say so.
    this.#gossip = create(this.#gossipComponents()) as GossipSub & Startable
    trustConnections(this.#gossip)
  }

  async start(): Promise<void> {
    const { host, members } = this.#components
    this.#gossip.addEventListener('gossipsub:message', ({ detail }) => this.#received(detail))
    this.#gossip.addEventListener('subscription-change', () => this.#changed())
    await this.#gossip.start()
    const timer = setInterval(() => this.#connect(), CHECK_INTERVAL_MS)
    this.#undo = [
      () => clearInterval(timer),
      members.watch(() => this.#connect()),
      host.onConnectionEvent((event) => {
        if (event.type === 'open') this.#connect()
        else if (event.remaining === 0) this.#disconnected(event.peerId)
      }),
    ]
    this.#connect()
  }

  async stop(): Promise<void> {
    for (const undo of this.#undo.splice(0)) undo()
    await this.#gossip.stop()
    this.#changed()
  }

  isLinked(peerId: string): boolean {
    return this.#links.has(peerId)
  }

  linkTo(peerId: string): Stream | undefined {
    return this.#links.get(peerId)
  }

  /** Call this before {@link stop}. Resolves to whether this is the stream to the member, and all of it arrives. */
  async confirmsEnd(peerId: string, stream: Stream, signal: AbortSignal): Promise<boolean> {
    if (this.#links.get(peerId) !== stream) return false
    await once(stream, 'close', { signal }).catch(() => {})
    return this.#delivered.has(stream)
  }

  /** The live state of the member's latest stream to us. It stays with that stream when the member opens another. */
  lastInbound(peerId: string): Readonly<InboundState> | undefined {
    return this.#lastInbound.get(peerId)
  }

  subscribe(topic: string): void {
    this.#gossip.subscribe(topic)
  }

  unsubscribe(topic: string): void {
    this.#gossip.unsubscribe(topic)
  }

  hasSubscribers(topic: string): boolean {
    return this.#gossip.getSubscribers(topic).length > 0
  }

  /**
   * Resolves once the member is subscribed to these topics, so that our messages reach it. If `wanted` is false, waits
   * until it is unsubscribed instead. Rejects with `PEER_UNREACHABLE` if the signal aborts first.
   */
  async untilSubscribed(
    peerId: string,
    topics: readonly string[],
    { wanted, signal }: { readonly wanted: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const isSubscribed = (topic: string): boolean =>
      this.#gossip.getSubscribers(topic).some((peer) => peer.toString() === peerId)
    const isDone = (): boolean =>
      (!wanted || this.#links.has(peerId)) && topics.every((topic) => isSubscribed(topic) === wanted)
    while (!isDone()) {
      if (signal.aborted) {
        throw new DebrosError('PEER_UNREACHABLE', 'the subscriptions have not arrived', { retryable: true })
      }
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#waiting.add(resolve)
      signal.addEventListener('abort', () => resolve(), { once: true })
      await promise
      this.#waiting.delete(resolve)
    }
  }

  /**
   * Publishes a message, and resolves once the streams to all subscribed members have drained. Does not wait for
   * stalled streams.
   */
  async publish(topic: string, data: Uint8Array): Promise<void> {
    const { recipients } = await this.#gossip.publish(topic, data)
    await Promise.all(recipients.map((peer) => this.#drained(this.#links.get(peer.toString()))))
  }

  /**
   * Publishers share one deadline for a full stream. Once that has passed, they do not wait again until it has drained.
   * If its buffer exceeds `maxOutboundBufferSize` meanwhile, libp2p resets it, and a new stream is opened.
   */
  #drained(stream: Stream | undefined): Promise<void> | undefined {
    if (stream === undefined || !isFull(stream)) return undefined
    if (!this.#draining.has(stream)) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, STALL_MS)
      this.#draining.set(stream, promise)
      onDrained(stream, () => {
        clearTimeout(timer)
        this.#draining.delete(stream)
        resolve()
      })
    }
    return this.#draining.get(stream)
  }

  #received({ propagationSource, msg }: GossipsubMessage): void {
    const { members, logger } = this.#components
    const from = propagationSource.toString()
    // Messages must come directly from their publisher.
    if (msg.type !== 'signed' || !msg.from.equals(propagationSource) || !members.has(from)) return
    if (this.#resetIfCut(from)) return
    try {
      this.#init.onMessage(msg.topic, from, msg.data)
    } catch (error) {
      logger.warn(
        { from, topic: msg.topic, error: errorMessage(error) },
        'dropped a malformed batch of pub/sub messages from a member',
      )
    }
  }

  /** A simulated partition must break the stream, as a real one does. Otherwise its end would confirm dropped messages. */
  #resetIfCut(peerId: string): boolean {
    if (this.#components.host.allows(peerId, 'inbound')) return false
    this.#inbound.get(peerId)?.abort(new Error('the link is cut'))
    return true
  }

  /** Informs gossipsub which members are connected, and which peers are no longer members. */
  #connect(): void {
    const { host, members } = this.#components
    for (const { peerId } of members.list()) {
      const connection = this.#links.has(peerId) ? undefined : host.connection(peerId)
      if (connection !== undefined) {
        this.#topology?.onConnect?.(connection.remotePeer, this.#observed(connection))
      }
    }
    for (const peerId of this.#links.keys()) if (!members.has(peerId)) this.#disconnected(peerId)
  }

  #disconnected(peerId: string): void {
    const peer = this.#gossip.getPeers().find((one) => one.toString() === peerId)
    if (peer !== undefined) this.#topology?.onDisconnect?.(peer)
    this.#changed()
  }

  #changed(): void {
    for (const resolve of [...this.#waiting]) resolve()
  }

  /** Wraps a connection to intercept the stream that gossipsub opens on it. */
  #observed(connection: Connection): Connection {
    const { status, direction, remotePeer, remoteAddr } = connection
    const newStream: Connection['newStream'] = async (protocols, options) => {
      const signal = AbortSignal.timeout(OPEN_TIMEOUT_MS)
      const member = this.#components.members.byPeerId(remotePeer.toString())
      if (member === undefined) throw new Error('not a member')
      // This also verifies the member's certificate, if certificates are in use.
      const verified = await this.#components.host.connect(member, { signal })
      const stream = await verified.newStream(protocols, { ...options, signal })
      this.#opened(observed, stream)
      return stream
    }
    // Gossipsub uses only these fields.
    const observed = { status, direction, remotePeer, remoteAddr, newStream } as Connection
    return observed
  }

  #opened(connection: Connection, stream: Stream): void {
    const peerId = connection.remotePeer.toString()
    // Gossipsub forgets a member whenever an inbound stream is reset. If that happens while this stream is being opened,
    // it keeps the stream, but neither announces subscriptions on it nor drops it on a disconnect.
    const remind = (): void => {
      const { remotePeer } = connection
      if (!this.#gossip.getPeers().some((one) => one.equals(remotePeer)))
        this.#topology?.onConnect?.(remotePeer, connection)
    }
    remind()
    // Gossipsub closes streams without a deadline. Closing a full one would hang, even if it is aborted meanwhile.
    const close = stream.close.bind(stream)
    stream.close = (options) => close({ signal: AbortSignal.timeout(STOP_TIMEOUT_MS), ...options })
    // The peer never writes to this stream, so a FIN from it means that it has stopped reading. Abort the stream,
    // because libp2p would otherwise keep sending.
    const abort = (): void => {
      if (stream.writeStatus === 'closed') this.#delivered.add(stream)
      stream.abort(new Error('the member ended its side'))
    }
    stream.addEventListener('remoteCloseWrite', abort)
    if (stream.remoteWriteStatus === 'closed') abort()
    stream.addEventListener('close', () => {
      if (this.#links.get(peerId) !== stream) return
      this.#links.delete(peerId)
      this.#init.onLink(peerId, false)
      this.#changed()
      this.#reconnect()
    })
    // Deferred until gossipsub has started using the stream.
    setImmediate(() => {
      remind()
      if (stream.status !== 'open') {
        // The stream has already closed. Report a disconnect, because gossipsub would not notice and would keep the
        // dead stream.
        this.#disconnected(peerId)
        this.#reconnect()
        return
      }
      this.#links.set(peerId, stream)
      this.#init.onLink(peerId, true)
      this.#changed()
    })
  }

  #reconnect(): void {
    setTimeout(() => this.#connect(), REOPEN_DELAY_MS).unref()
  }

  #gossipComponents(): GossipSubComponents {
    const { host, identity, members } = this.#components
    const { peerId, peerStore, logger } = host.libp2p
    const registrar: Pick<
      GossipSubComponents['registrar'],
      'handle' | 'unhandle' | 'register' | 'unregister' | 'getTopologies'
    > = {
      handle: async (protocol, handler) => {
        const accept: typeof handler = (stream, connection) => {
          const peerId = connection.remotePeer.toString()
          if (!members.has(peerId)) {
            stream.abort(new Error('only members of the cluster gossip'))
            return
          }
          const state: InboundState = { hasFinished: false }
          // Close the stream when it ends: gossipsub would leave it half open, and libp2p limits the number of open
          // streams.
          const onEnd = (): void => {
            if (this.#resetIfCut(peerId)) return
            state.hasFinished = true
            void closed(stream)
          }
          stream.addEventListener('remoteCloseWrite', onEnd)
          this.#lastInbound.set(peerId, state)
          this.#inbound.set(peerId, stream)
          stream.addEventListener('close', () => {
            if (this.#inbound.get(peerId) === stream) this.#inbound.delete(peerId)
          })
          handler(stream, this.#observed(connection))
          // The stream may have ended already. Deferred, so that gossipsub receives the data first.
          if (stream.remoteWriteStatus === 'closed') queueMicrotask(onEnd)
          // The member has opened a new stream, so messages on its previous one may have been lost. Call `onLink`
          // again, as after a reconnect.
          setImmediate(() => {
            if (this.#links.has(peerId)) this.#init.onLink(peerId, true)
          })
        }
        await host.handle(protocol, accept, { streamsMax: STREAMS_MAX })
      },
      unhandle: async (protocols) => {
        for (const protocol of [protocols].flat()) await host.unhandle(protocol)
      },
      register: async (_protocol, topology) => {
        this.#topology = topology
        return 'gossip'
      },
      unregister: () => {},
      getTopologies: () => [],
    }
    return {
      peerId,
      peerStore,
      logger,
      privateKey: signingFast(identity.privateKey),
      registrar: registrar as GossipSubComponents['registrar'], // gossipsub uses nothing else
      // Only needed for direct peers and peer exchange, which are off.
      connectionManager: {} as GossipSubComponents['connectionManager'],
    }
  }
}

function isFull(stream: Stream): boolean {
  return stream.writableNeedsDrain && stream.status === 'open'
}

/** Replaces libp2p's `onDrain`, which only waits the first time that a stream is full. Calls `done` once. */
function onDrained(stream: Stream, done: () => void): void {
  let isDone = false
  // Deferred, because libp2p first sends from its buffer, which may fill the stream again.
  const check = (): void =>
    queueMicrotask(() => {
      if (isDone || isFull(stream)) return
      isDone = true
      for (const event of ['drain', 'close'] as const) stream.removeEventListener(event, check)
      done()
    })
  for (const event of ['drain', 'close'] as const) stream.addEventListener(event, check)
}

async function closed(stream: Stream): Promise<void> {
  try {
    await stream.close({ signal: AbortSignal.timeout(OPEN_TIMEOUT_MS) })
  } catch (error) {
    stream.abort(toError(error))
  }
}

/**
 * Returns a signing key that is parsed only once. libp2p parses the key for every signature, which takes almost as long
 * as signing. Remove this once `Ed25519PrivateKey` of `@libp2p/crypto` caches the parsed key.
 */
function signingFast(key: PrivateKey): PrivateKey {
  const [d, x] = [key.raw.subarray(0, 32), key.raw.subarray(32)].map((half) =>
    Buffer.from(half).toString('base64url'),
  )
  const parsed = createPrivateKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', d, x } as JsonWebKey })
  return Object.create(key, { sign: { value: (message: Uint8Array) => sign(null, message, parsed) } })
}

type MessageCache = GossipsubOpts['messageCache']

/** A no-op message cache, because members never request earlier messages. */
const NO_CACHE: Omit<MessageCache, 'msgs' | 'history' | 'msgIdToStrFn'> = {
  size: 0,
  notValidatedCount: 0,
  put: () => true,
  get: () => undefined,
  getWithIWantCount: () => null,
  getGossipIDs: () => new Map(),
  observeDuplicate: () => {},
  validate: () => null,
  remove: () => null,
  shift: () => {},
}

const SETTINGS: Partial<GossipsubOpts> = {
  floodPublish: true,
  // Disables forwarding: gossipsub forwards a message only after we report it as valid, which we never do.
  asyncValidation: true,
  // No mesh.
  D: 0,
  Dlo: 0,
  Dhi: 0,
  Dscore: 0,
  Dout: 0,
  Dlazy: 0,
  gossipFactor: 0,
  messageCache: NO_CACHE as MessageCache, // gossipsub only calls its methods
  idontwantMinDataSize: Number.POSITIVE_INFINITY,
  fallbackToFloodsub: false,
  doPX: false,
  tagMeshPeers: false,
  // Encodes a message once for all members.
  batchPublish: true,
  allowPublishToZeroTopicPeers: true,
  ignoreDuplicatePublishError: true,
  // Handles messages sequentially, to preserve their order.
  awaitRpcHandler: true,
  awaitRpcMessageHandler: true,
  // A short deduplication window suffices, because only a faulty member would send a message twice.
  seenTTL: 5_000,
  // Members are not scored. The defaults would penalise more than 10 members with one address.
  scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0 },
  maxOutboundBufferSize: 4 * 1024 * 1024,
  maxInboundDataLength: 4 * 1024 * 1024,
  maxTopicBytesPerPeer: TOPIC_BYTES_MAX,
  decodeRpcLimits: {
    maxSubscriptions: PUBSUB_LIMITS.topicsMax,
    maxMessages: 16,
    maxIhaveMessageIDs: 0,
    maxIwantMessageIDs: 0,
    maxIdontwantMessageIDs: 0,
    maxControlMessages: 16,
    maxPeerInfos: 0,
  },
}
