/**
 * No number of callers can stop a node. Select with `-t`, as in `-t 'libsql-http restricted 512MB x1$'`.
 *
 * - FLOOD_ALL=1 adds every combination that the release check has no time for.
 * - FLOOD_SCALE=0.1 multiplies the numbers of callers.
 * - FLOOD_CGROUP=0 lets a node exceed its size, to see by how much.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FLOOD_MS_MAX, flood } from './flood.ts'
import { createSeed, type Seed } from './flood-data.ts'
import { type Kind, QUICK_ROW, ROWS, type Row } from './flood-rows.ts'
import { startMeasuredNode } from './measured-node.ts'

const { FLOOD_ALL, FLOOD_SCALE = 1, FLOOD_CGROUP } = process.env
const SIZES = { '512MB': 512e6, '1GiB': 2 ** 30 }

let seed: Seed
beforeAll(async () => {
  seed = await createSeed()
})
afterAll(() => seed?.node[Symbol.asyncDispose]())

function floodTest(row: Row, kind: Kind, size: keyof typeof SIZES, times: number, tags = ['release']) {
  const name = `${row.name} ${kind} ${size} x${times}`
  test(`flood - ${name}`, { tags, timeout: FLOOD_MS_MAX + 120_000 }, async () => {
    const limitBytes = SIZES[size]
    await using node = await startMeasuredNode({
      limitBytes,
      enforce: FLOOD_CGROUP !== '0',
      copyOf: seed.node,
    })
    const result = await flood(node, row, { apiKey: seed.apiKeys[kind], scale: times * Number(FLOOD_SCALE) })
    const { peakBytes, seconds, fastSeconds, callers, finished, rejected, cutOff, left, error } = result
    const codes = Object.entries(rejected).map(([code, count]) => `${count} ${code}`)
    process.stdout.write(
      `${name}: peak ${(peakBytes / 2 ** 20).toFixed()} MiB${node.isInCgroup ? ' in a cgroup' : ''}, ` +
        `${seconds.toFixed(1)} s (fast callers ${fastSeconds?.toFixed(1) ?? '-'} s), ` +
        `${callers} callers: ${finished} finished, ${codes.join(' + ') || 0} rejected, ` +
        `${cutOff} cut off, ${left} left${error ? `; FAILED: ${error.message.split('\n')[0]}` : ''}\n`,
    )
    if (error) throw error
    // A cgroup would have ended the node. RSS also counts the executable, which the kernel can evict.
    if (!node.isInCgroup) expect(peakBytes).toBeLessThan(limitBytes)
  })
}

floodTest(QUICK_ROW, 'trusted', '512MB', 1, [])

for (const [i, row] of ROWS.entries()) {
  for (const kind of row.kinds) {
    floodTest(row, kind, '512MB', 1)
    // The kinds take turns in the other variants.
    const hasTurn = kind === row.kinds[i % row.kinds.length]
    if (FLOOD_ALL || hasTurn) floodTest(row, kind, '1GiB', 1)
    if (FLOOD_ALL || (hasTurn && row.tenfold)) floodTest(row, kind, '512MB', 10)
    if (FLOOD_ALL) floodTest(row, kind, '1GiB', 10)
  }
}
