/** When the callback of a transaction runs again, on a service with scripted failures. */
import { expect, test } from 'vitest'
import { runInteractive } from '../../../src/api/index.ts'
import { DebrosError } from '../../../src/base/index.ts'

const DONE = { kind: 'done', columns: [], values: [], rowsAffected: 0, lastInsertId: undefined }
const BUSY = { kind: 'error', code: 'SQLITE_BUSY', message: 'database is locked' }
/** What a client's link reports if a request was lost, and its retry finds that the node is gone. */
const LOST = new DebrosError('TRANSACTION_EXPIRED', 'gone', { outcome: 'unknown' })

/** The statement `failing` meets these failures, one each time it is sent. */
function service(failing: string, ...failures: object[]) {
  const sent: string[] = []
  const run = async ({ steps, state }) => {
    const results = steps.map(({ sql }) => {
      sent.push(sql)
      const failure = sql === failing ? failures.shift() : undefined
      if (failure instanceof Error) throw failure
      return failure ?? DONE
    })
    return { results, state, transaction: 'handle' }
  }
  return { sent, run, abandon: async () => {} }
}

test('a commit with an unknown outcome - is never run again', async () => {
  const batches = service('COMMIT', LOST)
  const error = { code: 'COMMIT_UNKNOWN', outcome: 'unknown', retryable: false }
  await expect(runInteractive(batches, (tx) => tx.query('a'))).rejects.toMatchObject(error)
  expect(batches.sent).toEqual(['BEGIN IMMEDIATE', 'a', 'COMMIT'])
})

test.each([
  ['a lost draft', LOST],
  ['a conflict', BUSY],
])('%s - reruns even a callback that swallows it, and nothing is sent after it', async (_, failure) => {
  const batches = service('b', failure)
  await runInteractive(batches, async (tx) => {
    for (const sql of ['a', 'b', 'c']) await tx.query(sql).catch(() => {})
  })
  expect(batches.sent).toEqual(['BEGIN IMMEDIATE', 'a', 'b', 'BEGIN IMMEDIATE', 'a', 'b', 'c', 'COMMIT'])
})

test('conflicts - end after attemptsMax', async () => {
  const batches = service('COMMIT', BUSY, BUSY, BUSY)
  const error = { code: 'TRANSACTION_CONFLICT', outcome: 'not-applied', retryable: true }
  await expect(runInteractive(batches, (tx) => tx.query('a'), { attemptsMax: 2 })).rejects.toMatchObject(
    error,
  )
  expect(batches.sent).toHaveLength(6)
})

test('a lack of memory - is retryable, but not retried at once', async () => {
  const batches = service('a', { ...BUSY, code: 'SQL_BUSY' })
  const running = runInteractive(batches, (tx) => tx.query('a'))
  await expect(running).rejects.toMatchObject({ code: 'SQL_BUSY', retryable: true })
})

test('a savepoint that cannot be rolled back - prevents the commit', async () => {
  const batches = service('ROLLBACK TO debros_nested', { ...BUSY, code: 'SQLITE_ABORT' })
  const work = (tx) => tx.transaction(() => Promise.reject(new Error('mine'))).catch(() => {})
  await expect(runInteractive(batches, work)).rejects.toThrow('mine')
  expect(batches.sent).not.toContain('COMMIT')
})
