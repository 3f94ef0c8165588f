/**
 * The short path for one SELECT outside a transaction, which is most of what apps send. It needs no connection, marks or
 * request id, and is otherwise the same linearizable read, with the same limits.
 */
import { type BatchResponse, type GuardedBatches, toStatement } from '../../api/index.ts'
import { DebrosError } from '../../base/index.ts'
import { limitsOf } from '../../cluster/index.ts'
import { type BatchRequest, batchOutcomeOf, batchRequest, isLoneSelect, localPlans } from '../../sql/index.ts'
import type { BatchStep, SessionState } from '../../sql/portable/index.ts'
import type { BatchCaller } from './backend.ts'
import type { BackendComponents } from './components.ts'
import { BEGIN_ERRORS, stepErrorOf } from './connection.ts'
import { withoutMarks } from './marked-clients.ts'

type RunArguments = Parameters<GuardedBatches['run']>

export class LoneSelects {
  readonly #components: BackendComponents
  /** All new streams of a gateway share one state. */
  #last: { readonly state: SessionState; readonly plan: BatchRequest['batch'] } | undefined

  constructor(components: BackendComponents) {
    this.#components = components
  }

  /** Returns undefined for any other batch. */
  run(
    { steps, state, transaction }: RunArguments[0],
    caller: BatchCaller,
    options: RunArguments[1],
  ): Promise<BatchResponse> | undefined {
    const [given] = steps
    // Only a frozen state cannot have changed since its plan was made.
    if (!given || steps.length > 1 || transaction !== undefined || !state || !Object.isFrozen(state))
      return undefined
    if (given.condition !== undefined || given.wantsRows === false || options.requestId !== undefined)
      return undefined
    const step = toStatement(given)
    return isLoneSelect(step) ? this.#read(step, state, caller, options) : undefined
  }

  async #read(step: BatchStep, state: SessionState, caller: BatchCaller, options: RunArguments[1]) {
    const { database } = this.#components
    if (this.#last?.state !== state) {
      const { batch: plan } = batchRequest({ steps: [], state: withoutMarks(state) })
      localPlans.add(plan)
      this.#last = { state, plan }
    }
    const request = { statements: [step], batch: this.#last.plan, mode: 'query' } as const
    try {
      const packed = await database.runBatch(request, caller, '', limitsOf(options))
      return {
        results: batchOutcomeOf(packed, { steps: [step], state }).results,
        state,
        transaction: undefined,
      }
    } catch (error) {
      if (!(error instanceof DebrosError && BEGIN_ERRORS.has(error.code))) throw error
      return { results: [stepErrorOf(error)], state, transaction: undefined }
    }
  }
}
