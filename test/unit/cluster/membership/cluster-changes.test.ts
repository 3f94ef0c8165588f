import { expect, test } from 'vitest'
import { ALLOW_ALL } from '../../../../src/api/access/users.ts'
import { DebrosError, NEWEST_LEVEL, silentLogger } from '../../../../src/base/index.ts'
import {
  ClusterChanges,
  type ClusterChangesComponents,
} from '../../../../src/cluster/membership/cluster-changes.ts'
import { NodeInfo } from '../../../../src/wire/index.ts'

/** Three voters as seen by their leader `n1`. `n3` does not take part in Raft, but may answer calls. */
function leader(reachable: readonly string[], { isConfirmed = true } = {}) {
  const ids = ['n1', 'n2', 'n3']
  const removed: string[] = []
  const components = {
    consensus: {
      isLeader: true,
      config: { voters: ids, members: ids.map((id) => ({ id })) },
      hears: (id: string) => id !== 'n3',
      readIndex: async () => {
        if (isConfirmed) return 1
        throw new DebrosError('RAFT_NO_LEADER', 'no majority answers', { retryable: true })
      },
      changeMembership: async ([{ id }]: readonly [{ id: string }]) => removed.push(id),
    },
    rpc: {
      handle: () => {},
      call: async ({ id }: { readonly id: string }) => {
        if (reachable.includes(id)) return new Uint8Array()
        throw new DebrosError('PEER_UNREACHABLE', `${id} does not answer`, { retryable: true })
      },
    },
    ...{ authorizer: ALLOW_ALL, logger: silentLogger },
    // Other members are not used when the leader itself removes a node.
  } as unknown as ClusterChangesComponents
  const changes = new ClusterChanges(components, { selfId: 'n1', servedBy: () => 'n1' })
  return { changes, removed, ...components }
}

test('reaping - only a node that does not answer is removed', async () => {
  const gone = leader(['n1', 'n2'])
  expect(await gone.changes.removeSilent('n3', { timeoutMs: 1_000 })).toBe(true)
  expect(gone.removed).toEqual(['n3'])
  const there = leader(['n1', 'n2', 'n3'])
  await expect(there.changes.removeSilent('n3', { timeoutMs: 1_000 })).rejects.toMatchObject({
    code: 'RAFT_CONFIG_REJECTED',
    retryable: true,
  })
  expect(there.removed).toEqual([])
})

test('reaping - not a node that rejoins while its old address is asked', async () => {
  const reachable = ['n1', 'n2']
  const { changes, removed, consensus, rpc } = leader(reachable)
  const { call } = rpc
  rpc.call = (member) =>
    call(member).finally(() => {
      if (member.id !== 'n3' || reachable.includes('n3')) return
      reachable.push('n3')
      consensus.config = { ...consensus.config }
    })
  await expect(changes.removeSilent('n3', { timeoutMs: 1_000 })).rejects.toThrow('responds to requests')
  expect(removed).toEqual([])
})

test('reaping - not by a leader without the confirmation of a majority of all nodes', async () => {
  const deposed = leader(['n1', 'n2'], { isConfirmed: false })
  await expect(deposed.changes.removeSilent('n3', { timeoutMs: 1_000 })).rejects.toMatchObject({
    code: 'RAFT_NO_LEADER',
  })
  expect(deposed.removed).toEqual([])
})

test('reaping - not if no majority of answering nodes would be left', async () => {
  // The leader has heard from n2 recently, but n2 no longer answers.
  const alone = leader(['n1'])
  await expect(alone.changes.removeSilent('n3', { timeoutMs: 1_000 })).rejects.toMatchObject({
    code: 'RAFT_CONFIG_REJECTED',
    message: expect.stringContaining('no majority would be left'),
  })
  expect(alone.removed).toEqual([])
})

test('finalize - fails if the leader runs an older version, which would report success', async () => {
  const called: string[] = []
  const call = async (_, method: string) => {
    called.push(method)
    return NodeInfo.encode({ featureLevel: NEWEST_LEVEL - 1 })
  }
  const components = {
    router: { route: ({ remote }, limits) => remote({ id: 'old' }, limits) },
    rpc: { handle: () => {}, call },
    featureLevel: { inForce: NEWEST_LEVEL - 1 },
    consensus: { readIndex: async () => 1 },
  } as unknown as ClusterChangesComponents
  const changes = new ClusterChanges(components, { selfId: 'new', servedBy: () => 'new' })
  await expect(changes.finalize({})).rejects.toMatchObject({ code: 'CLUSTER_VERSION_MIXED' })
  expect(called).toEqual(['cluster/info'])
})
