/** How long the main thread delays heartbeats and clients under load. */
import { insert, pointSelect } from '../load/templates.ts'
import type { WeightedTemplate } from '../load/types.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import { inTurns, samplesOf } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { createTable, fillTable, load, type Place, warm } from './common.ts'

const ROWS = 1_000
const CLIENTS = [64, 256]
/** A timer of 10 ms runs 100 times a second, and the 99.9th percentile needs a thousand runs. */
const SECONDS_MIN = 3
const TARGET: Target = { of: 'debros', statistic: 'median', at: 'most', bound: 10 }
const LOADS: Readonly<Record<string, readonly WeightedTemplate[]>> = {
  writes: [{ template: insert(), weight: 1 }],
  'reads and writes': [
    { template: pointSelect('linearizable', ROWS), weight: 9 },
    { template: insert(), weight: 1 },
  ],
}

export const eventLoop: Scenario = {
  name: 'event-loop',
  title: 'Event loop: delay under load',
  method: 'The delay of a 10 ms timer on the main thread under load: the 99.9th percentile.',
  systems: ['debros', 'against'],
  short: true,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) {
    await createTable(cluster)
    await fillTable(cluster, ROWS)
  }
  await warm(bench, clusters, () => Object.values(LOADS).flat())
  const rows: Row[] = []
  for (const [name, requests] of Object.entries(LOADS)) {
    for (const clients of CLIENTS) {
      bench.note(`${name}, ${clients} clients`)
      const turns = await inTurns(bench, clusters, (cluster) => sample(bench, cluster, clients, requests))
      for (const place of ['leader', 'follower'] as const) {
        rows.push({
          id: `${name.replaceAll(' ', '-')}-${clients}-${place}`,
          label: `${name}, ${clients} clients, ${place}`,
          unit: 'ms',
          better: 'lower',
          samples: samplesOf(turns, (delays) => delays[place]),
          target: TARGET,
        })
      }
    }
  }
  return { rows }
}

/** Of the followers, the worse one counts. */
async function sample(
  bench: Bench,
  cluster: Cluster,
  clients: number,
  requests: readonly WeightedTemplate[],
): Promise<Record<Place, number>> {
  const seconds = Math.max(bench.options.seconds, SECONDS_MIN)
  const leader = await cluster.leader()
  await Promise.all(cluster.nodes.map(delayOf))
  await load(bench, [leader], { clients, requests, seconds, warmUpSeconds: 0 })
  const followers = cluster.nodes.filter((node) => node !== leader)
  return { leader: await delayOf(leader), follower: Math.max(...(await Promise.all(followers.map(delayOf)))) }
}

/** The delay in milliseconds, since the last call. */
async function delayOf(node: ClusterNode): Promise<number> {
  const metrics = await (await fetch(`http://${node.address}/metrics`)).text()
  const found = /^debros_event_loop_delay_seconds\{quantile="0.999"\} (\S+)$/m.exec(metrics)
  return found === null ? 0 : 1000 * Number(found[1])
}
