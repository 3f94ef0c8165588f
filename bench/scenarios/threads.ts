/** The gain from I/O workers, and the work that remains on the main thread. */
import { mainThreadMs } from '../../test/processes/linux.ts'
import { runClients } from '../load/run-load.ts'
import { insert, pointSelect, post } from '../load/templates.ts'
import type { LoadResult, RequestTemplate } from '../load/types.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import { alternate } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { LIBRARY } from './clients.ts'
import { fillWith, load } from './common.ts'
import { rateRow, seriesOf } from './load-rows.ts'

/** With 1, the main thread serves alone. */
const THREADS = [1, 2, 4]
const CLIENTS = 64
const ROWS = 1_000
/** The first samples of each kind are dropped, as a warm-up. */
const WARM_SAMPLES = 2
const MAIN_READ: Target = { of: 'debros', statistic: 'median', at: 'most', bound: 10 }

export const threads: Scenario = {
  name: 'threads',
  title: 'I/O workers: serving clients from several threads',
  method: `${CLIENTS} clients use clusters with \`--http-threads\` ${THREADS.join(', ')}, in turns. They read rows by key at level weak, or insert rows. Main-thread CPU is per request, on the leader; for the client library, it includes connection setup. More threads than cores do not help.`,
  systems: ['debros'],
  short: false,
  run,
}

interface Kind {
  readonly id: string
  readonly label: string
  readonly load: (bench: Bench, leader: ClusterNode) => Promise<LoadResult>
}

const GATEWAY_SELECT = {
  ...post('/v1/db/query', { sql: 'SELECT * FROM load WHERE id = 1 + ?', args: ['000000000000'] }),
  numbers: ROWS,
}

const READS: Kind = { id: 'reads', label: 'reads', load: overHttp(pointSelect('weak', ROWS)) }
const OTHERS: readonly Kind[] = [
  { id: 'writes', label: 'writes', load: overHttp(insert()) },
  {
    id: 'gateway',
    label: 'reads through the gateway',
    load: (bench, { gatewayAddress: address }) => overHttp(GATEWAY_SELECT)(bench, { address } as ClusterNode), // only that is used
  },
  { id: 'clients', label: 'client library reads', load: readByClients },
]

function overHttp(template: RequestTemplate): Kind['load'] {
  return (bench, node) => load(bench, [node], { clients: CLIENTS, requests: [{ template, weight: 1 }] })
}

function readByClients(bench: Bench, { clientAddress = '', address }: ClusterNode): Promise<LoadResult> {
  const { seconds } = bench.options
  return runClients(
    {
      ...{ library: LIBRARY, bootstrapPeers: [clientAddress], httpAddress: address, namespace: 'default' },
      ...{ operation: 'sql-get', inFlight: CLIENTS, numbers: ROWS, firstNumber: 0 },
      ...{ seconds, warmUpSeconds: seconds },
    },
    bench.signal,
  )
}

async function run(bench: Bench): Promise<Findings> {
  const clusters: Cluster[] = []
  for (const count of THREADS) {
    const cluster = await bench.start('debros', {
      settings: ['--http-threads', String(count)],
      gateway: true,
    })
    if (cluster === undefined) return { rows: [] }
    await fillWith(bench, cluster, ROWS)
    clusters.push(cluster)
  }
  const { rates, times } = await measure(bench, clusters, READS)
  const rows = [...rates, ...times.map((row, i) => (THREADS[i] === 1 ? row : { ...row, target: MAIN_READ }))]
  for (const kind of OTHERS) rows.push(...Object.values(await measure(bench, clusters, kind)).flat())
  const axes = { x: { label: 'http.threads' }, y: { label: 'reads/s' } }
  const plot = {
    name: 'threads',
    title: 'Reads by number of threads',
    ...axes,
    series: seriesOf(rates, THREADS),
  }
  return { rows, plots: [plot] }
}

/** One row of each for every cluster. */
async function measure(
  bench: Bench,
  clusters: readonly Cluster[],
  kind: Kind,
): Promise<{ readonly rates: Row[]; readonly times: Row[] }> {
  bench.note(kind.label)
  const sample = async (cluster: Cluster) => {
    const leader = await cluster.leader()
    const before = mainThreadMs(leader.pid)
    const result = await kind.load(bench, leader)
    return { ...result, mainMicroseconds: (1_000 * (mainThreadMs(leader.pid) - before)) / result.doneInAll }
  }
  await alternate(bench, clusters, sample, WARM_SAMPLES)
  const samples = await alternate(bench, clusters, sample)
  const name = (i: number): string =>
    `${kind.label}, ${THREADS[i] === 1 ? 'main thread only' : `${THREADS[i]} threads`}`
  const rates = samples.map((results, i) =>
    rateRow({ id: `${kind.id}-${THREADS[i]}`, label: name(i) }, new Map([['debros', results]])),
  )
  const times = samples.map(
    (results, i): Row => ({
      ...{ id: `${kind.id}-main-${THREADS[i]}`, label: `${name(i)}: main-thread CPU` },
      ...{ unit: 'us', better: 'lower' },
      samples: { debros: results.map(({ mainMicroseconds }) => mainMicroseconds) },
    }),
  )
  return { rates, times }
}
