/**
 * Checks inserts of unique elements. An acknowledged insert must appear in all later reads, and a failed one in none.
 * An insert with an unknown outcome may take effect at most once. The check takes linear time, so it suits runs that
 * are too long for a linearizability search.
 */
import {
  type Anomaly,
  type AnyOperation,
  assertWellFormed,
  type CheckResult,
  type History,
  isOk,
  type OkOperation,
  type Operation,
  precedes,
  resultOf,
} from './history.ts'
import type { SetInput, SetOutput } from './models.ts'

interface SetAnomaly extends Anomaly {
  /**
   * `lost`: acknowledged, and missing from a read that began later.
   * `vanished`: read once, and missing from a read that began later.
   * `failed-present`: the insertion failed, but the element was read.
   * `phantom`: read before anybody had tried to insert it.
   * `duplicate`: contained twice in one read.
   */
  readonly kind: 'lost' | 'vanished' | 'failed-present' | 'phantom' | 'duplicate'
  readonly element: string
}

type Read = OkOperation<SetInput, SetOutput> & { readonly output: readonly string[] }

/** Checks reads of the whole set. `contains` is left to the linearizability checker. Each element is added once. */
export function checkSet(history: History<SetInput, SetOutput>): CheckResult<SetAnomaly> {
  assertWellFormed(history)
  const reads = history.filter(isRead).sort((a, b) => a.invokedAt - b.invokedAt)
  const additions = new Map<string, AnyOperation>()
  for (const operation of history) {
    if (operation.input.type !== 'add') continue
    const { element } = operation.input
    if (additions.has(element)) throw new TypeError(`${element} is added more than once`)
    additions.set(element, operation)
  }
  const anomalies = [
    ...reads.flatMap((read) => unexpectedElements(read, additions)),
    ...missing(reads, additions),
  ]
  const lastRead = reads.at(-1)
  const unread = [...additions.values()].filter(
    (addition) => isOk(addition) && !(lastRead && precedes(addition, lastRead)),
  )
  const doubts = unread.length === 0 ? [] : [`${unread.length} acknowledged elements have no read after them`]
  return resultOf(anomalies, doubts)
}

/** Elements that the read should not have returned. */
function unexpectedElements(read: Read, additions: ReadonlyMap<string, AnyOperation>): SetAnomaly[] {
  const seen = new Set<string>()
  return read.output.flatMap((element): SetAnomaly[] => {
    const addition = additions.get(element)
    const operations = addition === undefined ? [read] : [addition, read]
    if (seen.has(element)) {
      return [{ kind: 'duplicate', element, message: `${element} stands twice in one read`, operations }]
    }
    seen.add(element)
    if (addition === undefined || precedes(read, addition)) {
      return [{ kind: 'phantom', element, message: `${element} was read before it was added`, operations }]
    }
    if (addition.kind === 'fail') {
      return [{ kind: 'failed-present', element, message: `${element} failed and is there`, operations }]
    }
    return []
  })
}

/** Elements that later reads should have returned, each reported once. */
function missing(reads: readonly Read[], additions: ReadonlyMap<string, AnyOperation>): SetAnomaly[] {
  // For each element, the first operation to complete that proves the element is in the set.
  const proofs = new Map<string, AnyOperation>()
  for (const [element, addition] of additions) if (isOk(addition)) proofs.set(element, addition)
  for (const read of reads) {
    for (const element of read.output) {
      const proof = proofs.get(element)
      if (proof === undefined || endOf(read) < endOf(proof)) proofs.set(element, read)
    }
  }
  const anomalies: SetAnomaly[] = []
  for (const read of reads) {
    const present = new Set(read.output)
    for (const [element, proof] of proofs) {
      if (present.has(element) || !precedes(proof, read)) continue
      const addition = additions.get(element)
      const kind = addition?.kind === 'ok' && precedes(addition, read) ? 'lost' : 'vanished'
      const why = kind === 'lost' ? 'was acknowledged' : 'had been read'
      const message = `${element} ${why} and is missing from a later read`
      anomalies.push({ kind, element, message, operations: [proof, read] })
      proofs.delete(element)
    }
  }
  return anomalies
}

function endOf(operation: AnyOperation): number {
  return operation.completedAt ?? Number.POSITIVE_INFINITY
}

function isRead(operation: Operation<SetInput, SetOutput>): operation is Read {
  return operation.kind === 'ok' && operation.input.type === 'read'
}
