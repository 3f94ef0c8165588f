import { totalmem } from 'node:os'
import { expect, test, vi } from 'vitest'
import { planIoWorkers, planMemory } from '../../../../src/base/system/index.ts'
import { resolveNodeInit } from '../../../../src/node/init.ts'
import { resolveCacheBytes } from '../../../../src/sql/pages/cache-size.ts'

const MIB = 2 ** 20
const limitTo = (bytes) => vi.spyOn(process, 'constrainedMemory').mockReturnValue(bytes)

test.each([
  [128, 16, undefined, 16],
  [512, 32, undefined, 16],
  [1024, 160, 3, 64],
  [1900, 475, 8, 128],
])(
  'memory - a cgroup of %i MiB sizes the cache, the I/O workers and the log',
  (limit, cache, workers, log) => {
    using _ = limitTo(limit * MIB)
    expect(resolveCacheBytes()).toBe(cache * MIB)
    expect(planIoWorkers(undefined, 16)?.count).toBe(workers)
    expect(resolveNodeInit({ dataDir: 'data' }).raft.catchUpBytes).toBe(log * MIB)
  },
)

test('memory - settings take precedence', () => {
  using _ = limitTo(512 * MIB)
  expect(resolveCacheBytes(200 * MIB)).toBe(200 * MIB)
  expect(planIoWorkers(4)?.count).toBe(4)
  expect(resolveNodeInit({ dataDir: 'data', raft: { catchUpBytes: 1e9 } }).raft.catchUpBytes).toBe(1e9)
})

test.each([0, 2 ** 64])('memory - a limit of %d means that of the machine', (limit) => {
  using _ = limitTo(limit)
  expect(planMemory()).toEqual(planMemory(totalmem()))
})
