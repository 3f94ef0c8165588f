/** An ordinary app: lists with a join, counts, lookups and small transactions, over every API. */
import type { newClient as NewClient } from '../../src/client/index.ts'
import { APP_RULES, appSchema, TEAMS } from '../load/app-data.ts'
import type { AppApi, AppWork } from '../load/app-plan.ts'
import type { Work } from '../load/work.ts'
import { isSelected } from '../options.ts'
import { inSlices } from '../slices.ts'
import type { Cluster, ClusterInit, ClusterNode } from '../systems/types.ts'
import type { Bench, Findings, Row, Scenario } from '../types.ts'
import { execute, libraryOf } from './common.ts'
import { countOf, rateRow, ratioTarget } from './load-rows.ts'

export const WITH_GATEWAY: ClusterInit = { settings: [], gateway: true }

const APIS: Readonly<Record<AppApi, string>> = {
  rqlite: "rqlite's API",
  gateway: 'gateway',
  hrana: 'Hrana',
  library: 'library',
}

/** `wanted` is the ratio to rqlite, over its API. */
const MIXES = [
  { withWrites: false, clients: 32, wanted: 1.3 },
  { withWrites: true, clients: 32, wanted: 1.2 },
  { withWrites: true, clients: 4, wanted: 1 },
] as const

export interface AppCase extends Pick<Row, 'id' | 'label'> {
  readonly api: AppApi
  readonly withRules: boolean
  readonly withWrites: boolean
  readonly clients: number
  readonly wanted: number
}

/** rqlite's API has no restricted callers. */
export const APP_CASES: readonly AppCase[] = (Object.keys(APIS) as AppApi[]).flatMap((api) =>
  (api === 'rqlite' ? [false] : [false, true]).flatMap((withRules) =>
    MIXES.map((mix) => ({
      ...{ api, withRules, ...mix },
      id: `${api}${withRules ? '-rls' : ''}-${mix.withWrites ? 'mixed' : 'reads'}-${mix.clients}`,
      label: `${APIS[api]}${withRules ? ' with RLS' : ''}, ${mix.withWrites ? '10 % writes' : 'reads'}, ${countOf(mix.clients)}`,
    })),
  ),
)

export const app: Scenario = {
  name: 'app',
  title: 'App: users, tasks and comments',
  method:
    "Three indexed tables hold 200,000 rows. Half of the reads are lists of 20 rows with a join, a fifth are counts, and the rest are lookups, all at the API's default read level. A write inserts a comment and updates its task in one transaction. With row-level security (RLS), each client has its own API key, and every table the rule `team = caller()`. All results are checked.",
  targets: ['against rqlite: >= 1.3 without writes; with writes >= 1.2 at 32 clients, >= 1 at 4'],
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
    const turns = await inSlices(
      bench,
      [...installed.keys()].filter(({ root }) => api === 'rqlite' || root !== undefined),
      (cluster, leader) => workOf(appCase, cluster, leader, installed.get(cluster) as Installed),
      warmUpOf(appCase, selected[i - 1]),
    )
    const target = api === 'rqlite' && { target: ratioTarget(wanted, ['rqlite']) }
    rows.push(rateRow({ id, label, ...target }, turns))
  }
  return rows
}

/** In seconds: longer if the row uses code that the previous one did not. */
function warmUpOf({ api, withWrites, withRules }: AppCase, previous?: AppCase): number {
  if (previous === undefined) return 8
  if (api !== previous.api || (withWrites && !previous.withWrites)) return 5
  return withRules === previous.withRules ? 0 : 2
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
  { api, withRules, withWrites, clients }: AppCase,
  cluster: Cluster,
  { address, gatewayAddress = '', clientAddress = '' }: ClusterNode,
  { restricted, unrestricted }: Installed,
): Work {
  const teams = withRules ? restricted : unrestricted
  return {
    ...{ kind: 'app', api, withWrites, inFlight: clients, library: libraryOf(cluster) },
    address: { rqlite: address, gateway: gatewayAddress, hrana: gatewayAddress, library: clientAddress }[api],
    teams: api === 'rqlite' ? teams.map(({ id }) => ({ id })) : teams,
  }
}
