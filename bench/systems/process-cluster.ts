/**
 * Runs the nodes of any system as processes on loopback. Systems differ in their command lines, and in how they report
 * the leader.
 */
import { removeDirectory } from '../../test/processes/children.ts'
import { ServerProcess } from '../../test/processes/server.ts'
import { outputOf, waitFor } from '../../test/processes/wait.ts'
import type { SystemName } from '../types.ts'
import type { Api, Cluster, ClusterNode } from './types.ts'

export interface MeasuredNodeInit {
  readonly id: string
  readonly address: string
  readonly raftAddress?: string
  readonly control?: string
  readonly dataDir: string
  readonly command: string
  readonly args: readonly string[]
}

export class MeasuredNode extends ServerProcess implements ClusterNode {
  readonly address: string
  readonly raftAddress?: string
  readonly control?: string
  readonly #command: string
  readonly #args: readonly string[]

  constructor({ id, address, raftAddress, control, dataDir, command, args }: MeasuredNodeInit) {
    super(id, dataDir)
    this.address = address
    if (raftAddress !== undefined) this.raftAddress = raftAddress
    if (control !== undefined) this.control = control
    this.#command = command
    this.#args = args
  }

  start(): void {
    this.launch(this.#command, this.#args)
  }
}

export interface MeasuredClusterInit {
  readonly system: SystemName
  readonly api: Api
  readonly directory: string
  readonly nodes: readonly MeasuredNode[]
  /** The signal that ends the nodes with the cluster. @default SIGKILL, because no data needs to be kept */
  readonly endedBy?: 'SIGKILL' | 'SIGTERM'
  /** The API address of the leader that this node knows. Undefined if it knows none. */
  readonly leaderSeenBy: (address: string) => Promise<string | undefined>
}

export class MeasuredCluster implements Cluster {
  readonly system: SystemName
  readonly api: Api
  readonly nodes: readonly MeasuredNode[]
  readonly #directory: string
  readonly #endedBy: MeasuredClusterInit['endedBy']
  readonly #leaderSeenBy: MeasuredClusterInit['leaderSeenBy']

  private constructor(init: MeasuredClusterInit) {
    this.system = init.system
    this.api = init.api
    this.nodes = init.nodes
    this.#directory = init.directory
    this.#endedBy = init.endedBy
    this.#leaderSeenBy = init.leaderSeenBy
  }

  static async start(init: MeasuredClusterInit): Promise<MeasuredCluster> {
    const cluster = new MeasuredCluster(init)
    try {
      for (const node of cluster.nodes) node.start()
      await cluster.leader()
    } catch (error) {
      await cluster.close()
      throw error
    }
    return cluster
  }

  /** The leader on which all running nodes agree. */
  async leader(): Promise<MeasuredNode> {
    const look = async (): Promise<MeasuredNode | undefined> => {
      const running = this.nodes.filter((node) => node.running)
      if (running.length === 0) throw new Error(`${this.system}: no node runs\n${outputOf(this.nodes)}`)
      const seen = await Promise.all(
        running.map((node) => this.#leaderSeenBy(node.address).catch(() => undefined)),
      )
      return running.find((node) => seen.every((address) => address === node.address))
    }
    return await waitFor(`a leader of ${this.system}`, look, { servers: this.nodes })
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => (this.#endedBy === 'SIGTERM' ? node.stop() : node.kill())))
    await removeDirectory(this.#directory)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
