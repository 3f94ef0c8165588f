/**
 * The SQL service of an I/O worker. It tries to run reads in the worker itself, and falls back to the main thread if
 * they fail or exceed their budget. All other requests, including invalid ones, go to the main thread unchanged.
 */

import {
  authorizeSql,
  isBound,
  requirePrincipal,
  type SqlAccess,
  type SqlAccessOptions,
} from '../../../api/access/index.ts'
import {
  approvalFor,
  type BatchResponse,
  type CallOptions,
  type CountOptions,
  type DatabaseResponse,
  DEFAULT_READ_LEVEL,
  type InTransaction,
  LOOKUP_WAIT_MS,
  type LookupCaller,
  type MessageOptions,
  type ReadOptions,
  type RowSecurityOptions,
  type StatementInput,
  toStatements,
} from '../../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE } from '../../../base/index.ts'
import {
  type BudgetedRead,
  batchOutcomeOf,
  batchRequest,
  isPlainRequest,
  isSmallRead,
  READ_BUDGET,
  type SqlMode,
  type SqlStatement,
} from '../../../sql/index.ts'
import { checkParameters, type SqlBatch, transactionStepOf } from '../../../sql/portable/index.ts'
import type { ServiceCall } from './bridge.ts'
import type { CallerCache } from './caller-cache.ts'
import type { ReadAttempt, WorkerReads } from './reads.ts'

/**
 * The maximum JSON length of a caller's name and claims for a read in this worker. Reads that exceed it go to the main
 * thread, which enforces its own, higher limit.
 */
const CALLER_LENGTH_MAX = 4_000

type SqlOptions = ReadOptions & MessageOptions & CountOptions & RowSecurityOptions & SqlAccessOptions

export type UseService = <Result>(
  service: ServiceCall['service'],
  method: string,
  args: readonly unknown[],
  options?: CallOptions,
) => Promise<Result>

interface WorkerDatabaseComponents {
  readonly use: UseService
  readonly callers: CallerCache
  /** Runs reads in this worker. Undefined if all reads go to the main thread. */
  readonly lookups: WorkerReads | undefined
}

export class WorkerDatabase {
  readonly #components: WorkerDatabaseComponents

  constructor(components: WorkerDatabaseComponents) {
    this.#components = components
  }

  /** See `DatabaseService`. */
  async run(
    mode: SqlMode,
    inputs: readonly StatementInput[],
    options: SqlOptions,
  ): Promise<DatabaseResponse> {
    const { use, lookups } = this.#components
    const statements = toStatements(inputs)
    if (mode === 'execute' || !isSmallRead(statements) || !isPlainRequest(statements))
      return await use('database', mode, [statements], options)
    const beganMs = performance.now()
    const { results, isCounted } = await this.#attempt(mode, { statements }, options)
    if (results !== undefined) return { results, raftIndex: undefined, servedBy: lookups?.servedBy ?? '' }
    return await use('database', mode, [statements], fallbackOptions(options, beganMs, isCounted))
  }

  /** See `BatchService.run`. */
  async batch(batch: SqlBatch & InTransaction, options: SqlOptions): Promise<BatchResponse> {
    const { use } = this.#components
    const { steps, transaction } = batch
    if (
      transaction !== undefined ||
      !isSmallRead(steps) ||
      !(isPlainRequest(steps) || endsTransaction(steps))
    )
      return await use('batches', 'run', [batch], options)
    const beganMs = performance.now()
    const linearizable = { ...options, level: 'linearizable' } as const
    const request = batchRequest(batch)
    const { results, isCounted } = await this.#attempt('request', request, linearizable)
    const outcome = results && batchOutcomeOf(results, batch)
    if (outcome !== undefined && outcome.openAt === undefined) return outcome
    return await use('batches', 'run', [batch], fallbackOptions(options, beganMs, isCounted))
  }

  /** Tries to run a read in this worker. It must be authorized here, because it may never reach the main thread. */
  async #attempt(
    mode: SqlMode,
    { statements, batch }: Pick<BudgetedRead, 'statements' | 'batch'>,
    options: SqlOptions,
  ): Promise<ReadAttempt> {
    const { callers, lookups } = this.#components
    const principal = requirePrincipal(options)
    const { level = DEFAULT_READ_LEVEL, transaction } = options
    if (lookups === undefined || level === 'strong' || needsMainThread(options)) return {}
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const revision = callers.currentRevision
    let access: SqlAccess = 'full'
    if (options.byPermissions !== true) {
      const decider =
        callers.cachedDecider(principal, namespace) ?? (await callers.deciderFor(principal, namespace))
      try {
        access = authorizeSql(decider, mode, options, namespace)
      } catch {
        return {} // fall back to the main thread, which denies and logs the request
      }
    } else if (!(await callers.permits(principal, mode))) return {}
    const caller = typeof access === 'string' ? options.caller : access
    if (caller !== undefined && JSON.stringify(caller).length > CALLER_LENGTH_MAX) return {}
    checkParameters(statements)
    const read = { namespace, statements, batch, caller, transaction }
    const approval = approvalFor(principal, access === 'read-only' ? 'query' : mode)
    const attempt = await lookups.attempt(level, read, countedAs(options, caller), approval)
    // Catching up may have revealed a revocation.
    return isBound(principal) && callers.currentRevision !== revision
      ? { ...attempt, results: undefined }
      : attempt
  }
}

function endsTransaction(steps: readonly SqlStatement[]): boolean {
  const { kind } = transactionStepOf(steps.at(-1)?.sql ?? '')
  return kind === 'commit' || kind === 'rollback'
}

/**
 * Whether the read must run on the main thread: either it uses an option that workers do not support, or its timeout is
 * so short that it could expire during an attempt in this worker.
 */
function needsMainThread(options: SqlOptions): boolean {
  const { timeoutMs = Infinity, linearizableTimeoutMs = Infinity, executionTimeoutMs } = options
  if (options.messages !== undefined || options.qualifyColumns || options.freshnessMs) return true
  if (options.signal?.aborted === true || (executionTimeoutMs || Infinity) < READ_BUDGET.ms) return true
  // Before reading, this worker must ask the main thread which database version to use. That can take two round trips:
  // one for a version request that is already in flight, and one for this read's own request.
  return Math.min(timeoutMs, linearizableTimeoutMs) <= 2 * LOOKUP_WAIT_MS
}

function countedAs({ principal }: SqlOptions, caller: BudgetedRead['caller']): LookupCaller {
  if (caller !== undefined) return { id: caller.id }
  return principal.kind === 'wallet' || principal.kind === 'person' ? principal : undefined
}

/** The options for falling back to the main thread, with the time already spent deducted from the timeouts. */
function fallbackOptions(options: SqlOptions, beganMs: number, isCounted = false): SqlOptions {
  const spentMs = Math.floor(performance.now() - beganMs)
  const left = (ms: number | undefined) => ms && Math.max(1, ms - spentMs)
  const linearizableTimeoutMs = left(options.linearizableTimeoutMs)
  return { ...options, timeoutMs: left(options.timeoutMs), linearizableTimeoutMs, isCounted }
}
