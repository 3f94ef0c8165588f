import { expect, test, vi } from 'vitest'
import { Saturation } from '../../../src/base/system/threads/saturation.ts'

const burst = (busy, idle) => [...Array(busy).fill(1), ...Array(idle).fill(0.1)]

test.each([
  ['a saturated thread and an idle core', true, { loop: [1], used: 1.1, idle: 0.9, cores: 2 }],
  ['clients that take half of the other core', true, { loop: [1], used: 1.1, idle: 0.5, cores: 2 }],
  ['frequent short bursts', true, { loop: burst(2, 8), used: 1, idle: 7, cores: 8 }],
  ['a thread with time to spare', false, { loop: [0.6], used: 0.7, idle: 7, cores: 8 }],
  ['one local client', false, { loop: [0.87], used: 0.9, idle: 0.8, cores: 2 }],
  ['one busy second per minute', false, { loop: burst(5, 295), used: 1, idle: 7, cores: 8 }],
  ['a busy machine', false, { loop: [1], used: 0.6, idle: 0.1, cores: 2 }],
  ['a quota of one core on an idle machine', false, { loop: [1], used: 1, idle: 31, cores: 1 }],
])('%s: %s', (_, wanted, { loop, used, idle, cores }) => {
  let [nowMs, loopMs] = [0, 0]
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const saturation = new Saturation(
    () => ({ nowMs, loopMs, processMs: used * nowMs, idleMs: idle * nowMs }),
    cores,
  )
  const verdicts = Array.from({ length: 1_000 }, (_, window) => {
    nowMs += 200
    loopMs += 200 * loop[window % loop.length]
    return saturation.wantsThreads()
  })
  expect(verdicts.slice(0, 6)).not.toContain(true)
  expect(verdicts.includes(true)).toBe(wanted)
})
