/**
 * Serves a TLS connection on which the client chose HTTP/2. Its requests go to the same handlers as HTTP/1's. Extended
 * CONNECT stays off, so browsers open WebSockets over HTTP/1.
 */
import { METHODS } from 'node:http'
import { constants, performServerHandshake, type ServerHttp2Stream } from 'node:http2'
import type { TLSSocket } from 'node:tls'
import { continueOnRead } from './body.ts'
import type { HttpConnection } from './connections.ts'
import { HTTP2_LIMITS } from './defaults.ts'
import { Http2Request, Http2Response } from './http2-stream.ts'
import type { RequestHandler } from './messages.ts'
import { hostOf } from './origin.ts'
import type { HttpLimits } from './types.ts'

const SESSION_OPTIONS = {
  settings: {
    maxConcurrentStreams: HTTP2_LIMITS.streamsPerSession,
    maxHeaderListSize: HTTP2_LIMITS.headBytesMax,
    initialWindowSize: HTTP2_LIMITS.windowBytes,
  },
  maxHeaderListPairs: 1_000, // each cookie is one
  maxSendHeaderBlockLength: 512 * 1024,
  maxSessionMemory: 128, // in MB, with the unsent responses; beyond it, new streams are rejected
  streamResetBurst: HTTP2_LIMITS.resetsBurst,
  streamResetRate: HTTP2_LIMITS.resetsPerSecond,
}
const SERVED_METHODS = new Set(METHODS.filter((method) => method !== 'CONNECT'))

interface Http2Init {
  readonly limits: HttpLimits
  readonly onRequest: RequestHandler
  /** Whether each host name has its own certificate, so that a connection serves only the name that it asked for. */
  readonly hasCertificatePerHost: boolean
}

export class Http2Sessions {
  readonly #init: Http2Init
  /** The open streams of all sessions. Each would be a connection in HTTP/1, so they have the same limit. */
  #streams = 0
  /** In the order in which they were paused. */
  readonly #pausedUploads = new Set<ServerHttp2Stream>()

  constructor(init: Http2Init) {
    this.#init = init
  }

  serve(socket: TLSSocket, connection: HttpConnection): void {
    const { limits } = this.#init
    const session = performServerHandshake(socket, SESSION_OPTIONS)
    let streams = 0
    let timer: NodeJS.Timeout | undefined
    // Unlike the session's own timeout, this one is not extended by pings or unfinished headers.
    const whenIdle = (ms: number, act: () => void): void => {
      clearTimeout(timer)
      if (!socket.destroyed) timer = setTimeout(() => streams === 0 && act(), ms).unref()
    }
    // GOAWAY lets open streams finish, and tells the client which requests it can safely send elsewhere.
    const goAway = (): void => {
      session.close()
      whenIdle(limits.lingerMs, () => socket.destroy())
    }
    const onStreamClosed = (): void => {
      streams--
      this.#streams--
      timer?.refresh()
    }
    connection.isMultiplexed = true
    connection.dismiss = goAway
    whenIdle(limits.headersTimeoutMs, goAway)
    socket.once('close', () => clearTimeout(timer))
    session.on('error', goAway)
    session.setLocalWindowSize(4 * HTTP2_LIMITS.windowBytes)
    session.once('stream', () => session.closed || whenIdle(limits.keepAliveTimeoutMs, goAway))
    session.on('stream', (stream, headers) => {
      streams++
      stream.on('close', onStreamClosed).on('error', () => {}) // `close` follows
      if (++this.#streams > limits.connectionsMax) return stream.close(constants.NGHTTP2_REFUSED_STREAM)
      if (!stream.endAfterHeaders) this.#watchUpload(stream)
      const request = new Http2Request(stream, headers, socket)
      const response = new Http2Response(stream, request, limits)
      connection.track(response)
      this.#handle(request, response, socket)
    })
  }

  /** Resets the upload that has waited longest, so that stalled ones cannot keep others out. */
  #watchUpload(stream: ServerHttp2Stream): void {
    const paused = this.#pausedUploads
    stream.on('resume', () => stream.isPaused() || paused.delete(stream))
    stream.on('close', () => paused.delete(stream))
    stream.on('pause', () => {
      if (stream.destroyed || paused.add(stream).size <= HTTP2_LIMITS.pausedUploadsMax) return
      const [oldest = stream] = paused
      paused.delete(oldest)
      setImmediate(() => oldest.destroy(new Error('too many uploads are waiting')))
    })
  }

  #handle(request: Http2Request, response: Http2Response, { servername }: TLSSocket): void {
    const { onRequest, hasCertificatePerHost } = this.#init
    const { host = '', expect } = request.headers
    if (expect?.toLowerCase() === '100-continue') continueOnRead(request, response)
    if (!SERVED_METHODS.has(request.method)) response.writeHead(501).end()
    else if (hasCertificatePerHost && hostOf(host) !== hostOf(servername || '')) response.writeHead(421).end()
    else onRequest(request, response)
  }
}
