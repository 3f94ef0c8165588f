/** Reads the messages of durable topics for subscribers, from this node's streams. */
import type { TopicMessage } from '../../api/index.ts'
import { limitsOf, retryDuringRepair } from '../../cluster/index.ts'
import type { KvMachine, StreamName, StreamPage, StreamPosition, StreamRecord } from '../../kv/index.ts'
import type { TopicName } from '../topic-name.ts'
import { topicCursorOf } from './topic-cursor.ts'

/** Maximum messages and bytes that a subscriber fetches in one read. */
const PAGE = { limit: 256, bytesMax: 256 * 1024 }

/** One page of a durable topic's messages, ready for delivery to subscribers. */
export interface DurablePage extends Omit<StreamPage, 'records'> {
  readonly messages: readonly DurableMessage[]
  /** The last message that was read. */
  readonly last: Pick<StreamRecord, 'index' | 'offset'> | undefined
}

export interface DurableMessage extends TopicMessage {
  readonly cursor: string
}

export class DurablePages {
  readonly #kv: Pick<KvMachine, 'streams' | 'appliedIndex'>
  /** The name that identifies this Raft log in cursors. */
  readonly log: string
  /** Reads in flight, so that subscribers at the same position share one read. */
  readonly #reading = new Map<string, Promise<DurablePage | undefined>>()

  constructor(kv: Pick<KvMachine, 'streams' | 'appliedIndex'>, { log }: { readonly log: string }) {
    this.#kv = kv
    this.log = log
  }

  /** Whether the topic is durable, as far as this node knows. */
  has(name: TopicName): boolean {
    return this.#kv.streams.has(streamOf(name))
  }

  /** The durable topics of a namespace. */
  topics(namespace: string): readonly string[] {
    return this.#kv.streams.names(namespace).flatMap((name) => topicOf(name) ?? [])
  }

  /** The log index up to which this node has applied all topic changes. */
  get appliedIndex(): number {
    return this.#kv.appliedIndex
  }

  /** Reads the messages after a position, or from the oldest retained one. Undefined if the topic is not durable. */
  read(name: TopicName, after: StreamPosition | undefined): Promise<DurablePage | undefined> {
    const stream = streamOf(name)
    // A read that began before the latest entry could lack a message for which the caller has already been woken.
    const key = `${this.appliedIndex} ${after && topicCursorOf(after)} ${stream.namespace}:${stream.name}`
    const known = this.#reading.get(key)
    if (known !== undefined) return known
    const reading = this.#read(stream, after).finally(() => this.#reading.delete(key))
    this.#reading.set(key, reading)
    return reading
  }

  async #read(stream: StreamName, after: StreamPosition | undefined): Promise<DurablePage | undefined> {
    const { streams } = this.#kv
    const page = await retryDuringRepair(() => streams.read(stream, { after, ...PAGE }), limitsOf({}))
    if (page === undefined) return undefined
    const first = after === undefined ? firstWanted(page) : 0
    const { records, ...about } = page
    const last = records.at(-1)
    if (last !== undefined && last.offset < first) {
      // Skip to the first message within the retention limit. All messages in this page are beyond the limit, and are
      // still stored only because deletion happens in batches.
      return await this.#read(stream, { index: last.index, offset: first - 1 })
    }
    return {
      ...about,
      messages: records.filter(({ offset }) => offset >= first).map((record) => messageOf(record, this.log)),
      last: last && { index: last.index, offset: last.offset },
    }
  }

  /** Calls `wake` once, after the next change to the topic. Returns a function that stops watching. */
  watch(name: TopicName, wake: () => void): () => void {
    return this.#kv.streams.watch(streamOf(name), wake)
  }
}

/** The offset of the oldest message within the retention limits. Older messages may still be awaiting removal. */
export function firstWanted({ first, next, limits }: Pick<StreamPage, 'first' | 'next' | 'limits'>): number {
  return Math.max(first, next - limits.count)
}

export function streamOf({ namespace, topic }: TopicName): StreamName {
  return { namespace, name: streamName(topic) }
}

export function streamName(topic: string): string {
  return `topic:${topic}`
}

/** The topic stored in this stream, or undefined if the stream does not belong to a topic. */
export function topicOf(stream: string): string | undefined {
  const start = streamName('')
  return stream.startsWith(start) ? stream.slice(start.length) : undefined
}

/** Caches one message object per in-memory record. All subscribers share that object, so it is encoded only once. */
const MESSAGES = new WeakMap<StreamRecord, DurableMessage>()

export function messageOf(record: StreamRecord, log: string): DurableMessage {
  const known = MESSAGES.get(record)
  if (known !== undefined) return known
  const { index, offset, timeMs, data } = record
  const message = {
    type: 'message',
    data,
    publishedMs: timeMs,
    cursor: topicCursorOf({ index, offset }, log),
  } as const
  MESSAGES.set(record, message)
  return message
}
