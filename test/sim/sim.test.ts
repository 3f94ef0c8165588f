import { expect, test } from 'vitest'
import { runs } from '../runs.ts'
import { runWorld, World, type WorldInit } from './cluster/index.ts'

const REPLACED = {
  faults: ['replace', 'delay', 'pause', 'loss', 'crash'],
  machines: 'fingerprint',
} as const

const CLOCKS = {
  faults: ['clock-jump', 'crash-leader', 'transfer', 'loss'],
  machines: 'kv',
} as const

test('simulation - with all faults, nothing forbidden happens', {
  timeout: 240_000,
  tags: 'ci',
}, async () => {
  const happened: Record<string, number> = {}
  let undecided = 0
  // `release:check` simulates hundreds more.
  const seeds = runs(80, 7)
  for (let seed = 1; seed <= seeds; seed++) {
    const report = await new World({ seed, nodes: 1 + (seed % 7) }).run()
    for (const [what, count] of Object.entries(report.happened))
      happened[what] = (happened[what] ?? 0) + count
    undecided += report.undecided
  }
  // A history that no checker can decide proves nothing, so there may be hardly any.
  expect(undecided).toBeLessThanOrEqual(runs(2, 0))
  if (seeds < 80) return
  // A path that never ran was not tested. `npm run sim` has the complete list, for longer runs.
  for (const what of [
    'snapshot installed',
    'snapshot transfer resumed',
    'leadership transferred',
    'joint membership left',
    'node replaced',
    'read at a follower',
    'write answered with its first outcome',
    'damaged record found',
    'KV rebuilt: the system was restarted',
    'world with sql',
    'read before a node is where it was',
  ]) {
    expect(happened[what], what).toBeGreaterThan(0)
  }
})

test('simulation - weak reads keep their bound when leaders are paused', async () => {
  let heldBack = 0
  for (let seed = 1; seed <= 12; seed++) {
    const { happened } = await new World({ seed, nodes: 5, faults: ['pause'], machines: 'fingerprint' }).run()
    heldBack += happened['weak read held back at a replaced leader'] ?? 0
  }
  expect(heldBack).toBeGreaterThan(0)
})

/**
 * Each of these seeds found a bug when its fix was removed. They lose this ability once the code uses random numbers
 * differently, because the run is then another one.
 */
test.each<WorldInit & { readonly what: string }>([
  { what: 'a replaced founder that leads alone', seed: 44, nodes: 7, ...REPLACED },
  { what: 'a follower whose lost messages were compacted away', seed: 6, nodes: 4 },
  { what: 'a follower whose lost messages were compacted away', seed: 52, nodes: 5 },
  { what: 'a node that knows none of the members any more', seed: 17, nodes: 5 },
  { what: 'a node that knows none of the members any more', seed: 7, nodes: 5 },
  { what: 'a leader that went by an outdated list of members', seed: 1472, nodes: 5 },
  { what: 'a write made again after a leader with another clock', seed: 4, nodes: 4, ...CLOCKS },
  { what: 'a page written while a checkpoint stores its slot', seed: 1181, nodes: 6 },
])('simulation - seed $seed with $nodes nodes stays fixed: $what', async ({ what: _, ...init }) => {
  expect(await runWorld(init)).toHaveProperty('report.traceHash')
})

test.each<WorldInit>([
  { seed: 7, nodes: 5, machines: 'fingerprint' },
  { seed: 8, nodes: 4, machines: 'kv' },
  { seed: 9, nodes: 3, machines: 'sql' },
])('simulation - a seed always gives the same run, with $machines', { tags: 'ci' }, async (init) => {
  const run = async (): Promise<{ hash: string; lines: number; events: number }> => {
    let lines = 0
    const { traceHash, events } = await new World({ ...init, trace: () => lines++ }).run()
    return { hash: traceHash, lines, events }
  }
  const first = await run()
  expect(first.lines).toBeGreaterThan(1000)
  expect(await run()).toEqual(first)
})

test('simulation - faults left out of a plan leave the others as they are', async () => {
  const all = new World({ seed: 11, nodes: 5 }).plannedFaults
  const some = new World({ seed: 11, nodes: 5, onlyFaults: [1, 3, 4] }).plannedFaults
  expect(some).toEqual(all.filter(({ number }) => [1, 3, 4].includes(number)))
  const shorter = new World({ seed: 11, nodes: 5, faultPhaseMs: 5_000 }).plannedFaults
  expect(shorter).toEqual(all.filter(({ atUs }) => atUs < 5_000_000))
})

test('simulation - a world without faults loses no message and elects one leader', async () => {
  const outcome = await runWorld({ seed: 5, nodes: 5, faults: [] })
  expect(outcome).toMatchObject({ report: { happened: { 'election won': 1 } } })
  expect(outcome).not.toHaveProperty('report.happened.message lost')
})
