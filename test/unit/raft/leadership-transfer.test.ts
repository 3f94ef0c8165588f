import { expect, test, vi } from 'vitest'
import type { Successors } from '../../../src/raft/index.ts'
import { acknowledge, leaderOfThree } from './driver-bench.ts'

/** `stuck` answers heartbeats, but never campaigns. `distant` answers after ten ticks. */
type Voter = 'healthy' | 'frozen' | 'stuck' | 'distant'

/** Both followers are up to date, and have just been heard. Ticks until the transfer ends. */
function transfer(to: Successors, voters: Record<'b' | 'c', Voter>) {
  const bench = leaderOfThree()
  acknowledge(bench, 'b', 2)
  const done = vi.fn()
  const asked: string[] = []
  const responses: (() => void)[][] = Array.from({ length: 1_010 }, () => [])
  let pausedTicks = 0
  bench.sent.length = 0
  bench.driver.transferLeadership(to, done)
  for (let tick = 0; tick < 1_000 && done.mock.calls.length === 0; tick++) {
    bench.tick()
    if (bench.driver.status().transferTarget !== undefined) pausedTicks++
    for (const { type, to: from, round } of bench.sent.splice(0)) {
      if (type === 'timeout-now') asked.push(from)
      if (voters[from] === 'frozen') continue
      const term = type === 'timeout-now' && voters[from] !== 'stuck' ? 3 : 2
      const respond = () =>
        bench.receive({ type: 'heartbeat-response', from, to: 'a', term, round: round ?? 0 })
      responses[tick + (voters[from] === 'distant' ? 10 : 0)].push(respond)
    }
    for (const respond of responses[tick]) respond()
  }
  expect(done).toHaveBeenCalledOnce()
  return { asked, code: done.mock.lastCall[0]?.code, pausedTicks }
}

const PREFERS_B = new Map([
  ['c', 0],
  ['b', 1],
])

test.each([
  ['any voter', undefined],
  ['a preferred voter', PREFERS_B],
])('leadership transfer - to %s: a frozen one is not asked, and does not pause writes', (_, to) => {
  expect(transfer(to, { b: 'frozen', c: 'healthy' })).toEqual({
    asked: ['c'],
    code: undefined,
    pausedTicks: 1,
  })
})

test('leadership transfer - a preferred voter need not be the first to answer', () => {
  expect(transfer(PREFERS_B, { b: 'distant', c: 'healthy' })).toMatchObject({ asked: ['b'], code: undefined })
})

test('leadership transfer - each voter is tried once', () => {
  expect(transfer(PREFERS_B, { b: 'stuck', c: 'healthy' })).toMatchObject({
    asked: ['b', 'c'],
    code: undefined,
  })
  const failed = { asked: ['b', 'c'], code: 'RAFT_TRANSFER_FAILED' }
  expect(transfer(undefined, { b: 'stuck', c: 'stuck' })).toMatchObject(failed)
})

test('leadership transfer - nobody replaces a named successor', () => {
  const code = 'RAFT_TRANSFER_FAILED'
  expect(transfer('b', { b: 'stuck', c: 'healthy' })).toMatchObject({ asked: ['b'], code })
  expect(transfer('b', { b: 'frozen', c: 'healthy' })).toEqual({ asked: [], code, pausedTicks: 0 })
})

test('leadership transfer - the leader has no lease meanwhile', () => {
  const bench = leaderOfThree()
  bench.driver.transferLeadership('c', () => {})
  bench.tick(10)
  bench.receive({ type: 'heartbeat-response', from: 'c', to: 'a', term: 2, round: bench.sent.at(-1).round })
  expect(bench.driver.leaseMs).toBeGreaterThan(0)
  bench.tick()
  expect(bench.driver.leaseMs).toBe(0)
})
