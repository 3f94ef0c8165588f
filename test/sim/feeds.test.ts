/** Simulated clusters with followers: none misses a change or receives it twice. */
import { expect, test } from 'vitest'
import { runs } from '../runs.ts'
import { type MachineKind, World, type WorldInit } from './cluster/index.ts'

async function runWorlds(inits: readonly WorldInit[]): Promise<Record<string, number>> {
  const happened: Record<string, number> = {}
  for (const init of inits) {
    const report = await new World(init).run()
    for (const [what, count] of Object.entries(report.happened))
      happened[what] = (happened[what] ?? 0) + count
  }
  return happened
}

function expectFeeds(happened: Record<string, number>, what: string): void {
  for (const path of ['feed continued', 'feed begun anew', 'feed reset', 'heard as it came']) {
    expect(happened[`${what}: ${path}`], `${what}: ${path}`).toBeGreaterThan(0)
  }
}

/** Runs `count` worlds, or a quarter of them. */
function worlds(count: number, machines: MachineKind, seedOf: (i: number) => number): WorldInit[] {
  return Array.from({ length: runs(count) }, (_, i) => ({ seed: seedOf(i), nodes: 3 + (i % 3), machines }))
}

test('simulation - followers of keys and topics hear of every change once and in order', {
  tags: 'ci',
  timeout: 240_000,
}, async () => {
  const happened = await runWorlds(worlds(24, 'kv', (i) => 5 * (i + 1)))
  expectFeeds(happened, 'keys')
  expectFeeds(happened, 'topic')
})

test('simulation - followers of rows hear of every change once and in order', {
  tags: 'ci',
  timeout: 240_000,
}, async () => {
  expectFeeds(await runWorlds(worlds(12, 'sql', (i) => 2 * (i + 1))), 'rows')
})

test('simulation - messages of transactions are delivered if these succeed, and only then', async () => {
  const happened = await runWorlds(worlds(4, 'sql', (i) => 10 * i + 5))
  expect(happened['topic: heard as it came']).toBeGreaterThan(0)
})
