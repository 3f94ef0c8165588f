/** A database for each of many tenants. */
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { newClient as NewClient } from '../../src/client/index.ts'
import { residentMb } from '../../test/processes/linux.ts'
import { quantile } from '../report/statistics.ts'
import type { ClusterNode } from '../systems/types.ts'
import type { Bench, Findings, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'

const COUNT = 10_000
const AT_ONCE = 20
const READS = 500
/** V8 returns memory some seconds after the work has ended. */
const SETTLE_MS = 20_000
const SELECT = encodeURIComponent('SELECT name FROM tenant WHERE id = 1')

export const namespaces: Scenario = {
  name: 'namespaces',
  title: 'Namespaces: a database for each tenant',
  method: `${COUNT.toLocaleString('en-US')} namespaces get a table with one row. Then one client reads from ${READS} of them that nobody has read from, and from each a second time: the median, over HTTP. Memory is that of each node afterwards.`,
  systems: ['debros'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros')
  if (cluster === undefined) return { rows: [] }
  const leader = await cluster.leader()
  await create(bench, leader)
  await sleep(SETTLE_MS)
  const agent = new Agent({ keepAlive: true })
  const [first, second]: [number[], number[]] = [[], []]
  // The first samples only warm up.
  for (let sample = 0; sample < COUNT / READS; sample++) {
    const ms: [number, number][] = []
    for (let i = sample * READS; i < (sample + 1) * READS; i++) {
      ms.push([await read(leader, i, agent), await read(leader, i, agent)])
    }
    if (sample < COUNT / READS - bench.options.pairs) continue
    first.push(
      quantile(
        ms.map(([one]) => one),
        0.5,
      ),
    )
    second.push(
      quantile(
        ms.map(([, one]) => one),
        0.5,
      ),
    )
  }
  agent.destroy()
  await sleep(SETTLE_MS)
  const most = (bound: number) => ({ of: 'debros', statistic: 'median', at: 'most', bound }) as const
  const mb = cluster.nodes.map(({ pid }) => residentMb(pid))
  return {
    rows: [
      {
        id: 'memory',
        label: 'memory',
        unit: 'MB',
        better: 'lower',
        samples: { debros: mb },
        target: most(400),
      },
      {
        id: 'first',
        label: 'first read',
        unit: 'ms',
        better: 'lower',
        samples: { debros: first },
        target: most(1),
      },
      { id: 'second', label: 'second read', unit: 'ms', better: 'lower', samples: { debros: second } },
    ],
  }
}

async function create(bench: Bench, { raftAddress = '' }: ClusterNode): Promise<void> {
  bench.note(`creating ${COUNT} namespaces`)
  const { newClient } = (await import(LIBRARY)) as { newClient: typeof NewClient }
  const client = newClient({ appName: 'bench', bootstrapPeers: [raftAddress] })
  const { database } = client.services()
  const statements = [
    'CREATE TABLE tenant (id INTEGER PRIMARY KEY, name TEXT)',
    "INSERT INTO tenant VALUES (1, 'a')",
  ]
  let next = 0
  const creator = async (): Promise<void> => {
    while (next < COUNT) await database.execute(statements, { namespace: `n${next++}`, signal: bench.signal })
  }
  await Promise.all(Array.from({ length: AT_ONCE }, creator)).finally(() => client.disconnect())
}

/** Returns the milliseconds that it took. */
async function read({ address }: ClusterNode, number: number, agent: Agent): Promise<number> {
  const begun = performance.now()
  const [response] = await once(
    get(`http://${address}/db/query?namespace=n${number}&q=${SELECT}`, { agent }),
    'response',
  )
  const answer = await text(response)
  if (!answer.includes('[["a"]]')) throw new Error(`namespace n${number} answered ${answer}`)
  return performance.now() - begun
}
