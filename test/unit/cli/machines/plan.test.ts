import fc from 'fast-check'
import { expect, test } from 'vitest'
import { RESTORE_STAGES } from '../../../../src/cli/machines/layout.ts'
import { plan } from '../../../../src/cli/machines/plan.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e']
/** "child" and "sibling" were both recovered from "first". */
const ANCESTORS = { first: [], child: ['first'], sibling: ['first'], other: [] }
const hostOf = (name) => ({ name, ssh: `root@${name}`, address: name })

function member(name, options = {}) {
  const { cluster = 'first', state = 'follower', voters = ['a', 'b', 'c'], index = 1, stage } = options
  const running = { isCaughtUp: state !== 'leaderless', isLeader: state === 'leader' }
  return {
    host: hostOf(name),
    kind: 'member',
    facts: { record: { name, restore: stage && { stage } }, isEnabled: true, isUnsettled: false },
    node: {
      clusterId: cluster,
      ancestors: ANCESTORS[cluster],
      members: voters.map((id) => ({ id, votes: true })),
      position: [1, index],
      running: state === 'stopped' ? undefined : running,
    },
  }
}

const other = (name, kind) => ({
  host: hostOf(name),
  kind,
  ...(kind.startsWith('un') && { why: 'no answer' }),
})
const often = (usual, ...rare) =>
  fc.oneof({ weight: 3, arbitrary: fc.constant(usual) }, { weight: 1, arbitrary: fc.constantFrom(...rare) })

const machine = (name) =>
  fc.oneof(
    {
      weight: 2,
      arbitrary: often('empty', 'unreachable', 'unreadable', 'foreign').map((kind) => other(name, kind)),
    },
    {
      weight: 3,
      arbitrary: fc
        .record({
          cluster: often('first', 'child', 'child', 'sibling', 'other'),
          state: fc.constantFrom('leader', 'follower', 'leaderless', 'stopped'),
          voters: fc.subarray(NAMES, { minLength: 1 }),
          index: fc.nat(3),
          stage: often(undefined, ...RESTORE_STAGES),
        })
        .map((options) => member(name, options)),
    },
  )

const SITUATION = fc.record({
  found: fc.integer({ min: 1, max: 5 }).chain((count) => fc.tuple(...NAMES.slice(0, count).map(machine))),
  intent: fc.constantFrom('match', 'new', 'restore'),
  recordedId: often(undefined, 'first', 'child', 'other'),
  remove: often([], ['gone']),
  isOutdated: fc.boolean(),
})

function stepsOf({ found, intent = 'match', recordedId, remove = [], isOutdated = false }) {
  const difference = { restart: isOutdated ? ['node.yaml'] : [], files: isOutdated }
  try {
    return plan(found, { intent, recordedId, remove }, () => difference).steps
  } catch (error) {
    if (error.code !== 'CLUSTER_UP_REFUSED') throw error
    return error.message
  }
}

test('plan - never starts a second cluster, and never gives up data', () => {
  const seen = new Set()
  const check = (situation) => {
    const { found, intent, recordedId } = situation
    const steps = stepsOf(situation)
    if (typeof steps === 'string') return
    const members = found.filter(({ kind }) => kind === 'member')
    const at = (host) => found.find((one) => one.host === host)
    const asides = steps.filter((step) => step.do === 'set aside').map(({ host }) => at(host))
    const kept = members.filter((one) => !asides.includes(one))
    expect(found.map(({ kind }) => kind)).not.toContain('foreign')
    expect(new Set(kept.map(({ node }) => node.clusterId)).size).toBe(Math.min(1, members.length))
    if (recordedId && kept.length > 0)
      expect([kept[0].node.clusterId, ...kept[0].node.ancestors]).toContain(recordedId)
    for (const [i, step] of steps.entries()) {
      seen.add(step.do)
      if (step.do === 'bootstrap') {
        expect([i, intent === 'match']).toEqual([0, false])
        expect(found.filter(({ kind }) => kind !== 'empty')).toEqual([])
      }
      if (step.do === 'join' && at(step.host).kind !== 'empty')
        expect(steps[i - 1]).toEqual({ do: 'set aside', host: step.host })
      if (step.do === 'set aside') {
        expect(kept[0].node.ancestors).toContain(at(step.host).node.clusterId)
        expect(at(step.host).node.running?.isCaughtUp).not.toBe(true)
      }
      if (step.do === 'restore') {
        const stages = kept.flatMap(({ facts }) => facts.record.restore?.stage ?? [])
        expect([intent, found.some((one) => one.why)]).toEqual(['restore', false])
        expect(stages.length > 0).toBe(kept.length > 0)
        expect(stages.filter((stage) => ['finished', 'taken over'].includes(stage))).toEqual([])
      }
      for (const host of step.hosts ?? []) expect(kept).toContain(at(host))
    }
  }
  fc.assert(fc.property(SITUATION, check), { numRuns: 10_000 })
  expect([...seen].sort()).toEqual([
    'bootstrap',
    'join',
    'remove',
    'restart',
    'restore',
    'set aside',
    'start',
  ])
})

test('plan - repairs before it restarts, and restarts the leader last', () => {
  const found = [member('a', { state: 'leader' }), member('b'), other('c', 'empty')]
  expect(stepsOf({ found, isOutdated: true })).toMatchObject([
    { do: 'join', host: { name: 'c' } },
    { do: 'restart', hosts: [{ name: 'b' }, { name: 'a' }], hasDowntime: false },
  ])
})

test('plan - restarts nothing while a voter is missing', () => {
  const found = [member('a', { state: 'leader' }), member('b'), other('c', 'unreachable')]
  expect(stepsOf({ found, isOutdated: true })).toEqual([])
})

test('plan - without a majority, names the newest log', () => {
  const voters = NAMES
  const found = [1, 2].map((index) => member(NAMES[index], { state: 'leaderless', voters, index }))
  expect(stepsOf({ found })).toMatch(/no majority.*recover the cluster from c,/s)
})

test('plan - does not restart a lagging voter that the majority needs', () => {
  const found = [
    member('a', { state: 'leader' }),
    member('b', { state: 'leaderless' }),
    other('c', 'unreachable'),
  ]
  expect(stepsOf({ found, isOutdated: true })).toMatchObject([{ do: 'start', changed: [] }])
})
