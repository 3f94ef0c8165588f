import { expect, test } from 'vitest'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'

test('leader priority - a preferred node that joins becomes leader, and clients see why', async () => {
  await using cluster = await startCluster({ nodes: 2 })
  const init = {
    dataDir: new MemoryDataDir(),
    nodeId: 'preferred',
    joinAddresses: cluster.nodes.map(({ node }) => node.raftAddress),
    clusterSecret: cluster.secret,
  }
  await expect(createNode({ ...init, leaderPriority: -1 })).rejects.toThrow('from 0 to 1000')
  await using node = await createNode({ ...init, leaderPriority: 7 })
  expect((await node.cluster.status()).settings.leaderPriority).toBe(7)
  const client = cluster.client()
  await client.connect()
  await expect
    .poll(() => client.network().getPeers(), { timeout: 120_000, interval: 250 })
    .toMatchObject([{ leaderPriority: 0 }, { leaderPriority: 0 }, { leaderPriority: 7, leader: true }])
}, 180_000)
