/** One row by its key, at every read level, on the leader and on a follower. */
import { etcdRange, type Level, pointSelect } from '../load/templates.ts'
import type { WeightedTemplate } from '../load/types.ts'
import { isSelected } from '../options.ts'
import { inSlices, overHttp } from '../slices.ts'
import type { Cluster } from '../systems/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { fillWith, type Place, warm } from './common.ts'
import { countOf, rateRow, ratioTarget, seriesOf } from './load-rows.ts'

/** A single client waits for each step in turn. With many, the cost of a read matters. */
const CLIENTS = [1, 16, 64, 256]
const CLIENTS_SHORT = [1, 64]
/** Ratios to the better peer, by number of clients. */
const TARGETS: Readonly<Record<number, number>> = { 1: 1, 16: 1.1, 64: 1.2, 256: 1.2 }
const ROWS = 1_000
const LEVELS: readonly Level[] = ['none', 'weak', 'linearizable']

export const reads: Scenario = {
  name: 'reads',
  title: 'Reads: one row by its key, over HTTP',
  method: `Each client reads one of ${ROWS} rows by primary key, and repeats (etcd: a key; serializable reads for none and weak).`,
  systems: ['debros', 'against', 'etcd', 'rqlite'],
  short: true,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) await fillWith(bench, cluster, ROWS)
  await warm(bench, clusters, (cluster) => readsOf(cluster, 'linearizable'))
  const { short } = bench.options
  const counts = bench.options.clients ?? (short ? CLIENTS_SHORT : CLIENTS)
  const most = Math.max(...counts)
  const rows: Row[] = []
  for (const place of ['leader', 'follower'] as const) {
    for (const clients of short && place === 'follower' ? [most] : counts) {
      const levels = LEVELS.filter((level) => isSelected(bench.options, `${place}-${level}-${clients}`))
      for (const level of levels) rows.push(await read(bench, clusters, { place, clients }, level))
    }
  }
  const busiest = (place: Place): Row[] =>
    rows.filter(({ id }) => id.startsWith(place) && id.endsWith(`-${most}`))
  return {
    rows,
    plots: [
      {
        name: 'reads',
        title: `Reads by primary key, ${countOf(most)}`,
        kind: 'bars',
        x: { label: 'read level' },
        y: { label: 'reads/s' },
        series: [
          ...seriesOf(busiest('leader'), LEVELS),
          ...seriesOf(busiest('follower'), LEVELS, ' (follower)'),
        ],
      },
    ],
  }
}

interface Readers {
  readonly place: Place
  readonly clients: number
}

export function readsOf({ api }: Cluster, level: Level): readonly WeightedTemplate[] {
  const template = api === 'etcd' ? etcdRange(ROWS, level !== 'linearizable') : pointSelect(level, ROWS)
  return [{ template, weight: 1 }]
}

async function read(
  bench: Bench,
  clusters: readonly Cluster[],
  { place, clients }: Readers,
  level: Level,
): Promise<Row> {
  const label = `${level}, ${countOf(clients)}, ${place}`
  bench.note(label)
  const turns = await inSlices(
    bench,
    clusters,
    overHttp(place, clients, (cluster) => readsOf(cluster, level)),
  )
  const init = { id: `${place}-${level}-${clients}`, label }
  const bound = TARGETS[clients]
  return rateRow({ ...init, ...(bound !== undefined && { target: ratioTarget(bound) }) }, turns)
}
