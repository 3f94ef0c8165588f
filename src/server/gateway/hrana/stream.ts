/**
 * A Hrana stream, which behaves like a SQLite connection. It holds only plain data, so a WebSocket can keep it in memory
 * and a baton can carry it. Callers run one request at a time.
 */

import { isTransactionOver, ROLLED_BACK_SUFFIX, type TransactionHandle } from '../../../api/index.ts'
import { DebrosError } from '../../../base/index.ts'
import {
  type BatchStep,
  batchCostOf,
  NEW_SESSION,
  type ReadCost,
  type SessionState,
  type StepResult,
  transactionStepOf,
} from '../../../sql/portable/index.ts'
import type { Call } from '../route.ts'
import {
  asThrown,
  cursorEntries,
  descriptionToJson,
  type HranaError,
  hranaErrorOf,
  responseOf,
} from './responses.ts'
import type { ResolvedRequest } from './stored-texts.ts'

export interface StreamState {
  readonly session: SessionState
  readonly transaction?: TransactionHandle | undefined
  /**
   * Why the transaction is unusable. Requests fail with this until ROLLBACK, because the client may not have noticed, and
   * its remaining statements would be applied one by one.
   */
  readonly lost?: HranaError | undefined
}

/** Foreign keys are on, as in libSQL. Prisma's cascades rely on that. */
const NEW_STREAM: StreamState = { session: { ...NEW_SESSION, settings: { foreign_keys: 1 } } }

const POINTLESS_PRAGMA =
  'PRAGMA foreign_keys=OFF has no effect on later statements, because its stream closes right after it; ' +
  "use the client's migrate(), or drizzle-kit's dialect turso"

export type StreamCall = Pick<Call, 'gateway' | 'services' | 'options'>

export class Stream {
  state: StreamState
  /** Whether a request may have changed data or a transaction, so that its response must not be dropped. */
  hasEffects = false
  /** Of the last read outside of a transaction. Tells the server when I/O workers would help. */
  took: ReadCost | undefined
  #batches = 0

  constructor(state = NEW_STREAM) {
    this.state = state
  }

  /** After a failed COMMIT, only ROLLBACK needs the handle. Other requests must not fail when it expires. */
  get #openTransaction(): TransactionHandle | undefined {
    const { transaction } = this.state
    return transaction === undefined || isTransactionOver(transaction) ? undefined : transaction
  }

  /** Returns the response. `isLast`: whether the client's next request closes the stream. */
  async handle(request: ResolvedRequest, call: StreamCall, isLast: () => Promise<boolean>): Promise<object> {
    const { type } = request
    const { session, lost } = this.state
    const transaction = this.#openTransaction
    if (type === 'get_autocommit') {
      // A client that learns of the rollback by its own statement need not be protected from it.
      if (transaction?.endsWith(ROLLED_BACK_SUFFIX) && lost === undefined) this.state = { session }
      return { type, is_autocommit: this.#openTransaction === undefined }
    }
    if (type === 'describe') {
      if (lost !== undefined) throw asThrown(lost)
      const described = await call.services.batches.describe({ sql: request.sql, transaction }, call.options)
      if (described.kind === 'error') throw asThrown(described)
      return { type, result: descriptionToJson(described) }
    }
    const results = await this.#run(request.steps, call)
    // drizzle-kit's dialect `sqlite` goes on to drop a table in another stream, which would delete the rows that refer to it.
    const turnsKeysOff = session.settings.foreign_keys !== 0 && this.state.session.settings.foreign_keys === 0
    if (turnsKeysOff && results.length === 1 && (await isLast()))
      throw new DebrosError('SQL_REFUSED', POINTLESS_PRAGMA)
    return responseOf(type, results)
  }

  /** Runs a batch, and returns the entries of its cursor. */
  cursor(steps: readonly BatchStep[], call: StreamCall): Promise<object[]> {
    return this.#run(steps, call).then(cursorEntries, (error) => [
      { type: 'error', error: hranaErrorOf(error, call.gateway) },
    ])
  }

  async #run(steps: readonly BatchStep[], call: StreamCall): Promise<readonly StepResult[]> {
    const { session, lost } = this.state
    if (steps.length === 0) return []
    const isRollback = steps.length === 1 && transactionStepOf(steps[0]?.sql ?? '').kind === 'rollback'
    const transaction = isRollback ? this.state.transaction : this.#openTransaction
    if (lost !== undefined) {
      if (!isRollback) throw asThrown(lost)
      await this.close(call)
      this.state = { session }
      return [{ kind: 'done', columns: [], values: [], rowsAffected: 0, lastInsertId: undefined }]
    }
    // Each batch of a pipeline is deduplicated separately, so it needs an idempotency key of its own.
    const { requestId } = call.options
    const options = requestId
      ? { ...call.options, requestId: `${requestId}/${this.#batches++}` }
      : call.options
    try {
      const response = await call.services.batches.run({ steps, state: session, transaction }, options)
      const wrote = response.results.some((one) => one.kind === 'done' && one.lastInsertId !== undefined)
      this.hasEffects ||= wrote || (transaction ?? response.transaction) !== undefined
      this.took = this.hasEffects ? undefined : batchCostOf(response.results)
      this.state = { session: response.state, transaction: response.transaction }
      return response.results
    } catch (error) {
      this.hasEffects = true
      if (transaction === undefined) throw error
      this.state = { session, transaction, lost: hranaErrorOf(error, call.gateway) }
      return await this.#run(steps, call)
    }
  }

  /** Rolls back. Never rejects: a transaction that cannot be reached ends by its idle timeout. */
  async close({ services, options: { principal, namespace } }: StreamCall): Promise<void> {
    const { transaction } = this.state
    this.state = NEW_STREAM
    // Without the request's signal, because the client may have left.
    if (transaction !== undefined)
      await services.batches.abandon(transaction, { principal, namespace }).catch(() => {})
  }
}
