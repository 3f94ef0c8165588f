/** Whether reads on the main thread hold up Raft. */
import { insert, post } from '../load/templates.ts'
import type { RequestTemplate } from '../load/types.ts'
import type { Cluster } from '../systems/types.ts'
import { alternate } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { fillWith, load } from './common.ts'
import { rateRow } from './load-rows.ts'

const READERS = 400
/** Within the budget of a short read. Half as many rows again would leave the main thread to Raft. */
const READ = post('/db/query', [
  'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000) SELECT max(i) FROM n',
])
const SETUPS = [
  { name: 'without workers', threads: '0' },
  { name: 'with workers', threads: '2' },
]

export const readFlood: Scenario = {
  name: 'read-flood',
  title: 'Writes during a flood of short reads',
  method: `${READERS} clients send the leader reads that use most of the budget of a short read, while one client inserts rows. Clusters with and without I/O workers take turns.`,
  systems: ['debros'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters: Cluster[] = []
  for (const { threads } of SETUPS) {
    const cluster = await bench.start('debros', { settings: ['--http-threads', threads] })
    if (cluster === undefined) return { rows: [] }
    await fillWith(bench, cluster, 1_000)
    clusters.push(cluster)
  }
  const sample = async (cluster: Cluster) => {
    const leader = await cluster.leader()
    const send = (clients: number, template: RequestTemplate) =>
      load(bench, [leader], { clients, requests: [{ template, weight: 1 }] })
    const [reads, writes] = await Promise.all([send(READERS, READ), send(1, insert())])
    return { reads, writes }
  }
  const before = await sumOfTerms(clusters)
  await alternate(bench, clusters, sample, 1)
  const samples = await alternate(bench, clusters, sample)
  const rows = (['reads', 'writes'] as const).flatMap((kind) =>
    SETUPS.map(({ name, threads }, i) =>
      rateRow(
        { id: `${kind}-${threads}`, label: `${kind}, ${name}` },
        new Map([['debros', (samples[i] ?? []).map((one) => one[kind])]]),
      ),
    ),
  )
  const [alone = [], helped = []] = samples.map((all) => all.map(({ writes }) => writes.latency.p50))
  const ratios = alone.map((ms, i) => ms / (helped[i] as number))
  rows.push(atMost(3, 'write latency, without / with workers', ratios))
  rows.push(atMost(0, 'elections', [(await sumOfTerms(clusters)) - before]))
  return { rows }
}

function atMost(bound: number, label: string, samples: readonly number[]): Row {
  const target = { of: 'debros', statistic: 'median', at: 'most', bound } as const
  return { id: label, label, unit: '', better: 'lower', samples: { debros: samples }, target }
}

async function sumOfTerms(clusters: readonly Cluster[]): Promise<number> {
  let sum = 0
  for (const cluster of clusters) {
    const response = await fetch(`http://${(await cluster.leader()).address}/status`)
    sum += Number(((await response.json()) as { store: { raft: { term: unknown } } }).store.raft.term)
  }
  return sum
}
