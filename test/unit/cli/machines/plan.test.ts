import fc from 'fast-check'
import { expect, test } from 'vitest'
import { backupConfigOf } from '../../../../src/cli/machines/backup-url.ts'
import { RESTORE_STAGES } from '../../../../src/cli/machines/layout.ts'
import { plan } from '../../../../src/cli/machines/plan.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e']
/** "child" and "sibling" were both recovered from "first". */
const ANCESTORS = { first: [], child: ['first'], sibling: ['first'], other: [] }
const hostOf = (name) => ({ name, ssh: `root@${name}`, address: name })

function member(name, options = {}) {
  const { cluster = 'first', state = 'follower', voters = ['a', 'b', 'c'], index = 1, stage } = options
  const { apps = [], backup, keep } = options
  const files = {
    'node.yaml': JSON.stringify({
      'gateway.apps': apps,
      'database.archive_keep': keep,
      'database.auto_backup_file': backup && 'backup.json',
    }),
    'backup.json': backup ? JSON.stringify(backupConfigOf(backup)) : '',
  }
  const running = { isCaughtUp: state !== 'leaderless', isLeader: state === 'leader' }
  return {
    host: hostOf(name),
    kind: 'member',
    has: { apps, backup, keep },
    facts: {
      files,
      record: { name, restore: stage && { stage, from: 's3://b/one' } },
      isEnabled: true,
      isUnsettled: false,
    },
    node: {
      clusterId: cluster,
      ancestors: ANCESTORS[cluster],
      members: voters.map((id) => ({ id, votes: true })),
      featureLevel: 9,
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

const APPS = often(['shop=a.test'], [], ['shop=b.test'], ['blog=b.test'], ['shop=a.test', 'blog=b.test'])
const BACKUP = often('s3://b/one', undefined, 's3://b/two')
const KEEP = often(undefined, '24h', '2160h')
const hoursOf = (keep = '168h') => Number.parseInt(keep, 10)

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
          apps: APPS,
          backup: BACKUP,
          keep: KEEP,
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
  wanted: fc.record({
    apps: APPS,
    backup: BACKUP,
    settings: KEEP.map((archive_keep) => ({ database: { archive_keep } })),
  }),
  consent: fc.record({
    dropApp: fc.subarray(['shop', 'blog']),
    stopBackups: fc.boolean(),
    moveBackups: fc.boolean(),
    ignoreArchive: often(false, true),
    shortenRetention: often(true, false),
    lost: often(['root@old', 'child', ...NAMES], [], ['root@old'], NAMES),
  }),
  archive: fc.oneof(
    fc.constantFrom(undefined, { why: 'no answer' }),
    fc.record({ clusters: often(['first'], ['first', 'child'], ['other']), newestIndex: fc.nat(5) }),
  ),
  unlisted: often([], [other('old', 'unreachable')], [other('old', 'empty')], [member('old')]),
})

function stepsOf({ found, intent = 'match', recordedId, remove = [], isOutdated = false, ...more }) {
  const difference = { restart: isOutdated ? ['node.yaml'] : [], files: isOutdated }
  try {
    return plan(found, { intent, recordedId, remove, consent: {}, unlisted: [], ...more }, () => difference)
      .steps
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
    if (steps[0]?.do === 'abandon') return seen.add('abandon') && undefined // see the next test
    const kept = members.filter((one) => !asides.includes(one))
    expect(found.map(({ kind }) => kind)).not.toContain('foreign')
    expect(new Set(kept.map(({ node }) => node.clusterId)).size).toBe(Math.min(1, members.length))
    if (recordedId && kept.length > 0)
      expect([kept[0].node.clusterId, ...kept[0].node.ancestors]).toContain(recordedId)
    for (const [i, step] of steps.entries()) {
      seen.add(step.do)
      if (step.do === 'give up') expect(situation.consent.ignoreArchive).toBe(true)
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
  // Too rare to rely on chance.
  const reset = {
    found: ['a', 'b', 'c'].map((name) => member(name, { state: 'stopped' })),
    intent: 'match',
    consent: { ignoreArchive: true },
    archive: { clusters: ['first'], newestIndex: 5 },
  }
  fc.assert(fc.property(SITUATION, check), { numRuns: 10_000, examples: [[reset]] })
  expect([...seen].sort()).toEqual([
    'abandon',
    'bootstrap',
    'give up',
    'join',
    'remove',
    'restart',
    'restore',
    'set aside',
    'start',
  ])
})

test('plan - loses no write that a reachable copy has, and no app or backup, unless a flag asks for it', () => {
  const seen = new Set()
  const namespaces = (apps) => apps.map((app) => app.split('=')[0])
  const check = (situation) => {
    const { found, intent, wanted, consent, archive, unlisted } = situation
    const steps = stepsOf(situation)
    const members = found.filter(({ kind }) => kind === 'member')
    /** Whether the bucket has entries of this member's cluster that it lacks. */
    const lacks = ({ node }) =>
      archive?.clusters?.at(-1) === node.clusterId && archive.newestIndex > node.position[1]
    if (typeof steps === 'string') {
      const [, name, flags] = /--on (\w) -- recover (.*)/.exec(steps) ?? []
      if (name === undefined) return
      const survivor = members.find(({ host }) => host.name === name)
      const same = members.filter(({ node }) => node.clusterId === survivor.node.clusterId)
      expect(survivor.node.position[1]).toBe(Math.max(...same.map(({ node }) => node.position[1])))
      // A restored cluster may have no backups yet, and the bucket is then the old cluster's.
      const isRestored = same.some(({ facts }) => facts.record.restore)
      const hasMoved = !isRestored && wanted.backup && wanted.backup !== survivor.has.backup
      if (lacks(survivor) || archive?.why || hasMoved) expect(flags).toContain('--ignore-archive')
      if (lacks(survivor)) expect(steps).toMatch(/newer data.*up --restore\n.*give up/s)
      seen.add(lacks(survivor) ? 'both ways' : 'recover')
      return
    }
    if (steps.some((step) => step.do === 'bootstrap')) {
      expect(steps.filter((step) => step.do === 'abandon')).toHaveLength(members.length)
      expect(found.filter(({ why }) => why)).toEqual([])
      for (const one of members) {
        expect([intent, one.node.running?.isCaughtUp === true]).toEqual(['restore', false])
        if (archive.clusters.at(-1) === one.node.clusterId) expect(lacks(one)).toBe(true)
        else
          expect(
            archive.clusters.some((id) => [one.node.clusterId, ...one.node.ancestors].includes(id)),
          ).toBe(true)
        if (one.has.backup && members.length === 1) expect(wanted.backup).toBe(one.has.backup)
        if (archive.clusters.at(-1) !== one.node.clusterId && members.length === 1)
          expect(consent.lost).toContain(archive.clusters.at(-1))
        seen.add('abandon')
      }
      if (members.length === 1) {
        const [{ node, has }] = members
        expect([...found.map(({ host }) => host.name), ...consent.lost]).toEqual(
          expect.arrayContaining(node.members.map(({ id }) => id)),
        )
        expect([...namespaces(wanted.apps), ...consent.dropApp]).toEqual(
          expect.arrayContaining(namespaces(has.apps)),
        )
      }
      for (const { kind, host } of unlisted)
        if (kind === 'unreachable') expect(consent.lost).toContain(host.ssh)
      return
    }
    const kept = members.filter(
      (one) => !steps.some((step) => step.do === 'set aside' && step.host === one.host),
    )
    if (kept.every((one) => lacks(one) && !one.node.running)) expect(consent.ignoreArchive).toBe(true)
    for (const { has } of kept) {
      for (const app of namespaces(has.apps))
        expect([...namespaces(wanted.apps), ...consent.dropApp]).toContain(app)
      if (has.backup && has.backup !== wanted.backup) {
        expect([intent === 'new', wanted.backup ? consent.moveBackups : consent.stopBackups]).toEqual([
          false,
          true,
        ])
        seen.add(wanted.backup ? 'move' : 'stop')
      }
      if (hoursOf(wanted.settings.database.archive_keep) < hoursOf(has.keep)) {
        expect(consent.shortenRetention).toBe(true)
        seen.add('shorten')
      }
      if (intent === 'new') expect(wanted.apps).toEqual(expect.arrayContaining(has.apps))
    }
  }
  fc.assert(fc.property(SITUATION, check), { numRuns: 6_000, seed: 127 })
  expect([...seen].sort()).toEqual(['abandon', 'both ways', 'move', 'recover', 'shorten', 'stop'])
})

test('plan - a longer log of an older term lacks what the bucket has', () => {
  const found = [member('a', { state: 'stopped', index: 9 }), other('b', 'empty'), other('c', 'empty')]
  const archive = { clusters: ['first'], newestIndex: 7 }
  expect(stepsOf({ found, archive: { ...archive, newestTerm: 1 } })).toMatch(/ --archive \S+backup.json\n/)
  expect(stepsOf({ found, archive: { ...archive, newestTerm: 2 } })).toMatch(/newer data.*--restore/s)
})

test('plan - moves survivors aside only for their own bucket, and once the rest is known to be lost', () => {
  const found = [
    member('a', { state: 'stopped', backup: 's3://b/new', apps: ['shop=a.test'] }),
    other('b', 'empty'),
  ]
  const wanted = { apps: ['shop=a.test'], backup: 's3://b/new', settings: {} }
  const archive = { clusters: ['first'], newestIndex: 7 }
  const restore = (more) =>
    stepsOf({ found, intent: 'restore', wanted, archive, consent: { lost: ['c'] }, ...more })
  expect(restore({})[0]).toMatchObject({ do: 'abandon' })
  expect(restore({ consent: {} })).toMatch(/--lost 'c'\n/)
  expect(restore({ archive: { ...archive, clusters: ['first', 'later'] } })).toMatch(/--lost 'later'\n/)
  expect(restore({ wanted: { ...wanted, apps: [] } })).toMatch(/--drop-app shop\n/)
  const moved = { wanted: { ...wanted, backup: 's3://b/old' }, consent: { lost: ['c'], moveBackups: true } }
  expect(restore(moved)).toMatch(/newer data is at .*new/)
  const unreachable = [found[0], other('b', 'unreachable')]
  expect(restore({ intent: 'match', found: unreachable })).toContain('put empty machines into "hosts"')
})

test('plan - does not start the machine that a member had before it was replaced', () => {
  const found = [member('a', { state: 'leader' }), member('b'), member('c', { state: 'stopped' })]
  found[0].node.running.reaches = ['a', 'b', 'c']
  found[0].node.members[2].address = 'c:7001'
  expect(stepsOf({ found })).toMatchObject([{ do: 'start' }])
  found[0].node.members[2].address = 'd:7001'
  expect(stepsOf({ found })).toContain('c still runs on another machine')
})

test('plan - gives up a stranded timeline only as a step that was asked for', () => {
  const found = [member('a', { state: 'leader' }), member('b'), member('c')]
  found[0].node.running.stranded = [1]
  expect(stepsOf({ found })).toEqual([])
  expect(stepsOf({ found, consent: { ignoreArchive: true } })).toEqual([{ do: 'give up', timelines: [1] }])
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
  expect(stepsOf({ found })).toMatch(/no majority.*Recover from c,/s)
})

test('plan - does not restart a lagging voter that the majority needs', () => {
  const found = [
    member('a', { state: 'leader' }),
    member('b', { state: 'leaderless' }),
    other('c', 'unreachable'),
  ]
  expect(stepsOf({ found, isOutdated: true })).toMatchObject([{ do: 'start', changed: [] }])
})
