/** A single run: a cluster with clients and faults, derived from a seed, for a given time. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPrng, type Prng } from '../../../src/base/index.ts'
import { FaultCluster } from './cluster.ts'
import {
  describeLoad,
  judgeAnswers,
  judgeProcesses,
  judgeProgress,
  judgeRecovery,
  judgeUsage,
  PATIENCE_MS,
  type Usage,
} from './health.ts'
import { compareReplicas, countSnapshots, readLogs } from './inspection.ts'
import { judge, type RecordedHistory, type Verdict } from './judge.ts'
import { type Attack, CORRUPTING, NEMESES, type Nemesis } from './nemeses/index.ts'
import { Network } from './network.ts'
import type { RunOptions } from './options.ts'
import { type Provenance, provenanceOf } from './report/provenance.ts'
import { type FaultWindow, Timeline } from './timeline.ts'
import { WORKLOADS, type Workload } from './workloads/index.ts'

export interface RunInit extends RunOptions {
  /** For the nodes' data. Removed afterwards. */
  readonly directory: string
  /** For the report. */
  readonly out: string
  /** The source tree whose build runs. */
  readonly root: string
  /** Whether each node has a host of its own, and not only a process. */
  readonly hasHosts: boolean
}

export interface RunRecord {
  readonly options: RunOptions
  /** Old runs did not record this and the next one. */
  readonly about?: Provenance
  readonly hasHosts?: boolean
  readonly startedAt: string
  /** The time at which all faults had to be healed, in milliseconds. */
  readonly healedAt: number
  /** The number of the clients' operations. Old runs did not record it. */
  readonly done?: number
  readonly windows: readonly FaultWindow[]
  readonly usage: readonly Usage[]
  readonly verdicts: readonly Verdict[]
}

const USAGE_EVERY_MS = 1_000
const LOGS = 'logs'

export async function run(
  init: RunInit,
  interrupted: AbortSignal,
): Promise<{ readonly record: RunRecord; readonly histories: readonly RecordedHistory[] }> {
  const { seed, nodes, seconds, directory, out, root, hasHosts, nemeses: names, workloads: wanted } = init
  const startedAt = new Date().toISOString()
  const nemeses = NEMESES.filter(({ name }) => names.includes(name))
  const network = hasHosts ? new Network(nodes) : undefined
  const cluster = await FaultCluster.start({
    ...{ nodes, hasHosts, directory },
    logs: join(out, LOGS),
    root,
    flags: nemeses.flatMap(({ flags = [] }) => flags),
    env: (host) => environmentOf(nemeses, host, directory),
  })
  try {
    const timeline = new Timeline()
    const now = (): number => timeline.now()
    const workloads = WORKLOADS.filter(({ name }) => wanted.includes(name)).map((kind) => kind.create(now))
    for (const workload of workloads) await workload.setup(cluster)
    timeline.start()

    const unexpected: string[] = []
    const unhealed: string[] = []
    const usage: Usage[] = []
    // The client library must not cause any warnings.
    process.on('warning', (warning) => unexpected.push(`the clients' process warns: ${warning.stack}`))
    const clientsEnd = new AbortController()
    const faultsEnd = AbortSignal.any([AbortSignal.timeout(seconds * 1_000), interrupted])
    const common = { cluster, network, timeline, signal: faultsEnd, directory }
    const clients = workloads.flatMap((workload) =>
      Array.from({ length: workload.clients }, (_, i) =>
        runClient(
          { workload, i, cluster, prng: prngOf(seed, workload.name, i), unexpected },
          clientsEnd.signal,
        ),
      ),
    )
    const sampling = sample(cluster, now, usage, clientsEnd.signal)
    await Promise.all(
      nemeses.map((nemesis) =>
        runNemesis(nemesis, { ...common, prng: prngOf(seed, nemesis.name) }, unhealed),
      ),
    )
    if (!faultsEnd.aborted) await sleep(seconds * 1_000, undefined, { signal: faultsEnd }).catch(() => {})
    const healedAt = timeline.now()
    const healed = await healedVerdict(cluster, unhealed)
    const stalled = healed.result.verdict === 'ok' ? await untilAllWork(workloads, timeline) : []
    clientsEnd.abort()
    await Promise.all([...clients, sampling])
    const replicas = healed.result.verdict === 'ok' ? await finish(cluster, workloads, seed, unexpected) : []
    for (const workload of workloads) await workload.close?.()

    const histories = workloads.flatMap((workload) => workload.histories())
    const windows = timeline.windows()
    const operations = histories.flatMap((history) => history.operations)
    const verdicts = [
      ...histories.map(judge),
      judgeProgress({ operations, windows, nodes, until: healedAt, usage }),
      stalled.length === 0 ? healed : judgeRecovery(stalled, 0),
      ...replicas,
      judgeAnswers(unexpected),
      judgeProcesses(cluster.nodes),
      judgeUsage(usage),
      await readLogs(
        cluster.nodes,
        join(out, LOGS),
        !nemeses.some((nemesis) => CORRUPTING.includes(nemesis)),
      ),
    ]
    const options = { seed, nodes, seconds, nemeses: names, workloads: wanted }
    const done = operations.filter(({ kind }) => kind === 'ok').length
    const about = provenanceOf(root)
    const facts = { options, about, hasHosts, startedAt, healedAt, done }
    return { record: { ...facts, windows, usage, verdicts }, histories }
  } finally {
    await cluster.close()
  }
}

function environmentOf(nemeses: readonly Nemesis[], host: number, directory: string): Record<string, string> {
  const parts = nemeses.map((nemesis) => nemesis.prepare?.(host, directory) ?? {})
  const libraries = parts.flatMap(({ LD_PRELOAD }) => LD_PRELOAD ?? [])
  return Object.assign({}, ...parts, libraries.length > 0 ? { LD_PRELOAD: libraries.join(':') } : {})
}

/** Each user gets its own generator, so that leaving one out does not change the others. */
function prngOf(seed: number, name: string, number = 0): Prng {
  let hash = seed ^ Math.imul(number + 1, 0x9e3779b9)
  for (const char of name) hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193)
  return createPrng(hash >>> 0)
}

interface ClientInit {
  readonly workload: Workload
  readonly i: number
  readonly cluster: FaultCluster
  readonly prng: Prng
  readonly unexpected: string[]
}

async function runClient(init: ClientInit, signal: AbortSignal): Promise<void> {
  const { workload, i, cluster, prng, unexpected } = init
  const client = `${workload.name}${i + 1}`
  while (!signal.aborted) {
    // A client stays with a node for a while, as programs do.
    const node = prng.pick(cluster.nodes)
    for (let left = prng.between(1, 10); left > 0 && !signal.aborted; left--) {
      try {
        await workload.step({ client, clientNumber: i, node, cluster, prng })
      } catch (error) {
        unexpected.push(`${client} at ${node.id}: ${error instanceof Error ? (error.stack ?? error) : error}`)
      }
      await sleep(node.running ? prng.between(5, 60) : 100)
    }
  }
}

async function runNemesis(nemesis: Nemesis, attack: Attack, unhealed: string[]): Promise<void> {
  const { prng, signal } = attack
  while (!signal.aborted) {
    await sleep(prng.between(300, 3_000), undefined, { signal }).catch(() => {})
    if (signal.aborted) return
    try {
      await nemesis.strike(attack)
    } catch (error) {
      unhealed.push(`${nemesis.name}: ${(error as Error).stack}\n${describeLoad()}`)
      return
    }
  }
}

async function sample(
  cluster: FaultCluster,
  now: () => number,
  usage: Usage[],
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    for (const node of cluster.nodes) {
      const used = node.usage()
      if (used !== undefined) usage.push({ at: now(), host: node.host, process: node.pid, ...used })
    }
    await sleep(USAGE_EVERY_MS, undefined, { signal }).catch(() => {})
  }
}

/** Clients may first have to time out and back off. */
const RESUME_MS = 4 * PATIENCE_MS

/** Whatever worked before, each workload must succeed in the healed cluster. Returns a problem for each that does not. */
async function untilAllWork(workloads: readonly Workload[], timeline: Timeline): Promise<string[]> {
  const healedAt = timeline.now()
  const isWorking = (workload: Workload): boolean =>
    workload.histories().every(({ operations }) => {
      // Some results are only requested at the end.
      if (operations.length === 0) return true
      return operations.some(({ kind, invokedAt }) => kind === 'ok' && invokedAt > healedAt)
    })
  while (timeline.now() < healedAt + RESUME_MS && !workloads.every(isWorking)) await sleep(500)
  return workloads
    .filter((workload) => !isWorking(workload))
    .map(({ name }) => `the workload ${name} did not succeed within ${RESUME_MS / 1_000} s of the recovery`)
}

/** All faults are over, so every node has to return. */
async function healedVerdict(cluster: FaultCluster, unhealed: readonly string[]): Promise<Verdict> {
  if (unhealed.length > 0) return judgeRecovery(unhealed, 0)
  const began = performance.now()
  try {
    for (const node of cluster.nodes) if (!node.running) cluster.start(node)
    await cluster.allReady()
    return judgeRecovery([], performance.now() - began)
  } catch (error) {
    return judgeRecovery([`${(error as Error).message}\n${describeLoad()}`], 0)
  }
}

/** Reads everything, and compares the replicas. */
async function finish(
  cluster: FaultCluster,
  workloads: readonly Workload[],
  seed: number,
  unexpected: string[],
): Promise<readonly Verdict[]> {
  for (const workload of workloads) {
    const prng = prngOf(seed, workload.name, -1)
    for (const node of cluster.nodes) {
      const client = `${workload.name} at the end`
      await workload
        .finish({ client, clientNumber: workload.clients, node, cluster, prng })
        .catch((error) => {
          unexpected.push(`${client} at ${node.id}: ${error}`)
        })
    }
  }
  return [await compareReplicas(cluster), await countSnapshots(cluster.nodes)]
}
