import { expect, test } from 'vitest'
import { createAuthorizer } from '../../../../src/api/access/users.ts'
import { Counters, silentLogger } from '../../../../src/base/index.ts'
import {
  JoinResponder,
  type JoinResponderComponents,
} from '../../../../src/cluster/membership/join-responder.ts'
import type { ConfigChange } from '../../../../src/raft/index.ts'

const authorizer = createAuthorizer(
  JSON.stringify([
    { username: 'voter', password: 'right', perms: ['join'] },
    { username: 'reader', password: 'right', perms: ['join-read-only'] },
  ]),
)

const REPLICA = { id: 'r', peerId: 'key of r', address: 'r:1', voter: false }

/** A leader whose read replica `r` sends another request, with the changes in `as`. */
function leader(checkLeaving = async () => {}) {
  const changes: ConfigChange[] = []
  const config = {
    members: [{ id: 'n', peerId: 'key of n', address: 'n:1', voter: true }, REPLICA],
    ...{ voters: ['n'], learners: ['r'] },
  }
  const consensus = {
    ...{ isLeader: true, config, status: { config, progress: new Map() }, hears: () => false },
    changeMembership: async (wanted: readonly ConfigChange[]) => changes.push(...wanted),
  }
  const components = {
    ...{ consensus, authorizer, counters: new Counters(), logger: silentLogger },
    checkLeaving,
    duplicates: { check: async () => {} },
    replacedKeys: { has: async () => false, add: async () => {} },
    reach: { check: async () => {} },
    featureLevel: { inForce: 0 },
    // Other members are not used by a leader.
  } as unknown as JoinResponderComponents
  const joinResponder = new JoinResponder(components, { clusterId: 'c', ancestors: [] })
  const { id: nodeId, peerId, address, voter } = REPLICA
  return {
    ask: (as) =>
      joinResponder.respond(
        { nodeId, peerId, address, voter, clusterId: 'c', ...as },
        { remoteHost: '127.0.0.1' },
      ),
    changes,
    consensus,
  }
}

test('join responder - a read replica becomes a voter only with the right to join as one', async () => {
  const { ask, changes } = leader()
  const as = (username: string) => ({ voter: true, credentials: { username, password: 'right' } })
  for (const asked of [{ voter: true }, as('reader')]) {
    await expect(ask(asked)).rejects.toMatchObject({ code: 'JOIN_NOT_AUTHORIZED' })
  }
  expect(changes).toEqual([])
  await ask(as('voter'))
  expect(changes).toEqual([{ type: 'add', member: { ...REPLICA, voter: true } }])
})

test('join responder - a member reports its own address, and needs no permission for it', async () => {
  const { ask, changes } = leader()
  await ask({ address: 'r:2' })
  expect(changes).toEqual([{ type: 'add', member: { ...REPLICA, address: 'r:2' } }])
})

const configOf = (...voters: string[]) => ({
  members: voters.map((id) => ({ id, peerId: `key of ${id}`, address: `${id}:1`, voter: true })),
  ...{ voters, learners: [] },
})

test.for([
  ['the quorum is checked again', configOf('n', 'r', 'down'), 'no majority'],
  ['a removed node is not added', configOf('n', 'x', 'down'), 'changed node r meanwhile'],
])('join responder - if the membership changes as a voter gives up its vote, %s', async ([, next, error]) => {
  const { ask, changes, consensus } = leader(async () => {
    if (consensus.config === next) throw new Error('no majority')
    consensus.config = next
  })
  consensus.config = configOf('n', 'r', 'x', 'down')
  await expect(ask({ credentials: { username: 'reader', password: 'right' } })).rejects.toThrow(error)
  expect(changes).toEqual([])
})
