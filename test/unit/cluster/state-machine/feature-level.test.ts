import { expect, test, vi } from 'vitest'
import {
  AUTO_UPGRADE_LEVEL_MAX,
  FIRST_LEVEL,
  NEWEST_LEVEL,
  REVISION,
  revised,
  silentLogger,
} from '../../../../src/base/index.ts'
import { decodeCommand } from '../../../../src/cluster/codec/command-codec.ts'
import {
  FeatureLevel,
  type FeatureLevelComponents,
} from '../../../../src/cluster/state-machine/feature-level.ts'
import { Command, NodeInfo } from '../../../../src/wire/index.ts'

interface State {
  readonly bootstraps?: boolean
  readonly newest?: number
  /** The rules in force. */
  readonly before?: number
  /** The log index of the last write. */
  readonly last?: number
  /** That of the other members. */
  readonly revision?: number
}

/** A leader with members that know these rules, or do not answer. */
function leader(
  known: Record<string, number | undefined>,
  {
    bootstraps = false,
    newest = NEWEST_LEVEL,
    before = FIRST_LEVEL,
    last = 9,
    revision = REVISION,
  }: State = {},
): { featureLevel: FeatureLevel; proposed: number[] } {
  const applied = { featureLevel: before, foreignKeys: false, requests: { last } }
  const proposed: number[] = []
  const members = ['self', ...Object.keys(known)].map((id) => ({ id, peerId: id, address: `${id}:1` }))
  const components = {
    applied,
    logger: silentLogger,
    consensus: {
      ...{ isLeader: true, config: { members } },
      readIndex: async () => 9,
      holdFor: async () => {},
      propose: async (data: Uint8Array) => {
        // Not decoded further, because it may name unknown later rules.
        const { version } = Command.decode(data).levelRaised!
        proposed.push(version)
        applied.featureLevel = version
      },
    },
    rpc: {
      call: async ({ peerId }: { peerId: string }) => {
        const featureLevel = known[peerId]
        if (featureLevel === undefined) throw new Error('unreachable')
        return NodeInfo.encode({
          id: peerId,
          apiAddress: '',
          version: '0.1',
          commitIndex: 1,
          featureLevel,
          revision,
        })
      },
    },
  } as unknown as FeatureLevelComponents
  return {
    featureLevel: new FeatureLevel(components, { selfId: 'self', bootstraps, foreignKeys: false, newest }),
    proposed,
  }
}

const LIMITS = { timeoutMs: 400 }

const LATER = AUTO_UPGRADE_LEVEL_MAX + 1

test('rules - those that need no operator are raised once every member knows them', async () => {
  const { featureLevel, proposed } = leader({ a: LATER, b: LATER }, { newest: LATER })
  featureLevel.roleChanged()
  await featureLevel.require(AUTO_UPGRADE_LEVEL_MAX, LIMITS)
  expect(proposed).toEqual([AUTO_UPGRADE_LEVEL_MAX])
  await featureLevel.stop()
})

test.each([
  ['has just been founded', { bootstraps: true }],
  ['holds nothing yet', { last: 0 }],
])('rules - later ones are raised at once in a cluster that %s', async (_, state) => {
  const { featureLevel, proposed } = leader({ a: LATER }, { newest: LATER, ...state })
  featureLevel.roleChanged()
  await featureLevel.require(LATER, LIMITS)
  expect(proposed).toEqual([LATER])
  await featureLevel.stop()
})

test('rules - later ones wait for an operator, which is logged at once, and for every member', async () => {
  const known: Record<string, number | undefined> = { a: LATER, b: AUTO_UPGRADE_LEVEL_MAX }
  const { featureLevel, proposed } = leader(known, { newest: LATER, before: AUTO_UPGRADE_LEVEL_MAX })
  featureLevel.roleChanged()
  await expect(featureLevel.require(LATER, { timeoutMs: 60_000 }, 'this')).rejects.toMatchObject({
    ...{ code: 'CLUSTER_VERSION_MIXED', outcome: 'not-applied' },
    message: expect.stringMatching(/^this can be used once .*debros cluster finalize/),
  })
  await expect(featureLevel.finalize(LIMITS)).rejects.toMatchObject({
    ...{
      code: 'CLUSTER_VERSION_MIXED',
      outcome: 'not-applied',
      message: expect.stringContaining('b runs 0.1'),
    },
  })
  known.b = LATER
  expect(proposed).toEqual([])
  await featureLevel.finalize(LIMITS)
  await featureLevel.finalize(LIMITS)
  await featureLevel.require(LATER, LIMITS)
  expect(proposed).toEqual([LATER])
  await featureLevel.stop()
})

test('rules - stay while a member has an older version or does not answer, which is logged', async () => {
  const known: Record<string, number | undefined> = { a: FIRST_LEVEL, b: undefined }
  const { featureLevel, proposed } = leader(known, { newest: AUTO_UPGRADE_LEVEL_MAX })
  featureLevel.roleChanged()
  await expect(featureLevel.require(AUTO_UPGRADE_LEVEL_MAX, LIMITS)).rejects.toMatchObject({
    ...{ code: 'CLUSTER_VERSION_MIXED', outcome: 'not-applied', retryable: true },
    message: expect.stringMatching(/a runs 0\.1.*b does not respond/),
  })
  expect(proposed).toEqual([])
  known.a = known.b = AUTO_UPGRADE_LEVEL_MAX
  await featureLevel.require(AUTO_UPGRADE_LEVEL_MAX, { timeoutMs: 10_000 })
  expect(proposed).toEqual([AUTO_UPGRADE_LEVEL_MAX])
  await featureLevel.stop()
})

test('rules - a member of another revision prevents finalizing', async () => {
  const { featureLevel, proposed } = leader(
    { a: NEWEST_LEVEL },
    { before: NEWEST_LEVEL - 1, revision: REVISION + 1 },
  )
  await expect(featureLevel.finalize(LIMITS)).rejects.toThrow(
    `a runs 0.1 with revision ${REVISION + 1} of feature level`,
  )
  expect(proposed).toEqual([])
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
  new FeatureLevel(components, { selfId: 'self', bootstraps: false, foreignKeys }).roleChanged()
  expect(readIndex).toHaveBeenCalledTimes(reads)
})

test('released levels keep the revisions that their releases expect', () => {
  const released = [5, 6, 7].map((level) => revised(level).revision)
  expect(released).toEqual([5, 8, 21])
  expect(released).toHaveLength(NEWEST_LEVEL - 5)
})
