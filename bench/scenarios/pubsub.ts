/** Topics over the client protocol, compared with NATS. */
import { runTopics } from '../load/run-load.ts'
import type { TopicsPlan } from '../load/topics-plan.ts'
import type { LoadResult } from '../load/types.ts'
import type { Cluster } from '../systems/types.ts'
import { inTurns, samplesOf, type Turns } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { LIBRARY } from './clients.ts'
import { CLIENT_WARM_UP_SECONDS, withCpu } from './common.ts'
import { describeLoad, rateRow, ratioTarget } from './load-rows.ts'

const SUBSCRIBERS = [1, 10, 100]
const SUBSCRIBERS_SHORT = [1, 10]
const SIZES = { '100 B': 100, '10 KB': 10_000 } as const
/** The rate at which the latency of messages is measured. */
const PER_SECOND = 1_000
/** A single process receives everything. With more than this a second, it would measure itself: half of a core. */
const RECEIVED_MAX = 20_000
const RECEIVED_BYTES_MAX = 50e6
const LATENCY: Target = { of: ['nats'], statistic: 'median', at: 'most', bound: 1.5 }
const RATE = ratioTarget(0.4, ['nats'])

export const pubsub: Scenario = {
  name: 'pubsub',
  title: 'Pub/sub',
  method: `One client publishes through the leader to subscribers on all three nodes. Delivery latency is measured at ${PER_SECOND} messages per second; for throughput, a message counts when every subscriber has it. All clients are in one process, which limits throughput with many subscribers. NATS is one server.`,
  systems: ['debros', 'nats'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  const rows: Row[] = []
  for (const [size, bytes] of Object.entries(SIZES)) {
    for (const subscribers of bench.options.clients ??
      (bench.options.short ? SUBSCRIBERS_SHORT : SUBSCRIBERS)) {
      const what = `${size}, ${subscribers} subscriber${subscribers === 1 ? '' : 's'}`
      const id = `${bytes}-${subscribers}`
      bench.note(what)
      const measure = (plan: Partial<TopicsPlan>): Promise<Turns<LoadResult>> =>
        inTurns(bench, clusters, (cluster) => sample(bench, cluster, { bytes, subscribers, ...plan }))
      const receivedMax = Math.min(RECEIVED_MAX, RECEIVED_BYTES_MAX / bytes)
      const perSecond = Math.min(PER_SECOND, Math.floor(receivedMax / subscribers))
      const row = latencyRow(id, what, await measure({ perSecond }))
      // The target is for the full rate.
      rows.push(
        perSecond === PER_SECOND
          ? { ...row, target: LATENCY }
          : { ...row, label: `${row.label}, ${perSecond}/s` },
      )
      rows.push(rateRow({ id: `rate-${id}`, label: `messages, ${what}`, target: RATE }, await measure({})))
    }
  }
  return { rows }
}

function latencyRow(id: string, what: string, turns: Turns<LoadResult>): Row {
  return {
    id: `p99-${id}`,
    label: `p99 delivery latency, ${what}`,
    unit: 'ms',
    better: 'lower',
    samples: samplesOf(turns, ({ latency }) => latency.p99),
    details: Object.fromEntries([...turns].map(([system, results]) => [system, describeLoad(results)])),
  }
}

async function sample(
  bench: Bench,
  cluster: Cluster,
  plan: Pick<TopicsPlan, 'bytes' | 'subscribers' | 'perSecond'>,
): Promise<LoadResult> {
  const leader = await cluster.leader()
  const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)]
  const addresses = nodes.map(({ address, raftAddress = address }) => raftAddress)
  const system = cluster.api === 'nats' ? 'nats' : 'debros'
  const { seconds } = bench.options
  const warmUpSeconds = Math.max(bench.options.warmUpSeconds, CLIENT_WARM_UP_SECONDS)
  return await withCpu(cluster, () =>
    runTopics({ ...plan, system, library: LIBRARY, addresses, seconds, warmUpSeconds }, bench.signal),
  )
}
