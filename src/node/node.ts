/** The composition root: opens all parts, top to bottom, and closes them in reverse. */

import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { DebrosNode, NodeAdjustment, NodeServices, OpenTunnel } from '../api/index.ts'
import { fullState } from '../backup/index.ts'
import { DebrosError, errorMessage, type Logger, toError } from '../base/index.ts'
import {
  ClusterSecret,
  Contact,
  type ContactComponents,
  type ContactInit,
  CopyMark,
  checkNotAlone,
  type DataDir,
  JoinAddresses,
  JoinHandler,
  leaveCluster,
  MemoryDataDir,
  openDataDir,
  RollCall,
  untilMoveAllowed,
  untilReady,
  WRITE_QUEUE_DRAIN_MS,
} from '../cluster/index.ts'
import type { Member, NodeIdentity } from '../raft/index.ts'
import { ClientServer, clientsMax, StorageProtocol } from '../server/client-protocol/index.ts'
import { clientsCallable } from '../server/workers/bridge/index.ts'
import { forApplication, loggedServices, loggedSignIns } from '../services/index.ts'
import { askToJoin, enterCluster } from './enter-cluster.ts'
import { type NodeInit, type ResolvedNodeInit, resolveNodeInit } from './init.ts'
import { Cleanup, type CreateServer, Servers } from './lifecycle.ts'
import { type Network, openNetwork } from './open-network.ts'
import { beginSql, openRaft, type Raft } from './open-raft.ts'
import { openServices, type Services } from './open-services.ts'
import { checkArchive } from './recovery/archive-check.ts'
import { recoverAtStart } from './recovery/recovery.ts'

/** Caps the wait for a leadership transfer, because the driver's own limit of two election timeouts may be longer. */
const TRANSFER_TIMEOUT_MS = 10_000
/**
 * How long to wait after a leadership transfer before closing. The new leader may need this node's vote and
 * acknowledgement, and may share a CPU with it.
 */
const SUCCESSOR_WAIT_MS = 250

/** Properties of a node that exist only while it runs. Otherwise, reading one throws `NODE_NOT_STARTED`. */
const PART_NAMES = [
  'id',
  'peerId',
  'raftAddress',
  'multiaddrs',
  'database',
  'batches',
  'lookups',
  'queuedWrites',
  'copies',
  'storage',
  'cluster',
  'identity',
  'login',
  'apps',
  'namespaces',
  'pubsub',
  'activity',
  'peers',
] as const

type OwnParts = Pick<DebrosNode, (typeof PART_NAMES)[number]>

/** The node's services, as its servers use them. `own` has the variants for the application that embeds the node. */
interface Parts extends NodeServices {
  readonly own: OwnParts
}

/**
 * Starts a node. Resolves once it is a member: it has bootstrapped a cluster, resumed the stored one, or joined one through
 * `joinAddresses`; `cluster.ready` says when it has also caught up. Rejects with nothing left running:
 * `NODE_INIT_INVALID`, `DATA_DIR_*`, `IDENTITY_*`, `P2P_*`, `JOIN_*`, `RAFT_LOG_DAMAGED`, `RAFT_SNAPSHOT_*`,
 * `PEERS_FILE_INVALID`, `RECOVERY_REFUSED`, or what the start of a server rejects with.
 */
export async function createNode(
  init: NodeInit,
  options: { signal?: AbortSignal } = {},
): Promise<DebrosNode> {
  const resolved = resolveNodeInit(init)
  const node = new Node(resolved)
  await node.start(options.signal ?? new AbortController().signal)
  return node as Node & OwnParts // see the class's static block
}

class Node implements Omit<DebrosNode, keyof OwnParts> {
  static {
    for (const name of PART_NAMES) {
      Object.defineProperty(Node.prototype, name, {
        configurable: true,
        get(this: Node) {
          if (this.#parts === undefined) throw new DebrosError('NODE_NOT_STARTED', 'the node is not started')
          return this.#parts.own[name]
        },
      })
    }
  }

  readonly #init: ResolvedNodeInit
  readonly #logger: Logger
  readonly #lifetime = new AbortController()
  readonly #cleanup: Cleanup
  readonly #stopped = Promise.withResolvers<void>()
  readonly #joinHandler = new JoinHandler()
  readonly #joinAddresses: JoinAddresses
  /** The configured join addresses, plus the addresses at which members were last seen. */
  readonly #knownAddresses: JoinAddresses
  readonly #servers: Servers
  readonly #gateway: Servers
  #copyMark: CopyMark | undefined
  #network: Network | undefined
  #clients: ClientServer | undefined
  #raft: Raft | undefined
  #services: Services | undefined
  #parts: Parts | undefined
  #stopping: Promise<void> | undefined
  #fatal: Error | undefined

  constructor(init: ResolvedNodeInit) {
    this.#init = init
    this.#logger = init.logger.child({ component: 'NODE' })
    this.#cleanup = new Cleanup({ logger: this.#logger })
    this.#servers = new Servers({ cleanup: this.#cleanup })
    this.#gateway = new Servers({ cleanup: this.#cleanup })
    this.#joinAddresses = new JoinAddresses(
      { logger: this.#logger },
      { given: init.joinAddresses, discover: init.discoverAddresses },
    )
    // Awaiting `stopped` is optional, so prevent an unhandled rejection.
    this.#stopped.promise.catch(() => {})
    // Include the addresses from peer discovery, because members may have moved since this node last contacted them.
    const seen = async (): Promise<readonly string[]> => {
      return [...(await this.#joinAddresses.now()), ...(this.#services?.discovery.addresses() ?? [])]
    }
    this.#knownAddresses = new JoinAddresses({ logger: this.#logger }, { given: [], discover: seen })
  }

  /**
   * Starts the node. The signal only cancels the start; use `stop` for a running node. A failed start leaves nothing
   * running.
   */
  async start(signal: AbortSignal): Promise<void> {
    const abort = (): void => this.#lifetime.abort(signal.reason)
    signal.addEventListener('abort', abort)
    try {
      signal.throwIfAborted()
      await this.#start()
      this.#lifetime.signal.throwIfAborted()
    } catch (error) {
      this.#copyMark?.failed(error)
      // Ignore errors from `stop`: they have been logged, and the caller needs the error that made the start fail.
      await this.stop().catch(() => {})
      // A fatal error during startup closes the node while some components are still opening. Clean up again to close
      // those too.
      await this.#cleanup.run()
      throw this.#fatal ?? error
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  async #start(): Promise<void> {
    const init = this.#init
    const logger = this.#logger
    const cleanup = this.#cleanup
    const { signal } = this.#lifetime
    const sql = beginSql({ cleanup }, init) // started first, because its thread takes longest
    await this.#servers.start(init.servers, () => this.#parts)
    if (init.gateway) await this.#gateway.start([init.gateway], () => this.#parts)

    const dataDir = await openDataDir({ logger }, init)
    cleanup.add('data directory', () => dataDir.close())
    const copyMark = new CopyMark(dataDir, logger)
    this.#copyMark = copyMark
    cleanup.add('mark of a stale copy', () => copyMark.flush())
    await copyMark.check()
    const { stored, ancestors } = await this.#readStored(dataDir)
    const { peerId } = dataDir.identity
    const nodeId = init.nodeId ?? stored?.nodeId ?? init.firstNodeId ?? `node-${peerId.slice(-8)}`
    // If archiving is off, delete any existing archive. Nothing would expire it, so it would retain deleted rows
    // forever.
    if (init.archiveKeepMs === 0 && dataDir.kind !== 'memory')
      await rm(join(dataDir.location, 'archive'), { recursive: true, force: true })

    const joinHandler = this.#joinHandler
    const secret = await ClusterSecret.open(
      { dataDir, logger },
      {
        given: init.clusterSecret,
        reread: init.rereadClusterSecret,
        isKept: init.keepClusterSecret,
        hasOthers: stored?.clusterId !== undefined || this.#joinAddresses.exist,
      },
    )
    await init.onClusterSecret?.(secret.value)
    // I/O workers only call this after a client's handshake, by which time `#clients` is set.
    const callable = clientsCallable(() => this.#clients as ClientServer)
    const network = await openNetwork({ dataDir, secret, joinHandler, cleanup, callable }, init)
    this.#network = network
    const serveClients: CreateServer = (node) => {
      const connectionsMax = clientsMax(network.host.strangersMax)
      const limits = { connectionsMax, connectionsPerHostMax: init.maxClientsPerAddress }
      const components = { host: network.host, node, logger: network.logger }
      this.#clients = new ClientServer(components, {
        version: init.version,
        limits,
        threads: network.threads,
        trustedGateways: init.trustedGateways,
      })
      return this.#clients
    }
    const serveStorage: CreateServer = (node) =>
      new StorageProtocol({ host: network.host, node, logger: network.logger })
    await this.#servers.start([serveClients, serveStorage], () => this.#parts)
    const address = init.raftAdvertise ?? network.host.nodeAddress
    const self: Member = { id: nodeId, peerId, address, voter: init.voter }

    const rollCall = new RollCall({ ...network, secret, logger })
    const isAlone = stored?.clusterId === undefined && !this.#joinAddresses.exist
    // A public secret, or one that was just generated, says nothing about an earlier cluster.
    const mayBeRebuilt = isAlone && init.keepClusterSecret && !secret.isGenerated && dataDir.kind !== 'memory'
    if (mayBeRebuilt && init.bootstrapWaitMs > 0)
      await rollCall.checkIsFirst(dataDir, init.bootstrapWaitMs, signal)
    // Not earlier, so that a node that was refused can still take the name of the member that it replaces.
    await dataDir.writeIdentity({ nodeId, clusterId: stored?.clusterId })

    const entering = { network, dataDir, joinHandler, joinAddresses: this.#joinAddresses, secret, logger }
    const { clusterId, bootstraps, accepted } = await enterCluster(entering, init, { self, stored, signal })

    const place = { self, clusterId, ancestors, bootstraps }
    const onFatal = (error: Error): void => this.#failed(error)
    const move = { ...place, secret: secret.value, joinAddresses: () => this.#joinAddresses.now(), signal }
    const admit = (members: readonly Member[]) =>
      untilMoveAllowed({ ...network, logger }, { ...move, members })
    const raft = await openRaft({ dataDir, network, sql, cleanup }, init, { ...place, admit, onFatal })
    this.#raft = raft
    const opened = { dataDir, network, raft, clusterSecret: secret, rollCall, cleanup, logger }
    const services = await openServices(opened, init, {
      ...place,
      apiUrl: () => this.#servers.url,
      // Do not advertise a gateway that hosts apps: consoles trust gateway origins, and so would trust the apps'
      // scripts.
      gatewayUrl: () => (init.hosting ? undefined : this.#gateway.url),
      seeds: () => this.#joinAddresses.now(),
    })
    this.#services = services
    joinHandler.onJoin((request, context) => services.joinResponder.respond(request, context))
    const { cluster, embedded } = services
    const names = { id: nodeId, peerId, raftAddress: address, multiaddrs: network.host.multiaddrs() }
    const parts = { ...services, ...names, counters: init.counters }
    const openTunnel: OpenTunnel = async (caller) => (this.#clients as ClientServer).openTunnel(caller)
    this.#parts = {
      ...parts,
      ...loggedServices(parts, parts.failureLog, parts.identity),
      ...loggedSignIns(parts),
      openTunnel,
      own: forApplication({ ...parts, ...embedded }),
    }
    if (init.localGateway) await this.#servers.start([init.localGateway], () => this.#parts)
    init.hosting?.attach({
      ...parts,
      localGatewayUrl: init.localGateway && this.#servers.lastUrl,
      secret: () => services.secretWatch.required(),
      stopping: signal,
      dataDirectory: dataDir.kind === 'memory' ? undefined : dataDir.location,
      knownSecrets: () => secret.known,
    })
    cleanup.add('apps', async () => await init.hosting?.stop())

    if (bootstraps) {
      await secret.recordAsFirst()
      await dataDir.writeIdentity({ nodeId, clusterId })
    }
    // The stored consent to a bootstrap is obsolete once the node is a member.
    if (await dataDir.readBootstrap()) await dataDir.writeBootstrap(undefined)
    joinHandler.onBootstrap(async () => ({
      type: 'waiting',
      nodeId,
      foundingId: clusterId,
      member: true,
    }))
    let taken = accepted
    if (raft.driver.config.members.length === 0) {
      taken ??= await askToJoin(entering, init, { self, clusterId, signal })
      raft.driver.learnMembers(taken.members)
    }
    await secret.keep()
    const sharing = secret.share(network, {
      selfId: nodeId,
      // A node that has just joined has the secret, but may not have the log yet.
      members: () => taken?.members ?? raft.driver.config.members,
      featureLevel: () => raft.stateMachine.featureLevel,
      signal,
    })
    cleanup.add('cluster secret', () => sharing)
    logger.info(
      { id: nodeId, peerId, clusterId, address, dataDir: dataDir.location },
      bootstraps ? `node ${nodeId} bootstrapped a new cluster` : `node ${nodeId} started as a cluster member`,
    )
    const { driver, consensus } = raft
    const isRestart = stored?.clusterId !== undefined
    const contact = this.#keepInTouch(
      { network, driver, consensus, cluster, reach: services.reach },
      { self, clusterId, secret, dataDir: dataDir.location, askedRole: dataDir.askedRole },
      { isRestart, isRecovered: ancestors.length > 0 },
    )
    void rollCall.run(consensus, self, clusterId, signal)
    const company = isRestart ? 0 : init.bootstrapExpect
    void this.#becomeReady(raft, services, { contact, company, selfId: nodeId })
  }

  /** Performs a recovery if one was requested, and returns the node identity stored in the data directory. */
  async #readStored(
    dataDir: DataDir,
  ): Promise<{ stored: NodeIdentity | undefined; ancestors: readonly string[] }> {
    const { nodeId } = this.#init
    const stored = await dataDir.readIdentity()
    if (dataDir.kind === 'memory') return { stored, ancestors: [] }
    // Throws if the directory belongs to another node, before recovery can modify it.
    if (stored !== undefined && nodeId !== undefined) await dataDir.writeIdentity({ ...stored, nodeId })
    const { peerId } = dataDir.identity
    const ancestors = await recoverAtStart({ ...dataDir, peerId }, this.#logger, (plan) =>
      checkArchive(plan, { location: dataDir.location, init: this.#init, logger: this.#logger }),
    )
    return { stored: await dataDir.readIdentity(), ancestors }
  }

  /** Tracks this node's membership as the cluster reports it, and announces the node's address after a restart. */
  #keepInTouch(
    components: Omit<ContactComponents, 'logger'>,
    where: Pick<ContactInit, 'self' | 'clusterId' | 'secret' | 'dataDir' | 'askedRole'>,
    { isRestart, isRecovered }: { readonly isRestart: boolean; readonly isRecovered: boolean },
  ): Contact {
    const { discoverAddresses, joinAddresses, bootstrapExpect } = this.#init
    const { joinCredentials, joinIntervalMs } = this.#init
    const { electionTimeoutMs } = this.#init.raft
    const { self } = where
    const hasOthers = discoverAddresses !== undefined || joinAddresses.some((one) => one !== self.address)
    const { members } = components.driver.config
    // The join addresses of a sole survivor are those of its old cluster. With `joinOnly`, those nodes have yet to join.
    const mayBeAlone =
      (isRecovered || this.#init.joinOnly) && members.length === 1 && members[0]?.id === self.id
    const rejoin = isRestart && hasOthers && !mayBeAlone
    if (rejoin && bootstrapExpect === 0) checkNotAlone(self, members)
    const contact = new Contact(
      { ...components, logger: this.#logger },
      {
        ...where,
        joinCredentials,
        joinIntervalMs,
        electionTimeoutMs,
        joinAddresses: this.#knownAddresses,
        onDuplicate: (error) => this.#failed(error),
        signal: this.#lifetime.signal,
      },
    )
    void contact.announce({ rejoin })
    void contact.keepInTouch({ now: isRestart })
    return contact
  }

  async #becomeReady(
    { consensus, archive, ...machines }: Raft,
    { cluster, featureLevel, outbound, secretWatch }: Services,
    start: { readonly contact: Contact; readonly company: number; readonly selfId: string },
  ): Promise<void> {
    const { contact, company, selfId } = start
    const { signal } = this.#lifetime
    const { electionTimeoutMs } = this.#init.raft
    await untilReady({ consensus, contact }, { electionTimeoutMs, company, signal })
    if (!signal.aborted) await secretWatch.caughtUp()
    // Not earlier, because the level waits for all members to have the secret, which only a caught-up node shares.
    await featureLevel.reached(signal)
    try {
      await outbound.restore(signal)
    } catch (error) {
      if (!signal.aborted) this.#failed(toError(error))
      return
    }
    if (signal.aborted) return
    cluster.becameReady()
    const isDiverged = () => machines.stateMachine.integrity?.diverged.includes(selfId) ?? false
    archive?.takeStates(() => fullState(machines), isDiverged)
    this.#logger.info({ leader: consensus.leaderId }, 'ready')
  }

  #failed(error: Error): void {
    this.#fatal ??= error
    this.#copyMark?.failed(error)
    void this.stop()
  }

  get apiUrl(): string | undefined {
    return this.#servers.url
  }

  get gatewayUrl(): string | undefined {
    return this.#gateway.url
  }

  get counters(): NodeServices['counters'] {
    return this.#init.counters
  }

  adjust({ discoveryIntervalMs, maxConnections }: NodeAdjustment): void {
    if (maxConnections !== undefined && this.#network !== undefined) {
      this.#network.host.limitStrangers(maxConnections)
      this.#clients?.limitConnections(clientsMax(this.#network.host.strangersMax))
    }
    if (discoveryIntervalMs !== undefined && this.#services !== undefined) {
      this.#services.discovery.intervalMs = discoveryIntervalMs
    }
  }

  get stopped(): Promise<void> {
    return this.#stopped.promise
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #stop(): Promise<void> {
    this.#lifetime.abort(new DebrosError('NODE_STOPPED', 'the node is stopping', { retryable: true }))
    // Stop the leader-priority job first, or it could bring leadership back while this node drains its requests.
    void this.#services?.leaderPriority.stop()
    // Transfer leadership while still serving requests, so that clients find a new leader when they fail over.
    const isFollower = await this.#transferLeadership()
    if (this.#init.hosting && this.#fatal === undefined) {
      // Apps finish first, because their code may need every service, including topics and feeds.
      await this.#gateway.stop()
      await this.#init.hosting.finishWork()
    }
    // End subscriptions, so that subscribers fail over to other nodes.
    this.#services?.topics.end()
    this.#services?.feeds.end()
    // Stop accepting requests, and drain those in flight while the node can still serve them.
    await this.#gateway.stop()
    await this.#servers.stop()
    if (this.#fatal === undefined) await this.#services?.queuedWrites.stop(WRITE_QUEUE_DRAIN_MS)
    if (this.#fatal === undefined) await this.#services?.outbound.prepareHandover()
    const { removeOnShutdown } = this.#init
    const parts = this.#fatal === undefined ? this.#parts : undefined
    if (removeOnShutdown && parts !== undefined && parts.cluster.detached === undefined) {
      await leaveCluster({ cluster: parts.cluster, logger: this.#logger }, parts.id)
    }
    // This node may be the leader again if its successor has failed or stopped.
    if (isFollower) await this.#transferLeadership()
    await this.#close()
  }

  /** Transfers leadership, which saves the cluster an election timeout. Returns false if the transfer failed. */
  async #transferLeadership(): Promise<boolean> {
    const consensus = this.#fatal === undefined ? this.#raft?.consensus : undefined
    if (!this.#init.stepdownOnShutdown || consensus?.isLeader !== true) return true
    try {
      const successors = this.#services?.leaderPriority.successors()
      await consensus.transferLeadership(successors, { timeoutMs: TRANSFER_TIMEOUT_MS })
      await consensus.untilTermApplied(SUCCESSOR_WAIT_MS)
      return true
    } catch (error) {
      const level = consensus.config.voters.length > 1 ? 'warn' : 'debug'
      this.#logger[level](
        { error: errorMessage(error) },
        'leadership transfer failed; the remaining voters will hold an election',
      )
      return false
    }
  }

  async kill(): Promise<void> {
    this.#stopping ??= (async () => {
      this.#lifetime.abort(new DebrosError('NODE_STOPPED', 'the node was killed'))
      if (this.#init.dataDir instanceof MemoryDataDir) this.#init.dataDir.disk.crash()
      this.#raft?.driver.stop(() => {})
      await this.#network?.host.kill()
      await this.#gateway.stop()
      await this.#servers.stop()
      await this.#close()
    })()
    await this.#stopping
  }

  async #close(): Promise<void> {
    await this.#cleanup.run()
    this.#parts = undefined
    if (this.#fatal !== undefined) {
      this.#stopped.reject(this.#fatal)
      return
    }
    this.#stopped.resolve()
    const { failures } = this.#cleanup
    if (failures.length > 0) throw new AggregateError(failures, 'the node did not stop cleanly')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
