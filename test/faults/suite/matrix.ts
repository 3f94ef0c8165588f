/** The default selection of runs. */
import { createPrng } from '../../../src/base/index.ts'
import { shuffled } from './nemeses/index.ts'
import type { RunOptions } from './options.ts'
import { FOUND } from './seeds.ts'

/**
 * First the runs that have found bugs, then all workloads under each nemesis, then under pairs of nemeses, repeated in
 * changing order.
 */
export function* matrix(options: RunOptions): Generator<RunOptions> {
  const { nemeses } = options
  for (const { workloads, nemeses: faults, nodes, seconds, seed } of FOUND) {
    if (faults.every((name) => nemeses.includes(name)))
      yield { workloads, nemeses: faults, nodes: Math.max(nodes, options.nodes), seconds, seed }
  }
  const prng = createPrng(options.seed)
  const next = (names: readonly string[]): RunOptions => ({
    ...options,
    nemeses: names,
    seed: prng.between(0, 1e6),
  })
  for (const name of shuffled(prng, nemeses)) yield next([name])
  const pairs = nemeses.flatMap((name, i) => nemeses.slice(i + 1).map((other) => [name, other]))
  do for (const pair of shuffled(prng, pairs)) yield next(pair)
  while (pairs.length > 0)
}

/** Puts faults of the same kind into different groups, so that each group has some of every kind. */
const GROUPS = 3
const GROUP_SECONDS = 40

/** These get short runs of their own: they need many writes a second, which other faults and clients would prevent. */
const SEPARATE = [
  { workloads: ['retries'], nemeses: ['fill-disks'], seconds: 20 },
  { workloads: ['pages'], nemeses: ['checkpoints', 'outages'], seconds: 20 },
]

export function quick(options: RunOptions): readonly RunOptions[] {
  const separate = SEPARATE.map((run) => ({
    ...options,
    ...run,
    nemeses: run.nemeses.filter((name) => options.nemeses.includes(name)),
  })).filter(
    (run) => run.nemeses.length > 0 && run.workloads.every((name) => options.workloads.includes(name)),
  )
  const remaining = (kind: 'workloads' | 'nemeses') =>
    options[kind].filter((name) => !separate.some((run) => run[kind].includes(name)))
  const [others, nemeses] = [remaining('workloads'), remaining('nemeses')]
  const groups = Array.from({ length: GROUPS }, (_, group) => ({
    ...options,
    workloads: others.length > 0 ? others : options.workloads,
    nemeses: nemeses.filter((_name, i) => i % GROUPS === group),
    seconds: GROUP_SECONDS,
    seed: options.seed + group,
  }))
  const runs = [...groups, ...separate].filter((run) => run.nemeses.length > 0)
  return runs.length > 0 ? runs : groups.slice(0, 1)
}
