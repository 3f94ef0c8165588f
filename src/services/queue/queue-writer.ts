/**
 * Writes batches of queued requests. Without a leader, or after an unknown outcome, a batch is retried under the same
 * request id, so it is applied once. A rejected batch is split into its requests, and only those that fail on their own
 * are dropped. Retrying forever, as rqlite does, would let one forbidden statement block all later writes.
 * Acknowledged requests do wait for a full disk, because they are not at fault.
 */

import { isSamePrincipal, type Principal } from '../../api/access/index.ts'
import type { QueueOptions, StatementInput, WriteOptions } from '../../api/index.ts'
import {
  type Counters,
  DebrosError,
  errorMessage,
  hasErrorCode,
  type Logger,
  toError,
} from '../../base/index.ts'
import { pause } from '../../base/system/index.ts'
import type { DiskReserve } from '../../cluster/index.ts'
import { type SqlResult, wasSkipped } from '../../sql/index.ts'
import { ENTRY_VALUES_MAX, entryBytesOf, valuesIn } from '../imports/large-requests.ts'
import type { RepeatableWrite } from '../sql/database-service.ts'
import { isEnded } from '../sql/time-limits.ts'

/** An attempt without a response is retried after this time. */
const ATTEMPT_TIMEOUT_MS = 10_000
const RETRY_DELAY_MS = { first: 50, factor: 2, max: 1_000 }
const SPACE_POLL_MS = 1_000
const SPACE_POLLS_MAX = 30
/** A write that fails this many retries, each begun while the leader had room, is itself too large. */
const SPACE_RETRIES_MAX = 2

export interface RepeatableWrites {
  repeatable(
    statements: readonly StatementInput[],
    options: WriteOptions,
    counts?: readonly number[],
    committed?: number,
  ): RepeatableWrite
}

interface BatchWriterComponents {
  readonly database: RepeatableWrites
  readonly disk: Pick<DiskReserve, 'leaderRoom'>
  readonly counters: Counters
  readonly logger: Logger
}

interface BatchWriterInit {
  /** Whether each batch runs as one transaction. */
  readonly transaction: boolean
  /** Aborts the current write attempt and stops retries. */
  readonly signal: AbortSignal
  /** Aborts once a stopping node has used half of its time to drain the queue. */
  readonly drainEnding: AbortSignal
}

export interface QueuedRequest extends BatchItem {
  /** Whether this is a flush marker, which has no statements and forces all earlier requests to be written immediately. */
  readonly isMarker: boolean
  /** Whether `enqueue` returned before the write ran, so that its caller may never learn of a rejection. */
  readonly isAcknowledged: boolean
}

/** Completion callback for the next `count` requests. If `error` is set, they were dropped. */
type Through = (count: number, error: DebrosError | undefined) => void

export class QueueWriter {
  readonly #components: BatchWriterComponents
  readonly #init: BatchWriterInit
  #isWaitingForSpace = false
  /** A keyed write runs again only if it begins after its rejection in the log, which a lagging node has not seen. */
  #rolledBackAt = 0

  constructor(components: BatchWriterComponents, init: BatchWriterInit) {
    this.#components = components
    this.#init = init
    components.counters.declare('queue', [
      'statements_tx',
      'statements_failed',
      'num_batches',
      'num_retries',
      'requests_dropped',
    ])
  }

  get isWaitingForSpace(): boolean {
    return this.#isWaitingForSpace
  }

  /** Validates a request before it is queued, throwing for errors that would make it fail on any node. */
  check(statements: readonly StatementInput[], options: BatchItem['options']): void {
    this.#components.database.repeatable(statements, this.#writeOptions({ options }))
  }

  /** Writes a batch, and reports the outcome of every request to `through`, in order. Never rejects. */
  async write(batch: readonly QueuedRequest[], through: Through): Promise<void> {
    const statements = batch.flatMap((request) => request.statements)
    if (statements.length === 0) {
      through(batch.length, undefined)
      return
    }
    const outcome = await this.#writeAll(batch, statements)
    this.#isWaitingForSpace = false
    if (outcome === 'take-apart') for (const request of batch) await this.write([request], through)
    else if (typeof outcome === 'number') {
      through(outcome, undefined)
      if (outcome < batch.length) await this.write(batch.slice(outcome), through)
    } else through(batch.length, outcome)
  }

  async #writeAll(
    batch: readonly QueuedRequest[],
    statements: readonly StatementInput[],
  ): Promise<'take-apart' | DebrosError | number> {
    const { counters } = this.#components
    try {
      const { results } = await this.#persist(batch, statements)
      // Resending its requests would stop the nodes again.
      if (wasSkipped(results)) return this.#drop(batch, skippedBatch())
      // Without a transaction, one error in place of all results means the same, as after oversized results.
      const isWhole =
        this.#init.transaction || (isRejection(results) && statements.filter(hasResult).length > 1)
      const isUndone = isWhole && results.some(({ kind }) => kind === 'error')
      if (isUndone && batch.length > 1) return 'take-apart'
      const written = writtenOf(batch, results)
      const carriedOut = batch.slice(0, written).flatMap((request) => request.statements)
      counters.add('queue', 'num_batches')
      counters.add('queue', 'statements_tx', carriedOut.length)
      this.#countFailures(results.slice(0, carriedOut.filter(hasResult).length), carriedOut.length)
      return written
    } catch (error) {
      if (!(error instanceof DebrosError)) return this.#drop(batch, toError(error))
      if (error.outcome === 'applied') return batch.length // an attempt succeeded, but its response was lost
      const shouldSplit = !this.#init.signal.aborted && error.outcome === 'not-applied' && batch.length > 1
      return shouldSplit ? 'take-apart' : this.#drop(batch, error)
    }
  }

  /** Retries until the outcome is known. */
  async #persist(
    batch: readonly QueuedRequest[],
    statements: readonly StatementInput[],
  ): Promise<{ readonly results: readonly SqlResult[] }> {
    const { database, counters, logger } = this.#components
    const { signal } = this.#init
    const options = this.#writeOptions(batch[0] as QueuedRequest) // the batch is not empty
    const counts = batch.map((request) => request.statements.length).filter((count) => count > 0)
    let write = database.repeatable(statements, options, counts)
    let delayMs = RETRY_DELAY_MS.first
    let doubt: unknown
    let spaceRetries = 0
    for (;;) {
      // Late in the drain, waiting would also lose the later writes that fit.
      const mayWait = spaceRetries < SPACE_RETRIES_MAX && !this.#init.drainEnding.aborted
      try {
        return await write.attempt({ timeoutMs: ATTEMPT_TIMEOUT_MS, signal })
      } catch (error) {
        const { outcome, rolledBackAt } = error instanceof DebrosError ? error : {}
        if (outcome === 'unknown') doubt = error
        else if (rolledBackAt !== undefined) {
          doubt = undefined // the log's outcome settles all attempts under this id
          this.#rolledBackAt = Math.max(this.#rolledBackAt, rolledBackAt)
        }
        const needsSpace = mayWait && shouldWaitForSpace(batch, error, doubt)
        // Other rejections say nothing about earlier attempts, so the requests must not be sent again under other ids.
        if (signal.aborted || !(needsSpace || isRetryable(error)))
          throw outcome === 'not-applied' ? (doubt ?? error) : error
        counters.add('queue', 'num_retries')
        if (needsSpace) {
          if (await this.#waitForSpace(batch)) spaceRetries++
          // Under its old id, the write could get the recorded rejection forever.
          if (doubt === undefined)
            write = database.repeatable(statements, options, counts, this.#rolledBackAt)
          continue
        }
        const level = delayMs === RETRY_DELAY_MS.first ? 'warn' : 'debug'
        logger[level]({ error: errorMessage(error) }, 'could not commit queued writes; retrying')
      }
      await pause(delayMs, signal) // if aborted, the next attempt fails immediately
      delayMs = Math.min(delayMs * RETRY_DELAY_MS.factor, RETRY_DELAY_MS.max)
    }
  }

  /**
   * Returns true once the leader has room. The write may fit sooner, so this returns false late in the drain,
   * and for a small write also after a while. The attempts of a large one would fill the disk themselves.
   */
  async #waitForSpace(batch: readonly QueuedRequest[]): Promise<boolean> {
    const { disk, logger } = this.#components
    const { drainEnding } = this.#init
    let polls = batch.some(({ bytes }) => bytes > WRITE_BATCH_BYTES_MAX) ? Infinity : SPACE_POLLS_MAX
    while (polls-- > 0 && (await pause(SPACE_POLL_MS, drainEnding))) {
      const { hasRoom } = await disk.leaderRoom(drainEnding)
      if (!hasRoom && !this.#isWaitingForSpace)
        logger.warn(
          {},
          "queued writes are waiting for space on the leader's disk; stopping this node may lose them",
        )
      this.#isWaitingForSpace = !hasRoom
      if (hasRoom) return true
    }
    return false
  }

  #writeOptions({ options }: Pick<QueuedRequest, 'options'>): WriteOptions {
    const { principal, namespace, requestId } = options
    return { principal, transaction: this.#init.transaction, namespace, requestId }
  }

  /** Nobody receives the results, so their errors are logged here. */
  #countFailures(results: readonly SqlResult[], statements: number): void {
    const { counters, logger } = this.#components
    const errors = results.filter((result) => result.kind === 'error')
    if (errors.length === 0) return
    const failed = this.#init.transaction ? statements : errors.length
    counters.add('queue', 'statements_failed', failed)
    logger.debug(
      { errors: errors.slice(0, 8).map(({ message }) => message), failed },
      'queued statements failed',
    )
  }

  #drop(batch: readonly QueuedRequest[], error: Error): DebrosError {
    const { counters, logger } = this.#components
    const isStopped = this.#init.signal.aborted
    const requests = batch.filter(({ isMarker }) => !isMarker).length
    counters.add('queue', 'requests_dropped', requests)
    const reason = isStopped ? 'the node stopped' : error.message
    const isLost = !isStopped && error instanceof DebrosError && error.outcome === 'not-applied'
    const doubt = isLost ? '' : ', but any that have reached the log may be applied'
    logger.error({ requests, error: reason }, `dropped queued writes; they will not be retried${doubt}`)
    if (!isStopped && error instanceof DebrosError) return error
    return new DebrosError('QUEUE_STOPPED', `a queued write will not be retried: ${reason}`, {
      outcome: 'unknown',
      cause: error,
    })
  }
}

function skippedBatch(): DebrosError {
  const message = 'the batch of this queued write made the nodes fail, so an operator may have skipped it'
  return new DebrosError('ENTRY_SKIPPED', message, { outcome: 'unknown' })
}

/**
 * Counts how many of a batch's requests ran. The batch has a single time limit, so if a statement timed out, its
 * request counts as the last one, and the later requests never started.
 */
function writtenOf(batch: readonly QueuedRequest[], results: readonly SqlResult[]): number {
  const ended = results.findIndex(isEnded)
  if (ended < 0) return batch.length
  let counted = 0
  return (
    1 +
    batch.findIndex(({ statements }) => {
      counted += statements.filter(hasResult).length
      return counted > ended
    })
  )
}

/** A retry of an applied batch can also get a single error, if its results were too large to store. That one kept changes. */
function isRejection([first, ...others]: readonly SqlResult[]): boolean {
  return others.length === 0 && first?.kind === 'error' && first.details?.keptChanges === false
}

/** Whether the statement produces a result. Empty SQL text does not. */
function hasResult(statement: StatementInput): boolean {
  return (typeof statement === 'string' ? statement : statement.sql) !== ''
}

/** A batch is split first, if no attempt is in doubt, because its requests may fit one by one. */
function shouldWaitForSpace(batch: readonly QueuedRequest[], error: unknown, doubt: unknown): boolean {
  if (!hasErrorCode(error, 'DISK_FULL') || (batch.length > 1 && doubt === undefined)) return false
  return batch.some(({ isAcknowledged }) => isAcknowledged)
}

/** Whether retrying the same write can still succeed. */
function isRetryable(error: unknown): boolean {
  // A queued write is authorized only once, so a retry would need the same withdrawn right.
  if (!(error instanceof DebrosError) || error.code === 'NOT_AUTHORIZED') return false
  if (error.outcome === 'unknown') return error.code !== 'REQUEST_FORGOTTEN'
  return error.outcome === 'not-applied' && error.retryable
}

/** The most memory that the writes of one batch may take. */
export const WRITE_BATCH_BYTES_MAX = 1024 * 1024

export interface QueuedOptions extends Omit<QueueOptions, 'credentials'> {
  readonly principal: Principal
}

interface BatchItem {
  readonly statements: readonly StatementInput[]
  readonly options: QueuedOptions
  /** The size of the statements in a log entry, see {@link entryBytesOf}. */
  readonly bytes: number
  /** Whether the request uses session state, which other requests must not see. @default false */
  readonly usesSession?: boolean
}

/** Returns how many leading items can be written as one batch: at least one, unless there are none. */
export function batchLength(items: readonly BatchItem[], batchSize: number): number {
  const [first] = items
  if (first === undefined) return 0
  let values = valuesIn(first.statements)
  let bytes = first.bytes
  let length = 1
  for (; length < Math.min(items.length, batchSize); length++) {
    const next = items[length] as BatchItem // in bounds
    values += valuesIn(next.statements)
    bytes += next.bytes
    // A batch must fit in one log entry, so that an operator can skip one of its requests.
    if (values > ENTRY_VALUES_MAX || bytes > WRITE_BATCH_BYTES_MAX) break
    if (first.usesSession === true || next.usesSession === true) break
    if (!canShareBatch(first.options, next.options)) break
  }
  return length
}

/** Requests cannot share a batch if either has its own id, or if their namespaces or principals differ. */
function canShareBatch(a: QueuedOptions, b: QueuedOptions): boolean {
  if (a.requestId !== undefined || b.requestId !== undefined) return false
  return a.namespace === b.namespace && isSamePrincipal(a.principal, b.principal)
}

/** Roughly the memory that a statement and a parameter take besides their text. */
const HELD_STATEMENT_BYTES = 256
const HELD_PARAMETER_BYTES = 32

/**
 * Estimates the memory that the statements occupy. For small statements, this is many times their encoded size in a log
 * entry.
 */
export function heldBytesOf(statements: readonly StatementInput[]): number {
  let bytes = entryBytesOf(statements) + HELD_STATEMENT_BYTES * statements.length
  for (const statement of statements) {
    if (typeof statement === 'string') continue
    const { positional = [], named = {} } = statement
    bytes += HELD_PARAMETER_BYTES * (positional.length + Object.keys(named).length)
  }
  return bytes
}
