/** Single-row writes over HTTP, by the number of clients, through the leader and through a follower. */
import { etcdPut, insert } from '../load/templates.ts'
import type { LoadResult, WeightedTemplate } from '../load/types.ts'
import { isSelected } from '../options.ts'
import { inSlices, overHttp } from '../slices.ts'
import type { Cluster } from '../systems/types.ts'
import type { Turns } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { createTable, type Place, warm } from './common.ts'
import { countOf, latencySeries, rateRow, ratioTarget, seriesOf } from './load-rows.ts'

const CLIENTS = [1, 16, 64, 256]

/** In the short run, followers are only measured with this many clients. */
const FOLLOWER_CLIENTS = 64

/** Ratios to the better peer, by number of clients. */
const TARGETS: Readonly<Record<Place, Readonly<Record<number, number>>>> = {
  leader: { 1: 1, 16: 1.2, 64: 1.4, 256: 1.4 },
  follower: { 1: 0.9, 16: 1.1, 64: 1.2, 256: 1.2 },
}

export const writes: Scenario = {
  name: 'writes',
  title: 'Writes: one row per HTTP request',
  method:
    'Each client inserts a row of about 110 bytes (etcd: a put of the same size), waits for the response, and repeats.',
  systems: ['debros', 'against', 'etcd', 'rqlite'],
  short: true,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) if (cluster.api === 'rqlite') await createTable(cluster)
  await warm(bench, clusters, writesOf)
  const { clients = CLIENTS, short } = bench.options
  const leader = await sweep(bench, clusters, 'leader', clients)
  const few = short ? clients.filter((count) => count === FOLLOWER_CLIENTS) : clients
  const follower = await sweep(bench, clusters, 'follower', few)
  return {
    rows: [...leader.rows, ...follower.rows],
    plots: [
      {
        name: 'writes',
        title: 'Durable single-row writes',
        x: { label: 'clients', log: true },
        y: { label: 'writes/s', log: true },
        series: [
          ...seriesOf(leader.rows, clients),
          ...(few.length > 1 ? seriesOf(follower.rows, few, ' (follower)') : []),
        ],
      },
      {
        name: 'latency',
        title: 'Latency of single-row writes through the leader',
        x: { label: 'clients', log: true },
        y: { label: 'milliseconds', log: true },
        series: latencySeries(leader.turns, clients),
      },
    ],
  }
}

/** Results by number of clients. */
interface Sweep {
  readonly rows: readonly Row[]
  readonly turns: readonly Turns<LoadResult>[]
}

async function sweep(
  bench: Bench,
  clusters: readonly Cluster[],
  place: Place,
  counts: readonly number[],
): Promise<Sweep> {
  const rows: Row[] = []
  const all: Turns<LoadResult>[] = []
  for (const clients of counts.filter((count) => isSelected(bench.options, `${place}-${count}`))) {
    bench.note(`${countOf(clients)}, through the ${place}`)
    const turns = await inSlices(bench, clusters, overHttp(place, clients, writesOf))
    all.push(turns)
    const target = targetFor(place, clients)
    const label = `${countOf(clients)}, ${place}`
    rows.push(rateRow({ id: `${place}-${clients}`, label, ...(target && { target }) }, turns))
  }
  return { rows, turns: all }
}

export function writesOf({ api }: Cluster): readonly WeightedTemplate[] {
  return [{ template: api === 'etcd' ? etcdPut() : insert(), weight: 1 }]
}

function targetFor(place: Place, clients: number): Target | undefined {
  const bound = TARGETS[place][clients]
  return bound === undefined ? undefined : ratioTarget(bound)
}
