/**
 * In an I/O worker: the SQL service. It runs point reads itself.
 * All other requests go to the main thread unchanged, including invalid ones.
 */

import { authorizeSql, requirePrincipal, type SqlAccessOptions } from '../../../api/access/index.ts'
import {
  type BatchResponse,
  type CallOptions,
  type CountOptions,
  type DatabaseResponse,
  type InTransaction,
  type LookupLevel,
  type MessageOptions,
  type ReadOptions,
  type RowSecurityOptions,
  type StatementInput,
  toStatements,
} from '../../../api/index.ts'
import { type Counters, checkNamespace, DEFAULT_NAMESPACE } from '../../../base/index.ts'
import { batchOutcomeOf, batchRequest, type SqlMode } from '../../../sql/index.ts'
import { batchCostOf, checkParameters, readCostOf, type SqlBatch } from '../../../sql/portable/index.ts'
import type { ServiceCall } from './bridge.ts'
import type { CallerCache } from './caller-cache.ts'
import type { BridgedPointReads } from './point-reads.ts'

const LOOKUP_LEVELS: readonly string[] = ['none', 'weak', 'linearizable'] satisfies LookupLevel[]

export type SqlOptions = ReadOptions & MessageOptions & CountOptions & RowSecurityOptions & SqlAccessOptions

export type UseService = <Result>(
  service: ServiceCall['service'],
  method: string,
  args: readonly unknown[],
  options?: CallOptions,
) => Promise<Result>

interface WorkerDatabaseComponents {
  readonly use: UseService
  readonly callers: CallerCache
  readonly counters: Counters
  /** Undefined if the main thread always reads. */
  readonly lookups: BridgedPointReads | undefined
}

export class WorkerDatabase {
  readonly #components: WorkerDatabaseComponents

  constructor(components: WorkerDatabaseComponents) {
    this.#components = components
  }

  /** See `DatabaseService`. The response to a point read does not say who has served it. */
  async run(
    mode: SqlMode,
    inputs: readonly StatementInput[],
    options: SqlOptions,
  ): Promise<DatabaseResponse> {
    const { use, lookups } = this.#components
    const { namespace, caller } = await this.#authorize(mode, options)
    const statements = toStatements(inputs)
    const { level = 'weak', qualifyColumns = false } = options
    const read = { namespace, statements, options: { caller, qualifyColumns } }
    const mayLookUp =
      mode !== 'execute' &&
      LOOKUP_LEVELS.includes(level) &&
      options.messages === undefined &&
      !options.freshnessMs
    const results = mayLookUp ? await lookups?.lookUp(level as LookupLevel, read) : undefined
    if (results !== undefined) return { results, raftIndex: undefined, servedBy: '' }
    const response = await use<DatabaseResponse>('database', mode, [statements], options)
    const took = mayLookUp && response.raftIndex === undefined ? readCostOf(response.results) : undefined
    if (took !== undefined) lookups?.answered(read, took)
    return response
  }

  /** See `BatchService.run`. */
  async batch(batch: SqlBatch & InTransaction, options: SqlOptions): Promise<BatchResponse> {
    const { use, lookups } = this.#components
    const forward = () => use<BatchResponse>('batches', 'run', [batch], options)
    if (batch.transaction !== undefined || batch.steps.length !== 1) return await forward()
    const { namespace, caller } = await this.#authorize('request', options)
    const { statements, batch: plan } = batchRequest(batch)
    checkParameters(statements)
    const read = { namespace, statements, options: { caller, batch: plan } }
    const results = await lookups?.lookUp('linearizable', read)
    if (results !== undefined) return batchOutcomeOf(results, batch)
    const response = await forward()
    const took = batchCostOf(response.results)
    if (took !== undefined) lookups?.answered(read, took)
    return response
  }

  /** Point reads never reach the main thread, so they are authorized here. It checks everything else again. */
  async #authorize(mode: SqlMode, options: SqlOptions) {
    const { callers } = this.#components
    const principal = requirePrincipal(options)
    const namespace = checkNamespace(options.namespace ?? DEFAULT_NAMESPACE)
    const decider =
      callers.cachedDecider(principal, namespace) ?? (await callers.deciderFor(principal, namespace))
    const access = authorizeSql(decider, mode, options, namespace)
    return { namespace, access, caller: typeof access === 'string' ? options.caller : access }
  }
}
