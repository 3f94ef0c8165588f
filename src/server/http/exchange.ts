/**
 * Serves a node:http request: runs the common checks, calls the application, and sends its response.
 *
 * No web framework is used. A framework would take a sixth of the main thread's time for a small request, and would be
 * of little use, because rqlite's API has different conventions. A custom HTTP parser would save another sixth, but
 * would risk request smuggling.
 */

import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import { errorMessage, type Logger } from '../../base/index.ts'
import { bytesTakenBy, callerMemory, type Reservation } from '../../base/system/index.ts'
import { BodyDeadlines, BodyRefused, endsConnection, IncomingBody } from './body.ts'
import { type Connections, HttpConnection, Served } from './connections.ts'
import type { RequestCount } from './counts.ts'
import { LARGE_ANSWER_BYTES, LARGE_HEAD_BYTES } from './defaults.ts'
import { CALLER_LEFT, type HttpMetrics } from './http-metrics.ts'
import { Http2Request } from './http2-stream.ts'
import type { IncomingRequest, OutgoingResponse, RequestHandler } from './messages.ts'
import { HttpError, type HttpReply, type ShortReply, serverErrorReply } from './reply.ts'
import { awaitAnswer, cutOff, discard, isShort, Sender } from './send.ts'
import type { HttpApplication, HttpLimits, HttpRequest, HttpServerInit } from './types.ts'

interface ExchangeInit {
  readonly application: HttpApplication
  readonly logger: Logger
  readonly metrics: HttpMetrics
  readonly limits: HttpLimits
  readonly connections: Connections
  readonly inFlight: RequestCount
  readonly isStopping: () => boolean
  /** Whether the connection closes after this response, so that the client reconnects to another thread. */
  readonly shouldRebalance: (isRead: boolean) => boolean
  readonly errorBody: HttpServerInit['errorBody']
}

/** Shared by all requests. */
interface Shared extends ExchangeInit {
  readonly sender: Sender
  readonly deadlines: BodyDeadlines
}

/** The safe HTTP methods. Pipelined requests may run in parallel only if all use these methods (RFC 9112, 9.3.2). */
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS'])

export function createRequestListener(init: ExchangeInit): RequestHandler {
  const shared = {
    ...init,
    sender: new Sender(init.application.headers),
    deadlines: new BodyDeadlines(init.limits.requestTimeoutMs),
  }
  return (request, response) => {
    // If the socket has ended, the client was already sent a rejection, so discard the request instead of running it.
    if (request.socket.writableEnded) request.resume()
    else new Exchange(shared, request, response).run()
  }
}

/** One request, from its first check to its last byte. */
class Exchange extends Served implements HttpRequest {
  readonly #shared: Shared
  readonly #request: IncomingRequest
  readonly #response: OutgoingResponse
  readonly #connection: HttpConnection
  readonly body: IncomingBody
  readonly receivedAt = performance.now()
  route = 'none'
  holder: HttpRequest['holder']
  #memory: Reservation | undefined
  #sentChunks = 0
  #isBackup = false
  /**
   * Whether this pipelined request may run without waiting for earlier ones. True if it and all unfinished requests
   * before it on the connection use safe methods, such as GET.
   */
  #isParallel = false
  /** The part of the response that is not sent yet. */
  #sending: Readable | undefined

  constructor(shared: Shared, request: IncomingRequest, response: OutgoingResponse) {
    super()
    this.#shared = shared
    this.#request = request
    this.#response = response
    // An HTTP/2 stream is like a connection of its own: it waits for no other request, and is aborted alone.
    const { socket } = request
    this.#connection =
      request instanceof Http2Request ? new HttpConnection(socket) : shared.connections.of(socket)
    this.body = new IncomingBody(request, shared, this)
  }

  run(): void {
    this.#shared.inFlight.add(1)
    this.#connection.begin(this)
    const { before } = this
    this.#isParallel = SAFE_METHODS.has(this.method) && (!(before instanceof Exchange) || before.#isParallel)
    awaitAnswer(this.#response)
    this.#response.on('close', () => this.#close())
    void this.#serve()
  }

  async #serve(): Promise<void> {
    try {
      this.#send(await this.#answer())
    } catch (error) {
      this.#fail(error)
    }
  }

  get isComplete(): boolean {
    return this.#request.complete
  }

  get isAnswered(): boolean {
    return this.#response.headersSent
  }

  #close(): void {
    if (!this.#response.writableFinished) this.#connection.close()
    this.#connection.finish(this)
  }

  override end(): void {
    this.#shared.inFlight.add(-1)
    this.#sending?.destroy()
    this.body.release()
    this.#memory?.release()
    this.#report()
  }

  get method(): string {
    return this.#request.method ?? ''
  }

  get url(): string {
    return this.#request.url ?? '/'
  }

  get headers(): IncomingHttpHeaders {
    return this.#request.headers
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress
  }

  get signal(): AbortSignal {
    return this.#connection.signal
  }

  #answer(): HttpReply | Promise<HttpReply> {
    const { application, inFlight, isStopping, limits } = this.#shared
    const { headers, httpVersion } = this.#request
    if (headers.host === undefined && httpVersion === '1.1')
      throw new HttpError(400, 'missing required Host header')
    if (isStopping()) throw new HttpError(503, 'server is stopping')
    if (inFlight.total > limits.requestsInFlightMax)
      throw new HttpError(503, 'too many requests are being served, try again later')
    this.#countHead()
    return this.before === undefined || this.#isParallel ? application.answer(this) : this.#answerInTurn()
  }

  async #answerInTurn(): Promise<HttpReply> {
    await new Promise<void>((resolve) => (this.onTurn = resolve))
    if (this.#isOver || !this.#request.socket.writable) throw new HttpError(503, 'the connection is closing')
    return await this.#shared.application.answer(this)
  }

  /**
   * Charges a large request head to the memory budget, because, like a body, it stays in memory for the whole request.
   * Its size is counted twice, for the raw and the decoded copy.
   */
  #countHead(): void {
    const { rawHeaders, url = '' } = this.#request
    let length = url.length
    for (const text of rawHeaders) length += text.length
    if (length > LARGE_HEAD_BYTES) this.body.holdMore(2 * length)
  }

  /** Replaces a large response that the node has no memory to keep, unless it confirms a write. */
  #fitting(answer: HttpReply): HttpReply {
    const { heldBytes = 0, mustBeSent = false } = answer
    if (heldBytes < LARGE_ANSWER_BYTES || mustBeSent || !callerMemory.isFullWith(heldBytes)) return answer
    discard(answer)
    return this.#errorReply(503, 'too many large responses are being sent, try again later')
  }

  /** Counts a response that is sent in parts: what it holds throughout, and its chunk until the client has taken it. */
  #count(body: Readable, { heldBytes = 0, isBackup = false }: HttpReply): void {
    const response = this.#response
    this.#isBackup = isBackup
    const count = (bytes: number): void => {
      if (this.#memory === undefined && (bytes < LARGE_ANSWER_BYTES || this.#isOver)) return
      // A pipelined response has no socket yet, so only its connection can be ended.
      const giveWay = () => (response.socket ? cutOff(response) : this.#request.socket.destroy())
      const caller = { progress: () => this.#progress, giveWay }
      this.#memory ??= callerMemory.open({
        use: 'responses',
        holder: this.holder?.(),
        caller,
      })
      this.#memory.resize(bytes)
    }
    count(heldBytes)
    response.on('drain', () => count(heldBytes))
    body.on('data', ({ length }: Uint8Array) => {
      this.#sentChunks++
      count(heldBytes + 2 * length)
    })
  }

  /** A pipelined response is as stalled as the one before it. A backup never gives way. */
  get #progress(): number | undefined {
    if (this.#isBackup) return undefined
    if (this.before instanceof Exchange) return this.before.#progress
    if (this.#response.writableLength === 0) return undefined
    // One chunk may be large. The socket of HTTP/2 also carries other responses.
    return this.#sentChunks + (this.#request instanceof Http2Request ? 0 : bytesTakenBy(this.#request.socket))
  }

  #send(given: HttpReply): void {
    const { sender, limits, logger } = this.#shared
    const response = this.#response
    if (this.#isOver) {
      discard(given)
      return
    }
    const answer = this.#fitting(given)
    const ends = endsConnection(this.#request)
    if (ends && isShort(answer)) {
      this.#refuse(answer)
      return
    }
    this.#sending = sender.send(response, answer, {
      close: ends || (this.after === undefined && this.#isLast(answer)),
      timeoutMs: limits.sendTimeoutMs,
      onBroken: (error) => {
        logger.warn(
          { path: this.#path, error: errorMessage(error) },
          'failed to stream an HTTP response; closing the connection',
        )
      },
    })
    const wholeBytes = isShort(answer) ? Buffer.byteLength(answer.body ?? '') : undefined
    if (this.#sending)
      this.#count(this.#sending, { ...answer, heldBytes: wholeBytes ?? answer.heldBytes ?? 0 })
  }

  #isLast({ isRead = false }: HttpReply): boolean {
    const { isStopping, shouldRebalance } = this.#shared
    return isStopping() || shouldRebalance(isRead) || this.#request.socket.readableEnded
  }

  #fail(error: unknown): void {
    if (this.#isOver) return
    if (this.#response.headersSent) {
      this.#response.destroy()
      return
    }
    if (!(error instanceof HttpError)) {
      this.#shared.logger.error(
        { error, path: this.#path },
        'an HTTP request failed unexpectedly; responding with 500',
      )
      this.#send(this.#errorReply(500, 'internal error'))
      return
    }
    const answer = this.#errorReply(error.status, error.message, error.headers)
    if (error instanceof BodyRefused) this.#refuse(answer)
    else this.#send(answer)
  }

  #errorReply(status: number, message: string, headers?: Readonly<Record<string, string>>): ShortReply {
    return serverErrorReply(this.#shared.errorBody, status, message, headers)
  }

  #refuse(answer: ShortReply): void {
    const { limits, sender } = this.#shared
    const { lingerMs, sendTimeoutMs: timeoutMs } = limits
    sender.sendAndClose(this.#request, this.#response, answer, { lingerMs, timeoutMs })
  }

  /**
   * Whether the client has disconnected. `destroyed` alone is not enough, because Node does not set it on a queued
   * pipelined response.
   */
  get #isOver(): boolean {
    return this.#response.destroyed || !this.isLinked
  }

  /** The request's path without the query string, which may contain user data. */
  get #path(): string | undefined {
    return this.#request.url?.split('?', 1)[0]
  }

  #report(): void {
    const { method, route } = this
    const { statusCode, writableFinished } = this.#response
    const status = writableFinished ? statusCode : CALLER_LEFT
    const seconds = (performance.now() - this.receivedAt) / 1_000
    const { logger, metrics } = this.#shared
    metrics.observe({ route, method, status, seconds, socket: this.#request.socket })
    if (logger.wantsDebug?.() === false) return
    logger.debug({ method, path: this.#path, status, ms: Math.round(seconds * 1_000) }, 'request')
  }
}
