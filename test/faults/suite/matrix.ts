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

/** These get a short run of their own: they need many writes a second, which other faults and clients would prevent. */
const STORAGE = { workloads: ['pages'], nemeses: ['checkpoints', 'outages'], seconds: 20 }

export function quick(options: RunOptions): readonly RunOptions[] {
  const wanted = STORAGE.nemeses.filter((name) => options.nemeses.includes(name))
  const isApart = wanted.length > 0 && STORAGE.workloads.every((name) => options.workloads.includes(name))
  const others = options.workloads.filter((name) => !isApart || !STORAGE.workloads.includes(name))
  const nemeses = options.nemeses.filter((name) => !isApart || !wanted.includes(name))
  const groups = Array.from({ length: GROUPS }, (_, group) => ({
    ...options,
    workloads: others.length > 0 ? others : options.workloads,
    nemeses: nemeses.filter((_name, i) => i % GROUPS === group),
    seconds: GROUP_SECONDS,
    seed: options.seed + group,
  }))
  const storage = isApart ? [{ ...options, ...STORAGE, nemeses: wanted }] : []
  const runs = [...groups, ...storage].filter((run) => run.nemeses.length > 0)
  return runs.length > 0 ? runs : groups.slice(0, 1)
}
