/** MEMORY_MB changes the limit. Resident memory includes the executable's pages, which a cgroup could reclaim. */
import { expect, test } from 'vitest'
import { peakResidentMb } from '../../processes/linux.ts'
import { startMeasuredNode } from './measured-node.ts'
import { work } from './small-machine.ts'

const LIMIT_MB = Number(process.env.MEMORY_MB ?? 512)

test(`memory - the app, a backup and a large index fit into ${LIMIT_MB} MB`, {
  timeout: 600_000,
}, async () => {
  await using node = await startMeasuredNode({ limitBytes: LIMIT_MB * 1e6 })
  for await (const step of work(node, 20_000))
    process.stdout.write(`${step}: peak ${peakResidentMb(node.pid).toFixed()} MB\n`)
  expect(peakResidentMb(node.pid)).toBeLessThan(LIMIT_MB)
})
