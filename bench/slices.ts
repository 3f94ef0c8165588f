/**
 * Takes the samples of all systems during the same seconds. A shared machine's speed changes by up to half from one
 * second to the next, so whole samples taken in turn compare moments as much as systems. Here each sample is the sum of
 * short slices, and the systems take turns after every slice.
 */
import { Latencies } from './load/latencies.ts'
import type { LoadProcess } from './load/load-process.ts'
import type { LoadResult } from './load/types.ts'
import type { Work } from './load/work.ts'
import { nextNumbers, warmSeconds, withCpu } from './scenarios/common.ts'
import type { Cluster, ClusterNode } from './systems/types.ts'
import { alternate, type Turns } from './turns.ts'
import type { Bench } from './types.ts'

const SLICE_SECONDS = 0.2
/** Uncounted load before each slice, until the queues are full again. */
const LEAD_IN_SECONDS = 0.04
const WARM_UP_SLICE_SECONDS = 1

export type WorkOf = (cluster: Cluster, leader: ClusterNode) => Work

/** @param warmUp Seconds of load for the JIT compiler in debros. Every system also gets the options' warm-up */
export async function inSlices(
  bench: Bench,
  clusters: readonly Cluster[],
  workOf: WorkOf,
  warmUp = 0,
  warmUpOf = workOf,
): Promise<Turns<LoadResult>> {
  const { seconds, warmUpSeconds, pairs } = bench.options
  const leaders = await Promise.all(clusters.map((cluster) => cluster.leader()))
  const used = new Set<LoadProcess>()
  const run = (some: readonly Cluster[], total: number, count: number, rounds: number, of = workOf) => {
    const slice = (cluster: Cluster): Promise<LoadResult> => {
      const work = of(cluster, leaders[clusters.indexOf(cluster)] as ClusterNode)
      // Each build's library needs a process of its own, or the code of one would be warmer than the other's.
      const usesLibrary = work.kind === 'library' || (work.kind === 'app' && work.api === 'library')
      const process = bench.loadProcess(usesLibrary ? cluster : undefined)
      used.add(process)
      const timing = { seconds: total / count, warmUpSeconds: LEAD_IN_SECONDS, firstNumber: nextNumbers() }
      return withCpu(cluster, () => process.run({ work, ...timing }))
    }
    return alternate(bench, some, slice, count * rounds)
  }
  const builds = clusters.filter(({ root }) => root !== undefined)
  const warm = warmSeconds(bench, warmUp)
  if (warm > 0) await run(builds, warm, Math.ceil(warm / WARM_UP_SLICE_SECONDS), 1, warmUpOf)
  if (warmUpSeconds > 0) await run(clusters, warmUpSeconds, 1, 1)
  const count = Math.ceil(seconds / SLICE_SECONDS)
  const slices = await run(clusters, seconds, count, pairs)
  for (const process of used) await process.disconnect()
  const turns = new Map<Cluster['system'], LoadResult[]>()
  for (const [i, cluster] of clusters.entries()) {
    const own = slices[i] ?? []
    const samples = Array.from({ length: pairs }, (_, k) => sumOf(own.slice(k * count, (k + 1) * count)))
    // Otherwise the row would pass off a follower's rate as the leader's.
    const moved = (await cluster.leader()) !== leaders[i] && { 'the leader changed': 1 }
    turns.set(
      cluster.system,
      samples.map((sample) => ({ ...sample, errors: { ...sample.errors, ...moved } })),
    )
  }
  return turns
}

export function sumOf(slices: readonly LoadResult[]): LoadResult {
  const sum = (pick: (slice: LoadResult) => number): number =>
    slices.reduce((total, slice) => total + pick(slice), 0)
  const latencies = new Latencies()
  const errors: Record<string, number> = {}
  for (const slice of slices) {
    for (const ms of slice.latencies ?? []) latencies.add(ms)
    for (const [what, count] of Object.entries(slice.errors)) errors[what] = (errors[what] ?? 0) + count
  }
  const [seconds, done, doneInAll] = [sum((s) => s.seconds), sum((s) => s.done), sum((s) => s.doneInAll)]
  const cpu = sum((slice) => (slice.cpuMicroseconds ?? 0) * slice.doneInAll)
  return {
    ...{ seconds, done, doneInAll, errors, perSecond: done / seconds, latency: latencies.summary() },
    ...(cpu > 0 && { cpuMicroseconds: cpu / doneInAll }),
    generatorCpuSeconds: sum((slice) => slice.generatorCpuSeconds),
  }
}

/** The same requests from every client, to the leader or a follower. */
export function overHttp(
  place: 'leader' | 'follower',
  inFlight: number,
  requestsOf: (cluster: Cluster) => Extract<Work, { kind: 'http' }>['requests'],
): WorkOf {
  return (cluster, leader) => {
    const { address } =
      place === 'leader' ? leader : (cluster.nodes.find((node) => node !== leader) ?? leader)
    return { kind: 'http', address, inFlight, requests: requestsOf(cluster) }
  }
}
