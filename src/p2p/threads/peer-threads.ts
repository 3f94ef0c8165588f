/**
 * Front threads that share the ports for clients with the main thread. The system spreads new connections over all that
 * listen. A thread has the sockets, handshakes and encryption of its connections, and libp2p treats them like any other
 * from there on. The port for members stays with the main thread.
 */
import { privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { Transport, Upgrader } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Logger, toError } from '../../base/index.ts'
import {
  type FrontLink,
  type FrontPlan,
  type OpenFront,
  Relay,
  Replacements,
  threadsForConnections,
} from '../../threads/index.ts'
import type { PeerIdentity } from '../identity.ts'
import type { PeerFrontData, PeerFrontMessage, PeerMainMessage, SecuredPeer } from './messages.ts'
import { RelayedConnection } from './relayed-connection.ts'
import { SharedListener } from './shared-listener.ts'

/** How long threads may take to close their sockets. */
const STOP_MS = 2_000

export interface PeerThreadsComponents {
  readonly identity: PeerIdentity
  readonly logger: Logger
}

export interface PeerThreadsInit extends FrontPlan {
  readonly open: OpenFront
}

interface Front {
  readonly link: FrontLink
  readonly relay: Relay
  readonly sinceMs: number
  readonly ended: PromiseWithResolvers<void>
}

/** For one start of a host. */
export class PeerThreads {
  readonly #components: PeerThreadsComponents
  readonly #init: PeerThreadsInit
  readonly #addresses: string[] = []
  readonly #fronts = new Map<number, Front>()
  readonly #replacements = new Replacements()
  readonly #accepting = new AbortController()
  readonly #handshakes: Int32Array
  #upgrader: Upgrader | undefined
  /** Threads that were started, or are about to be replaced. */
  #count = 0

  constructor(components: PeerThreadsComponents, init: PeerThreadsInit) {
    this.#components = components
    this.#init = init
    this.#handshakes = new Int32Array(new SharedArrayBuffer(init.count * Int32Array.BYTES_PER_ELEMENT))
  }

  /** Makes libp2p's TCP transport listen so that threads can share its ports, except the one at `own`. */
  share(transport: Transport, own: Multiaddr): Transport {
    const create = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      this.#upgrader = options.upgrader
      return new SharedListener({
        create: (added) => create({ ...options, ...added }),
        mayShare: (address) => !address.equals(own),
        onShared: (address) => this.#addresses.push(address),
      })
    }
    return transport
  }

  /** Starts as many threads as this many connections of clients need. Call it once the host listens, and for each new one. */
  provideFor(connections: number): void {
    if (this.#addresses.length === 0 || this.#accepting.signal.aborted) return
    const count = threadsForConnections(this.#init, connections)
    if (count <= this.#count) return
    this.#components.logger.info({ threads: count }, 'further threads accept connections of clients')
    while (this.#count < count) this.#add(++this.#count)
  }

  /** Resets new connections from now on. Open ones go on. */
  refuse(): void {
    this.#accepting.abort()
    this.#replacements.cancel()
  }

  /** Resolves when the threads have closed their ports and connections. */
  async stop(): Promise<void> {
    this.refuse()
    const fronts = [...this.#fronts.values()]
    for (const { link, relay } of fronts) {
      relay.flush()
      link.post({ kind: 'stop' } satisfies PeerMainMessage)
    }
    const late = setTimeout(() => {
      for (const { link } of this.#fronts.values()) link.terminate()
    }, STOP_MS)
    await Promise.all(fronts.map(({ ended }) => ended.promise))
    clearTimeout(late)
  }

  #add(thread: number): void {
    const data: PeerFrontData = {
      ...{ part: 'peers', thread, addresses: this.#addresses },
      privateKey: privateKeyToProtobuf(this.#components.identity.privateKey),
      handshakes: this.#handshakes,
    }
    const link = this.#init.open(data, {
      onMessage: (message) => this.#receive(front, message as PeerFrontMessage), // of serve-peers.ts
      onEnded: (failure) => this.#ended(thread, front, failure),
    })
    const relay = new Relay((packet) => link.post(packet, [packet.buffer]))
    const front: Front = { link, relay, sinceMs: performance.now(), ended: Promise.withResolvers<void>() }
    this.#fronts.set(thread, front)
  }

  #receive({ link, relay }: Front, message: PeerFrontMessage): void {
    if (message instanceof Uint8Array) relay.receive(message)
    else if (message.kind === 'secured') void this.#accept(relay, message)
    else if (message.kind === 'stopped') link.close()
    else this.#components.logger.warn({ error: message.error }, 'a thread cannot listen for clients')
  }

  async #accept(relay: Relay, secured: SecuredPeer): Promise<void> {
    const connection = new RelayedConnection(relay, secured)
    const upgrader = this.#upgrader as Upgrader // there are listeners
    const { signal } = this.#accepting
    try {
      signal.throwIfAborted()
      await upgrader.upgradeInbound(connection, {
        ...{ signal, skipEncryption: true, remotePeer: peerIdFromString(secured.peerId) },
        muxerFactory: upgrader.getStreamMuxers().get(secured.muxer ?? ''),
      })
    } catch (error) {
      connection.abort(toError(error))
    }
  }

  #ended(thread: number, { relay, sinceMs, ended }: Front, failure: Error | undefined): void {
    this.#fronts.delete(thread)
    Atomics.store(this.#handshakes, thread - 1, 0)
    relay.close()
    ended.resolve()
    if (this.#accepting.signal.aborted) return
    const replacedInMs = this.#replacements.schedule(sinceMs, () => this.#add(thread))
    const fields = { error: failure?.message ?? 'it was ended', replacedInMs }
    this.#components.logger.error(fields, 'a thread for clients ended, with its connections')
  }
}
