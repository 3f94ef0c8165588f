/** Nodes that leave their cluster when they stop, and members that are gone for good. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { createNode, type DebrosNode, MemoryDataDir } from '../../src/index.ts'
import type { NodeInit } from '../../src/node/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'

const TIMEOUT_MS = 120_000
const WAIT = { timeout: 60_000 }
const clusterSecret = 'the secret of the clusters of this test'

async function places(count: number, rest: Partial<NodeInit>): Promise<NodeInit[]> {
  const addresses = (await freePorts(count)).map((port) => `127.0.0.1:${port}`)
  return addresses.map((raftAddress, i) => ({
    ...{ dataDir: new MemoryDataDir(), nodeId: `n${i + 1}`, raftAddress, clusterSecret, joinIntervalMs: 50 },
    ...(i > 0 && { joinAddresses: addresses.slice(0, 1) }),
    ...rest,
  }))
}

async function start(init: NodeInit): Promise<DebrosNode> {
  const node = await createNode(init)
  onTestFinished(() => node.stop())
  await expect.poll(() => node.cluster.ready, WAIT).toBe(true)
  return node
}

async function startAll(inits: readonly NodeInit[]): Promise<DebrosNode[]> {
  const nodes: DebrosNode[] = []
  for (const init of inits) nodes.push(await start(init))
  const members = nodes.map(({ id }) => id)
  for (const node of nodes) await expect.poll(() => votersAt(node), WAIT).toEqual(members)
  return nodes
}

async function votersAt(node: DebrosNode): Promise<string[]> {
  const { members } = await node.cluster.status()
  return members.filter(({ voter }) => voter).map(({ id }) => id)
}

// Row 80 of the checklist.
test.each([
  ['leader', 0],
  ['follower', 1],
])(
  'leaving - the %s of two nodes leaves a working cluster of one, and comes back',
  {
    timeout: TIMEOUT_MS,
  },
  async (_, leaving) => {
    const inits = await places(2, { removeOnShutdown: true })
    const nodes = await startAll(inits)
    const [gone, stays] = [nodes[leaving], nodes[1 - leaving]] as [DebrosNode, DebrosNode]
    expect(nodes[0]?.cluster.leader()?.id).toBe('n1')
    await stays.database.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (1)'])
    await gone.stop()

    expect(await votersAt(stays)).toEqual([stays.id])
    const { results } = await stays.database.execute(['INSERT INTO t VALUES (2)'])
    expect(results[0]).toMatchObject({ kind: 'write', rowsAffected: 1 })
    const back = await start({ ...(inits[leaving] as NodeInit), joinAddresses: [stays.raftAddress] })
    await expect.poll(() => votersAt(stays), WAIT).toEqual(['n1', 'n2'])
    const read = await back.database.query(['SELECT v FROM t'], { level: 'linearizable' })
    expect(read.results[0]).toMatchObject({ values: [[1], [2]] })
  },
)

test('stopping - a leader hands over while it still answers', { timeout: TIMEOUT_MS }, async () => {
  const [first, ...others] = await places(3, {})
  let leaderAtEnd: string | undefined
  const server = {
    start: async (): Promise<void> => {},
    url: undefined,
    stop: async (): Promise<void> => {
      leaderAtEnd = await vi.waitUntil(() => nodes[0]?.cluster.leader()?.id, WAIT)
    },
  }
  const nodes = await startAll([{ ...(first as NodeInit), servers: [() => server] }, ...others])
  expect(nodes[0]?.cluster.leader()?.id).toBe('n1')
  await nodes[0]?.stop()
  expect(['n2', 'n3']).toContain(leaderAtEnd)
})

test('leaving - the last node, or one that cannot reach the other, stops as a member', {
  timeout: TIMEOUT_MS,
}, async () => {
  const inits = await places(2, { removeOnShutdown: true })
  const [first, second] = (await startAll(inits)) as [DebrosNode, DebrosNode]
  await second.kill()
  await first.stop()
  const again = await startAllAtOnce(inits)
  expect(await votersAt(again)).toEqual(['n1', 'n2'])
})

/** Neither node is ready before both are there. Returns the first. */
async function startAllAtOnce(inits: readonly NodeInit[]): Promise<DebrosNode> {
  const [first] = (await Promise.all(inits.map(start))) as [DebrosNode]
  return first
}

test('handing over - a leader configured not to do so is replaced by an election', {
  timeout: TIMEOUT_MS,
}, async () => {
  const inits = await places(3, { stepdownOnShutdown: false })
  const [first, second, third] = (await startAll(inits)) as [DebrosNode, DebrosNode, DebrosNode]
  const { term } = (await second.cluster.status()).raft
  await first.stop()
  const others = [second, third]
  const leads = async () =>
    (await Promise.all(others.map(({ cluster }) => cluster.status()))).map(({ raft }) => raft)
  await expect.poll(leads, WAIT).toContainEqual(expect.objectContaining({ state: 'Leader' }))
  expect((await second.cluster.status()).raft.term).toBeGreaterThan(term)
  expect(await votersAt(second)).toEqual(['n1', 'n2', 'n3'])
})

// Row 82 of the checklist.
test('reaping - a silent voter is removed; a silent read replica and a needed voter stay', {
  timeout: TIMEOUT_MS,
}, async () => {
  const inits = await places(4, { reapNodeTimeoutMs: 200 })
  const replica = inits.pop() as NodeInit
  const [first, second, third] = (await startAll(inits)) as [DebrosNode, DebrosNode, DebrosNode]
  const fourth = await start({ ...replica, voter: false })
  const members = async (node: DebrosNode) => (await node.cluster.status()).members.map(({ id }) => id)
  await expect.poll(() => members(first), WAIT).toEqual(['n1', 'n2', 'n3', 'n4'])
  await fourth.kill()
  await third.kill()
  await expect.poll(() => members(first), WAIT).toEqual(['n1', 'n2', 'n4'])
  // The removal is visible here before it is committed, and is counted then.
  await expect.poll(() => first.counters.get('store', 'nodes_reaped_ok'), WAIT).toBe(1)
  await second.kill()
  // Without a majority nobody leads, and nobody is removed.
  await expect.poll(() => first.cluster.leader(), WAIT).toBeUndefined()
  expect(await members(first)).toEqual(['n1', 'n2', 'n4'])
})

test('reaping - a silent read replica is removed after its own timeout', {
  timeout: TIMEOUT_MS,
}, async () => {
  const [voter, replica] = (await places(2, { reapReadOnlyNodeTimeoutMs: 200 })) as [NodeInit, NodeInit]
  const first = await start(voter)
  const second = await start({ ...replica, voter: false })
  const members = async () => (await first.cluster.status()).members.map(({ id }) => id)
  await expect.poll(members, WAIT).toEqual(['n1', 'n2'])
  await second.kill()
  await expect.poll(members, WAIT).toEqual(['n1'])
  // The replica rejoins in its old role.
  const again = await start({ ...replica, voter: false })
  await expect.poll(members, WAIT).toEqual(['n1', 'n2'])
  expect((await again.cluster.status()).raft.voter).toBe(false)
})
