import { expect, test } from 'vitest'
import { LARGE_ANSWER_BYTES } from '../../../src/server/http/defaults.ts'
import { resultBytes } from '../../../src/server/sql-values.ts'
import { ownMemory } from '../../caller-memory.ts'
import { rowsResult } from './rqlite/fake-node.ts'
import { serve } from './rqlite/serve.ts'

const small = rowsResult(
  ['v'],
  ['integer'],
  Array.from({ length: 2_000 }, () => [1]),
)

test('result size - many small rows take more than their values', () => {
  expect(resultBytes([small])).toBeGreaterThan(2_000 * 40)
  expect(resultBytes([rowsResult(['v'], ['text'], [['x'.repeat(1_000)]])])).toBeLessThan(1_200)
})

test('result size - a single large answer is sent, whatever the limit', async () => {
  expect(resultBytes([small])).toBeGreaterThan(LARGE_ANSWER_BYTES)
  ownMemory(1)
  const { ask, node } = await serve()
  node.answers(small)
  expect((await ask('GET', '/db/query?q=SELECT')).status).toBe(200)
})
