/** Sends messages of one topic to other nodes. */
import { randomInt } from 'node:crypto'
import { assert } from '../../base/index.ts'
import { TopicBatch, type TopicItem } from '../../wire/index.ts'
import { BATCH_BYTES } from './limits.ts'

const ITEM_BYTES = 32

interface Batch {
  readonly items: TopicItem[]
  bytes: number
  /** The sender's cumulative message count, up to and including this batch. */
  messages: number
  changes: number
  readonly sent: PromiseWithResolvers<void>
}

interface TopicSenderInit {
  /** See `TopicBatch`. */
  readonly hasUncounted: boolean
  /** Resolves once a batch of this size may be sent, with the function to call afterwards. */
  readonly acquire: (bytes: number) => Promise<() => void>
  /** Sends a batch to all subscribers of the topic. Encodes it only if there are any. */
  readonly send: (encode: () => Uint8Array) => Promise<void>
  /** Called with each increase or decrease in the number of queued bytes. */
  readonly onWaiting: (bytes: number) => void
}

/**
 * Sends a topic's messages in batches, because the fixed cost of signing, sending and verifying far exceeds the
 * per-byte cost. Messages published while a batch is in flight go into the next batch.
 */
export class TopicSender {
  readonly run = randomInt(1, 2 ** 47)
  /** The number of messages added so far. */
  messages = 0
  #sentMessages = 0
  #changes = 0
  usedMs = performance.now()
  readonly #init: TopicSenderInit
  readonly #batches: Batch[] = []
  #isSending = false

  constructor(init: TopicSenderInit) {
    this.#init = init
  }

  /** Omits queued messages, because a node that subscribes now will still get them. */
  get position(): Omit<TopicBatch, 'items'> {
    const { hasUncounted } = this.#init
    return { run: this.run, messages: this.#sentMessages, changes: this.#changes, hasUncounted }
  }

  get isIdle(): boolean {
    return !this.#isSending
  }

  /** Resolves when all items have been sent. */
  add(items: readonly TopicItem[]): Promise<void> {
    this.usedMs = performance.now()
    let batch = this.#batches.at(-1)
    const batches = new Set<Batch>()
    for (const item of items) {
      if (item.post === undefined) this.#changes += 1
      else this.messages += 1
      const bytes = ITEM_BYTES + (item.post?.data.length ?? item.member?.meta.length ?? 0)
      this.#init.onWaiting(bytes)
      if (batch === undefined || batch.bytes + bytes > BATCH_BYTES) batch = this.#newBatch()
      batches.add(batch)
      batch.items.push(item)
      batch.bytes += bytes
      batch.messages = this.messages
      batch.changes = this.#changes
    }
    if (!this.#isSending) void this.#send()
    const sent = [...batches].map((one) => one.sent.promise)
    return sent.length === 1 ? (sent[0] as Promise<void>) : Promise.all(sent).then(() => {})
  }

  #newBatch(): Batch {
    const batch: Batch = { items: [], bytes: 0, messages: 0, changes: 0, sent: Promise.withResolvers() }
    // Avoid an unhandled rejection: nobody awaits a batch that contains only presence changes.
    batch.sent.promise.catch(() => {})
    this.#batches.push(batch)
    return batch
  }

  async #send(): Promise<void> {
    assert(!this.#isSending, 'batches are sent one after the other')
    this.#isSending = true
    // Messages published in the same turn of the event loop join this batch.
    await new Promise((resolve) => setImmediate(resolve))
    for (let batch = this.#batches.shift(); batch !== undefined; batch = this.#batches.shift()) {
      const { items, bytes, messages, changes, sent } = batch
      const release = await this.#init.acquire(bytes)
      this.#sentMessages = messages
      try {
        await this.#init.send(() => TopicBatch.encode({ ...this.position, changes, items }))
        sent.resolve()
      } catch (error) {
        sent.reject(error)
      }
      release()
      this.#init.onWaiting(-bytes)
    }
    this.#isSending = false
  }
}
