/** V8 flags and collections that make the process safer or smaller. */
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Allowed heap growth, as a percentage of the heap size after the last full collection. */
const GROWTH_PERCENT = { min: 30, max: 200 }
const ADJUST_MS = 1_000

/**
 * Lets a small heap grow to three times its size before the next full collection. A large heap grows by about
 * `heapGrowthBytes`. Otherwise garbage takes more than a gigabyte while large files are loaded.
 *
 * By default V8 derives that factor from how fast the program allocates. It ignores buffers there but counts
 * them towards the limit, and most of a node's data is in buffers. During bulk writes, it collected a heap of
 * 30 MB every 100 ms because of 8 MB of buffers. In return, a node takes 40 to 90 MB more memory during such
 * writes.
 *
 * Buffers also count as part of the heap here. Counted separately, every 64 MB of new ones would trigger a
 * full collection: several a second, and useless, since buffers are not what is marked.
 */
export function growHeapBeforeCollecting(heapGrowthBytes: number): void {
  let percent = 0
  const adjust = (): void => {
    const { used_heap_size, external_memory } = getHeapStatistics()
    const wanted = Math.round((100 * heapGrowthBytes) / (used_heap_size + external_memory))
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

/** The semi-space size that bin/debros sets. */
const SEMI_SPACE_MB = 16

/** On a small machine, shrinks the young generations of threads that start later. The flag overrides their own limits. */
export function limitYoungGenerations(semiSpaceMb: number): void {
  if (semiSpaceMb < SEMI_SPACE_MB) setFlagsFromString(`--max-semi-space-size=${semiSpaceMb}`)
}

/** V8's measure is roughly the bytes of machine code that a function has run through. Its default is 13 million. */
const WASM_TIERING_BUDGET = 400_000_000

/**
 * Lets V8 optimize SQLite later. SQLite's two largest functions reach the default within the first hundred statements,
 * while a node starts. Optimizing them takes a quarter of a second of CPU time and 20 MB, which the process keeps.
 * Under load, the new limit is reached within a few seconds. Call this before SQLite is compiled.
 */
export function optimizeSqliteLater(): void {
  setFlagsFromString(`--wasm-tiering-budget=${WASM_TIERING_BUDGET}`)
}

/** For each major version of Node, the first minor version verified to have the `BaselineOutOfLinePrologue` fix. */
const BASELINE_FIXED_IN: Readonly<Record<number, number>> = { 24: 24, 26: 15 }

/** Whether V8's baseline compiler can crash the garbage collector: https://github.com/nodejs/node/issues/62393. */
export function hasBaselineCrash(version = process.versions.node): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major <= 26 && minor < (BASELINE_FIXED_IN[major] ?? Number.POSITIVE_INFINITY)
}

/** Turns the baseline compiler off where it is not safe. */
export function avoidBaselineCrash(): void {
  if (hasBaselineCrash()) setFlagsFromString('--no-sparkplug')
}

/**
 * Frees memory that was only needed while the program was being loaded: sources and compiler data. V8 would
 * keep it, together with a large young generation, until the heap has grown by as much again, which takes
 * hours on an idle node. Call this while no other thread runs JavaScript, because this kind of collection
 * waits for them.
 */
export function releaseStartupMemory(): void {
  setFlagsFromString('--expose-gc')
  // The flag applies to contexts created from now on.
  const collect: unknown = runInNewContext('gc')
  setFlagsFromString('--no-expose-gc')
  // Only this type of collection also returns free pages to the system.
  if (typeof collect === 'function') collect({ type: 'major', flavor: 'last-resort' })
}
