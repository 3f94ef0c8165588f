import { expect, onTestFinished, test, vi } from 'vitest'
import { liveResults } from '../../../src/client/live-rows.ts'

test('drizzle - rejects unsupported versions of drizzle-orm', { tags: 'ci' }, async () => {
  const installed = { npmVersion: '' }
  vi.doMock('drizzle-orm/version', () => installed)
  onTestFinished(() => void vi.doUnmock('drizzle-orm/version'))
  // Test files share their modules, so this one needs a copy.
  const { drizzle } = await import('../../../src/client/drizzle/index.ts?mocked')
  for (const version of ['0.9.1', '0.43.1', '1.0.0-beta.2']) {
    installed.npmVersion = version
    expect(() => drizzle({ live() {} })).toThrow(`needs drizzle-orm 0.45, not ${version}`)
  }
})

test('live results - are not repeated when the query is throttled', async () => {
  const events = [
    { type: 'state', items: [{ n: 1 }], isLast: true },
    { type: 'changes', changes: [{ kind: 'throttled', intervalMs: 50 }] },
    { type: 'changes', changes: [{ kind: 'remove', at: 0 }] },
  ]
  const source = { live: () => Object.assign(events, { close() {} }) }
  expect(await Array.fromAsync(liveResults({ source }))).toEqual([[{ n: 1 }], []])
})
