/** An ordinary app: lists with a join, counts, lookups and small transactions, over every API. */
import type { newClient as NewClient } from '../../src/client/index.ts'
import { APP_RULES, appSchema, TEAMS } from '../load/app-data.ts'
import type { AppApi, AppWork } from '../load/app-plan.ts'
import type { LoadResult } from '../load/types.ts'
import type { Work } from '../load/work.ts'
import { isSelected } from '../options.ts'
import { inSlices, type WorkOf } from '../slices.ts'
import type { Cluster, ClusterInit, ClusterNode } from '../systems/types.ts'
import { inTurns, type Turns } from '../turns.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { execute, libraryOf, nextNumbers, withCpu } from './common.ts'
import { countOf, rateRow, ratioTarget } from './load-rows.ts'

export const WITH_GATEWAY: ClusterInit = { settings: [], gateway: true }

const APIS: Readonly<Record<AppApi, string>> = {
  rqlite: "rqlite's API",
  gateway: 'gateway',
  hrana: 'Hrana',
  library: 'library',
}

/** `wanted` is the ratio to rqlite, over its API. Few clients come first, because their small batches warm up Raft sooner. */
const MIXES = [
  { withWrites: false, clients: 33, place: 'all nodes', wanted: 1.5 },
  { withWrites: false, clients: 32, place: 'the leader', wanted: 1.3 },
  { withWrites: true, clients: 3, place: 'all nodes', wanted: 0.8 },
  { withWrites: true, clients: 33, place: 'all nodes', wanted: 1.2 },
  { withWrites: true, clients: 32, place: 'the leader', wanted: 1.15 },
] as const

export interface AppCase extends Pick<Row, 'id' | 'label'> {
  readonly api: AppApi
  readonly withRules: boolean
  readonly withWrites: boolean
  readonly clients: number
  readonly place: 'all nodes' | 'the leader'
  readonly wanted?: number
  /** Measures the first seconds after a restart of all nodes, instead of the steady state. */
  readonly isCold?: boolean
}

const COLD_SECONDS = 5
const COLD_SAMPLES_MAX = 3
const COLD: AppCase = {
  ...{ id: 'rqlite-cold', label: `${APIS.rqlite}, the first ${COLD_SECONDS} s after a restart` },
  ...{ api: 'rqlite', withRules: false, withWrites: true, clients: 33, place: 'all nodes', isCold: true },
}

/** rqlite's API has no restricted callers. */
const STEADY: readonly AppCase[] = (Object.keys(APIS) as AppApi[]).flatMap((api) =>
  (api === 'rqlite' ? [false] : [false, true]).flatMap((withRules) =>
    MIXES.map((mix) => ({
      ...{ api, withRules, ...mix },
      id: `${api}${withRules ? '-rls' : ''}-${mix.withWrites ? 'mixed' : 'reads'}-${mix.clients}`,
      label: `${APIS[api]}${withRules ? ' with RLS' : ''}, ${mix.withWrites ? '10 % writes' : 'reads'}, ${countOf(mix.clients)} on ${mix.place}`,
    })),
  ),
)

export const APP_CASES: readonly AppCase[] = [COLD, ...STEADY]

export const app: Scenario = {
  name: 'app',
  title: 'App: users, tasks and comments',
  method:
    "Three indexed tables hold 200,000 rows. Half of the reads are lists of 20 rows with a join, a fifth are counts, and the rest are lookups, all at the API's default read level. A write inserts a comment and updates its task in one transaction. With row-level security (RLS), each client has its own API key, and every table the rule `team = caller()`. All results are checked.",
  systems: ['debros', 'against', 'rqlite'],
  short: false,
  run,
}

async function run(bench: Bench): Promise<Findings> {
  return { rows: await appRows(bench, await bench.startAll(WITH_GATEWAY), APP_CASES) }
}

export async function appRows(
  bench: Bench,
  clusters: readonly Cluster[],
  cases: readonly AppCase[],
): Promise<Row[]> {
  const selected = cases.filter(({ id }) => isSelected(bench.options, id))
  if (selected.length === 0) return []
  bench.note('loading the app')
  const installed = new Map<Cluster, Installed>()
  for (const cluster of clusters) if (cluster.api === 'rqlite') installed.set(cluster, await install(cluster))
  const rows: Row[] = []
  for (const [i, appCase] of selected.entries()) {
    const { id, label, api, wanted } = appCase
    bench.note(label)
    const serving = [...installed.keys()].filter(({ root }) => api === 'rqlite' || root !== undefined)
    const work: WorkOf = (cluster, leader) =>
      workOf(appCase, cluster, leader, installed.get(cluster) as Installed)
    const turns = appCase.isCold
      ? await afterRestarts(bench, serving, work)
      : await inSlices(bench, serving, work, warmUpOf(appCase, selected[i - 1]))
    const target = api === 'rqlite' && wanted !== undefined && { target: ratioTarget(wanted, ['rqlite']) }
    rows.push(rateRow({ id, label, ...target }, turns))
  }
  return rows
}

/** In requests: more if the row uses code that the previous one did not. */
function warmUpOf({ api, withWrites, withRules }: AppCase, previous?: AppCase): number {
  if (previous === undefined || previous.isCold) return 100_000
  if (api !== previous.api || (withWrites && !previous.withWrites)) return 50_000
  return withRules === previous.withRules ? 30_000 : 15_000
}

/** Each sample starts when all nodes are ready, and is not interrupted: V8 would compile during other systems' turns. */
async function afterRestarts(
  bench: Bench,
  clusters: readonly Cluster[],
  of: WorkOf,
): Promise<Turns<LoadResult>> {
  const process = bench.loadProcess()
  const run = async (cluster: Cluster, seconds: number): Promise<LoadResult> => {
    const work = of(cluster, await cluster.leader())
    const slice = { work, seconds, warmUpSeconds: 0, firstNumber: nextNumbers() }
    const result = await withCpu(cluster, () => process.run(slice))
    await process.disconnect()
    return result
  }
  // Warms up the load generator.
  for (const cluster of clusters) await run(cluster, 1)
  const restart = async (cluster: Cluster): Promise<LoadResult> => {
    await Promise.all(cluster.nodes.map((node) => node.stop()))
    for (const node of cluster.nodes) node.start()
    return await run(cluster, COLD_SECONDS)
  }
  return await inTurns(bench, clusters, restart, Math.min(bench.options.pairs, COLD_SAMPLES_MAX))
}

interface Installed {
  readonly restricted: AppWork['teams']
  /** All teams share the API key of a backend. */
  readonly unrestricted: AppWork['teams']
}

async function install(cluster: Cluster): Promise<Installed> {
  const ids = Array.from({ length: TEAMS }, (_, team) => ({ id: String(team).padStart(16, '0') }))
  const isDebros = cluster.root !== undefined
  const installed = isDebros ? await issueKeys(cluster) : { restricted: ids, unrestricted: ids }
  const leader = await cluster.leader()
  for (const statement of appSchema(installed.restricted.map(({ id }) => id)))
    await execute(leader, [statement])
  if (isDebros) await execute(leader, [APP_RULES])
  return installed
}

async function issueKeys(cluster: Cluster): Promise<Installed> {
  const { newClient } = (await import(libraryOf(cluster))) as { newClient: typeof NewClient }
  const { clientAddress = '' } = await cluster.leader()
  await using admin = newClient({ appName: 'default', bootstrapPeers: [clientAddress] })
  const backend = await admin.keys().issue({ rights: ['read', 'write'] })
  const keys = await Promise.all(
    Array.from({ length: TEAMS }, () => admin.keys().issue({ rights: ['rows'] })),
  )
  return {
    restricted: keys.map(({ id, text }) => ({ id, apiKey: text })),
    unrestricted: keys.map(({ id }) => ({ id, apiKey: backend.text })),
  }
}

function workOf(
  { api, withRules, withWrites, clients, place }: AppCase,
  cluster: Cluster,
  leader: ClusterNode,
  { restricted, unrestricted }: Installed,
): Work {
  const teams = withRules ? restricted : unrestricted
  return {
    ...{ kind: 'app', api, withWrites, inFlight: clients, library: libraryOf(cluster) },
    addresses: (place === 'the leader' ? [leader] : cluster.nodes).map(
      ({ address, gatewayAddress = '', clientAddress = '' }) =>
        ({ rqlite: address, gateway: gatewayAddress, hrana: gatewayAddress, library: clientAddress })[api],
    ),
    teams: api === 'rqlite' ? teams.map(({ id }) => ({ id })) : teams,
  }
}
