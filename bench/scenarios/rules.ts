/** The overhead of row-level security. */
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
const LARGE_ROWS = 1_000_000
const LARGE_STEP = 50_000
const LARGE_COST_MAX = 2
const LOOKUPS = 200
const LIMITED = { caller: 'anna' }
const OPERATIONS = { 'sql-get': 'reads by key', 'sql-insert': 'INSERTs' } as const
type Operation = keyof typeof OPERATIONS

export const rules: Scenario = {
  name: 'rules',
  title: 'Row-level security',
  method: `Instances of the client library read one of ${ROWS} rows by its key, or insert one, alternately without and with a rule for the table. One client also looks up one of a million rows by its key, with a condition on JSON that could fail. The figure is the time with the rule divided by the time without.`,
  systems: ['debros'],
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
  return { rows: [...rows, await largeLookups(bench, clusters)] }
}

/** A condition that can fail must not run on hidden rows, and must not cost the lookup its index either. */
async function largeLookups(bench: Bench, clusters: readonly Cluster[]): Promise<Row> {
  const label = 'reads by key and JSON, a million rows'
  bench.note(label)
  for (const cluster of clusters) {
    const leader = await cluster.leader()
    await execute(leader, [
      'CREATE TABLE documents (id INTEGER PRIMARY KEY, owner TEXT, meta TEXT)',
      "INSERT INTO debros_rules VALUES ('documents', 'read', 'owner = caller()')",
    ])
    for (let filled = 0; filled < LARGE_ROWS; filled += LARGE_STEP) {
      await execute(leader, [
        `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${LARGE_STEP})
         INSERT INTO documents (owner, meta) SELECT iif(i % 2, '${LIMITED.caller}', 'bert'), json_object('n', i) FROM n`,
      ])
    }
  }
  const { newClient } = (await import(LIBRARY)) as typeof import('../../src/client/index.ts')
  const turns = await inTurns(bench, clusters, async (cluster) => {
    const [host, port] = ((await nodeAt(cluster, 'leader')).raftAddress ?? '').split(':')
    await using client = newClient({ appName: 'default', bootstrapPeers: [`/ip4/${host}/tcp/${port}`] })
    await client.connect()
    const timeOf = async (
      id: number,
      options: { readonly caller?: { readonly id: string } },
    ): Promise<number> => {
      const beganMs = performance.now()
      const sql = "SELECT id FROM documents WHERE id = ? AND meta ->> 'x' IS NULL"
      const { rows } = await client.database().query(sql, [id], options)
      if (rows.length !== 1) throw new Error(`the row ${id} was not found`)
      return performance.now() - beganMs
    }
    let [plainMs, ruledMs] = [0, 0]
    // The first lookups warm up. Both kinds read rows of the caller, but different ones, so that neither finds the other's pages.
    for (let i = -LOOKUPS; i < LOOKUPS; i++) {
      const anyId = (): number => 1 + 2 * Math.floor((Math.random() * LARGE_ROWS) / 2)
      if (i === 0) [plainMs, ruledMs] = [0, 0]
      plainMs += await timeOf(anyId(), {})
      ruledMs += await timeOf(anyId(), { caller: { id: LIMITED.caller } })
    }
    return ruledMs / plainMs
  })
  const target = { of: 'debros', statistic: 'median', at: 'most', bound: LARGE_COST_MAX } as const
  return {
    id: 'large-lookup',
    label,
    unit: '',
    better: 'lower',
    samples: samplesOf(turns, (cost) => cost),
    target,
  }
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
