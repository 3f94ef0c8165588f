/**
 * I/O workers that share the client ports with the main thread. The kernel spreads new connections over all listeners.
 * A worker handles the sockets, handshakes, encryption and multiplexing of its connections, and libp2p treats their
 * streams like any other. The port for members stays on the main thread.
 */
import { privateKeyToProtobuf } from '@libp2p/crypto/keys'
import {
  type CreateListenerOptions,
  type Listener,
  type ListenerEvents,
  type Transport,
  TypedEventEmitter,
  type Upgrader,
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { CallServer, type Logger, toError } from '../../../base/index.ts'
import {
  type IoWorkerPlan,
  type OpenIoWorker,
  Outbox,
  Relay,
  Replacements,
  sharePort,
  threadsForConnections,
  type WorkerLink,
} from '../../../base/system/index.ts'
import type { PeerIdentity } from '../../../p2p/index.ts'
import {
  type NewStream,
  type PeerMainMessage,
  type PeerWorkerData,
  type PeerWorkerMessage,
  relayIds,
  type SecuredPeer,
} from './messages.ts'
import { RelayedConnection } from './relayed-connection.ts'

interface SharedListenerInit {
  /** Creates libp2p's listener. The TCP listener passes unknown options on to `net.Server.listen`. */
  readonly create: (options: Partial<CreateListenerOptions> & { readonly reusePort: boolean }) => Listener
  readonly mayShare: (address: Multiaddr) => boolean
  /** Called with an address that workers can listen on too, including the bound port. */
  readonly onShared: (address: string) => void
}

/**
 * A listener whose port workers can share. The underlying listener is created in `listen`, once libp2p supplies the
 * address.
 */
class SharedListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #init: SharedListenerInit
  #listener: Listener | undefined

  constructor(init: SharedListenerInit) {
    super()
    this.#init = init
  }

  async listen(address: Multiaddr): Promise<void> {
    const shared = this.#init.mayShare(address) ? await share(address) : undefined
    const listener = this.#init.create({ reusePort: shared !== undefined })
    this.#listener = listener
    listener.addEventListener('listening', () => this.safeDispatchEvent('listening'))
    listener.addEventListener('error', ({ detail }) => this.safeDispatchEvent('error', { detail }))
    listener.addEventListener('close', () => this.safeDispatchEvent('close'))
    await listener.listen(shared === undefined ? address : multiaddr(shared))
    if (shared !== undefined) this.#init.onShared(shared)
  }

  getAddrs(): Multiaddr[] {
    return this.#listener?.getAddrs() ?? []
  }

  updateAnnounceAddrs(addresses: Multiaddr[]): void {
    this.#listener?.updateAnnounceAddrs(addresses)
  }

  async close(): Promise<void> {
    await this.#listener?.close()
  }
}

/**
 * Returns the address on which workers can listen too, or undefined if it cannot be shared. Rejects if it is already in
 * use.
 */
async function share(address: Multiaddr): Promise<string | undefined> {
  const [, family, host = '', given, web = ''] =
    /^\/(ip[46])\/([^/]+)\/tcp\/(\d+)(\/ws)?$/.exec(address.toString()) ?? []
  if (family === undefined) return undefined
  const port = await sharePort({ host, port: Number(given), ipv6Only: family === 'ip6' })
  return port === undefined ? undefined : `/${family}/${host}/tcp/${port}${web}`
}

/** How long threads may take to close their sockets. */
const STOP_MS = 2_000

interface PeerThreadsComponents {
  readonly identity: PeerIdentity
  readonly logger: Logger
}

interface PeerThreadsInit extends IoWorkerPlan {
  readonly open: OpenIoWorker
  /** The methods that workers can call on the main thread; see `CallServer`. @default nothing */
  readonly callable?: object
}

interface Worker {
  readonly link: WorkerLink
  readonly outbox: Outbox<PeerMainMessage>
  readonly relay: Relay
  readonly nextId: () => number
  readonly connections: Map<number, RelayedConnection>
  readonly calls: CallServer
  readonly sinceMs: number
  readonly ended: PromiseWithResolvers<void>
}

/** The I/O workers of a libp2p host. Not restartable: create a new instance each time the host starts. */
export class PeerThreads {
  readonly #components: PeerThreadsComponents
  readonly #init: PeerThreadsInit & Pick<PeerWorkerData, 'trustedOrigins'>
  readonly #addresses: string[] = []
  readonly #workers = new Map<number, Worker>()
  readonly #replacements = new Replacements()
  readonly #accepting = new AbortController()
  #upgrader: Upgrader | undefined
  /** The number of workers started, including exited ones that are about to be replaced. */
  #count = 0

  constructor(
    components: PeerThreadsComponents,
    init: PeerThreadsInit & Pick<PeerWorkerData, 'trustedOrigins'>,
  ) {
    this.#components = components
    this.#init = init
  }

  /**
   * Patches a libp2p transport so that workers can share its ports. The address `own` stays exclusive to the main
   * thread.
   */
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

  /** Starts enough workers for this many client connections. Call it once the host listens, and for each new connection. */
  provideFor(connections: number): void {
    if (this.#addresses.length === 0 || this.#accepting.signal.aborted) return
    const count = threadsForConnections(this.#init, connections)
    if (count <= this.#count) return
    this.#components.logger.info({ threads: count }, 'starting I/O workers for client connections')
    while (this.#count < count) this.#add(++this.#count)
  }

  /** Resets new connections from now on. Existing ones stay open. */
  refuse(): void {
    this.#accepting.abort()
    this.#replacements.cancel()
  }

  /** Resolves when the threads have closed their ports and connections. */
  async stop(): Promise<void> {
    this.refuse()
    const workers = [...this.#workers.values()]
    for (const { outbox, relay } of workers) {
      relay.flush()
      outbox.send({ kind: 'stop' })
    }
    const late = setTimeout(() => {
      for (const { link } of this.#workers.values()) link.terminate()
    }, STOP_MS)
    await Promise.all(workers.map(({ ended }) => ended.promise))
    clearTimeout(late)
  }

  #add(thread: number): void {
    const data: PeerWorkerData = {
      part: 'peers',
      thread,
      addresses: this.#addresses,
      trustedOrigins: this.#init.trustedOrigins,
      privateKey: privateKeyToProtobuf(this.#components.identity.privateKey),
      threads: this.#init.count,
    }
    const link = this.#init.open(data, {
      onMessage: (messages) => {
        for (const message of messages as readonly PeerWorkerMessage[]) this.#receive(worker, message) // sent by serve-peers.ts
      },
      onEnded: (failure) => this.#ended(thread, worker, failure),
    })
    const outbox = new Outbox<PeerMainMessage>((messages, transfer) => link.post(messages, transfer))
    const worker: Worker = {
      link,
      outbox,
      nextId: relayIds('main'),
      connections: new Map(),
      sinceMs: performance.now(),
      relay: new Relay((packet) => outbox.send({ kind: 'relay', packet }, packet.buffer)),
      calls: new CallServer(this.#init.callable ?? {}, (answer) => outbox.add({ kind: 'answer', answer })),
      ended: Promise.withResolvers<void>(),
    }
    this.#workers.set(thread, worker)
  }

  #receive(worker: Worker, message: PeerWorkerMessage): void {
    const { logger } = this.#components
    if (message.kind === 'relay') worker.relay.receive(message.packet)
    else if (message.kind === 'secured') void this.#accept(worker, message)
    else if (message.kind === 'stream') acceptStream(worker, message)
    else if (message.kind === 'stopped') worker.link.close()
    else if (message.kind === 'failed') logger.error(message.fields, message.message)
    else if (message.kind === 'cannot-listen')
      logger.warn(
        { error: message.error },
        'an I/O worker cannot listen on a client port; the main thread keeps serving it',
      )
    else worker.calls.receive(message)
  }

  async #accept({ relay, outbox, nextId, connections }: Worker, secured: SecuredPeer): Promise<void> {
    const openStream = (): number => {
      const id = nextId()
      outbox.add({ kind: 'stream', id, connection: secured.id })
      return id
    }
    const connection = new RelayedConnection({ relay, openStream }, secured)
    connections.set(secured.id, connection)
    connection.addEventListener('close', () => connections.delete(secured.id))
    const upgrader = this.#upgrader as Upgrader // set when the first listener was created
    const { signal } = this.#accepting
    try {
      signal.throwIfAborted()
      const { muxerFactory } = connection
      const remotePeer = peerIdFromString(secured.peerId)
      await upgrader.upgradeInbound(connection, { signal, skipEncryption: true, remotePeer, muxerFactory })
    } catch (error) {
      connection.abort(toError(error))
    }
  }

  #ended(thread: number, { relay, calls, sinceMs, ended }: Worker, failure: Error | undefined): void {
    this.#workers.delete(thread)
    relay.close()
    calls.close()
    ended.resolve()
    if (this.#accepting.signal.aborted) return
    const replacedInMs = this.#replacements.schedule(sinceMs, () => this.#add(thread))
    const fields = { error: failure?.message ?? 'terminated', replacedInMs }
    this.#components.logger.error(
      fields,
      'an I/O worker exited and its client connections were lost; restarting it',
    )
  }
}

/**
 * Accepts a peer's new stream. Does nothing if the connection is already closed, because the worker then closes its
 * streams too.
 */
function acceptStream({ connections }: Worker, { id, connection }: NewStream): void {
  connections.get(connection)?.acceptStream(id)
}
