import { expect, test } from 'vitest'
import { type Bench, leaderOfThree, soleLeader } from './driver-bench.ts'

/** Ticks until a heartbeat is sent. Returns a function that delivers a member's response to it. */
function heartbeat(bench: Bench): (from: string) => void {
  bench.sent.length = 0
  while (!bench.sent.some(({ type }) => type === 'heartbeat')) bench.tick()
  const { round, term } = bench.sent.find(({ type }) => type === 'heartbeat')
  return (from) => bench.receive({ type: 'heartbeat-response', from, to: 'a', term, round })
}

test('lease - needs a quorum, and ends after an election timeout even without a tick', () => {
  const bench = leaderOfThree()
  const respond = heartbeat(bench)
  expect(bench.driver.leaseMs).toBeLessThanOrEqual(0)
  respond('b')
  expect(bench.driver.leaseMs).toBe(1_000)
  bench.nowMs += 1_000
  expect(bench.driver.leaseMs).toBe(0)
})

test('lease - counts from when the heartbeat was sent, not from its response', () => {
  const bench = leaderOfThree()
  const [first, second] = [heartbeat(bench), heartbeat(bench)]
  bench.nowMs += 400
  first('b')
  expect(bench.driver.leaseMs).toBe(600)
  // A pause, during which the responses arrive.
  bench.nowMs += 10_000
  bench.tick()
  second('b')
  second('c')
  expect(bench.driver.leaseMs).toBeLessThanOrEqual(0)
  heartbeat(bench)('c')
  expect(bench.driver.leaseMs).toBe(1_000)
})

test('lease - ends with leadership', () => {
  const bench = leaderOfThree()
  heartbeat(bench)('b')
  bench.receive({ type: 'heartbeat', from: 'b', to: 'a', term: 3, commit: 2, round: 0 })
  expect(bench.driver.leaseMs).toBe(0)
})

test('lease - a single voter renews it by itself', () => {
  const bench = soleLeader()
  bench.nowMs += 10_000
  bench.tick()
  expect(bench.driver.leaseMs).toBe(1_000)
})
