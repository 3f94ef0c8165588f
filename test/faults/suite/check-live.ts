/**
 * Checks the results of a live query for the latest rows of a table that only grows: every result is one that the table
 * has had, none is older than the previous one, and the last one matches the final table.
 */

import type { Anomaly, CheckResult, History } from '../../checkers/history.ts'

/** The number of rows in a result, the newest first. */
export const LATEST = 10

/** Recorded at the end, when the follower has had time to receive everything. */
export interface LiveInput {
  readonly type: 'compare'
}

export interface LiveOutput {
  /** In the order in which the client received them. */
  readonly results: readonly (readonly number[])[]
  /** The whole table, the oldest row first. */
  readonly kept: readonly number[]
}

export function checkLive(history: History<LiveInput, LiveOutput>): CheckResult {
  const anomalies = history.flatMap((operation): Anomaly[] => {
    if (operation.kind !== 'ok') return []
    const { results, kept } = operation.output
    const places = new Map(kept.map((number, i) => [number, i]))
    let last = -1
    for (const result of results) {
      const [newest] = result
      const at = newest === undefined ? -1 : (places.get(newest) ?? Number.NaN)
      const expected = kept.slice(Math.max(0, at + 1 - LATEST), at + 1).reverse()
      if (Number.isNaN(at) || expected.join() !== result.join()) {
        const message = `the result was ${result.join()}, which it never was`
        return [{ kind: 'never-was', message, operations: [] }]
      }
      if (at < last) {
        const message = `the result with ${newest} came after the one with ${kept[last]}`
        return [{ kind: 'backwards', message, operations: [] }]
      }
      last = at
    }
    if (last === kept.length - 1) return []
    const message = `the last result had ${kept[last] ?? 'nothing'}, and not ${kept.at(-1)}`
    return [{ kind: 'not-current', message, operations: [] }]
  })
  return anomalies.length === 0 ? { verdict: 'ok' } : { verdict: 'violated', anomalies }
}
