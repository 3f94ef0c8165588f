/** Calls between nodes: the client side, with one stream for each peer, and the server side. */
import type { Connection, Stream, StreamHandler } from '@libp2p/interface'
import { DebrosError, type Logger, timerMs } from '../base/index.ts'
import {
  RPC_FRAME_BYTES_MAX,
  RPC_MEMBER_CALLS_MAX,
  RPC_MEMBER_REQUESTS_BYTES_MAX,
  RPC_REQUEST_BYTES_MAX,
  RPC_RESPONSES_BYTES_MAX,
  RPC_STRANGER_CALLS_MAX,
  RPC_STRANGER_FRAME_BYTES_MAX,
  RPC_STRANGER_REQUEST_BYTES_MAX,
} from '../wire/index.ts'
import {
  Answerer,
  addLoads,
  type CallHandler,
  type CallLoad,
  FrameStream,
  type FrameStreamInit,
  type IncomingCall,
  NO_LOAD,
  RpcCaller,
  unreachable,
} from '../wire/rpc/index.ts'
import type { PeerHost } from './host.ts'
import type { PeerAddress, Rpc, RpcAccess, RpcCallOptions, RpcHandler } from './types.ts'
import { PeerWarnings } from './warnings.ts'
import { adaptWindow } from './windows.ts'

const RPC_PROTOCOL = '/debros/rpc/1.0.0'

/** Only one RPC stream is in use at a time; the rest allow for broken streams that have not been detected yet. */
const RPC_STREAM_LIMITS = Object.freeze({ streamsMax: 4 })

interface RpcComponents {
  readonly host: PeerHost
  /** The peers that may call methods with the access `member`. */
  readonly members: { has(peerId: string): boolean }
  readonly logger: Logger
  /** Called when the RPC stream to a peer is reopened after being lost. */
  readonly onReconnected?: () => void
}

const NO_CERTIFICATE = new DebrosError(
  'RPC_FORBIDDEN',
  'the node asks others for a certificate: start this one with -node-cert (cluster.tls_cert_file), too',
)

/** Implements {@link Rpc}, and adds start, stop, and calls to an address whose peer id is unknown. */
export class RpcService implements Rpc {
  readonly #components: RpcComponents
  readonly #server: RpcServer
  readonly #links = new Map<string, { readonly caller: RpcCaller; address: string }>()
  /** Peers whose stream was lost and has not been opened again. */
  readonly #lost = new Set<string>()

  constructor(components: RpcComponents) {
    this.#components = components
    this.#server = new RpcServer(components)
  }

  /** Starts accepting calls. May be called before or after the host is started. */
  async start(): Promise<void> {
    const accept: StreamHandler = (stream, connection) => this.#server.accept(stream, connection)
    const refuse: StreamHandler = (stream, connection) =>
      this.#server.accept(stream, connection, NO_CERTIFICATE)
    await this.#components.host.handle(RPC_PROTOCOL, accept, RPC_STREAM_LIMITS, refuse)
  }

  /** Ends all calls, in both directions. */
  async stop(): Promise<void> {
    await this.#components.host.unhandle(RPC_PROTOCOL)
    this.#server.stop()
    for (const { caller } of this.#links.values()) caller.close()
  }

  handle(method: string, access: RpcAccess, handler: RpcHandler): void {
    this.#server.handle(method, access, handler)
  }

  async call(
    peer: PeerAddress,
    method: string,
    request: Uint8Array,
    options: RpcCallOptions,
  ): Promise<Uint8Array> {
    options.signal?.throwIfAborted()
    if (request.length > RPC_REQUEST_BYTES_MAX) throw tooLarge(request.length, RPC_REQUEST_BYTES_MAX)
    return await this.#link(peer).call({ method, request, ...options })
  }

  /** Calls the node that listens at `address`, and returns its identity, too. Errors as for {@link Rpc}'s `call`. */
  async callAddress(
    address: string,
    method: string,
    request: Uint8Array,
    options: RpcCallOptions,
  ): Promise<{ readonly peerId: string; readonly response: Uint8Array }> {
    const deadlineMs = performance.now() + options.timeoutMs
    const timeout = AbortSignal.timeout(timerMs(options.timeoutMs))
    const signal = options.signal === undefined ? timeout : AbortSignal.any([options.signal, timeout])
    const connection = await this.#components.host
      .connectAddress(address, { signal })
      .catch((error: unknown) => {
        options.signal?.throwIfAborted()
        throw error
      })
    const peerId = connection.remotePeer.toString()
    const timeoutMs = deadlineMs - performance.now()
    if (timeoutMs <= 0) throw unreachable(`not within ${options.timeoutMs} ms`)
    const response = await this.call({ peerId, address }, method, request, { ...options, timeoutMs })
    return { peerId, response }
  }

  #link(peer: PeerAddress): RpcCaller {
    const { peerId, address } = peer
    const existing = this.#links.get(peerId)
    if (existing !== undefined) {
      // The address of a member may have changed.
      existing.address = address
      return existing.caller
    }
    const caller = new RpcCaller({
      open: (init, signal) =>
        openRpcStream(this.#components, { peerId, address: link.address }, init, signal),
      onIdle: () => {
        if (this.#links.get(peerId) === link) this.#links.delete(peerId)
      },
      onOpened: () => {
        if (this.#lost.delete(peerId)) this.#components.onReconnected?.()
      },
      onLost: () => this.#lost.add(peerId),
    })
    const link = { caller, address }
    this.#links.set(peerId, link)
    return caller
  }
}

/** Opens the stream for calls to a peer. Connects to the peer if necessary. */
async function openRpcStream(
  { host, members }: RpcComponents,
  peer: PeerAddress,
  init: FrameStreamInit,
  signal: AbortSignal,
): Promise<FrameStream> {
  const { peerId } = peer
  if (!host.allows(peerId, 'outbound')) throw new Error('the link is cut')
  const connection = await host.connect(peer, { signal })
  const stream = await newStream(connection, signal)
  adaptWindow(stream, connection, () => members.has(peerId))
  const frames = new FrameStream({ stream, allows: (direction) => host.allows(peerId, direction) }, init)
  frames.onBlocked = 'drop'
  return frames
}

async function newStream(connection: Connection, signal: AbortSignal): ReturnType<Connection['newStream']> {
  try {
    return await connection.newStream(RPC_PROTOCOL, {
      signal,
      maxOutboundStreams: RPC_STREAM_LIMITS.streamsMax,
    })
  } catch (error) {
    // The connection is unresponsive, so treat it as dead even if it looks open.
    if (signal.aborted) connection.abort(new Error('the peer does not answer'))
    throw error
  }
}

interface Method {
  readonly access: RpcAccess
  readonly handler: RpcHandler
}

/** Serves the calls on all streams that peers have opened to us. */
class RpcServer {
  readonly #components: RpcComponents
  readonly #methods = new Map<string, Method>()
  /** Each peer's in-flight calls and their request and response bytes, summed over all its streams. */
  readonly #loads = new Map<string, CallLoad>()
  readonly #sessions = new Set<Answerer>()
  readonly #warnings: PeerWarnings

  constructor(components: RpcComponents) {
    this.#components = components
    this.#warnings = new PeerWarnings(components)
  }

  handle(name: string, access: RpcAccess, handler: RpcHandler): void {
    if (this.#methods.has(name)) throw new TypeError(`the RPC method ${name} has a handler already`)
    this.#methods.set(name, { access, handler })
  }

  /** Serves calls on an inbound stream. If `refusal` is given, every call fails with that error. */
  accept(stream: Stream, connection: Connection, refusal?: DebrosError): void {
    const { host, members, logger } = this.#components
    const peerId = connection.remotePeer.toString()
    const remoteHost = String(connection.remoteAddr.getComponents()[0]?.value ?? '')
    adaptWindow(stream, connection, () => members.has(peerId))
    const session: Answerer = new Answerer(
      { stream, allows: (direction) => host.allows(peerId, direction), logger },
      {
        frameBytesMax: members.has(peerId) ? RPC_FRAME_BYTES_MAX : RPC_STRANGER_FRAME_BYTES_MAX,
        admit: (call) => refusal ?? this.#admit({ peerId, remoteHost }, call),
        onLoad: (change) => this.#addLoad(peerId, change),
        hasRoom: (responseBytes) =>
          this.#load(peerId).responseBytes + responseBytes <= RPC_RESPONSES_BYTES_MAX,
        onClosed: (error) => {
          this.#sessions.delete(session)
          if (error !== undefined) this.#report(peerId, error)
        },
      },
    )
    this.#sessions.add(session)
  }

  #report(peerId: string, error: Error): void {
    if (error instanceof DebrosError && error.code.startsWith('WIRE_')) {
      this.#warnings.warn(
        peerId,
        { error: error.message },
        'reset an RPC stream because the peer sent malformed data',
      )
    } else {
      this.#components.logger.debug({ peerId, error: error.message }, 'an RPC stream ended')
    }
  }

  stop(): void {
    for (const session of [...this.#sessions]) session.close()
  }

  #admit(
    caller: { readonly peerId: string; readonly remoteHost: string },
    { method: name, sizeBytes }: IncomingCall,
  ): CallHandler | DebrosError {
    const method = this.#methods.get(name)
    const isMember = this.#components.members.has(caller.peerId)
    if (!isMember && method?.access !== 'anyone') {
      // Worded for the caller, which passes it on to its clients.
      const message = `this node is not a member of the cluster, which rejected its call ${name}. If it was removed, use another node`
      return new DebrosError('RPC_FORBIDDEN', message)
    }
    if (method === undefined) return new DebrosError('RPC_METHOD_UNKNOWN', `there is no method ${name}`)
    const sizeMax = isMember ? RPC_REQUEST_BYTES_MAX : RPC_STRANGER_REQUEST_BYTES_MAX
    if (sizeBytes > sizeMax) return tooLarge(sizeBytes, sizeMax)
    const load = this.#load(caller.peerId)
    const busy = isMember
      ? load.calls >= RPC_MEMBER_CALLS_MAX || load.requestBytes + sizeBytes > RPC_MEMBER_REQUESTS_BYTES_MAX
      : load.calls >= RPC_STRANGER_CALLS_MAX
    if (busy) return new DebrosError('RPC_BUSY', 'too many calls under way', { retryable: true })
    return (request, signal) => method.handler(request, { ...caller, signal })
  }

  #load(peerId: string): CallLoad {
    return this.#loads.get(peerId) ?? NO_LOAD
  }

  #addLoad(peerId: string, change: CallLoad): void {
    const load = addLoads(this.#load(peerId), change)
    if (load.calls === 0) this.#loads.delete(peerId)
    else this.#loads.set(peerId, load)
  }
}

function tooLarge(sizeBytes: number, sizeMax: number): DebrosError {
  return new DebrosError('RPC_REQUEST_TOO_LARGE', `a request of ${sizeBytes} bytes; ${sizeMax} are allowed`)
}
