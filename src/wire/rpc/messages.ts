/** Splits requests, responses and response streams into chunks for sending, and reassembles them. */
import { concat } from 'uint8arrays/concat'
import { DebrosError, Waker } from '../../base/index.ts'
import { framePrefix } from '../framing.ts'
import { RpcFrame, RpcRequest, RpcResponse } from '../generated/rpc.ts'
import { RPC_PART_BYTES, RPC_PART_BYTES_MAX, STREAM_WINDOW_BYTES } from '../limits.ts'
import { malformed } from '../malformed.ts'
import type { FrameStream } from './frame-stream.ts'

/** Outgoing data that is sent one chunk at a time, interleaved with other messages on the stream. */
interface Turn {
  readonly finished: boolean
  /** Sends the next chunk. */
  sendPart(stream: FrameStream): void
}

/** The fields of the first frame besides the data. */
type MessageHead =
  | { readonly request: Omit<RpcRequest, 'data'> }
  | { readonly response: Omit<RpcResponse, 'data'> }

/** A message that is being sent. It must not be changed meanwhile. */
export class OutgoingMessage implements Turn {
  readonly #payload: Uint8Array
  readonly #init: OutgoingMessageInit
  #sentBytes = 0
  #started = false

  constructor(payload: Uint8Array, init: OutgoingMessageInit) {
    this.#payload = payload
    this.#init = init
  }

  get started(): boolean {
    return this.#started
  }

  get finished(): boolean {
    return this.#started && this.#sentBytes === this.#payload.length
  }

  sendPart(stream: FrameStream): void {
    const data = this.#payload.subarray(this.#sentBytes, this.#sentBytes + RPC_PART_BYTES)
    const { call, head } = this.#init
    stream.send(...(this.#started ? partOf(call, head, data) : beginningOf(call, head, data)))
    this.#started = true
    this.#sentBytes += data.length
    if (this.finished) this.#init.onSent()
  }
}

interface OutgoingMessageInit {
  readonly call: number
  readonly head: MessageHead
  /** Called when the last chunk has been passed to the connection. */
  readonly onSent: () => void
}

/** Payloads smaller than this are copied into the frame, which is cheaper than sending a separate buffer. */
const COPIED_BYTES = 1024

/** Tags of RpcFrame, RpcRequest and RpcResponse for fields that contain bytes or a message. */
const TAGS = {
  request: { first: (2 << 3) | 2, data: (3 << 3) | 2, part: (3 << 3) | 2 },
  response: { first: (5 << 3) | 2, data: (2 << 3) | 2, part: (6 << 3) | 2 },
  streamPart: (8 << 3) | 2,
}

/** Encodes a message's first frame as a list of buffers. A large payload becomes the last buffer, without being copied. */
function beginningOf(call: number, head: MessageHead, data: Uint8Array): readonly Uint8Array[] {
  if (data.length < COPIED_BYTES) {
    if ('request' in head) return [RpcFrame.encode({ call, request: { ...head.request, data } })]
    return [RpcFrame.encode({ call, response: { ...head.response, data } })]
  }
  const isRequest = 'request' in head
  const fields = isRequest ? RpcRequest.encode(head.request) : RpcResponse.encode(head.response)
  const tags = isRequest ? TAGS.request : TAGS.response
  const dataHead = concat([fields, Uint8Array.of(tags.data), framePrefix(data.length)])
  return [bytesHead(call, tags.first, dataHead.length + data.length), dataHead, data]
}

function partOf(call: number, head: MessageHead, data: Uint8Array): readonly Uint8Array[] {
  return [bytesHead(call, ('request' in head ? TAGS.request : TAGS.response).part, data.length), data]
}

/** Encodes the start of a frame: everything before the payload of its last field. `bytes` is the payload's length. */
function bytesHead(call: number, tag: number, bytes: number): Uint8Array {
  return concat([RpcFrame.encode({ call }), Uint8Array.of(tag), framePrefix(bytes)])
}

/** Sends a stream's messages round-robin, one chunk each, as fast as the stream accepts them. */
export class TurnSender {
  readonly #stream: FrameStream
  #messages: Turn[] = []

  constructor(stream: FrameStream) {
    this.#stream = stream
  }

  add(message: Turn): void {
    this.#messages.push(message)
    this.sendMore()
  }

  /** Stops sending the message. */
  remove(message: Turn): void {
    this.#messages = this.#messages.filter((other) => other !== message)
  }

  /** Call this when the stream has drained. */
  sendMore(): void {
    while (this.#stream.queuedBytes < RPC_PART_BYTES && !this.#stream.closed) {
      const message = this.#messages.shift()
      if (message === undefined) return
      message.sendPart(this.#stream)
      if (!message.finished) this.#messages.push(message)
    }
  }
}

/** A message that is being received. Its size was announced and accepted. */
export class IncomingMessage {
  readonly #sizeBytes: number
  /**
   * The reassembly buffer for a message that spans several chunks. Chunks are copied rather than retained, because each
   * may be as small as one byte.
   */
  #partial: Uint8Array | undefined
  #receivedBytes = 0

  constructor(sizeBytes: number) {
    this.#sizeBytes = sizeBytes
  }

  get finished(): boolean {
    return this.#receivedBytes === this.#sizeBytes
  }

  /** Adds a chunk, and returns the message once it is complete. Throws `WIRE_MALFORMED`. */
  add(data: Uint8Array): Uint8Array | undefined {
    if (data.length > RPC_PART_BYTES_MAX) throw malformed(`a part of ${data.length} bytes`)
    const at = this.#receivedBytes
    this.#receivedBytes += data.length
    if (this.#receivedBytes > this.#sizeBytes) throw malformed('more data than announced')
    if (data.length === this.#sizeBytes) return data
    // Reject empty chunks, or a peer could send them forever without completing the message.
    if (data.length === 0) throw malformed('an empty part')
    this.#partial ??= new Uint8Array(this.#sizeBytes)
    this.#partial.set(data, at)
    return this.#receivedBytes === this.#sizeBytes ? this.#partial : undefined
  }
}

interface OutgoingStreamInit {
  readonly call: number
  /** Aborted when the caller cancels or disconnects. */
  readonly signal: AbortSignal
  /** How long to wait for flow-control credit from the reader. */
  readonly pauseMsMax: number
}

/** A streamed response with credit-based flow control. At most one window is in flight, and one chunk is queued here. */
export class OutgoingStream {
  readonly #sender: TurnSender
  readonly #init: OutgoingStreamInit
  #credit = STREAM_WINDOW_BYTES
  /** Wakes a blocked `send` or `end`. */
  readonly #waker = new Waker()

  constructor(sender: TurnSender, init: OutgoingStreamInit) {
    this.#sender = sender
    this.#init = init
    init.signal.addEventListener('abort', () => this.#waker.wake())
  }

  /** Adds flow-control credit from the reader. Throws `WIRE_MALFORMED` if the total would exceed the window. */
  grant(bytes: number): void {
    this.#credit += bytes
    if (this.#credit > STREAM_WINDOW_BYTES) throw malformed(`credit for ${this.#credit} bytes`)
    this.#waker.wake()
  }

  /**
   * Sends a chunk as flow-control credit allows, and resolves once all of it has been passed to the connection. Rejects
   * if the caller cancels or disconnects.
   */
  async send(chunk: Uint8Array): Promise<void> {
    for (let at = 0; at < chunk.length; ) {
      if (this.#credit === 0) await this.#credited()
      const data = chunk.subarray(at, at + Math.min(this.#credit, RPC_PART_BYTES))
      this.#credit -= data.length
      at += data.length
      await this.#pass(bytesHead(this.#init.call, TAGS.streamPart, data.length), data)
    }
  }

  async end(): Promise<void> {
    await this.#pass(RpcFrame.encode({ call: this.#init.call, streamEnd: {} }))
  }

  async #credited(): Promise<void> {
    const { pauseMsMax } = this.#init
    let isOver = false
    const giveUp = (): void => {
      isOver = true
      this.#waker.wake()
    }
    const timer = pauseMsMax === Infinity ? undefined : setTimeout(giveUp, pauseMsMax)
    try {
      while (this.#credit === 0 && !isOver) await this.#woken()
    } finally {
      clearTimeout(timer)
    }
    if (this.#credit === 0) {
      const message = `nobody has read the answer for ${pauseMsMax / 1_000} seconds`
      throw new DebrosError('RPC_STREAM_EXPIRED', message)
    }
  }

  /** Queues a frame to be interleaved with the stream's other responses, and waits until it is sent. */
  async #pass(...frame: readonly Uint8Array[]): Promise<void> {
    this.#init.signal.throwIfAborted()
    let sent = false
    const turn: Turn = {
      finished: true,
      sendPart: (stream) => {
        stream.send(...frame)
        sent = true
        this.#waker.wake()
      },
    }
    // This usually sends the frame synchronously.
    this.#sender.add(turn)
    try {
      while (!sent) await this.#woken()
    } finally {
      if (!sent) this.#sender.remove(turn)
    }
  }

  /** Waits until the stream's state changes. Rejects if the caller has cancelled or disconnected. */
  async #woken(): Promise<void> {
    const { signal } = this.#init
    signal.throwIfAborted()
    await this.#waker.next()
    signal.throwIfAborted()
  }
}
