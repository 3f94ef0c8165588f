/** On the main thread: serves the requests that one I/O worker forwards. */

import { assert, cloneableHolder, type Holder, TransitMap } from '../../../base/index.ts'
import { callerMemory, ownBytes, Usage } from '../../../base/system/index.ts'
import {
  checkBodySize,
  HttpError,
  type HttpReply,
  type HttpRequest,
  type RequestBody,
  requestAborted,
  type SharedServer,
  TOO_MUCH_DATA,
} from '../../http/index.ts'
import {
  errorOf,
  type HttpWorkerMessage,
  type MainMessage,
  type PassedReply,
  type PassedRequest,
  type Post,
  passedError,
  sharedClockMs,
} from './messages.ts'

type Part = Extract<HttpWorkerMessage, { kind: 'body' }>

/**
 * Beyond this many tracked connections, the abort controllers of idle ones are evicted. A connection's next request
 * creates a new controller.
 */
const IDLE_CALLERS_MAX = 1_000

/** The main thread's state for one of the worker's client connections. */
interface Caller {
  readonly controller: AbortController
  requests: number
}

export class PassedRequests {
  readonly #server: SharedServer
  readonly #post: Post<MainMessage>
  readonly #clockMs = sharedClockMs()
  readonly #callers = new Map<number, Caller>()
  readonly #bodies = new TransitMap<number, PassedBody>()
  readonly #answers = new Map<number, ResponseStream>()

  constructor(server: SharedServer, post: Post<MainMessage>) {
    this.#server = server
    this.#post = post
  }

  /** Handles a worker's message about a forwarded request. Returns false for other messages. */
  handle(message: HttpWorkerMessage): boolean {
    switch (message.kind) {
      case 'request':
        void this.#serve(message.request)
        return true
      case 'body':
        this.#bodies.get(message.id)?.receive(message)
        return true
      case 'more':
        this.#answers.get(message.id)?.next()
        return true
      case 'enough':
        void this.#answers.get(message.id)?.end()
        return true
      case 'left':
        this.#leave(message.caller, message.reason)
        return true
      default:
        return false
    }
  }

  /** Call this when the thread has ended. */
  close(): void {
    for (const caller of [...this.#callers.keys()]) this.#leave(caller, 'the connection was lost')
    const error = { status: 400, message: 'the request ended early', headers: {}, refusesBody: false }
    for (const [id, body] of [...this.#bodies.entries()]) body.receive({ kind: 'body', id, error })
    for (const answer of [...this.#answers.values()]) void answer.end()
  }

  async #serve(passed: PassedRequest): Promise<void> {
    const { application, logger } = this.#server
    const { id, method, url, headers, remoteAddress } = passed
    const caller = this.#callerOf(passed.caller)
    const { signal } = caller.controller
    const holder = (): Holder | undefined => cloneableHolder(request.holder?.())
    const body = new PassedBody(this.#server, this.#post, passed, holder)
    const receivedAt = passed.receivedMs - this.#clockMs
    const request: HttpRequest = {
      method,
      url,
      headers,
      remoteAddress,
      body,
      signal,
      receivedAt,
      route: 'none',
    }
    assert(this.#bodies.get(id) === undefined, 'a worker numbers its requests uniquely')
    this.#bodies.set(id, body)
    caller.requests++
    const finish = (): void => {
      body.release()
      this.#bodies.delete(id)
      this.#answers.delete(id)
      caller.requests--
    }
    try {
      const answering = application.answer(request)
      const reply = answering instanceof Promise ? await answering : answering
      this.#reply(id, request.route, { ...reply, holder: holder() }, finish)
    } catch (error) {
      if (!(error instanceof HttpError))
        logger.error(
          { error, path: url.split('?', 1)[0] },
          'an HTTP request failed unexpectedly; responding with 500',
        )
      this.#post({ kind: 'error', id, route: request.route, error: passedError(error) })
      finish()
    }
  }

  /** Sends a response to the worker, and calls `finish` once all of it has been sent. */
  #reply(
    id: number,
    route: string,
    { body, ...head }: HttpReply & Pick<PassedReply, 'holder'>,
    finish: () => void,
  ): void {
    const post = this.#post
    if (body === undefined || typeof body === 'string') {
      post({ kind: 'reply', id, route, reply: { ...head, ...(body !== undefined && { body }) } })
      finish()
      return
    }
    if (body instanceof Uint8Array) {
      const own = ownBytes(body)
      post({ kind: 'reply', id, route, reply: { ...head, body: own } }, own.buffer)
      finish()
      return
    }
    // A body with a single chunk is sent whole, so that it gets a Content-Length.
    const begun: string[] = []
    if (!(Symbol.asyncIterator in body)) {
      const pieces = body[Symbol.iterator]()
      for (let next = pieces.next(); ; next = pieces.next()) {
        if (next.done === true) {
          post({ kind: 'reply', id, route, reply: { ...head, body: begun.join('') } })
          finish()
          return
        }
        begun.push(next.value)
        if (begun.length > 1) break
      }
      this.#answers.set(id, new ResponseStream(id, begun, pieces, post, finish))
    } else {
      const chunks = body[Symbol.asyncIterator]()
      this.#answers.set(id, new ResponseStream(id, begun, chunks, post, finish))
    }
    post({ kind: 'reply', id, route, reply: { ...head, inPieces: true } })
  }

  #callerOf(id: number): Caller {
    const known = this.#callers.get(id)
    if (known !== undefined) return known
    if (this.#callers.size >= IDLE_CALLERS_MAX) {
      for (const [other, { requests }] of this.#callers) if (requests === 0) this.#callers.delete(other)
    }
    const caller = { controller: new AbortController(), requests: 0 }
    this.#callers.set(id, caller)
    return caller
  }

  #leave(id: number, reason: string): void {
    const caller = this.#callers.get(id)
    this.#callers.delete(id)
    if (caller !== undefined && caller.requests > 0) caller.controller.abort(requestAborted(reason))
  }
}

/** A streamed response. It sends one chunk each time that the worker requests one. */
class ResponseStream {
  readonly #id: number
  readonly #begun: string[]
  readonly #rest: Iterator<string> | AsyncIterator<Uint8Array>
  readonly #post: Post<MainMessage>
  readonly #onEnd: () => void
  /** The tail of the promise chain that serializes this stream's operations. */
  #last: Promise<void> = Promise.resolve()
  #isEnded = false

  constructor(
    id: number,
    begun: string[],
    rest: Iterator<string> | AsyncIterator<Uint8Array>,
    post: Post<MainMessage>,
    onEnd: () => void,
  ) {
    this.#id = id
    this.#begun = begun
    this.#rest = rest
    this.#post = post
    this.#onEnd = onEnd
  }

  next(): void {
    this.#last = this.#last.then(() => this.#next())
  }

  async #next(): Promise<void> {
    if (this.#isEnded) return
    const id = this.#id
    try {
      const piece = this.#begun.shift() ?? (await this.#take())
      if (this.#isEnded) return
      if (piece === undefined) this.#close()
      if (typeof piece !== 'object') this.#post({ kind: 'piece', id, piece })
      else {
        const own = ownBytes(piece)
        this.#post({ kind: 'piece', id, piece: own }, own.buffer)
      }
    } catch (error) {
      this.#close()
      this.#post({ kind: 'piece', id, failed: error instanceof Error ? error.message : String(error) })
    }
  }

  async #take(): Promise<string | Uint8Array | undefined> {
    const next = await this.#rest.next()
    return next.done === true ? undefined : next.value
  }

  /** Cancels the rest of the response. */
  async end(): Promise<void> {
    if (this.#isEnded) return
    this.#close()
    await this.#rest.return?.()
  }

  #close(): void {
    this.#isEnded = true
    this.#onEnd()
  }
}

/** The body of a request whose connection belongs to a worker. */
class PassedBody implements RequestBody {
  readonly #server: SharedServer
  readonly #post: Post<MainMessage>
  readonly #id: number
  readonly #holder: () => Holder | undefined
  /** The whole body, if it came with the request. */
  readonly #whole: Uint8Array | undefined
  /**
   * Bytes that the main thread has reserved from the memory budget. The worker reserves separately for the bytes that
   * it reads.
   */
  #takenBytes = 0
  readonly #memory = new Usage(callerMemory, () => ({ use: 'requests', holder: this.#holder() }))
  #isReleased = false
  #waiting: ((part: Part) => void) | undefined
  isOver: boolean

  constructor(
    server: SharedServer,
    post: Post<MainMessage>,
    { id, body }: PassedRequest,
    holder: () => Holder | undefined,
  ) {
    this.#holder = holder
    this.#server = server
    this.#post = post
    this.#id = id
    this.#whole = body
    this.isOver = body !== undefined
  }

  get hasArrived(): boolean {
    return this.#whole !== undefined
  }

  async read(bytesMax = this.#server.init.limits.bodyBytesMax): Promise<Buffer> {
    const bytes = this.#whole ?? (await this.#requestBody('whole', bytesMax)) ?? new Uint8Array(0)
    this.isOver = true
    checkBodySize(bytes.byteLength, bytesMax)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  async *stream(bytesMax = this.#server.init.limits.loadBytesMax): AsyncGenerator<Uint8Array> {
    if (this.#whole !== undefined) {
      checkBodySize(this.#whole.byteLength, bytesMax)
      if (this.#whole.byteLength > 0) yield this.#whole
      return
    }
    for (;;) {
      const part = await this.#requestBody('part', bytesMax)
      if (part === undefined) break
      yield part
    }
    this.isOver = true
  }

  holdMore(bytes: number): void {
    if (!this.#memory.trySet(Math.min(this.#takenBytes + bytes, callerMemory.limitBytes)))
      throw new HttpError(503, TOO_MUCH_DATA)
    this.#takenBytes += bytes
  }

  holdAtLeast(bytes: number): void {
    const missing = bytes - this.#takenBytes - (this.#whole?.byteLength ?? 0)
    if (!this.#isReleased && missing > 0) this.holdMore(missing)
  }

  release(): void {
    this.#isReleased = true
    this.#memory.set(0)
    this.#takenBytes = 0
  }

  receive(part: Part): void {
    this.#waiting?.(part)
    this.#waiting = undefined
  }

  async #requestBody(how: 'whole' | 'part', bytesMax: number): Promise<Uint8Array | undefined> {
    const arrived = new Promise<Part>((resolve) => (this.#waiting = resolve))
    this.#post({ kind: 'read', id: this.#id, how, bytesMax, holder: this.#holder() })
    const { chunk, error } = await arrived
    if (error !== undefined) throw errorOf(error)
    return chunk
  }
}
