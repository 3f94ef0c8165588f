/**
 * Tracks this node's open transactions by handle. A handle encodes the node, the connection and the next request's
 * sequence number. Each connection's last response is retained, so a retry gets that response instead of running again.
 */
import { hash } from 'node:crypto'
import { ownerName } from '../../api/access/index.ts'
import {
  type BatchResponse,
  encodeBatchCall,
  hasDraft,
  type InTransaction,
  type TransactionHandle,
  UNCONFIRMED,
} from '../../api/index.ts'
import { DebrosError, FairSlots } from '../../base/index.ts'
import { type CallLimits, callTimeout } from '../../cluster/index.ts'
import { bytesOfResult, bytesOfStep } from '../../sql/index.ts'
import type { SqlBatch } from '../../sql/portable/index.ts'
import type { BatchBackend, BatchCaller, RunningCall } from './backend.ts'
import { BatchConnection } from './connection.ts'

export const TRANSACTION_LIMITS = Object.freeze({
  idleMs: 30_000,
  /** The maximum age of a transaction, even an active one, because it pins a version of the database. */
  ageMs: 600_000,
  /** Open transactions per node. A namespace gets at most half, and a credential a quarter. */
  openMax: 256,
  /** Retention of a finished transaction's last response: duration, maximum size, and maximum total size. */
  retainedMs: 60_000,
  responseBytesMax: 1024 * 1024,
  retainedBytesMax: 32 * 1024 * 1024,
})
const { idleMs, ageMs, openMax, retainedMs, responseBytesMax, retainedBytesMax } = TRANSACTION_LIMITS
/** The approximate memory that an `Entry` uses, excluding its retained response. */
const ENTRY_BYTES = 2048
/** A batch up to this size is kept, since few are retried, and a digest costs more than most statements. */
const KEPT_BATCH_BYTES = 512

interface Entry {
  readonly id: string
  readonly owner: string
  readonly connection: BatchConnection
  /** The transaction's hard deadline, which activity does not extend. */
  endsMs: number
  /** The sequence number of the next request. */
  position: number
  /** The previous request, which may still be running. */
  last?: {
    readonly digest: () => string
    readonly response?: Promise<BatchResponse>
    readonly bytes?: number
  }
  isBusy: boolean
  describing?: Promise<unknown>
  timer?: { cancel(): void }
}

export class Coordinator {
  readonly #backend: BatchBackend
  readonly #node: string
  readonly #slots = new FairSlots(openMax)
  readonly #entries = new Map<string, Entry>()
  /** The entries whose transactions have ended, with their sizes in bytes, oldest first. */
  readonly #ended = new Map<Entry, number>()
  #endedBytes = 0
  #isStopped = false

  constructor(backend: BatchBackend, selfId: string) {
    this.#backend = backend
    this.#node = Buffer.from(selfId).toString('base64url')
  }

  /** Runs an already validated batch. If it continues an open transaction, this node must own that transaction. */
  async run(
    batch: SqlBatch & InTransaction,
    caller: BatchCaller,
    limits: CallLimits,
  ): Promise<BatchResponse> {
    const { transaction = '' } = batch
    if (!hasDraft(batch.transaction)) return await this.#runFirst(batch, caller, limits)
    // Wait for any in-flight `describe` instead of rejecting this request as concurrent. Interactive tools send
    // `describe` in the background as a keep-alive.
    const { entry, position } = this.#find(transaction, caller)
    if (entry.describing !== undefined) {
      await entry.describing.catch(() => {})
      this.#find(transaction, caller) // it may have expired meanwhile
    }
    const digest = digestOf(batch)
    // A handle that is more than one request behind means that the client is replaying several requests. One of them
    // may be a COMMIT that was applied, but only the last response is retained, so report an unknown outcome.
    if (position < entry.position - 1) throw responseLost()
    if (position === entry.position - 1 && entry.last?.digest() === digest())
      return await (entry.last.response ?? Promise.reject(responseLost()))
    this.#occupy(entry, position)
    entry.position++
    // Do not pass the caller's abort signal, because a retry may be waiting for the same response.
    const response = entry.connection
      .run(batch, this.#callOf(caller, { timeoutMs: limits.timeoutMs }))
      .then(({ results, state }) => ({ results, state, transaction: this.#handleOf(entry) }))
    entry.last = { digest, response }
    try {
      const bytes = (await response).results.reduce((sum, result) => sum + bytesOfResult(result), 0)
      entry.last = bytes <= responseBytesMax ? { digest, response, bytes } : { digest }
      return await response
    } finally {
      this.#scheduleExpiry(entry)
    }
  }

  async describe(sql: string, handle: TransactionHandle, caller: BatchCaller) {
    const { entry, position } = this.#find(handle, caller)
    this.#occupy(entry, position)
    const describing = entry.connection.describe(sql).finally(() => this.#scheduleExpiry(entry))
    entry.describing = describing
    return (await describing) ?? Promise.reject(expired())
  }

  /** Rolls back a transaction. Accepts its outdated handles too, because the caller may have missed the last response. */
  abandon(handle: TransactionHandle, caller: BatchCaller): void {
    const { entry } = this.#find(handle, caller)
    entry.endsMs = 0
    // If a request is in flight, close the draft but keep tracking the transaction. The request may be a commit, which
    // cannot be cancelled, and its response must be retained for retries.
    if (entry.isBusy) entry.connection.open?.draft.close()
    else if (entry.connection.open) this.#remove(entry)
  }

  /** Rolls back all transactions. Commits in progress continue. */
  stop(): void {
    this.#isStopped = true
    for (const entry of this.#entries.values()) this.#remove(entry)
  }

  async #runFirst(
    batch: SqlBatch & InTransaction,
    caller: BatchCaller,
    limits: CallLimits,
  ): Promise<BatchResponse> {
    const connection = new BatchConnection(this.#backend, this.#slots, batch.transaction)
    const outcome = await connection.run(batch, this.#callOf(caller, limits))
    if (connection.open === undefined) return { ...outcome, transaction: connection.ended }
    const id = Buffer.from(this.#backend.newId(), 'latin1').toString('base64url')
    // Expire the transaction immediately if the caller has disconnected. It never gets the handle, so nobody could end
    // the transaction.
    const endsMs = limits.signal?.aborted ? 0 : this.#backend.clock.now() + ageMs
    const entry = { id, owner: ownerOf(caller), connection, endsMs, position: 0, isBusy: false }
    this.#entries.set(id, entry)
    this.#scheduleExpiry(entry)
    return { ...outcome, transaction: this.#handleOf(entry) }
  }

  #callOf(caller: BatchCaller, { timeoutMs, signal }: CallLimits): RunningCall {
    const { clock } = this.#backend
    const deadlineMs = clock.now() + timeoutMs
    const left = (): CallLimits => {
      const leftMs = Math.ceil(deadlineMs - clock.now())
      if (leftMs <= 0) throw callTimeout(timeoutMs, 'not-applied')
      return { timeoutMs: leftMs, signal }
    }
    return Object.assign({}, caller, { left })
  }

  #handleOf({ id, position, connection }: Entry): TransactionHandle | undefined {
    if (connection.open === undefined) return connection.ended
    return `${this.#node}.${id}.${position}${connection.open.isUnconfirmed ? UNCONFIRMED : ''}`
  }

  #find(handle: TransactionHandle, caller: BatchCaller) {
    const [, id = '', position] = handle.split('.', 3)
    const entry = this.#entries.get(id)
    if (entry?.owner !== ownerOf(caller)) throw expired()
    return { entry, position: Number(position) }
  }

  #occupy(entry: Entry, position: number): void {
    if (entry.isBusy || position !== entry.position) {
      const message =
        "a transaction takes one request at a time, with the handle from the previous one's response"
      throw new DebrosError('REQUEST_INVALID', message)
    }
    if ((entry.connection.open ?? entry.connection.ended) === undefined) throw expired()
    entry.isBusy = true
    this.#unschedule(entry)
  }

  /** Schedules the expiry of an idle entry. */
  #scheduleExpiry(entry: Entry, isIdle = false): void {
    const { clock } = this.#backend
    entry.isBusy = false
    const leftMs = isIdle ? 0 : Math.min(idleMs, entry.endsMs - clock.now())
    if (leftMs <= 0 || this.#isStopped) entry.connection.abort(TIMED_OUT)
    if (this.#isStopped) return
    if (entry.connection.open) {
      entry.timer = clock.after(leftMs, () => this.#scheduleExpiry(entry, true))
      return
    }
    entry.timer = clock.after(retainedMs, () => this.#remove(entry))
    const bytes = ENTRY_BYTES + (entry.last?.bytes ?? 0)
    this.#ended.set(entry, bytes)
    this.#endedBytes += bytes
    for (const oldest of this.#ended.keys()) {
      if (this.#endedBytes <= retainedBytesMax) break
      this.#remove(oldest)
    }
  }

  #unschedule(entry: Entry): void {
    entry.timer?.cancel()
    this.#endedBytes -= this.#ended.get(entry) ?? 0
    this.#ended.delete(entry)
  }

  #remove(entry: Entry): void {
    this.#unschedule(entry)
    if (entry.isBusy) entry.connection.open?.draft.close()
    else entry.connection.abort(TIMED_OUT)
    this.#entries.delete(entry.id)
  }
}

function digestOf(batch: SqlBatch & InTransaction): () => string {
  const [step] = batch.steps
  if (step && batch.steps.length === 1 && !step.condition && bytesOfStep(step) <= KEPT_BATCH_BYTES)
    return () => hash('sha256', encodeBatchCall(batch))
  const digest = hash('sha256', encodeBatchCall(batch))
  return () => digest
}

/** The id of the node that has the transaction. */
export function nodeOf(handle: TransactionHandle): string {
  return Buffer.from(String(handle).split('.', 1)[0] ?? '', 'base64url').toString()
}

export function expired(cause?: unknown): DebrosError {
  const message =
    'the transaction has expired, or its node is unreachable; unless you sent COMMIT before, nothing was applied'
  return new DebrosError('TRANSACTION_EXPIRED', message, { cause })
}

const TIMED_OUT = {
  code: 'TRANSACTION_TIMEOUT',
  message:
    `the transaction was rolled back, because it was idle for ${idleMs / 1000} s ` +
    `or open for ${ageMs / 1000} s; send ROLLBACK, and begin again`,
}

function responseLost(): DebrosError {
  const message = 'an earlier attempt may have run the batch, but its response is too large or too old'
  return new DebrosError('REQUEST_ANSWER_LOST', message, { outcome: 'unknown' })
}

/**
 * Identifies a transaction's owner. The result is the same for all of a user's tokens, so a token can be renewed
 * mid-transaction.
 */
function ownerOf({ namespace, principal }: BatchCaller): string {
  return `${namespace} ${ownerName(principal) ?? principal.kind}`
}
