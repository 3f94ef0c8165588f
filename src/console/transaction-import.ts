/**
 * Imports rows without loading a file. Sends ordinary statements, a few hundred at a time, within one transaction.
 */

import type { ImportStep } from '../import/index.ts'
import type { TransactionAnswer } from '../server/console/index.ts'
import type { Connection } from './connection.ts'

/** The size limit of an import, chosen to stay below that of one transaction. */
const BYTES_MAX = 30_000_000
const STATEMENTS_PER_CALL = 250

export function fitsTransaction(steps: readonly ImportStep[]): boolean {
  return new Blob(steps.map(({ sql }) => sql)).size <= BYTES_MAX
}

/** Returns the number of rows that SQLite inserted. */
export async function importInTransaction(
  connection: Pick<Connection, 'call'>,
  all: readonly ImportStep[],
  progress: (done: number) => void,
): Promise<number> {
  if (!fitsTransaction(all)) throw new Error('the rows exceed the 30 MB of one transaction; split the file')
  let transaction: string | undefined
  let inserted = 0
  const run = async (steps: readonly ImportStep[]): Promise<void> => {
    const body = { statements: steps.map(({ sql }) => sql), transaction }
    const answer = await connection.call<TransactionAnswer>('transaction', body, { slow: true })
    transaction = answer.transaction
    for (const [i, result] of answer.results.entries()) {
      const lines = steps[i]?.lines
      if (result.kind === 'error') throw new Error(lines ? `${lines}: ${result.message}` : result.message)
      if (result.kind === 'write' && lines) inserted += result.rowsAffected
    }
  }
  try {
    await run([{ sql: 'BEGIN' }])
    for (let from = 0; from < all.length; from += STATEMENTS_PER_CALL) {
      progress(from / all.length)
      await run(all.slice(from, from + STATEMENTS_PER_CALL))
    }
    await run([{ sql: 'COMMIT' }])
    return inserted
  } finally {
    // Roll back. A failure can be ignored, because the transaction then times out.
    if (transaction) await connection.call('transaction', { transaction, ends: true }).catch(() => {})
  }
}
