/** The table in docs/performance.md and the README: the main rows of other scenarios, on clusters that start once. */
import { etcdRange, type Level, pointSelect } from '../load/templates.ts'
import type { Work } from '../load/work.ts'
import { isSelected } from '../options.ts'
import { PEERS } from '../report/statistics.ts'
import { inSlices, overHttp, type WorkOf } from '../slices.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { APP_CASES, appRows, WITH_GATEWAY } from './app.ts'
import { fillWith, libraryOf } from './common.ts'
import { cleanStopRow } from './failover.ts'
import { countOf, rateRow, ratioTarget } from './load-rows.ts'
import { mixOf } from './mixed.ts'
import { admittedRow } from './overload.ts'
import { readsOf } from './reads.ts'
import { writesOf } from './writes.ts'

const MANY = 64
const KEYS = 1_000

export const overview: Scenario = {
  name: 'overview',
  title: 'Overview',
  method:
    'The main rows of `app`, `writes`, `mixed`, `reads`, `clients`, `overload` and `failover`, on the same clusters. The floor is a bare Node program with the same I/O and SQL.',
  systems: ['debros', 'against', 'floor', 'rqlite', 'etcd'],
  short: false,
  run,
}

interface Case extends Pick<Row, 'id' | 'label'> {
  /** The ratio to the better peer. */
  readonly wanted: number
  /** Seconds. Longer where a row is the first to use some code. */
  readonly warmUp: number
  readonly workOf: WorkOf
  /** The load of the warm-up. @default `workOf` */
  readonly warmUpOf?: WorkOf
}

function writes(clients: number, wanted: number, warmUp: number): Case {
  const names = { id: `writes-${clients}`, label: `Writes: ${countOf(clients)}` }
  return { ...names, wanted, warmUp, workOf: overHttp('leader', clients, writesOf) }
}

function mixed(level: Level, warmUp: number): Case {
  const names = { id: `mixed-${level}`, label: `Mixed: ${level} reads, ${countOf(MANY)}` }
  return {
    ...names,
    wanted: 1.2,
    warmUp,
    workOf: overHttp('leader', MANY, (cluster) => mixOf(cluster, level)),
  }
}

function reads(level: Level, place: 'leader' | 'follower', warmUp: number): Case {
  const names = { id: `reads-${place}-${level}`, label: `Reads: ${level}, 1 client, ${place}` }
  const from = (clients: number): WorkOf => overHttp(place, clients, (cluster) => readsOf(cluster, level))
  // One client would leave it to chance whether a follower's I/O workers start before the samples, or during them.
  return {
    ...names,
    wanted: 0.9,
    warmUp,
    workOf: from(1),
    ...(place === 'follower' && { warmUpOf: from(16) }),
  }
}

type Operation = 'sql-insert' | 'kv-put' | 'kv-get'

/** The peers get the same work over HTTP. */
function library(operation: Operation, name: string, warmUp: number): Case {
  const gets = ({ api }: Cluster) => [
    { template: api === 'etcd' ? etcdRange(KEYS) : pointSelect('linearizable', KEYS), weight: 1 },
  ]
  const ofPeers = overHttp('leader', MANY, operation === 'kv-get' ? gets : writesOf)
  const workOf: WorkOf = (cluster, leader) =>
    cluster.root === undefined
      ? ofPeers(cluster, leader)
      : libraryWork(cluster, leader, operation, operation === 'kv-get')
  const names = { id: `library-${operation}`, label: `Library: ${name}, ${countOf(MANY)}` }
  return { ...names, wanted: 1.2, warmUp, workOf }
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
  ...[writes(MANY, 1.4, 5), writes(16, 1.2, 0), writes(1, 0.9, 1)],
  ...[mixed('weak', 2), mixed('linearizable', 2)],
  ...[reads('none', 'leader', 1), reads('weak', 'leader', 0), reads('linearizable', 'leader', 2)],
  reads('weak', 'follower', 5),
  ...[library('sql-insert', 'inserts', 3), library('kv-put', 'puts', 3), library('kv-get', 'gets', 3)],
]

const APP = APP_CASES.filter(({ api, id }) => api === 'rqlite' || id.endsWith('mixed-32')).map((appCase) => ({
  ...appCase,
  id: `app-${appCase.id}`,
  label: `App: ${appCase.label}`,
}))

async function run(bench: Bench): Promise<Findings> {
  const rows: Row[] = []
  try {
    await measure(bench, rows)
    return { rows }
  } catch (error) {
    bench.signal.throwIfAborted()
    // The earlier rows took minutes, and are still valid.
    return { rows, failure: (error as Error).message }
  }
}

async function measure(bench: Bench, rows: Row[]): Promise<void> {
  const wants = (id: string): boolean => isSelected(bench.options, id)
  const clusters = await bench.startAll(WITH_GATEWAY)
  rows.push(...(await appRows(bench, clusters, APP)))
  for (const cluster of clusters) await fillWith(bench, cluster, KEYS)
  const databases = clusters.filter(({ system }) => system !== 'floor')
  for (const { id, label, wanted, warmUp, workOf, warmUpOf } of CASES.filter(({ id }) => wants(id))) {
    bench.note(label)
    if (id === 'library-kv-get') for (const cluster of clusters) await putKeys(bench, cluster)
    const turns = await inSlices(
      bench,
      id.startsWith('library') ? databases : clusters,
      workOf,
      warmUp,
      warmUpOf,
    )
    rows.push(rateRow({ id, label, target: ratioTarget(wanted) }, turns))
  }
  if (wants('overload')) {
    const label = 'Overload: share of the capacity served'
    bench.note(label)
    rows.push({ ...(await admittedRow(bench, databases)), id: 'overload', label })
  }
  // Last, because restarted nodes are cold.
  if (wants('clean-stop')) {
    const target = { of: PEERS, statistic: 'median', at: 'most', bound: 1.5 } as const
    const label = 'Clean stop of the leader: time without writes'
    rows.push({ ...(await cleanStopRow(bench, databases)), id: 'clean-stop', label, target })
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
