/** Responds to invalid HTTP: bad syntax, or headers that are too large or arrive too slowly. */
import type { Socket } from 'node:net'
import { TOO_MUCH_DATA } from './body.ts'
import type { Connections } from './connections.ts'
import type { HttpCounts } from './counts.ts'
import { LARGE_HEAD_BYTES } from './defaults.ts'
import type { ParseError } from './raw-url.ts'
import { closeLingering } from './send.ts'
import type { HttpLimits, HttpServerInit } from './types.ts'

export interface RefusalInit {
  readonly connections: Connections
  /** Added to every response. */
  readonly headers: Readonly<Record<string, string>>
  /** Formats an error body as JSON. If undefined, errors are sent as plain text. */
  readonly errorBody: HttpServerInit['errorBody']
  /** How long a rejected client has to read the response and close the connection. */
  readonly lingerMs: number
}

export function answerBrokenRequest(error: ParseError, socket: Socket, init: RefusalInit): void {
  // Without a completed handshake, such as after plain HTTP on a TLS port, no response can be sent.
  const noTls = /^ERR_(?:SSL|TLS)_/.test(error.code ?? '')
  if (noTls || error.code === 'ECONNRESET') socket.destroy()
  else if (error.code === 'HPE_HEADER_OVERFLOW') {
    const message = 'request line and headers too large; send long statements in the body of a POST'
    refuseConnection(socket, '431 Request Header Fields Too Large', message, init)
  } else if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    refuseUnlessArrived(socket, init)
  } else {
    const message = error.reason ? `bad request: ${error.reason}` : 'bad request'
    refuseConnection(socket, '400 Bad Request', message, init)
  }
}

/**
 * Responds with a 408, unless the request arrives within one more event loop iteration. On a busy server, the timeout
 * can fire before data that has already arrived is read.
 */
function refuseUnlessArrived(socket: Socket, init: RefusalInit): void {
  const connection = init.connections.of(socket)
  const { begun } = connection
  setImmediate(() => {
    if (connection.begun === begun) refuseConnection(socket, '408 Request Timeout', 'request timeout', init)
  })
}

/**
 * Sends an error response and closes the connection. Closes without responding if the client would mistake the error
 * for the response to an earlier pipelined request.
 */
function refuseConnection(
  socket: Socket,
  status: string,
  message: string,
  { connections, headers, errorBody, lingerMs }: RefusalInit,
): void {
  if (!socket.writable || !connections.of(socket).canRefuse) {
    socket.destroy()
    return
  }
  const added = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  const type = errorBody === undefined ? 'text/plain' : 'application/json'
  const body = errorBody?.(Number.parseInt(status, 10), message) ?? `${message}\n`
  socket.write(
    `HTTP/1.1 ${status}\r\nContent-Type: ${type}; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n` +
      `${added.join('')}Content-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
  )
  closeLingering(socket, lingerMs)
}

export const HEAD_CHECK_MS = 250

/**
 * Limits the memory held by request heads, which Node buffers before any authentication. Call this periodically. If the
 * incomplete heads total more than `partialHeadBytesMax`, it closes the connections with the largest.
 */
export function limitHeads(limits: HttpLimits, shared: HttpCounts, init: RefusalInit): void {
  let bytes = 0
  const holding: { readonly socket: Socket; readonly bytes: number }[] = []
  for (const [socket, connection] of init.connections.all()) {
    // No HTTP/1 parser reads these any more.
    if (connection.isUpgraded || connection.isMultiplexed) continue
    const { heads } = connection
    // Large trailers arrive too late for the response to close the connection.
    if (heads.areLarge && connection.answer === 'done' && socket.writable)
      closeLingering(socket, limits.lingerMs)
    const held = Math.min(heads.partialBytes(socket.bytesRead), limits.headerBytesMax)
    if (held <= LARGE_HEAD_BYTES) continue
    bytes += held
    holding.push({ socket, bytes: held })
  }
  holding.sort((a, b) => b.bytes - a.bytes)
  shared.set('partialHeadBytes', bytes)
  shared.set('longestHeadBytes', holding[0]?.bytes ?? 0)
  bytes += shared.others('partialHeadBytes')
  for (const most of holding) {
    // Stop if another thread holds a larger incomplete head: that thread should close its connection first.
    if (bytes <= limits.partialHeadBytesMax || most.bytes < shared.highest('longestHeadBytes')) return
    bytes -= most.bytes
    // A 503 says that nothing was applied, which is not known once a handler has the request.
    if (init.connections.of(most.socket).heads.isArriving) most.socket.destroy()
    else refuseConnection(most.socket, '503 Service Unavailable', TOO_MUCH_DATA, init)
  }
}
