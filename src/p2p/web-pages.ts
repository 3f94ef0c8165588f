/**
 * The WebSocket listener for browsers. Any web page can connect to this machine, so a page is untrusted, even from
 * loopback, unless its origin is trusted. Connections through a local proxy are untrusted, too.
 */
import type { IncomingMessage } from 'node:http'
import type { ListenOptions, Server, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Connection, Listener, MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import type { WebSocketsComponents } from '@libp2p/websockets'
import type { Multiaddr } from '@multiformats/multiaddr'
import { isProxied, OriginList } from '../base/index.ts'
import { HOST_DEFAULTS } from './defaults.ts'
import { openFilesMax } from './handshakes.ts'

/**
 * Private members of libp2p's listener. Remove this once libp2p has options for its limits and exposes the upgrade
 * request of each connection.
 */
interface WebSocketListener extends Listener {
  readonly server: Server
  readonly wsServer: { readonly options: { maxPayload?: number } }
  onSocketConnection(socket: Socket): Promise<void>
  onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void
}

/** Connections from trusted web pages, keyed by their `timeline` object, which stays the same across libp2p's layers. */
const TRUSTED = new WeakSet<object>()

/** Where a connection comes from. */
export type Source = Pick<Connection, 'remoteAddr' | 'timeline'>

export function isWebAddress(address: Multiaddr): boolean {
  return address.getComponents().some(({ name }) => name === 'ws')
}

/** Whether the other side is, or may be, a web page whose origin is not trusted. */
export function isUntrustedPage({ remoteAddr, timeline }: Source): boolean {
  return isWebAddress(remoteAddr) && !TRUSTED.has(timeline)
}

/** Marks a connection as trusted, for example after another thread has checked its upgrade request. */
export function trustPage({ timeline }: Source): void {
  TRUSTED.add(timeline)
}

/**
 * Creates the WebSocket transport for browsers. Pages from `trustedOrigins` get the same trust as any process on the
 * browser's machine. Examples: `http://localhost:8000`, or `http://localhost:*` for any port.
 */
export async function pageTransport(
  trustedOrigins: readonly string[],
): Promise<(components: WebSocketsComponents) => Transport> {
  // Imported here, because most nodes do not need it.
  const { webSockets } = await import('@libp2p/websockets')
  const trusted = new OriginList(trustedOrigins)
  return (components) => {
    const transport = webSockets()(components)
    transport.dialFilter = () => [] // nodes connect to each other over TCP
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const pages = new PageUpgrades(options.upgrader, trusted)
      const listener = createListener({ ...options, upgrader: pages.upgrader }) as WebSocketListener
      pages.watch(listener)
      if ('reusePort' in options && options.reusePort === true) reusePort(listener.server)
      return listener
    }
    return transport
  }
}

/** Enables SO_REUSEPORT by patching the server, because libp2p offers that option only on its TCP listener. */
function reusePort(server: Server): void {
  const listen = server.listen.bind(server)
  Object.assign(server, { listen: (options: ListenOptions) => listen({ ...options, reusePort: true }) })
}

export class PageUpgrades {
  readonly upgrader: Upgrader
  readonly #trusted: OriginList
  /** The upgrade request being handled. libp2p creates the corresponding connection synchronously, while this is set. */
  #current: { readonly request: IncomingMessage; readonly socket: Duplex } | undefined

  constructor(upgrader: Upgrader, trusted: OriginList) {
    this.#trusted = trusted
    const upgradeInbound: Upgrader['upgradeInbound'] = async (connection, options) => {
      this.#prepareConnection(connection)
      await upgrader.upgradeInbound(connection, options)
    }
    this.upgrader = Object.create(upgrader, { upgradeInbound: { value: upgradeInbound } }) as Upgrader
  }

  #prepareConnection(connection: MultiaddrConnection): void {
    if (this.#current === undefined) return
    const { request, socket } = this.#current
    if (isTrusted(request, this.#trusted)) trustPage(connection)
    // Without an error listener, a message that violates the WebSocket protocol would crash the process.
    const { websocket } = connection as unknown as { readonly websocket: WebSocket }
    websocket.addEventListener('error', () => {})
    // Destroy the socket on reset. libp2p's own reset uses a close code that WebSockets refuse to send, which would
    // leave the socket open.
    Object.assign(connection, { sendReset: () => socket.destroy() })
  }

  /**
   * Limits what a connection can do before libp2p tracks it. Throws if libp2p's internals have changed, because without
   * these limits unauthenticated peers could exhaust the node's memory.
   */
  watch(listener: WebSocketListener): void {
    const { server, wsServer } = listener
    const methods = [listener.onSocketConnection, listener.onUpgrade]
    if (!server || !wsServer?.options || !methods.every((method) => typeof method === 'function')) {
      throw new Error(
        'the installed version of @libp2p/websockets cannot be limited; install the one that debros depends on',
      )
    }
    server.maxConnections = Math.min(HOST_DEFAULTS.strangersMax, openFilesMax() / 2)
    wsServer.options.maxPayload = HOST_DEFAULTS.webMessageBytesMax
    const unfinished = new WeakMap<Duplex, NodeJS.Timeout>()
    const onSocketConnection = listener.onSocketConnection.bind(listener)
    listener.onSocketConnection = async (socket) => {
      const timer = setTimeout(() => socket.destroy(), HOST_DEFAULTS.negotiationTimeoutMs)
      unfinished.set(socket, timer)
      socket.once('close', () => clearTimeout(timer))
      await onSocketConnection(socket)
    }
    const onUpgrade = listener.onUpgrade.bind(listener)
    listener.onUpgrade = (request, socket, head) => {
      clearTimeout(unfinished.get(socket))
      this.#current = { request, socket }
      try {
        onUpgrade(request, socket, head)
      } finally {
        this.#current = undefined
      }
      request.socket.setTimeout(HOST_DEFAULTS.socketInactivityMs, () => socket.destroy())
    }
  }
}

function isTrusted({ headers }: IncomingMessage, trusted: OriginList): boolean {
  const { origin } = headers
  // Never trust a proxied request, because the remote caller can forge the Origin header.
  if (origin === undefined || isProxied(headers)) return false
  return trusted.names(origin)
}
