import { expect, onTestFinished, test, vi } from 'vitest'
import { RaftDriver } from '../../src/raft/index.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()

test('bulk data - Raft learns of a forwarded write, and of its entry, while they arrive', async () => {
  const roles = new Set<string>()
  const spy = vi.spyOn(RaftDriver.prototype, 'dataArriving').mockImplementation(function (this: RaftDriver) {
    roles.add(this.role)
  })
  onTestFinished(() => spy.mockRestore())
  const { storage } = cluster.nodes[((await cluster.leader()) + 1) % 3].node
  await storage.put(Uint8Array.of(1), new Uint8Array(100_000), { namespace: cluster.namespace })
  expect([...roles]).toEqual(expect.arrayContaining(['leader', 'follower']))
})
