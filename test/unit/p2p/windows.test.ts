import { expect, test } from 'vitest'
import { AdaptiveWindow, measureRoundTrip } from '../../../src/p2p/windows.ts'

const MIB = 1024 * 1024
const CHUNK = 64 * 1024

/** A simulated sender that always fills its window, behind a bottleneck with an unlimited queue. */
function link(delayMs: number) {
  const acknowledgements: number[] = []
  let [nowMs, freeMs] = [0, 0]
  const queueMs = () => Math.max(0, freeMs - nowMs)
  const window = new AdaptiveWindow({ bytesMin: MIB / 2, bytesMax: 16 * MIB, roundTripMs: () => delayMs })
  return (mibPerSecond: number, seconds = 20) => {
    let bytes = 0
    for (const endMs = nowMs + 1_000 * seconds; nowMs < endMs; bytes += CHUNK) {
      while (acknowledgements.length * CHUNK < window.bytes) {
        freeMs = Math.max(freeMs, nowMs) + (1_000 * CHUNK) / MIB / mibPerSecond
        acknowledgements.push(freeMs + delayMs)
      }
      nowMs = acknowledgements.shift()
      window.delivered(CHUNK, nowMs)
    }
    return { used: bytes / MIB / seconds / mibPerSecond, queueMs: queueMs(), windowBytes: window.bytes }
  }
}

test.each([50, 150, 300])('windows - fill a link of %i ms, and queue for about 200 ms at most', (delayMs) => {
  for (const mibPerSecond of [8, 40]) {
    const { used, queueMs } = link(delayMs)(mibPerSecond)
    expect(used).toBeGreaterThan(0.85)
    expect(queueMs).toBeLessThan(220)
  }
})

test('windows - stay small without delay, and bounded with it', () => {
  expect(link(0)(100).windowBytes).toBe(MIB / 2)
  expect(link(9)(100).windowBytes).toBe(MIB / 2)
  expect(link(150)(1_000).windowBytes).toBe(16 * MIB)
})

test('windows - shrink when the link slows down', () => {
  const run = link(150)
  expect(run(40).windowBytes).toBeGreaterThan(8 * MIB)
  expect(run(1).windowBytes).toBe(MIB / 2)
})

test('windows - a peer that is busy at first, or later, does not count as distant', async () => {
  const samples = [900, 300, 2, 80]
  const roundTripMs = measureRoundTrip({
    muxer: { ping: async () => samples.shift() ?? 500, getRTT: () => 500 },
  })
  expect(roundTripMs()).toBe(0)
  await expect.poll(roundTripMs).toBe(2)
})

test('windows - do not grow on an unknown or absurd round trip', () => {
  for (const ms of [0, 60_000]) {
    const window = new AdaptiveWindow({ bytesMin: MIB, bytesMax: 16 * MIB, roundTripMs: () => ms })
    for (let nowMs = 0; nowMs < 60_000; nowMs += 100) window.delivered(CHUNK, nowMs)
    expect(window.bytes).toBe(MIB)
  }
})
