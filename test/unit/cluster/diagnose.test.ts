import { expect, test } from 'vitest'
import { backupNotes, diagnose, unknowns } from '../../../src/cluster/doctor/index.ts'

const FOUND = {
  ...{ version: '1', ready: true, clockAheadMs: 0, clockErrorMs: 1, diskMs: 1, behind: 0, answerMs: 5 },
  connected: ['a', 'b', 'c'],
}
const member = (id: string, about: object = {}, found: object = {}) => ({
  ...{ id, address: `${id}.example.org:7001`, voter: true, leader: id === 'a', error: '' },
  found: { ...FOUND, ...found },
  ...about,
})

test('doctor - an address that leads others back to themselves', () => {
  const hidden = member('b', { address: '127.0.0.1:7001' })
  expect(diagnose([member('a'), hidden]).map(({ kind }) => kind)).toEqual(['address'])
  // All nodes are on one machine.
  expect(diagnose([{ ...hidden, leader: true }])).toEqual([])
})

test('doctor - the clock that differs is named, even if it is that of the node asked', () => {
  const others = ['b', 'c'].map((id) => member(id, {}, { clockAheadMs: -60_000 }))
  expect(diagnose([member('a'), ...others])).toMatchObject([
    { kind: 'clock', problem: 'the clock of a is 1m0s ahead' },
  ])
})

test('doctor - enough voters and no leader, and a node that is slow to answer', () => {
  const checkups = [member('a', { leader: false }), member('b', {}, { answerMs: 2_000 })]
  expect(diagnose(checkups).map(({ kind }) => kind)).toEqual(['leader', 'network'])
})

test('doctor - failing automatic backups, and none from a node of an older version', () => {
  const failing = member('a', {}, { backupFailure: 'no space left on device' })
  expect(diagnose([failing, member('b')])).toMatchObject([
    { kind: 'backup', problem: 'a could not make the last automatic backup: no space left on device' },
  ])
})

const HOUR_MS = 3_600_000
const NOW_MS = 100 * HOUR_MS
const backup = (about: object = {}) => ({
  ...{ isFull: true, destination: 's3://b/db', newestMs: 0, isCurrent: false, overdueMs: 0 },
  ...about,
})

test('doctor - the age of the newest good backup of each kind, whichever node made it', () => {
  const file = backup({
    isFull: false,
    destination: 'dir:/b',
    newestMs: NOW_MS - 2 * HOUR_MS,
    isCurrent: true,
  })
  const before = member('b', {}, { backups: [backup({ newestMs: NOW_MS - 3 * 24 * HOUR_MS })] })
  const leader = member('a', {}, { backups: [backup(), file], archive: { fromMs: NOW_MS - 50 * HOUR_MS } })
  expect(backupNotes([leader, before], NOW_MS)).toEqual([
    'The last good backup of the whole cluster was made 3 days ago: s3://b/db',
    'The last good backup of the database "default" was made 2 hours ago: dir:/b. There have been no writes since',
    'Point-in-time recovery covers the last 2 days',
  ])
  expect(backupNotes([member('a', {}, { backups: [backup()] })], NOW_MS)).toEqual([])
  expect(backupNotes([before], NOW_MS)).toEqual([expect.stringMatching(/^The last known good backup/)])
  expect(backupNotes([member('a')], NOW_MS)).toEqual([])
})

test('doctor - a backup that is late, a leader that makes none, and an archive that is behind', () => {
  const late = { backups: [backup({ overdueMs: 2 * HOUR_MS })] }
  expect(diagnose([member('a', {}, late), member('b')])).toMatchObject([
    { kind: 'backup', problem: 'the backup of the whole cluster to s3://b/db is 2 hours overdue' },
  ])
  // The reason is enough.
  expect(diagnose([member('a', {}, { ...late, backupFailure: 'ENOSPC' })])).toHaveLength(1)
  const unprepared = member('a', {}, { backups: [] })
  const prepared = member('b', {}, { backups: [backup()] })
  expect(diagnose([unprepared, prepared])).toMatchObject([
    { kind: 'backup', problem: 'a is the leader but has no automatic backups configured, unlike b' },
  ])
  expect(diagnose([unprepared, member('b', {}, { backups: [backup()], version: '2' })])).toMatchObject([
    { kind: 'versions' },
  ])
  const archive = (about: object) =>
    diagnose([member('a', {}, { archive: { fromMs: 1, behindMs: 0, problem: '', ...about } })])
  expect(archive({ behindMs: 2_500 })).toEqual([])
  expect(archive({ behindMs: 2 * HOUR_MS })[0]?.problem).toMatch(
    /archive of a is incomplete: log entries have been pending for 2 hours$/,
  )
  expect(archive({ problem: 'ENOSPC' })[0]?.problem).toMatch(/: ENOSPC$/)
})

test('doctor - a member can only be removed while there is a quorum', () => {
  const silent = (id: string) => ({ ...member(id), error: 'refused', found: undefined })
  const advice = (checkups: Parameters<typeof diagnose>[0]) =>
    diagnose(checkups).map(({ next }) => next.includes('cluster remove'))
  const [a, b] = ['a', 'b'].map((id) => member(id, {}, { connected: ['a', 'b'] }))
  expect(advice([a, b, silent('c')])).toEqual([true])
  expect(advice([a, member('b'), silent('c')])).toEqual([false]) // b is connected to it
  expect(advice([member('a', {}, { connected: [] }), silent('b'), silent('c')])).toEqual([
    false,
    false,
    false,
  ])
})

test('doctor - login providers that do not answer', () => {
  const cutOff = member('a', {}, { loginProviders: ['acme'] })
  expect(diagnose([cutOff, member('b', {}, { loginProviders: [] })])).toMatchObject([
    { kind: 'logins', problem: expect.stringMatching(/^a cannot fetch .* "acme"/) },
  ])
})

test('doctor - certificates that end soon', () => {
  const ending = member('a', {}, { certificates: ['cert.pem: it ends on 2027-01-01T00:00Z'] })
  expect(diagnose([ending, member('b')])).toMatchObject([
    {
      kind: 'certificate',
      problem: expect.stringMatching(/of a must be renewed. cert.pem: it ends on 2027/),
    },
  ])
})

test('doctor - an off-site archive that fails, is behind, or cannot be pruned', () => {
  const leader = (about: object) => [
    member('a', {}, { archive: { fromMs: 0, behindMs: 0, problem: '', ...about } }),
  ]
  expect(diagnose(leader({ copyBehindMs: 15_000, copyCannotDelete: true }))).toEqual([])
  expect(diagnose(leader({ copyProblem: '403' }))).toMatchObject([
    { kind: 'backup', problem: 'the off-site archive is not up to date: 403' },
  ])
  expect(diagnose(leader({ copyBehindMs: 2 * HOUR_MS }))[0]?.problem).toMatch(/it is 2 hours behind$/)
  expect(backupNotes(leader({ copyCannotDelete: true }), NOW_MS)).toEqual([
    expect.stringContaining("depends on the bucket's lifecycle rule"),
  ])
})

test.each([
  [{ addressProblem: undefined }, /advertised address of a$/],
  [{ disk: undefined }, /disk space of a$/],
  [{ clockErrorMs: 1_500 }, /clock of a$/],
  [{ scanIncomplete: true }, /^the rules/],
  [{ backups: [backup()] }, /^whether there is a backup of the whole cluster in s3/],
])('doctor - with %o, a check is unknown', (found, problem) => {
  const known = { addressProblem: '', diverged: false, disk: {} }
  expect(unknowns([member('a', {}, { ...known, ...found }), member('b', {}, known)])).toMatchObject([
    { kind: 'unknown', problem: expect.stringMatching(problem) },
  ])
})
