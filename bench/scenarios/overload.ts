/** Twice the load that the system can handle: how much is admitted and refused, and how fast the system recovers. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { LoadResult } from '../load/types.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import { inTurns, samplesOf, type Turns } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { createTable, load, nodeAt } from './common.ts'
import { writesOf } from './writes.ts'

/** More clients do not increase the size of write batches. */
const CLIENTS = 256
const FACTOR = 2
/** So many that unanswered requests do not hold back the others. */
const OVERLOAD_CLIENTS = 2_000
const AFTER = { perSecond: 100, clients: 8, seconds: 2, warmUpSeconds: 0 }
const BUSY = 'HTTP 503'

export const overload: Scenario = {
  name: 'overload',
  title: 'Overload: writes at twice the capacity',
  method: `${CLIENTS} clients determine the capacity. Then ${FACTOR} times as many writes arrive over ${OVERLOAD_CLIENTS.toLocaleString('en-US')} connections, without waiting for responses; after that, ${AFTER.perSecond} per second. Latency counts from when each write was due.`,
  systems: ['debros', 'against', 'etcd', 'rqlite'],
  short: true,
  run,
}

interface Flood {
  readonly leader: ClusterNode
  readonly before: LoadResult
  readonly during: LoadResult
}

interface Sample extends Flood {
  readonly after: LoadResult
  readonly leaderKept: boolean
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) if (cluster.api === 'rqlite') await createTable(cluster)
  const turns = await inTurns(bench, clusters, (cluster) => sample(bench, cluster))
  return {
    rows: [
      admitted(turns),
      row('latency', 'acknowledged writes, p99', turns, 'ms', 'lower', ({ during }) => during.latency.p99),
      row(
        'shed',
        'share rejected with 503',
        turns,
        '',
        'higher',
        ({ during }) => (during.errors[BUSY] ?? 0) / answersOf(during),
      ),
      row(
        'failed',
        'share failed otherwise',
        turns,
        '',
        'lower',
        ({ during }) => (failuresOf(during) - (during.errors[BUSY] ?? 0)) / answersOf(during),
      ),
      row('leader', 'rounds with a change of leader', turns, '', 'lower', ({ leaderKept }) =>
        leaderKept ? 0 : 1,
      ),
      row('after', 'slowest write right after', turns, 'ms', 'lower', ({ after }) => after.latency.max),
    ],
  }
}

/** Only the first row, on clusters that have the table. */
function admitted(turns: Turns<Flood>): Row {
  const share = ({ before, during }: Flood): number => during.perSecond / before.perSecond
  return row('admitted', 'acknowledged writes / capacity', turns, '', 'higher', share, describe)
}

async function flood(bench: Bench, cluster: Cluster): Promise<Flood> {
  const leader = await nodeAt(cluster, 'leader')
  const requests = writesOf(cluster)
  // Time to accept the connections, and for the queues to fill, or to empty after the previous sample.
  const warmUpSeconds = Math.max(bench.options.warmUpSeconds, 1)
  const before = await load(bench, [leader], { clients: CLIENTS, requests, warmUpSeconds })
  const during = await load(bench, [leader], {
    clients: OVERLOAD_CLIENTS,
    requests,
    perSecond: FACTOR * before.perSecond,
    warmUpSeconds,
    // In less time, the queues would absorb most of the excess.
    seconds: Math.max(bench.options.seconds, 2),
  })
  return { leader, before, during }
}

async function sample(bench: Bench, cluster: Cluster): Promise<Sample> {
  const flooded = await flood(bench, cluster)
  const after = await load(bench, [flooded.leader], { ...AFTER, requests: writesOf(cluster) })
  return { ...flooded, after, leaderKept: await leadsStill(cluster, flooded.leader) }
}

async function leadsStill(cluster: Cluster, leader: ClusterNode): Promise<boolean> {
  await sleep(100)
  return (await cluster.leader()) === leader
}

function failuresOf({ errors }: LoadResult): number {
  return Object.values(errors).reduce((sum, count) => sum + count, 0)
}

function answersOf(result: LoadResult): number {
  return Math.max(1, result.done + failuresOf(result))
}

function row<T>(
  id: string,
  label: string,
  turns: Turns<T>,
  unit: string,
  better: Row['better'],
  pick: (sample: T) => number,
  details?: (sample: T) => string,
): Row {
  const last = [...turns].map(([system, samples]) => [system, samples.at(-1)] as const)
  return {
    id,
    label,
    unit,
    better,
    samples: samplesOf(turns, pick),
    ...(details && {
      details: Object.fromEntries(
        last.map(([system, one]) => [system, one === undefined ? '' : details(one)]),
      ),
    }),
  }
}

function describe({ before, during }: Flood): string {
  const perSecond = (result: LoadResult): string => `${Math.round(result.perSecond)}/s`
  const share = Math.round((100 * during.generatorCpuSeconds) / during.seconds)
  return `capacity ${perSecond(before)}, offered ${Math.round(FACTOR * before.perSecond)}/s, acknowledged ${perSecond(during)}; p50 ${during.latency.p50.toFixed(0)} ms (before ${before.latency.p50.toFixed(0)} ms); generator ${share} % of a core`
}
