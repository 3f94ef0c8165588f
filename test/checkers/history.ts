/**
 * The input and the result of every checker. A history lists each operation with the time of its call, the time of its
 * response, and its outcome. The checkers in this folder use nothing else, so they work for simulated clusters,
 * in-process clusters and real processes alike.
 *
 * Times are numbers on one clock, virtual or real, in any unit. Two operations are ordered only if the response
 * of one came strictly before the call of the other. Equal times count as overlapping, which can hide an
 * anomaly but never invents one.
 */
import { assert } from '../../src/base/index.ts'

interface Asked<Input> {
  /** The client. It has one operation in progress at a time. */
  readonly client: string
  readonly invokedAt: number
  readonly input: Input
}

/** A successful operation: it took effect once, between `invokedAt` and `completedAt`, and returned `output`. */
export interface OkOperation<Input, Output> extends Asked<Input> {
  readonly kind: 'ok'
  /** When the response arrived. Never before `invokedAt`. */
  readonly completedAt: number
  readonly output: Output
}

/** A rejected operation: it did not take effect and never will. */
export interface FailedOperation<Input> extends Asked<Input> {
  readonly kind: 'fail'
  readonly completedAt: number
}

/** An operation with an unknown outcome: it takes effect at most once, at any time after `invokedAt`, however late. */
export interface UnknownOperation<Input> extends Asked<Input> {
  readonly kind: 'unknown'
  /** When the client gave up waiting. Absent if it never did. Says nothing about the effect. */
  readonly completedAt?: number
}

export type Operation<Input, Output> =
  | OkOperation<Input, Output>
  | FailedOperation<Input>
  | UnknownOperation<Input>

/** The operations of one run, in any order. */
export type History<Input, Output> = readonly Operation<Input, Output>[]

/** An operation of any workload, as used in explanations. */
export type AnyOperation = Operation<unknown, unknown>

/** The last moment at which the operation can have taken effect. Infinity if unknown. */
export function effectEndsAt(operation: AnyOperation): number {
  return operation.kind === 'unknown' ? Number.POSITIVE_INFINITY : operation.completedAt
}

/** Whether `first` completed before `second` began. */
export function precedes(first: AnyOperation, second: AnyOperation): boolean {
  return effectEndsAt(first) < second.invokedAt
}

export function isOk<Input, Output>(
  operation: Operation<Input, Output>,
): operation is OkOperation<Input, Output> {
  return operation.kind === 'ok'
}

/** Every reason why the history is invalid, one sentence each. Empty if it is well-formed. */
export function historyProblems(history: History<unknown, unknown>): string[] {
  const problems: string[] = []
  const busyUntil = new Map<string, AnyOperation>()
  const endOf = ({ completedAt }: AnyOperation): number => completedAt ?? Number.MAX_VALUE
  // Break ties by end time, so that a zero-length operation precedes a longer one with the same start.
  for (const operation of [...history].sort((a, b) => a.invokedAt - b.invokedAt || endOf(a) - endOf(b))) {
    const say = (what: string): number => problems.push(`${describeOperation(operation)}: ${what}`)
    const { client, invokedAt, completedAt } = operation
    if (!Number.isFinite(invokedAt)) say('its invocation has no time')
    if (completedAt === undefined ? operation.kind !== 'unknown' : !Number.isFinite(completedAt)) {
      say('its completion has no time')
    }
    if (completedAt !== undefined && completedAt < invokedAt) say('it completed before it was invoked')
    if (operation.kind === 'ok' && operation.output === undefined) say('it is ok without an output')
    const before = busyUntil.get(client)
    if (before !== undefined && endOf(before) > invokedAt) {
      say(`its client was still busy with ${describeOperation(before)}`)
    }
    busyUntil.set(client, operation)
  }
  return problems
}

/** Throws an AssertionError if the history is malformed, because checking such a history would prove nothing. */
export function assertWellFormed(history: History<unknown, unknown>): void {
  const problems = historyProblems(history)
  assert(problems.length === 0, `not a history: ${problems.slice(0, 5).join('; ')}`)
}

/** Formats an operation as one line, such as `b 3..7 get x = 1` or `a 2..? put x 1 (unknown)`. */
export function describeOperation(operation: AnyOperation): string {
  const { client, invokedAt, completedAt, kind, input } = operation
  const asked = `${client} ${invokedAt}..${completedAt ?? '?'} ${describeValue(input)}`
  if (kind !== 'ok') return `${asked} (${kind})`
  return operation.output === null ? asked : `${asked} = ${describeValue(operation.output)}`
}

/** Formats a value compactly, omitting field names. */
function describeValue(value: unknown): string {
  if (value === null || value === undefined) return '-'
  if (Array.isArray(value)) return `[${value.map(describeValue).join(', ')}]`
  if (typeof value === 'object') return Object.values(value).map(describeValue).join(' ')
  return String(value)
}

/** An operation in progress. Call exactly one of its three methods, once. */
export interface OpenOperation<Output> {
  ok(output: Output): void
  fail(): void
  unknown(): void
}

export interface HistoryRecorderInit {
  /**
   * The clock. Recorded timestamps always increase, even if the clock stalls or jumps back, so that they preserve the
   * order of this process's events.
   * @default the number of events so far
   */
  readonly now?: () => number
}

/** Records what the clients of a process observe. */
export class HistoryRecorder<Input, Output> {
  readonly #now: (() => number) | undefined
  readonly #finished: Operation<Input, Output>[] = []
  readonly #open = new Set<{ readonly client: string; readonly invokedAt: number; readonly input: Input }>()
  #last = -1

  constructor(init: HistoryRecorderInit = {}) {
    this.#now = init.now
  }

  /** Call this just before the request is sent. */
  invoke(client: string, input: Input): OpenOperation<Output> {
    const asked = { client, invokedAt: this.#stamp(), input }
    this.#open.add(asked)
    const end = (ending: (completedAt: number) => Operation<Input, Output>): void => {
      assert(this.#open.delete(asked), `an operation of ${client} ended twice`)
      this.#finished.push(ending(this.#stamp()))
    }
    return {
      ok: (output) => end((completedAt) => ({ ...asked, kind: 'ok', completedAt, output })),
      fail: () => end((completedAt) => ({ ...asked, kind: 'fail', completedAt })),
      unknown: () => end((completedAt) => ({ ...asked, kind: 'unknown', completedAt })),
    }
  }

  /** All operations so far, sorted by invocation time. Those still in flight have the outcome `unknown`. */
  history(): History<Input, Output> {
    const open = [...this.#open].map((asked) => ({ ...asked, kind: 'unknown' as const }))
    return [...this.#finished, ...open].sort((a, b) => a.invokedAt - b.invokedAt)
  }

  #stamp(): number {
    const now = this.#now === undefined ? this.#last + 1 : this.#now()
    // Scale the increment with the timestamp, or floating-point rounding would lose it.
    const least = this.#last + Math.max(1e-6, Math.abs(this.#last) * 2 ** -51)
    this.#last = this.#last === -1 ? now : Math.max(now, least)
    return this.#last
  }
}

export interface Anomaly {
  /** The kind of anomaly: one of the words listed by its checker. */
  readonly kind: string
  /** A description, in a sentence or two. */
  readonly message: string
  /** The operations that demonstrate the anomaly. */
  readonly operations: readonly AnyOperation[]
}

/**
 * `undecided` means that the history neither proves nor disproves the property, or not within the budget.
 * Never treat it as `ok`.
 */
export type CheckResult<A extends Anomaly = Anomaly> =
  | { readonly verdict: 'ok' }
  | { readonly verdict: 'violated'; readonly anomalies: readonly A[] }
  | { readonly verdict: 'undecided'; readonly reason: string }

/** Builds the verdict: `violated` if there are anomalies, else `undecided` if there are doubts, else `ok`. */
export function resultOf<A extends Anomaly>(
  anomalies: readonly A[],
  doubts: readonly string[],
): CheckResult<A> {
  if (anomalies.length > 0) return { verdict: 'violated', anomalies }
  if (doubts.length > 0) return { verdict: 'undecided', reason: doubts.join('; ') }
  return { verdict: 'ok' }
}

/** The result as readable text, with at most `anomaliesMax` anomalies. */
export function describeResult(result: CheckResult, anomaliesMax = 10): string {
  if (result.verdict === 'ok') return 'ok'
  if (result.verdict === 'undecided') return `undecided: ${result.reason}`
  const { anomalies } = result
  const lines = anomalies
    .slice(0, anomaliesMax)
    .flatMap(({ kind, message, operations }) => [
      `${kind}: ${message}`,
      ...operations.map((operation) => `    ${describeOperation(operation)}`),
    ])
  const rest = anomalies.length - anomaliesMax
  return [...lines, ...(rest > 0 ? [`and ${rest} more`] : [])].join('\n')
}
