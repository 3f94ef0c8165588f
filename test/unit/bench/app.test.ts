/** The app's expected results against real SQLite, on the floor's three processes. */
import { expect, test } from 'vitest'
import { runScenario } from '../../../bench/run.ts'
import { overview } from '../../../bench/scenarios/overview.ts'
import { floor } from '../../../bench/systems/floor.ts'

test('floor - serves the app with the expected results, and the other rows of the overview', async () => {
  const only = ['app-rqlite-mixed-4', 'mixed-linearizable', 'reads-follower']
  const report = await runScenario(overview, {
    systems: new Map([['floor', floor]]),
    machine: {},
    options: { seconds: 0.2, warmUpSeconds: 0, pairs: 1, short: true, only },
    signal: new AbortController().signal,
    note: () => {},
  })
  expect(report.failure).toBeUndefined()
  expect(report.rows).toHaveLength(only.length)
  for (const { samples, details } of report.rows) {
    expect(samples.floor?.[0]).toBeGreaterThan(0)
    expect(details?.floor).not.toContain('FAILED')
  }
})
