import { expect, test } from 'vitest'
import { runs } from '../runs.ts'
import { simulatePages } from './storage/pages.ts'
import { seedsOf, simulate } from './storage/scheduler.ts'

test('pages - every row survives checkpoints, space return and crashes at any wait', {
  tags: 'ci',
}, async () => {
  const happened = await simulate(seedsOf(runs(16, 8)), simulatePages)
  if (process.env.SEEDS !== undefined) return
  expect(Object.keys(happened).sort()).toEqual([
    'checkpoint on a full disk',
    'file compacted',
    'restart from a checkpoint',
    'snapshot installed',
    'space return under way',
    'write during a checkpoint',
  ])
})
