/** Durable topics, and the transactional outbox. Messages go through the log into streams of the key-value store. */
import { type Authorization, type Need, OWN_WORK, reauthorized } from '../../api/access/index.ts'
import {
  type CallOptions,
  type HistoryOptions,
  type HistoryPage,
  kvResultFromWire,
  kvResultToWire,
  type PublishOptions,
  type TopicMemory,
  type TopicPost,
} from '../../api/index.ts'
import type { Identity, Payer, Quotas } from '../../auth/index.ts'
import { DebrosError } from '../../base/index.ts'
import {
  type CallerChecks,
  type CallLimits,
  checkKey,
  commit,
  freshRequestId,
  type LeaderCall,
  type LoadShedders,
  type LogTime,
  limitsOf,
  namedRequestId,
  Proposer,
  type ProposerComponents,
  principalIn,
  retryDuringRepair,
  streamsFromWire,
  streamsToWire,
  WORK_MS,
  type WriteHead,
} from '../../cluster/index.ts'
import type {
  KvAnswer,
  KvMachine,
  KvResult,
  KvStamp,
  StreamCommand,
  StreamLimits,
  StreamOperation,
  StreamPosition,
} from '../../kv/index.ts'
import { decodeFrame, KvWriteResponse, StreamsRequest, StreamsWriteRequest } from '../../wire/index.ts'
import { checkMessage, checkTopic, pubsubInvalid } from '../gossip/checks.ts'
import { PUBSUB_LIMITS } from '../gossip/limits.ts'
import type { TopicAccess } from '../topic-access.ts'
import type { TopicName } from '../topic-name.ts'
import { DurablePages, firstWanted, messageOf, streamName, streamOf } from './durable-pages.ts'
import {
  forgetOrigin,
  noteOrigin,
  parseTopicCursor,
  restoredPosition,
  type TopicOrigin,
  type TopicPosition,
} from './topic-cursor.ts'
import type { TopicsLease } from './topics-lease.ts'

const METHOD = 'topics/write'
const { keptTopicsMax, keptMessagesMax, keptBytesMax, keptBytesDefault } = PUBSUB_LIMITS
const { historyMessagesMax, historyMessagesDefault, historyBytesMax } = PUBSUB_LIMITS

interface DurableTopicsComponents extends ProposerComponents {
  /** The name that identifies this Raft log in cursors. */
  readonly log: string
  readonly kv: Pick<KvMachine, 'streams' | 'appliedIndex'>
  readonly identity: CallerChecks['identity'] & ProposerComponents['identity'] & Pick<Identity, 'sharerOf'>
  readonly shedders: LoadShedders
  readonly logTime: Pick<LogTime, 'stamp'>
  readonly quotas: Quotas
  readonly lease: Pick<TopicsLease, 'announce' | 'invalidate'>
}

/** A write to durable topics. */
interface TopicsWrite {
  readonly command: StreamCommand
  /** When its messages were published. @default now */
  readonly publishedMs?: number | undefined
  readonly payer?: Payer
}

/** A message from a backup. */
export interface OldMessage {
  readonly topic: string
  readonly data: Uint8Array
  /** Milliseconds since the epoch. */
  readonly publishedMs: number
}

type RequestName = { readonly id: string; readonly since: number }

export class DurableTopics {
  readonly #components: DurableTopicsComponents
  readonly #writer: Proposer<TopicsWrite, KvAnswer>
  /** The reader through which subscribers fetch stored messages. */
  readonly pages: DurablePages

  constructor(components: DurableTopicsComponents) {
    this.#components = components
    this.pages = new DurablePages(components.kv, components)
    this.#writer = new Proposer(components, {
      method: METHOD,
      runOnLeader: (...write) => this.#propose(...write),
      cost: ({ command }) => ({ workMs: command.operations.length * WORK_MS.kvOperation }),
      encode: ({ command, publishedMs = 0, payer }, head) =>
        StreamsWriteRequest.encode({ ...head, streams: streamsToWire(command), publishedMs, payer }),
      receive: (bytes) => this.#receive(bytes),
      shedder: () => components.shedders.writes,
      encodeResult: (result) => KvWriteResponse.encode(kvResultToWire(result)),
      decodeResult: (bytes) => kvResultFromWire(KvWriteResponse.decode(bytes)),
    })
  }

  /** Whether the topic is durable, as far as this node knows. */
  has(name: TopicName): boolean {
    return this.pages.has(name)
  }

  /** Stores the messages in one log entry. */
  async publish(
    { namespace, topic }: TopicName,
    messages: readonly Uint8Array[],
    options: PublishOptions,
    { payer, authorization }: { readonly payer: Payer; readonly authorization: Authorization },
  ): Promise<void> {
    const operations = messages.map((data) => appendOf({ topic, data }))
    await this.#write({ namespace, operations }, options, authorization, { payer })
  }

  /** Whether the new retention settings would discard messages. */
  async isLess(name: TopicName, memory: TopicMemory | undefined): Promise<boolean> {
    const page = await this.#components.kv.streams.read(streamOf(name), { limit: 1, bytesMax: 1 })
    if (page === undefined) return false
    if (memory === undefined) return true
    const next = limitsFrom(memory)
    const { count, ageMs = Number.POSITIVE_INFINITY, bytes } = page.limits
    return next.count < count || next.bytes < bytes || (next.ageMs ?? Number.POSITIVE_INFINITY) < ageMs
  }

  async keep(
    name: TopicName,
    memory: TopicMemory | undefined,
    options: CallOptions & { readonly requestId?: string },
    authorization: Authorization,
  ): Promise<void> {
    const { kv, quotas } = this.#components
    const limits = memory && limitsFrom(memory)
    const isFull = (): boolean =>
      kv.streams.size() >= keptTopicsMax && kv.streams.size(streamName('')) >= keptTopicsMax
    if (limits !== undefined && !this.has(name) && isFull()) {
      throw new DebrosError('PUBSUB_LIMIT_REACHED', `${keptTopicsMax} topics are already durable`, {
        retryable: true,
      })
    }
    const operations: StreamOperation[] = [{ kind: 'keep', stream: streamName(name.topic), limits }]
    if (limits === undefined) operations.push(forgetOrigin(name.topic))
    const payer = this.has(name) ? undefined : quotas.check(principalIn(options), name.namespace)
    if (limits !== undefined || this.has(name)) await this.announce(name.namespace, options, authorization)
    await this.#write({ namespace: name.namespace, operations }, options, authorization, { payer })
    // Also if the topic was durable already: the call that made it so may not have got this far.
    await this.spread()
  }

  /** Prepares a namespace for durable topics. The first time, this needs every member. Call {@link catchUp} first. */
  async announce(namespace: string, options: CallOptions, authorization = OWN_WORK): Promise<void> {
    await this.#components.lease.announce(namespace, options, (stream) => {
      const operations = [{ kind: 'keep', stream, limits: { count: 1, bytes: 1 } }] as const
      return this.#write({ namespace, operations }, { ...options, requestId: undefined }, authorization)
    })
  }

  /** Resolves once no node treats a topic as plain that is durable now. */
  spread(): Promise<void> {
    return this.#components.lease.invalidate()
  }

  /** Waits until this node has applied all acknowledged writes, and returns the read index. */
  async catchUp(options: CallOptions): Promise<number> {
    const { consensus, router } = this.#components
    return await router.attempt((remaining) => consensus.readIndex(remaining), limitsOf(options), 'read')
  }

  history(name: TopicName, options: HistoryOptions, authorization: Authorization): Promise<HistoryPage> {
    return reauthorized(this.#components.identity, authorization, this.#history(name, options))
  }

  async #history(name: TopicName, options: HistoryOptions): Promise<HistoryPage> {
    const { before, limit = historyMessagesDefault } = options
    if (!Number.isInteger(limit) || limit < 1 || limit > historyMessagesMax) {
      throw pubsubInvalid(`\`limit\` must be a whole number from 1 to ${historyMessagesMax}`)
    }
    const given = before === undefined ? undefined : parseTopicCursor(before)
    await this.catchUp(options)
    const position = given && ((await this.restoredPosition(name, given, options)) ?? given)
    return await retryDuringRepair(async () => {
      const offset = position && (await this.#offsetOf(name, position))
      const query = { before: offset ?? Number.MAX_SAFE_INTEGER, limit, bytesMax: historyBytesMax }
      const page = await this.#components.kv.streams.read(streamOf(name), query)
      if (page === undefined) {
        throw new DebrosError('PUBSUB_NOT_KEPT', 'the topic is not durable, so it has no history')
      }
      const first = firstWanted(page)
      // Filter by the cursor's log index as well as its offset. If the topic was deleted and recreated since the cursor
      // was issued, the same offsets now belong to newer messages.
      const newest = position?.index ?? Number.POSITIVE_INFINITY
      const wanted = page.records.filter(({ index, offset }) => offset >= first && index <= newest)
      const messages = wanted.map((record) => messageOf(record, this.pages.log))
      const oldest = page.records[0]?.offset ?? 0
      return { messages, before: oldest > first ? messages[0]?.cursor : undefined }
    }, limitsOf(options))
  }

  /**
   * Translates a cursor issued before a restore into a position in the restored topic. Returns undefined if it is not
   * such a cursor. Call {@link catchUp} first.
   */
  async restoredPosition(
    name: TopicName,
    cursor: TopicPosition,
    options: CallOptions,
  ): Promise<StreamPosition | undefined> {
    const { streams } = this.#components.kv
    return await retryDuringRepair(() => restoredPosition(streams, name, cursor), limitsOf(options))
  }

  /** The offset of the message at a position, or of the first one after it. */
  async #offsetOf(name: TopicName, { index, offset }: StreamPosition): Promise<number | undefined> {
    if (offset !== undefined) return offset
    const query = { after: { index }, limit: 1, bytesMax: 1 }
    const page = await this.#components.kv.streams.read(streamOf(name), query)
    return page?.records[0]?.offset
  }

  /**
   * Replaces a topic with an empty one, or deletes the topic if `limits` is undefined. For a new topic, call {@link
   * announce} before, and {@link spread} afterwards.
   */
  async replace({ namespace, topic }: TopicName, limits: StreamLimits | undefined, options: CallOptions) {
    const stream = streamName(topic)
    const operations: StreamOperation[] = [{ kind: 'keep', stream, limits: undefined }, forgetOrigin(topic)]
    if (limits !== undefined) operations.push({ kind: 'keep', stream, limits })
    await this.#write({ namespace, operations }, options, OWN_WORK)
  }

  /**
   * Appends a backup's messages in order. Each group shares a timestamp and one log entry. After a failure, any of the
   * messages may be missing.
   */
  async addOld(
    namespace: string,
    groups: readonly (readonly OldMessage[])[],
    options: CallOptions,
  ): Promise<void> {
    const limits = limitsOf(options)
    const writes = groups.map((messages) => ({
      command: { namespace, operations: messages.map(appendOf) },
      publishedMs: messages[0]?.publishedMs,
    }))
    if (!this.#components.consensus.isLeader) {
      for (const { command, publishedMs } of writes)
        await this.#write(command, options, OWN_WORK, { publishedMs })
      return
    }
    // Proposals enter the log in submission order, so they can be pipelined.
    const { consensus: log } = this.#components
    const since = log.commitIndex
    await Promise.all(
      writes.map((write) => this.#propose(write, { id: freshRequestId(), since }, limits, { log })),
    )
  }

  /**
   * Records which log and position each restored topic came from, so that cursors issued before the restore can be
   * translated. Call this after restoring the messages.
   */
  async noteOrigins(
    namespace: string,
    origins: ReadonlyMap<string, TopicOrigin>,
    options: CallOptions,
  ): Promise<void> {
    const { streams } = this.#components.kv
    await this.catchUp(options)
    for (const [topic, origin] of origins) {
      const read = () => streams.read(streamOf({ namespace, topic }), { limit: 1, bytesMax: 1 })
      // Skip the topic if a concurrent publish may have shifted the offsets of the restored messages.
      if ((await retryDuringRepair(read, limitsOf(options)))?.next !== origin.messages + 1) continue
      await this.#write({ namespace, operations: [noteOrigin(topic, origin)] }, options, OWN_WORK)
    }
  }

  async #write(
    command: StreamCommand,
    options: PublishOptions,
    authorization: Authorization,
    more?: Omit<TopicsWrite, 'command'>,
  ): Promise<KvAnswer> {
    const { shedders } = this.#components
    const limits = limitsOf(options)
    const sharer = this.#components.identity.sharerOf({ ...options, namespace: command.namespace })
    const call = { requestId: requestIdOf(command, options), sharer, authorization }
    return await shedders.writes.run(() => this.#writer.submit({ command, ...more }, call, limits), sharer)
  }

  async #propose(
    { command: streams, publishedMs = Date.now(), payer }: TopicsWrite,
    request: RequestName,
    limits: CallLimits,
    { log }: Pick<LeaderCall, 'log'>,
  ): Promise<KvAnswer> {
    const { logTime, quotas } = this.#components
    const tag = { ...request, timeMs: publishedMs }
    const { result } = await quotas.store(streams, payer, request.id, () =>
      commit<KvResult>(log, { kind: 'streams', streams, stamp: logTime.stamp(), request: tag }, limits),
    )
    if (result.kind === 'invalid') throw new DebrosError(result.code, result.message)
    return result
  }

  async #receive(bytes: Uint8Array): Promise<{ readonly write: TopicsWrite; readonly head: WriteHead }> {
    const { streams, publishedMs, payer, ...head } = decodeFrame('change of a topic', () =>
      StreamsWriteRequest.decode(bytes),
    )
    if (streams === undefined) throw pubsubInvalid('a request without operations')
    await checkKey(this.#components.identity, head)
    return {
      write: { command: streamsFromWire(streams), publishedMs: publishedMs || undefined, payer },
      head,
    }
  }
}

function requestIdOf(command: StreamCommand, { requestId }: PublishOptions): string | undefined {
  if (requestId === undefined) return undefined
  return namedRequestId(requestId, command.namespace, StreamsRequest.encode(streamsToWire(command)))
}

function appendOf({ topic, data }: TopicPost): StreamOperation {
  return { kind: 'append', stream: streamName(topic), data }
}

/** Builds the stream appends for a SQL transaction's outbox messages. Throws `PUBSUB_INVALID`. */
function appendsOf(messages: readonly TopicPost[]): readonly StreamOperation[] {
  return messages.map(({ topic, data }) => {
    checkTopic(topic)
    return { kind: 'append', stream: streamName(topic), data, orKeep: FALLBACK }
  })
}

/** The retention limits used if a topic is no longer durable by the time a message for it arrives. */
const FALLBACK: StreamLimits = { count: 1_000, bytes: keptBytesDefault }

/** Validates retention settings and converts them to stream limits. Throws `PUBSUB_INVALID`. */
function limitsFrom({ count, ageMs, bytes = keptBytesDefault }: TopicMemory): StreamLimits {
  checkWhole('count', count, keptMessagesMax)
  checkWhole('bytes', bytes, keptBytesMax)
  if (ageMs !== undefined) checkWhole('ageMs', ageMs, Number.MAX_SAFE_INTEGER / 2)
  return { count, ageMs, bytes }
}

function checkWhole(name: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return
  throw pubsubInvalid(`\`${name}\` must be a whole number from 1 to ${max}`)
}

const { transactionMessagesMax } = PUBSUB_LIMITS

interface TransactionMessagesComponents {
  readonly durable: Pick<DurableTopics, 'has' | 'catchUp'>
  readonly access: Pick<TopicAccess, 'authorize' | 'check'>
  readonly quotas: Quotas
  readonly logTime: Pick<LogTime, 'stamp'>
}

/** The transactional outbox: messages that are stored if and only if their SQL transaction succeeds. */
export class TransactionMessages {
  readonly #components: TransactionMessagesComponents

  constructor(components: TransactionMessagesComponents) {
    this.#components = components
  }

  /**
   * Validates and authorizes a transaction's messages. Rejects, without side effects, with `NOT_AUTHORIZED`,
   * `PUBSUB_NOT_KEPT` or `PUBSUB_INVALID`.
   */
  async prepare(
    messages: readonly TopicPost[],
    namespace: string,
    options: CallOptions,
  ): Promise<{ readonly messages: StreamCommand; readonly needs: readonly Need[] }> {
    const { access, durable, quotas } = this.#components
    if (messages.length > transactionMessagesMax) {
      throw new DebrosError('PUBSUB_INVALID', `a transaction can have ${transactionMessagesMax} messages`)
    }
    const command = { namespace, operations: appendsOf(messages) }
    const principal = principalIn(options)
    const topics = messages.map(({ topic }) => topic)
    const { needs } = access.authorize(principal, 'publish', namespace, topics)
    await access.check('publish', namespace, topics, options)
    for (const { data } of messages) {
      checkMessage(data)
      quotas.check(principal, namespace, [data])
    }
    const isUnknown = ({ topic }: TopicPost): boolean => !durable.has({ namespace, topic })
    // Catch up before rejecting a topic as not durable, because another node may have just made it durable.
    if (messages.some(isUnknown)) await durable.catchUp(options)
    const unknown = messages.find(isUnknown)
    if (unknown === undefined) return { messages: command, needs }
    const message = `the topic ${JSON.stringify(unknown.topic)} is not durable; nothing was done`
    throw new DebrosError('PUBSUB_NOT_KEPT', message)
  }

  stamp(): KvStamp {
    return this.#components.logTime.stamp()
  }
}
