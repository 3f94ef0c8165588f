import { expect, test } from 'vitest'
import { processCountOf } from '../../../src/deploy/process-count.ts'

test.for([
  { processes: undefined, cores: 8, gib: 32, apps: 1, count: 1 },
  { processes: 3, cores: 1, gib: 1, apps: 1, count: 3 },
  { processes: 'auto', cores: 8, gib: 32, apps: 1, count: 8 },
  { processes: 'auto', cores: 8, gib: 8, apps: 1, count: 4 },
  { processes: 'auto', cores: 8, gib: 8, apps: 2, count: 2 },
  { processes: 'auto', cores: 8, gib: 0.5, apps: 1, count: 1 },
])('processes - $processes with $cores cores, $gib GiB and $apps apps is $count', (one) => {
  const { processes, cores, gib, apps, count } = one
  expect(processCountOf({ processes, memoryMiB: 512 }, apps, { cores, bytes: gib * 2 ** 30 })).toBe(count)
})
