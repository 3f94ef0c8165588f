import { identify } from '@libp2p/identify'
import type {
  Connection,
  Libp2p,
  ServiceMap,
  Stream,
  StreamCloseEvent,
  StreamHandler,
  Transport,
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { ping } from '@libp2p/ping'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pOptions, type ServiceFactoryMap } from 'libp2p'
import {
  DebrosError,
  errorMessage,
  formatHostPort,
  type Logger,
  PacedWarning,
  toError,
} from '../base/index.ts'
import type { SocksProxy } from '../base/proxy/index.ts'
import { encryption } from '../wire/noise/index.ts'
import { addressInvalid, hostPortOf, multiaddrOf, parseMultiaddr } from './address.ts'
import {
  CERTIFICATE_PROTOCOL,
  CERTIFICATE_STREAM_LIMITS,
  type CertificateGuard,
} from './certificates/certificate-guard.ts'
import { HOST_DEFAULTS, TCP_OPTIONS } from './defaults.ts'
import { openFilesMax, pacingHandshakes } from './handshakes.ts'
import type { PeerIdentity } from './identity.ts'
import { muxer, watchBulkData } from './muxer.ts'
import { evictDepartedPeers, withCopiedRecords } from './peer-records.ts'
import { ListenRecorder, tcpTransport } from './tcp.ts'

import type { PeerAddress } from './types.ts'
import { isWebAddress, pageTransport } from './web-pages.ts'

/**
 * Fault injection for tests: returning false cuts the link. Called for every dial, accepted connection and frame, so
 * that in-process clusters can be partitioned (even in one direction only) and healed.
 */
export type LinkFilter = (peerId: string, direction: 'inbound' | 'outbound') => boolean

interface PeerHostComponents {
  readonly identity: PeerIdentity
  readonly logger: Logger
  readonly linkFilter?: LinkFilter
  /** Rejects peers without a trusted certificate. @default peers are authenticated by their keys alone */
  readonly guard?: CertificateGuard
  /** Connect through this proxy. @default direct connections */
  readonly proxy?: SocksProxy
}

export interface PeerHostInit<Services extends ServiceMap = ServiceMap> {
  /** Multiaddrs to listen on for peers and clients; may be empty. An address that ends with `/ws` accepts browsers. */
  readonly listenAddresses: readonly string[]
  /** Browser origins that are trusted like local applications. See {@link pageTransport}. @default none */
  readonly trustedOrigins?: readonly string[]
  /** `host:port` to listen on for other nodes. Port 0 takes a free one. */
  readonly nodeAddress: string
  /** Limit on inbound connections from non-members. @default HOST_DEFAULTS.strangersMax */
  readonly strangersMax?: number
  /**
   * Called each time the host starts, to create the I/O workers that serve `listenAddresses`. Linux only.
   * @default none
   */
  readonly threads?: (() => HostThreads) | undefined
  /**
   * Factories for additional libp2p services, such as gossipsub, called each time the host starts. The services start
   * and stop with the host, and appear in `libp2p.services`. The certificate guard does not protect their protocols.
   * @default none
   */
  readonly services?: ServiceFactories<Services>
}

/**
 * Replaces libp2p's `ServiceFactoryMap` in our published types. That type imports libp2p's internal classes, which
 * fail to compile in a user's project once npm pairs our pinned libp2p with a newer `@libp2p/interface-internal`.
 */
type ServiceFactories<Services> = { readonly [Name in keyof Services]: (components: never) => Services[Name] }

/** I/O workers that share the host's client ports, and hand it the connections that they accept. */
export interface HostThreads {
  /**
   * Wraps a transport so that the I/O workers can share its listening ports. The port of the address `own` is not
   * shared.
   */
  share(transport: Transport, own: Multiaddr): Transport
  /** Starts enough workers for this number of client connections. */
  provideFor(connections: number): void
  /** Refuses new connections from now on, by resetting them. */
  refuse(): void
  stop(): Promise<void>
}

/**
 * A connection has opened or closed.
 * - `direction`: who dialed;
 * - `by`: who ended the connection, this process or the other side (or the network in between);
 * - `remaining`: connections to the peer that are still open.
 */
export type ConnectionEvent =
  | { readonly type: 'open'; readonly peerId: string; readonly direction: 'inbound' | 'outbound' }
  | {
      readonly type: 'close'
      readonly peerId: string
      readonly by: 'us' | 'them'
      readonly remaining: number
    }

export interface ProtocolLimits {
  /** The most streams of this protocol per connection, in each direction. */
  readonly streamsMax: number
}

interface RunningHost<Services extends ServiceMap> {
  readonly libp2p: Libp2p<Services>
  readonly nodeAddress: string
  readonly threads: HostThreads | undefined
}

type Transports = NonNullable<Libp2pOptions['transports']>

/**
 * This process as a libp2p peer: tcp, noise, yamux, identify, ping. It owns the connections. The protocols decide who
 * may use them for what.
 */
export class PeerHost<Services extends ServiceMap = ServiceMap> implements AsyncDisposable {
  readonly peerId: string
  status: 'stopped' | 'starting' | 'started' | 'stopping' = 'stopped'
  /** Called while a protected peer (a cluster member) sends bulk data, see {@link watchBulkData}. */
  onBulkData: ((peerId: string, connection: Connection) => void) | undefined

  readonly #components: PeerHostComponents
  readonly #init: PeerHostInit<Services>
  readonly #handlers = new Map<string, { handler: StreamHandler; limits: ProtocolLimits }>()
  readonly #listeners = new Set<(event: ConnectionEvent) => void>()
  #protectedPeers = new Set<string>()
  /** All open connections. Tracked here, because libp2p takes quadratic time to build its own list. */
  readonly #open = new Set<Connection>()
  /** Inbound connections from non-members, that is, peers not passed to `setProtectedPeers`. */
  readonly #strangers = new Set<Connection>()
  readonly #preferred = new WeakSet<Connection>()
  readonly #dedicated = new Set<Connection>()
  #strangersMax = 0
  readonly #refusals: PacedWarning
  #running: RunningHost<Services> | undefined
  /** The start or stop in progress. */
  #transition: Promise<void> = Promise.resolve()

  constructor(components: PeerHostComponents, init: PeerHostInit<Services>) {
    this.#components = components
    this.#init = init
    this.limitStrangers(init.strangersMax ?? HOST_DEFAULTS.strangersMax)
    this.peerId = components.identity.peerId
    this.#refusals = new PacedWarning(
      components.logger,
      'rejecting new client connections: the connection limit is reached; raise node.max_connections',
    )
    const { guard } = components
    if (guard !== undefined) {
      const handler: StreamHandler = (stream, connection) => guard.accept(stream, connection)
      this.#handlers.set(CERTIFICATE_PROTOCOL, { handler, limits: CERTIFICATE_STREAM_LIMITS })
    }
  }

  /** The libp2p node, for protocols that need more than this class offers. Only while started. */
  get libp2p(): Libp2p<Services> {
    return this.#require().libp2p
  }

  /** `host:port` that the node-to-node listener is bound to. Only while started. */
  get nodeAddress(): string {
    return this.#require().nodeAddress
  }

  /** Every address this peer can be dialed at, with its peer id. Only while started. */
  multiaddrs(): string[] {
    return this.libp2p.getMultiaddrs().map(String)
  }

  /**
   * Starts listening. If this fails, nothing is left running. Errors: `P2P_ADDRESS_INVALID`, `P2P_ADDRESS_IN_USE`,
   * `P2P_LISTEN_FAILED`.
   */
  start(): Promise<void> {
    if (this.status === 'started') return Promise.resolve()
    if (this.status === 'starting') return this.#transition
    const stopped = this.#transition
    this.status = 'starting'
    this.#transition = stopped.catch(() => {}).then(() => this.#start())
    return this.#transition
  }

  /** Shuts down gracefully. Idempotent, and a stopped host can be started again. */
  stop(): Promise<void> {
    if (this.status === 'stopped') return Promise.resolve()
    if (this.status === 'stopping') return this.#transition
    const started = this.#transition
    this.status = 'stopping'
    this.#transition = started.catch(() => {}).then(() => this.#stop())
    return this.#transition
  }

  /** Stops as a killed process would: connections are reset. For tests. */
  async kill(): Promise<void> {
    if (this.status !== 'started') return await this.stop()
    this.status = 'stopping'
    for (const connection of [...this.#open]) connection.abort(new Error('killed'))
    this.#transition = this.#stop()
    await this.#transition
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  async #start(): Promise<void> {
    try {
      const nodeMultiaddr = multiaddrOf(this.#init.nodeAddress)
      const listen = [...this.#init.listenAddresses.map(tcpMultiaddr), nodeMultiaddr]
      const recorder = new ListenRecorder()
      const tcp = tcpTransport(TCP_OPTIONS, this.#components.proxy)
      const { trustedOrigins = [] } = this.#init
      const threads = this.#init.threads?.()
      const transports: Transports = [tcp]
      if (listen.some(isWebAddress)) transports.push(await pageTransport(trustedOrigins))
      const shared = (transport: Transport): Transport =>
        threads?.share(pacingHandshakes(transport), nodeMultiaddr) ?? pacingHandshakes(transport)
      const libp2p = await this.#createLibp2p(
        transports.map((create) => (components) => recorder.record(shared(create(components)))),
        listen,
      )
      for (const [protocol, { handler, limits }] of this.#handlers) {
        await libp2p.handle(protocol, handler, streamOptions(limits))
      }
      await recorder.start(libp2p)
      const port = recorder.boundPort(nodeMultiaddr)
      const { host } = hostPortOf(this.#init.nodeAddress)
      this.#running = { libp2p, nodeAddress: formatHostPort({ host, port: port ?? 0 }), threads }
      this.status = 'started'
      threads?.provideFor(0)
    } catch (error) {
      this.status = 'stopped'
      throw error
    }
  }

  async #stop(): Promise<void> {
    const running = this.#running
    this.#running = undefined
    running?.threads?.refuse()
    try {
      await running?.libp2p.stop()
    } finally {
      await running?.threads?.stop()
      this.status = 'stopped'
    }
  }

  async #createLibp2p(transports: Transports, listen: readonly Multiaddr[]): Promise<Libp2p<Services>> {
    const libp2p = await createLibp2p<Services>({
      start: false,
      privateKey: this.#components.identity.privateKey,
      addresses: { listen: [...new Set(listen.map(String))] },
      transports,
      connectionEncrypters: [encryption],
      streamMuxers: [muxer],
      connectionManager: {
        // Allowlist every address to bypass libp2p's connection limits, whose check builds a list of all connections.
        // The host and its handshake queues enforce limits instead.
        allow: ['/ip4/0.0.0.0/ipcidr/0', '/ip6/::/ipcidr/0'],
        maxConnections: Number.POSITIVE_INFINITY,
        maxParallelDials: HOST_DEFAULTS.parallelDialsMax,
        maxDialQueueLength: HOST_DEFAULTS.dialQueueMax,
        inboundUpgradeTimeout: HOST_DEFAULTS.handshakeTimeoutMs,
        dialTimeout: HOST_DEFAULTS.dialTimeoutMs,
        addressDialTimeout: HOST_DEFAULTS.dialTimeoutMs,
        inboundStreamProtocolNegotiationTimeout: HOST_DEFAULTS.negotiationTimeoutMs,
        outboundStreamProtocolNegotiationTimeout: HOST_DEFAULTS.negotiationTimeoutMs,
      },
      // Disable libp2p's monitor, which would close connections to members whose event loop is busy. Raft links have
      // their own pings.
      connectionMonitor: { enabled: false },
      connectionGater: {
        denyDialPeer: (peerId) => !this.allows(peerId.toString(), 'outbound'),
        denyOutboundEncryptedConnection: (peerId) => !this.allows(peerId.toString(), 'outbound'),
        denyInboundEncryptedConnection: (peerId) => !this.allows(peerId.toString(), 'inbound'),
      },
      // The cast hides OWN_SERVICES, which only the host uses.
      services: { ...this.#init.services, ...OWN_SERVICES } as ServiceFactoryMap<Services>,
    })
    libp2p.addEventListener('connection:open', (event) => this.#connectionOpened(event.detail))
    evictDepartedPeers(libp2p)
    return libp2p
  }

  /**
   * Registers a protocol, now or for the next start. Streams from browsers, and from peers that the certificate guard
   * rejects, go to `refuse` instead of `accept`.
   * @default `refuse` resets the stream
   */
  async handle(
    protocol: string,
    accept: StreamHandler,
    limits: ProtocolLimits,
    refuse: StreamHandler = reset,
  ): Promise<void> {
    const { guard } = this.#components
    const handler: StreamHandler = (stream, connection) => {
      const isKeptOut = isWebAddress(connection.remoteAddr) || guard?.admits(connection) === false
      return (isKeptOut ? refuse : accept)(stream, connection)
    }
    this.#handlers.set(protocol, { handler, limits })
    await this.#running?.libp2p.handle(protocol, handler, { ...streamOptions(limits), force: true })
  }

  async unhandle(protocol: string): Promise<void> {
    this.#handlers.delete(protocol)
    await this.#running?.libp2p.unhandle(protocol)
  }

  /**
   * Returns an open connection to the peer, if any. If there are several, picks the one passed to {@link prefer}, or
   * else the newest.
   */
  connection(peerId: string): Connection | undefined {
    if (this.#running === undefined) return undefined
    const connections = this.#connections(this.#running.libp2p, peerId)
    return connections.find((one) => this.#preferred.has(one)) ?? connections.at(-1)
  }

  /**
   * Makes new streams to the peer use this connection, whose health the caller monitors. By default they would use the
   * newest connection, which might later be reserved for a transfer (see {@link dedicate}). Returns a function that
   * ends the preference.
   */
  prefer(connection: Connection): () => void {
    this.#preferred.add(connection)
    return () => this.#preferred.delete(connection)
  }

  /**
   * Reserves a connection for one transfer, so that it is never handed to other callers. Closing it emits no connection
   * event, because Raft could mistake the event for a crash of the peer. It is closed automatically once the peer has
   * no regular connection left.
   */
  dedicate(connection: Connection): void {
    if (this.#open.has(connection)) this.#dedicated.add(connection)
    this.#endOrphans()
  }

  /**
   * Closes the dedicated connections of peers that have no regular connection left. Otherwise libp2p would reuse them
   * for the next dial.
   */
  #endOrphans(): void {
    for (const connection of this.#dedicated) {
      if (this.connection(connection.remotePeer.toString()) !== undefined) continue
      connection.abort(new Error('the other connections to the peer have ended'))
    }
  }

  /** Opens an additional connection, see {@link dedicate}. The caller ends it. Errors: `PEER_UNREACHABLE`. */
  async connectDedicated(peer: PeerAddress, options: { readonly signal: AbortSignal }): Promise<Connection> {
    const target = multiaddrOf(peer.address).encapsulate(`/p2p/${peer.peerId}`)
    const connection = await this.#dial(target, options.signal, { force: true })
    this.dedicate(connection)
    try {
      return await this.#verify(connection, peer.address, options.signal)
    } catch (error) {
      connection.abort(toError(error))
      throw error
    }
  }

  /** The open connection to the peer, or a new one. Errors: `PEER_UNREACHABLE` (not-applied, retryable). */
  async connect(peer: PeerAddress, options: { readonly signal: AbortSignal }): Promise<Connection> {
    const { peerId, address } = peer
    const dial = (): Promise<Connection> =>
      this.#dial(multiaddrOf(address).encapsulate(`/p2p/${peerId}`), options.signal)
    return await this.#verify(this.connection(peerId) ?? (await dial()), address, options.signal)
  }

  /**
   * Dials an address whose peer id is not known in advance; the handshake reveals it. Errors: `PEER_UNREACHABLE`,
   * `PEER_IS_SELF`.
   */
  async connectAddress(address: string, options: { readonly signal: AbortSignal }): Promise<Connection> {
    const connection = await this.#dial(multiaddrOf(address), options.signal)
    return await this.#verify(connection, address, options.signal)
  }

  async #verify(connection: Connection, address: string, signal: AbortSignal): Promise<Connection> {
    try {
      await this.#components.guard?.verify(connection, hostPortOf(address).host, signal)
      return connection
    } catch (error) {
      throw unreachable(address, error)
    }
  }

  async #dial(address: Multiaddr, signal: AbortSignal, { force = false } = {}): Promise<Connection> {
    try {
      return await this.#require().libp2p.dial(address, { signal, force })
    } catch (error) {
      if (isSelf(error)) {
        throw new DebrosError('PEER_IS_SELF', `${address} is this node itself`, { cause: error })
      }
      throw unreachable(String(address), error)
    }
  }

  /**
   * Sets the limit on inbound connections from non-members, capped at half of the file descriptor limit. Open
   * connections stay open.
   */
  limitStrangers(max: number): void {
    this.#strangersMax = Math.min(max, Math.floor(openFilesMax() / 2))
    if (this.#strangersMax === max) return
    const message =
      'the limit on open files allows fewer connections than node.max_connections; raise `ulimit -n`'
    this.#components.logger.warn({ connections: this.#strangersMax }, message)
  }

  get strangersMax(): number {
    return this.#strangersMax
  }

  get connectionCount(): number {
    return this.#open.size
  }

  /** Ends all connections to the peer. */
  disconnect(peerId: string): void {
    for (const connection of [...this.#open]) {
      if (connection.remotePeer.toString() === peerId) connection.abort(new Error('disconnected by hand'))
    }
  }

  /** Whether the tests' `linkFilter` lets frames pass. Always true without a filter. */
  allows(peerId: string, direction: 'inbound' | 'outbound'): boolean {
    return this.#components.linkFilter?.(peerId, direction) ?? true
  }

  /** Adds a listener for connections that open or close. Returns a function that removes it. */
  onConnectionEvent(listener: (event: ConnectionEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  #connectionOpened(connection: Connection): void {
    const peerId = connection.remotePeer.toString()
    if (connection.status !== 'open') return
    this.#open.add(connection)
    connection.addEventListener('close', () => {
      this.#open.delete(connection)
      this.#strangers.delete(connection)
    })
    const strangers = this.#isNonMember(connection) ? this.#strangers.add(connection).size : 0
    if (strangers > this.#strangersMax) {
      connection.abort(new Error('too many connections of peers that are not members'))
      const address = connection.remoteAddr.toString()
      this.#refusals.note({ address, max: this.#strangersMax, setting: 'node.max_connections' })
      return
    }
    this.#running?.threads?.provideFor(strangers)
    watchBulkData(connection, () => {
      if (this.#protectedPeers.has(peerId) && this.allows(peerId, 'inbound'))
        this.onBulkData?.(peerId, connection)
    })
    connection.addEventListener('close', (event) => {
      if (this.#dedicated.delete(connection)) return
      this.#endOrphans()
      const by = this.status === 'started' && endedByThem(event) ? 'them' : 'us'
      const running = this.#running
      const remaining = running === undefined ? 0 : this.#connections(running.libp2p, peerId).length
      this.#emit({ type: 'close', peerId, by, remaining })
    })
    this.#emit({ type: 'open', peerId, direction: connection.direction })
  }

  #isNonMember({ direction, remotePeer }: Connection): boolean {
    return direction === 'inbound' && !this.#protectedPeers.has(remotePeer.toString())
  }

  #emit(event: ConnectionEvent): void {
    for (const listener of [...this.#listeners]) listener(event)
  }

  #connections(libp2p: Libp2p, peerId: string): Connection[] {
    return libp2p
      .getConnections(peerIdFromString(peerId))
      .filter((connection) => connection.status === 'open' && !this.#dedicated.has(connection))
  }

  /** Sets the peers whose connections do not count against `strangersMax`, replacing the previous list. */
  setProtectedPeers(peerIds: readonly string[]): void {
    this.#protectedPeers = new Set(peerIds)
    this.#strangers.clear()
    for (const connection of this.#open) if (this.#isNonMember(connection)) this.#strangers.add(connection)
  }

  #require(): RunningHost<Services> {
    if (this.#running === undefined) throw new DebrosError('P2P_NOT_STARTED', 'the peer host is not started')
    return this.#running
  }
}

const OWN_SERVICES = Object.freeze({
  // Do not run libp2p's identify protocol on new connections: it would cost a stream and an unused peer store record
  // per client.
  identify: identify({ runOnConnectionOpen: false }),
  ping: ping(),
  withoutPruner,
  withCopiedRecords,
})

/**
 * Disables libp2p's pruner, which lists all connections whenever one opens. No effect if libp2p's internals change.
 * Remove this once libp2p keeps a connection count.
 */
function withoutPruner({ connectionManager }: { readonly connectionManager: object }): object {
  const { connectionPruner = {} } = connectionManager as { readonly connectionPruner?: object }
  Object.assign(connectionPruner, { maybePruneConnections: () => {} })
  return {}
}

function reset(stream: Stream): void {
  stream.abort(new Error('the peer is a web page, or has not proven a certificate'))
}

function unreachable(address: string, cause: unknown): DebrosError {
  const message = `cannot connect to ${address}: ${errorMessage(cause)}`
  return new DebrosError('PEER_UNREACHABLE', message, { retryable: true, cause })
}

function streamOptions(limits: ProtocolLimits): { maxInboundStreams: number; maxOutboundStreams: number } {
  return { maxInboundStreams: limits.streamsMax, maxOutboundStreams: limits.streamsMax }
}

function tcpMultiaddr(text: string): Multiaddr {
  const address = parseMultiaddr(text)
  if (!address.getComponents().some((component) => component.name === 'tcp')) {
    throw addressInvalid(text, 'expected a /tcp/<port> multiaddr')
  }
  if (address.getComponents().some(({ name }) => name === 'tls' || name === 'wss')) {
    throw addressInvalid(text, 'for secure WebSockets, listen on /ws behind a TLS proxy')
  }
  return address
}

/**
 * Whether the remote side ended the connection. libp2p misreports a remote reset as a local abort, so this inspects the
 * error instead. No error (an orderly close) or an operating system error means that the remote side ended it.
 */
function endedByThem(event: StreamCloseEvent): boolean {
  return event.error === undefined || isSystemError(event.error)
}

/**
 * Whether libp2p rejected a dial because the remote key turned out to be this node's own. libp2p has no error code for
 * this case.
 */
function isSelf(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isSelf)
  return (
    error instanceof Error && error.name === 'InvalidPeerIdError' && error.message === 'Can not dial self'
  )
}

function isSystemError(error: Error): boolean {
  return 'code' in error && typeof error.code === 'string' && /^E[A-Z]+$/.test(error.code)
}
