/** All WebSockets of a gateway. */
import type { IncomingMessage } from 'node:http'
import { WebSocketServer } from 'ws'
import { isLoopback } from '../../auth/index.ts'
import type { HttpUpgrade } from '../../http/index.ts'
import { GatewayError, invalidRequest } from '../errors.ts'
import { SOCKET_MESSAGE_BYTES, SOCKET_PING_MS, SOCKETS_PER_ADDRESS } from '../limits.ts'
import { STOPPING } from './close-codes.ts'
import { SocketConnection } from './connection.ts'
import { PROTOCOLS } from './format.ts'
import type { OpenedSocket } from './types.ts'

/** How long clients may take to confirm that the connection is closed. */
const FAREWELL_MS = 2_000

export class Sockets {
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: SOCKET_MESSAGE_BYTES,
    handleProtocols: (offered) => [...offered].find((protocol) => protocol in PROTOCOLS) ?? false,
  })
  readonly #connections = new Set<SocketConnection>()
  readonly #perAddress = new Map<string, number>()
  #timer: NodeJS.Timeout | undefined

  get count(): number {
    return this.#connections.size
  }

  /** Throws unless this is a WebSocket request, and its address may open another one. */
  check({ request: { method, headers } }: HttpUpgrade, address: string): void {
    const isComplete =
      method === 'GET' &&
      /^[+/0-9A-Za-z]{22}==$/.test(headers['sec-websocket-key'] ?? '') &&
      /^(?:8|13)$/.test(headers['sec-websocket-version'] ?? '')
    if (!isComplete) throw invalidRequest('this is not a request for a WebSocket (RFC 6455)')
    if (isLoopback(address) || (this.#perAddress.get(address) ?? 0) < SOCKETS_PER_ADDRESS) return
    const message = `an address may have ${SOCKETS_PER_ADDRESS} WebSockets`
    throw new GatewayError('GATEWAY_LIMIT_REACHED', 429, message)
  }

  accept({ request, socket, head }: HttpUpgrade, address: string, opened: OpenedSocket): void {
    if (!socket.readable || !socket.writable) {
      opened.cancel()
      socket.destroy()
      return
    }
    // Without `verifyClient`, ws only reads the method and the headers.
    this.#server.handleUpgrade(request as IncomingMessage, socket, head, (webSocket) => {
      const connection = new SocketConnection(webSocket)
      this.#connections.add(connection)
      this.#countAddress(address, 1)
      connection.onClose(() => {
        this.#connections.delete(connection)
        this.#countAddress(address, -1)
      })
      this.#timer ??= setInterval(() => this.#probe(), SOCKET_PING_MS).unref()
      opened.serve(connection)
    })
  }

  #countAddress(address: string, change: 1 | -1): void {
    const count = (this.#perAddress.get(address) ?? 0) + change
    if (count === 0) this.#perAddress.delete(address)
    else this.#perAddress.set(address, count)
  }

  #probe(): void {
    for (const connection of this.#connections) connection.probe()
  }

  /** Asks clients to connect again, and drops those that do not answer. */
  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
    for (const connection of this.#connections) connection.close(STOPPING)
    const rest = setTimeout(() => {
      for (const connection of this.#connections) connection.terminate()
    }, FAREWELL_MS)
    rest.unref()
  }
}
