/** Simulated clusters with several namespaces and a slow SQL machine. */
import { expect, test } from 'vitest'
import { World } from './cluster/index.ts'

/** Many clients in a short time, because most of a run's cost is starting SQLite. */
const CROWDED = { nodes: 3, machines: 'tenants', clients: 16, faultPhaseMs: 6_000 } as const
/** Without outages, more reads race with writes. */
const MILD = ['delay', 'transfer'] as const

test('simulation - with limits and deletions, replicas agree and scoped reads are linearizable', {
  tags: 'ci',
}, async () => {
  const happened = new Set<string>()
  for (let seed = 1; seed <= 3; seed++) {
    const report = await new World({ seed, ...CROWDED, ...(seed < 3 && { faults: MILD }) }).run()
    expect(report.undecided).toBe(0)
    for (const what of Object.keys(report.happened)) happened.add(what)
  }
  const paths = [
    'sql read before its index is applied',
    'kv read before its index is applied',
    'keys expire',
    'namespace deleted',
    'write met a tombstone',
    'write within its limits',
    'write exceeded a limit',
  ]
  expect(paths.filter((what) => !happened.has(what))).toEqual([])
})
