/** Replaced snapshots are deleted without waiting for the next snapshot, which an idle node never takes. */
import { expect, test } from 'vitest'
import { initialConfig } from '../../../src/raft/core/config.ts'
import {
  acknowledge,
  type Bench,
  bytes,
  command,
  leaderOfThree,
  memberNamed,
  memberOfThree,
} from './driver-bench.ts'

const SETTINGS = { trailingEntries: 0, catchUpBytes: 1 }
const FROM_B = { from: 'b', to: 'a', term: 2 } as const

function receiveSnapshot(bench: Bench, index: number): void {
  const config = initialConfig(['a', 'b', 'c'].map(memberNamed))
  bench.files.add(index)
  bench.receive({ type: 'snapshot', ...FROM_B, snapshot: { index, term: 2, config, configIndex: 1 } })
}

function writeAndSnapshot(bench: Bench): void {
  bench.propose(bytes(1))
  bench.run()
  bench.finishWrite()
  acknowledge(bench, 'c', bench.driver.status().lastIndex)
  bench.finishAll()
  bench.takeSnapshot()
  bench.finishStateSnapshot()
  bench.finishSave()
  bench.finishCompaction()
}

test.each<[string, (bench: Bench) => void]>([
  ['the transfer ends', (bench) => bench.transfers[0]?.done(undefined)],
  [
    'the leader changes',
    (bench) => bench.receive({ type: 'heartbeat', ...FROM_B, term: 3, commit: 1, round: 0 }),
  ],
])('retention - a snapshot that was replaced during its transfer stays until %s', (_, end) => {
  const bench = leaderOfThree(SETTINGS)
  writeAndSnapshot(bench)
  bench.receive({ type: 'append-response', ...FROM_B, index: 1, reject: true, hintIndex: 0, hintTerm: 0 })
  writeAndSnapshot(bench)
  bench.tick()
  expect([...bench.files]).toEqual([3, 4])
  end(bench)
  bench.run()
  expect([...bench.files]).toEqual([4])
  bench.tick()
  expect(bench.retained).toEqual([3, 4, 4]) // not in every pass
})

test('retention - a snapshot that is saved after a newer one was installed is deleted', () => {
  const bench = memberOfThree(SETTINGS)
  bench.receive({ type: 'append', ...FROM_B, prevIndex: 1, prevTerm: 1, commit: 2, entries: [command(2, 2)] })
  bench.finishAll()
  bench.takeSnapshot()
  bench.finishStateSnapshot()
  receiveSnapshot(bench, 50)
  bench.finishWrite()
  bench.finishRestore()
  bench.finishSave()
  expect([...bench.files]).toEqual([50])
})

test('retention - a snapshot that arrives late is deleted, but not the one that the stored log needs', () => {
  const bench = memberOfThree(SETTINGS)
  receiveSnapshot(bench, 50)
  bench.finishWrite()
  bench.finishRestore()
  receiveSnapshot(bench, 60) // not recorded yet
  receiveSnapshot(bench, 40)
  expect([...bench.files]).toEqual([50, 60])
})
