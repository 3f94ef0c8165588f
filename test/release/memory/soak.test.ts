/**
 * Clients come and go for SOAK_MINUTES (30), SOAK_CLIENTS_PER_SECOND (8) of them. In the second half, memory must not grow.
 * Shorter runs may fail: request deduplication alone takes 15 minutes to fill. See probe.cjs for heap snapshots.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { residentMb } from '../../processes/linux.ts'
import { startMeasuredNode } from './measured-node.ts'
import { prepareVisits } from './visits.ts'

const DURATION_MS = Number(process.env.SOAK_MINUTES ?? 30) * 60_000
const PAUSE_MS = 1_000 / Number(process.env.SOAK_CLIENTS_PER_SECOND ?? 8)
const SAMPLES = 60
/** The peaks of this many samples are compared. They span a cycle of log compaction, in which memory rises and falls. */
const WINDOW = 10

const growth = (values) =>
  Math.max(...values.slice(-WINDOW)) / Math.max(...values.slice((SAMPLES - WINDOW) >> 1).slice(0, WINDOW)) - 1

/** Pooled threads and their instances of SQLite come and go, so only the largest heap of each pool counts. */
function retainedMb(threads) {
  const kinds = new Map()
  for (const { thread, heapUsed, external } of threads) {
    const kind = thread.replace(/-\d+$/, '')
    kinds.set(kind, Math.max(kinds.get(kind) ?? 0, heapUsed + (kind.startsWith('sql-') ? 0 : external)))
  }
  return [...kinds.values()].reduce((sum, bytes) => sum + bytes) / 1e6
}

test('memory - does not grow while clients come and go', { timeout: DURATION_MS + 300_000 }, async () => {
  await using node = await startMeasuredNode()
  const visit = await prepareVisits(node)
  const [resident, retained] = [[], []]
  const startMs = performance.now()
  let clients = 0
  const load = (async () => {
    while (retained.length < SAMPLES) await Promise.all([visit(clients++), sleep(PAUSE_MS)])
  })()
  for (let sample = 1; sample <= SAMPLES; sample++) {
    const dueMs = startMs + (DURATION_MS * sample) / SAMPLES
    await Promise.race([load, sleep(Math.max(0, dueMs - performance.now()))])
    resident.push(residentMb(node.pid))
    const threads = await node.collect()
    retained.push(retainedMb(threads))
    const sizes = `${resident.at(-1).toFixed()} MB resident, ${retained.at(-1).toFixed(1)} MB after a collection`
    process.stdout.write(`${sample}/${SAMPLES}: ${clients} clients, ${threads.length} threads, ${sizes}\n`)
  }
  await load
  for (const [name, values] of Object.entries({ resident, retained })) {
    process.stdout.write(`${name} memory grew by ${(100 * growth(values)).toFixed(1)} % in the second half\n`)
    expect.soft(growth(values), name).toBeLessThan(0.05)
  }
})
