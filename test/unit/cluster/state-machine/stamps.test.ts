/** A key lives for at least as long as promised, because log time is never faster than real time. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { Stamps } from '../../../../src/cluster/state-machine/log-time.ts'
import { advance } from '../../../../src/kv/machine/log-clock.ts'
import type { KvClock } from '../../../../src/kv/types.ts'
import { runs } from '../../../runs.ts'

const NODES = 3
const node = fc.nat(NODES - 1)
const step = fc.oneof(
  fc.integer({ min: 1, max: 10_000 }).map((ms) => ({ kind: 'pass' as const, ms })),
  node.map((node) => ({ kind: 'propose' as const, node })),
  node.map((node) => ({ kind: 'apply' as const, node })),
  node.map((node) => ({ kind: 'restart' as const, node })),
)
const clocksMs = fc.array(fc.nat(1e9), { minLength: NODES, maxLength: NODES })

test('stamps - log time is never faster than real time, whatever the clocks show, and whoever leads', () => {
  fc.assert(
    fc.property(clocksMs, fc.array(step, { maxLength: 60, size: 'max' }), (offsetsMs, steps) => {
      let nowMs = 0
      let source = 0
      /** Log time after each entry. */
      const log: KvClock[] = []
      const start = (i: number) => {
        const kv = { clock: log.at(-1), nextExpiryMs: undefined }
        const now = () => nowMs + (offsetsMs[i] ?? 0)
        return { kv, stamps: new Stamps({ kv, now, source: ++source }) }
      }
      const nodes = offsetsMs.map((_, i) => start(i))
      let leadMs = 0
      for (const step of steps) {
        if (step.kind === 'pass') {
          nowMs += step.ms
          continue
        }
        const at = nodes[step.node] as (typeof nodes)[number]
        if (step.kind === 'restart') nodes[step.node] = start(step.node)
        if (step.kind === 'apply') {
          at.kv.clock = log.at(-1)
          at.stamps.applied()
        }
        if (step.kind !== 'propose') continue
        const clock = advance(log.at(-1), log.length + 1, at.stamps.next())
        log.push(clock)
        expect(clock.timeMs - nowMs).toBeLessThanOrEqual(leadMs)
        leadMs = clock.timeMs - nowMs
      }
    }),
    { numRuns: runs(500) },
  )
})

test.each([
  ['the same node', 15_000, 15_000],
  ['another node', 15_000, 15_000],
  ['another node', 3_600_000, 60_000],
  ['a restarted node', 15_000, 0],
])('stamps - if %s leads after an outage of %i ms, %i ms count toward TTLs', (next, outageMs, countedMs) => {
  let nowMs = 1_000
  const kv = { clock: undefined, nextExpiryMs: undefined }
  const start = (source: number) => new Stamps({ kv, now: () => nowMs, source })
  const [leader, follower] = [start(1), start(2)]
  kv.clock = advance(undefined, 1, leader.next())
  for (const node of [leader, follower]) node.applied()
  nowMs += outageMs
  const stamps = { 'the same node': leader, 'another node': follower, 'a restarted node': start(3) }[next]
  expect(advance(kv.clock, 2, stamps.next()).timeMs).toBe(countedMs)
})
