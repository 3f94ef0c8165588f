/** Snapshots requested by an operator, and their use for nodes that join or restart. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type Logger, silentLogger } from '../../src/base/index.ts'
import type { DebrosNode } from '../../src/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

function nodeAt(cluster: TestCluster, position: number): DebrosNode {
  return (cluster.nodes[position] as TestCluster['nodes'][number]).node
}

async function write(node: DebrosNode, count: number): Promise<void> {
  await node.database.execute(['CREATE TABLE IF NOT EXISTS t (v)'])
  for (let i = 0; i < count; i++) await node.database.execute(['INSERT INTO t VALUES (1)'])
}

async function countAt(node: DebrosNode): Promise<unknown> {
  const { results } = await node.database.query(['SELECT count(*) FROM t'], { level: 'none' })
  return results[0]?.kind === 'rows' ? results[0].values[0]?.[0] : results
}

test('snapshot - a node that joins late receives one, and restarts from it', { tags: 'ci' }, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'debros-snapshots-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  await using cluster = await startCluster({ nodes: 1, directory })
  const founder = nodeAt(cluster, 0)
  await write(founder, 20)
  expect(founder.counters.toJSON().store).toMatchObject({
    num_snapshots: 0,
    num_restores: 0,
    num_restores_start: 0,
    num_restores_start_skipped: 0,
  })
  expect(await founder.cluster.snapshot({ trailingEntries: 1 })).toEqual({ taken: true })
  expect(await founder.cluster.snapshot({ trailingEntries: 1 })).toEqual({ taken: false })
  expect(await founder.cluster.reap()).toEqual({ snapshots: 0 })
  expect(founder.counters.get('store', 'num_snapshots')).toBe(1)
  const { raft } = await founder.cluster.status()
  expect(raft).toMatchObject({ snapshotIndex: raft.appliedIndex, logEntries: 1 })

  const joined = await cluster.add()
  await cluster.converged()
  expect(nodeAt(cluster, joined).counters.get('store', 'num_restores')).toBe(1)
  expect(await countAt(nodeAt(cluster, joined))).toBe(20)

  await cluster.kill(joined)
  await cluster.restart(joined)
  await cluster.converged()
  expect(nodeAt(cluster, joined).counters.toJSON().store).toMatchObject({
    num_restores: 0,
    num_restores_start: 1,
  })
  expect(await countAt(nodeAt(cluster, joined))).toBe(20)
})

test('snapshot - a follower that was away for long is sent only the blocks that differ', {
  tags: 'ci',
}, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'debros-snapshots-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const received: { readonly sizeBytes: number; readonly receivedBytes: number }[] = []
  const info = (fields: object, message: string): void => {
    if (message === 'received a snapshot') received.push(fields as (typeof received)[number])
  }
  const logger: Logger = { ...silentLogger, info, child: () => logger }
  const raft = { trailingEntries: 0, catchUpMs: 0 }
  await using cluster = await startCluster({ directory, raft, logger })
  const leader = nodeAt(cluster, await cluster.leader())
  const away = [0, 1, 2].find((position) => nodeAt(cluster, position) !== leader) as number
  await leader.database.execute(['CREATE TABLE t (id INTEGER PRIMARY KEY, v)'])
  const fill = `INSERT INTO t (v) WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM r LIMIT 1000)
    SELECT hex(randomblob(2000)) FROM r`
  for (let i = 0; i < 4; i++) await leader.database.execute([fill])
  await cluster.converged()
  await nodeAt(cluster, away).cluster.snapshot({})
  await cluster.stop(away)
  await leader.database.execute(['UPDATE t SET v = 1 WHERE id BETWEEN 1000 AND 1020'])
  // Its last entries are no longer in the log.
  await expect
    .poll(
      async () => {
        await leader.database.execute(['UPDATE t SET v = v + 1 WHERE id = 1000'])
        await leader.cluster.snapshot({ trailingEntries: 0 })
        return (await leader.cluster.status()).raft.logEntries
      },
      { timeout: 60_000 },
    )
    .toBe(0)
  await cluster.restart(away)
  await cluster.converged()
  expect(received).toHaveLength(1)
  expect(received[0]?.sizeBytes).toBeGreaterThan(16_000_000)
  expect(received[0]?.receivedBytes).toBeLessThan(1_000_000)
  const sum = ['SELECT count(*), sum(length(v)), sum(unicode(substr(v, id % 4000))) FROM t']
  const [here, there] = await Promise.all(
    [leader, nodeAt(cluster, away)].map((node) => node.database.query(sum, { level: 'none' })),
  )
  expect(there?.results[0]).toMatchObject({
    values: here?.results[0]?.kind === 'rows' && here.results[0].values,
  })
})
