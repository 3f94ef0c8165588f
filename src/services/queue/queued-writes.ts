/**
 * Queued writes: accepted immediately, gathered into batches, and written in order, one batch at a time. They are
 * kept in memory only: they exist to be fast where losing a few is acceptable, and `wait` serves everybody
 * else.
 *
 *   enqueue → [ accepted … ] → batch → log
 *      ↑ waits for room          ↑ not possible now: tried again as the same request (batch-writer.ts)
 */

import type { SqlAccessOptions } from '../../api/access/index.ts'
import {
  type GuardedWriteQueue,
  type QueuedWrite,
  type QueueOptions,
  type StatementInput,
  toStatements,
  type WriteQueueStatus,
} from '../../api/index.ts'
import {
  assert,
  type CallLimits,
  type Counters,
  countdown,
  DebrosError,
  hasErrorCode,
  type Logger,
  TIMER_MS_MAX,
  timerMs,
  withinLimits,
} from '../../base/index.ts'
import {
  DEFAULT_TIMEOUT_MS,
  type DiskReserve,
  limitsOf,
  principalIn,
  WRITE_QUEUE_BYTES_MAX,
} from '../../cluster/index.ts'
import { inspectRequest } from '../../sql/index.ts'
import { entryBytesOf } from '../imports/large-requests.ts'
import {
  batchLength,
  heldBytesOf,
  type QueuedOptions,
  type QueuedRequest,
  QueueWriter,
  type RepeatableWrites,
  WRITE_BATCH_BYTES_MAX,
} from './queue-writer.ts'

type QueueSettings = Pick<WriteQueueStatus, 'capacity' | 'batchSize' | 'timeoutMs' | 'transaction'>

interface QueuedWritesComponents {
  readonly database: RepeatableWrites & { authorizeWrite(options: QueueOptions & SqlAccessOptions): void }
  readonly disk: Pick<DiskReserve, 'isTight' | 'leaderRoom'>
  readonly counters: Counters
  readonly logger: Logger
}

interface HeldRequest extends Omit<QueuedRequest, 'isAcknowledged'> {
  /** The request's size in memory. */
  readonly heldBytes: number
}

interface Item extends HeldRequest, QueuedRequest {
  readonly sequenceNumber: bigint
  /** When the write was accepted, on the monotonic clock. */
  readonly acceptedAt: number
  readonly written: PromiseWithResolvers<void>
}

/** A caller who waits for room in the queue. */
interface Waiter {
  readonly request: HeldRequest
  readonly admit: (item: Item | undefined) => void
}

export class QueuedWrites implements GuardedWriteQueue {
  readonly #components: QueuedWritesComponents
  readonly #init: QueueSettings
  readonly #writer: QueueWriter
  /** Accepted writes in FIFO order. In-flight writes stay at the front until they complete. */
  #items: Item[] = []
  #bytes = 0
  #heldBytes = 0
  /** Callers waiting for room in the queue, in FIFO order. They are admitted before new callers. */
  #waiters: Waiter[] = []
  #lastNumber = BigInt(Date.now()) * 1_000_000n
  #throughNumber = 0n
  #isWriting = false
  #isStopping = false
  #hasDrainFailed = false
  #timer: NodeJS.Timeout | undefined
  readonly #abort = new AbortController()
  readonly #drainEnding = new AbortController()
  readonly #emptied = Promise.withResolvers<void>()

  constructor(components: QueuedWritesComponents, init: QueueSettings) {
    this.#components = components
    this.#init = init
    this.#writer = new QueueWriter(components, {
      transaction: init.transaction,
      signal: this.#abort.signal,
      drainEnding: this.#drainEnding.signal,
    })
    components.counters.declare('queue', ['statements_rx', 'num_timeout', 'num_flush'])
  }

  get status(): WriteQueueStatus {
    const { capacity, batchSize, timeoutMs, transaction } = this.#init
    const length = this.#items.length
    return { capacity, batchSize, timeoutMs, transaction, length, sequenceNumber: this.#throughNumber }
  }

  async enqueue(
    inputs: readonly StatementInput[],
    given: QueueOptions & SqlAccessOptions,
  ): Promise<QueuedWrite> {
    this.#components.database.authorizeWrite(given)
    const options = queuedOptions(given)
    const statements = toStatements(inputs)
    this.#writer.check(statements, options)
    if (this.#writer.isWaitingForSpace) throw waitingForSpace()
    const bytes = entryBytesOf(statements)
    this.#components.counters.add('queue', 'statements_rx', statements.length)
    const heldBytes = heldBytesOf(statements)
    const usesSession = inspectRequest(statements).usesSession !== false
    return await this.#accept({ statements, options, bytes, heldBytes, usesSession, isMarker: false })
  }

  async flush(given: QueueOptions & SqlAccessOptions): Promise<QueuedWrite> {
    this.#components.database.authorizeWrite(given)
    const options = queuedOptions(given)
    this.#components.counters.add('queue', 'num_flush')
    return await this.#accept({ statements: [], options, bytes: 0, heldBytes: 0, isMarker: true })
  }

  /** Stops accepting writes, and drains the queue for up to `drainMs`. Writes still queued then are dropped. Idempotent. */
  async stop(drainMs: number): Promise<void> {
    this.#isStopping = true
    for (const { admit } of this.#waiters.splice(0)) admit(undefined)
    const halfway = setTimeout(() => this.#drainEnding.abort(), drainMs / 2)
    const deadline = setTimeout(() => this.#abort.abort(), drainMs)
    if (drainMs <= 0) this.#abort.abort()
    this.#schedule()
    if (this.#items.length === 0) this.#emptied.resolve()
    await this.#emptied.promise
    clearTimeout(halfway)
    clearTimeout(deadline)
  }

  async #accept(request: HeldRequest): Promise<QueuedWrite> {
    if (this.#isStopping) throw stopped()
    const remaining = countdown(limitsOf(request.options))
    const isInTurn = this.#waiters.length === 0 && this.#hasRoomFor(request)
    const item = isInTurn ? this.#push(request) : await this.#waitForRoom(request)
    if (!item.isAcknowledged && !item.isMarker) await untilWritten(item.written.promise, remaining())
    return { sequenceNumber: item.sequenceNumber, written: item.written.promise }
  }

  #hasRoomFor({ heldBytes }: HeldRequest): boolean {
    if (this.#items.length === 0) return true
    return this.#items.length < this.#init.capacity && this.#heldBytes + heldBytes <= WRITE_QUEUE_BYTES_MAX
  }

  #push(request: HeldRequest): Item {
    const written = Promise.withResolvers<void>()
    written.promise.catch(() => {}) // most callers do not wait for it
    const item: Item = {
      ...request,
      // On a nearly full disk, only running the write tells whether it fits.
      isAcknowledged: !request.isMarker && !this.#components.disk.isTight,
      sequenceNumber: ++this.#lastNumber,
      acceptedAt: performance.now(),
      written,
    }
    this.#items.push(item)
    this.#bytes += item.bytes
    this.#heldBytes += item.heldBytes
    this.#schedule()
    return item
  }

  async #waitForRoom(request: HeldRequest): Promise<Item> {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = request.options
    const admitted = Promise.withResolvers<Item>()
    const waiter: Waiter = {
      request,
      admit: (item) => (item === undefined ? admitted.reject(stopped()) : admitted.resolve(item)),
    }
    const leave = (error: DebrosError): void => {
      this.#waiters = this.#waiters.filter((other) => other !== waiter)
      admitted.reject(error)
    }
    const abort = (): void =>
      leave(new DebrosError('CALL_ABORTED', 'the caller gave up', { cause: signal?.reason }))
    const timer = setTimeout(() => leave(full()), Math.min(timeoutMs, TIMER_MS_MAX))
    signal?.addEventListener('abort', abort)
    this.#waiters.push(waiter)
    if (signal?.aborted === true) abort()
    this.#schedule()
    try {
      return await admitted.promise
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Starts the next batch if it is due. Otherwise sets a timer for when it is. */
  #schedule(): void {
    const [first] = this.#items
    if (this.#isWriting || first === undefined) return
    const dueInMs = this.#isFull() ? 0 : first.acceptedAt + this.#init.timeoutMs - performance.now()
    if (dueInMs > 0) {
      this.#timer ??= setTimeout(() => {
        this.#timer = undefined
        this.#components.counters.add('queue', 'num_timeout')
        this.#begin()
      }, timerMs(dueInMs))
      return
    }
    this.#begin()
  }

  /** Whether the batch should be written without waiting for more requests. */
  #isFull(): boolean {
    if (this.#isStopping || this.#waiters.length > 0 || this.#items.length >= this.#init.batchSize)
      return true
    return this.#bytes >= WRITE_BATCH_BYTES_MAX || this.#items.some(({ isMarker }) => isMarker)
  }

  #begin(): void {
    assert(!this.#isWriting, 'one batch is written at a time')
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#isWriting = true
    const batch = this.#items.slice(0, batchLength(this.#items, this.#init.batchSize))
    void this.#writer
      .write(batch, (count, error) => this.#through(count, error))
      .finally(() => {
        this.#isWriting = false
        this.#schedule()
      })
  }

  /** Removes the first `count` writes, which were written, or dropped because of `error`. */
  #through(count: number, error: DebrosError | undefined): void {
    assert(this.#isWriting && count <= this.#items.length, 'only writes of the running batch end')
    for (const item of this.#items.splice(0, count)) {
      this.#bytes -= item.bytes
      this.#heldBytes -= item.heldBytes
      this.#throughNumber = item.sequenceNumber
      if (error !== undefined) item.written.reject(error)
      else if (item.statements.length === 0 && this.#hasDrainFailed) item.written.reject(notFlushed())
      else item.written.resolve()
    }
    if (error !== undefined && this.#isStopping) this.#hasDrainFailed = true
    assert(this.#items.length > 0 || this.#heldBytes === 0, 'an empty queue holds no memory')
    for (let next = this.#waiters[0]; next !== undefined && this.#hasRoomFor(next.request); ) {
      this.#waiters.shift()
      next.admit(this.#push(next.request))
      next = this.#waiters[0]
    }
    if (this.#isStopping && this.#items.length === 0) this.#emptied.resolve()
  }
}

/** Replaces credentials with the principal, so that requests of the same user can share a batch. */
function queuedOptions({ credentials, principal, ...options }: QueueOptions): QueuedOptions {
  return { ...options, principal: principalIn({ credentials, principal }) }
}

function full(): DebrosError {
  return new DebrosError('QUEUE_FULL', 'the queue of writes had no room in time; nothing was queued', {
    retryable: true,
  })
}

function waitingForSpace(): DebrosError {
  const message =
    "earlier queued writes are waiting for space on the leader's disk; nothing was queued. Enlarge the disk, or delete data without the queue"
  return new DebrosError('DISK_FULL', message)
}

/** The timeout has its own code, because `written` rejects with `CALL_TIMEOUT` only for a write that has left the queue. */
async function untilWritten(written: Promise<void>, limits: CallLimits): Promise<void> {
  try {
    await withinLimits<void>(limits, 'unknown', (done) => {
      const settled = (): void => done(undefined)
      written.then(settled, settled)
    })
  } catch (cause) {
    if (!hasErrorCode(cause, 'CALL_TIMEOUT')) throw cause
    const message = 'the write is still queued, and may be rejected because a disk is nearly full'
    throw new DebrosError('QUEUE_WAIT_TIMEOUT', message, { outcome: 'unknown', cause })
  }
  await written
}

function notFlushed(): DebrosError {
  return new DebrosError('QUEUE_STOPPED', 'the node stopped before its queue was flushed', {
    outcome: 'unknown',
  })
}

function stopped(): DebrosError {
  return new DebrosError('QUEUE_STOPPED', 'this node is stopping; nothing was queued', { retryable: true })
}
