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
  'PRAGMA foreign_keys=OFF has no effect on later statements, because its stream closes right after it; ' +
  "use the client's migrate(), or finish the upgrade with `debros cluster finalize`"

const UNUSED_LEGACY_PRAGMA =
  'PRAGMA legacy_alter_table=ON has no effect on later statements, because its stream closes right after it; ' +
  "send it together with ALTER TABLE, as in the client's migrate() or executeMultiple()"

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
  /** Whether `legacy_alter_table` was turned on, and nothing was written since. */
  #isLegacyUnused = false

  constructor(state = NEW_STREAM) {
    this.state = state
  }

  get hasKeysOff(): boolean {
    return this.state.session.settings.foreign_keys === 0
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
    // Settings last only as long as the stream, but many tools send a PRAGMA on one stream and rely on it on the next.
    const turnsKeysOff = session.settings.foreign_keys !== 0 && this.hasKeysOff
    if ((turnsKeysOff || this.#isLegacyUnused) && (await isLast())) {
      // A rename would make the children refer to the table that the tool drops next.
      const legacyProblem = this.#isLegacyUnused && UNUSED_LEGACY_PRAGMA
      // Before feature level 6, a DROP TABLE would delete the children.
      const problem =
        turnsKeysOff && !this.#safeDrops && results.length === 1 ? POINTLESS_PRAGMA : legacyProblem
      if (problem) {
        this.state = { ...this.state, session }
        throw new DebrosError('SQL_REFUSED', problem)
      }
      // Do this before responding: clients neither wait for the result of closing nor look at it.
      await this.#endSession(call)
    }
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
      // Reject a commit whose BEGIN was in an earlier batch of this request: a retry would begin a second transaction,
      // which the idempotency key would not deduplicate.
      if (requestId && this.#hasBegun && kinds.some((kind) => kind === 'commit' || kind === 'release'))
        throw invalidRequest('with an Idempotency-Key, send BEGIN and COMMIT in one batch')
      const batch = { steps, state: session, transaction, client: clientOf(call) }
      const response = await call.services.batches.run(batch, options)
      const wrote = response.results.some((one) => one.kind === 'done' && one.lastInsertId !== undefined)
      this.hasEffects ||= wrote || (transaction ?? response.transaction) !== undefined
      this.#safeDrops = response.safeDrops === true
      this.#isLegacyUnused ||= session.settings.legacy_alter_table !== 1
      this.#isLegacyUnused &&=
        response.state.settings.legacy_alter_table === 1 &&
        !wrote &&
        response.results.every(({ kind }) => kind !== 'error')
      this.#hasBegun ||= !hasDraft(transaction) && hasDraft(response.transaction)
      this.state = { session: response.state, transaction: response.transaction }
      return response.results
    } catch (cause) {
      this.hasEffects = true
      if (transaction === undefined || (this.#isAutocommit && only !== 'rollback')) throw cause
      // Keep the transaction if the client has disconnected, because it may retry with the same baton.
      if (!call.options.signal?.aborted) void abandon(transaction, call)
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

  /** Rolls back any open transaction. If foreign keys are off, tells the cluster, and rejects if that fails. */
  async close(call: StreamCall): Promise<void> {
    const { session, transaction } = this.state
    this.state = { session }
    await abandon(transaction, call)
    await this.#endSession(call)
  }

  async #endSession(call: StreamCall): Promise<void> {
    const { hasKeysOff, state } = this
    this.state = { ...state, session: NEW_STREAM.session }
    if (!hasKeysOff) return
    const { principal, namespace } = call.options
    const batch = { steps: [], state: state.session, client: clientOf(call), isClosed: true }
    await call.services.batches.run(batch, { principal, namespace })
  }
}

/** The node cannot tell a standalone gateway's own API keys apart, so the credential is part of this. */
function clientOf({ options, remoteAddress }: StreamCall): string {
  return `${ownerName(options.principal) ?? ''} ${remoteAddress}`
}

/** Never rejects: if the transaction's node is unreachable, the idle timeout there rolls it back. */
async function abandon(transaction: TransactionHandle | undefined, call: StreamCall): Promise<void> {
  if (transaction === undefined || !hasDraft(transaction)) return
  // Do not pass the request's abort signal: the rollback must run even if the client has disconnected.
  const { principal, namespace } = call.options
  await call.services.batches.abandon(transaction, { principal, namespace }).catch(() => {})
}
