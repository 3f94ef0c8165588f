/** Three nodes compete for a record, while writes are slow, fail, or lose their response. The clock is simulated. */

import { expect, onTestFinished, test, vi } from 'vitest'
import { createPrng } from '../../../src/base/index.ts'
import { withLock } from '../../../src/deploy/locks.ts'
import { AppRecords } from '../../../src/deploy/records.ts'

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

test.each([1, 2, 3])('locks - never have two holders, and work goes on (seed %i)', async (seed) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const prng = createPrng(seed)
  const travel = async () => {
    await sleep(prng.chance(0.05) ? prng.between(0, 30_000) : 10)
    if (prng.chance(0.03)) throw new Error('timed out')
  }
  let stored = []
  const swap = async (record) => {
    await travel()
    const isCurrent = record.version === (stored[0]?.version ?? 0)
    if (isCurrent) stored = [{ ...record, version: record.version + 1 }]
    await travel()
    return isCurrent
  }
  const counts = { holders: 0, most: 0, finished: 0, lost: 0 }
  const work = async ({ signal }) => {
    counts.most = Math.max(counts.most, ++counts.holders)
    await Promise.race([
      sleep(prng.between(0, 40_000)),
      new Promise((resolve) => signal.addEventListener('abort', resolve)),
    ])
    counts.holders--
    counts[signal.aborted ? 'lost' : 'finished']++
    return {}
  }
  const compete = async () => {
    // A lock outlasts single failures, so all of a node's writes must stall for it to be lost.
    let stall = Promise.resolve()
    const stalling = (record) => {
      if (prng.chance(0.05)) stall = sleep(prng.between(10_000, 30_000))
      return stall.then(() => swap(record))
    }
    const records = new AppRecords(
      {
        secret: () => '',
        knownSecrets: () => [''],
        deployments: { swap: stalling, records: async () => stored },
      },
      'app',
    )
    for (;;) {
      await sleep(prng.between(0, 2_000))
      await records.refresh()
      await withLock(records, 'job', {}, work).catch(() => {})
    }
  }
  for (let node = 0; node < 3; node++) void compete()
  await vi.advanceTimersByTimeAsync(1_200_000)
  expect(counts.most).toBe(1)
  expect(Math.min(counts.finished, counts.lost)).toBeGreaterThan(3)
})

// Found by seed 18 of test/sim/schedules.test.ts.
test('locks - a lock that took long to get does not expire as the work begins', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const swap = ({ version }) => sleep(version === 0 ? 11_000 : 10).then(() => true)
  const records = new AppRecords(
    { secret: () => '', knownSecrets: () => [''], deployments: { swap, records: async () => [] } },
    'app',
  )
  void withLock(records, 'job', {}, ({ signal }) => sleep(5_000).then(() => ({ wasLost: signal.aborted })))
  await vi.advanceTimersByTimeAsync(20_000)
  expect(records.get('job').value).toEqual({ wasLost: false, isLocked: false })
})
