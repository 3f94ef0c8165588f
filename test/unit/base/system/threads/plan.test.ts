import { expect, test } from 'vitest'
import { planIoWorkers, planMemory, threadsForConnections } from '../../../../../src/base/system/index.ts'

test.each([
  [0, 16, undefined],
  [1, 16, undefined],
  [3, 1, { count: 3, when: 'always' }],
  [undefined, 1, undefined],
  [undefined, 3, undefined],
  [undefined, 4, { count: 4, when: 'under load' }],
  [undefined, 16, { count: 8, when: 'under load' }],
])('I/O workers - the setting %s on %i processors', (given, processors, plan) => {
  expect(planIoWorkers(given, processors, planMemory(8e9))).toEqual(plan)
})

test('I/O workers - a few lasting connections get none, and many get one for each processor', () => {
  const threads = (processors, given) =>
    [0, 31, 32, 100, 10_000].map((count) =>
      threadsForConnections(planIoWorkers(given, processors, planMemory(8e9)), count),
    )
  expect(threads(8)).toEqual([0, 0, 1, 3, 8])
  expect(threads(2, 2)).toEqual([2, 2, 2, 2, 2])
})
