import { expect, test, vi } from 'vitest'
import { acknowledge, leaderOfThree } from './driver-bench.ts'

/** Both followers are up to date, and b has just frozen. Ticks until the transfer ends. */
function transfer(to: string | undefined, campaigns: boolean) {
  const bench = leaderOfThree()
  acknowledge(bench, 'b', 2)
  const done = vi.fn()
  const asked = () => bench.sent.filter(({ type }) => type === 'timeout-now').map((one) => one.to)
  bench.driver.transferLeadership(to, done)
  for (let i = 0; i < 1_000 && done.mock.calls.length === 0; i++) {
    const term = campaigns && asked().includes('c') ? 3 : 2
    bench.receive({ type: 'heartbeat-response', from: 'c', to: 'a', term, round: 0 })
    bench.tick()
  }
  expect(done).toHaveBeenCalledOnce()
  return { asked: asked(), code: done.mock.lastCall[0]?.code }
}

test('leadership transfer - another voter takes over if the first has frozen', () => {
  expect(transfer(undefined, true)).toEqual({ asked: ['b', 'c'], code: undefined })
})

test('leadership transfer - each voter is tried once', () => {
  expect(transfer(undefined, false)).toEqual({ asked: ['b', 'c'], code: 'RAFT_TRANSFER_FAILED' })
})

test('leadership transfer - nobody replaces a named successor', () => {
  expect(transfer('b', true)).toEqual({ asked: ['b'], code: 'RAFT_TRANSFER_FAILED' })
})
