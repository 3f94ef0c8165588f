/**
 * Batches the messages published to a topic into one request, because a round trip costs far more than the bytes. With
 * no request in flight, a batch is flushed in a microtask. Otherwise it is flushed at the end of the event loop turn,
 * once the application has handled all pending input.
 *
 * Messages are copied once, into the request buffer, because the application may reuse its own buffers. Request buffers
 * are pooled: otherwise large messages would fill off-heap memory, and cause several GC pauses a second.
 */
import type { PublishReceipt } from '../../api/index.ts'
import { PUBLISHED_TOGETHER_MAX } from '../../wire/index.ts'

/** The protobuf field tags of ClientPublishAll. */
const TOPIC = (1 << 3) | 2
const DATA = (2 << 3) | 2
const TAG_BYTES = 1
const LENGTH_BYTES_MAX = 4

/** The size of a pooled request buffer. It equals one RPC chunk, so a batch is never split. */
const SPACE_BYTES = 64 * 1024
const SPACES_KEPT = 8

/** The largest message that is batched. Larger ones gain nothing from batching. */
export const BATCHED_BYTES_MAX = 16 * 1024

interface BatchHead {
  readonly topic: string
  readonly namespace: string
  readonly timeoutMs: number
  readonly mustBeKept: boolean
}

export interface PublishBuffer extends BatchHead {
  readonly messages: number
  /** An encoded ClientPublishAll. Its buffer is reused once the call has completed, so do not retain it. */
  readonly request: Uint8Array
}

interface Space {
  readonly bytes: Uint8Array
  used: number
  /** The number of batches in this buffer that await a response. */
  waiting: number
}

/** `sent` settles with the whole batch. Once it has resolved, `receipt` is set. */
export interface SentBuffer {
  readonly sent: PromiseWithResolvers<void>
  receipt?: PublishReceipt
}

interface OpenBatch extends BatchHead, SentBuffer {
  readonly space: Space
  readonly begin: number
  messages: number
}

const encoder = new TextEncoder()

/** Runs a callback after the event loop has handled pending input. Browsers have no `setImmediate`. */
const afterReads: (callback: () => void) => void = globalThis.setImmediate ?? setTimeout

export class PublishBuffers {
  readonly #send: (batch: PublishBuffer) => Promise<PublishReceipt>
  #open: OpenBatch | undefined
  #space: Space = newSpace()
  readonly #free: Space[] = []
  #inFlight = 0

  constructor(init: { readonly send: (batch: PublishBuffer) => Promise<PublishReceipt> }) {
    this.#send = init.send
  }

  /** Adds a message of at most {@link BATCHED_BYTES_MAX} to the open batch. */
  add(head: BatchHead, data: Uint8Array): SentBuffer {
    const bytes = TAG_BYTES + LENGTH_BYTES_MAX + data.length
    if (this.#open !== undefined && !hasRoomFor(this.#open, head, bytes)) this.flush()
    this.#open ??= this.#begin(head, bytes)
    const batch = this.#open
    batch.messages += 1
    put(batch.space, DATA, data)
    return batch
  }

  #begin(head: BatchHead, bytes: number): OpenBatch {
    const topic = encoder.encode(head.topic)
    const space = this.#spaceFor(TAG_BYTES + LENGTH_BYTES_MAX + topic.length + bytes)
    const { topic: name, namespace, timeoutMs, mustBeKept } = head
    const sent = Promise.withResolvers<void>()
    const batch = {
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
    space.waiting += 1
    const flush = (): void => {
      if (this.#open === batch) this.flush()
    }
    if (this.#inFlight === 0) queueMicrotask(flush)
    else afterReads(flush)
    return batch
  }

  #spaceFor(bytes: number): Space {
    if (this.#space.waiting === 0) this.#space.used = 0
    if (!hasRoom(this.#space, bytes)) this.#space = this.#free.pop() ?? newSpace()
    return this.#space
  }

  /** Sends the open batch. Call this before any request that must not overtake the batched messages. */
  flush(): void {
    const batch = this.#open
    if (batch === undefined) return
    this.#open = undefined
    const { topic, namespace, timeoutMs, mustBeKept, messages, space, begin, sent } = batch
    const request = space.bytes.subarray(begin, space.used)
    this.#inFlight += 1
    const answered = this.#send({ topic, namespace, timeoutMs, mustBeKept, messages, request }).finally(
      () => {
        this.#inFlight -= 1
      },
    )
    answered.then((receipt) => {
      batch.receipt = receipt
      this.#release(space)
      sent.resolve()
    }, sent.reject) // on failure, do not reuse the buffer: part of it may still be queued for sending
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
  batch: OpenBatch,
  { topic, namespace, timeoutMs, mustBeKept }: BatchHead,
  bytes: number,
): boolean {
  const isSame =
    batch.topic === topic &&
    batch.namespace === namespace &&
    batch.timeoutMs === timeoutMs &&
    batch.mustBeKept === mustBeKept
  return isSame && batch.messages < PUBLISHED_TOGETHER_MAX && hasRoom(batch.space, bytes)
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
