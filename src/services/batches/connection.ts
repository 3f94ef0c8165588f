/**
 * Emulates a SQLite connection for batches of statements (steps). If a transaction stays open after the batch, its
 * steps run on a draft, which holds the uncommitted state. Other consecutive steps run together, as one read or one log
 * entry.
 *
 * Where to split a batch is predicted from the SQL text. If the prediction is wrong, and a read or log entry leaves a
 * transaction open, the engine rolls that transaction back and reports which step began it.
 */
import {
  abortedHandle,
  abortOf,
  COMMIT_FAILED,
  ROLLED_BACK,
  type TransactionHandle,
  unconfirmed,
} from '../../api/index.ts'
import { DebrosError, type FairSlots } from '../../base/index.ts'
import { namedRequestId } from '../../cluster/index.ts'
import {
  type BatchOutcome,
  type BatchStep,
  isMet,
  type SessionState,
  type SqlBatch,
  type StatementDescription,
  type StepCondition,
  type StepError,
  type StepResult,
  transactionStepOf,
} from '../../sql/portable/index.ts'
import type { BatchBackend, RunningCall } from './backend.ts'
import { OpenTransaction } from './transaction.ts'

/** A batch in progress. */
interface Progress {
  readonly steps: readonly BatchStep[]
  readonly results: StepResult[]
  readonly call: RunningCall
  state: SessionState
  /** The index of the step that is expected to begin a transaction that outlives the batch, or -1. */
  opensAt: number
  /** Why no further step can run. */
  failure?: StepError
  /**
   * Details of the error that rolled back the transaction. Stored here because the transaction's handle does not carry
   * them.
   */
  details?: StepError['details']
}

const READ_ONLY = stepErrorOf({
  code: 'SQLITE_READONLY',
  message: 'attempt to write a readonly database',
  details: { extendedCode: 8, reason: 'write-in-query', keptChanges: false },
})
/** Error codes that mean a transaction could not begin. As in SQLite, they are reported as the result of its first step. */
export const BEGIN_ERRORS = new Set(['SQLITE_BUSY', 'TRANSACTION_BUSY', 'SQL_REFUSED'])

/** Emulates one SQLite connection across batches. Calls must not overlap. */
export class BatchConnection {
  readonly #backend: BatchBackend
  readonly #slots: FairSlots
  /** The open transaction. If it has ended but the caller has not sent ROLLBACK yet, only its handle remains here. */
  #transaction: OpenTransaction | TransactionHandle | undefined
  /** Whether the transaction was rolled back with unconfirmed results, and its caller has had no error since. */
  #owesError = false

  constructor(backend: BatchBackend, slots: FairSlots, ended?: TransactionHandle) {
    this.#backend = backend
    this.#slots = slots
    this.#transaction = ended
  }

  get open(): OpenTransaction | undefined {
    return typeof this.#transaction === 'object' ? this.#transaction : undefined
  }

  get ended(): TransactionHandle | undefined {
    return typeof this.#transaction === 'string' ? this.#transaction : undefined
  }

  /** Runs a batch. If this rejects, no transaction is left open. */
  async run({ steps, state }: SqlBatch, call: RunningCall): Promise<BatchOutcome> {
    const isNew = this.open === undefined
    const progress: Progress = { steps, results: [], call, state, opensAt: isNew ? openingStep(steps) : -1 }
    const { results } = progress
    for (let step = steps[0]; step !== undefined; step = steps[results.length]) {
      try {
        await this.#advance(step, progress)
      } catch (error) {
        const isFirst = isNew && results.length === 0
        const isKnown = error instanceof DebrosError && error.outcome === 'not-applied'
        if (isKnown && (!isFirst || BEGIN_ERRORS.has(error.code))) {
          // Report the error as a step result instead of throwing: earlier steps may have been applied, and the caller
          // needs their results.
          if (this.open === undefined) progress.failure = stepErrorOf(error)
          progress.details = error.details
          this.abort(error)
          continue
        }
        this.open?.close()
        this.#transaction = undefined
        if (isKnown || (isFirst && steps.length === 1) || !(error instanceof DebrosError)) throw error
        // Report the outcome as unknown even if the error says `applied`. That would only be true of the steps
        // attempted so far; the rest of the batch has not run.
        throw new DebrosError(error.code, error.message, { outcome: 'unknown', cause: error })
      }
    }
    return { results, state: progress.state }
  }

  /** Describes a statement within the open transaction. Returns undefined if none is open. */
  async describe(sql: string): Promise<StatementDescription | StepError | undefined> {
    const described = await this.open?.draft.describe(sql).catch((error: unknown) => {
      if (!(error instanceof DebrosError)) throw error
      this.abort(error)
    })
    return described ?? abortOf(this.ended)
  }

  /** Rolls back. Must not be called while another call is running. */
  abort(reason: Pick<StepError, 'code' | 'message'>): void {
    if (this.open === undefined) return
    this.#owesError = this.open.isUnconfirmed
    this.open.close()
    this.#transaction = abortedHandle(reason)
  }

  /** Runs the batch's next step, `step`, along with any following steps that can be executed together with it. */
  async #advance(step: BatchStep, progress: Progress): Promise<void> {
    const { results, failure, details } = progress
    const { open, ended } = this
    if (open !== undefined) return await this.#runOnDraft(open, progress)
    const aborted = abortOf(ended)
    const kind = ended && transactionStepOf(step.sql).kind
    if (!isMet(step.condition, results, aborted === undefined)) {
      results.push({ kind: 'skipped' })
    } else if (kind === 'rollback') {
      results.push(this.#owesError ? stepErrorOf(unconfirmed()) : ROLLED_BACK)
      this.#owesError = false
      this.#transaction = undefined
    } else if (aborted !== undefined) {
      this.#owesError = false
      results.push(stepErrorOf({ ...aborted, details }))
      // A failed COMMIT must leave the connection usable, because Knex returns it to its pool without sending ROLLBACK.
      if (kind === 'commit') this.#transaction = COMMIT_FAILED
    } else {
      this.#transaction = undefined
      if (failure !== undefined) results.push(failure)
      else if (results.length === progress.opensAt) await this.#begin(step, progress)
      else await this.#runWhole(progress)
    }
  }

  async #runWhole(progress: Progress): Promise<void> {
    const { results, call, state, opensAt } = progress
    const at = results.length
    const steps = remaining(progress, opensAt > at ? opensAt : undefined)
    const outcome = await this.#backend.run({ steps, state }, call, partId(call, at) ?? this.#backend.newId())
    record(progress, outcome)
    if (outcome.openAt !== undefined) progress.opensAt = at + outcome.openAt
  }

  async #begin(step: BatchStep, progress: Progress): Promise<void> {
    const transaction = new OpenTransaction(this.#backend, step)
    try {
      await transaction.open(progress.state, progress.call, this.#slots)
      await this.#runOnDraft(transaction, progress)
    } finally {
      if (this.open === undefined) transaction.close()
    }
  }

  async #runOnDraft(transaction: OpenTransaction, progress: Progress): Promise<void> {
    const { steps, results, call } = progress
    const outcome = await transaction.run(remaining(progress), call)
    record(progress, outcome)
    if (outcome.isOpen) {
      this.#transaction = transaction
      if (results.length === steps.length) return
      if (call.mayWrite) await transaction.prepareWrite(call)
      else results.push(READ_ONLY)
      return
    }
    const at = results.length - 1
    if (outcome.commit !== undefined) {
      const batch = { steps: steps.slice(at, at + 1), state: outcome.state }
      this.#transaction = COMMIT_FAILED
      results[at] = await transaction
        .commit(outcome.commit, batch, call, partId(call, `${at} commit`))
        .catch((error: unknown) => {
          if (error instanceof DebrosError && error.outcome === 'not-applied') return stepErrorOf(error)
          throw error
        })
        .finally(() => transaction.close())
      if (results[at].kind === 'done') this.#transaction = undefined
      return
    }
    transaction.close()
    const result = results[at]
    const hadBegun = this.open !== undefined || outcome.results.length > 1
    this.#transaction = result?.kind === 'error' && hadBegun ? abortedBy(result) : undefined
    // A conflict that is found at the end leaves nothing to roll back, and pools reuse such a connection.
    if (result?.kind === 'error' && result.code === 'SQLITE_BUSY') this.#transaction = COMMIT_FAILED
  }
}

function record(progress: Progress, { results, state }: BatchOutcome): void {
  for (const result of results) progress.results.push(result)
  progress.state = state
}

/**
 * Derives the request id of one part of a batch from the caller's idempotency key. Retries get the same id, so each log
 * entry is applied once.
 */
function partId({ requestId, namespace }: RunningCall, part: number | string): string | undefined {
  return requestId && namedRequestId(String(part), namespace, Buffer.from(requestId, 'latin1'))
}

/**
 * The index of the first BEGIN or SAVEPOINT whose transaction is still open at the end of the batch, or -1 if there is
 * none.
 */
function openingStep(steps: readonly BatchStep[]): number {
  let opensAt = -1
  for (let at = steps.length - 1; at >= 0; at--) {
    const { kind } = transactionStepOf(steps[at]?.sql ?? '')
    if (kind === 'begin' || kind === 'savepoint') opensAt = at
    else if (kind !== 'none') break
  }
  return opensAt
}

/** The steps that have not run yet, as a batch of their own. */
function remaining({ steps, results }: Progress, end?: number): BatchStep[] {
  const rebased = (condition: StepCondition): StepCondition => {
    switch (condition.type) {
      case 'is_autocommit':
        return condition
      case 'not':
        return { type: 'not', cond: rebased(condition.cond) }
      case 'and':
      case 'or':
        return { type: condition.type, conds: condition.conds.map(rebased) }
      default:
        if (condition.step >= results.length) return { ...condition, step: condition.step - results.length }
        // The referenced step has already run, so replace the condition with a constant: an empty `and` is true, and an
        // empty `or` is false.
        return { type: isMet(condition, results, false) ? 'and' : 'or', conds: [] }
    }
  }
  return steps
    .slice(results.length, end)
    .map((step) => (step.condition ? { ...step, condition: rebased(step.condition) } : step))
}

export function stepErrorOf({ code, message, details }: Omit<StepError, 'kind'>): StepError {
  return { kind: 'error', code, message, ...(details && { details }) }
}

function abortedBy(cause: StepError): TransactionHandle {
  const message = `an earlier error has rolled back the transaction, so send ROLLBACK: ${cause.message}`
  return abortedHandle({ code: 'SQLITE_ABORT', message })
}
