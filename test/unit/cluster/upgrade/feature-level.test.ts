import { expect, onTestFinished, test, vi } from 'vitest'
import {
  NEWEST_LEVEL,
  REVISION,
  revised,
  SERVED_LEVEL_MIN,
  silentLogger,
} from '../../../../src/base/index.ts'
import { decodeCommand } from '../../../../src/cluster/codec/command-codec.ts'
import { FeatureLevel, type FeatureLevelComponents } from '../../../../src/cluster/upgrade/feature-level.ts'
import { Command, NodeInfo } from '../../../../src/wire/index.ts'

const LIMITS = { timeoutMs: 300 }
const PATIENT = { timeoutMs: 60_000 }
const LATER = NEWEST_LEVEL + 1
const CURRENT = { version: 'new', featureLevel: NEWEST_LEVEL, revision: REVISION, lacksSecret: false }
const PREVIOUS = { version: '0.5.0', featureLevel: 8, revision: 23 }
const OLD = { version: '0.3.0', featureLevel: 6, revision: 8 }

/** A node beside members that respond with this information, or not at all. `done` lists what it has done. */
function node(
  others,
  { level = 6, last = 9, newest = NEWEST_LEVEL, leaderId = 'self', isMissing = false } = {},
) {
  const applied = { featureLevel: level, foreignKeys: false, requests: { last } }
  const done: unknown[] = []
  const ids = ['self', ...Object.keys(others)]
  const consensus = {
    ...{ leaderId, isLeader: leaderId === 'self', readable: true },
    config: { voters: ids.filter((id) => id !== 'learner'), members: ids.map((id) => ({ id, peerId: id })) },
    readIndex: async () => 9,
    holdFor: async () => {},
    propose: async (data: Uint8Array) => {
      // Not decoded further, because it may name an unknown later level.
      applied.featureLevel = Command.decode(data).levelRaised.version
      done.push(applied.featureLevel)
      featureLevel.applied()
    },
    transferLeadership: async (to) => {
      done.push(`to ${[...to.keys()]}`)
      consensus.isLeader = false
    },
  }
  const components = {
    ...{ applied, consensus, logger: silentLogger, secret: { isMissing } },
    router: { attempt: (run, limits) => run(limits) },
    exemptExisting: async () => void done.push('exempt'),
    rpc: { call: async ({ peerId }) => NodeInfo.encode(others[peerId] ?? expect.unreachable()) },
  }
  const featureLevel = new FeatureLevel(components, { selfId: 'self', foreignKeys: false, newest })
  onTestFinished(() => featureLevel.stop())
  featureLevel.roleChanged()
  return { featureLevel, done }
}

test.each([
  [0, [2, 'exempt', SERVED_LEVEL_MIN]],
  [4, ['exempt', SERVED_LEVEL_MIN]],
  [5, [SERVED_LEVEL_MIN]],
  [7, [SERVED_LEVEL_MIN]],
])('data of level %i - is raised to the served level, and no further', async (level, steps) => {
  const later = { ...CURRENT, featureLevel: LATER }
  const { featureLevel, done } = node({ a: later }, { level, newest: LATER })
  await featureLevel.untilServed(PATIENT)
  expect(done).toEqual(steps)
})

test('a cluster without data - gets the newest level at once', async () => {
  const { featureLevel, done } = node({}, { level: 0, last: 0, newest: LATER })
  await featureLevel.require(LATER, PATIENT, 'this')
  expect(done).toEqual([LATER])
})

test.each([
  ['is down', { a: undefined }, [], 'a does not respond: start it, or run "debros cluster remove a"'],
  ['lacks the secret', { a: { ...CURRENT, lacksSecret: true } }, [], 'a lacks the cluster secret'],
  ['is old, and takes over', { a: OLD, b: CURRENT }, ['to a'], 'a runs 0.3.0: upgrade or remove it'],
  ['is down, so 0.5.0 takes over', { a: undefined, b: PREVIOUS }, ['to b'], 'a does not respond'],
  ['is an old read replica', { learner: OLD }, [], 'learner runs 0.3.0'],
  [
    'has another revision',
    { a: { ...CURRENT, featureLevel: SERVED_LEVEL_MIN, revision: 1 } },
    [],
    'a runs new with revision 1',
  ],
])('no caller is served while a member %s', async (_, others, steps, problem) => {
  const { featureLevel, done } = node(others)
  await expect.poll(() => featureLevel.problem).toContain(problem)
  const mixed = {
    code: 'CLUSTER_VERSION_MIXED',
    outcome: 'not-applied',
    message: expect.stringContaining(problem),
  }
  await expect(featureLevel.untilServed(LIMITS)).rejects.toMatchObject(mixed)
  await expect(featureLevel.finalize(LIMITS)).rejects.toMatchObject(mixed)
  expect(done).toEqual(steps)
})

test('the level rises once the last member is there, and waiting calls go on in their order', async () => {
  const others = { a: undefined }
  const { featureLevel } = node(others)
  const order = []
  const calls = [1, 2, 3].map((call) =>
    featureLevel.reached(new AbortController().signal).then(() => order.push(call)),
  )
  await expect.poll(() => featureLevel.problem).toBeDefined()
  others.a = PREVIOUS
  await Promise.all(calls)
  expect([order, featureLevel.problem, featureLevel.untilServed(LIMITS)]).toEqual([
    [1, 2, 3],
    undefined,
    undefined,
  ])
})

test('if no member has the secret, the level does not wait for it', async () => {
  const { featureLevel, done } = node({ a: { ...CURRENT, lacksSecret: true } }, { isMissing: true })
  await featureLevel.untilServed(PATIENT)
  expect(done).toEqual([SERVED_LEVEL_MIN])
})

test('a follower of 0.5.0, which never raises the level by itself, names the command', async () => {
  const { featureLevel, done } = node({ a: PREVIOUS }, { leaderId: 'a' })
  await expect.poll(() => featureLevel.problem).toContain('debros cluster finalize')
  expect(done).toEqual([])
})

test('later levels - wait for an operator, and for every member', async () => {
  const others = { a: CURRENT }
  const { featureLevel, done } = node(others, { level: NEWEST_LEVEL, newest: LATER })
  await expect(featureLevel.require(LATER, PATIENT, 'this')).rejects.toMatchObject({
    ...{ code: 'CLUSTER_VERSION_MIXED', outcome: 'not-applied' },
    message: expect.stringMatching(/^this can be used once .*debros cluster finalize/),
  })
  await expect(featureLevel.finalize(PATIENT)).rejects.toThrow('a runs new')
  others.a = { ...CURRENT, featureLevel: LATER }
  await featureLevel.finalize(PATIENT)
  await featureLevel.finalize(PATIENT)
  await featureLevel.require(LATER, LIMITS, 'this')
  expect(done).toEqual([LATER])
})

test('rules - an entry of later rules names the version that is needed', () => {
  expect(() => decodeCommand(Uint8Array.of(0x7a, 2, 0x08, NEWEST_LEVEL + 1))).toThrow(/later version/)
})

test.for([
  { settingsApplied: true, foreignKeys: false, reads: 0 },
  { settingsApplied: false, foreignKeys: false, reads: 1 },
  { settingsApplied: true, foreignKeys: true, reads: 1 },
])('a new leader - holds writes only if the foreign key setting may differ: %o', async (known) => {
  const { settingsApplied, foreignKeys, reads } = known
  const readIndex = vi.fn(() => new Promise(() => {}))
  const consensus = { isLeader: true, settingsApplied, readIndex, holdFor: (first) => first(consensus) }
  const applied = { featureLevel: NEWEST_LEVEL, foreignKeys: false }
  const components = { consensus, applied } as unknown as FeatureLevelComponents
  new FeatureLevel(components, { selfId: 'self', foreignKeys }).roleChanged()
  expect(readIndex).toHaveBeenCalledTimes(reads)
})

test('released levels keep the revisions that their releases expect', () => {
  const released = [5, 6, 7, 8].map((level) => revised(level).revision)
  expect(released).toEqual([5, 8, 21, 23])
  expect(released).toHaveLength(NEWEST_LEVEL - 5)
})
