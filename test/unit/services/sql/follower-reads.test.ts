import { expect, test } from 'vitest'
import { FollowerReads } from '../../../../src/services/sql/follower-reads.ts'

test('reads do not wait for a slow write, and are local again after it', async () => {
  const applied = Promise.withResolvers<void>()
  const consensus = { resumed: true, readIndex: () => applied.promise }
  const reads = new FollowerReads({ consensus, sql: { applying: { ranForMs: 20 } } })
  expect(await reads.catchUp('a')).toBe(false)
  applied.resolve()
  await new Promise(setImmediate)
  expect(await reads.catchUp('a')).toBe(true)
})

test("a leader's approval ends with its term, even during the read index", async () => {
  const consensus = { resumed: true, commitTerm: 1, readIndex: async () => {} }
  const reads = new FollowerReads({ consensus, sql: {} })
  await reads.forward('ann', async () => {})
  expect(await reads.catchUp('a', ['ann', 'bob'])).toBe(false)
  expect(await reads.catchUp('a', ['ann'])).toBe(true)
  const overtaken = reads.catchUp('a', ['ann'])
  consensus.commitTerm = 2
  expect(await overtaken).toBe(false)
})

test('an approval ends when the leader rejects the caller', async () => {
  const reads = new FollowerReads({
    consensus: { resumed: true, commitTerm: 1, readIndex: async () => {} },
    sql: {},
  })
  await reads.forward('ann', async () => {})
  await expect(reads.forward('ann', () => Promise.reject(new Error('denied')))).rejects.toThrow('denied')
  expect(await reads.catchUp('a', ['ann'])).toBe(false)
})
