import { expect, test } from 'vitest'
import { World } from './cluster/index.ts'

test('simulation - followers catch up from the disk of the leader, under all faults', {
  timeout: 240_000,
  tags: 'ci',
}, async () => {
  let reads = 0
  for (let seed = 2_000; seed < 2_030; seed += 5) {
    const { happened } = await new World({ seed, nodes: 5, machines: 'fingerprint' }).run()
    reads += happened['catch-up log read'] ?? 0
  }
  expect(reads).toBeGreaterThan(0)
})
