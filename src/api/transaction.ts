/**
 * `database.transaction(async (tx) => …)` of clients and embedded nodes. BEGIN is sent with the first statement. Until
 * COMMIT is sent, nothing can have been applied, so only COMMIT can have an unknown outcome.
 */
import { Backoff, DebrosError, TIMER_MS_MAX, toError, withinLimits } from '../base/index.ts'
import type { SqlValue } from '../sql/index.ts'
import { checkParameters, NEW_SESSION, type StepError, transactionStepOf } from '../sql/portable/index.ts'
import { type BatchResponse, type BatchService, isUnconfirmed, unconfirmed } from './batches.ts'
import type { RowValues, StatementInput, StatementParameters } from './database.ts'
import type { CallOptions } from './options.ts'
import { type QueryResult, queryResultOfStep } from './sql-calls.ts'
import { statementOf, toStatement } from './statements.ts'

/** The `tx` of an interactive transaction. Its calls run in FIFO order. Await all of them before the callback returns. */
export interface SqlTransaction {
  /** Runs a single statement. If it rejects with `SQL_FAILED`, you may catch that and continue. */
  query<Row = RowValues, Values extends readonly SqlValue[] = readonly SqlValue[]>(
    statement: StatementInput,
    parameters?: StatementParameters,
  ): Promise<QueryResult<Row, Values>>
  /** Runs a nested transaction (a savepoint). If `work` throws, only its own changes are rolled back. */
  transaction<T>(work: TransactionWork<T>): Promise<T>
}

export type TransactionWork<T> = (tx: SqlTransaction) => T | PromiseLike<T>

/**
 * Options for an interactive transaction. `signal` and `timeoutMs` span all attempts, but never interrupt a commit. By
 * default there is no timeout.
 */
export interface TransactionOptions extends Pick<CallOptions, 'signal' | 'timeoutMs' | 'namespace'> {
  /** Read one snapshot and reject writes. Such a transaction does not delay writers. @default false */
  readonly readOnly?: boolean
  /** The maximum number of times that the callback runs. @default 8 */
  readonly attemptsMax?: number
}

const RERUN = new Set(['TRANSACTION_CONFLICT', 'TRANSACTION_EXPIRED', 'TRANSACTION_BUSY'])
const BACKOFF = { delayMs: 30, delayMaxMs: 1_000 }
/** The timeout of a rollback. It is short, because the node ends an idle transaction anyway. */
const ROLLBACK_MS = 1_000

export async function runInteractive<T>(
  batches: BatchService,
  work: TransactionWork<T>,
  { readOnly = false, attemptsMax = 8, signal, ...options }: TransactionOptions = {},
): Promise<T> {
  // Reject unsupported options. Silently ignoring `caller` would bypass row-level security, ignoring `messages` would
  // lose them, and ignoring `requestId` could apply a retry twice.
  const [unsupported] =
    Object.entries(options).find(([name, value]) => /^(caller|messages|requestId)$/.test(name) && value) ?? []
  if (unsupported) throw misuse(`the option ${unsupported} needs a list of statements instead of a callback`)
  const deadlineMs = performance.now() + Math.min(options.timeoutMs ?? Infinity, TIMER_MS_MAX)
  const leftMs = (): number => Math.max(1, Math.floor(deadlineMs - performance.now()))
  const limited = <V>(start: () => Promise<V>): Promise<V | Promise<V>> =>
    withinLimits({ signal, timeoutMs: leftMs() }, 'not-applied', (done) => {
      const result = start()
      void Promise.allSettled([result]).then(() => done(undefined, result))
    })
  const backoff = new Backoff(BACKOFF)
  for (let count = 1; ; count++) {
    const attempt = new Attempt(batches, readOnly ? 'BEGIN TRANSACTION READONLY' : 'BEGIN IMMEDIATE', options)
    try {
      const value = await limited(() => new Scope(attempt).run(work).catch((error) => attempt.confirm(error)))
      await attempt.commit()
      return value
    } catch (error) {
      // Base the retry decision on the failure that the attempt recorded, not on the thrown error: the callback may
      // have caught or wrapped the original.
      const { failure } = attempt
      await attempt.rollBack()
      const isSafe = failure instanceof DebrosError && failure.outcome === 'not-applied'
      if (!(isSafe && RERUN.has(failure.code) && count < attemptsMax)) throw attempt.undone(error)
    }
    await limited(() => new Promise((resolve) => setTimeout(resolve, backoff.next())))
  }
}

/** One attempt at a transaction. Sends the requests from a single run of the transaction's callback. */
class Attempt {
  /**
   * The error that ended the transaction. Once it is set, no more statements may be sent, because each would
   * autocommit.
   */
  failure: Error | undefined
  #last: Omit<BatchResponse, 'results'> = { state: NEW_SESSION }
  /** The errors of statements that failed partway, leaving some of their changes in the transaction. */
  readonly #partial = new WeakSet<DebrosError>()
  readonly #ended = new AbortController()
  readonly #batches: BatchService
  readonly #begin: string
  readonly #options: CallOptions

  constructor(batches: BatchService, begin: string, options: CallOptions) {
    this.#batches = batches
    this.#begin = begin
    this.#options = { ...options, signal: this.#ended.signal }
  }

  async send(input: StatementInput, end?: 'commit' | 'rollback'): Promise<QueryResult> {
    if (this.failure !== undefined) throw this.failure
    const { state, transaction } = this.#last
    const step = toStatement(input)
    const condition = { type: 'ok', step: 0 } as const
    const steps = transaction ? [step] : [toStatement(this.#begin), { ...step, condition }]
    const response = await this.#batches.run({ steps, state, transaction }, this.#options).catch((cause) => {
      this.failure = cause instanceof DebrosError ? rejectionOf(cause, end === 'commit') : toError(cause)
      throw this.failure
    })
    this.#last = response
    const failed = response.results.find((result) => result.kind === 'error')
    if (failed === undefined && (end || response.transaction))
      return queryResultOfStep(response.results.at(-1))
    const error = failed ? errorOf(failed) : commitUnknown()
    if (error.details?.keptChanges) this.#partial.add(error)
    if (response.transaction === undefined || /^(?:TRANSACTION_|SQL_BUSY)/.test(error.code))
      this.failure = error
    throw error
  }

  /**
   * Returns the error to report after a rollback. Clears its `keptChanges` flag, because the rollback has undone the
   * failed statement's partial changes.
   */
  undone(error: unknown): unknown {
    if (!(error instanceof DebrosError && this.#partial.has(error))) return error
    const details = { ...error.details, keptChanges: false }
    return new DebrosError(error.code, error.message, { details, cause: error })
  }

  async commit(): Promise<void> {
    if (this.failure !== undefined || this.#last.transaction !== undefined)
      await this.send('COMMIT', 'commit')
  }

  /**
   * Rolls back, and rethrows the callback's error. That may rest on a count of changes, which is given before earlier
   * commits have landed. Unless they are known to have, the transaction has a conflict instead.
   */
  async confirm(error: unknown): Promise<never> {
    if (this.failure !== undefined || !isUnconfirmed(this.#last.transaction)) throw error
    await this.send('ROLLBACK', 'rollback').catch(() => {
      const { code, message } = unconfirmed()
      this.failure = errorOf({ kind: 'error', code, message })
      throw this.failure
    })
    throw error
  }

  async rollBack(): Promise<void> {
    this.failure ??= misuse('the transaction has been rolled back')
    this.#ended.abort()
    const options = { ...this.#options, signal: undefined, timeoutMs: ROLLBACK_MS }
    if (this.#last.transaction) await this.#batches.abandon(this.#last.transaction, options).catch(() => {})
  }
}

/**
 * The `tx` object passed to one callback. It queues its calls, and a nested transaction counts as one call, so
 * savepoints never interleave.
 */
class Scope implements SqlTransaction {
  readonly #attempt: Attempt
  #queue: Promise<unknown> = Promise.resolve()
  #pending = 0
  #state: 'open' | 'nested' | 'ended' = 'open'

  constructor(attempt: Attempt) {
    this.#attempt = attempt
  }

  async run<T>(work: TransactionWork<T>): Promise<T> {
    try {
      const value = await work(this)
      // Committing with statements still in flight could apply only part of the callback's work.
      if (this.#pending > 0) throw misuse('the callback returned before its statements finished: await them')
      return value
    } finally {
      this.#state = 'ended'
      await this.#queue
    }
  }

  query<Row, Values extends readonly SqlValue[]>(
    input: StatementInput,
    parameters?: StatementParameters,
    options?: unknown,
  ): Promise<QueryResult<Row, Values>> {
    return this.#enqueue(async () => {
      if (options !== undefined) throw misuse('tx.query takes no options: pass them to database.transaction')
      const statement = statementOf(input, parameters)
      checkParameters([statement])
      if (/begin|commit|rollback/.test(transactionStepOf(statement.sql).kind))
        throw misuse('return from the callback to commit, throw to roll back, or nest with tx.transaction')
      const result: unknown = await this.#attempt.send(statement)
      return result as QueryResult<Row, Values> // the caller declares the types of the columns
    })
  }

  transaction<T>(work: TransactionWork<T>): Promise<T> {
    return this.#enqueue(async () => {
      if (typeof work !== 'function') throw misuse('tx.transaction takes a callback, not a list')
      await this.#attempt.send('SAVEPOINT debros_nested')
      if (this.#state === 'open') this.#state = 'nested'
      try {
        return await new Scope(this.#attempt).run(work)
      } catch (error) {
        await this.#attempt.send('ROLLBACK TO debros_nested').catch(() => {
          this.#attempt.failure ??= toError(error)
        })
        throw this.#attempt.undone(error)
      } finally {
        if (this.#state === 'nested') this.#state = 'open'
        if (this.#attempt.failure === undefined) await this.#attempt.send('RELEASE debros_nested')
      }
    })
  }

  #enqueue<T>(call: () => Promise<T>): Promise<T> {
    // A call on the outer `tx` from inside a nested callback would queue behind that callback, and deadlock.
    if (this.#state === 'nested') return Promise.reject(misuse('a nested transaction is running: use its tx'))
    const start = () =>
      this.#state === 'ended' ? Promise.reject(misuse('the transaction has ended')) : call()
    if (this.#state === 'ended') return start()
    this.#pending++
    const result = this.#queue.then(start)
    const returned = result.finally(() => this.#pending--)
    // After the callback has ended, suppress this call's unhandled rejection: the transaction itself rejects and
    // reports the problem.
    this.#queue = result.catch(() => (this.#state === 'ended' ? returned.catch(() => {}) : undefined))
    return returned
  }
}

/**
 * Corrects the `outcome` of a failed request within a transaction. The transport reports `unknown` for every lost
 * request, even if a retry finds that the transaction has expired. But nothing is applied before COMMIT, so only a
 * COMMIT can be in doubt.
 */
function rejectionOf(cause: DebrosError, isCommit: boolean): DebrosError {
  const { retryable, details } = cause
  if (!isCommit) return new DebrosError(cause.code, cause.message, { retryable, details, cause })
  return cause.outcome === 'unknown' ? commitUnknown(cause) : cause
}

function commitUnknown(cause?: DebrosError): DebrosError {
  const message = 'the transaction may have been committed: read to find out before you run it again'
  return new DebrosError('COMMIT_UNKNOWN', message, { outcome: 'unknown', cause })
}

function errorOf({ code, message, details }: StepError): DebrosError {
  if (code === 'SQLITE_BUSY')
    return new DebrosError('TRANSACTION_CONFLICT', message, { retryable: true, details })
  const isOfStatement = /^(?:SQLITE_|SQL_PARSE_|SQL_NO_|SQL_MANY_|ARGS_)/.test(code)
  const outcome = details?.keptChanges ? 'unknown' : 'not-applied'
  const retryable = outcome === 'not-applied' && /^(?:SQL|RPC|RAFT|TRANSACTION)_BUSY$/.test(code)
  return new DebrosError(isOfStatement ? 'SQL_FAILED' : code, message, { details, outcome, retryable })
}

function misuse(message: string): DebrosError {
  return new DebrosError('REQUEST_INVALID', message)
}
