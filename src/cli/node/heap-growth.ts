import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** How much the heap may grow, in percent of what the last full collection left. */
const GROWTH_PERCENT = { min: 30, max: 200 }
/** A large heap grows by about this much. Otherwise garbage takes more than a gigabyte while large files are loaded. */
const GROWTH_BYTES = 300e6
const ADJUST_MS = 1_000

/**
 * Lets a small heap grow to three times its size before the next full collection.
 *
 * By default V8 derives that factor from how fast the program allocates. It ignores buffers there but counts
 * them towards the limit, and most of a node's data is in buffers. During bulk writes, it collected a heap of
 * 30 MB every 100 ms because of 8 MB of buffers. In return, a node takes 40 to 90 MB more memory during such
 * writes.
 *
 * Buffers also count as part of the heap here. Counted separately, every 64 MB of new ones would trigger a
 * full collection: several a second, and useless, since buffers are not what is marked.
 */
export function growHeapBeforeCollecting(): void {
  let percent = 0
  const adjust = (): void => {
    const { used_heap_size, external_memory } = getHeapStatistics()
    const wanted = Math.round((100 * GROWTH_BYTES) / (used_heap_size + external_memory))
    const next = Math.min(GROWTH_PERCENT.max, Math.max(GROWTH_PERCENT.min, wanted))
    if (next !== percent) setFlagsFromString(`--heap-growing-percent=${next}`)
    percent = next
  }
  adjust()
  setInterval(adjust, ADJUST_MS).unref()
  // Older versions of Node do not know this flag and print an error.
  if (Number.parseInt(process.versions.node, 10) >= 24)
    setFlagsFromString('--external-memory-accounted-in-global-limit')
}
