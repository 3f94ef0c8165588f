/** On a slow link, heartbeats and their responses wait behind bulk data. An election timeout is 50 ticks. */
import { expect, test } from 'vitest'
import { type Bench, leaderOfThree, memberOfThree } from './driver-bench.ts'

const HEARTBEAT = { type: 'heartbeat', from: 'b', to: 'a', term: 2, commit: 0, round: 7 } as const

function follower(): Bench {
  const bench = memberOfThree()
  bench.receive(HEARTBEAT)
  bench.finishAll()
  bench.sent.length = 0
  return bench
}

function arriving(bench: Bench, from: string, ticks: number): string {
  for (let i = 0; i < ticks; i++) {
    bench.driver.dataArriving(from)
    bench.tick()
  }
  return bench.driver.role
}

test("arriving data - the leader's holds back an election, and is answered like a heartbeat", () => {
  const bench = follower()
  expect(arriving(bench, 'b', 5)).toBe('follower')
  expect(bench.sent).toEqual([])
  expect(arriving(bench, 'b', 400)).toBe('follower')
  const response = { type: 'heartbeat-response', from: 'a', to: 'b', term: 2, round: 0 }
  expect(bench.sent).toEqual(Array(67).fill(response))
  bench.receive(HEARTBEAT)
  expect(arriving(bench, 'b', 400)).toBe('follower')
})

test('arriving data - does not keep a leader that sends nothing else, or has stepped down', () => {
  expect(arriving(follower(), 'b', 600)).toBe('pre-candidate')
  expect(arriving(follower(), 'c', 100)).toBe('pre-candidate')
  const bench = follower()
  bench.receive({ type: 'pre-vote', from: 'b', to: 'a', term: 3, lastIndex: 1, lastTerm: 1, transfer: false })
  expect(arriving(bench, 'b', 100)).toBe('pre-candidate')
})

test("arriving data - a follower's keeps the leader in office, but gives it no lease", () => {
  const bench = leaderOfThree()
  expect(arriving(bench, 'b', 400)).toBe('leader')
  expect(bench.driver.leaseMs).toBeLessThanOrEqual(0)
  bench.tick(100)
  expect(bench.driver.role).toBe('follower')
})
