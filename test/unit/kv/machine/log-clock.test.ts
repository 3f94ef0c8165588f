import { describe, expect, it } from 'vitest'
import { advance, KV_ADVANCE_MS_MAX } from '../../../../src/kv/machine/log-clock.ts'
import type { KvClock, KvStamp } from '../../../../src/kv/types.ts'

const stamp = (source: number, readingMs: number, seenIndex = 0, seenMs = 0): KvStamp => ({
  ...{ source, readingMs, seenIndex, seenMs },
})

/** Log time after each of these stamps. */
function times(...stamps: KvStamp[]): number[] {
  let clock: KvClock | undefined
  return stamps.map((each, i) => {
    clock = advance(clock, i + 1, each)
    return clock.timeMs
  })
}

describe('log time', () => {
  it('one clock - time follows it, and never goes back', () => {
    expect(times(stamp(1, 5_000), stamp(1, 5_070), stamp(1, 5_060), stamp(1, 5_100))).toEqual([
      0, 70, 70, 100,
    ])
  })

  it('another clock - counts from when its node had applied the last entry', () => {
    expect(times(stamp(1, 5_000), stamp(1, 5_100), stamp(2, 90, 2, 40), stamp(2, 100, 2, 40))).toEqual([
      0, 100, 150, 160,
    ])
  })

  it('another clock - counts only time that it has seen, whatever it shows', () => {
    expect(times(stamp(1, 5_000), stamp(2, 1e12), stamp(1, 9_000), stamp(3, 1e12, 2, 0))).toEqual([
      0, 0, 0, 0,
    ])
  })

  it('a broken clock - does limited harm', () => {
    expect(times(stamp(1, 5_000), stamp(1, 1e15), stamp(1, 5_000))).toEqual([
      0,
      KV_ADVANCE_MS_MAX,
      KV_ADVANCE_MS_MAX,
    ])
  })
})
