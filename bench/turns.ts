/**
 * A B B A: machines are noisy, so the systems are measured in turns within one run, and compared pair by pair. Every
 * other round runs in reverse order, and the order rotates, so that each system has every place equally often.
 * No cluster is suspended between its turns: that raises its p99 latency.
 */
import type { Cluster } from './systems/types.ts'
import type { Bench, SystemName } from './types.ts'

export type Turns<T> = ReadonlyMap<SystemName, readonly T[]>

/** {@link alternate}, for one cluster of each system. */
export async function inTurns<T>(...given: Parameters<typeof alternate<T>>): Promise<Turns<T>> {
  const [, clusters] = given
  const samples = await alternate(...given)
  return new Map(clusters.map(({ system }, i) => [system, samples[i] ?? []]))
}

/** Takes `pairs` samples of each cluster, in turns. */
export async function alternate<T>(
  bench: Bench,
  clusters: readonly Cluster[],
  measure: (cluster: Cluster) => Promise<T>,
  pairs = bench.options.pairs,
): Promise<readonly (readonly T[])[]> {
  const samples = clusters.map((): T[] => [])
  for (let pair = 0; pair < pairs; pair++) {
    const entries = [...clusters.entries()]
    const first = Math.floor(pair / 2) % entries.length
    const order = [...entries.slice(first), ...entries.slice(0, first)]
    for (const [i, cluster] of pair % 2 === 0 ? order : order.reverse()) {
      bench.signal.throwIfAborted()
      samples[i]?.push(await measure(cluster))
    }
  }
  return samples
}

export function samplesOf<T>(
  turns: Turns<T>,
  pick: (sample: T) => number,
): Partial<Record<SystemName, readonly number[]>> {
  return Object.fromEntries([...turns].map(([system, samples]) => [system, samples.map(pick)]))
}
