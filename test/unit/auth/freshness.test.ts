/** Which credentials a node accepts while it is cut off from the leader. The clock is the test's. */
import { expect, test } from 'vitest'
import { LEADERLESS_MS } from '../../../src/auth/limits.ts'
import { nodeWithKey } from './node-with-key.ts'

const NEAR = '127.0.0.1'
const FAR = '192.0.2.7'

const LEADERLESS = {
  code: 'RAFT_NO_LEADER',
  retryable: true,
  message: expect.stringMatching(/use another node/),
}

test('vouching - without a leader for too long, keys are refused and what they began ends', async () => {
  const { identity, around, key, ends, follow } = await nodeWithKey()
  const principal = await identity.authenticate(key, FAR)
  follow(principal)
  around.pass(2 * LEADERLESS_MS)
  around.hasLeader = false
  around.pass(LEADERLESS_MS)
  expect(await identity.authenticate(key, FAR)).toEqual(principal)
  expect(ends).toEqual([])
  around.pass(1_000)
  expect(ends).toMatchObject([LEADERLESS])
  await expect(identity.authenticate(key, FAR)).rejects.toMatchObject(LEADERLESS)
  // A request that was admitted just before must not begin something that lasts.
  follow(principal)
  await expect.poll(() => ends).toMatchObject([LEADERLESS, LEADERLESS])
  around.hasLeader = true
  expect(await identity.authenticate(key, FAR)).toEqual(principal)
})

test('vouching - a node that has just started asks a leader first', async () => {
  const { identity, around, key } = await nodeWithKey()
  around.hasLeader = false
  await expect(identity.authenticate(key, FAR)).rejects.toMatchObject(LEADERLESS)
  around.hasLeader = true
  expect(await identity.authenticate(key, FAR)).toMatchObject({ kind: 'key' })
})

test('vouching - a node that has lost the lead counts from then on', async () => {
  const { identity, around, key, ends, follow } = await nodeWithKey()
  follow(await identity.authenticate(key, FAR))
  around.pass(3 * LEADERLESS_MS)
  around.hasLeader = false
  around.heardMs = 5_000 // from the leader before it
  around.pass(LEADERLESS_MS)
  expect(ends).toEqual([])
  around.pass(1_000)
  expect(ends).toMatchObject([LEADERLESS])
})

test('vouching - a node that was paused for too long asks a leader first, even if it believes that it leads', async () => {
  const { identity, around, key, ends, follow } = await nodeWithKey()
  follow(await identity.authenticate(key, FAR))
  around.pause(2 * LEADERLESS_MS)
  around.hasLeader = false
  await expect(identity.authenticate(key, FAR)).rejects.toMatchObject(LEADERLESS)
  around.hasLeader = true
  around.pass(1_000)
  expect(ends).toMatchObject([LEADERLESS])
})

test('vouching - the time counts from the question, because the answer may be older than it arrives', async () => {
  const { identity, around, key, ends, follow } = await nodeWithKey()
  around.answerMs = 2_000
  follow(await identity.authenticate(key, FAR))
  around.hasLeader = false
  around.pass(LEADERLESS_MS - 2_000)
  expect(ends).toEqual([])
  around.pass(1_000)
  expect(ends).toMatchObject([LEADERLESS])
})

test('vouching - users and local programs need no leader', async () => {
  const { identity, around, ends, follow } = await nodeWithKey()
  around.hasLeader = false
  around.pass(2 * LEADERLESS_MS)
  const bob = await identity.authenticate({ kind: 'user', username: 'bob', password: 'secret' }, NEAR)
  follow(bob)
  around.pass(2 * LEADERLESS_MS)
  expect(identity.decide(bob, 'read', { kind: 'database', namespace: 'shop' })).toEqual({ allowed: true })
  expect(ends).toEqual([])
})
