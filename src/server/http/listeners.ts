/**
 * The listening sockets of the HTTP API. There is usually one, but `localhost` gets one per address. All have the same
 * TLS settings and limits.
 */
import { lookup } from 'node:dns/promises'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { callbackify } from 'node:util'
import { errorMessage, formatHostPort, type Logger } from '../../base/index.ts'
import type { TlsMaterial } from '../../base/system/index.ts'
import { continueOnRead } from './body.ts'
import type { HttpInterceptor, HttpLimits, HttpTlsInit } from './types.ts'
import type { UpgradeListener } from './upgrade.ts'

/**
 * The accept queue's length. Larger than Node's default of 511, because a busy thread accepts slowly, and a client that
 * finds the queue full retries only after a second.
 */
const BACKLOG = 4_096

interface ListenersComponents {
  readonly logger: Logger
  readonly requestClass: typeof http.IncomingMessage
  readonly onRequest: http.RequestListener
  /** Handles a request whose Expect header is not `100-continue`. */
  readonly onUnknownExpectation: http.RequestListener
  /** Handles WebSocket upgrades. If undefined, they are treated as ordinary requests. */
  readonly onUpgrade: UpgradeListener | undefined
  /** Called when a connection is ready for requests, after any TLS handshake. */
  readonly onConnection: (socket: Socket) => void
  /** Takes over a TLS connection whose client chose HTTP/2. If undefined, only HTTP/1 is offered. */
  readonly onHttp2: ((socket: TLSSocket) => void) | undefined
  /** Called when a connection is dropped because of the connection limit. */
  readonly onDropped: (remoteAddress: string | undefined) => void
  /**
   * Handles an HTTP parse error. It either rejects the request, or repairs it and calls `begin` to restart parsing as
   * on a new connection.
   */
  readonly onClientError: (error: Error, socket: Socket, begin: (socket: Socket) => void) => void
}

export interface ListenersInit {
  readonly limits: HttpLimits
  /** Whether other threads listen on the same port. */
  readonly sharesPort: boolean
  readonly secureContextOf?: HttpInterceptor['secureContextOf']
  /** The TLS settings. If this and `secureContextOf` are both undefined, the server uses plain HTTP. */
  readonly tls: (HttpTlsInit & { readonly material: TlsMaterial }) | undefined
}

export class Listeners {
  readonly #components: ListenersComponents
  readonly #init: ListenersInit
  readonly #servers: http.Server[] = []
  readonly #sockets = new Set<Socket>()

  constructor(components: ListenersComponents, init: ListenersInit) {
    this.#components = components
    this.#init = init
  }

  /**
   * Listens on all the addresses, with the same port, because clients may resolve `localhost` to IPv4 or IPv6. Rejects
   * only if the first address fails, since a machine may lack one of the address families.
   */
  async listen([first, ...others]: readonly [string, ...string[]], port: number): Promise<AddressInfo> {
    const bound = await this.#listen(first, port)
    for (const host of others) {
      try {
        await this.#listen(host, bound.port)
      } catch (error) {
        const address = formatHostPort({ host, port: bound.port })
        this.#components.logger.warn(
          { address, error: errorMessage(error) },
          'cannot listen on an additional localhost address; continuing without it',
        )
      }
    }
    return bound
  }

  async #listen(host: string, port: number): Promise<AddressInfo> {
    const server = this.#createServer()
    const options = { host, port, reusePort: this.#init.sharesPort, backlog: BACKLOG }
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(options, () => {
        server.off('error', reject)
        resolve()
      })
    })
    this.#servers.push(server)
    return server.address() as AddressInfo // always an AddressInfo for a TCP server
  }

  /** Replaces the TLS certificate for new connections. */
  replaceCertificate(material: TlsMaterial): void {
    for (const server of this.#servers) if (server instanceof https.Server) server.setSecureContext(material)
  }

  /** Stops accepting connections, closes idle ones, and resolves when all are closed. */
  async close(): Promise<void> {
    const closings = this.#servers.map((server) => {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()))
      server.closeIdleConnections()
      return closed
    })
    await Promise.all(closings)
  }

  /** Closes all remaining connections, including those that have not sent anything yet. */
  destroyConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  #createServer(): http.Server {
    const { limits, secureContextOf, tls = secureContextOf && {} } = this.#init
    const options = {
      IncomingMessage: this.#components.requestClass,
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: Math.min(limits.headersTimeoutMs, limits.requestTimeoutMs),
      requestTimeout: Math.max(limits.requestTimeoutMs, limits.loadTimeoutMs), // bodies have separate timeouts
      keepAliveTimeout: limits.keepAliveTimeoutMs,
      connectionsCheckingInterval: Math.min(5_000, limits.headersTimeoutMs),
      // `Exchange` checks the Host header instead, so that the error has the application's format.
      requireHostHeader: false,
    }
    const { onRequest, onUpgrade, onClientError, onConnection, onDropped } = this.#components
    const server =
      tls === undefined ? http.createServer(options, onRequest) : this.#createTlsServer(options, tls)
    server.maxConnections = limits.connectionsMax
    // Keep the connection open if the client half-closes after its request (see `probeCaller`). `Object.assign` is
    // needed because Node's types lack this property.
    Object.assign(server, { httpAllowHalfOpen: true })
    server.on('checkContinue', (request: http.IncomingMessage, response: http.ServerResponse) => {
      continueOnRead(request, response)
      onRequest(request, response)
    })
    server.on('checkExpectation', this.#components.onUnknownExpectation)
    if (onUpgrade !== undefined) server.on('upgrade', onUpgrade)
    const connected = tls === undefined ? 'connection' : 'secureConnection'
    const begin = (socket: Socket): void => void server.emit(connected, socket)
    server.on(connected, (socket: Socket) => {
      onConnection(socket)
      if (choseHttp2(socket) && !socket.destroyed) this.#components.onHttp2?.(socket)
    })
    server.on('drop', (dropped) => onDropped(dropped?.remoteAddress))
    server.on('clientError', (error, socket: Socket) => onClientError(error, socket, begin))
    server.on('connection', (socket: Socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
    return server
  }

  #createTlsServer(
    options: http.ServerOptions,
    tls: Partial<NonNullable<ListenersInit['tls']>>,
  ): http.Server {
    const { material, verifyClient, verifyCommonName } = tls
    const { secureContextOf } = this.#init
    const verifies = verifyClient === true || verifyCommonName !== undefined
    const server = https.createServer(
      {
        ...options,
        ...material,
        ...(secureContextOf && { SNICallback: callbackify(secureContextOf) }),
        ...(this.#components.onHttp2 && { ALPNProtocols: ['h2', 'http/1.1'] }),
        handshakeTimeout: this.#init.limits.headersTimeoutMs,
        requestCert: verifies,
        rejectUnauthorized: verifies,
      },
      this.#components.onRequest,
    )
    const http1Listeners = server.listeners('secureConnection')
    server.removeAllListeners('secureConnection').on('secureConnection', (socket: Socket) => {
      if (choseHttp2(socket)) return
      // Allow half-open TLS connections only after the handshake, because a client that closes mid-handshake expects no
      // response.
      socket.allowHalfOpen = true
      for (const listener of http1Listeners) Reflect.apply(listener, server, [socket])
    })
    if (verifyCommonName !== undefined) {
      // Prepend the listener, so that the check runs before the HTTP parser receives the connection.
      server.prependListener('secureConnection', (socket) => this.#checkCommonName(socket, verifyCommonName))
    }
    return server
  }

  #checkCommonName(socket: TLSSocket, expected: string): void {
    if (!(socket instanceof TLSSocket)) return // a wrapper from raw-url.ts, whose socket was already checked
    const name = socket.getPeerCertificate().subject?.CN
    if (name === expected) return
    const fields = { remoteAddress: socket.remoteAddress, commonName: name, expected }
    this.#components.logger.warn(
      fields,
      'rejected a TLS connection: the client certificate does not have the expected common name',
    )
    socket.destroy()
  }
}

function choseHttp2(socket: Socket): socket is TLSSocket {
  return socket instanceof TLSSocket && socket.alpnProtocol === 'h2'
}

/**
 * The addresses to listen on. If a name has IPv4 and IPv6 addresses, IPv4 comes first, as in Go, because many clients
 * support only IPv4.
 */
export async function addressesOf(host: string): Promise<readonly [string, ...string[]]> {
  if (host !== 'localhost') return [host]
  const found = await lookup(host, { all: true }).catch(() => [])
  const addresses = found.sort((a, b) => a.family - b.family).map(({ address }) => address)
  const [first = host, ...others] = new Set(addresses)
  return [first, ...others]
}
