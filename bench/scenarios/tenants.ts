/** What a namespace notices of hostile tenants. */
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { endProcess, spawnTracked } from '../../test/processes/children.ts'
import type { ClientsPlan } from '../load/clients-plan.ts'
import type { HostilePlan } from '../load/hostile-plan.ts'
import { runClients } from '../load/run-load.ts'
import type { LoadResult } from '../load/types.ts'
import type { Cluster } from '../systems/types.ts'
import { inTurns, samplesOf, type Turns } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { LIBRARY } from './clients.ts'
import { createTable, fillTable } from './common.ts'
import { describeLoad } from './load-rows.ts'

const HOSTILE = fileURLToPath(new URL('../load/hostile.ts', import.meta.url))
const CLIENTS = 8
const ROWS = 1_000
const WALLETS = 200
const RATE_MIN = 0.5
const P99_MS_MAX = 250
/** A new client process is slow at first, and the hostile tenants' reads need this long to fill their threads. */
const WARM_UP_SECONDS = 2
const OPERATIONS = {
  'sql-insert': 'INSERTs',
  'sql-get': 'SELECTs',
  'kv-put': 'KV puts',
  'kv-get': 'KV gets',
} as const
type Operation = keyof typeof OPERATIONS

export const tenants: Scenario = {
  name: 'tenants',
  title: 'Hostile tenants',
  method: `${CLIENTS} instances of the client library use one namespace at the leader, alternately alone and beside hostile tenants: one restricted caller, or ${WALLETS} wallets that have each claimed a namespace. Those loop concurrently over queries with huge blobs, endless writes and reads, 1,000 live queries, unread results, and rows of 100 MB. All limits have their defaults.`,
  systems: ['debros'],
  short: false,
  run,
}

interface Sample {
  readonly alone: LoadResult
  readonly beside: LoadResult
}

async function run(bench: Bench): Promise<Findings> {
  const rows: Row[] = []
  for (const wallets of [0, WALLETS]) {
    const who = wallets === 0 ? 'one restricted caller' : `${wallets} wallets`
    await using cluster = await bench.start('debros', {
      settings: ['--require-wallet-grant=false'],
      gateway: true,
    })
    if (cluster === undefined) break
    await createTable(cluster)
    await fillTable(cluster, ROWS)
    bench.note(`setting up ${who}`)
    await using hostile = await startHostile(cluster, wallets)
    // Also creates the keys that are read later.
    for (let keys = 0; keys < ROWS; ) {
      keys += (await loadOf(bench, cluster, 'kv-put', { firstNumber: keys, numbers: ROWS })).doneInAll
    }
    await loadOf(bench, cluster, 'sql-insert')
    for (const operation of Object.keys(OPERATIONS) as Operation[]) {
      const label = `${OPERATIONS[operation]}, ${who}`
      bench.note(label)
      const turns = await inTurns(bench, [cluster], async () => {
        const alone = await loadOf(bench, cluster, operation)
        await hostile.send('on')
        const beside = await loadOf(bench, cluster, operation)
        await hostile.send('off')
        return { alone, beside }
      })
      rows.push(...rowsOf({ id: `${operation}-${wallets}`, label }, turns))
    }
    bench.note(`outcomes for ${who}: ${await hostile.send('off')}`)
  }
  return { rows }
}

function rowsOf({ id, label }: Pick<Row, 'id' | 'label'>, turns: Turns<Sample>): Row[] {
  const samples = turns.get('debros') ?? []
  const rates = samples.map(
    ({ alone, beside }) => `${alone.perSecond.toFixed(0)} to ${beside.perSecond.toFixed(0)}`,
  )
  return [
    {
      ...{ id: `${id}-rate`, label: `${label}: rate / alone`, unit: '', better: 'higher' },
      samples: samplesOf(turns, ({ alone, beside }) => beside.perSecond / alone.perSecond),
      details: { debros: `${rates.join(', ')} per second` },
      target: { of: 'debros', statistic: 'median', at: 'least', bound: RATE_MIN },
    },
    {
      ...{ id: `${id}-p99`, label: `${label}: p99`, unit: 'ms', better: 'lower' },
      samples: samplesOf(turns, ({ beside }) => beside.latency.p99),
      details: { debros: describeLoad(samples.map(({ beside }) => beside)) },
      target: { of: 'debros', statistic: 'max', at: 'most', bound: P99_MS_MAX },
    },
  ]
}

let firstNumber = 0

async function loadOf(
  bench: Bench,
  cluster: Cluster,
  operation: Operation,
  plan: Partial<ClientsPlan> = {},
): Promise<LoadResult> {
  const { clientAddress = '', address: httpAddress } = await cluster.leader()
  const { seconds, clients: [inFlight = CLIENTS] = [] } = bench.options
  firstNumber += 1e8
  return await runClients(
    {
      ...{ operation, inFlight, seconds, warmUpSeconds: WARM_UP_SECONDS, firstNumber, httpAddress },
      ...{ library: LIBRARY, namespace: 'default', bootstrapPeers: [clientAddress] },
      ...(operation.endsWith('get') && { numbers: ROWS }),
      ...plan,
    },
    bench.signal,
  )
}

/** They use the same node as the measured clients. */
async function startHostile(cluster: Cluster, wallets: number) {
  const { clientAddress = '', gatewayAddress = '' } = await cluster.leader()
  const args = ['--disable-warning=ExperimentalWarning', HOSTILE]
  const child = spawnTracked(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  if (child.stdout === null) throw new Error('the hostile tenants have no output')
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const send = async (line: string): Promise<string> => {
    child.stdin?.write(`${line}\n`)
    const { done, value } = await lines.next()
    if (done === true) throw new Error('the hostile tenants have ended')
    // The nodes finish what was abandoned.
    if (line === 'off') await sleep(500)
    return value
  }
  const plan: HostilePlan = { library: LIBRARY, bootstrapPeers: [clientAddress], gatewayAddress, wallets }
  await send(JSON.stringify(plan))
  return { send, [Symbol.asyncDispose]: async () => void (await endProcess(child, 'SIGKILL')) }
}
