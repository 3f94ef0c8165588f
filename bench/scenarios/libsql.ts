/** libSQL's protocol (Hrana) on a node's own gateway: interactive transactions, and single statements. */
import { runTransactions } from '../load/run-load.ts'
import { hranaInsert, hranaSelect, insert, pointSelect } from '../load/templates.ts'
import type { LoadResult, RequestTemplate } from '../load/types.ts'
import { inTurns, samplesOf } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { WITH_GATEWAY } from './app.ts'
import { CLIENT_WARM_UP_SECONDS, execute, fillWith, load, nodeAt, withCpu } from './common.ts'
import { countOf, rateRow } from './load-rows.ts'

const CONTENDERS = [1, 16, 64]
const CLIENTS = [1, 64]
const ROWS = 1_000
const NONE: Target = { of: 'debros', statistic: 'max', at: 'most', bound: 0 }
const NEARLY_AS_FAST: Target = { of: 'debros', statistic: 'median', at: 'least', bound: 0.9 }

export const transactions: Scenario = {
  name: 'transactions',
  title: 'Transactions: all clients increment one row',
  method: 'Each transaction reads, updates and commits in three Hrana requests, and is never retried.',
  systems: ['debros'],
  short: false,
  run: runContenders,
}

export const hrana: Scenario = {
  name: 'hrana',
  title: 'Hrana: one statement per request',
  method: "Statements at the leader's gateway, compared with rqlite's API. Both read linearizably.",
  systems: ['debros'],
  short: false,
  run: runStatements,
}

function warmSeconds({ options }: Bench): number {
  return Math.min(CLIENT_WARM_UP_SECONDS, 4 * options.seconds)
}

async function runContenders(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros', WITH_GATEWAY)
  if (cluster === undefined) return { rows: [] }
  await execute(await cluster.leader(), [
    'CREATE TABLE counter (id INTEGER PRIMARY KEY, n INTEGER)',
    'INSERT INTO counter VALUES (1, 0)',
  ])
  const rows: Row[] = []
  for (const place of ['leader', 'follower'] as const) {
    const sample = async (inFlight: number, seconds = bench.options.seconds): Promise<LoadResult> => {
      const { gatewayAddress: address = '' } = await nodeAt(cluster, place)
      const plan = { address, inFlight, seconds, warmUpSeconds: bench.options.warmUpSeconds, firstNumber: 0 }
      return await withCpu(cluster, () => runTransactions(plan, bench.signal))
    }
    await sample(4, warmSeconds(bench))
    for (const count of bench.options.clients ?? CONTENDERS) {
      const [id, label] = [`${place}-${count}`, `${countOf(count)}, ${place}`]
      bench.note(label)
      const turns = await inTurns(bench, [cluster], () => sample(count))
      const samples = samplesOf(turns, ({ errors }) => Object.values(errors).reduce((sum, n) => sum + n, 0))
      rows.push(rateRow({ id, label }, turns))
      rows.push({
        id: `${id}-failed`,
        label: `${label}: failed`,
        unit: '',
        better: 'lower',
        samples,
        target: NONE,
      })
    }
  }
  return { rows }
}

const STATEMENTS = [
  { name: 'INSERTs', hrana: hranaInsert(), rqlite: insert() },
  { name: 'SELECTs', hrana: hranaSelect(ROWS), rqlite: pointSelect('linearizable', ROWS) },
]

async function runStatements(bench: Bench): Promise<Findings> {
  const cluster = await bench.start('debros', WITH_GATEWAY)
  if (cluster === undefined) return { rows: [] }
  await fillWith(bench, cluster, ROWS)
  const rows: Row[] = []
  for (const { name, ...templates } of STATEMENTS) {
    for (const clients of bench.options.clients ?? CLIENTS) {
      const [id, label] = [`${name.toLowerCase()}-${clients}`, `${name}, ${countOf(clients)}`]
      bench.note(label)
      const sample = async (
        api: keyof typeof templates,
        seconds = bench.options.seconds,
      ): Promise<LoadResult> => {
        const leader = await cluster.leader()
        const addresses = [api === 'hrana' ? (leader.gatewayAddress ?? '') : leader.address]
        const template: RequestTemplate = templates[api]
        const plan = { addresses, clients, seconds, requests: [{ template, weight: 1 }] }
        return await withCpu(cluster, () => load(bench, [], plan))
      }
      const results = { hrana: [] as LoadResult[], rqlite: [] as LoadResult[] }
      const order: (keyof typeof results)[] = ['hrana', 'rqlite']
      for (const api of order) await sample(api, warmSeconds(bench))
      // A B B A, as in turns.ts.
      for (let pair = 0; pair < bench.options.pairs; pair++)
        for (const api of order.reverse()) results[api].push(await sample(api))
      const ratios = results.hrana.map(
        ({ perSecond }, i) => perSecond / (results.rqlite[i]?.perSecond ?? Number.NaN),
      )
      rows.push(
        rateRow({ id, label }, new Map([['debros', results.hrana]])),
        rateRow(
          { id: `${id}-rqlite`, label: `${label}, rqlite's API` },
          new Map([['debros', results.rqlite]]),
        ),
        {
          ...{ id: `${id}-ratio`, label: `${label} / over rqlite's API`, unit: '', better: 'higher' },
          ...{ samples: { debros: ratios }, target: NEARLY_AS_FAST },
        },
      )
    }
  }
  return { rows }
}
