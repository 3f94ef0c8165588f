/** What threads that serve HTTP bring, and what they leave to Raft's thread. */
import { mainThreadMs } from '../../test/processes/linux.ts'
import { pointSelect } from '../load/templates.ts'
import type { Cluster } from '../systems/types.ts'
import { alternate } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { fillWith, load, warm } from './common.ts'
import { rateRow, seriesOf } from './load-rows.ts'

/** With 1, the main thread serves alone. */
const THREADS = [1, 2, 4]
const CLIENTS = 64
const ROWS = 1_000
const READS = [{ template: pointSelect('weak', ROWS), weight: 1 }]
const MAIN_MICROSECONDS_MAX = 10

export const threads: Scenario = {
  name: 'threads',
  title: 'Threads: reads with several threads for HTTP',
  method: `${CLIENTS} clients read rows by key at level weak from clusters with \`--http-threads\` ${THREADS.join(', ')}, in turns. The time on Raft's thread is its processor time per read, on the leader. More threads than cores bring nothing.`,
  systems: ['debros'],
  targets: [`Raft's thread, with other threads: <= ${MAIN_MICROSECONDS_MAX} us per read`],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters: Cluster[] = []
  for (const count of THREADS) {
    const cluster = await bench.start('debros', { settings: ['--http-threads', String(count)] })
    if (cluster === undefined) return { rows: [] }
    await fillWith(bench, cluster, ROWS)
    clusters.push(cluster)
  }
  await warm(bench, clusters, () => READS)
  const samples = await alternate(bench, clusters, async (cluster) => {
    const leader = await cluster.leader()
    const before = mainThreadMs(leader.pid)
    const result = await load(bench, [leader], { clients: CLIENTS, requests: READS })
    return { ...result, mainMicroseconds: (1_000 * (mainThreadMs(leader.pid) - before)) / result.doneInAll }
  })
  const name = (i: number): string => (THREADS[i] === 1 ? 'the main thread alone' : `${THREADS[i]} threads`)
  const rates = samples.map((results, i) =>
    rateRow({ id: `reads-${THREADS[i]}`, label: name(i) }, new Map([['debros', results]])),
  )
  const target = { of: 'debros', statistic: 'median', at: 'most', bound: MAIN_MICROSECONDS_MAX } as const
  const times = samples.map(
    (results, i): Row => ({
      ...{
        id: `main-${THREADS[i]}`,
        label: `${name(i)}: time on Raft's thread`,
        unit: 'us',
        better: 'lower',
      },
      samples: { debros: results.map(({ mainMicroseconds }) => mainMicroseconds) },
      ...(THREADS[i] !== 1 && { target }),
    }),
  )
  const axes = { x: { label: 'http.threads' }, y: { label: 'reads/s' } }
  const plot = { name: 'threads', title: 'Reads by threads', ...axes, series: seriesOf(rates, THREADS) }
  return { rows: [...rates, ...times], plots: [plot] }
}
