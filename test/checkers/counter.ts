/**
 * Checks a counter whose additions must count exactly once. Cheaper and less precise than linearizability: each read
 * must lie between the sum of everything that had certainly been added before it and everything that may have been
 * added. If nothing is subtracted, later reads must not return less.
 */
import { boundsOf } from './bounds.ts'
import {
  type Anomaly,
  assertWellFormed,
  type CheckResult,
  type History,
  isOk,
  type OkOperation,
  type Operation,
  precedes,
  resultOf,
} from './history.ts'

export type CounterInput = { readonly type: 'add'; readonly amount: number } | { readonly type: 'read' }

/** The count for a read, `null` for an addition. */
export type CounterOutput = number | null

interface CounterAnomaly extends Anomaly {
  /**
   * `too-low`: an acknowledged addition is missing (or a subtraction that never happened is counted).
   * `too-high`: something was counted twice, or counted although it failed.
   * `backwards`: a read returned less than another one that had ended before it began.
   */
  readonly kind: 'too-low' | 'too-high' | 'backwards'
}

type Read = OkOperation<CounterInput, CounterOutput> & { readonly output: number }

/** Checks additions to a counter that begins at `initial`. */
export function checkCounter(
  history: History<CounterInput, CounterOutput>,
  initial = 0,
): CheckResult<CounterAnomaly> {
  assertWellFormed(history)
  const reads = history.filter(isRead).sort((a, b) => a.invokedAt - b.invokedAt)
  const additions = history.filter(({ input, kind }) => input.type === 'add' && kind !== 'fail')
  const anomalies = [...outOfBounds(initial, additions, reads), ...backwards(additions, reads)]
  return resultOf(anomalies, unreadDoubts(additions, reads))
}

function outOfBounds(
  initial: number,
  additions: History<CounterInput, CounterOutput>,
  reads: readonly Read[],
): CounterAnomaly[] {
  const boundsAt = boundsOf(
    initial,
    additions.map((operation) => ({ operation, amount: amountOf(operation) })),
  )
  return reads.flatMap((read): CounterAnomaly[] => {
    const { low, high } = boundsAt(read)
    if (read.output >= low && read.output <= high) return []
    const kind = read.output < low ? 'too-low' : 'too-high'
    const message = `read ${read.output}, but the count was then between ${low} and ${high}`
    return [{ kind, message, operations: [read] }]
  })
}

/** Finds reads that returned less than an earlier read. This is only an anomaly if nothing is subtracted. */
function backwards(
  additions: History<CounterInput, CounterOutput>,
  reads: readonly Read[],
): CounterAnomaly[] {
  if (additions.some((addition) => amountOf(addition) < 0)) return []
  const byEnd = [...reads].sort((a, b) => a.completedAt - b.completedAt)
  let ended = 0
  let highest: Read | undefined
  return reads.flatMap((read): CounterAnomaly[] => {
    for (let next = byEnd[ended]; next !== undefined && precedes(next, read); next = byEnd[++ended]) {
      if (highest === undefined || next.output > highest.output) highest = next
    }
    if (highest === undefined || highest.output <= read.output) return []
    const message = `read ${read.output} after ${highest.output} had been read`
    return [{ kind: 'backwards', message, operations: [highest, read] }]
  })
}

/** Reports acknowledged additions that cannot be verified, because no read follows them. */
function unreadDoubts(additions: History<CounterInput, CounterOutput>, reads: readonly Read[]): string[] {
  const lastRead = reads.at(-1)
  const unread = additions.filter((addition) => isOk(addition) && !(lastRead && precedes(addition, lastRead)))
  return unread.length === 0 ? [] : [`${unread.length} acknowledged additions have no read after them`]
}

function isRead(operation: Operation<CounterInput, CounterOutput>): operation is Read {
  return operation.kind === 'ok' && operation.input.type === 'read' && operation.output !== null
}

function amountOf({ input }: Operation<CounterInput, CounterOutput>): number {
  return input.type === 'add' ? input.amount : 0
}
