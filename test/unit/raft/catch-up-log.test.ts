/** The leader a commits with c, while b lags. Nothing before a snapshot stays in memory. */
import { expect, test } from 'vitest'
import { SpilledRange } from '../../../src/raft/core/spilled.ts'
import type { Entry, RaftSettings } from '../../../src/raft/index.ts'
import type { CatchUpStore } from '../../../src/raft/types.ts'
import { acknowledge, Bench, bytes, leaderOfThree, memberNamed } from './driver-bench.ts'

function write(bench: Bench, count: number, data = bytes(68)) {
  for (let i = 0; i < count; i++) bench.propose(data)
  bench.finishAll()
  acknowledge(bench, 'c', bench.driver.status().lastIndex)
  bench.finishAll()
}

/** b is being sent the snapshot at index 6. An entry takes 100 bytes, and a chunk has two. */
function duringTransfer(settings: Partial<RaftSettings> = {}) {
  const files = new Map<number, readonly Entry[]>()
  const calls: ((error?: Error) => void)[] = []
  const catchUpStore: CatchUpStore = {
    write: (first, entries, done) => calls.push((error) => done(error, void files.set(first, entries))),
    read: (first, done) => calls.push((error) => done(error, files.get(first) ?? [])),
    remove: (first, done) => calls.push((error) => done(error, void (error ?? files.delete(first)))),
  }
  const bench = new Bench({
    settings: { catchUpBytes: 0, catchUpMs: 2_000, appendBytesMax: 200, snapshotBytes: 2 ** 30, ...settings },
    members: ['a', 'b', 'c'].map(memberNamed),
    catchUpStore,
  })
  leaderOfThree({}, bench)
  const finishDisk = () => {
    for (bench.run(); calls.length > 0; bench.run()) calls.shift()?.()
  }
  const hear = (from: string) =>
    bench.receive({ type: 'heartbeat-response', from, to: 'a', term: 2, round: 0 })
  const silence = () => {
    for (let i = 0; i < 20; i++) {
      hear('c')
      bench.tick(10)
    }
  }
  const compact = (count: number, data?: Uint8Array) => {
    write(bench, count, data)
    bench.takeSnapshot(0)
    bench.finishStateSnapshot()
    bench.finishSave()
    bench.finishCompaction()
    expect(bench.fatal).toEqual([])
    expect(bench.driver.status().logBytes).toBe(0)
  }
  const install = () => {
    bench.transfers.shift()?.done(undefined)
    bench.sent.length = 0
    acknowledge(bench, 'b', 6)
  }
  const appends = () => bench.sent.flatMap((one) => (one.type === 'append' && one.to === 'b' ? [one] : []))
  const sent = () => appends().flatMap(({ entries }) => entries.map(({ index }) => index))
  silence()
  compact(4)
  hear('b')
  expect(bench.transfers).toMatchObject([{ message: { snapshot: { index: 6 } } }])
  return { bench, files, calls, finishDisk, hear, silence, compact, install, appends, sent }
}

test('catch-up log - entries compacted during a transfer follow the snapshot, and are then deleted', () => {
  const { bench, files, finishDisk, compact, install, sent } = duringTransfer()
  compact(4)
  finishDisk()
  bench.transfers.shift()?.done(undefined)
  compact(2) // before b has confirmed the snapshot
  write(bench, 1)
  install()
  finishDisk()
  expect(sent()).toEqual([7, 8, 9, 10, 11, 12, 13])
  acknowledge(bench, 'b', 9)
  expect(bench.driver.hasSpilled(8)).toBe(true)
  finishDisk()
  expect(bench.driver.hasSpilled(8)).toBe(false)
  expect([...files.keys()]).toEqual([9, 11])
  acknowledge(bench, 'b', 13)
  finishDisk()
  expect([files.size, bench.transfers]).toEqual([0, []])
})

test('catch-up log - reading respects the in-flight limit, and lost entries are sent again', () => {
  const { bench, finishDisk, compact, install, sent } = duringTransfer({ inflightBytesMax: 400 })
  compact(10)
  finishDisk()
  install()
  finishDisk()
  expect(sent()).toEqual([7, 8, 9, 10])
  acknowledge(bench, 'b', 9)
  bench.driver.connectionLost('b') // while 11 and 12 are being read
  finishDisk()
  expect(sent()).toEqual([7, 8, 9, 10, 10])
})

test('catch-up log - an interrupted transfer continues with the same snapshot', () => {
  const { bench, compact, hear } = duringTransfer()
  compact(4)
  bench.transfers.shift()?.done(Object.assign(new Error('cut'), { code: 'SNAPSHOT_INTERRUPTED' }))
  bench.timers.pop()?.run()
  hear('b')
  const rejection = { index: 6, reject: true, hintIndex: 1, hintTerm: 1 }
  bench.receive({ type: 'append-response', from: 'b', to: 'a', term: 2, ...rejection })
  expect(bench.transfers).toMatchObject([{ message: { snapshot: { index: 6 } } }])
})

const LOSSES: Record<string, (world: ReturnType<typeof duringTransfer>) => void> = {
  'the limit': ({ compact }) => compact(3),
  'a long silence': ({ silence }) => silence(),
  'a failed write': ({ compact, calls }) => {
    compact(2)
    calls.shift()?.(new Error('ENOSPC'))
  },
  'a failed read': ({ install, calls }) => {
    install()
    calls.shift()?.(new Error('EIO'))
  },
  'a mixed-up file': ({ files }) => files.set(7, files.get(9) ?? []),
}

test.each(Object.keys(LOSSES))('catch-up log - after %s, the files go and a snapshot follows', (loss) => {
  const world = duringTransfer({ catchUpDiskBytes: 600 })
  world.compact(4)
  world.finishDisk()
  expect(world.files.size).toBe(2)
  LOSSES[loss]?.(world)
  world.install()
  world.finishDisk()
  expect([world.files.size, world.sent(), world.bench.fatal]).toEqual([0, [], []])
  expect(world.bench.transfers).toHaveLength(1)
})

test('catch-up log - entries do not pile up in memory while the disk hangs', () => {
  const { bench, compact } = duringTransfer()
  const data = bytes(8 * 2 ** 20)
  for (let i = 0; i < 3; i++) compact(5, data)
  expect(bench.driver.status().catchUpLogBytes).toBe(0)
})

test('catch-up log - a former leader removes its files, even if that fails at first', () => {
  const { bench, files, calls, compact, finishDisk } = duringTransfer()
  compact(4)
  finishDisk()
  bench.receive({ type: 'heartbeat', from: 'c', to: 'a', term: 3, commit: 0, round: 0 })
  calls.shift()?.(new Error('EIO'))
  bench.timers.pop()?.run()
  finishDisk()
  expect(files.size).toBe(0)
})

test('spilled range - knows the term of each entry, and skips conflicting terms', () => {
  const range = new SpilledRange()
  range.extend(
    { index: 4, term: 1 },
    [2, 2, 5, 5].map((term, i) => ({ index: 5 + i, term })),
  )
  expect([3, 4, 5, 6, 7, 8, 9].map((index) => range.term(index) ?? 0)).toEqual([0, 1, 2, 2, 5, 5, 0])
  expect([range.agreementBefore(8, 3), range.agreementBefore(7, 5)]).toEqual([6, 7])
  range.dropThrough(6)
  expect([range.term(5), range.term(6), range.has(6), range.has(7)]).toEqual([undefined, 2, false, true])
})

test.each([
  [160, true],
  [800, false],
])('promotion - a learner that lags by %i ms at 2,500 writes per second votes: %s', (lagMs, votes) => {
  const bench = leaderOfThree()
  bench.driver.changeMembership([{ type: 'add', member: memberNamed('d') }], () => {})
  for (let tick = 0; tick < 60; tick++) {
    write(bench, 50)
    if (tick > 40) acknowledge(bench, 'd', bench.driver.commitIndex - 2.5 * lagMs)
    acknowledge(bench, 'b', bench.driver.status().lastIndex)
    bench.tick()
  }
  expect(bench.driver.config.voters.includes('d')).toBe(votes)
})
