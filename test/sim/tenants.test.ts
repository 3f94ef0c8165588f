/** Simulated clusters with several namespaces and a slow SQL machine. */
import { expect, test } from 'vitest'
import { runs } from '../runs.ts'
import { World } from './cluster/index.ts'

test('simulation - reads that only wait for their own namespace are linearizable', async () => {
  const happened: Record<string, number> = {}
  for (let seed = 1; seed <= runs(8); seed++) {
    const report = await new World({ seed, nodes: 3 + (seed % 3), machines: 'tenants', clients: 8 }).run()
    expect(report.undecided).toBe(0)
    for (const [what, count] of Object.entries(report.happened))
      happened[what] = (happened[what] ?? 0) + count
  }
  for (const what of [
    'sql read before its index is applied',
    'kv read before its index is applied',
    'keys expire',
  ])
    expect(happened[what], what).toBeGreaterThan(0)
})
