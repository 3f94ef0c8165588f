/** A real process that has fallen behind the leader's log catches up from a snapshot, and ends with the same data. */
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Load } from '../cluster/load.ts'
import { expectEqualReplicas, expectHistoryKept } from '../cluster/replicas.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import type { ProcessNode } from '../processes/node.ts'

const TIMEOUT_MS = 180_000

async function createLoadTable(cluster: ProcessCluster): Promise<void> {
  const [result] = await (await cluster.leader()).client.execute([
    'CREATE TABLE load (value INTEGER PRIMARY KEY)',
  ])
  expect(result).not.toHaveProperty('error')
}

test('processes - a node returns after the log it needs was compacted', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await ProcessCluster.start({
    embedded: true,
    snapshots: { threshold: 100, trailing: 10 },
    raft: { catchUpMs: 0 },
  })
  await createLoadTable(cluster)
  const absent = await followerOf(cluster)
  const { last_log_index: leftAt } = (await absent.client.status()).store.raft
  await absent.kill()
  const load = new Load(cluster, 8)
  await hasDropped(cluster, leftAt + 1)
  const history = await load.stop()
  cluster.restart(absent)
  await cluster.ready()
  await expectHistoryKept(cluster, history)
  await expectEqualReplicas(cluster, ['load'])
})

test('processes - an interrupted snapshot resumes after a restart, while writes continue', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await ProcessCluster.start({
    embedded: true,
    snapshots: { threshold: 100, trailing: 10 },
    // The cluster does not wait for the missing node. The log is only kept for it once its snapshot is in transit.
    raft: { catchUpMs: 5_000, snapshotBytesPerSecond: 1_000_000, snapshotEntriesMax: 100 },
  })
  await createLoadTable(cluster)
  const filled = await (await cluster.leader()).client.execute([
    'CREATE TABLE filler (data BLOB)',
    `INSERT INTO filler
       WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 30)
       SELECT randomblob(100000) FROM n`,
  ])
  expect(filled).toMatchObject([{}, { rows_affected: 30 }])
  const absent = await followerOf(cluster)
  const { last_log_index: leftAt } = (await absent.client.status()).store.raft
  await absent.kill()
  const load = new Load(cluster, 2)
  await hasDropped(cluster, leftAt + 1)
  cluster.restart(absent)
  await cluster.until(60_000, 'a part of the snapshot to arrive', async () => {
    return (await partialBytes(absent)) > 1_000_000
  })
  await absent.kill()
  absent.output = ''
  cluster.restart(absent)
  await cluster.ready()
  const history = await load.stop()
  await cluster.converged()
  const [first, ...others] = offsetsReceived(absent)
  expect(first).toBeGreaterThan(1_000_000)
  // It also did not need one snapshot after the other for all that was written meanwhile.
  expect(others.length).toBeLessThanOrEqual(1)
  await expectHistoryKept(cluster, history)
  await expectEqualReplicas(cluster, ['load', 'filler'])
})

/** How much a node has received of a snapshot. */
async function partialBytes(node: ProcessNode): Promise<number> {
  const directory = join(node.dataDir, 'snapshots')
  const names = await readdir(directory).catch(() => [])
  const partial = names.find((name) => name.endsWith('.part'))
  if (partial === undefined) return 0
  // It may already be complete, under another name.
  return await stat(join(directory, partial)).then(
    ({ size }) => size,
    () => 0,
  )
}

/** The offsets at which transfers to the node started, according to its log. */
function offsetsReceived(node: ProcessNode): number[] {
  return node.output
    .split('\n')
    .filter((line) => line.includes('receiving a snapshot'))
    .map((line) => Number(/"offset":(\d+)/.exec(line)?.[1]))
}

/** Waits until the leader's log starts after `index`. */
async function hasDropped(cluster: ProcessCluster, index: number): Promise<void> {
  await cluster.until(60_000, `the leader to have dropped entry ${index}`, async () => {
    const { raft } = (await (await cluster.leader()).client.status()).store
    return raft.last_log_index - raft.log_entries >= index
  })
}

async function followerOf(cluster: ProcessCluster): Promise<ProcessNode> {
  const leader = await cluster.leader()
  return cluster.nodes.find((node) => node !== leader) as ProcessNode
}
