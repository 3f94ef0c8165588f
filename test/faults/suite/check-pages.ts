/**
 * Compares every row of a table with a model. Each update adds 1 to some rows, and enters its number in a ledger in
 * the same transaction. So the ledger that comes with a read settles unknown outcomes, and every row has one right value.
 */

import type { Anomaly, CheckResult, History } from '../../checkers/history.ts'

export interface PageUpdate {
  readonly type: 'update'
  /** From 1, without gaps. */
  readonly number: number
  readonly rows: readonly number[]
}

export type PageInput = PageUpdate | { readonly type: 'read'; readonly node: string }

export interface PageRead {
  /** The ledger has all numbers up to `last`, except those that are `missing`. */
  readonly last: number
  readonly missing: readonly number[]
  /** By row id, from 0. 0 if there is no such row. */
  readonly values: readonly number[]
}

const ROWS_SHOWN = 5

export function checkPages(history: History<PageInput, PageRead | null>): CheckResult {
  const anomalies: Anomaly[] = []
  for (const read of history) {
    if (read.kind !== 'ok' || read.input.type !== 'read' || read.output === null) continue
    const { last, values } = read.output
    const missing = new Set(read.output.missing)
    const where = `${read.input.node} at ${Math.round(read.invokedAt)} ms`
    const model = values.map(() => 0)
    for (const update of history) {
      if (update.input.type !== 'update') continue
      const { number, rows } = update.input
      if (number > last || missing.has(number)) {
        if (update.kind !== 'ok' || update.completedAt >= read.invokedAt) continue
        const message = `${where} lacks update ${number}, which was acknowledged before`
        anomalies.push({ kind: 'lost-update', message, operations: [update] })
        continue
      }
      if (update.kind === 'fail' || update.invokedAt > read.completedAt) {
        const message = `${where} has update ${number}, which was rejected or not yet sent`
        anomalies.push({ kind: 'unexpected-update', message, operations: [update] })
      }
      for (const row of rows) model[row] = (model[row] ?? 0) + 1
    }
    const wrong = model.flatMap((n, row) =>
      values[row] === n ? [] : `row ${row} is ${values[row]}, not ${n}`,
    )
    if (wrong.length === 0) continue
    const message = `${where} has ${wrong.length} wrong rows: ${wrong.slice(0, ROWS_SHOWN).join('; ')}`
    anomalies.push({ kind: 'wrong-rows', message, operations: [] })
  }
  return anomalies.length === 0 ? { verdict: 'ok' } : { verdict: 'violated', anomalies }
}
