/** An older copy of a member's data directory, as after restoring a VM snapshot. */

import { cp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Consensus } from '../../src/cluster/consensus.ts'
import { diagnose } from '../../src/cluster/doctor/index.ts'
import { createNode } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'

const SOON = { timeout: 30_000 }
const SLOW = { tags: 'ci', timeout: 90_000 }

/** A cluster that has written since node3 was copied. */
async function copied() {
  const directory = await temporaryDirectory()
  onTestFinished(() => removeDirectory(directory))
  const cluster = await startCluster({ directory })
  onTestFinished(() => cluster.close())
  const node = (at: number) => cluster.nodes[at].node
  await cluster.stop(2)
  await cp(join(directory, 'node3'), join(directory, 'copy'), { recursive: true })
  await cluster.restart(2)
  await node(0).storage.put(Buffer.from('acknowledged'), Buffer.of(1))
  await cluster.converged()
  const start = (name: string, init = {}) => {
    const ended = new AbortController()
    const dataDir = join(directory, name)
    const starting = createNode({ dataDir, clusterSecret: cluster.secret, ...init }, ended)
    const settled = starting.catch(() => undefined)
    onTestFinished(async () => {
      ended.abort()
      await (await settled)?.stop()
    })
    return starting
  }
  const problems = async () =>
    diagnose(await node(1).cluster.checkups())
      .map(({ problem }) => problem)
      .join()
  const address = async () => (await node(1).cluster.nodes()).find(({ id }) => id === 'node3').address
  return { cluster, node, start, problems, address, directory }
}

test.for([0, 2])(
  'a copy stays out, even after the majority has crashed (leader: %i)',
  SLOW,
  async (leader) => {
    const { cluster, node, start, problems, address } = await copied()
    if ((await cluster.leader()) !== leader) await node(1).cluster.transferLeadership({ to: node(leader).id })
    await expect.poll(() => node(1).cluster.leader()?.id, SOON).toBe(node(leader).id)
    await expect(start('copy')).rejects.toMatchObject({ code: 'JOIN_DUPLICATE' })
    await expect.poll(problems, SOON).toContain('from a copy of the data directory of node3')
    expect(await address()).toBe(node(2).raftAddress)

    await cluster.kill(2)
    await node(1).storage.put(Buffer.from('without the original'), Buffer.of(1))
    await cluster.kill(0)
    await expect(node(1).storage.put(Buffer.from('later'), Buffer.of(1))).rejects.toThrow(/leader/)
    await expect(start('copy')).rejects.toMatchObject({ code: 'JOIN_DUPLICATE' })
  },
)

test.for([0, 2])('a member corrects the address that a copy has left (leader: %i)', SLOW, async (leader) => {
  const { cluster, node, address } = await copied()
  if ((await cluster.leader()) !== leader) await node(1).cluster.transferLeadership({ to: node(leader).id })
  await expect.poll(() => node(1).cluster.leader()?.id, SOON).toBe(node(leader).id)
  const changes = vi.spyOn(Consensus.prototype, 'readIndex')
  onTestFinished(() => changes.mockRestore())
  await node(leader).storage.get(Buffer.from('acknowledged'), { level: 'linearizable' })
  const consensus = changes.mock.contexts.find(({ isLeader }) => isLeader)
  const member = { ...consensus.config.members.find(({ id }) => id === 'node3'), address: '127.0.0.1:1' }
  await consensus.changeMembership([{ type: 'add', member }], { timeoutMs: 10_000 })
  await cluster.converged()
  await expect.poll(address, SOON).toBe(node(2).raftAddress)
})

test('a copy that replaces a stopped member stops, because it lacks acknowledged entries', async () => {
  const { cluster, start } = await copied()
  await cluster.kill(2)
  await expect(start('copy').then(({ stopped }) => stopped)).rejects.toMatchObject({
    code: 'RAFT_LOG_DAMAGED',
    message: expect.stringContaining('as after a disk loss'),
  })
  // Only that leader knew what the member had acknowledged.
  await cluster.kill(0)
  await cluster.kill(1)
  await expect(start('copy')).rejects.toMatchObject({
    code: 'JOIN_DUPLICATE',
    message: expect.stringMatching(/its log ends at .* as after a disk loss .* raft\/rejected-copy$/),
  })
})

test('the old directory of a moved member, once rejected, cannot elect a leader that lacks a write', async () => {
  const { cluster, node, start, address, directory } = await copied()
  const { raftAddress } = node(2)
  await cluster.stop(2)
  await cp(join(directory, 'node3'), join(directory, 'moved'), { recursive: true })
  const moved = await start('moved')
  await expect.poll(address, SOON).toBe(moved.raftAddress)
  const movedAddress = moved.raftAddress
  const startOld = () => start('node3', { raftAddress })
  await expect(startOld().then(({ stopped }) => stopped)).rejects.toThrow(
    'Do not use this data directory again',
  )

  // Only node1 and the moved node store this write. Then both fail, and node2 looks for a vote.
  await cluster.stop(1)
  await vi.waitFor(() => node(0).storage.put(Buffer.from('on two nodes'), Buffer.of(1)))
  await moved.kill()
  await cluster.kill(0)
  await cluster.restart(1)
  await expect(startOld()).rejects.toMatchObject({ code: 'JOIN_DUPLICATE' })

  // The member itself is not marked.
  await start('moved', { raftAddress: movedAddress })
  await vi.waitFor(async () => expect(await node(1).storage.get(Buffer.from('on two nodes'))).toBeDefined())
})

test('a member can move, and a copy that returns at its old address stops', SLOW, async () => {
  const { cluster, node, start, address } = await copied()
  const { raftAddress } = node(2)
  await cluster.stop(2)
  const moved = await start('node3')
  await expect.poll(address, SOON).toBe(moved.raftAddress)
  await expect(start('copy', { raftAddress }).then(({ stopped }) => stopped)).rejects.toMatchObject({
    code: 'JOIN_DUPLICATE',
  })
  expect(await address()).toBe(moved.raftAddress)
  await moved.storage.put(Buffer.from('later'), Buffer.of(1))
  for (const [from, to] of [
    [moved, node(0)],
    [node(0), moved],
  ]) {
    await using subscription = await to.pubsub.subscribe('news')
    await from.pubsub.publish('news', Buffer.from('still linked'))
    for await (const { type } of subscription) if (type === 'message') break
  }
})
