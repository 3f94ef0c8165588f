/** Upgrades connections to WebSockets, and responds to rejected upgrades. */

import { type IncomingMessage, ServerResponse, STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { errorMessage, type Logger } from '../../base/index.ts'
import { HttpError, type ShortReply, serverErrorReply } from './reply.ts'
import type { HttpApplication, HttpInterceptor, HttpServerInit, HttpUpgrade } from './types.ts'

export type UpgradeListener = (request: IncomingMessage, socket: Duplex, head: Buffer) => void

interface UpgradeInit {
  readonly application: HttpApplication
  readonly logger: Logger
  readonly errorBody: HttpServerInit['errorBody']
  readonly isStopping: () => boolean
}

/**
 * Whether the request is a WebSocket upgrade. Upgrades to other protocols, such as HTTP/2, are optional and are
 * ignored.
 */
export function asksForWebSocket({ headers }: HttpUpgrade['request']): boolean {
  return /^websocket$/i.test(headers.upgrade?.trim() ?? '')
}

export function createUpgradeListener(init: UpgradeInit): UpgradeListener {
  return (request, socket, head) => {
    // Handle socket errors here, because the socket has no other error listener during authentication.
    const onError = (): void => void socket.destroy()
    socket.on('error', onError)
    void answerUpgrade(init, request, socket, head).then((refusal) => {
      if (refusal === undefined) socket.off('error', onError)
      else send(socket, refusal, init.application.headers)
    })
  }
}

/** Offers an upgrade to the interceptor, as a request with a response. Returns true if the interceptor has taken it. */
export function offerUpgrade(
  interceptor: HttpInterceptor,
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): boolean {
  if (request.method !== 'GET' || !asksForWebSocket(request) || socket !== request.socket) return false
  const response = new ServerResponse(request)
  response.shouldKeepAlive = false
  if (!interceptor.handle(request, response, true)) return false
  // node:http has let go of the socket, so its part is done here.
  socket.on('error', () => socket.destroy())
  socket.on('drain', () => response.emit('drain'))
  socket.on('timeout', () => response.emit('timeout') || socket.destroy())
  response.on('finish', () => socket.end(() => socket.destroy()))
  socket.unshift(head)
  try {
    response.assignSocket(request.socket)
  } catch {
    socket.destroy() // the upgrade was pipelined behind an unfinished response
  }
  return true
}

async function answerUpgrade(
  { application, logger, errorBody, isStopping }: UpgradeInit,
  request: HttpUpgrade['request'],
  socket: Duplex,
  head: Buffer,
): Promise<ShortReply | undefined> {
  try {
    if (isStopping()) throw new HttpError(503, 'server is stopping')
    if (!asksForWebSocket(request)) throw new HttpError(400, 'this server can only upgrade to WebSockets')
    const { remoteAddress = '' } = socket as Socket // a Socket for both HTTP and HTTPS
    return await application.upgrade?.({ request, socket, head, remoteAddress })
  } catch (error) {
    if (!(error instanceof HttpError))
      logger.error(
        { error: errorMessage(error) },
        'a WebSocket upgrade failed unexpectedly; responding with 500',
      )
    const { status, message, headers } =
      error instanceof HttpError ? error : { status: 500, message: 'internal error', headers: {} }
    return serverErrorReply(errorBody, status, message, headers)
  }
}

/** Writes a response directly to the socket, because Node provides no response object for upgrade requests. */
function send(socket: Duplex, reply: ShortReply, common: Readonly<Record<string, string>>): void {
  const { status, type, body = '' } = reply
  const headers = {
    ...common,
    'content-type': type === 'json' ? 'application/json; charset=utf-8' : 'text/plain; charset=utf-8',
    'content-length': String(Buffer.byteLength(body)),
    ...reply.headers,
    connection: 'close',
  }
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\n${lines.join('')}\r\n`)
  socket.end(body)
}
