/** The app's expected results against three real nodes. */
import { expect, test } from 'vitest'
import { runScenario } from '../../../bench/run.ts'
import { overview } from '../../../bench/scenarios/overview.ts'
import { debros } from '../../../bench/systems/debros.ts'

test('overview - debros serves the app with the expected results, and the other rows of the overview', async () => {
  const only = ['app-rqlite-mixed-3', 'leader-linearizable', 'reads-follower']
  const report = await runScenario(overview, {
    systems: new Map([['debros', debros('debros', process.cwd())]]),
    machine: {},
    options: { seconds: 0.2, warmUpSeconds: 0, pairs: 1, short: true, only },
    signal: new AbortController().signal,
    note: () => {},
  })
  expect(report.failure).toBeUndefined()
  expect(report.rows).toHaveLength(only.length)
  for (const { samples, details } of report.rows) {
    expect(samples.debros?.[0]).toBeGreaterThan(0)
    expect(details?.debros).not.toContain('FAILED')
  }
})
