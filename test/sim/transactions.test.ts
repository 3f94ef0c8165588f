/** Simulated clusters whose clients run interactive transactions. */
import { expect, test } from 'vitest'
import { World } from './cluster/index.ts'

const INIT = { nodes: 3, machines: 'transactions', clients: 6, faultPhaseMs: 6_000 } as const
/** Without outages, more transactions race with each other. */
const MILD = ['delay', 'transfer'] as const

test('simulation - interactive transactions are strictly serializable', { tags: 'ci' }, async () => {
  const happened = new Set<string>()
  for (let seed = 1; seed <= 7; seed++) {
    const report = await new World({ seed, ...INIT, ...(seed !== 3 && { faults: MILD }) }).run()
    expect(report.undecided).toBe(0)
    for (const what of Object.keys(report.happened)) happened.add(what)
  }
  const paths = [
    'transaction committed',
    'transaction rolled back',
    'transaction paused',
    'transaction failed at its commit: SQLITE_BUSY',
    'statement committed',
  ]
  expect(paths.filter((what) => !happened.has(what))).toEqual([])
})

test('simulation - a seed always gives the same run, with transactions', { tags: 'ci' }, async () => {
  const run = () => new World({ seed: 4, ...INIT, faultPhaseMs: 2_500 }).run()
  expect(await run()).toEqual(await run())
})
