/** In an I/O worker: runs an HTTP server on the port of the main thread's server. */

import { isDeepStrictEqual } from 'node:util'
import type { MessagePort } from 'node:worker_threads'
import { CallClient, Counters, errorMessage, type Logger, TransitMap } from '../../../base/index.ts'
import { Outbox, ownBytes, SharedCounts } from '../../../base/system/index.ts'
import {
  ApplicationServer,
  type HttpApplication,
  type HttpHost,
  type HttpInterceptor,
  type HttpReply,
  type HttpRequest,
  type HttpServerInit,
} from '../../http/index.ts'
import {
  errorOf,
  type HttpWorkerData,
  type HttpWorkerMessage,
  type MainMessage,
  type PassedReply,
  type Post,
  passedError,
  sharedClockMs,
  type ThreadReport,
} from './messages.ts'

const REPORT_MS = 250

export interface HttpWorkerContext {
  /** Forwards the requests that the worker cannot serve to the main thread. */
  readonly main: ForwardingApplication
  /** Calls the methods of the server's `callable` on the main thread. */
  readonly calls: CallClient
  readonly host: HttpHost
  readonly logger: Logger
  readonly counters: Counters
}

export interface WorkerInterceptor {
  readonly interceptor: HttpInterceptor
  /** Called before the server listens. */
  start(): Promise<void>
  /** Called after the server's last request. */
  stop(): void
}

/**
 * Runs this worker's HTTP server. The callback parameters cannot be part of `data`, because functions cannot be sent
 * between threads.
 */
export function serveHttp(
  port: MessagePort,
  data: HttpWorkerData,
  createApplication: (context: HttpWorkerContext, data: HttpWorkerData) => HttpApplication,
  errorBody?: HttpServerInit['errorBody'],
  intercept?: (calls: CallClient) => WorkerInterceptor,
): void {
  const outbox = new Outbox<HttpWorkerMessage>((messages, transfer) => port.postMessage(messages, transfer))
  const post = outbox.add
  const counters = new Counters()
  const logger = loggerOf(post, data.logsDebug)
  const main = new ForwardingApplication(post, data.headers)
  const calls = new CallClient(post)
  const create = (host: HttpHost) => createApplication({ main, calls, host, logger, counters }, data)
  const intercepting = intercept?.(calls)
  const server = new ApplicationServer(
    { createApplication: create, logger, counters, interceptor: intercepting?.interceptor },
    { ...data.init, errorBody },
    new SharedCounts(data.counts, data.thread),
  )
  const reports = new Reports(server, counters)
  const report = (): void => {
    if (reports.hasChanges) post({ kind: 'report', report: reports.next() })
  }
  const reporting = setInterval(() => {
    server.makeRoom()
    report()
  }, REPORT_MS)
  const stop = async (): Promise<void> => {
    await server.stop()
    intercepting?.stop()
    clearInterval(reporting)
    report()
    post({ kind: 'stopped' })
  }
  port.on('message', (messages: readonly MainMessage[]) => {
    for (const message of messages) {
      if (main.handle(message)) continue
      if (message.kind === 'answer') calls.receive(message.answer)
      else if (message.kind === 'stop') void stop()
      else if (message.kind === 'close') server.closeConnection(message.connection)
      else if (message.kind === 'collect') {
        void reports.full().then((report) => post({ kind: 'collected', report }))
      }
    }
  })
  port.on('close', () => void stop())
  const starting = intercepting?.start().then(() => server.start()) ?? server.start()
  starting.then(
    () => post({ kind: 'listening' }),
    (error: unknown) => post({ kind: 'listening', error: errorMessage(error) }),
  )
}

/** Computes the increase of the worker's counts since its last report. */
class Reports {
  readonly #server: ApplicationServer
  readonly #counters: Counters
  #reported = { requests: 0, ms: 0 }
  #counts: ReturnType<Counters['toJSON']> = {}

  constructor(server: ApplicationServer, counters: Counters) {
    this.#server = server
    this.#counters = counters
  }

  get hasChanges(): boolean {
    if (this.#server.metrics.totals.requests !== this.#reported.requests) return true
    // An app's reads are counted without being requests.
    return !isDeepStrictEqual(this.#counters.toJSON(), this.#counts)
  }

  next(): ThreadReport {
    const now = { ...this.#server.metrics.totals }
    const counts = this.#counters.toJSON()
    const counters = Object.keys(counts).map((group) => [
      group,
      increase(counts[group] ?? {}, this.#counts[group]),
    ])
    const report = { ...increase(now, this.#reported), counters: Object.fromEntries(counters) }
    this.#reported = now
    this.#counts = counts
    return report
  }

  async full() {
    const metrics = await this.#server.metrics.json()
    const connections = this.#server.openConnections
    return { ...this.next(), connections, metrics }
  }
}

function increase<Counts extends Readonly<Record<string, number>>>(now: Counts, before?: Counts): Counts {
  const increases = Object.entries(now).map(([name, count]) => [name, count - (before?.[name] ?? 0)])
  return Object.fromEntries(increases)
}

/** Creates a logger that forwards its messages to the main thread, which writes the log. */
function loggerOf(
  post: (message: HttpWorkerMessage) => void,
  logsDebug: boolean,
  added: object = {},
): Logger {
  const at =
    (level: 'debug' | 'info' | 'warn' | 'error'): Logger['info'] =>
    (fields, message) =>
      post({ kind: 'log', level, fields: plain({ ...added, ...fields }), message })
  return {
    debug: logsDebug ? at('debug') : () => {},
    info: () => {}, // dropped, because the main thread logs the same messages
    warn: at('warn'),
    error: at('error'),
    child: (fields) => loggerOf(post, logsDebug, { ...added, ...fields }),
    wantsDebug: () => logsDebug,
  }
}

/** Replaces errors by their messages, so that the fields can be cloned. */
function plain(fields: object): object {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      name,
      value instanceof Error ? errorMessage(value) : value,
    ]),
  )
}

/**
 * A body up to this size is forwarded with its request if it has already arrived. The main thread requests other bodies
 * on demand, and decides how long to wait for them.
 */
const SENT_BYTES_MAX = 64 * 1024
const NOTHING = new Uint8Array(0)
/** How many response chunks are prefetched. */
const PIECES_MAX = 4

interface Passed {
  readonly request: HttpRequest
  readonly resolve: (reply: HttpReply) => void
  readonly reject: (error: Error) => void
  /** The iterator over the request body, while it is being streamed. */
  parts?: AsyncIterator<Uint8Array>
}

/** Forwards requests to the main thread's application, and receives its responses. */
class ForwardingApplication implements HttpApplication {
  readonly #post: Post<HttpWorkerMessage>
  readonly #clockMs = sharedClockMs()
  readonly headers: HttpApplication['headers']
  readonly #passed = new TransitMap<number, Passed>()
  readonly #answers = new Map<number, StreamedResponse>()
  /** Connection ids, keyed by each connection's abort signal. */
  readonly #callers = new WeakMap<AbortSignal, number>()
  #lastId = 0
  #lastCaller = 0

  constructor(post: Post<HttpWorkerMessage>, headers: HttpApplication['headers']) {
    this.#post = post
    this.headers = headers
  }

  async answer(request: HttpRequest): Promise<HttpReply> {
    const length = lengthOf(request)
    if (length === 0) return await this.#pass(request, NOTHING)
    // Wait one event loop iteration, so that Node parses any body bytes that arrived with the head.
    if (length <= SENT_BYTES_MAX) await new Promise(setImmediate)
    const isSent = length <= SENT_BYTES_MAX && request.body.hasArrived
    return await this.#pass(request, isSent ? await request.body.read(SENT_BYTES_MAX) : undefined)
  }

  /** Forwards a request to the main thread. The `read` parameter is the request body, if it has already been consumed. */
  #pass(request: HttpRequest, read: Uint8Array | undefined): Promise<HttpReply> {
    const id = ++this.#lastId
    const { method, url, headers, remoteAddress } = request
    return new Promise((resolve, reject) => {
      this.#passed.set(id, { request, resolve, reject })
      const caller = this.#callerOf(request.signal)
      const receivedMs = request.receivedAt + this.#clockMs
      const body = read && ownBytes(read)
      this.#post({
        kind: 'request',
        request: { id, caller, method, url, headers, remoteAddress, receivedMs, body },
      })
    })
  }

  /** Handles the main thread's message about a forwarded request. Returns false for other messages. */
  handle(message: MainMessage): boolean {
    switch (message.kind) {
      case 'reply':
        this.#settle(message, ({ resolve, request }) => {
          request.holder = () => message.reply.holder
          resolve(this.#replyOf(message.id, message.reply))
        })
        return true
      case 'error':
        this.#settle(message, ({ reject }) => reject(errorOf(message.error)))
        return true
      case 'read':
        void this.#read(message)
        return true
      case 'piece':
        this.#answers.get(message.id)?.take(message)
        return true
      default:
        return false
    }
  }

  #settle({ id, route }: { id: number; route: string }, settle: (passed: Passed) => void): void {
    const passed = this.#passed.get(id)
    this.#passed.delete(id)
    if (passed === undefined) return
    passed.request.route = route
    settle(passed)
  }

  #replyOf(id: number, { inPieces, ...reply }: PassedReply): HttpReply {
    if (inPieces !== true) return reply
    const answer = new StreamedResponse(
      () => this.#post({ kind: 'more', id }),
      (isOver) => {
        this.#answers.delete(id)
        if (!isOver) this.#post({ kind: 'enough', id })
      },
    )
    this.#answers.set(id, answer)
    return { ...reply, body: answer }
  }

  #callerOf(signal: AbortSignal): number {
    const known = this.#callers.get(signal)
    if (known !== undefined) return known
    const caller = ++this.#lastCaller
    this.#callers.set(signal, caller)
    const leave = (): void => this.#post({ kind: 'left', caller, reason: errorMessage(signal.reason) })
    signal.addEventListener('abort', leave, { once: true })
    return caller
  }

  async #read({ id, how, bytesMax, holder }: Extract<MainMessage, { kind: 'read' }>): Promise<void> {
    const passed = this.#passed.get(id)
    if (passed === undefined) return // the response has already arrived
    passed.request.holder = () => holder
    const { body } = passed.request
    try {
      let chunk: Uint8Array | undefined
      if (how === 'whole') chunk = await body.read(bytesMax)
      else {
        passed.parts ??= body.stream(bytesMax)[Symbol.asyncIterator]()
        const next = await passed.parts.next()
        chunk = next.done === true ? undefined : next.value
      }
      const own = chunk && ownBytes(chunk)
      this.#post({ kind: 'body', id, chunk: own }, ...(own === undefined ? [] : [own.buffer]))
    } catch (error) {
      this.#post({ kind: 'body', id, error: passedError(error) })
    }
  }
}

/** The length of the body. `Infinity` if it is not declared, or the client waits for `100 Continue`. */
function lengthOf({ headers }: HttpRequest): number {
  if (headers['transfer-encoding'] !== undefined || headers.expect !== undefined)
    return Number.POSITIVE_INFINITY
  return Number(headers['content-length'] ?? 0)
}

/** A response streamed from the main thread, with backpressure. */
class StreamedResponse implements AsyncIterableIterator<Uint8Array> {
  readonly #requestChunk: () => void
  readonly #onEnd: (isOver: boolean) => void
  readonly #pieces: Extract<MainMessage, { kind: 'piece' }>[] = []
  #waiting: (() => void) | undefined
  #requested = 0
  #isEnded = false

  constructor(ask: () => void, onEnd: (isOver: boolean) => void) {
    this.#requestChunk = ask
    this.#onEnd = onEnd
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  take(piece: Extract<MainMessage, { kind: 'piece' }>): void {
    this.#pieces.push(piece)
    this.#waiting?.()
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#isEnded) return { done: true, value: undefined }
    for (; this.#requested < PIECES_MAX; this.#requested++) this.#requestChunk()
    if (this.#pieces.length === 0) await new Promise<void>((resolve) => (this.#waiting = resolve))
    const next = this.#pieces.shift()
    this.#requested--
    if (next?.piece === undefined) {
      this.#end(true)
      if (next?.failed !== undefined) throw new Error(next.failed)
      return { done: true, value: undefined }
    }
    return { done: false, value: typeof next.piece === 'string' ? Buffer.from(next.piece) : next.piece }
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    this.#end(false)
    this.#waiting?.()
    return { done: true, value: undefined }
  }

  #end(isOver: boolean): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#onEnd(isOver)
  }
}
