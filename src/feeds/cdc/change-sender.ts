import {
  Backoff,
  type Counters,
  DEFAULT_NAMESPACE,
  errorMessage,
  type Logger,
  Waker,
} from '../../base/index.ts'
import { BackgroundJob, pause } from '../../base/system/index.ts'
import type { Command } from '../../cluster/index.ts'
import type { ChangeMessage, ChangePage, ChangeSettings, SqlMachine } from '../../sql/index.ts'
import type { ChangeCaptureConfig } from './change-capture-config.ts'
import type { ChangeEndpoint } from './change-endpoint.ts'

export const CHANGE_COUNTERS = 'cdc.service'
const NAMES = [
  'num_batches_sent',
  'num_messages_sent',
  'num_events_sent',
  'num_send_failures',
  'num_batches_dropped',
  'num_messages_lost',
  'num_cursor_commits',
] as const
type Name = (typeof NAMES)[number]

/** Limit for a batch in this node's memory. A single message may be larger. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024
/** The pause after a failure that is not the endpoint's fault. */
const RESTART_DELAY_MS = 1_000
/** How long a leadership transfer waits for the batch in flight. */
const HANDOVER_GRACE_MS = 2_000

export interface ChangeSenderComponents {
  readonly isLeader: () => boolean
  /** Resolves once everything committed before the call is applied here. */
  readonly caughtUp: (signal: AbortSignal) => Promise<unknown>
  /** Resolves once the command is applied here. */
  readonly propose: (command: Command, signal: AbortSignal) => Promise<unknown>
  readonly sql: Pick<SqlMachine, 'changes'>
  readonly endpoint: ChangeEndpoint
  readonly counters: Counters
  readonly logger: Logger
}

interface ChangeSenderInit {
  readonly nodeId: string
  readonly config: ChangeCaptureConfig
}

export function declareChangeCounters(counters: Counters): void {
  counters.declare(CHANGE_COUNTERS, NAMES)
}

function settingsOf(config: ChangeCaptureConfig): ChangeSettings {
  const { serviceId = '', rowIdsOnly, tableFilter = '' } = config
  return { serviceId, rowIdsOnly, tableFilter }
}

export class ChangeSender extends BackgroundJob {
  readonly #components: ChangeSenderComponents
  readonly #init: ChangeSenderInit
  readonly #cursor: DeliveryCursor
  readonly #waker = new Waker()
  #leadership = new AbortController()
  /** Aborted to pause sending during a leadership transfer. */
  #pause = new AbortController()
  #pausing: Promise<void> | undefined
  #sending: Promise<unknown> | undefined
  #failure: string | undefined

  constructor(components: ChangeSenderComponents, init: ChangeSenderInit) {
    super()
    this.#components = components
    this.#init = init
    this.#cursor = new DeliveryCursor(components)
  }

  override async stop(): Promise<void> {
    await super.stop()
    this.#components.endpoint.close()
  }

  /** Why deliveries are failing. Undefined if they work, or none has been attempted. */
  get failure(): string | undefined {
    return this.#failure
  }

  /** Call this whenever this node starts or stops leading. */
  roleChanged(): void {
    if (!this.#components.isLeader()) {
      this.#leadership.abort(new Error('this node no longer leads'))
      this.resume()
    }
    this.#waker.wake()
  }

  /** Wakes the sender. Call this whenever applied entries may have produced new changes. */
  applied(): void {
    this.#waker.wake()
  }

  /** Stops sending, and records the progress for the next leader. Takes a few seconds at most. */
  pause(): Promise<void> {
    this.#pausing ??= this.#finish()
    return this.#pausing
  }

  async #finish(): Promise<void> {
    this.#pause.abort(new Error('leadership is being transferred'))
    this.#waker.wake()
    const grace = new AbortController()
    await Promise.race([
      this.#sending?.catch(() => {}), // the send loop reports the error
      pause(HANDOVER_GRACE_MS, grace.signal),
    ])
    grace.abort()
    await this.#cursor.flush(HANDOVER_GRACE_MS)
  }

  /** Resumes sending, for example after a failed leadership transfer. */
  resume(): void {
    if (!this.#pause.signal.aborted) return
    this.#pause = new AbortController()
    this.#pausing = undefined
    this.#waker.wake()
  }

  protected async run(): Promise<void> {
    const { signal } = this
    while (!signal.aborted) {
      const seen = this.#waker.count
      this.#leadership = new AbortController()
      if (!this.#components.isLeader()) {
        await this.#waker.woken(seen, signal)
        continue
      }
      const leading = AbortSignal.any([signal, this.#leadership.signal])
      try {
        await this.#lead(leading)
      } catch (error) {
        if (leading.aborted) continue
        this.#components.logger.warn(
          { error: errorMessage(error) },
          'the CDC sender failed; restarting it from the last committed cursor',
        )
        await pause(RESTART_DELAY_MS, leading)
      }
    }
  }

  async #lead(signal: AbortSignal): Promise<void> {
    const { caughtUp, endpoint, logger } = this.#components
    await caughtUp(signal)
    const { deliveredThrough } = await this.#configure(signal)
    logger.info({ endpoint: endpoint.name, behind: deliveredThrough }, 'started sending CDC events')
    this.#cursor.begin(deliveredThrough, signal)
    let after = deliveredThrough
    while (!signal.aborted) {
      const seen = this.#waker.count
      const messages = this.#isPaused ? [] : await this.#nextBatch(after, signal)
      if (messages.length === 0 || this.#isPaused) {
        await this.#waker.woken(seen, signal)
        continue
      }
      const last = (messages.at(-1) as ChangeMessage).index // the batch is not empty
      const sending = this.#deliver(messages, after, signal)
      this.#sending = sending
      if (!(await sending)) continue
      after = last
      this.#cursor.advance(last)
    }
  }

  get #isPaused(): boolean {
    return this.#pause.signal.aborted
  }

  /** Replicates this node's CDC settings, so that every replica captures the changes that this node has to send. */
  async #configure(signal: AbortSignal): Promise<ChangePage> {
    const { sql, propose, logger } = this.#components
    const settings = settingsOf(this.#init.config)
    const page = await sql.changes(0, { bytesMax: 0, messagesMax: 0 })
    if (isSameSettings(page.settings, settings)) return page
    logger.info({ ...settings }, 'enabling CDC on all nodes with these settings')
    await propose({ kind: 'changes-configure', settings }, signal)
    return await sql.changes(0, { bytesMax: 0, messagesMax: 0 })
  }

  /** Returns the pending messages once the batch is full or its delay has passed. Empty if there are none. */
  async #nextBatch(after: number, signal: AbortSignal): Promise<readonly ChangeMessage[]> {
    const { batchSizeMax, batchDelayMs } = this.#init.config
    const limits = { messagesMax: batchSizeMax, bytesMax: BATCH_BYTES_MAX }
    let dueMs: number | undefined
    for (;;) {
      const seen = this.#waker.count
      const { settings, messages, waitingBytes } = await this.#components.sql.changes(after, limits)
      if (settings === undefined) throw new Error('changes are no longer captured')
      const now = performance.now()
      dueMs ??= now + batchDelayMs
      const isFull = messages.length >= batchSizeMax || waitingBytes > BATCH_BYTES_MAX
      if (messages.length === 0 || isFull || now >= dueMs || this.#isPaused || signal.aborted) return messages
      await this.#waker.woken(seen, AbortSignal.any([signal, AbortSignal.timeout(Math.ceil(dueMs - now))]))
    }
  }

  /** Returns true once the batch is delivered or dropped, and false if another node has to deliver it. */
  async #deliver(batch: readonly ChangeMessage[], after: number, signal: AbortSignal): Promise<boolean> {
    const { config, nodeId } = this.#init
    const { endpoint, logger } = this.#components
    const delayMaxMs = config.backoffGrows ? config.backoffMaxMs : config.backoffMinMs
    const backoff = new Backoff({ delayMs: config.backoffMinMs, delayMaxMs, jitter: false })
    for (let attempt = 0; ; attempt++) {
      const messages = attempt === 0 ? batch : await this.#reread(batch, after)
      const body = encodeEnvelope({ serviceId: config.serviceId ?? '', nodeId }, messages)
      try {
        await endpoint.send(body, AbortSignal.any([signal, AbortSignal.timeout(config.transmitTimeoutMs)]))
        this.#noteSent(messages)
        return true
      } catch (error) {
        if (signal.aborted) return false
        this.#noteFailure(errorMessage(error))
      }
      if (attempt >= config.retriesMax) {
        this.#count('num_batches_dropped')
        const { length } = messages
        logger.error(
          { from: messages[0]?.index, messages: length },
          'CDC events were dropped after the last retry; continuing with the next batch',
        )
        return true
      }
      if (this.#isPaused) return false
      const until = AbortSignal.any([signal, this.#pause.signal])
      await pause(backoff.next(), until)
      if (until.aborted) return false
    }
  }

  /** Reads the batch again, because a data erasure may have redacted its messages while the endpoint was down. */
  async #reread(batch: readonly ChangeMessage[], after: number): Promise<readonly ChangeMessage[]> {
    const limits = { messagesMax: batch.length, bytesMax: Number.MAX_SAFE_INTEGER }
    const { messages } = await this.#components.sql.changes(after, limits)
    const current = new Map(messages.map((message) => [message.index, message]))
    return batch.map((message) => current.get(message.index) ?? message)
  }

  #noteSent(messages: readonly ChangeMessage[]): void {
    const { logger, endpoint } = this.#components
    if (this.#failure !== undefined) logger.info({ endpoint: endpoint.name }, 'CDC delivery has recovered')
    this.#failure = undefined
    this.#count('num_batches_sent')
    this.#count('num_messages_sent', messages.length)
    this.#count(
      'num_events_sent',
      messages.reduce((sum, { count }) => sum + count, 0),
    )
    const losses = messages.filter(({ isLoss }) => isLoss)
    for (const { index, count } of losses) {
      this.#count('num_messages_lost', count)
      logger.warn(
        { through: index, messages: count },
        'CDC events were dropped because the backlog was full; the endpoint was notified of the gap',
      )
    }
  }

  #noteFailure(failure: string): void {
    const { logger, endpoint } = this.#components
    this.#count('num_send_failures')
    const level = this.#failure === failure ? 'debug' : 'warn'
    logger[level](
      { endpoint: endpoint.name, error: failure },
      'CDC delivery failed; retrying unless transmit_max_retries is reached',
    )
    this.#failure = failure
  }

  #count(name: Name, count = 1): void {
    this.#components.counters.add(CHANGE_COUNTERS, name, count)
  }
}

function isSameSettings(a: ChangeSettings | undefined, b: ChangeSettings): boolean {
  return a?.serviceId === b.serviceId && a.rowIdsOnly === b.rowIdsOnly && a.tableFilter === b.tableFilter
}

interface EnvelopeInit {
  readonly serviceId: string
  readonly nodeId: string
}

/**
 * Formats a batch like rqlite. A message keeps its `index` across retries and sending nodes, so the index identifies
 * it.
 */
export function encodeEnvelope(
  { serviceId, nodeId }: EnvelopeInit,
  messages: readonly ChangeMessage[],
): Buffer {
  const service = serviceId === '' ? '' : `"service_id":${JSON.stringify(serviceId)},`
  const parts: Uint8Array[] = [Buffer.from(`{${service}"node_id":${JSON.stringify(nodeId)},"payload":[`)]
  for (const [i, { index, timeMs, namespace, events }] of messages.entries()) {
    const place =
      namespace === '' || namespace === DEFAULT_NAMESPACE ? '' : `,"namespace":${JSON.stringify(namespace)}`
    parts.push(
      Buffer.from(`${i === 0 ? '' : ','}{"index":${index},"commit_timestamp":${timeMs}${place},"events":`),
      events,
      Buffer.from('}'),
    )
  }
  parts.push(Buffer.from(']}'))
  return Buffer.concat(parts)
}

const INTERVAL_MS = 100

/** Commits the delivery progress to the log, in at most one entry per {@link INTERVAL_MS}. */
class DeliveryCursor {
  readonly #components: ChangeSenderComponents
  #delivered = 0
  #committed = 0
  #signal = AbortSignal.abort()
  #committing: Promise<void> | undefined
  /** Aborted to commit without waiting for the interval. */
  #flushNow = new AbortController()

  constructor(components: ChangeSenderComponents) {
    this.#components = components
  }

  /**
   * Starts tracking the delivery position at `through`, the last index already delivered. `advance` commits later
   * positions to the log, and the signal cancels those commits.
   */
  begin(through: number, signal: AbortSignal): void {
    this.#delivered = through
    this.#committed = through
    this.#signal = signal
  }

  advance(through: number): void {
    this.#delivered = through
    this.#begin()
  }

  #begin(): void {
    this.#committing ??= this.#commit().finally(() => {
      this.#committing = undefined
      // Commit again if the committed cursor still lags behind the delivered index. That can happen if this node lost
      // and regained leadership during the commit that just ended.
      if (this.#isBehind && !this.#flushNow.signal.aborted) this.#begin()
    })
  }

  get #isBehind(): boolean {
    return this.#delivered > this.#committed && !this.#signal.aborted
  }

  /** Resolves once the progress is committed, or when that has failed or takes too long. */
  async flush(timeoutMs: number): Promise<void> {
    this.#flushNow.abort()
    const enough = new AbortController()
    await Promise.race([this.#committing, pause(timeoutMs, enough.signal)])
    enough.abort()
    this.#flushNow = new AbortController()
  }

  async #commit(): Promise<void> {
    const { propose, counters, logger } = this.#components
    while (this.#isBehind) {
      const signal = this.#signal
      const until = AbortSignal.any([signal, this.#flushNow.signal])
      await pause(INTERVAL_MS, until)
      if (signal.aborted) continue
      const through = this.#delivered
      try {
        await propose({ kind: 'changes-delivered', through }, signal)
        counters.add(CHANGE_COUNTERS, 'num_cursor_commits' satisfies Name)
        if (signal === this.#signal) this.#committed = through
      } catch (error) {
        // The next attempt, or the next leader, will commit the cursor.
        logger.debug({ error: errorMessage(error) }, 'committing the CDC cursor failed')
        if (this.#flushNow.signal.aborted) return
      }
    }
  }
}
