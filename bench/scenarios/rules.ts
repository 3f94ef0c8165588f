/** What rules for rows cost. */
import type { ClientsPlan } from '../load/clients-plan.ts'
import { runClients } from '../load/run-load.ts'
import { insert } from '../load/templates.ts'
import type { LoadResult } from '../load/types.ts'
import type { Cluster } from '../systems/types.ts'
import { inTurns, samplesOf } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'
import { CLIENT_WARM_UP_SECONDS, createTable, execute, fillTable, nodeAt, warm } from './common.ts'
import { countOf } from './load-rows.ts'

const CLIENTS = [1, 16, 64]
const ROWS = 1_000
const COST_MAX = 1.3
const LIMITED = { caller: 'anna' }
const OPERATIONS = { 'sql-get': 'reads by key', 'sql-insert': 'INSERTs' } as const
type Operation = keyof typeof OPERATIONS

export const rules: Scenario = {
  name: 'rules',
  title: 'Rules for rows',
  method: `Clients of the library read one of ${ROWS} rows by its key, or insert one, in turns without and with a rule for the table. The number says how many times as long it takes with the rule.`,
  systems: ['debros'],
  targets: [`everything: <= ${COST_MAX} times as long`],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) {
    await createTable(cluster)
    await fillTable(cluster, ROWS)
    const allowed = ['read', 'insert'].map((action) => `('load', '${action}', 'name <> caller()')`)
    await execute(await cluster.leader(), [`INSERT INTO debros_rules VALUES ${allowed.join()}`])
  }
  await warm(bench, clusters, () => [{ template: insert(), weight: 1 }])
  const rows: Row[] = []
  for (const operation of Object.keys(OPERATIONS) as Operation[]) {
    for (const count of bench.options.clients ?? CLIENTS) {
      const label = `${OPERATIONS[operation]}, ${countOf(count)}`
      bench.note(label)
      let isRuleFirst = true
      const turns = await inTurns(bench, clusters, async (cluster) => {
        const rate = async (who: Pick<ClientsPlan, 'caller'>): Promise<number> =>
          (await loadOf(bench, cluster, { operation, inFlight: count, ...who })).perSecond
        // The second load finds a longer table and log, so each is the second in turn.
        isRuleFirst = !isRuleFirst
        const first = await rate(isRuleFirst ? LIMITED : {})
        const second = await rate(isRuleFirst ? {} : LIMITED)
        return isRuleFirst ? second / first : first / second
      })
      const target = { of: 'debros', statistic: 'median', at: 'most', bound: COST_MAX } as const
      const samples = samplesOf(turns, (cost) => cost)
      rows.push({ id: `${operation}-${count}`, label, unit: '', better: 'lower', samples, target })
    }
  }
  return { rows }
}

let firstNumber = 0

async function loadOf(
  bench: Bench,
  cluster: Cluster,
  plan: Pick<ClientsPlan, 'operation' | 'inFlight' | 'caller'>,
): Promise<LoadResult> {
  const { raftAddress = '', address: httpAddress } = await nodeAt(cluster, 'leader')
  const [host, port] = raftAddress.split(':')
  const { seconds } = bench.options
  const warmUpSeconds = Math.max(bench.options.warmUpSeconds, CLIENT_WARM_UP_SECONDS)
  firstNumber += 1e8
  return await runClients(
    {
      ...{ ...plan, seconds, warmUpSeconds, firstNumber, httpAddress, library: LIBRARY },
      namespace: 'default',
      ...{ bootstrapPeers: [`/ip4/${host}/tcp/${port}`] },
      ...(plan.operation === 'sql-get' && { numbers: ROWS }),
    },
    bench.signal,
  )
}
