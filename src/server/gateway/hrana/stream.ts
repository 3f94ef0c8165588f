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
  isUnconfirmed,
  ROLLED_BACK,
  type TransactionHandle,
  unconfirmed,
} from '../../../api/index.ts'
import { DebrosError } from '../../../base/index.ts'
import {
  type BatchStep,
  headOf,
  isMet,
  NEW_SESSION,
  type SessionState,
  type StepResult,
  transactionStepOf,
} from '../../../sql/portable/index.ts'
import { fitsAsJson, tooLargeAsJson } from '../../sql-values.ts'
import { invalidRequest } from '../errors.ts'
import type { Call } from '../route.ts'
import { asThrown, cursorEntries, descriptionToJson, hranaErrorOf, responseOf } from './responses.ts'
import type { ResolvedRequest } from './stored-texts.ts'

interface StreamState {
  readonly session: SessionState
  readonly transaction?: TransactionHandle | undefined
}

/** The initial state of a stream. Foreign keys are on, as in libSQL, because Prisma's cascades rely on them. */
const NEW_STREAM: StreamState = {
  session: Object.freeze({ ...NEW_SESSION, settings: Object.freeze({ foreign_keys: 1, strict_quotes: 1 }) }),
}

const POINTLESS_PRAGMA =
  'PRAGMA foreign_keys=OFF has no effect on later statements, because its stream closes right after it; ' +
  "use the client's migrate(), or upgrade the nodes"

const UNUSED_LEGACY_PRAGMA =
  'PRAGMA legacy_alter_table=ON has no effect on later statements, because its stream closes right after it; ' +
  "send it together with ALTER TABLE, as in the client's migrate() or executeMultiple()"

/** From sqlite/libsql/safe-drops.c. A deferred key's message has no colon, and its transaction stays open, as in libSQL. */
const LOSSY_REBUILD = 'FOREIGN KEY constraint failed:'

const BEGIN_FAILED = abortedHandle({ code: 'SQLITE_ABORT', message: 'not run, because BEGIN has failed' })

export type StreamCall = Pick<Call, 'gateway' | 'services' | 'options' | 'remoteAddress'>

export class Stream {
  state: StreamState
  /** Whether a request may have changed data or transaction state. If so, its response must not be dropped. */
  hasEffects = false
  /** Whether the stream ends after one request, although its client has not closed it. */
  isSingleUse = false
  /** Whether the client takes any failed COMMIT for the end of its transaction, and goes on using the stream. */
  forgetsFailedCommit = false
  #batches = 0
  /** Whether a transaction began during the current HTTP request. */
  #hasBegun = false
  /** Whether DROP TABLE is known to keep child rows even with foreign keys on; see `BatchResponse.safeDrops`. */
  #safeDrops = false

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

  /**
   * Runs a request and returns its response. `isLast` tells whether the client's next request closes the stream. `encode`
   * may return another form of a small response.
   */
  async handle(
    request: ResolvedRequest,
    call: StreamCall,
    isLast: () => Promise<boolean>,
    encode?: (results: readonly StepResult[]) => object | undefined,
  ): Promise<object> {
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
    checkNotUndone(request.steps, results)
    // Migration tools send these PRAGMAs alone, and rely on them in their next stream. Their rebuild would then delete
    // the child rows (before feature level 6), or leave them referring to a dropped table.
    const sets = (name: string, value: number): boolean =>
      session.settings[name] !== value && this.state.session.settings[name] === value
    const isLost = async (): Promise<boolean> =>
      request.steps.every(({ sql }) => headOf(sql, 1)[0] === 'PRAGMA') && (await isLast())
    if (sets('foreign_keys', 0) && !this.#safeDrops && (await isLost()))
      throw new DebrosError('SQL_REFUSED', POINTLESS_PRAGMA)
    if (sets('legacy_alter_table', 1) && (await isLost())) {
      await this.#run([{ sql: 'PRAGMA legacy_alter_table=OFF', positional: [], named: {} }], call) // removes its mark
      throw new DebrosError('SQL_REFUSED', UNUSED_LEGACY_PRAGMA)
    }
    const isRolledBack = this.isSingleUse && hasDraft(this.state.transaction)
    const shown = isRolledBack ? rolledBack(request.steps, results) : results
    const encoded = encode?.(shown)
    if (encoded !== undefined) return encoded
    const response = responseOf(type, shown)
    if (!fitsAsJson(response)) throw await this.#tooLarge(request.steps, shown, transaction, call)
    return response
  }

  /** Runs a batch, and returns the entries of its cursor. */
  async cursor(steps: readonly BatchStep[], call: StreamCall): Promise<object[]> {
    const { transaction } = this.state
    try {
      const results = await this.#run(steps, call)
      checkNotUndone(steps, results)
      const entries = cursorEntries(results)
      if (!fitsAsJson(entries)) throw await this.#tooLarge(steps, results, transaction, call)
      return entries
    } catch (error) {
      return [{ type: 'error', error: hranaErrorOf(error, call.gateway) }]
    }
  }

  /** The error for steps that have run in the transaction `before`, if any. Rolls back a transaction that is still open. */
  async #tooLarge(
    steps: readonly BatchStep[],
    results: readonly StepResult[],
    before: TransactionHandle | undefined,
    call: StreamCall,
  ): Promise<DebrosError> {
    const kinds = steps.map(({ sql }, at) => results[at]?.kind === 'done' && transactionStepOf(sql).kind)
    const ends = kinds.some((kind) => kind === 'commit' || kind === 'release' || kind === 'rollback')
    const wrote = results.some(
      (one, at) => kinds[at] === 'none' && one.kind === 'done' && one.lastInsertId !== undefined,
    )
    const { session, transaction } = this.state
    const isOpen = hasDraft(transaction)
    const isPending = isOpen && !ends && (hasDraft(before) || kinds[0] === 'begin')
    const isWhole =
      !isOpen && results.every(({ kind }, at) => kind !== 'error' && !/rollback/.test(`${kinds[at]}`))
    const isUnchanged = isPending || !(wrote || (ends && hasDraft(before)))
    const error = tooLargeAsJson(isUnchanged ? 'not-applied' : isWhole ? 'applied' : 'unknown')
    if (isOpen) {
      await this.close(call)
      const message = 'results that were too large have rolled back the transaction, so send ROLLBACK'
      this.state = { session, transaction: abortedHandle({ code: 'SQLITE_ABORT', message }) }
    }
    return error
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
      this.#hasBegun ||= !hasDraft(transaction) && hasDraft(response.transaction)
      this.state = { session: response.state, transaction: response.transaction }
      // Go's pool reuses a connection after a failed COMMIT, and its next writes would vanish with the transaction.
      const [first] = response.results
      const isForgotten = this.forgetsFailedCommit && hasDraft(response.transaction)
      if (
        only === 'commit' &&
        first?.kind === 'error' &&
        (isForgotten || first.message.startsWith(LOSSY_REBUILD))
      ) {
        await this.close(call)
        const message = `COMMIT has failed, so send ROLLBACK: ${first.message}`
        this.state = { session, transaction: abortedHandle({ code: 'SQLITE_ABORT', message }) }
      }
      return response.results
    } catch (cause) {
      this.hasEffects = true
      if (transaction === undefined || (this.#isAutocommit && only !== 'rollback')) throw cause
      // Keep the transaction if the client has disconnected, because it may retry with the same baton.
      if (!call.options.signal?.aborted) void this.close(call)
      this.state = { session }
      if (only === 'rollback' && isUnconfirmed(transaction)) throw unconfirmed()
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

/**
 * Throws the error of a batch that was undone as a whole. All its steps have that error, even those that could not have
 * run after a failure. The JavaScript client awaits only one of them, and the other rejections would end its process.
 */
function checkNotUndone(steps: readonly BatchStep[], results: readonly StepResult[]): void {
  const [first] = results
  if (first?.kind !== 'error' || results.some(({ kind }) => kind !== 'error')) return
  if (steps.some(({ condition }) => !isMet(condition, results, true) && !isMet(condition, results, false)))
    throw asThrown(first)
}

/** Fails the steps of a transaction that was left open, or the client would take their writes for done. */
function rolledBack(steps: readonly BatchStep[], results: readonly StepResult[]): StepResult[] {
  const message = 'the open transaction was rolled back: send BEGIN and COMMIT in one batch'
  const kinds = steps.map(({ sql }, at) => results[at]?.kind === 'done' && transactionStepOf(sql).kind)
  const begin = kinds.lastIndexOf('begin')
  // Only SQLite knows which of the savepoints has begun a transaction.
  if (kinds.lastIndexOf('savepoint') > begin)
    throw new DebrosError('OUTCOME_UNKNOWN', message, { outcome: 'unknown' })
  return results.map((result, at) =>
    at >= begin && result.kind === 'done' ? { kind: 'error', code: 'SQL_REFUSED', message } : result,
  )
}
