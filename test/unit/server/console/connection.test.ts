/** Failover of the console's page. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Connection } from '../../../../src/console/connection.ts'

const REJECTION = { error: 'no leader', code: 'RAFT_NO_LEADER', outcome: 'not-applied', retryable: true }

/** The first member is dead, and the second one rejects every call. */
function open(): { connection: Connection; ids: string[] } {
  const ids: string[] = []
  vi.stubGlobal('location', new URL('http://dead/console/'))
  vi.stubGlobal('fetch', async (url: string, { headers }: { headers: Record<string, string> }) => {
    ids.push(headers['idempotency-key'] ?? '')
    if (url.startsWith('http://dead/')) throw new TypeError('Failed to fetch')
    return Response.json(REJECTION, { status: 503 })
  })
  onTestFinished(() => void vi.unstubAllGlobals())
  const connection = new Connection()
  connection.failover.nodes = ['dead', 'alive'].map((id) => ({ id, url: `http://${id}` }))
  return { connection, ids }
}

test.each([
  ['key-put', 'unknown'],
  ['keys', 'not-applied'],
])('console - a lost call of %s is retried with its ID, and if rejected is %s', async (name, outcome) => {
  const { connection, ids } = open()
  await expect(connection.call(name)).rejects.toMatchObject({ message: 'no leader', outcome })
  // Both nodes, once and then in five retries for a leader.
  expect(ids).toEqual(Array(12).fill(ids[0]))
})

test('console - a message is not published again', async () => {
  const { connection, ids } = open()
  await expect(connection.call('publish', {}, { once: true })).rejects.toMatchObject({ outcome: 'unknown' })
  expect(ids).toHaveLength(1)
})
