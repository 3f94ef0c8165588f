/** Nine reads for each write, which is typical for programs that store their data in a database. */
import { etcdPut, etcdRange, insert, type Level, pointSelect } from '../load/templates.ts'
import type { WeightedTemplate } from '../load/types.ts'
import { isSelected } from '../options.ts'
import { inSlices, overHttp } from '../slices.ts'
import type { Cluster } from '../systems/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { fillWith, warm } from './common.ts'
import { rateRow } from './load-rows.ts'

const CLIENTS = 64
const ROWS = 1_000
const LEVELS: readonly Level[] = ['weak', 'linearizable']

export const mixed: Scenario = {
  name: 'mixed',
  title: 'Mixed: 90 % reads, 10 % writes',
  method: `${CLIENTS} clients on the leader: nine of ten requests read one of ${ROWS} rows by primary key, the tenth inserts a row.`,
  systems: ['debros', 'against', 'etcd', 'rqlite'],
  short: true,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) await fillWith(bench, cluster, ROWS)
  await warm(bench, clusters, (cluster) => mixOf(cluster, 'linearizable'))
  const rows: Row[] = []
  for (const level of LEVELS)
    if (isSelected(bench.options, level)) rows.push(await mix(bench, clusters, level))
  return { rows }
}

async function mix(bench: Bench, clusters: readonly Cluster[], level: Level): Promise<Row> {
  bench.note(`reads at ${level}`)
  const turns = await inSlices(
    bench,
    clusters,
    overHttp('leader', CLIENTS, (cluster) => mixOf(cluster, level)),
  )
  return rateRow({ id: level, label: `reads at ${level}` }, turns)
}

function mixOf({ api }: Cluster, level: Level): readonly WeightedTemplate[] {
  return api === 'etcd' ? etcdRequests(level) : sqlRequests(level)
}

function sqlRequests(level: Level): WeightedTemplate[] {
  return [
    { template: pointSelect(level, ROWS), weight: 9 },
    { template: insert(), weight: 1 },
  ]
}

function etcdRequests(level: Level): WeightedTemplate[] {
  return [
    { template: etcdRange(ROWS, level !== 'linearizable'), weight: 9 },
    { template: etcdPut(), weight: 1 },
  ]
}
