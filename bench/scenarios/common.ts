/** The common parts of scenarios with load. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { residentMb } from '../../test/processes/linux.ts'
import { cpuSeconds } from '../cpu.ts'
import { runLoad } from '../load/run-load.ts'
import { etcdPut, type Level, TABLE } from '../load/templates.ts'
import type { LoadPlan, LoadResult, WeightedTemplate } from '../load/types.ts'
import type { Cluster, ClusterNode } from '../systems/types.ts'
import { alternate } from '../turns.ts'
import type { Bench } from '../types.ts'

let firstNumber = 0

/** The start of a new range of a hundred million numbers, so that writes are unique. */
export function nextNumbers(): number {
  firstNumber += 1e8
  return firstNumber
}

/** The client library of the cluster's own build. */
export function libraryOf({ root = '' }: Cluster): string {
  return join(root, 'dist/client/index.js')
}

export type Place = 'leader' | 'follower'

export async function nodeAt(cluster: Cluster, place: Place): Promise<ClusterNode> {
  const leader = await cluster.leader()
  if (place === 'leader') return leader
  return cluster.nodes.find((node) => node.running && node !== leader) as ClusterNode
}

/** Runs the load through these nodes, for the time in the options. */
export async function load(
  bench: Bench,
  nodes: readonly ClusterNode[],
  plan: Pick<LoadPlan, 'clients' | 'requests'> & Partial<LoadPlan>,
  enough?: AbortSignal,
): Promise<LoadResult> {
  return await runLoad(
    {
      addresses: nodes.map(({ address }) => address),
      seconds: bench.options.seconds,
      warmUpSeconds: bench.options.warmUpSeconds,
      firstNumber: nextNumbers(),
      ...plan,
    },
    bench.signal,
    enough,
  )
}

/** The same through the leader or a follower, including the CPU time. */
export async function loadAt(
  bench: Bench,
  cluster: Cluster,
  place: Place,
  plan: Parameters<typeof load>[2],
): Promise<LoadResult> {
  const node = await nodeAt(cluster, place)
  return await withCpu(cluster, () => load(bench, [node], plan))
}

const WARM_CLIENTS = 32
const WARM_SECONDS: Readonly<Record<Place, number>> = { follower: 4, leader: 12 }
/** A quick try with samples of a fraction of a second should not wait for more than this many. */
const WARM_SAMPLES = 8
/** In turns, because otherwise the first cluster would be idle while the others warm up, and only that one. */
const WARM_TURNS = 2

function warmSeconds({ options }: Bench, wanted: number): number {
  return Math.min(wanted, WARM_SAMPLES * options.seconds)
}

/** For a new client process, whose requests take longer. */
export const CLIENT_WARM_UP_SECONDS = 8

/** Warms up the leader and a follower of every cluster for a fixed time. Only `inSlices` waits for the steady state. */
export async function warm(
  bench: Bench,
  clusters: readonly Cluster[],
  requestsOf: (cluster: Cluster) => readonly WeightedTemplate[],
): Promise<void> {
  bench.note('warming up')
  for (const place of ['follower', 'leader'] as const) {
    const seconds = warmSeconds(bench, WARM_SECONDS[place]) / WARM_TURNS
    const plan = { clients: WARM_CLIENTS, seconds, warmUpSeconds: 0 }
    const run = async (cluster: Cluster): Promise<LoadResult> =>
      await load(bench, [await nodeAt(cluster, place)], { ...plan, requests: requestsOf(cluster) })
    await alternate(bench, clusters, run, WARM_TURNS)
  }
}

/** Adds the CPU time of the requests, on all nodes of the cluster together, and their memory. */
export async function withCpu(cluster: Cluster, run: () => Promise<LoadResult>): Promise<LoadResult> {
  const before = cpuSeconds(cluster)
  const result = await run()
  const after = cpuSeconds(cluster)
  if (before === undefined || after === undefined || result.doneInAll === 0) return result
  const memoryMb = Math.max(...cluster.nodes.map(({ pid, running }) => (running ? residentMb(pid) : 0)))
  return { ...result, memoryMb, cpuMicroseconds: (1e6 * (after - before)) / result.doneInAll }
}

/** The table for the requests in load/templates.ts. */
export async function createTable(cluster: Cluster): Promise<void> {
  await execute(await cluster.leader(), [TABLE])
}

/** A statement with more rows would block all others for too long. */
const FILL_STEP = 50_000

/** Adds rows with the ids 1 to `count`. */
export async function fillTable(cluster: Cluster, count: number): Promise<void> {
  const leader = await cluster.leader()
  for (let filled = 0; filled < count; filled += FILL_STEP) {
    const step = Math.min(FILL_STEP, count - filled)
    await execute(leader, [
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${step})
       INSERT INTO load(name, value) SELECT 'name-' || (${filled} + i), '${'x'.repeat(100)}' FROM n`,
    ])
  }
}

export const FILLER_ROWS_PER_MB = 1_000
const FILLER_STEP_MB = 2

/** Adds random bytes to the table `filler`. */
export async function addFiller(node: ClusterNode, megabytes: number): Promise<void> {
  await execute(node, ['CREATE TABLE IF NOT EXISTS filler (data BLOB)'])
  for (let mb = 0; mb < megabytes; mb += FILLER_STEP_MB) {
    await execute(node, [
      `INSERT INTO filler WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${FILLER_STEP_MB * FILLER_ROWS_PER_MB})
       SELECT randomblob(1000) FROM n`,
    ])
  }
}

/** Adds this many rows or keys, for the reads in load/templates.ts. */
export async function fillWith(bench: Bench, cluster: Cluster, count: number): Promise<void> {
  if (cluster.api === 'rqlite') {
    await createTable(cluster)
    await fillTable(cluster, count)
    return
  }
  // Numbers repeat, so every key is written several times.
  const requests = [{ template: { ...etcdPut(), numbers: count }, weight: 1 }]
  await load(bench, [await cluster.leader()], { clients: 64, requests, warmUpSeconds: 0, seconds: 1 })
}

export async function execute(node: ClusterNode, statements: readonly unknown[], flags = ''): Promise<void> {
  const response = await fetch(`http://${node.address}/db/execute${flags}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(statements),
  })
  const text = await response.text()
  if (!response.ok || text.includes('"error"'))
    throw new Error(`${node.id} answered ${response.status}: ${text}`)
}

export async function query(
  node: ClusterNode,
  sql: string,
  level: Level = 'linearizable',
): Promise<readonly (readonly unknown[])[]> {
  const response = await fetch(`http://${node.address}/db/query?level=${level}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify([sql]),
  })
  const text = await response.text()
  if (!response.ok || text.includes('"error"'))
    throw new Error(`${node.id} answered ${response.status}: ${text.slice(0, 1_000)}`)
  const { results } = JSON.parse(text) as { results: readonly { values?: readonly unknown[][] }[] }
  return results[0]?.values ?? []
}

/** Waits until the node reports that it is ready. */
export async function ready(node: ClusterNode): Promise<void> {
  for (;;) {
    const response = await fetch(`http://${node.address}/readyz`).catch(() => undefined)
    await response?.arrayBuffer()
    if (response?.ok === true) return
    if (!node.running) throw new Error(`${node.id} has ended: ${node.output}`)
    await sleep(20)
  }
}

export async function snapshot(node: ClusterNode): Promise<void> {
  const response = await fetch(`http://${node.address}/snapshot`, { method: 'POST' })
  const text = await response.text()
  if (!response.ok) throw new Error(`${node.id} took no snapshot: ${text}`)
}
