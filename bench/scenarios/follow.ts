/** How much subscribers of key feeds slow down writers, and how soon they receive changes. */
import { runFollowers } from '../load/run-load.ts'
import type { LoadResult } from '../load/types.ts'
import type { Cluster } from '../systems/types.ts'
import { inTurns, samplesOf } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { LIBRARY } from './clients.ts'
import { CLIENT_WARM_UP_SECONDS, withCpu } from './common.ts'
import { describeLoad, rateRow } from './load-rows.ts'

const FOLLOWERS = [1, 100, 1_000]
/** The rate at which the latency of events is measured. */
const PER_SECOND = 1_000
const TARGET: Target = { of: 'debros', statistic: 'median', at: 'most', bound: 10 }

export const follow: Scenario = {
  name: 'follow',
  title: 'Change feeds: watching keys',
  method: `The time from the acknowledgement of a write to its event, at ${PER_SECOND} writes a second. Each subscriber watches its own prefix, and every write matches one prefix. All clients are in one process.`,
  systems: ['debros', 'against'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  bench.note('warming up')
  for (const cluster of clusters) await sample(bench, cluster, 1, undefined)
  const rows: Row[] = []
  for (const followers of [0, ...(bench.options.clients ?? FOLLOWERS)]) {
    const what = `${followers} subscriber${followers === 1 ? '' : 's'}`
    bench.note(what)
    const measure = (perSecond?: number) =>
      inTurns(bench, clusters, (cluster) => sample(bench, cluster, followers, perSecond))
    rows.push(rateRow({ id: `writes-${followers}`, label: `writes, ${what}` }, await measure()))
    if (followers === 0) continue
    const turns = await measure(PER_SECOND)
    rows.push({
      ...{ id: `p99-${followers}`, label: `p99 event latency, ${what}`, unit: 'ms', better: 'lower' },
      samples: samplesOf(turns, ({ latency }) => latency.p99),
      target: TARGET,
      details: Object.fromEntries([...turns].map(([system, results]) => [system, describeLoad(results)])),
    })
  }
  return { rows }
}

async function sample(
  bench: Bench,
  cluster: Cluster,
  followers: number,
  perSecond: number | undefined,
): Promise<LoadResult> {
  const leader = await cluster.leader()
  const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)]
  const addresses = nodes.map(({ address, raftAddress = address }) => raftAddress)
  const { seconds } = bench.options
  const warmUpSeconds = Math.max(bench.options.warmUpSeconds, CLIENT_WARM_UP_SECONDS)
  const plan = { library: LIBRARY, addresses, followers, seconds, warmUpSeconds }
  return await withCpu(cluster, () =>
    runFollowers({ ...plan, ...(perSecond !== undefined && { perSecond }) }, bench.signal),
  )
}
