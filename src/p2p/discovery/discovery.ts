/**
 * Peer discovery. Members dial each other at the addresses in the Raft log. If two members both change address, neither
 * can reach the other that way. So nodes exchange the addresses they know, persist them across restarts, and dial
 * members at their new addresses. All protocols can then use the resulting connection, and the member that moved
 * reports its new address to the cluster.
 *
 * Being in the address book grants no rights: nodes verify each other's keys when they connect, and only the log
 * determines membership.
 */
import type { Connection } from '@libp2p/interface'
import {
  Backoff,
  DebrosError,
  errorMessage,
  type Logger,
  parseHostPort,
  timerMs,
  Waker,
} from '../../base/index.ts'
import { decodeFrame, PeerExchange, PeerNews } from '../../wire/index.ts'
import { DISCOVERY_LIMITS } from '../defaults.ts'
import type { PeerHost } from '../host.ts'
import { proofOf, proofsEqual } from '../joining/join-proof.ts'
import type { MemberTable } from '../members.ts'
import type { PeerAddress, Rpc } from '../types.ts'
import type { PeerBook } from './peer-book.ts'

const METHOD = 'discovery/exchange'
const PROOF_LABEL = 'debros/discovery/1'

type Role = 'asks' | 'answers'

/** How many connected nodes are asked for addresses in one discovery round. */
const ASKED_PER_ROUND = 3
const SETTLE_MS = 50
const MISSING = 'missing members'

interface DiscoveryComponents {
  readonly host: PeerHost
  readonly rpc: Rpc
  readonly members: Pick<MemberTable, 'has' | 'list' | 'watch'>
  readonly book: PeerBook
  readonly logger: Logger
}

export interface DiscoveryInit {
  /** `host:port` at which other nodes reach this one. */
  readonly address: string
  readonly clusterId: string
  readonly secret: () => string
  /** Nodes to stay connected with, whether they are members or not. */
  readonly bootstrapPeers: readonly PeerAddress[]
  /** Returns seed addresses (`host:port`): additional nodes to ask for the addresses of missing members. */
  readonly seeds: () => Promise<readonly string[]>
  /** Pause between two rounds while no node is missing. */
  readonly intervalMs: number
}

export class Discovery {
  readonly #components: DiscoveryComponents
  readonly #exchange: Exchange
  /** The attempts that have failed, and when each is retried. */
  readonly #retries = new Map<string, { readonly backoff: Backoff; readonly dueMs: number }>()
  /** The peer id found at each seed address. */
  readonly #peerIdsBySeed = new Map<string, string>()
  /** Nodes to stay connected with, besides members. */
  readonly #pinnedPeers: Map<string, string>
  /** The number of unfinished calls of `connect`, and the connections that they have used. */
  #connecting = 0
  readonly #tried = new Set<Connection>()
  readonly #stopping = new AbortController()
  #init: DiscoveryInit
  readonly #waker = new Waker()
  #undo: readonly (() => void)[] = []
  #running: Promise<void> = Promise.resolve()

  constructor(components: DiscoveryComponents, init: DiscoveryInit) {
    this.#components = components
    this.#init = init
    const { peerId } = components.host
    this.#exchange = new Exchange(components, init)
    this.#pinnedPeers = new Map(
      init.bootstrapPeers.flatMap((peer) => (peer.peerId === peerId ? [] : [[peer.peerId, peer.address]])),
    )
  }

  async start(): Promise<void> {
    const { host, members, book } = this.#components
    await book.load()
    this.#undo = [
      members.watch(() => this.#waker.wake()),
      host.onConnectionEvent(({ type, peerId }) => {
        if (type === 'close' && (members.has(peerId) || this.#pinnedPeers.has(peerId))) this.#waker.wake()
      }),
    ]
    this.#running = this.#run()
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new Error('discovery is stopping'))
    for (const undo of this.#undo) undo()
    this.#waker.wake()
    await this.#running
    await this.#components.book.save()
  }

  /** Returns the most recently seen `host:port` of each member. */
  addresses(): readonly string[] {
    const { members, book } = this.#components
    return book.newest().flatMap(({ peerId, address }) => (members.has(peerId) ? [address] : []))
  }

  /** Changes the interval between discovery rounds. */
  set intervalMs(intervalMs: number) {
    this.#init = { ...this.#init, intervalMs }
    this.#waker.wake()
  }

  /**
   * Connects to the node at this address, and stays connected until `disconnect` or a restart. Returns its peer id.
   * Errors: `PEER_UNREACHABLE`, `PEER_IS_SELF`, `PEER_NOT_IN_CLUSTER`.
   */
  async connect({ address, peerId }: Partial<PeerAddress> & { address: string }, signal: AbortSignal) {
    const { host } = this.#components
    this.#connecting++
    try {
      const connection =
        peerId === undefined
          ? await host.connectAddress(address, { signal })
          : await host.connect({ peerId, address }, { signal })
      const found = connection.remotePeer.toString()
      this.#tried.add(connection)
      await this.#exchange.ask({ peerId: found, address }, signal)
      this.#pinnedPeers.set(found, address)
      return found
    } finally {
      // Overlapping calls share a connection, so closing it earlier would fail the others with a misleading error.
      if (--this.#connecting === 0) this.#closeRejected()
    }
  }

  #closeRejected(): void {
    for (const connection of this.#tried) {
      const peerId = connection.remotePeer.toString()
      if (!this.#components.members.has(peerId) && !this.#pinnedPeers.has(peerId))
        connection.abort(new Error('the node is not known to be in this cluster'))
    }
    this.#tried.clear()
  }

  /** Stops reconnecting to the node. */
  leave(peerId: string): void {
    this.#pinnedPeers.delete(peerId)
    this.#components.book.forget(peerId)
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      const woken = this.#waker.next()
      try {
        await this.#round(signal)
        await this.#components.book.save()
      } catch (error) {
        this.#components.logger.warn(
          { error: errorMessage(error) },
          'peer discovery failed; retrying in the next round',
        )
      }
      if (signal.aborted) return
      const timer = setTimeout(() => this.#waker.wake(), timerMs(this.#pauseMs()))
      await woken
      clearTimeout(timer)
      // Debounce, because several connections often end together.
      await new Promise((resolve) => setTimeout(resolve, SETTLE_MS))
    }
  }

  #pauseMs(): number {
    const intervalMs = this.#init.intervalMs * (0.8 + 0.4 * Math.random())
    const retryMs = Math.min(...[...this.#retries.values()].map(({ dueMs }) => dueMs)) - performance.now()
    return Math.min(intervalMs, retryMs)
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { host } = this.#components
    const members = this.#components.members.list().filter(({ peerId }) => peerId !== host.peerId)
    const isMissing = ({ peerId }: PeerAddress): boolean => host.connection(peerId) === undefined
    const kept = [...this.#pinnedPeers].map(([peerId, address]) => ({ peerId, address }))
    const present = shuffled(new Map([...members, ...kept].map((peer) => [peer.peerId, peer])).values())
      .filter((peer) => !isMissing(peer))
      .slice(0, ASKED_PER_ROUND)
    await Promise.all(present.map((peer) => this.#ask(peer, signal)))

    const missing = members.filter(isMissing)
    const seeds = missing.length > 0 ? await this.#seeds() : []
    const attempts = new Map<string, () => Promise<void>>()
    for (const address of seeds) attempts.set(address, () => this.#trySeed(address, signal))
    for (const { peerId, address } of kept.filter(isMissing)) {
      attempts.set(`${peerId} ${address}`, () => this.#tryPeer({ peerId, address }, signal))
    }
    for (const { peerId, address: configured } of missing) {
      for (const address of this.#components.book.addressesOf(peerId)) {
        // Skip the address in the Raft configuration, which Raft dials itself.
        if (address === configured) continue
        attempts.set(`${peerId} ${address}`, () => this.#tryPeer({ peerId, address }, signal))
      }
    }
    for (const what of this.#retries.keys())
      if (what !== MISSING && !attempts.has(what)) this.#retries.delete(what)
    await this.#try(attempts)
    // While members are unreachable, schedule another round with backoff, in case other nodes know their new addresses.
    if (missing.length > 0) this.#retryLater(MISSING)
    else this.#retries.delete(MISSING)
  }

  async #try(attempts: ReadonlyMap<string, () => Promise<void>>): Promise<void> {
    const due = [...attempts].filter(([what]) => (this.#retries.get(what)?.dueMs ?? 0) <= performance.now())
    await Promise.all(
      due.slice(0, DISCOVERY_LIMITS.dialsMax).map(async ([what, attempt]) => {
        try {
          await attempt()
          this.#retries.delete(what)
        } catch (error) {
          this.#retryLater(what)
          this.#components.logger.debug(
            { peer: what, error: errorMessage(error) },
            'could not reach a peer during discovery',
          )
        }
      }),
    )
  }

  #retryLater(what: string): void {
    const { retryDelayMs: delayMs, retryDelayMaxMs: delayMaxMs } = DISCOVERY_LIMITS
    const backoff = this.#retries.get(what)?.backoff ?? new Backoff({ delayMs, delayMaxMs })
    this.#retries.set(what, { backoff, dueMs: performance.now() + backoff.next() })
  }

  async #seeds(): Promise<string[]> {
    const addresses = (await this.#init.seeds()).filter((address) => address !== this.#init.address)
    return addresses.filter((address) => {
      const peerId = this.#peerIdsBySeed.get(address)
      return peerId === undefined || this.#components.host.connection(peerId) === undefined
    })
  }

  async #trySeed(address: string, signal: AbortSignal): Promise<void> {
    const { host } = this.#components
    const connection = await host.connectAddress(address, { signal: withDialTimeout(signal) })
    const peerId = connection.remotePeer.toString()
    this.#peerIdsBySeed.set(address, peerId)
    const isSecond = host.libp2p.getConnections(connection.remotePeer).length > 1
    // Close a duplicate connection only if it is unused. Callers pick the newest connection, so a caller may already
    // have opened a stream on this one.
    if (isSecond && connection.streams.length === 0)
      connection.abort(new Error('there is another connection'))
    await this.#exchange.ask({ peerId, address }, signal)
    this.#waker.wake()
  }

  async #tryPeer(peer: PeerAddress, signal: AbortSignal): Promise<void> {
    await this.#components.host.connect(peer, { signal: withDialTimeout(signal) })
    await this.#exchange.ask(peer, signal)
    this.#components.logger.info({ ...peer }, 'discovered a peer and connected to it')
    this.#waker.wake()
  }

  async #ask(peer: PeerAddress, signal: AbortSignal): Promise<void> {
    try {
      await this.#exchange.ask(peer, signal)
    } catch (error) {
      this.#components.logger.debug(
        { ...peer, error: errorMessage(error) },
        'address exchange with a peer failed',
      )
    }
  }
}

function withDialTimeout(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(DISCOVERY_LIMITS.dialTimeoutMs)])
}

function shuffled<T>(items: Iterable<T>): T[] {
  return [...items]
    .map((item) => ({ item, order: Math.random() }))
    .sort((a, b) => a.order - b.order)
    .map(({ item }) => item)
}

/**
 * Lets two nodes exchange the addresses of the nodes they know.
 *
 * Each message proves knowledge of the cluster secret, so unauthenticated peers can neither learn the nodes' addresses
 * nor supply false ones. No challenge is needed to prevent replay: a proof is bound to the authenticated peer ids of
 * both ends, so it is invalid when any other peer presents it.
 *
 * The secret should be long and random. As with joining, a node that is tricked into contacting an impostor sends it a
 * proof, against which the impostor can test guesses offline.
 */
class Exchange {
  readonly #components: DiscoveryComponents
  readonly #init: DiscoveryInit

  constructor(components: DiscoveryComponents, init: DiscoveryInit) {
    this.#components = components
    this.#init = init
    components.rpc.handle(METHOD, 'anyone', async (request, { peerId }) => {
      this.#receive('asks', peerId, request)
      return this.#encode('answers', peerId)
    })
  }

  /** Exchanges addresses with a connected node. Errors: `PEER_NOT_IN_CLUSTER`, or as for `Rpc.call`. */
  async ask(peer: PeerAddress, signal: AbortSignal): Promise<void> {
    const { peerId } = peer
    const options = { timeoutMs: DISCOVERY_LIMITS.dialTimeoutMs, signal }
    const request = this.#encode('asks', peerId)
    const answer = await this.#components.rpc.call(peer, METHOD, request, options)
    this.#receive('answers', peerId, answer)
  }

  #encode(role: Role, to: string): Uint8Array {
    const { address, clusterId, secret } = this.#init
    const by = this.#components.host.peerId
    const peers = role === 'asks' ? [] : this.#known(to)
    const news = PeerNews.encode({ clusterId, address, peers })
    return PeerExchange.encode({ news, proof: proofOf(secret(), [`${PROOF_LABEL}/${role}`, by, to, news]) })
  }

  /** The known peers to send to `to`, limited to the most recently seen. */
  #known(to: string): PeerNews['peers'] {
    const nowMs = Date.now()
    return this.#components.book
      .newest()
      .filter(({ peerId }) => peerId !== to)
      .slice(-DISCOVERY_LIMITS.toldMax)
      .map(({ peerId, address, seenMs }) => {
        const secondsAgo = Math.min(Math.max(0, Math.round((nowMs - seenMs) / 1_000)), 2 ** 32 - 1)
        return { peerId, address, secondsAgo }
      })
  }

  #receive(role: Role, by: string, bytes: Uint8Array): void {
    const { host, members, book } = this.#components
    const { clusterId, secret } = this.#init
    const to = host.peerId
    const { news, proof } = decodeFrame('exchange of peers', () => PeerExchange.decode(bytes))
    if (
      !members.has(by) &&
      !proofsEqual(proof, proofOf(secret(), [`${PROOF_LABEL}/${role}`, by, to, news]))
    ) {
      throw notInCluster(`the node ${by} does not know the secret of this cluster`)
    }
    const said = decodeFrame('news of peers', () => PeerNews.decode(news))
    if (said.clusterId !== clusterId) throw notInCluster(`the node ${by} is in another cluster`)
    const nowMs = Date.now()
    const told = said.peers.slice(0, DISCOVERY_LIMITS.toldMax).map(({ secondsAgo, ...place }) => {
      return { ...place, seenMs: nowMs - secondsAgo * 1_000 }
    })
    for (const place of [...told, { peerId: by, address: said.address, seenMs: nowMs }]) {
      if (place.peerId !== to && parseHostPort(place.address) !== undefined) book.note(place)
    }
  }
}

function notInCluster(message: string): DebrosError {
  return new DebrosError('PEER_NOT_IN_CLUSTER', message)
}
