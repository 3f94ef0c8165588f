/** The tables in docs/performance.md and the README: the main rows of other scenarios, on the same clusters. */

import { etcdRange, type Level, pointSelect } from '../load/templates.ts'
import type { Work } from '../load/work.ts'
import { isSelected } from '../options.ts'
import { nameOf } from '../report/document.ts'
import { inSlices, overHttp, type WorkOf } from '../slices.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import type { Bench, Findings, Plot, Row, Scenario, Target } from '../types.ts'
import { APP_CASES, appRows, WITH_GATEWAY } from './app.ts'
import { fillWith, libraryOf } from './common.ts'
import { failoverRow, KILL, STOP } from './failover.ts'
import { countOf, rateRow, ratioTarget, seriesOf } from './load-rows.ts'
import { readsOf } from './reads.ts'
import { writesOf } from './writes.ts'

const MANY = 64
const KEYS = 1_000

export const overview: Scenario = {
  name: 'overview',
  title: 'Overview',
  method: 'The main rows of `app`, `writes`, `reads`, `clients` and `failover`, on the same clusters.',
  systems: ['debros', 'against', 'rqlite', 'etcd'],
  short: false,
  run,
}

interface Case extends Pick<Row, 'id' | 'label'> {
  readonly target: Target
  /** See {@link inSlices}. More where a row is the first to use some code. */
  readonly warmUp: number
  readonly workOf: WorkOf
}

function writes(clients: number, wanted: number, warmUp: number): Case {
  const names = { id: `writes-${clients}`, label: `Inserts, ${countOf(clients)}` }
  const workOf = overHttp('leader', clients, writesOf)
  return { ...names, target: ratioTarget(wanted, ['rqlite']), warmUp, workOf }
}

function reads(level: Level, place: 'leader' | 'follower', wanted: number, warmUp: number): Case {
  const names = { id: `reads-${place}-${level}`, label: `Point reads, 1 client, ${level}, ${place}` }
  const workOf = overHttp(place, 1, (cluster) => readsOf(cluster, level))
  return { ...names, target: ratioTarget(wanted, ['rqlite']), warmUp, workOf }
}

type Operation = 'sql-insert' | 'kv-put' | 'kv-get'

/** The peers get the same work over HTTP. */
function library(operation: Operation, name: string): Case {
  const gets = ({ api }: Cluster) => [
    { template: api === 'etcd' ? etcdRange(KEYS) : pointSelect('linearizable', KEYS), weight: 1 },
  ]
  const ofPeers = overHttp('leader', MANY, operation === 'kv-get' ? gets : writesOf)
  const workOf: WorkOf = (cluster, leader) =>
    cluster.root === undefined
      ? ofPeers(cluster, leader)
      : libraryWork(cluster, leader, operation, operation === 'kv-get')
  const names = { id: `library-${operation}`, label: `Library: ${name}, ${countOf(MANY)}` }
  return { ...names, target: ratioTarget(1), warmUp: 30_000, workOf }
}

function libraryWork(cluster: Cluster, leader: ClusterNode, operation: Operation, repeats: boolean): Work {
  return {
    ...{ kind: 'library', operation, inFlight: MANY, library: libraryOf(cluster) },
    ...{ bootstrapPeers: [leader.clientAddress ?? ''], httpAddress: leader.address },
    ...(repeats && { numbers: KEYS }),
  }
}

/** Many clients come first, because they warm up the code sooner. */
const CASES: readonly Case[] = [
  writes(MANY, 1.3, 50_000),
  writes(1, 1.2, 0),
  reads('weak', 'leader', 1, 0),
  reads('linearizable', 'leader', 0.8, 15_000),
  reads('weak', 'follower', 0.7, 25_000),
  library('sql-insert', 'inserts'),
  library('kv-put', 'puts'),
  library('kv-get', 'gets'),
]

const APP = APP_CASES.filter(
  ({ api, id }) => api === 'rqlite' || (api !== 'hrana' && id.endsWith('mixed-33')),
).map((appCase) => ({ ...appCase, id: `app-${appCase.id}`, label: `App: ${appCase.label}` }))

const FAILURES = [
  { failure: STOP, id: 'clean-stop', target: { of: ['etcd'], statistic: 'median', at: 'most', bound: 3 } },
  { failure: KILL, id: 'kill' },
] as const

async function run(bench: Bench): Promise<Findings> {
  const rows: Row[] = []
  try {
    await measure(bench, rows)
    return { rows, plots: [plotOf(rows)] }
  } catch (error) {
    bench.signal.throwIfAborted()
    // The earlier rows took minutes, and are still valid.
    return { rows, failure: (error as Error).message }
  }
}

async function measure(bench: Bench, rows: Row[]): Promise<void> {
  const wants = ({ id }: Pick<Row, 'id'>): boolean => isSelected(bench.options, id)
  const clusters = await bench.startAll(WITH_GATEWAY)
  rows.push(...(await appRows(bench, clusters, APP)))
  for (const cluster of clusters) await fillWith(bench, cluster, KEYS)
  for (const { warmUp, workOf, ...row } of CASES.filter(wants)) {
    bench.note(row.label)
    if (row.id === 'library-kv-get') for (const cluster of clusters) await putKeys(bench, cluster)
    rows.push(rateRow(row, await inSlices(bench, clusters, workOf, warmUp)))
  }
  // Last, because restarted nodes are cold.
  for (const { failure, ...row } of FAILURES.filter(wants)) {
    const label = `Time without writes after a ${failure.label} of the leader`
    rows.push({ ...(await failoverRow(bench, clusters, failure)), ...row, label })
  }
}

async function putKeys(bench: Bench, cluster: Cluster): Promise<void> {
  if (cluster.root === undefined) return
  const work = libraryWork(cluster, await cluster.leader(), 'kv-put', true)
  const process = bench.loadProcess(cluster)
  for (let firstNumber = 0; firstNumber < KEYS; ) {
    const { doneInAll, errors } = await process.run({ work, firstNumber, seconds: 0.3, warmUpSeconds: 0 })
    if (Object.keys(errors).length > 0) throw new Error(`puts failed: ${JSON.stringify(errors)}`)
    firstNumber += doneInAll
  }
  await process.disconnect()
}

const PLOTTED = new Map([
  ['app-rqlite-reads-33', 'app, reads'],
  ['app-rqlite-mixed-33', 'app, 10 % writes'],
  ['app-rqlite-cold', 'app, cold'],
  ['writes-64', 'inserts'],
  ['reads-leader-weak', '1 client, reads'],
])

function plotOf(rows: readonly Row[]): Plot {
  const plotted = [...PLOTTED.keys()].flatMap((id) => rows.filter((row) => row.id === id))
  const labels = plotted.map(({ id }) => PLOTTED.get(id) ?? id)
  return {
    name: 'overview',
    title: 'Throughput of three nodes on one machine',
    kind: 'bars',
    x: { label: 'median and range of the samples' },
    y: { label: 'requests/s' },
    series: seriesOf(plotted, labels)
      .filter(({ system }) => system !== 'twin' && system !== 'etcd')
      .map((series) => ({ ...series, name: nameOf(series.system ?? 'debros') })),
  }
}
