/** A node that has its log, but not the state that it had built from it. */
import { expect, test } from 'vitest'
import { DebrosError } from '../../../src/base/index.ts'
import { initialConfig } from '../../../src/raft/core/config.ts'
import type { Entry, Message, SnapshotMeta } from '../../../src/raft/index.ts'
import {
  acknowledge,
  Bench,
  bytes,
  command,
  DAMAGED,
  leaderOfThree,
  memberNamed,
  memberOfThree,
  soleLeader,
} from './driver-bench.ts'

const OTHERS = ['a', 'b', 'c'].map(memberNamed)

function snapshotAt(index: number): SnapshotMeta {
  return { index, term: 2, config: initialConfig(OTHERS), configIndex: 1 }
}

const fromLeader = { from: 'b', to: 'a', term: 2 } as const

function append(bench: Bench, entries: readonly Entry[], commit: number): void {
  const prevIndex = (entries[0]?.index ?? 1) - 1
  const prevTerm = prevIndex === 1 ? 1 : 2
  bench.receive({ ...fromLeader, type: 'append', prevIndex, prevTerm, commit, entries })
  bench.finishWrite()
}

/** What it says to the leader's heartbeat. */
function answer(bench: Bench, commit = 0): Message | undefined {
  bench.receive({ ...fromLeader, type: 'heartbeat', commit, round: 1 })
  return bench.sent.findLast(({ type }) => type === 'heartbeat-response')
}

/** A follower whose state turned out to be damaged when it applied the entries from 2 to 5. */
function damagedFollower(): Bench {
  const bench = memberOfThree()
  append(
    bench,
    [2, 3, 4, 5].map((index) => command(index, 2)),
    5,
  )
  bench.finishApply(DAMAGED)
  expect(bench.fatal).toEqual([])
  expect(bench.driver.resumed).toBe(false)
  return bench
}

test('state loss - a follower asks its leader, and goes on from the snapshot with its own log', () => {
  const bench = damagedFollower()
  expect(answer(bench)).toMatchObject({ lacksStateAfter: 0 })
  // Its promises are about its log, which is intact.
  append(bench, [command(6, 2), command(7, 2)], 6)
  expect(bench.sent.findLast(({ type }) => type === 'append-response')).toMatchObject({
    index: 7,
    reject: false,
  })
  expect(bench.applies).toEqual([])

  // First, the log begins with the snapshot. A crash would otherwise end between two states.
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(4) })
  expect(bench.compactions).toMatchObject([{ snapshot: { index: 4 } }])
  expect(bench.restores).toEqual([])
  const read = bench.resume()
  expect(answer(bench)).not.toHaveProperty('lacksStateAfter')
  bench.finishCompaction()
  expect(bench.restores).toMatchObject([{ snapshot: { index: 4 } }])
  expect(answer(bench)).not.toHaveProperty('lacksStateAfter')
  bench.finishRestore()
  expect(bench.applies.map(({ entries }) => entries.map(({ index }) => index))).toEqual([[5, 6]])
  bench.finishApply()
  expect(read).toMatchObject({ settled: true, error: undefined })
  expect(bench.driver.resumed).toBe(true)
  expect(answer(bench)).not.toHaveProperty('lacksStateAfter')
  append(bench, [command(8, 2)], 8)
  bench.finishAll()
  expect(bench.driver.status()).toMatchObject({ applied: 8, snapshot: { index: 4 } })
  expect(bench.fatal).toEqual([])
})

test('state loss - a snapshot that is ahead of what is committed here waits until that is', () => {
  const bench = damagedFollower()
  append(bench, [command(6, 2), command(7, 2)], 5)
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(7) })
  bench.finishCompaction()
  bench.finishRestore()
  expect(bench.driver.status()).toMatchObject({ applied: 7, commit: 7 })
  expect(bench.driver.resumed).toBe(true)
  append(bench, [command(8, 2)], 8)
  expect(bench.applies.map(({ entries }) => entries.map(({ index }) => index))).toEqual([[8]])
})

test('state loss - a snapshot that is ahead of its log replaces that, too', () => {
  const bench = damagedFollower()
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(50) })
  expect(bench.writes).toMatchObject([{ write: { snapshot: { index: 50 } } }])
  bench.finishWrite()
  bench.finishRestore()
  expect(bench.driver.status()).toMatchObject({ snapshot: { index: 50 }, applied: 50 })
  expect(bench.restores).toEqual([])
  expect(bench.compactions).toEqual([])
  expect(answer(bench, 50)).not.toHaveProperty('lacksStateAfter')
})

test('state loss - a snapshot from before the beginning of its log is of no use', () => {
  const stored = {
    hardState: { term: 2, vote: undefined },
    snapshot: snapshotAt(5),
    entries: [3, 4, 5, 6].map((index) => command(index, 2)), // some are kept for followers
  }
  const bench = new Bench({ stored })
  bench.finishRestore(DAMAGED)
  expect(bench.started).toMatchObject({ settled: true, error: undefined })
  expect(bench.snapshots).toEqual([])
  expect(answer(bench, 6)).toMatchObject({ lacksStateAfter: 5 })
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(4) })
  // After a crash, the node would look for the one at 5 again.
  expect(bench.restores).toEqual([])
  expect(answer(bench, 6)).toMatchObject({ lacksStateAfter: 5 })
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(5) })
  bench.finishCompaction()
  bench.finishRestore()
  expect(bench.applies.map(({ entries }) => entries.map(({ index }) => index))).toEqual([[6]])
  bench.finishApply()
  expect(bench.driver.resumed).toBe(true)
})

test('state loss - takes no snapshot of a state that it does not have, and gives none up', () => {
  const bench = memberOfThree({ snapshotEntries: 2, trailingEntries: 0 })
  append(
    bench,
    [2, 3].map((index) => command(index, 2)),
    3,
  )
  bench.finishAll()
  const taken = bench.takeSnapshot()
  bench.wantedSnapshots.shift()?.(DAMAGED, undefined as never)
  bench.run()
  expect(bench.fatal).toEqual([])
  append(
    bench,
    [4, 5, 6].map((index) => command(index, 2)),
    6,
  )
  expect(bench.wantedSnapshots).toEqual([])
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(4) })
  bench.finishCompaction()
  bench.finishRestore()
  bench.finishApply()
  bench.finishStateSnapshot()
  expect(bench.saves.map(({ snapshot }) => snapshot.index)).toEqual([6])
  bench.finishSave()
  bench.finishCompaction()
  expect(taken).toMatchObject({ settled: true, error: undefined })
})

test('state loss - a leader hands over, and its callers learn that the outcome is unknown', () => {
  const bench = leaderOfThree()
  const proposal = bench.propose(bytes(1))
  bench.run()
  bench.finishWrite()
  acknowledge(bench, 'c', 3)
  bench.finishApply(DAMAGED)
  expect(proposal.error).toMatchObject({ code: 'RAFT_LEADERSHIP_LOST', outcome: 'unknown' })
  const late = bench.propose(bytes(1))
  bench.run()
  expect(late.error).toMatchObject({ code: 'RAFT_TRANSFERRING' })
  bench.tick()
  bench.receive({ type: 'heartbeat-response', from: 'c', to: 'a', term: 2, round: bench.sent.at(-1).round })
  bench.tick()
  expect(bench.sent.filter(({ type }) => type === 'timeout-now')).toMatchObject([{ to: 'c' }])
  expect(bench.fatal).toEqual([])
})

test('state loss - without another voter, or after any other error, the node stops and says so', () => {
  const alone = soleLeader()
  alone.propose(bytes(1))
  alone.run()
  alone.finishWrite()
  alone.finishApply(DAMAGED)
  expect(alone.fatal).toMatchObject([
    { message: expect.stringMatching(/^damaged\. No other voter .* restore a backup/) },
  ])
  const bench = memberOfThree()
  append(bench, [command(2, 2)], 2)
  bench.finishApply(new Error('something else'))
  expect(bench.fatal).toEqual([new Error('something else')])
})

test('state loss - the leader sends its state to whoever has lost it, once', () => {
  const bench = leaderOfThree({ snapshotEntries: 1_000 })
  const ask = (after = 1): void =>
    bench.receive({
      type: 'heartbeat-response',
      from: 'b',
      to: 'a',
      term: 2,
      round: 0,
      lacksStateAfter: after,
    })
  ask(100) // this leader has not applied as much
  expect(bench.wantedSnapshots).toEqual([])
  ask()
  ask()
  bench.finishStateSnapshot()
  bench.finishSave()
  bench.finishCompaction()
  expect(bench.transfers).toEqual([])
  ask()
  ask()
  expect(bench.transfers).toMatchObject([{ message: { type: 'snapshot', to: 'b', snapshot: { index: 2 } } }])
  expect(bench.wantedSnapshots).toEqual([])
  // If it cannot be read, another one replaces it.
  bench.transfers[0]?.done(new DebrosError('RAFT_SNAPSHOT_DAMAGED', 'the checksum does not match'))
  bench.tick()
  expect(bench.wantedSnapshots).toHaveLength(1)
})

test('state loss - is not missed when it is reported while entries are being applied', () => {
  const bench = memberOfThree()
  append(bench, [command(2, 2)], 2)
  bench.driver.stateDamaged(DAMAGED)
  append(bench, [command(3, 2)], 3)
  bench.finishApply()
  expect(bench.applies).toEqual([])
  expect(answer(bench)).toMatchObject({ lacksStateAfter: 0 })
})

test('state loss - asks for a snapshot that the state machine can use', () => {
  const bench = damagedFollower()
  bench.stateMachine.replaceableFrom = 5
  append(bench, [command(6, 2)], 6)
  expect(answer(bench, 6)).toMatchObject({ lacksStateAfter: 5 })
})

test.each([
  [4, 4],
  [5, 0],
])('state loss - with an unsettled entry at %i, a repair at 4 drops the log through %i', (index, through) => {
  const bench = damagedFollower()
  bench.stateMachine.hasUnsettled = (entries) => entries.some((entry) => entry.index === index)
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(4) })
  expect(bench.compactions).toMatchObject([{ snapshot: { index: 4 }, through }])
})

test('an entry that other members may have replaced is not sent', () => {
  const bench = leaderOfThree()
  const sent = () => bench.sent.flatMap(({ entries = [] }) => entries.map(({ index }) => index))
  bench.stateMachine.hasUnsettled = (entries) => entries.some(({ index }) => index === 4)
  for (const index of [3, 4]) {
    bench.propose(bytes(1))
    bench.run()
    bench.finishWrite()
    if (index === 3) for (const id of ['b', 'c']) acknowledge(bench, id, 3)
  }
  expect(bench.driver.status().lastIndex).toBe(4)
  expect(sent()).toContain(3)
  expect(sent()).not.toContain(4)
})

test('state loss - a newer snapshot may arrive while the log is made to begin with an older one', () => {
  const bench = damagedFollower()
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(5) })
  bench.receive({ ...fromLeader, type: 'snapshot', snapshot: snapshotAt(50) })
  bench.finishCompaction()
  bench.finishWrite()
  expect(bench.fatal).toEqual([])
  expect(bench.restores).toMatchObject([{ snapshot: { index: 50 } }])
  bench.finishRestore()
  expect(bench.driver.resumed).toBe(true)
  expect(answer(bench, 50)).not.toHaveProperty('lacksStateAfter')
})

test('state loss - the leader keeps a snapshot until its transfer has ended', () => {
  const bench = leaderOfThree()
  const ask = (from: string, lacksStateAfter: number): void =>
    bench.receive({ type: 'heartbeat-response', from, to: 'a', term: 2, round: 0, lacksStateAfter })
  const finishSnapshot = (): void => {
    bench.finishStateSnapshot()
    bench.finishSave()
    bench.finishCompaction()
  }
  ask('b', 2)
  finishSnapshot()
  ask('b', 2)
  bench.propose(bytes(1))
  bench.run()
  bench.finishWrite()
  acknowledge(bench, 'c', 3)
  bench.finishAll()
  ask('c', 3)
  finishSnapshot()
  expect([...bench.files]).toEqual([2, 3])
  expect(bench.driver.snapshotsInUse).toMatchObject([{ index: 2 }])
  bench.transfers[0].done(undefined)
  for (const { run } of bench.timers.splice(0)) run()
  bench.tick()
  expect([...bench.files]).toEqual([3])
})
