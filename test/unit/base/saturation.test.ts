import { expect, test, vi } from 'vitest'
import { Saturation } from '../../../src/base/system/threads/saturation.ts'

test.each([
  ['a saturated thread and an idle core', true, { loop: [1, 1], used: 1.1, idle: 0.9, cores: 2 }],
  ['a thread with time to spare', false, { loop: [0.6, 0.6], used: 0.7, idle: 7, cores: 8 }],
  ['single busy seconds', false, { loop: [1, 0.2, 1], used: 1, idle: 7, cores: 8 }],
  ['a busy machine', false, { loop: [1, 1], used: 0.6, idle: 0.1, cores: 2 }],
  ['a quota of one core on an idle machine', false, { loop: [1, 1], used: 1, idle: 31, cores: 1 }],
])('%s: %s', (_, wanted, { loop, used, idle, cores }) => {
  let [nowMs, loopMs] = [0, 0]
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const saturation = new Saturation(
    () => ({ nowMs, loopMs, processMs: used * nowMs, idleMs: idle * nowMs }),
    cores,
  )
  const verdicts = [0, ...loop].map((utilization) => {
    nowMs += 1_000
    loopMs += 1_000 * utilization
    return saturation.wantsThreads()
  })
  expect(verdicts).toEqual([...loop.map(() => false), wanted])
})
