/**
 * How often threads are woken for one request. With a single client, that is most of what it waits for: a thread that
 * sleeps needs some 50 us until it runs, and longer when the machine is busy.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { sleepsByThread } from '../../test/processes/linux.ts'
import { etcdPut, etcdRange, insert, pointSelect } from '../load/templates.ts'
import type { RequestTemplate } from '../load/types.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import { inTurns, samplesOf } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { fillWith, load, nodeAt, warm } from './common.ts'

const ROWS = 1_000
/** Threads below this many wake-ups per request are left out of the details. */
const SHOWN = 0.1

export const wakeUps: Scenario = {
  name: 'wake-ups',
  title: 'Wake-ups: how often threads are woken for one request',
  method:
    'One client sends requests to the leader, one after the other. Linux counts how often each thread goes to sleep, also for the disk; what idle nodes do is subtracted. V8Worker threads compile and collect garbage, libuv-worker threads write the log.',
  systems: ['debros', 'against', 'etcd', 'rqlite'],
  short: false,
  run,
}

interface Kind {
  readonly id: string
  readonly label: string
  readonly template: (cluster: Cluster) => RequestTemplate
}

const KINDS: readonly Kind[] = [
  { id: 'write', label: 'write', template: ({ api }) => (api === 'etcd' ? etcdPut() : insert()) },
  {
    id: 'read',
    label: 'linearizable read',
    template: ({ api }) => (api === 'etcd' ? etcdRange(ROWS) : pointSelect('linearizable', ROWS)),
  },
]

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) await fillWith(bench, cluster, ROWS)
  await warm(bench, clusters, (cluster) => [{ template: (KINDS[0] as Kind).template(cluster), weight: 1 }])
  const rows: Row[] = []
  for (const kind of KINDS) {
    bench.note(kind.label)
    const turns = await inTurns(bench, clusters, (cluster) => sample(bench, cluster, kind))
    for (const place of ['leader', 'followers'] as const) {
      rows.push({
        id: `${kind.id}-${place}`,
        label: `${kind.label}, ${place === 'leader' ? 'leader' : 'each follower'}`,
        unit: '',
        better: 'lower',
        samples: samplesOf(turns, (result) => total(result[place])),
        details: Object.fromEntries(
          [...turns].map(([system, results]) => [system, describe(results.at(-1)?.[place] ?? new Map())]),
        ),
      })
    }
  }
  return { rows }
}

/** Wake-ups per request, by thread. */
type WakeUps = ReadonlyMap<string, number>

async function sample(
  bench: Bench,
  cluster: Cluster,
  { template }: Kind,
): Promise<{ readonly leader: WakeUps; readonly followers: WakeUps }> {
  const leader = await nodeAt(cluster, 'leader')
  const followers = cluster.nodes.filter((node) => node !== leader)
  const count = async (nodes: readonly ClusterNode[], during: () => Promise<number>): Promise<WakeUps> => {
    const before = sleepsOf(nodes)
    const requests = await during()
    return new Map(
      [...sleepsOf(nodes)].map(([name, sleeps]) => [name, (sleeps - (before.get(name) ?? 0)) / requests]),
    )
  }
  const { seconds } = bench.options
  const idle = async (): Promise<number> => {
    await sleep(1_000 * seconds)
    return seconds
  }
  const [idleLeader, idleFollowers] = await Promise.all([count([leader], idle), count(followers, idle)])
  let [perSecond, requests] = [0, 0]
  const ask = (async () => {
    const plan = { clients: 1, warmUpSeconds: 0, requests: [{ template: template(cluster), weight: 1 }] }
    const result = await load(bench, [leader], plan)
    requests = result.doneInAll
    perSecond = result.perSecond
    return requests
  })()
  const [busyLeader, busyFollowers] = await Promise.all([
    count([leader], () => ask),
    count(followers, () => ask),
  ])
  const without = (busy: WakeUps, still: WakeUps, nodes: number): WakeUps =>
    new Map(
      [...busy].map(([name, each]) => [name, Math.max(0, each - (still.get(name) ?? 0) / perSecond) / nodes]),
    )
  return {
    leader: without(busyLeader, idleLeader, 1),
    followers: without(busyFollowers, idleFollowers, followers.length),
  }
}

function sleepsOf(nodes: readonly ClusterNode[]): Map<string, number> {
  const all = new Map<string, number>()
  for (const { pid } of nodes) {
    for (const [name, sleeps] of sleepsByThread(pid)) all.set(name, (all.get(name) ?? 0) + sleeps)
  }
  return all
}

function total(wakeUps: WakeUps): number {
  return [...wakeUps.values()].reduce((sum, each) => sum + each, 0)
}

function describe(wakeUps: WakeUps): string {
  const shown = [...wakeUps].filter(([, each]) => each >= SHOWN).sort(([, a], [, b]) => b - a)
  return shown.map(([name, each]) => `${name} ${each.toFixed(1)}`).join(', ')
}
