import { expect, onTestFinished, test, vi } from 'vitest'
import { AppLog } from '../../../src/deploy/app-log.ts'
import { RecentResponses } from '../../../src/deploy/recent-responses.ts'
import { AppRelease } from '../../../src/deploy/release.ts'

test('recent responses - are those of the last five minutes', () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const recent = new RecentResponses()
  for (const status of [200, 499, 500]) recent.add(status)
  vi.advanceTimersByTime(240_000)
  recent.add(503)
  expect(recent.counts).toEqual({ total: 4, failed: 2 })
  vi.advanceTimersByTime(60_000)
  expect(recent.counts).toEqual({ total: 1, failed: 1 })
})

test('release - can serve while its process runs, or if it needs none', async () => {
  const start = (spawn) => new AppRelease({ manifest: undefined, spawn, log: new AppLog('a') })
  const files = start(undefined)
  expect(files.canServe).toBe(true)
  await files.stop()
  expect(files.canServe).toBe(false)

  const exit = Promise.withResolvers()
  const process = {
    isRunning: true,
    ended: exit.promise,
    disconnected: exit.promise,
    watchSocket: async () => false,
  }
  const release = start(async () => process)
  expect(release.canServe).toBe(false)
  await release.process()
  expect(release.canServe).toBe(true)
  process.isRunning = false
  expect(release.canServe).toBe(false)
  exit.resolve('killed')
  await release.stop()
})
