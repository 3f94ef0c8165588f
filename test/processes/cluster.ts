/** Clusters of real processes on loopback, for tests and measurements. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from './children.ts'
import { ProcessNode, type ProcessNodeOptions } from './node.ts'
import { waitFor } from './wait.ts'

export const CLUSTER_SECRET = 'a secret of this test cluster only'

/** Flags for tests that rely on who leads: a leader that a busy machine stalls is not replaced. */
export const STEADY_LEADER = ['--raft-election-timeout', '5s']

export interface ProcessClusterInit extends ProcessNodeOptions {
  /** @default 3 */
  readonly nodes?: number
  /** Four for each node. @default free ones */
  readonly ports?: readonly number[]
}

export class ProcessCluster implements AsyncDisposable {
  readonly nodes: readonly ProcessNode[]
  readonly #directory: string

  private constructor(directory: string, nodes: readonly ProcessNode[]) {
    this.#directory = directory
    this.nodes = nodes
  }

  static async start(init: ProcessClusterInit = {}): Promise<ProcessCluster> {
    const directory = await temporaryDirectory('cluster')
    const secretFile = join(directory, 'cluster.secret')
    await writeFile(secretFile, `${CLUSTER_SECRET}\n`, { mode: 0o600 })
    const count = init.nodes ?? 3
    const ports = init.ports ?? (await freePorts(4 * count))
    const nodes = Array.from({ length: count }, (_, i) => {
      const id = `node${i + 1}`
      const [http, raft, p2p, ws] = ports.slice(4 * i, 4 * i + 4) as [number, number, number, number]
      return new ProcessNode({
        ...init,
        id,
        dataDir: join(directory, id),
        ports: { http, raft, p2p, ws },
        secretFile,
        secret: CLUSTER_SECRET,
      })
    })
    const cluster = new ProcessCluster(directory, nodes)
    try {
      nodes[0]?.start()
      for (const node of nodes.slice(1)) node.start(nodes[0]?.raftAddress)
      await cluster.ready()
      await cluster.allVoters()
    } catch (error) {
      await cluster.close()
      throw error
    }
    return cluster
  }

  /** Uses the arguments of the node's first start, which have no effect later. */
  restart(node: ProcessNode): void {
    const other = this.nodes.find((one) => one !== node)
    node.start(node === this.nodes[0] ? undefined : other?.raftAddress)
  }

  /** Resolves when every running node answers `/readyz` with 200. */
  async ready(timeoutMs = 90_000): Promise<void> {
    await this.until(timeoutMs, 'every node to be ready', async () => {
      const answers = await Promise.all(this.nodes.filter((node) => node.running).map((node) => node.ready()))
      return answers.every((ready) => ready)
    })
  }

  async allVoters(): Promise<void> {
    await this.until(60_000, 'every node to be a voter', async () => {
      const { nodes } = (await (await this.leader()).client.nodes()) as { nodes: { voter: boolean }[] }
      return nodes.length === this.nodes.length && nodes.every((node) => node.voter)
    })
  }

  async leader(): Promise<ProcessNode> {
    let found: ProcessNode | undefined
    await this.until(60_000, 'a leader', async () => {
      const running = this.nodes.filter((node) => node.running)
      const seen = await Promise.all(running.map((node) => node.status().catch(() => undefined)))
      const leaders = running.filter((_, i) => seen[i]?.store.raft?.state === 'Leader')
      const terms = seen.map((status) => status?.store.raft?.term ?? 0)
      // A deposed leader may not know it yet. The leader with the newest term is the current one.
      found = leaders.find((node) => terms[running.indexOf(node)] === Math.max(...terms))
      return found !== undefined
    })
    return found as ProcessNode
  }

  /** Hands the lead over to this node. */
  async lead(node: ProcessNode): Promise<void> {
    const body = JSON.stringify({ id: node.id })
    await this.until(30_000, `${node.id} to lead`, async () => {
      if ((await this.leader()) === node) return true
      await fetch(`${node.url}/leader?wait`, { method: 'POST', body }).catch(() => {})
      return false
    })
  }

  /** Waits until every running node has applied the leader's whole log. */
  async converged(): Promise<void> {
    await this.until(90_000, 'all replicas to be at the same index', async () => {
      const running = this.nodes.filter((node) => node.running)
      const seen = await Promise.all(running.map((node) => node.status().catch(() => undefined)))
      const rafts = seen.map((status) => status?.store.raft)
      const newest = Math.max(...rafts.map((raft) => raft?.last_log_index ?? 0))
      return rafts.every((raft) => raft?.applied_index === newest)
    })
  }

  async until(timeoutMs: number, what: string, holds: () => Promise<boolean>): Promise<void> {
    await waitFor(what, holds, { servers: this.nodes, timeoutMs })
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
    await removeDirectory(this.#directory)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
