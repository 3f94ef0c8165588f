/**
 * A cluster inside one process, for tests: real nodes over real loopback sockets, in memory or on disk, that
 * can be killed, restarted and cut off.
 */

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { assert, DEFAULT_NAMESPACE, DebrosError, silentLogger } from '../base/index.ts'
import { type ClientConfig, type NetworkClient, newClient } from '../client/index.ts'
import { MemoryDataDir } from '../cluster/index.ts'
import { createNode, type DebrosNode } from '../index.ts'
import type { NodeInit } from '../node/index.ts'
import { freePorts } from './free-ports.ts'

/** The options that differ between nodes. */
type OwnOption =
  | 'hosting'
  | 'localGateway'
  | 'rereadClusterSecret'
  | 'onClusterSecret'
  | 'clusterSecret'
  | 'counters'
  | 'dataDir'
  | 'firstNodeId'
  | 'gateway'
  | 'gatewayNamespace'
  | 'joinAddresses'
  | 'keyFile'
  | 'linkFilter'
  | 'listenAddresses'
  | 'nodeId'
  | 'raftAddress'
  | 'raftAdvertise'
  | 'servers'

/** Options for a test cluster. Those inherited from `createNode` apply to all nodes. */
export interface ClusterInit extends Omit<NodeInit, OwnOption> {
  /** The number of nodes. @default 3 */
  readonly nodes?: number
  /** A directory for the data of all nodes, each in its own subdirectory. @default memory */
  readonly directory?: string
  /** Serve the HTTP API on a free loopback port of each node. @default false */
  readonly http?: boolean
}

/** A position in the cluster, and the node that runs there. */
export interface TestNode {
  readonly id: string
  /** The running node; throws while it is down. */
  readonly node: DebrosNode
  readonly running: boolean
}

export interface TestCluster extends AsyncDisposable {
  readonly nodes: readonly TestNode[]
  /** The secret that another node needs to join. */
  readonly secret: string
  /**
   * A client that is closed with the cluster. Uses the same database as `node.database`, unless `config` sets another
   * `appName` or `namespace`.
   */
  client(config?: Partial<ClientConfig>): NetworkClient
  /** Waits until a running node is leader and ready, and returns its position. */
  leader(timeoutMs?: number): Promise<number>
  /** Simulates a crash: stops a node without a leadership transfer. */
  kill(position: number): Promise<void>
  /** Stops a node gracefully. */
  stop(position: number): Promise<void>
  /** Starts a node again with its stored data. */
  restart(position: number): Promise<void>
  /** Deletes everything a stopped node has stored. When started, it joins the cluster as a new node. */
  wipe(position: number): void
  /** Adds a node and returns its position. */
  add(): Promise<number>
  /** Cuts every link between nodes of different groups. Each node in no group is isolated. */
  partition(...groups: readonly (readonly number[])[]): void
  /** Cuts one node off from all others. */
  isolate(position: number): void
  /** Restores every link. */
  heal(): void
  /** Waits until all running nodes are ready and have applied the same index. */
  converged(timeoutMs?: number): Promise<void>
  close(): Promise<void>
}

/** The default wait timeout. Long enough that a busy machine alone does not trigger it. */
const WAIT_MS = 60_000
const POLL_MS = 10

/** Starts a test cluster. All nodes are voters, so the other nodes continue when any one is stopped. */
export async function startCluster(init: ClusterInit = {}): Promise<TestCluster> {
  const cluster = new InProcessCluster(init)
  try {
    for (let i = 0; i < (init.nodes ?? 3); i++) await cluster.add()
    await cluster.allVoting()
    await cluster.converged()
  } catch (error) {
    await cluster.close()
    throw error
  }
  return cluster
}

class Place implements TestNode {
  readonly id: string
  current: DebrosNode | undefined
  dataDir: string | MemoryDataDir
  peerId: string | undefined
  /** The node's Raft address. It stays the same across restarts, so that peers can reconnect. */
  readonly raftAddress: string
  wiped = 0

  constructor(id: string, dataDir: string | MemoryDataDir, raftPort: number) {
    this.id = id
    this.raftAddress = `127.0.0.1:${raftPort}`
    this.dataDir = dataDir
  }

  get node(): DebrosNode {
    if (this.current === undefined)
      throw new DebrosError('NODE_NOT_STARTED', `node ${this.id} is not running`)
    return this.current
  }

  get running(): boolean {
    return this.current !== undefined
  }
}

class InProcessCluster implements TestCluster {
  readonly #init: ClusterInit
  readonly #places: Place[] = []
  readonly #clients: NetworkClient[] = []
  readonly secret = crypto.randomUUID()
  /** Each node's side of the network partition, by position. Undefined while there is no partition. */
  #groups: readonly number[] | undefined

  constructor(init: ClusterInit) {
    this.#init = init
  }

  get nodes(): readonly TestNode[] {
    return this.#places
  }

  client(config: Partial<ClientConfig> = {}): NetworkClient {
    const bootstrapPeers = this.#places.map(({ raftAddress }) => `/ip4/${raftAddress.replace(':', '/tcp/')}`)
    const client = newClient({ appName: DEFAULT_NAMESPACE, bootstrapPeers, ...config })
    this.#clients.push(client)
    return client
  }

  async add(): Promise<number> {
    const [raftPort] = (await freePorts(1)) as [number]
    const position = this.#places.length
    const id = `node${position + 1}`
    const place = new Place(id, this.#dataDir(id, 0), raftPort)
    this.#places.push(place)
    await this.#start(position)
    return position
  }

  #dataDir(id: string, generation: number): string | MemoryDataDir {
    const { directory } = this.#init
    if (directory === undefined) return new MemoryDataDir()
    return join(directory, generation === 0 ? id : `${id}-${generation + 1}`)
  }

  async #start(position: number): Promise<void> {
    const place = this.#place(position)
    const { http, nodes: _nodes, directory: _directory, logger = silentLogger, ...options } = this.#init
    const joinAddresses = this.#places
      .filter((other) => other !== place && other.running)
      .map((other) => other.node.raftAddress)
    place.current = await createNode({
      joinIntervalMs: 100,
      bootstrapWaitMs: 0,
      ...options,
      dataDir: place.dataDir,
      nodeId: place.id,
      raftAddress: place.raftAddress,
      joinAddresses,
      clusterSecret: this.secret,
      linkFilter: (peerId) => this.#linked(position, peerId),
      logger: logger.child({ node: place.id }),
      http: http === true ? {} : undefined,
    })
    place.peerId = place.node.peerId
  }

  #place(position: number): Place {
    const place = this.#places[position]
    assert(place !== undefined, `there is no node at position ${position}`)
    return place
  }

  #linked(position: number, peerId: string): boolean {
    if (this.#groups === undefined) return true
    const other = this.#places.findIndex((place) => place.peerId === peerId)
    return other === -1 || this.#groups[position] === this.#groups[other]
  }

  async leader(timeoutMs = WAIT_MS): Promise<number> {
    let found = -1
    await until(timeoutMs, 'a leader', async () => {
      for (const [position, place] of this.#places.entries()) {
        if (!place.running || !place.node.cluster.ready) continue
        const { raft } = await place.node.cluster.status()
        if (raft.state === 'Leader' && (await confirms(place.node))) found = position
      }
      return found !== -1
    })
    return found
  }

  async allVoting(): Promise<void> {
    await until(WAIT_MS, 'all nodes to vote', async () => {
      const { members } = await this.#place(await this.leader()).node.cluster.status()
      return members.every(({ voter }) => voter)
    })
  }

  async kill(position: number): Promise<void> {
    const place = this.#place(position)
    const { node } = place
    place.current = undefined
    await node.kill()
  }

  async stop(position: number): Promise<void> {
    const place = this.#place(position)
    const { node } = place
    place.current = undefined
    await node.stop()
  }

  async restart(position: number): Promise<void> {
    if (this.#place(position).running) await this.stop(position)
    await this.#start(position)
  }

  wipe(position: number): void {
    const place = this.#place(position)
    assert(!place.running, 'only a stopped node can be wiped')
    place.wiped++
    place.dataDir = this.#dataDir(place.id, place.wiped)
  }

  partition(...groups: readonly (readonly number[])[]): void {
    this.#groups = this.#places.map((_, position) => {
      const group = groups.findIndex((positions) => positions.includes(position))
      return group === -1 ? groups.length + position : group
    })
  }

  isolate(position: number): void {
    this.partition(this.#places.map((_, other) => other).filter((other) => other !== position))
  }

  heal(): void {
    this.#groups = undefined
  }

  async converged(timeoutMs = WAIT_MS): Promise<void> {
    await until(timeoutMs, 'all nodes to be at the same index', async () => {
      const running = this.#places.filter((place) => place.running)
      if (running.some((place) => !place.node.cluster.ready)) return false
      const states = await Promise.all(running.map(async ({ node }) => (await node.cluster.status()).raft))
      const newest = Math.max(...states.map((raft) => raft.lastLogIndex))
      return states.every((raft) => raft.appliedIndex === newest)
    })
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.disconnect()))
    const running = this.#places.filter((place) => place.running)
    // Stop one node gracefully, which is enough to check shutdown, and kill the rest. Prefer a follower, because a
    // leader would wait for a leadership transfer that cannot succeed.
    const isFollower = ({ node }: Place): boolean => node.cluster.leader()?.id !== node.id
    const stopping = running.find(isFollower) ?? running[0]
    const ended = await Promise.allSettled(
      running.map((place) => (place === stopping ? place.node.stop() : place.node.kill())),
    )
    for (const place of running) place.current = undefined
    const failures = ended.filter((end) => end.status === 'rejected').map((end) => end.reason as unknown)
    if (failures.length > 0) throw new AggregateError(failures, 'the cluster did not stop cleanly')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Whether the node can confirm a read, which a stale leader cannot. */
async function confirms(node: DebrosNode): Promise<boolean> {
  return await node.cluster.sync({ timeoutMs: 1_000 }).then(
    () => true,
    () => false,
  )
}

async function until(timeoutMs: number, what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + timeoutMs
  while (!(await holds())) {
    if (performance.now() > deadline) {
      throw new DebrosError('CLUSTER_WAIT_TIMEOUT', `waited ${timeoutMs} ms for ${what}`, { retryable: true })
    }
    await sleep(POLL_MS)
  }
}
