/** Checks whether a history is linearizable, one partition at a time if the model can be partitioned. */
import {
  type Anomaly,
  type AnyOperation,
  assertWellFormed,
  type CheckResult,
  describeOperation,
  type History,
  resultOf,
} from './history.ts'
import { LinearizationSearch } from './linearizability-search.ts'
import type { Model, Value } from './models.ts'

/** A partition of the object whose operations have no valid linearization. */
export interface NotLinearizable extends Anomaly {
  readonly kind: 'not-linearizable'
  /** The partition's name, from the model's `partition`. Undefined for the whole object. */
  readonly part: string | undefined
  /**
   * The longest linearizable prefix, in a valid order. It holds every operation that completed before `blocked`, plus
   * any others needed to linearize those. `blocked` cannot come next, however the prefix is ordered.
   */
  readonly prefix: readonly AnyOperation[]
  /** The model's state after `prefix`, serialized by `Model.key`. */
  readonly state: string
  /**
   * The first operation, by completion time, at which the search gets stuck. Either it cannot be linearized at all, or
   * linearizing it makes a completed operation in `pending` impossible.
   */
  readonly blocked: AnyOperation
  /** Operations outside the prefix that overlap with `blocked`. Linearizing them first does not help. */
  readonly pending: readonly AnyOperation[]
}

export interface LinearizabilityOptions {
  /**
   * The maximum number of model steps per partition before returning `undecided`.
   * @default 50_000_000, which takes some seconds
   */
  readonly stepsMax?: number
  /**
   * The approximate memory limit in bytes, per partition, before returning `undecided`.
   * @default 500_000_000
   */
  readonly bytesMax?: number
}

const STEPS_MAX = 50_000_000
const BYTES_MAX = 500_000_000
const PREFIX_SHOWN = 6
const OPERATIONS_SHOWN = 12

/** Checks whether a single copy of the model's object could have produced the history. */
export function checkLinearizability<State extends object | Value, Input, Output>(
  model: Model<State, Input, Output>,
  history: History<Input, Output>,
  options: LinearizabilityOptions = {},
): CheckResult<NotLinearizable> {
  assertWellFormed(history)
  const { stepsMax = STEPS_MAX, bytesMax = BYTES_MAX } = options
  const anomalies: NotLinearizable[] = []
  const doubts: string[] = []
  for (const [part, operations] of partsOf(model, history)) {
    const result = new LinearizationSearch(model, operations, { stepsMax, bytesMax }).run()
    if (result.found !== false) continue
    if (result.exhausted) anomalies.push(explain(model, part, operations, result.placeable))
    else doubts.push(`${part ?? model.name}: not decided in ${stepsMax} steps and ${bytesMax} bytes`)
  }
  return resultOf(anomalies, doubts)
}

function partsOf<State extends object | Value, Input, Output>(
  model: Model<State, Input, Output>,
  history: History<Input, Output>,
): Map<string | undefined, History<Input, Output>> {
  const names = history.map(({ input }) => model.partition?.(input))
  if (names.includes(undefined)) return new Map([[undefined, history]])
  return Map.groupBy(history, ({ input }) => model.partition?.(input))
}

function explain<State extends object | Value, Input, Output>(
  model: Model<State, Input, Output>,
  part: string | undefined,
  operations: History<Input, Output>,
  placeable: number,
): NotLinearizable {
  // Rerun the search, stopping at the furthest point that it reached, to recover the order of the linearizable prefix.
  const search = new LinearizationSearch(model, operations, {
    stepsMax: Number.POSITIVE_INFINITY,
    bytesMax: Number.POSITIVE_INFINITY,
    stopAt: placeable,
  })
  const reached = search.run()
  if (reached.found !== 'placed') throw new TypeError('a search found another way than before')
  const { prefix, state } = reached
  // The search was blocked on the pending operation that returned first.
  const [blocked, ...pending] = [...reached.pending].sort((a, b) => endsAt(a) - endsAt(b))
  if (blocked === undefined) throw new TypeError('nothing is pending where the search was blocked')
  const shown = prefix.slice(-PREFIX_SHOWN).map(describeOperation)
  const left = prefix.length - shown.length
  const before = [...(left > 0 ? [`${left} operations`] : []), ...shown]
  const where = part === undefined ? model.name : `${model.name} ${part}`
  return {
    kind: 'not-linearizable',
    part,
    message:
      `${where}: no order has a place for ${describeOperation(blocked)}. ` +
      `All that was answered before it fits, for example as: ${before.join(' → ') || 'nothing'}, state ${state}`,
    operations: [blocked, ...pending].slice(0, OPERATIONS_SHOWN),
    prefix,
    state,
    blocked,
    pending,
  }
}

function endsAt(operation: AnyOperation): number {
  return operation.kind === 'unknown' ? Number.MAX_VALUE : operation.completedAt
}
