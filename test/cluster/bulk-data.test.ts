import { expect, onTestFinished, test, vi } from 'vitest'
import { RaftDriver } from '../../src/raft/index.ts'
import { startCluster } from '../../src/testing/index.ts'

test('bulk data - Raft learns of a forwarded write, and of its entry, while they arrive', async () => {
  await using cluster = await startCluster({ nodes: 2 })
  const roles = new Set<string>()
  const spy = vi.spyOn(RaftDriver.prototype, 'dataArriving').mockImplementation(function (this: RaftDriver) {
    roles.add(this.role)
  })
  onTestFinished(() => spy.mockRestore())
  const { storage } = cluster.nodes[1 - (await cluster.leader())].node
  await storage.put(Uint8Array.of(1), new Uint8Array(100_000))
  expect([...roles]).toEqual(expect.arrayContaining(['leader', 'follower']))
})
