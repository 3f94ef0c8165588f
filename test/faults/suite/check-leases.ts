/**
 * Checks the holders of a lock: no two rely on it at once, each has a larger token than those before, and a holder that
 * loses it is told before the next one begins. All clients run in one process and share its clock, so nothing has to be
 * forgiven.
 */

import {
  type Anomaly,
  type CheckResult,
  type History,
  isOk,
  type OkOperation,
} from '../../checkers/history.ts'

export interface LeaseInput {
  readonly type: 'hold'
  readonly lock: string
}

export interface LeaseOutput {
  readonly token: number
  /** When the client learned that it holds the lock. */
  readonly from: number
  /** When it released the lock, or the time for which the lock was guaranteed to it was over. */
  readonly until: number
  /** When it released the lock, or its signal was aborted. A client that only listens to the signal works until then. */
  readonly told: number
}

type Turn = OkOperation<LeaseInput, LeaseOutput>

/** The signals of one process come in any order within a turn of its event loop, which takes longer on a busy machine. */
const TURN_MS = 500

export function checkLeases(history: History<LeaseInput, LeaseOutput>): CheckResult {
  const locks = Map.groupBy(history.filter(isOk), ({ input }) => input.lock)
  const anomalies = [...locks.values()].flatMap(anomaliesOf)
  return anomalies.length === 0 ? { verdict: 'ok' } : { verdict: 'violated', anomalies }
}

function anomaliesOf(turns: readonly Turn[]): readonly Anomaly[] {
  const anomalies: Anomaly[] = []
  /** The previous turn, and earlier ones that had not ended when it began. */
  let open: readonly Turn[] = []
  for (const turn of turns.toSorted((a, b) => a.output.token - b.output.token)) {
    anomalies.push(...open.flatMap((before) => conflictOf(before, turn) ?? []).slice(0, 1))
    open = [...open.filter(({ output }) => output.told > turn.output.from), turn]
  }
  return anomalies
}

/** `before` has the smaller token, unless both are the same. */
function conflictOf(before: Turn, turn: Turn): Anomaly | undefined {
  const [first, second] = [before.output, turn.output]
  const say = (kind: string, message: string): Anomaly => ({ kind, message, operations: [before, turn] })
  const early = (end: number): string =>
    `token ${second.token} began ${Math.round(end - second.from)} ms before`
  if (first.token === second.token) return say('same-token', `two turns have the token ${first.token}`)
  if (second.told < first.from)
    return say('token-order', `token ${second.token} was over before ${first.token} began`)
  if (second.from < first.until) return say('two-holders', `${early(first.until)} ${first.token} ended`)
  if (second.from < first.told - TURN_MS)
    return say('told-late', `${early(first.told)} the holder with ${first.token} was told of its loss`)
  return undefined
}
