/** Serves the calls that arrive on one stream. The stream's owner decides about permissions and limits. */
import { DebrosError, errorMessage, type Logger, TransitMap } from '../../base/index.ts'
import { errorToWire } from '../errors.ts'
import { RpcFrame, type RpcRequest } from '../generated/rpc.ts'
import { RPC_PART_BYTES, RPC_RESPONSE_BYTES_MAX } from '../limits.ts'
import { checkInteger, checkName, decodeFrame, malformed } from '../malformed.ts'
import type { CallHead } from './caller.ts'
import { FrameStream, type FrameStreamComponents } from './frame-stream.ts'
import { IncomingMessage, OutgoingMessage, OutgoingStream, TurnSender } from './messages.ts'

/** The most bytes of error responses that a peer may leave unread. */
const UNREAD_BYTES_MAX = 1024 * 1024

/**
 * A keepalive frame, addressed to a nonexistent call. Callers of all versions ignore it, but count its bytes as
 * activity.
 */
const PROGRESS = RpcFrame.encode({ call: 0, responsePart: new Uint8Array() })

/** The server resources that in-flight calls use. */
export interface CallLoad {
  readonly calls: number
  readonly requestBytes: number
  readonly responseBytes: number
  /** Of streamed responses. No limit of a connection counts them, or paused streams would fail its other calls. */
  readonly chunkBytes: number
}

export const NO_LOAD: CallLoad = Object.freeze({ calls: 0, requestBytes: 0, responseBytes: 0, chunkBytes: 0 })

export function addLoads(a: CallLoad, b: CallLoad): CallLoad {
  return {
    calls: a.calls + b.calls,
    requestBytes: a.requestBytes + b.requestBytes,
    responseBytes: a.responseBytes + b.responseBytes,
    chunkBytes: a.chunkBytes + b.chunkBytes,
  }
}

export interface IncomingCall extends CallHead {
  readonly method: string
  readonly sizeBytes: number
  /** The caller's identity, set by the stream's owner. */
  caller?: object | undefined
}

/**
 * Responds with a message or a stream. The signal is aborted when the response is no longer needed: the call was
 * cancelled, or the caller has left.
 */
export type CallHandler = (
  request: Uint8Array,
  signal: AbortSignal,
) => Promise<Uint8Array | AsyncIterable<Uint8Array>>

/** A promise delays the rejection, and with it the caller's retry. The request is dropped meanwhile. */
export type CallRefusal = DebrosError | Promise<DebrosError>

interface AnswererInit {
  readonly frameBytesMax: number
  /** Returns the handler of a call, or the reason why it is rejected. */
  readonly admit: (call: IncomingCall) => CallHandler | CallRefusal
  /** Reports how the load changes when a call begins, is answered or ends. */
  readonly onLoad: (change: CallLoad) => void
  /** Whether there is room to queue a response of this size. */
  readonly hasRoom: (responseBytes: number) => boolean
  readonly onClosed: (error: Error | undefined) => void
  /** How long a caller may apply backpressure to a streamed response. @default forever */
  readonly pauseMsMax?: number
  /** Another thread that serves calls on this stream. @default none */
  readonly other?: OtherAnswerer
}

/** A server in another thread that handles some of this stream's calls. It sends its frames with `Answerer.send`. */
interface OtherAnswerer {
  /**
   * Whether the other thread serves this call. That thread also receives all frames for calls that this thread does not
   * know.
   */
  answers(call: number, request: RpcRequest): boolean
  receive(frame: Uint8Array): void
  /** Called when the send queue has drained. */
  onDrained(): void
}

interface Call {
  readonly id: number
  readonly incoming: IncomingCall
  readonly handler: CallHandler
  readonly request: IncomingMessage
  readonly requestBytes: number
  readonly abort: AbortController
  /** Whether the handler is running. Until it finishes, the call counts towards the load, even if it was cancelled. */
  running: boolean
  response: OutgoingMessage | undefined
  responseBytes: number
  isSendingChunk?: boolean
  stream: OutgoingStream | undefined
}

export class Answerer {
  readonly #logger: Logger
  readonly #init: AnswererInit
  readonly #calls = new TransitMap<number, Call>()
  readonly #stream: FrameStream
  readonly #sender: TurnSender
  /** The time of the last activity, and the total bytes sent and received at that time. */
  #activity = { ms: performance.now(), bytes: 0 }
  #reportedBytes = 0

  constructor(components: FrameStreamComponents & { readonly logger: Logger }, init: AnswererInit) {
    this.#logger = components.logger
    this.#init = init
    this.#stream = new FrameStream(components, {
      frameBytesMax: init.frameBytesMax,
      onFrame: (frame) => this.#onFrame(frame),
      onDrained: () => {
        this.#sender.sendMore()
        init.other?.onDrained()
      },
      onClosed: (error) => this.#onClosed(error),
      waitsForTurn: true,
    })
    this.#stream.onBlocked = 'drop'
    this.#sender = new TurnSender(this.#stream)
  }

  /** Calls that have not been answered completely. */
  get calls(): number {
    return this.#calls.size
  }

  /**
   * Whether progress depends on the caller: a request has only partly arrived, or responses are queued under
   * backpressure.
   */
  get waitsForCaller(): boolean {
    return this.#stream.queuedBytes > 0 || this.isReceiving
  }

  /** Whether a request has only partly arrived. */
  get isReceiving(): boolean {
    return [...this.#calls.values()].some(({ request }) => !request.finished)
  }

  get bytesReceived(): number {
    return this.#stream.bytesReceived
  }

  get bytesSent(): number {
    return this.#stream.bytesSent
  }

  /** How long the caller has neither sent nor read anything. Activity is only sampled when this method is called. */
  silentMs(): number {
    const nowMs = performance.now()
    const bytes = this.bytesSent + this.#stream.bytesReceived
    if (bytes !== this.#activity.bytes) this.#activity = { ms: nowMs, bytes }
    return nowMs - this.#activity.ms
  }

  /**
   * Sends a keepalive while a large request is arriving. Call this periodically. Without it, the caller could not tell
   * a slow upload from a dead peer, because buffers hide progress and pings queue behind the request. Keepalives stop
   * once the request is complete, or a node whose handlers hang would seem alive.
   */
  reportProgress(): void {
    const { bytesReceived, queuedBytes, isWithinFrame } = this.#stream
    if (bytesReceived === this.#reportedBytes || queuedBytes > 0) return
    if (isWithinFrame || this.waitsForCaller) this.send(PROGRESS)
    this.#reportedBytes = bytesReceived
  }

  /** Sends a frame on behalf of the `OtherAnswerer` thread. Returns false to signal backpressure, until `onDrained`. */
  send(frame: Uint8Array): boolean {
    this.#stream.send(frame)
    return this.#stream.queuedBytes < RPC_PART_BYTES
  }

  close(): void {
    void this.#stream.close()
  }

  abort(why: string): void {
    this.#stream.abort(new Error(why))
  }

  /** Whether any in-flight call matches the predicate. */
  has(concerns: (call: IncomingCall) => boolean): boolean {
    return [...this.#calls.values()].some(({ incoming }) => concerns(incoming))
  }

  /** Ends calls with an error, even if part of the response has been sent. */
  refuse(error: DebrosError, concerns: (call: IncomingCall) => boolean): void {
    for (const call of [...this.#calls.values()]) {
      if (!concerns(call.incoming)) continue
      this.#sendError(call.id, error)
      this.#end(call, error)
    }
  }

  /** Ends the calls whose responses wait for the caller. */
  dropResponses(error: DebrosError): void {
    const waiting = new Set(
      [...this.#calls.values()]
        .filter(({ responseBytes, isSendingChunk }) => responseBytes > 0 || isSendingChunk)
        .map(({ incoming }) => incoming),
    )
    this.refuse(error, (incoming) => waiting.has(incoming))
  }

  #onClosed(error: Error | undefined): void {
    for (const call of [...this.#calls.values()]) this.#end(call, new Error('the caller is gone'))
    this.#init.onClosed(error)
  }

  #onFrame(bytes: Uint8Array): void {
    const frame = decodeFrame('RPC frame', () => RpcFrame.decode(bytes))
    const id = checkInteger(frame.call, 'call')
    const call = this.#calls.get(id)
    const { other } = this.#init
    const isOthers =
      other !== undefined &&
      call === undefined &&
      (frame.request === undefined || other.answers(id, frame.request))
    if (isOthers) {
      other.receive(bytes)
    } else if (frame.request !== undefined) {
      if (call !== undefined) throw malformed(`call ${id} begins twice`)
      const { namespace, timeoutMs, requestId, data } = frame.request
      const method = checkName(frame.request.method, 'method')
      const sizeBytes = checkInteger(frame.request.sizeBytes, 'request size')
      this.#begin(id, { method, sizeBytes, namespace, timeoutMs, requestId, caller: undefined }, data)
    } else if (frame.requestPart !== undefined) {
      // Ignore chunks for unknown calls, since chunks of a rejected call may still be in flight.
      if (call !== undefined) this.#take(call, frame.requestPart)
    } else if (frame.cancel !== undefined) {
      if (call !== undefined) this.#end(call, new Error('the caller cancelled'))
    } else if (frame.credit !== undefined) {
      call?.stream?.grant(frame.credit)
    } else {
      throw malformed('an RPC frame without a body')
    }
  }

  #begin(id: number, incoming: IncomingCall, data: Uint8Array): void {
    const handler = this.#init.admit(incoming)
    if (handler instanceof DebrosError) {
      this.#sendError(id, handler)
      return
    }
    if (handler instanceof Promise) {
      void handler.then((error) => this.#sendError(id, error))
      return
    }
    const requestBytes = incoming.sizeBytes
    const call: Call = {
      id,
      incoming,
      handler,
      request: new IncomingMessage(requestBytes),
      requestBytes,
      abort: new AbortController(),
      running: false,
      response: undefined,
      responseBytes: 0,
      stream: undefined,
    }
    this.#calls.set(id, call)
    this.#init.onLoad({ ...NO_LOAD, calls: 1, requestBytes })
    this.#take(call, data)
  }

  #take(call: Call, data: Uint8Array): void {
    const request = call.request.add(data)
    if (request !== undefined) void this.#run(call, request)
  }

  async #run(call: Call, request: Uint8Array): Promise<void> {
    const { signal } = call.abort
    call.running = true
    try {
      const response = await call.handler(request, signal)
      if (!(response instanceof Uint8Array)) await this.#respondInParts(call, response)
      else if (!signal.aborted) this.#respond(call, response)
    } catch (error) {
      if (!signal.aborted) this.#fail(call, error)
    } finally {
      call.running = false
      if (signal.aborted) this.#release(call)
    }
  }

  #fail(call: Call, error: unknown): void {
    this.#sendError(call.id, error instanceof DebrosError ? error : this.#internal(call, error))
    this.#end(call, undefined)
  }

  #respond(call: Call, response: Uint8Array): void {
    const { id } = call
    if (response.length > RPC_RESPONSE_BYTES_MAX) {
      const message = `a response of ${response.length} bytes; ${RPC_RESPONSE_BYTES_MAX} are allowed`
      throw new DebrosError('RPC_RESPONSE_TOO_LARGE', message, { outcome: 'unknown' })
    }
    if (!this.#init.hasRoom(response.length)) {
      const message = 'too many responses wait to be sent'
      throw new DebrosError('RPC_BUSY', message, { retryable: true, outcome: 'unknown' })
    }
    call.responseBytes = response.length
    this.#init.onLoad({ ...NO_LOAD, responseBytes: response.length })
    call.response = new OutgoingMessage(response, {
      call: id,
      head: { response: { sizeBytes: response.length } },
      onSent: () => this.#end(call, undefined),
    })
    this.#sender.add(call.response)
  }

  /** Streams a response. Closes the `chunks` iterator if the caller cancels. */
  async #respondInParts(call: Call, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { pauseMsMax = Infinity } = this.#init
    const stream = new OutgoingStream(this.#sender, { call: call.id, signal: call.abort.signal, pauseMsMax })
    call.stream = stream
    for await (const chunk of chunks) {
      call.isSendingChunk = true
      this.#init.onLoad({ ...NO_LOAD, chunkBytes: chunk.length })
      try {
        await stream.send(chunk)
      } finally {
        call.isSendingChunk = false
        this.#init.onLoad({ ...NO_LOAD, chunkBytes: -chunk.length })
      }
    }
    await stream.end()
    this.#end(call, undefined)
  }

  /** Removes a call. A `reason` means that the caller is gone, and aborts the handler. */
  #end(call: Call, reason: Error | undefined): void {
    if (!this.#calls.delete(call.id)) return
    if (reason !== undefined) call.abort.abort(reason)
    if (call.response?.finished === false) this.#sender.remove(call.response)
    if (reason === undefined || !call.running) this.#release(call)
  }

  #release(call: Call): void {
    const { requestBytes, responseBytes } = call
    this.#init.onLoad({ ...NO_LOAD, calls: -1, requestBytes: -requestBytes, responseBytes: -responseBytes })
  }

  #sendError(id: number, error: DebrosError): void {
    const stream = this.#stream
    stream.send(RpcFrame.encode({ call: id, error: errorToWire(error) }))
    if (stream.queuedBytes > UNREAD_BYTES_MAX) stream.abort(new Error('the peer does not read its answers'))
  }

  #internal(call: Call, error: unknown): DebrosError {
    this.#logger.error({ method: call.incoming.method, error: errorMessage(error) }, 'an RPC handler failed')
    return new DebrosError('RPC_INTERNAL', 'internal error', { outcome: 'unknown', cause: error })
  }
}
