/**
 * Collects the messages published to a topic into one request, because a round trip costs far more than the bytes. With
 * no request in flight, a buffer is flushed in a microtask. Otherwise it is flushed at the end of the event loop turn,
 * once the application has handled all pending input.
 *
 * Messages are copied once, into the request, because the application may reuse its own memory. The space for requests
 * is pooled: otherwise large messages would fill off-heap memory, and cause several GC pauses a second.
 */
import type { PublishReceipt } from '../../api/index.ts'
import { PUBLISHED_TOGETHER_MAX } from '../../wire/index.ts'

/** The protobuf field tags of ClientPublishAll. */
const TOPIC = (1 << 3) | 2
const DATA = (2 << 3) | 2
/** The field `never_held`, with the value true. */
const NEVER_HELD = [3 << 3, 1]
const TAG_BYTES = 1
const LENGTH_BYTES_MAX = 4

/** The size of a pooled space. It equals one RPC chunk, so a request is never split. */
const SPACE_BYTES = 64 * 1024
const SPACES_KEPT = 8

/** The largest message that is buffered. Larger ones gain nothing from it. */
export const BUFFERED_BYTES_MAX = 16 * 1024

interface BufferHead {
  readonly topic: string
  readonly namespace: string
  readonly timeoutMs: number
  readonly mustBeKept: boolean | undefined
}

export interface PublishBuffer extends BufferHead {
  readonly messages: number
  /** An encoded ClientPublishAll. Its space is reused once the call has completed, so do not retain it. */
  readonly request: Uint8Array
}

interface Space {
  readonly bytes: Uint8Array
  used: number
  /** The number of requests in this space that await a response. */
  waiting: number
}

/** `sent` settles with the whole buffer. Once it has resolved, `receipt` is set. */
export interface SentBuffer {
  readonly sent: PromiseWithResolvers<void>
  receipt?: PublishReceipt
}

interface OpenBuffer extends BufferHead, SentBuffer {
  readonly space: Space
  readonly begin: number
  messages: number
}

const encoder = new TextEncoder()

/** Runs a callback after the event loop has handled pending input. Browsers have no `setImmediate`. */
const afterReads: (callback: () => void) => void = globalThis.setImmediate ?? setTimeout

export class PublishBuffers {
  readonly #send: (buffer: PublishBuffer) => Promise<PublishReceipt>
  #open: OpenBuffer | undefined
  #space: Space = newSpace()
  readonly #free: Space[] = []
  #inFlight = 0

  constructor(init: { readonly send: (buffer: PublishBuffer) => Promise<PublishReceipt> }) {
    this.#send = init.send
  }

  /** Adds a message of at most {@link BUFFERED_BYTES_MAX} to the open buffer. */
  add(head: BufferHead, data: Uint8Array): SentBuffer {
    const bytes = TAG_BYTES + LENGTH_BYTES_MAX + data.length
    if (this.#open !== undefined && !hasRoomFor(this.#open, head, bytes)) this.flush()
    this.#open ??= this.#begin(head, bytes)
    const buffer = this.#open
    buffer.messages += 1
    put(buffer.space, DATA, data)
    return buffer
  }

  #begin(head: BufferHead, bytes: number): OpenBuffer {
    const topic = encoder.encode(head.topic)
    const space = this.#spaceFor(NEVER_HELD.length + TAG_BYTES + LENGTH_BYTES_MAX + topic.length + bytes)
    const { topic: name, namespace, timeoutMs, mustBeKept } = head
    const sent = Promise.withResolvers<void>()
    const buffer = {
      topic: name,
      namespace,
      timeoutMs,
      mustBeKept,
      space,
      begin: space.used,
      sent,
      messages: 0,
    }
    put(space, TOPIC, topic)
    if (mustBeKept === false) for (const byte of NEVER_HELD) space.bytes[space.used++] = byte
    space.waiting += 1
    const flush = (): void => {
      if (this.#open === buffer) this.flush()
    }
    if (this.#inFlight === 0) queueMicrotask(flush)
    else afterReads(flush)
    return buffer
  }

  #spaceFor(bytes: number): Space {
    if (this.#space.waiting === 0) this.#space.used = 0
    if (!hasRoom(this.#space, bytes)) this.#space = this.#free.pop() ?? newSpace()
    return this.#space
  }

  /** Sends the open buffer. Call this before any request that must not overtake the buffered messages. */
  flush(): void {
    const buffer = this.#open
    if (buffer === undefined) return
    this.#open = undefined
    const { topic, namespace, timeoutMs, mustBeKept, messages, space, begin, sent } = buffer
    const request = space.bytes.subarray(begin, space.used)
    this.#inFlight += 1
    const answered = this.#send({ topic, namespace, timeoutMs, mustBeKept, messages, request }).finally(
      () => {
        this.#inFlight -= 1
      },
    )
    answered.then((receipt) => {
      buffer.receipt = receipt
      this.#release(space)
      sent.resolve()
    }, sent.reject) // on failure, do not reuse the space: part of it may still be queued for sending
  }

  #release(space: Space): void {
    space.waiting -= 1
    if (space.waiting > 0 || space === this.#space || this.#free.length >= SPACES_KEPT) return
    space.used = 0
    this.#free.push(space)
  }
}

function newSpace(): Space {
  return { bytes: new Uint8Array(SPACE_BYTES), used: 0, waiting: 0 }
}

function hasRoomFor(
  buffer: OpenBuffer,
  { topic, namespace, timeoutMs, mustBeKept }: BufferHead,
  bytes: number,
): boolean {
  const isSame =
    buffer.topic === topic &&
    buffer.namespace === namespace &&
    buffer.timeoutMs === timeoutMs &&
    buffer.mustBeKept === mustBeKept
  return isSame && buffer.messages < PUBLISHED_TOGETHER_MAX && hasRoom(buffer.space, bytes)
}

function hasRoom({ bytes, used }: Space, more: number): boolean {
  return used + more <= bytes.length
}

function put(space: Space, tag: number, data: Uint8Array): void {
  const { bytes } = space
  bytes[space.used++] = tag
  let rest = data.length
  for (; rest > 0x7f; rest >>>= 7) bytes[space.used++] = (rest & 0x7f) | 0x80
  bytes[space.used++] = rest
  bytes.set(data, space.used)
  space.used += data.length
}
