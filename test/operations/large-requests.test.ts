/** Writes too large for a log entry: through any node, by every way into the log, and while a leader dies. */
import { expect, test, vi } from 'vitest'
import type { DebrosNode, StatementInput } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { responseOf } from '../cluster/for-servers.ts'

const TIMEOUT_MS = 120_000

function nodeAt(cluster: TestCluster, position: number): DebrosNode {
  return (cluster.nodes[position] as TestCluster['nodes'][number]).node
}

/** Returns the results of each node's own database. */
async function onAll(cluster: TestCluster, sql: string): Promise<unknown[]> {
  await cluster.converged()
  return await Promise.all(
    cluster.nodes.map(async ({ node }) => {
      const { results } = await node.database.query([sql], { level: 'none' })
      return results[0]?.kind === 'rows' ? results[0].values[0] : results[0]
    }),
  )
}

const inserts = (count: number, bytes: number): StatementInput[] =>
  Array.from({ length: count }, (_, i) => `INSERT INTO t (v) VALUES ('${String(i).padEnd(bytes, '.')}')`)

test('20,000 statements, 20 MB - through any node, queued or not', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ nodes: 3, http: true })
  const leader = await cluster.leader()
  const [first, second] = [nodeAt(cluster, leader), nodeAt(cluster, (leader + 1) % 3)]
  await first.database.execute(['CREATE TABLE t (id INTEGER PRIMARY KEY, v)'])
  const answer = await fetch(`${second.apiUrl}/db/execute`, {
    method: 'POST',
    body: JSON.stringify(inserts(20_000, 1_000)),
  })
  const { results } = (await answer.json()) as { results: unknown[] }
  expect([answer.status, results.length]).toEqual([200, 20_000])
  expect(results.at(-1)).toEqual({ last_insert_id: 20_000, rows_affected: 1 })

  // So many statements are sent in pieces, however short they are.
  const short = Array(25_001).fill({ sql: 'INSERT INTO t (v) VALUES (?)', positional: ['x'] })
  const options = { transaction: true, timeoutMs: 60_000 }
  const request = await first.database.request([...short, 'SELECT count(*) FROM t'], options)
  expect(request.results.at(-1)).toMatchObject({ kind: 'rows', values: [[45_001]] })
  const undone = await responseOf(second.database.execute([...short, 'nonsense'], options))
  expect(undone.results.at(-1)).toMatchObject({ kind: 'error' })
  const queued = await second.queuedWrites.enqueue(short)
  await queued.written
  expect(await onAll(cluster, 'SELECT count(*), sum(length(v)) FROM t')).toEqual(
    Array(3).fill([70_002, 20_050_002]),
  )
})

test('a leader that dies between the pieces - the request is applied once', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ nodes: 3, raft: { entryBytesMax: 64 * 1024 } })
  const leader = await cluster.leader()
  const asked = nodeAt(cluster, (leader + 1) % 3)
  await asked.database.execute(['CREATE TABLE t (id INTEGER PRIMARY KEY, v)'])
  const indexOf = async (): Promise<number> => (await asked.cluster.status()).raft.lastLogIndex
  const begun = await indexOf()
  const statements = inserts(3_000, 1_000)
  const options = { requestId: 'import 1', timeoutMs: 60_000 }
  const writing = asked.database.execute(statements, options)
  await vi.waitFor(async () => expect(await indexOf()).toBeGreaterThan(begun + 20), {
    timeout: 30_000,
    interval: 1,
  })
  await cluster.kill(leader)
  const { results, raftIndex } = await writing
  expect(results).toHaveLength(3_000)
  expect(results.at(-1)).toMatchObject({ kind: 'write', lastInsertId: 3_000 })
  await cluster.restart(leader)
  // The results are too large to be remembered, but not the fact that the request was applied.
  await expect(nodeAt(cluster, leader).database.execute(statements, options)).rejects.toMatchObject({
    code: 'REQUEST_ANSWER_LOST',
    outcome: 'applied',
    message: expect.stringContaining(`${raftIndex}`),
  })
  expect(await onAll(cluster, 'SELECT count(*) FROM t')).toEqual(Array(3).fill([3_000]))
})
