import { expect, onTestFinished, test, vi } from 'vitest'
import { countLogExcess } from '../../../src/node/log-memory.ts'
import { ownMemory } from '../../caller-memory.ts'

test('a log that outgrows its snapshot - makes large requests wait, but no small ones and no reads', async () => {
  vi.useFakeTimers()
  onTestFinished(() => vi.useRealTimers())
  const memory = ownMemory(10e6)
  let logBytes = 100e6
  const stop = countLogExcess(() => logBytes, {
    snapshotBytesMax: 8e6,
    trailingBytes: 2e6,
    catchUpBytes: 16e6,
  })
  await vi.advanceTimersByTimeAsync(1_000)
  const large = memory.reserve(1e6, { use: 'requests' })
  await vi.advanceTimersByTimeAsync(1_000)
  expect(memory.status.waiting).toBe(1)
  ;(await memory.reserve(1e5, { use: 'requests' })).release()
  ;(await memory.reserve(1e6, { use: 'results' })).release()
  logBytes = 20e6
  await vi.advanceTimersByTimeAsync(1_000)
  ;(await large).release()
  stop()
  expect(memory.usedBytes).toBe(0)
})
