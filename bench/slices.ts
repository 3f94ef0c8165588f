/**
 * Takes the samples of all systems during the same seconds. A shared machine's speed changes by up to half from one
 * second to the next, so whole samples taken in turn compare moments as much as systems. Here each sample is the sum of
 * short slices, and the systems take turns after every slice.
 */
import { Latencies } from './load/latencies.ts'
import type { LoadProcess } from './load/load-process.ts'
import type { LoadResult, WarmUp } from './load/types.ts'
import type { Work } from './load/work.ts'
import { nextNumbers, withCpu } from './scenarios/common.ts'
import type { Cluster, ClusterNode } from './systems/types.ts'
import { alternate, type Turns } from './turns.ts'
import type { Bench } from './types.ts'
import { isSteady } from './warm-up.ts'

const SLICE_SECONDS = 0.5
/** Uncounted load before each slice, until the queues are full again. */
const LEAD_IN_SECONDS = 0.04
const WARM_UP_SLICES_MAX = 180

export type WorkOf = (cluster: Cluster, leader: ClusterNode) => Work

/**
 * Warms up every system until it is steady, and then takes its samples.
 *
 * @param warmUpRequests The minimum for debros, because its cost has plateaus between V8's compilers
 */
export async function inSlices(
  bench: Bench,
  clusters: readonly Cluster[],
  workOf: WorkOf,
  warmUpRequests = 0,
): Promise<Turns<LoadResult>> {
  const { seconds, pairs } = bench.options
  const count = Math.ceil(seconds / SLICE_SECONDS)
  const leaders = await Promise.all(clusters.map((cluster) => cluster.leader()))
  const used = new Set<LoadProcess>()
  const slice = (cluster: Cluster): Promise<LoadResult> => {
    const work = workOf(cluster, leaders[clusters.indexOf(cluster)] as ClusterNode)
    // Each build's library needs a process of its own, or the code of one would be warmer than the other's.
    const usesLibrary = work.kind === 'library' || (work.kind === 'app' && work.api === 'library')
    const process = bench.loadProcess(usesLibrary ? cluster : undefined)
    used.add(process)
    const timing = { seconds: seconds / count, warmUpSeconds: LEAD_IN_SECONDS, firstNumber: nextNumbers() }
    return withCpu(cluster, () => process.run({ work, ...timing }))
  }
  const warmUps = await warmUp(bench, clusters, slice, warmUpRequests)
  const slices = await alternate(bench, clusters, slice, count * pairs)
  for (const process of used) await process.disconnect()
  const turns = new Map<Cluster['system'], LoadResult[]>()
  for (const [i, cluster] of clusters.entries()) {
    const own = slices[i] ?? []
    const samples = Array.from({ length: pairs }, (_, k) => sumOf(own.slice(k * count, (k + 1) * count)))
    // Otherwise the row would pass off a follower's rate as the leader's.
    const moved = (await cluster.leader()) !== leaders[i] && { 'the leader changed': 1 }
    turns.set(
      cluster.system,
      samples.map((sample) => ({ ...sample, warmUp: warmUps[i], errors: { ...sample.errors, ...moved } })),
    )
  }
  return turns
}

/** A system leaves the rotation when it is steady. If it has idled for long by the end, it gets one more slice. */
async function warmUp(
  bench: Bench,
  clusters: readonly Cluster[],
  slice: (cluster: Cluster) => Promise<LoadResult>,
  requestsMin: number,
): Promise<WarmUp[]> {
  if (bench.options.warmUpSeconds === 0) return []
  const all = clusters.map((cluster) => ({
    cluster,
    slices: [] as LoadResult[],
    total: { seconds: 0, requests: 0, isSteady: false },
  }))
  for (let round = 0; round < WARM_UP_SLICES_MAX; round++) {
    for (const { cluster, slices, total } of all.filter(({ total }) => !total.isSteady)) {
      bench.signal.throwIfAborted()
      const result = await slice(cluster)
      slices.push(result)
      total.seconds += result.seconds + LEAD_IN_SECONDS
      total.requests += result.doneInAll
      total.isSteady = isSteady(slices) && (cluster.root === undefined || total.requests >= requestsMin)
    }
  }
  const rounds = Math.max(...all.map(({ slices }) => slices.length))
  for (const { cluster, slices } of all) if (slices.length < rounds / 2) await slice(cluster)
  return all.map(({ total }) => total)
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
    memoryMb: slices.at(-1)?.memoryMb,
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
