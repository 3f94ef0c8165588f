/** Looks at the nodes when a run is over: their databases, files and logs. */
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FaultCluster } from './cluster.ts'
import { describeLoad, judgeLogs, judgeReplicas, judgeSnapshots } from './health.ts'
import type { Verdict } from './judge.ts'
import type { HostNode } from './node.ts'

const TIDY_MS = 20_000

export async function compareReplicas(cluster: FaultCluster): Promise<Verdict> {
  try {
    await cluster.converged()
    return judgeReplicas(await Promise.all(cluster.nodes.map(hashOf)))
  } catch (error) {
    const message = `they cannot be compared: ${(error as Error).message}\n${describeLoad()}`
    const anomalies = [{ kind: 'not-compared', message, operations: [] }]
    const result = { verdict: 'violated', anomalies } as const
    return { check: 'replicas', name: 'replicas', basis: 'equal databases', result }
  }
}

async function hashOf({ url }: HostNode): Promise<string> {
  const response = await fetch(`${url}/db/backup`, { signal: AbortSignal.timeout(60_000) })
  if (!response.ok) throw new Error(`${url}/db/backup answers ${response.status}`)
  const bytes = Buffer.from(await response.arrayBuffer())
  return createHash('sha256').update(bytes).digest('hex').slice(0, 16)
}

/** Nodes get a moment to delete them. */
export async function countSnapshots(nodes: readonly HostNode[]): Promise<Verdict> {
  const deadline = performance.now() + TIDY_MS
  for (;;) {
    const stored = nodes.map(async ({ id, dataDir }) => {
      const names = await readdir(join(dataDir, 'snapshots'))
      return { id, files: names.filter((name) => name.endsWith('.snap')) }
    })
    const verdict = judgeSnapshots(await Promise.all(stored))
    if (verdict.result.verdict === 'ok' || performance.now() > deadline) return verdict
    await sleep(200)
  }
}

/** `folder`: where each node has a file. */
export async function readLogs(
  nodes: readonly HostNode[],
  folder: string,
  areDisksIntact: boolean,
): Promise<Verdict> {
  const logs = nodes.map(async ({ id }) => ({ id, text: await readFile(join(folder, `${id}.log`), 'utf8') }))
  return judgeLogs(await Promise.all(logs), areDisksIntact)
}
