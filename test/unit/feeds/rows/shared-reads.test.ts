import { expect, test } from 'vitest'
import { SharedReads } from '../../../../src/feeds/rows/shared-reads.ts'

const { signal } = new AbortController()

test('shared reads - only a running read of the same name and applied index is joined', async () => {
  let [applied, count] = [1, 0]
  const shared = new SharedReads(() => applied)
  const run = (name) => shared.run(name, signal, async () => ++count)
  const early = [run('a'), run('a'), run('b')]
  applied++
  expect(await Promise.all([...early, run('a')])).toEqual([1, 1, 2, 3])
  expect(await run('a')).toBe(4)
})

test.each([
  [true, { value: 'own' }],
  [false, { reason: 'failed' }],
])('shared reads - a failure is shared, unless the first feed has ended: %s', async (hasEnded, expected) => {
  const shared = new SharedReads(() => 1)
  const first = new AbortController()
  const reads = [
    shared.run('a', first.signal, () => Promise.reject('failed')),
    shared.run('a', signal, async () => 'own'),
  ]
  if (hasEnded) first.abort()
  expect(await Promise.allSettled(reads)).toMatchObject([{ status: 'rejected' }, expected])
})
