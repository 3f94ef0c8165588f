import { expect, test } from 'vitest'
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
