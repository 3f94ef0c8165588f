/**
 * A Hrana stream, which behaves like a SQLite connection. Its state is plain data, so it can stay in memory for a
 * WebSocket, or be serialized into a baton for HTTP. Callers must run one request at a time.
 */

import { ownerName } from '../../../api/access/index.ts'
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
  headOf,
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

/** The initial state of a stream. Foreign keys are on, as in libSQL, because Prisma's cascades rely on them. */
const NEW_STREAM: StreamState = {
  session: { ...NEW_SESSION, settings: { foreign_keys: 1, strict_quotes: 1 } },
}

const POINTLESS_PRAGMA =
  'has no effect on later statements, because its stream closes right after it; ' +
  "use the client's migrate(), or finish the upgrade with `debros cluster finalize`"

const BEGIN_FAILED = abortedHandle({ code: 'SQLITE_ABORT', message: 'not run, because BEGIN has failed' })

export type StreamCall = Pick<Call, 'gateway' | 'services' | 'options' | 'remoteAddress'>

export class Stream {
  state: StreamState
  /** Whether a request may have changed data or transaction state. If so, its response must not be dropped. */
  hasEffects = false
  #batches = 0
  /** Whether a transaction began during the current HTTP request. */
  #hasBegun = false
  /** Whether DROP TABLE is known to keep child rows even with foreign keys on; see `BatchResponse.safeDrops`. */
  #safeDrops = false
  /** See `BatchResponse.carriesPragmas`. */
  #carriesPragmas = false

  constructor(state = NEW_STREAM) {
    this.state = state
  }

  get #isAutocommit(): boolean {
    return (this.state.transaction ?? COMMIT_FAILED) === COMMIT_FAILED
  }

  /**
   * Clears the "BEGIN failed" state, which rejects the statements pipelined behind a failed BEGIN. Call this once all
   * pending requests have been answered, because the client has then been told of the failure.
   */
  answered(): void {
    if (this.state.transaction === BEGIN_FAILED) this.state = { session: this.state.session }
  }

  /** Runs a request and returns its response. `isLast` tells whether the client's next request closes the stream. */
  async handle(request: ResolvedRequest, call: StreamCall, isLast: () => Promise<boolean>): Promise<object> {
    const { type } = request
    const { session, transaction } = this.state
    if (type === 'get_autocommit') {
      // If the client's own statement rolled the transaction back, this response tells it so. Clear the aborted
      // transaction, so that later statements can run.
      if (abortOf(transaction)?.code === 'SQLITE_ABORT') this.state = { session }
      return { type, is_autocommit: this.#isAutocommit }
    }
    if (type === 'describe') {
      const described = await call.services.batches.describe({ sql: request.sql, transaction }, call.options)
      if (described.kind === 'error') throw asThrown(described)
      return { type, result: descriptionToJson(described) }
    }
    const results = await this.#run(request.steps, call)
    const lost = this.#lostPragma(session)
    if (
      lost !== undefined &&
      request.steps.every(({ sql }) => headOf(sql, 1)[0] === 'PRAGMA') &&
      (await isLast())
    )
      throw new DebrosError('SQL_REFUSED', `PRAGMA ${lost} ${POINTLESS_PRAGMA}`)
    return responseOf(type, results)
  }

  /**
   * A PRAGMA of the last batch that migration tools rely on in their next stream, although it ends with this one. Their
   * rebuild would delete the child rows before feature level 6, or leave them referring to a dropped table before level 7.
   */
  #lostPragma(before: SessionState): string | undefined {
    const sets = (name: string, value: number): boolean =>
      before.settings[name] !== value && this.state.session.settings[name] === value
    if (sets('foreign_keys', 0) && !this.#safeDrops) return 'foreign_keys=OFF'
    return sets('legacy_alter_table', 1) && !this.#carriesPragmas ? 'legacy_alter_table=ON' : undefined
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
      // Reject a commit whose BEGIN was in an earlier batch of this request: a retry would begin a second transaction,
      // which the idempotency key would not deduplicate.
      if (requestId && this.#hasBegun && kinds.some((kind) => kind === 'commit' || kind === 'release'))
        throw invalidRequest('with an Idempotency-Key, send BEGIN and COMMIT in one batch')
      // Include the credential, because the node cannot tell a standalone gateway's own API keys apart.
      const client = `${ownerName(options.principal) ?? ''} ${call.remoteAddress}`
      const response = await call.services.batches.run(
        { steps, state: session, transaction, client },
        options,
      )
      const wrote = response.results.some((one) => one.kind === 'done' && one.lastInsertId !== undefined)
      this.hasEffects ||= wrote || (transaction ?? response.transaction) !== undefined
      this.#safeDrops = response.safeDrops === true
      this.#carriesPragmas = response.carriesPragmas === true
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

  /**
   * Rolls back any open transaction. Never rejects: if the transaction's node is unreachable, the idle timeout there
   * rolls it back.
   */
  async close({ services, options: { principal, namespace } }: StreamCall): Promise<void> {
    const { transaction } = this.state
    this.state = NEW_STREAM
    // Do not pass the request's abort signal: the rollback must run even if the client has disconnected.
    if (transaction !== undefined && hasDraft(transaction))
      await services.batches.abandon(transaction, { principal, namespace }).catch(() => {})
  }
}
