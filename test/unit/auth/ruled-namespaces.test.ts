import { expect, onTestFinished, test, vi } from 'vitest'
import { RuledNamespaces } from '../../../src/auth/ruled-namespaces.ts'

test('settle - waits for a query that another caller started', async () => {
  const response = Promise.withResolvers()
  const ruled = new RuledNamespaces({ query: () => response.promise }, () => {})
  ruled.watch('app')
  void ruled.settle()
  const second = ruled.settle()
  expect(second).toBeDefined()
  response.resolve([{ kind: 'rows', values: [] }])
  await second
  expect(ruled.has('app')).toBe(false)
  expect(ruled.settle()).toBeUndefined()
})

test('known - outlasts the patience of settle, so that a slow start denies no owner', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const response = Promise.withResolvers()
  const ruled = new RuledNamespaces({ query: () => response.promise }, () => {})
  ruled.watch('app')
  const hasRules = ruled.known().then(() => ruled.has('app'))
  await vi.advanceTimersByTimeAsync(5_000)
  expect(ruled.settle()).toBeUndefined()
  response.resolve([{ kind: 'rows', values: [] }])
  expect(await hasRules).toBe(false)
})
