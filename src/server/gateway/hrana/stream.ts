/**
 * A Hrana stream, which behaves like a SQLite connection. It holds only plain data, so a WebSocket can keep it in memory
 * and a baton can carry it. Callers run one request at a time.
 */

import {
  abortedHandle,
  abortOf,
  COMMIT_FAILED,
  hasDraft,
  ROLLED_BACK,
  type TransactionHandle,
} from '../../../api/index.ts'
import { DebrosError } from '../../../base/index.ts'
import {
  type BatchStep,
  NEW_SESSION,
  type SessionState,
  type StepResult,
  transactionStepOf,
} from '../../../sql/portable/index.ts'
import { invalidRequest } from '../errors.ts'
import type { Call } from '../route.ts'
import { asThrown, cursorEntries, descriptionToJson, hranaErrorOf, responseOf } from './responses.ts'
import type { ResolvedRequest } from './stored-texts.ts'

export interface StreamState {
  readonly session: SessionState
  readonly transaction?: TransactionHandle | undefined
}

/** Foreign keys are on, as in libSQL. Prisma's cascades rely on that. */
const NEW_STREAM: StreamState = {
  session: { ...NEW_SESSION, settings: { foreign_keys: 1, strict_quotes: 1 } },
}

const POINTLESS_PRAGMA =
  'PRAGMA foreign_keys=OFF has no effect on later statements, because its stream closes right after it; ' +
  "use the client's migrate(), or finish the upgrade with `debros cluster finalize`"

const BEGIN_FAILED = abortedHandle({ code: 'SQLITE_ABORT', message: 'not run, because BEGIN has failed' })

export type StreamCall = Pick<Call, 'gateway' | 'services' | 'options'>

export class Stream {
  state: StreamState
  /** Whether a request may have changed data or a transaction, so that its response must not be dropped. */
  hasEffects = false
  #batches = 0
  /** Whether a transaction began in the same HTTP request. */
  #hasBegun = false
  /** See `BatchResponse.safeDrops`. */
  #safeDrops = false

  constructor(state = NEW_STREAM) {
    this.state = state
  }

  get #isAutocommit(): boolean {
    return (this.state.transaction ?? COMMIT_FAILED) === COMMIT_FAILED
  }

  /** Call this when every request has its response. From then on, the client knows whether its BEGIN has failed. */
  answered(): void {
    if (this.state.transaction === BEGIN_FAILED) this.state = { session: this.state.session }
  }

  /** Returns the response. `isLast`: whether the client's next request closes the stream. */
  async handle(request: ResolvedRequest, call: StreamCall, isLast: () => Promise<boolean>): Promise<object> {
    const { type } = request
    const { session, transaction } = this.state
    if (type === 'get_autocommit') {
      // The client's own statement caused the rollback, and it now learns of that, so later statements may run.
      if (abortOf(transaction)?.code === 'SQLITE_ABORT') this.state = { session }
      return { type, is_autocommit: this.#isAutocommit }
    }
    if (type === 'describe') {
      const described = await call.services.batches.describe({ sql: request.sql, transaction }, call.options)
      if (described.kind === 'error') throw asThrown(described)
      return { type, result: descriptionToJson(described) }
    }
    const results = await this.#run(request.steps, call)
    // Migration tools next drop a table on another stream. Before feature level 6, that deletes referencing rows.
    const turnsKeysOff = session.settings.foreign_keys !== 0 && this.state.session.settings.foreign_keys === 0
    if (turnsKeysOff && !this.#safeDrops && results.length === 1 && (await isLast()))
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
    const { session, transaction } = this.state
    const kinds = steps.map(({ sql }) => transactionStepOf(sql).kind)
    const only = kinds.length === 1 ? kinds[0] : undefined
    if (steps.length === 0) return []
    // Each batch of a pipeline is deduplicated separately, so it needs an idempotency key of its own.
    const { requestId } = call.options
    const options = requestId
      ? { ...call.options, requestId: `${requestId}/${this.#batches++}` }
      : call.options
    try {
      // A retry would begin another transaction, which the idempotency key does not cover.
      if (requestId && this.#hasBegun && kinds.some((kind) => kind === 'commit' || kind === 'release'))
        throw invalidRequest('with an Idempotency-Key, send BEGIN and COMMIT in one batch')
      const response = await call.services.batches.run({ steps, state: session, transaction }, options)
      const wrote = response.results.some((one) => one.kind === 'done' && one.lastInsertId !== undefined)
      this.hasEffects ||= wrote || (transaction ?? response.transaction) !== undefined
      this.#safeDrops = response.safeDrops === true
      this.#hasBegun ||= !hasDraft(transaction) && hasDraft(response.transaction)
      this.state = { session: response.state, transaction: response.transaction }
      return response.results
    } catch (cause) {
      this.hasEffects = true
      if (transaction === undefined || (this.#isAutocommit && only !== 'rollback')) throw cause
      // Keep the transaction if the client has disconnected, because it may retry with the same baton.
      if (!call.options.signal?.aborted) void this.close(call)
      this.state = { session }
      if (only === 'rollback') return [ROLLED_BACK]
      const error = hranaErrorOf(cause, call.gateway)
      const aborted = hasDraft(transaction) ? abortedHandle(error) : transaction
      this.state = { session, transaction: only === 'commit' ? COMMIT_FAILED : aborted }
      throw asThrown(error)
    } finally {
      // After a failed BEGIN, pipelined requests must fail too, or each would autocommit.
      const opens = kinds.findLast((kind) => /begin|commit|rollback/.test(kind)) === 'begin'
      if (opens && this.#isAutocommit) this.state = { ...this.state, transaction: BEGIN_FAILED }
    }
  }

  /** Rolls back. Never rejects: a transaction that cannot be reached ends by its idle timeout. */
  async close({ services, options: { principal, namespace } }: StreamCall): Promise<void> {
    const { transaction } = this.state
    this.state = NEW_STREAM
    // Without the request's signal, because the client may have disconnected.
    if (transaction !== undefined && hasDraft(transaction))
      await services.batches.abandon(transaction, { principal, namespace }).catch(() => {})
  }
}
