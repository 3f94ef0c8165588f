/** A repeated request gets its first outcome, whichever node leads and whatever was restarted since. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { DatabaseResponse, DebrosNode, ReadLevel } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

const TIMEOUT_MS = 180_000

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function nodeAt(cluster: TestCluster, position: number): DebrosNode {
  return (cluster.nodes[position] as TestCluster['nodes'][number]).node
}

async function othersThan(cluster: TestCluster, position: number): Promise<[number, number]> {
  const others = cluster.nodes.map((_, other) => other).filter((other) => other !== position)
  return others as [number, number] // there are three nodes
}

async function firstValue(
  node: DebrosNode,
  sql: string,
  level: ReadLevel = 'linearizable',
): Promise<unknown> {
  const { results } = await node.database.query([sql], { level })
  return results[0]?.kind === 'rows' ? results[0].values[0]?.[0] : results[0]
}

function settled(response: DatabaseResponse): unknown {
  const results = response.results.map((result) => ({ ...result, time: 0 }))
  return { results, raftIndex: response.raftIndex }
}

/** Calls wait for a new leader for a few election timeouts. A crash is noticed sooner. */
const PATIENT = { electionTimeoutMs: 2_500 }

/** Keeps a node's SQL thread busy, so that committed entries wait there to be applied. */
const BUSY =
  'WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 20000000) SELECT max(x) FROM c'

test('exactly once - the leader dies between commit and answer', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await startCluster({ raft: PATIENT })
  const leader = await cluster.leader()
  const [asked, witness] = await othersThan(cluster, leader)
  await nodeAt(cluster, asked).database.execute(['CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, v)'])
  await cluster.converged()

  // The leader commits the row, but cannot apply it yet, and so cannot answer.
  const busy = nodeAt(cluster, leader).database.query([BUSY], { level: 'none' })
  busy.catch(() => {}) // it ends with its node
  const answer = nodeAt(cluster, asked).database.execute([
    "INSERT INTO t (v) VALUES ('once') RETURNING id, v",
  ])
  const seen = async (): Promise<boolean> =>
    (await firstValue(nodeAt(cluster, witness), 'SELECT count(*) FROM t', 'none')) === 1
  while (!(await seen())) await sleep(5)
  await cluster.kill(leader)

  expect((await answer).results).toMatchObject([{ kind: 'rows', values: [[1, 'once']] }])
  expect(await firstValue(nodeAt(cluster, asked), 'SELECT count(*) FROM t')).toBe(1)
})

test('exactly once - a named request made again through another node after a failover', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({ raft: PATIENT })
  const leader = await cluster.leader()
  const [first, second] = await othersThan(cluster, leader)
  await nodeAt(cluster, first).database.execute(['CREATE TABLE t (n)', 'INSERT INTO t VALUES (0)'])
  const increment = ['UPDATE t SET n = n + 1', 'SELECT n FROM t']
  const named = { requestId: 'increment-1' }
  const before = await nodeAt(cluster, first).database.request(increment, named)
  const key = bytes('k')
  const swap = { key, expected: { kind: 'absent' }, value: bytes('v') } as const
  const swapped = await nodeAt(cluster, first).storage.compareAndSwap(swap, { requestId: 'swap-1' })
  expect(swapped).toMatchObject({ kind: 'applied' })
  await cluster.kill(leader)

  const after = await nodeAt(cluster, second).database.request(increment, named)
  expect(settled(after)).toEqual(settled(before))
  expect(await firstValue(nodeAt(cluster, second), 'SELECT n FROM t')).toBe(1)
  // A new request with the same comparison would fail.
  expect(await nodeAt(cluster, second).storage.compareAndSwap(swap, { requestId: 'swap-1' })).toEqual(swapped)
  expect(await nodeAt(cluster, second).storage.compareAndSwap(swap)).toMatchObject({ kind: 'conflict' })

  // With other content or another namespace it is another request, even under the same name.
  await nodeAt(cluster, second).database.execute(['UPDATE t SET n = n + 10'], named)
  expect(await firstValue(nodeAt(cluster, second), 'SELECT n FROM t')).toBe(11)
})

test('exactly once - outcomes outlive snapshots and restarts of every node', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster({
    raft: { snapshotEntries: 20, trailingEntries: 2 },
  })
  await cluster.leader()
  const node = (): DebrosNode => nodeAt(cluster, 0)
  await node().database.execute(['CREATE TABLE t (n)', 'INSERT INTO t VALUES (0)'])
  const increment = () => node().database.execute(['UPDATE t SET n = n + 1'], { requestId: 'increment-1' })
  const put = () => node().storage.put(bytes('k'), bytes('v'), { requestId: 'put-1' })
  const [before, stored] = [await increment(), await put()]
  for (let i = 0; i < 60; i++) await node().database.execute(['UPDATE t SET n = n'])
  await expect
    .poll(async () => (await node().cluster.status()).raft.snapshotIndex)
    .toBeGreaterThan(before.raftIndex ?? 0)

  for (const position of [0, 1, 2]) await cluster.kill(position)
  await Promise.all([0, 1, 2].map((position) => cluster.restart(position)))
  await cluster.leader()
  await cluster.converged()
  expect(settled(await increment())).toEqual(settled(before))
  expect(await put()).toEqual(stored)
  expect(await firstValue(node(), 'SELECT n FROM t')).toBe(1)
})

test("exactly once - even if a leader's clock is ahead and gets corrected", {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await startCluster()
  const now = Date.now
  onTestFinished(() => {
    Date.now = now
  })
  const node = nodeAt(cluster, 0)
  // A transaction over several statements needs the rules that this test is about.
  await node.database.execute(['BEGIN', 'CREATE TABLE t (n)', 'INSERT INTO t VALUES (0)', 'COMMIT'])
  const increment = () => node.database.execute(['UPDATE t SET n = n + 1'], { requestId: 'increment-1' })
  const put = () => node.storage.put(bytes('k'), bytes('v'), { requestId: 'put-1' })
  const [before, stored] = [await increment(), await put()]
  for (const minutes of [20, 0, -60, 24 * 60]) {
    Date.now = () => now() + minutes * 60_000
    await node.database.execute(['UPDATE t SET n = n'])
    await node.storage.put(bytes('other'), bytes('v'))
    expect(settled(await increment())).toEqual(settled(before))
    expect(await put()).toEqual(stored)
  }
  expect(await firstValue(node, 'SELECT n FROM t')).toBe(1)
})
