/** The client library over the client protocol, compared with HTTP and the peers. */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ClientsPlan } from '../load/clients-plan.ts'
import { runClients } from '../load/run-load.ts'
import { etcdPut, etcdRange, insert, pointSelect } from '../load/templates.ts'
import type { LoadResult } from '../load/types.ts'
import type { Cluster } from '../systems/types.ts'
import { inTurns, samplesOf, type Turns } from '../turns.ts'
import type { Bench, Findings, Row, Scenario, Target } from '../types.ts'
import { CLIENT_WARM_UP_SECONDS, createTable, fillWith, loadAt, nodeAt, warm, withCpu } from './common.ts'
import { countOf, rateRow, ratioTarget } from './load-rows.ts'

export const LIBRARY = join(fileURLToPath(new URL('../..', import.meta.url)), 'dist/client/index.js')
const CLIENTS = [1, 16, 64, 256]
const CLIENTS_SHORT = [1, 64]
const KEYS = 1_000
const WARM = { inFlight: 32, numbers: KEYS, seconds: 8, warmUpSeconds: 0 }
const NO_SLOWER: Target = { of: 'debros', statistic: 'median', at: 'least', bound: 1 }

const OPERATIONS = {
  'sql-insert': 'INSERTs',
  'kv-put': 'KV puts',
  'kv-get': 'KV gets',
} as const
type Operation = keyof typeof OPERATIONS

export const clients: Scenario = {
  name: 'clients',
  title: 'Client library: the client protocol',
  method: `Instances of the client library, each with its own connection to the leader, insert a row, put 100 bytes or get one of ${KEYS} keys (linearizable). etcd gets the same requests over HTTP, and rqlite inserts or reads a row. The library's own work shares the cores. INSERTs are compared with the HTTP API twice: with the shared load generator, which uses very little CPU, and with fetch in a comparable client process.`,
  systems: ['debros', 'etcd', 'rqlite'],
  short: true,
  run,
}

export interface Sample {
  readonly load: LoadResult
  /** The same over the HTTP API, if that supports it. */
  readonly http?: LoadResult
  /** The same over HTTP, from a program in the same language. */
  readonly fetch?: LoadResult
}

async function run(bench: Bench): Promise<Findings> {
  const clusters = await bench.startAll()
  for (const cluster of clusters) {
    if (cluster.system === 'debros') await createTable(cluster)
    else await fillWith(bench, cluster, KEYS)
  }
  const load = new ClientLoad(bench)
  await load.warm(clusters)
  const rows: Row[] = []
  for (const operation of Object.keys(OPERATIONS) as Operation[]) {
    for (const count of bench.options.clients ?? (bench.options.short ? CLIENTS_SHORT : CLIENTS)) {
      const label = `${OPERATIONS[operation]}, ${countOf(count)}`
      bench.note(label)
      const turns = await inTurns(bench, clusters, (cluster) => load.sample(cluster, operation, count))
      rows.push(...rowsOf({ id: `${operation}-${count}`, label }, turns))
    }
  }
  return { rows }
}

/** One row for the results, and one that compares them with HTTP if that was measured. */
export function rowsOf({ id, label }: Pick<Row, 'id' | 'label'>, turns: Turns<Sample>): Row[] {
  const loads = new Map([...turns].map(([system, samples]) => [system, samples.map(({ load }) => load)]))
  const row = rateRow({ id, label, target: ratioTarget(1, ['etcd']) }, loads)
  return [
    row,
    ...comparison(turns, { id: `${id}-http`, label: `${label} / over HTTP`, other: 'http' }),
    ...comparison(turns, { id: `${id}-fetch`, label: `${label} / over HTTP by fetch`, other: 'fetch' }),
  ]
}

function comparison(
  turns: Turns<Sample>,
  { id, label, other }: { readonly id: string; readonly label: string; readonly other: 'http' | 'fetch' },
): Row[] {
  const compared = new Map(
    [...turns].filter(([, samples]) => samples.every((sample) => sample[other] !== undefined)),
  )
  if (compared.size === 0) return []
  const ratios = samplesOf(
    compared,
    (sample) => sample.load.perSecond / (sample[other] as LoadResult).perSecond,
  )
  return [{ id, label, unit: '', better: 'higher', samples: ratios, target: NO_SLOWER }]
}

class ClientLoad {
  readonly #bench: Bench
  #firstNumber = KEYS

  constructor(bench: Bench) {
    this.#bench = bench
  }

  /** Also creates the keys that are read later. */
  async warm(clusters: readonly Cluster[]): Promise<void> {
    await warm(this.#bench, clusters, ({ api }) => [
      { template: api === 'etcd' ? etcdPut() : insert(), weight: 1 },
    ])
    const seconds = Math.min(WARM.seconds, 3 * this.#bench.options.seconds)
    for (const cluster of clusters.filter(({ system }) => system === 'debros')) {
      for (const operation of ['kv-put', 'sql-insert'] as const) {
        await this.#call(cluster, { ...WARM, operation, seconds, firstNumber: 0 })
      }
    }
  }

  async sample(cluster: Cluster, operation: Operation, count: number): Promise<Sample> {
    const http = (template: ReturnType<typeof insert>) =>
      loadAt(this.#bench, cluster, 'leader', { clients: count, requests: [{ template, weight: 1 }] })
    if (cluster.api === 'etcd')
      return { load: await http(operation === 'kv-get' ? etcdRange(KEYS) : etcdPut()) }
    if (cluster.system === 'rqlite')
      return { load: await http(operation === 'kv-get' ? pointSelect('linearizable', KEYS) : insert()) }
    const { seconds } = this.#bench.options
    const warmUpSeconds = Math.max(this.#bench.options.warmUpSeconds, CLIENT_WARM_UP_SECONDS)
    this.#firstNumber += 1e8
    const load = await this.#call(cluster, {
      ...{ operation, inFlight: count, seconds, warmUpSeconds, firstNumber: this.#firstNumber },
      ...(operation === 'kv-get' && { numbers: KEYS }),
    })
    if (operation !== 'sql-insert') return { load }
    const byFetch = await this.#call(cluster, {
      ...{ operation: 'http-insert', inFlight: count, seconds, warmUpSeconds },
      firstNumber: this.#firstNumber + 5e7,
    })
    return { load, http: await http(insert()), fetch: byFetch }
  }

  async #call(
    cluster: Cluster,
    plan: Omit<ClientsPlan, 'library' | 'bootstrapPeers' | 'httpAddress'>,
  ): Promise<LoadResult> {
    const { raftAddress = '', address: httpAddress } = await nodeAt(cluster, 'leader')
    const [host, port] = raftAddress.split(':')
    const bootstrapPeers = [`/ip4/${host}/tcp/${port}`]
    return await withCpu(cluster, () =>
      runClients({ ...plan, library: LIBRARY, bootstrapPeers, httpAddress }, this.#bench.signal),
    )
  }
}
