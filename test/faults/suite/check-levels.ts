/**
 * Checks reads of a number that only grows, by the promises of their levels. No read shows a value before it was
 * written. `linearizable` and `strong` show everything acknowledged or read before. `weak` shows what was acknowledged two
 * election timeouts before. `none` never goes back within one process.
 */

import {
  type Anomaly,
  type CheckResult,
  type History,
  type OkOperation,
  precedes,
} from '../../checkers/history.ts'

export type LevelInput =
  | { readonly type: 'write'; readonly value: number }
  | {
      readonly type: 'read'
      readonly level: 'none' | 'weak' | 'linearizable' | 'strong'
      /** Identifies the process that was asked. */
      readonly life: number
    }

/** Two of the default election timeouts, which the suite's nodes have. */
const WEAK_MS = 2_000

type Read = OkOperation<LevelInput, number> & { readonly input: { readonly type: 'read' } }
type Write = History<LevelInput, number | null>[number] & { readonly input: { readonly type: 'write' } }

export function checkLevels(history: History<LevelInput, number | null>): CheckResult {
  const writes = history.filter((operation): operation is Write => operation.input.type === 'write')
  const reads = history
    .filter((operation): operation is Read => operation.kind === 'ok' && operation.input.type === 'read')
    .sort((a, b) => a.invokedAt - b.invokedAt)
  const anomalies: Anomaly[] = []
  for (const read of reads) {
    const tooEarly = writes.find(
      (write) => write.input.value === read.output && (write.kind === 'fail' || precedes(read, write)),
    )
    if (tooEarly !== undefined) {
      const message = `${read.output} was read, and had not been written`
      anomalies.push({ kind: 'phantom', message, operations: [tooEarly, read] })
    }
  }
  const isCurrent = ({ input }: Read): boolean => input.level === 'linearizable' || input.level === 'strong'
  const current = reads.filter(isCurrent)
  const proofs = [
    ...writes
      .filter(({ kind }) => kind === 'ok')
      .map((operation) => ({ operation, value: operation.input.value })),
    ...current.map((operation) => ({ operation, value: operation.output })),
  ]
  anomalies.push(...backwards('stale', current, proofs))
  const weak = reads.filter(({ input }) => input.level === 'weak')
  anomalies.push(...backwards('too-stale', weak, proofs, WEAK_MS))
  const weakest = reads.filter(({ input }) => input.level === 'none')
  for (const same of Map.groupBy(weakest, ({ input }) => input.life).values()) {
    anomalies.push(
      ...backwards(
        'backwards',
        same,
        same.map((operation) => ({ operation, value: operation.output })),
      ),
    )
  }
  return anomalies.length === 0 ? { verdict: 'ok' } : { verdict: 'violated', anomalies }
}

interface Proof {
  readonly operation: Read | Write
  readonly value: number
}

/** Reads that show less than what was known `graceMs` before they started. */
function backwards(kind: string, reads: readonly Read[], proofs: readonly Proof[], graceMs = 0): Anomaly[] {
  const byEnd = [...proofs].sort((a, b) => (a.operation.completedAt ?? 0) - (b.operation.completedAt ?? 0))
  let [next, highest] = [0, undefined as Proof | undefined]
  return reads.flatMap((read): Anomaly[] => {
    for (
      let proof = byEnd[next];
      proof !== undefined && precedes(proof.operation, { ...read, invokedAt: read.invokedAt - graceMs });
      proof = byEnd[++next]
    ) {
      if (highest === undefined || proof.value > highest.value) highest = proof
    }
    if (highest === undefined || highest.value <= read.output) return []
    const message = `${read.output} was read at level ${read.input.level} when ${highest.value} was known`
    return [{ kind, message, operations: [highest.operation, read] }]
  })
}
