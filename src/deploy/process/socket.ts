/** The private socket at which an app's process gets its node's requests. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { HEADER_BYTES_MAX } from './messages.ts'
import { beforeHeaders, compress } from './responses.ts'

export interface SocketHandler {
  readonly onRequest: RequestListener
  readonly acceptsUpgrades?: boolean
  onUpgrade?(request: IncomingMessage, socket: Duplex, head: Buffer): void
}

export async function serveSocket(path: string, handler: SocketHandler): Promise<void> {
  const server = createServer({
    keepAliveTimeout: 0, // so that the node never sends a request on a connection that is closing
    requestTimeout: 0, // the node has its own
    maxHeaderSize: HEADER_BYTES_MAX,
    shouldUpgradeCallback: () => handler.acceptsUpgrades === true,
  })
  server.on('connection', (socket) => socket.unref())
  server.on('request', (request, response) => {
    const { socket } = request
    // The connection serves other visitors next, so it must not keep this request's timeout or unread body.
    response.once('finish', () => {
      socket.setTimeout(0)
      if (request.destroyed && !request.complete) discardBody(request, socket)
    })
    // Closing during an upload would fail the node's write, before it has read a response such as 413.
    if (request.method !== 'GET')
      beforeHeaders(response, () => response.setHeader('connection', 'keep-alive'))
    compress(request, response)
    handler.onRequest(fromVisitor(request), response)
  })
  server.on('upgrade', (request, socket, head) => {
    socket.on('error', () => {}) // a visitor who leaves must not end the process
    // Node 22.12 lacks `shouldUpgradeCallback`.
    if (handler.acceptsUpgrades) handler.onUpgrade?.(fromVisitor(request), socket, head)
    else socket.end('HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n')
  })
  await once(server.listen({ path, backlog: 4_096 }).unref(), 'listening')
}

function discardBody(request: IncomingMessage, socket: Socket): void {
  request.push = () => true
  socket.resume()
}

const latest = new WeakMap<Socket, IncomingMessage>()

/** Makes the socket look like the visitor's, so that frameworks need no setting to trust a proxy. */
function fromVisitor(request: IncomingMessage): IncomingMessage {
  const { socket, headers } = request
  const { 'x-forwarded-for': address, 'x-forwarded-proto': scheme } = headers
  const previous = latest.get(socket)
  latest.set(socket, request)
  // Visitors take turns on a connection, but work after a response must still see its own visitor.
  if (previous?.socket) detach(previous) // Node unsets the socket of a request that the code has cancelled
  Object.defineProperty(socket, 'remoteAddress', { value: address, configurable: true })
  if (scheme === 'https') Object.assign(socket, { encrypted: true })
  else Reflect.deleteProperty(socket, 'encrypted')
  return request
}

function detach(request: IncomingMessage): void {
  const { remoteAddress } = request.socket
  request.socket = new Proxy(request.socket, {
    get: (socket, key) => (key === 'remoteAddress' ? remoteAddress : Reflect.get(socket, key)),
  })
}
