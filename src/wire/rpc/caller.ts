/**
 * The RPC client for one peer. It opens a stream on the first call and reuses it. A response is either a message or a
 * byte stream with backpressure.
 */
import {
  callTimeout,
  DebrosError,
  errorMessage,
  TIMER_MS_MAX,
  TransitMap,
  toError,
} from '../../base/index.ts'
import { errorFromWire } from '../errors.ts'
import { RpcFrame } from '../generated/rpc.ts'
import { RPC_FRAME_BYTES_MAX, RPC_RESPONSE_BYTES_MAX, STREAM_WINDOW_BYTES } from '../limits.ts'
import { checkInteger, decodeFrame, malformed } from '../malformed.ts'
import { ChunkQueue } from './chunk-queue.ts'
import type { FrameStream, FrameStreamInit } from './frame-stream.ts'
import { IncomingMessage, OutgoingMessage, TurnSender } from './messages.ts'

const OPEN_TIMEOUT_MS = 5_000

/** The metadata of a call besides its method. Calls between cluster members have none. */
export interface CallHead {
  readonly namespace?: string | undefined
  readonly timeoutMs?: number | undefined
  readonly requestId?: string | undefined
}

interface CallInit {
  readonly method: string
  readonly request: Uint8Array
  readonly head?: CallHead
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

interface RpcCallerInit {
  /** Opens a stream for frames. Gives up when the signal aborts. */
  readonly open: (init: FrameStreamInit, signal: AbortSignal) => Promise<FrameStream>
  /**
   * The handshake call that starts every stream. Other calls are pipelined behind it, without waiting for its response.
   * @default none
   */
  readonly greeting?: () => Pick<CallInit, 'method' | 'request'>
  readonly onGreeted?: (response: Uint8Array) => void
  /** Called when there are no more calls and no stream. */
  readonly onIdle?: () => void
  /** Called when the stream has opened. */
  readonly onOpened?: () => void
  /** Called when the stream has been lost. */
  readonly onLost?: () => void
}

interface Call {
  readonly id: number
  readonly request: OutgoingMessage
  /** Whether the whole request has been written to the connection, so that the peer may have handled it. */
  sent: boolean
  response: IncomingMessage | undefined
  chunks: ReceivedStream | undefined
  /** Settles the caller's promise with a response, a stream or an error. */
  readonly settle: (result: unknown) => void
  /** Stops listening to the caller's signal. */
  readonly release: () => void
}

/** Opens streams of frames, and makes calls on them. */
export class RpcCaller {
  readonly #init: RpcCallerInit
  readonly #calls = new TransitMap<number, Call>()
  #lastId = 0
  #opening = false
  #closed = false
  #session: { readonly stream: FrameStream; readonly sender: TurnSender } | undefined

  constructor(init: RpcCallerInit) {
    this.#init = init
  }

  /** The number of calls in flight, including those with a partly received response. */
  get calls(): number {
    return this.#calls.size
  }

  /** Bytes received on the present stream; undefined while there is none. */
  get bytesReceived(): number | undefined {
    return this.#session?.stream.bytesReceived
  }

  /** Makes a unary call. Rejects with `PEER_UNREACHABLE`, `PEER_CALL_LOST`, `PEER_CALL_TIMEOUT`, or the peer's error. */
  async call(init: CallInit): Promise<Uint8Array> {
    const response = await this.#start(init)
    if (response instanceof Uint8Array) return response
    response.cancel()
    throw malformed(`${init.method} was answered by a stream`)
  }

  /**
   * Makes a call with a streamed response. Resolves when the stream begins, after which the timeout no longer applies.
   * The stream can be read once, and ending the iteration ends the call.
   */
  async stream(init: CallInit): Promise<AsyncIterable<Uint8Array>> {
    const response = await this.#start(init)
    if (response instanceof Uint8Array) throw malformed(`${init.method} was not answered by a stream`)
    return response
  }

  #start(init: CallInit): Promise<Uint8Array | ReceivedStream> {
    return new Promise((resolve, reject) => {
      const { method, signal } = init
      const settle = (result: unknown): void => {
        clearTimeout(timer)
        if (result instanceof Uint8Array || result instanceof ReceivedStream) resolve(result)
        else reject(result)
      }
      const release = (): void => signal?.removeEventListener('abort', onAbort)
      const call = this.#newCall(init, settle, release)
      const giveUp = (reason: unknown): void => {
        this.#end(call, reason)
        this.#cancel(call)
      }
      const onAbort = (): void => giveUp(signal?.reason)
      const timeoutMs = Math.min(init.timeoutMs, TIMER_MS_MAX)
      const timer = setTimeout(() => giveUp(timedOut(method, call, timeoutMs, !!this.#session)), timeoutMs)
      signal?.addEventListener('abort', onAbort)
      this.#calls.set(call.id, call)
      if (this.#closed) this.#end(call, unreachable('the connection was closed'))
      else if (this.#session !== undefined) this.#session.sender.add(call.request)
      else void this.#open()
    })
  }

  #newCall(
    { method, request, head = {} }: Pick<CallInit, 'method' | 'request' | 'head'>,
    settle: Call['settle'],
    release: Call['release'],
  ): Call {
    const { namespace, timeoutMs, requestId } = head
    this.#lastId += 1
    const id = this.#lastId
    const call: Call = {
      id,
      request: new OutgoingMessage(request, {
        call: id,
        head: { request: { method, sizeBytes: request.length, namespace, timeoutMs, requestId } },
        onSent: () => {
          call.sent = true
        },
      }),
      sent: false,
      response: undefined,
      chunks: undefined,
      settle,
      release,
    }
    return call
  }

  /** Closes the stream, and fails all pending and future calls. */
  close(why = 'this node stops'): void {
    this.#closed = true
    for (const call of [...this.#calls.values()]) this.#end(call, lost(call, why))
    void this.#session?.stream.close()
  }

  /** Resets the stream, as if it had been lost. The next call opens another one. */
  abort(why: string): void {
    this.#session?.stream.abort(new Error(why))
  }

  async #open(): Promise<void> {
    if (this.#opening) return
    this.#opening = true
    try {
      const stream = await this.#init.open(
        {
          frameBytesMax: RPC_FRAME_BYTES_MAX,
          onFrame: (frame) => this.#onFrame(frame),
          onDrained: () => this.#session?.sender.sendMore(),
          onClosed: (error) => this.#lost(error),
          waitsForTurn: true,
        },
        AbortSignal.timeout(OPEN_TIMEOUT_MS),
      )
      const sender = new TurnSender(stream)
      this.#session = { stream, sender }
      this.#init.onOpened?.()
      // The stream may have closed before `open` resolved, so check for that now.
      if (stream.closed) this.#lost(undefined)
      if (this.#closed) void stream.close()
      const waiting = [...this.#calls.values()]
      this.#greet(sender)
      for (const call of waiting) sender.add(call.request)
    } catch (error) {
      for (const call of [...this.#calls.values()]) this.#end(call, unreachable(errorMessage(error), error))
    } finally {
      this.#opening = false
      this.#checkIdle()
    }
  }

  /** Sends the handshake call. If it fails, the peer fails every call with the same error. */
  #greet(sender: TurnSender): void {
    const greeting = this.#init.greeting?.()
    if (greeting === undefined) return
    const settle = (result: unknown): void => {
      if (result instanceof Uint8Array) this.#init.onGreeted?.(result)
    }
    const call = this.#newCall(greeting, settle, () => {})
    this.#calls.set(call.id, call)
    sender.add(call.request)
  }

  #lost(error: Error | undefined): void {
    this.#session = undefined
    this.#init.onLost?.()
    const why = error?.message ?? 'the peer ended the stream'
    for (const call of [...this.#calls.values()]) this.#end(call, lost(call, why))
    this.#checkIdle()
  }

  #checkIdle(): void {
    if (this.#session === undefined && !this.#opening && this.#calls.size === 0) this.#init.onIdle?.()
  }

  /** Removes a call. Passes the result to its caller, or the error to the reader of its stream. */
  #end(call: Call, result: unknown): void {
    if (!this.#calls.delete(call.id)) return
    call.release()
    if (call.chunks === undefined) call.settle(result)
    else call.chunks.fail(toError(result))
  }

  #forget(call: Call): boolean {
    call.release()
    return this.#calls.delete(call.id)
  }

  /** Removes an abandoned call from the stream, and informs the other side if any of it was sent. */
  #cancel(call: Call): void {
    const session = this.#session
    if (session === undefined) return
    session.sender.remove(call.request)
    if (call.request.started) session.stream.send(RpcFrame.encode({ call: call.id, cancel: {} }))
  }

  #onFrame(bytes: Uint8Array): void {
    const frame = decodeFrame('RPC frame', () => RpcFrame.decode(bytes))
    const call = this.#calls.get(checkInteger(frame.call, 'call'))
    // A response that arrived after the call was abandoned.
    if (call === undefined) return
    if (frame.error !== undefined) {
      this.#end(call, errorFromWire(frame.error))
      this.#session?.sender.remove(call.request)
    } else if (frame.response !== undefined) {
      if (call.response !== undefined || call.chunks !== undefined || !call.sent)
        throw malformed('a response out of turn')
      const sizeBytes = checkInteger(frame.response.sizeBytes, 'response size')
      if (sizeBytes > RPC_RESPONSE_BYTES_MAX) throw malformed(`a response of ${sizeBytes} bytes`)
      call.response = new IncomingMessage(sizeBytes)
      this.#take(call, frame.response.data)
    } else if (frame.responsePart !== undefined) {
      this.#take(call, frame.responsePart)
    } else if (frame.streamPart !== undefined) {
      this.#chunksOf(call).push(frame.streamPart)
    } else if (frame.streamEnd !== undefined) {
      this.#chunksOf(call).end()
      this.#forget(call)
    } else {
      throw malformed('an RPC frame without a body')
    }
  }

  #take(call: Call, data: Uint8Array): void {
    if (call.response === undefined) throw malformed('a response without its beginning')
    const response = call.response.add(data)
    if (response !== undefined) this.#end(call, response)
  }

  #chunksOf(call: Call): ReceivedStream {
    if (call.chunks !== undefined) return call.chunks
    if (call.response !== undefined || !call.sent) throw malformed('a stream out of turn')
    call.chunks = new ReceivedStream({
      grant: (credit) => this.#session?.stream.send(RpcFrame.encode({ call: call.id, credit })),
      cancel: () => {
        if (this.#forget(call)) this.#cancel(call)
      },
    })
    call.settle(call.chunks)
    return call.chunks
  }
}

/** Flow-control credit is granted in increments of this size, to keep the number of credit frames low. */
const GRANT_BYTES = STREAM_WINDOW_BYTES / 2

/** Buffers a streamed response for a single reader, up to one flow-control window. */
class ReceivedStream implements AsyncIterable<Uint8Array> {
  readonly cancel: () => void
  readonly #chunks: ChunkQueue
  /** How many bytes the other side may still send. */
  #windowBytes = STREAM_WINDOW_BYTES
  #takenBytes = 0

  constructor(init: { readonly grant: (bytes: number) => void; readonly cancel: () => void }) {
    this.cancel = init.cancel
    this.#chunks = new ChunkQueue({
      onTaken: (chunk) => {
        this.#takenBytes += chunk.length
        if (this.#takenBytes < GRANT_BYTES) return
        init.grant(this.#takenBytes)
        this.#windowBytes += this.#takenBytes
        this.#takenBytes = 0
      },
    })
  }

  push(chunk: Uint8Array): void {
    this.#windowBytes -= chunk.length
    if (this.#windowBytes < 0) throw malformed('more of a stream than was allowed')
    this.#chunks.push(chunk)
  }

  end(): void {
    this.#chunks.end()
  }

  fail(error: Error): void {
    this.#chunks.fail(error)
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    const chunks = this.#chunks[Symbol.asyncIterator]()
    return {
      next: () => chunks.next(),
      return: async () => {
        this.cancel()
        return { done: true, value: undefined }
      },
    }
  }
}

/** Creates the error for a request that was certainly not handled. */
export function unreachable(why: string, cause?: unknown): DebrosError {
  return new DebrosError('PEER_UNREACHABLE', `the request was not sent: ${why}`, { retryable: true, cause })
}

function lost(call: Call, why: string): DebrosError {
  if (!call.sent) return unreachable(why)
  return new DebrosError('PEER_CALL_LOST', `the answer was lost: ${why}`, { outcome: 'unknown' })
}

function timedOut(method: string, call: Call, timeoutMs: number, isOpen: boolean): DebrosError {
  // If the stream is open, an unsent request timed out while queued behind other calls. Set `cause` to distinguish that
  // from a dead peer.
  const cause = isOpen ? callTimeout(timeoutMs, 'not-applied') : undefined
  if (!call.sent) return unreachable(`not within ${timeoutMs} ms`, cause)
  const message = `${method} was not answered within ${timeoutMs} ms`
  return new DebrosError('PEER_CALL_TIMEOUT', message, { outcome: 'unknown' })
}
