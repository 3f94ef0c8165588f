/**
 * Imports rows for callers who lack the permission to load files. Sends ordinary statements, in batches, within one
 * transaction.
 */
import type { ImportStatement } from '../../../sql/portable/index.ts'
import { wordsOf } from '../../../sql/portable/index.ts'
import type { TransactionAnswer } from '../contract.ts'
import type { Connection } from './connection.ts'

/** Size limits of an import, chosen to stay below the limits of one transaction. */
const STATEMENTS_MAX = 5_000
const BYTES_MAX = 30_000_000
const BATCHES = 20

export async function importInBatches(
  connection: Pick<Connection, 'call'>,
  all: readonly ImportStatement[],
  progress: (done: number) => void,
): Promise<void> {
  const merged = mergeInserts(all)
  if (new Blob(merged.map(({ sql }) => sql)).size > BYTES_MAX)
    throw new Error('the rows exceed the 30 MB of one transaction; split the file')
  let transaction: string | undefined
  const run = async (steps: readonly Step[]): Promise<void> => {
    const body = { statements: steps.map(({ sql }) => sql), transaction }
    const answer = await connection.call<TransactionAnswer>('transaction', body, { slow: true })
    transaction = answer.transaction
    for (const [i, result] of answer.results.entries())
      if (result.kind === 'error') throw new Error((steps[i]?.where ?? '') + result.message)
  }
  try {
    await run([{ sql: 'BEGIN' }])
    const size = STATEMENTS_MAX / BATCHES
    for (let from = 0; from < merged.length; from += size) {
      progress(from / merged.length)
      await run(merged.slice(from, from + size))
    }
    await run([{ sql: 'COMMIT' }])
  } finally {
    // Roll back. A failure can be ignored, because the transaction then times out.
    if (transaction) await connection.call('transaction', { transaction, ends: true }).catch(() => {})
  }
}

interface Step {
  readonly sql: string
  /** The statement's line numbers in the file, as a prefix for error messages. */
  readonly where?: string
}

/**
 * Merges inserts into multi-row statements to stay within {@link STATEMENTS_MAX}. Each statement gets as few rows as
 * possible, so that an error points to a narrow range of lines.
 */
function mergeInserts(all: readonly ImportStatement[]): Step[] {
  const steps: Step[] = all.filter(({ line }) => line === undefined)
  const inserts = all.slice(steps.length)
  const size = Math.ceil(inserts.length / STATEMENTS_MAX)
  const headLength = wordsOf(inserts[0]?.sql ?? '').find(({ word }) => word === 'values')?.end
  for (let from = 0; from < inserts.length; from += size) {
    const rows = inserts.slice(from, from + size)
    const where = size === 1 ? `line ${rows[0]?.line}: ` : `lines ${rows[0]?.line} to ${rows.at(-1)?.line}: `
    steps.push({ where, sql: rows.map(({ sql }, i) => (i === 0 ? sql : sql.slice(headLength))).join() })
  }
  return steps
}
