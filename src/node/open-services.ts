import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { NODE } from '../api/access/index.ts'
import {
  AccessCopy,
  Apps,
  CatchUp,
  EndUsers,
  fetchThrough,
  Identity,
  NamespaceChanges,
  Quotas,
  Secrets,
  SystemDatabase,
  WalletLogin,
} from '../auth/index.ts'
import { ClusterBackups, NodeArchiveService, openOffSiteWriter } from '../backup/index.ts'
import { DEPLOYMENTS_NAMESPACE, errorMessage, type Logger, SYSTEM_NAMESPACE } from '../base/index.ts'
import {
  Admission,
  type CallLimits,
  ClusterChanges,
  type ClusterSecret,
  type DataDir,
  DiskReserve,
  Duplicates,
  FeatureLevel,
  Integrity,
  JoinResponder,
  LeaderPriority,
  LogTime,
  OutcomeExpiry,
  openShedders,
  Peers,
  RaiseSnapshots,
  Reach,
  Reaper,
  ReplacedKeys,
  type RollCall,
  Router,
  Scrub,
  StuckMembers,
  systemClock,
  WriteLeases,
} from '../cluster/index.ts'
import { Feeds, KeyFeeds, ReplicaFeeds, RowFeeds, TableHistories } from '../feeds/index.ts'
import { Discovery, PeerBook } from '../p2p/index.ts'
import {
  DurableTopics,
  PubSub,
  parseScopedName,
  TopicAccess,
  Topics,
  TopicsLease,
  TransactionMessages,
} from '../pubsub/index.ts'
import {
  Activity,
  Batches,
  beginColumnHistory,
  clusterUsage,
  DeploymentStore,
  embeddedBatches,
  embeddedDatabase,
  embeddedPubSub,
  embeddedQueue,
  embeddedStorage,
  FailureLog,
  FollowerReads,
  Inspection,
  KvService,
  Lookups,
  Namespaces,
  QueuedWrites,
  SqlService,
  TimeLimits,
  whenServed,
} from '../services/index.ts'
import { resolveCacheBytes, type SqlMachine } from '../sql/index.ts'
import { Alerts } from './alerts/alerts.ts'
import { Erasure } from './erasure.ts'
import type { ResolvedNodeInit } from './init.ts'
import type { Cleanup } from './lifecycle.ts'
import { countLogExcess } from './log-memory.ts'
import type { Network } from './open-network.ts'
import type { ClusterPlace, Raft, RaftListeners } from './open-raft.ts'
import { dutiesOf, Outbound } from './outbound.ts'
import { SecretChanges } from './secret/secret-changes.ts'
import { SecretWatch } from './secret/secret-watch.ts'
import { Cluster } from './status/cluster-service.ts'
import { Maintenance } from './status/maintenance.ts'

/** The parts that are built on Raft. */
export type Services = Awaited<ReturnType<typeof openServices>>

interface OpenServicesComponents {
  readonly dataDir: DataDir
  readonly network: Network
  readonly raft: Raft
  readonly clusterSecret: ClusterSecret
  readonly rollCall: RollCall
  readonly cleanup: Cleanup
  readonly logger: Logger
}

interface OpenServicesInit extends ClusterPlace {
  /** Base URL of the HTTP API, or undefined if it is off. */
  readonly apiUrl: () => string | undefined
  /** Base URL of the gateway, or undefined if it is off. */
  readonly gatewayUrl: () => string | undefined
  /** Returns seed addresses (`host:port`) at which to look for other nodes. */
  readonly seeds: () => Promise<readonly string[]>
}

/**
 * Opens the services for clients and other nodes, and the leader's background jobs. All are created in dependency order,
 * then subscribed to Raft events, and then started.
 */
export async function openServices(
  components: OpenServicesComponents,
  init: ResolvedNodeInit,
  where: OpenServicesInit,
) {
  const log = createLogParts(components, init, where)
  const access = createAccess(components, init, log.core)
  const data = createData(components, init, where, { ...log.core, ...access })
  const cluster = createCluster(components, init, where, { core: log.core, ...access, ...data })
  const parts = {
    ...log,
    ...log.core,
    ...access,
    ...data,
    ...cluster,
    ...createPeers(components, init, where),
  }
  Object.assign(components.raft.listeners, parts satisfies Required<RaftListeners>)
  await startServices(components, parts, init)
  return parts
}

type LogParts = ReturnType<typeof createLogParts>
/** The components that most services need. Each service declares the subset that it uses. */
type Core = LogParts['core']
type Access = ReturnType<typeof createAccess>
type Data = ReturnType<typeof createData>

/** The write path, and the jobs that maintain the state machine. */
function createLogParts(
  { dataDir, network: { rpc }, raft, clusterSecret, logger: nodeLogger }: OpenServicesComponents,
  init: ResolvedNodeInit,
  { self: { id: selfId }, clusterId }: OpenServicesInit,
) {
  const { consensus, stateMachine, sql, kv } = raft
  const logger = init.logger.child({ component: 'RAFT' })
  const { electionTimeoutMs } = init.raft
  const { authorizer, counters, foreignKeys, timing } = init
  const router = new Router({ rpc, leader: () => consensus.leader }, { selfId, electionTimeoutMs })
  const exemptExisting = (limits: CallLimits) => raft.listeners.namespaces?.exemptExisting(limits)
  const featureLevel = new FeatureLevel(
    { consensus, router, rpc, applied: stateMachine, secret: clusterSecret, exemptExisting, logger },
    { selfId, foreignKeys },
  )
  const logTime = new LogTime({ consensus, kv, logger })
  const writeLeases = new WriteLeases({ consensus, router, rpc }, timing.leaseMs)
  const writing = { consensus, router, rpc, admission: new Admission(), writeLeases, featureLevel, logTime }
  const disk = new DiskReserve(
    { consensus, dataDir, kv: raft.kv, archive: raft.archive, rpc, logger: nodeLogger },
    { cacheBytes: resolveCacheBytes(init.cacheBytes) },
  )
  const stuckMembers = new StuckMembers(
    {
      ...{ guard: raft.guard, consensus, rpc, logger },
      replaceEntry: async (entry) => {
        await raft.archive?.replace(entry)
        raft.driver.replaceEntry(entry)
      },
      appliedByKv: () => raft.driver.log().entries.filter(({ index }) => index <= raft.kv.appliedIndex),
      // A replay of the archive may fail at that entry too, so later restore points need a later base snapshot.
      onAhead: (index) =>
        void raft.archive
          ?.renew(index)
          .catch((error: unknown) =>
            logger.warn(
              { index, error: errorMessage(error) },
              'could not archive a base snapshot after a failed log entry',
            ),
          ),
      onSkipped: () => featureLevel.roleChanged(), // its checks have failed while the node was stuck
    },
    selfId,
  )
  return {
    core: {
      ...writing,
      disk,
      guard: raft.guard,
      stuckMembers,
      selfId,
      stateMachine,
      sql,
      kv,
      authorizer,
      counters,
      timing,
      logger: nodeLogger,
    },
    integrity: new Integrity(
      {
        consensus,
        rpc,
        digests: stateMachine.digests,
        scrub: new Scrub({ sql, archive: raft.archive, logger }),
        replaceState: (reason) => {
          raft.archive?.distrustBases()
          stateMachine.kvLost()
          raft.driver.stateDamaged(reason)
        },
        logger,
      },
      { selfId, intervalMs: init.integrityIntervalMs },
    ),
    raiseSnapshots: new RaiseSnapshots({ consensus, stateMachine, archive: raft.archive, logger }),
    outcomeExpiry: new OutcomeExpiry(
      { consensus, stateMachine, notes: dataDir.requestAges, logger },
      { clusterId },
    ),
  }
}

/** Authentication and authorization. */
function createAccess({ network: { proxy } }: OpenServicesComponents, init: ResolvedNodeInit, core: Core) {
  const { stateMachine, sql, kv, logger } = core
  const clock = systemClock
  // `Identity` is built on this database, but also checks the callers of its writes.
  const system = new SystemDatabase({
    ...core,
    identity: {
      recheck: (authorization) => identity.recheck(authorization),
      settling: () => identity.settling(),
      providerRightsOf: (principal) => identity.providerRightsOf(principal),
    },
  })
  const catchUp = new CatchUp(core)
  const secrets = new Secrets({ system, catchUp })
  const endUsers = new EndUsers({ logger, clock, fetch: fetchThrough(proxy) }, init.loginProviders)
  const namespaceChanges = new NamespaceChanges({ ...core, system })
  const shared = { ...core, system, catchUp, namespaceChanges, secrets, endUsers }
  const identity: Identity = new Identity({
    ...shared,
    clock,
    logTimeMs: () => stateMachine.lastCommandTimeMs,
  })
  sql.holderOf = (namespace, caller) =>
    namespace === SYSTEM_NAMESPACE || namespace === DEPLOYMENTS_NAMESPACE
      ? undefined
      : identity.tenants.holderOf(NODE, namespace, caller)
  const holdsData = async (namespace: string): Promise<boolean> => {
    if (kv.streams.names(namespace).length > 0) return true
    const { namespaces } = await sql.stats()
    if (namespaces.some(({ name, sizeBytes }) => name === namespace && sizeBytes > 0)) return true
    return (await kv.list(namespace, { limit: 1, keysOnly: true })).entries.length > 0
  }
  const login = new WalletLogin({ ...shared, identity, holdsData }, init)
  const quotas = new Quotas({ ...core, identity })
  const apps = new Apps({ system, identity, catchUp })
  return { identity, endUsers, login, catchUp, namespaceChanges, quotas, apps, system }
}

/** Databases, keys, topics and change feeds. */
function createData(
  { dataDir, network }: OpenServicesComponents,
  init: ResolvedNodeInit,
  { self: { id: selfId, address }, clusterId, apiUrl }: OpenServicesInit,
  core: Core & Pick<Access, 'identity' | 'quotas' | 'endUsers'>,
) {
  const { sql, featureLevel, counters, logger } = core
  const servedBy = (): string => apiUrl()?.replace(/^https?:\/\//, '') ?? address
  const feeds = new Feeds(core, { clusterId })
  const tableHistories = new TableHistories({ ...core, feeds })
  const timeLimits = new TimeLimits(core, init.writeTimeoutMs)
  const queryAt: SqlMachine['queryAt'] = (namespace, statements, options) => {
    const limits = timeLimits.ofRead({ ...options, namespace })
    const runMs =
      options?.runMs === undefined ? limits.runMs : Math.min(options.runMs, limits.runMs ?? Infinity)
    return sql.queryAt(namespace, statements, { ...options, ...limits, runMs })
  }
  const rowFeeds = new RowFeeds({ feeds, sql, tables: tableHistories }, queryAt)
  const keyFeeds = new KeyFeeds({ ...core, feeds })
  const lease = new TopicsLease(core, { peerId: network.host.peerId })
  const durable = new DurableTopics({
    ...core,
    lease,
    log: feeds.log,
    shedders: openShedders(counters, 'topics'),
  })
  const access = new TopicAccess({ ...core, queryAt, catchUp: (options) => durable.catchUp(options) })
  const messages = new TransactionMessages({ ...core, durable, access })
  const failureLog = new FailureLog(selfId)
  const followerReads = new FollowerReads(core)
  const database = new SqlService(
    {
      ...core,
      followerReads,
      followed: rowFeeds,
      shedders: openShedders(counters, 'db'),
      messages,
      failureLog,
    },
    {
      selfId,
      servedBy,
      entryBytesMax: init.raft.entryBytesMax,
      timeLimits,
      ignoredClaims: init.syncIgnoredClaims,
      trustsIndexes: init.trustsIndexes,
    },
  )
  const copies = new ReplicaFeeds({
    feeds,
    sql,
    tables: tableHistories,
    prepare: (options) => beginColumnHistory({ sql, database }, options),
  })
  const batches = new Batches({ ...core, database, timeLimits }, selfId)
  const lookups = new Lookups({ ...core, followerReads }, servedBy)
  const queuedWrites = new QueuedWrites({ database, disk: core.disk, counters, logger }, init.writeQueue)
  const storage = new KvService({ ...core, followed: keyFeeds, shedders: openShedders(counters, 'kv') })
  const topics = new Topics({
    ...network,
    identity: dataDir.identity,
    store: dataDir.publishedTopics,
    isDurable: (name) => durable.has(parseScopedName(name)),
  })
  const pubsub = new PubSub({ ...core, topics, durable, lease, access })
  const forCallers = {
    database: whenServed(featureLevel, 'database', database),
    batches: whenServed(featureLevel, 'batches', batches),
    queuedWrites: whenServed(featureLevel, 'queuedWrites', queuedWrites),
    copies: whenServed(featureLevel, 'copies', copies),
    storage: whenServed(featureLevel, 'storage', storage),
    pubsub: whenServed(featureLevel, 'pubsub', pubsub),
    lookups,
  }
  // Variants of these services for calls made within the node's own process.
  const embedded = {
    database: embeddedDatabase(forCallers.database, embeddedBatches(forCallers.batches)),
    batches: embeddedBatches(forCallers.batches),
    queuedWrites: embeddedQueue(forCallers.queuedWrites),
    storage: embeddedStorage(forCallers.storage),
    pubsub: embeddedPubSub(forCallers.pubsub),
  }
  const inspection = new Inspection({ ...core, database, failureLog, timeLimits })
  const activity = new Activity({ ...core, host: network.host, inspection }, selfId)
  return {
    ...forCallers,
    activity,
    failureLog,
    embedded,
    servedBy,
    feeds,
    tableHistories,
    keyFeeds,
    topics,
    durable,
  }
}

/** Cluster membership and status, and the leader's cluster-wide jobs. */
function createCluster(
  { dataDir, network, raft, clusterSecret, rollCall }: OpenServicesComponents,
  init: ResolvedNodeInit,
  { self, clusterId, ancestors, apiUrl, gatewayUrl }: OpenServicesInit,
  parts: { readonly core: Core } & Access & Data,
) {
  const { core, embedded, servedBy, durable, system, endUsers, identity } = parts
  const { id: selfId, address } = self
  const { database, storage } = embedded
  const { consensus, router, stateMachine, counters } = core
  const { version, raft: settings } = init
  const { reapNodeTimeoutMs, reapReadOnlyNodeTimeoutMs } = init
  const { autoBackup, autoRestore, changeCapture } = init
  const logger = init.logger.child({ component: 'RAFT' })
  const dbAppliedIndex = (): number => stateMachine.dbAppliedIndex
  const stagingDirectory = transfersDirectory(dataDir)
  const access = new AccessCopy(system, { id: clusterId, ancestors })
  const staging = { servedBy, version, stagingDirectory }
  const deployments = new DeploymentStore({ ...core, identity })
  const sealing = { ...core, deployments, secret: clusterSecret }
  const secretWatch = new SecretWatch({
    ...sealing,
    handOver: (): Promise<void> => secretChanges.handOver(),
    onChange: async (secret) => {
      await init.onClusterSecret?.(secret).finally(() => identity.usersChanged())
    },
  })
  const secretChanges = new SecretChanges({ ...sealing, secretWatch, catchUp: parts.catchUp })
  const backups = new ClusterBackups(
    {
      ...core,
      database,
      storage,
      kept: durable,
      access,
      deployments,
      namespaceChanges: parts.namespaceChanges,
    },
    staging,
  )
  const { archive } = raft
  const archiveCopy = openOffSiteWriter(
    {
      archive,
      cluster: { id: clusterId, ancestors },
      stateMachine,
      // An archive of a cluster whose restore has failed would be the newest backup at the next attempt.
      isServed: (): boolean => core.featureLevel.isServed && !outbound.isRestorePending,
      checkups: (signal) => cluster.checkups({ signal, quick: true }),
      consensus,
      clusterSecret,
      proxy: network.proxy,
      logger: init.logger,
    },
    init,
    { selfId, stagingDirectory },
  )
  const archiveService =
    archive && new NodeArchiveService({ archive, backups, copy: archiveCopy, consensus, router }, staging)
  const outbound = new Outbound(
    {
      ...core,
      database,
      proxy: network.proxy,
      dbAppliedIndex,
      backups,
      checkups: (signal) => cluster.checkups({ signal, quick: true }),
      changedIndex: () => stateMachine.requests.last,
      clusterSecret: () => clusterSecret.value,
      logger: init.logger.child({ component: 'OUTBOUND' }),
    },
    {
      nodeId: selfId,
      version,
      self: clusterId,
      ancestors,
      hasSecret: init.keepClusterSecret,
      autoBackup,
      autoRestore,
      changeCapture,
      stagingDirectory,
    },
  )
  const leaderPriority = new LeaderPriority(
    {
      ...core,
      isReady: () =>
        cluster.ready &&
        secretWatch.hasSecret &&
        consensus.resumed &&
        (consensus.isLeader || !core.disk.isBelow(2)),
      isDiverged: () => stateMachine.integrity?.diverged.includes(selfId) ?? false,
      isConnected: (peerId) => network.host.connection(peerId) !== undefined,
      logger,
    },
    {
      selfId,
      priority: init.leaderPriority,
      uploadsArchive: archiveCopy !== undefined && init.archiveKeepMs > 0,
      settings,
    },
  )
  const onSteppedDown = (to: string | undefined): void => void leaderPriority.steppedDown(to)
  const changes = new ClusterChanges(core, { selfId, servedBy, onSteppedDown, duties: dutiesOf(init) })
  const reach = new Reach(network, self)
  const isLinked = (id: string): boolean =>
    raft.transport.stats().some((link) => link.id === id && link.connected)
  const duplicates = new Duplicates({ consensus, reach, isLinked, logger })
  const cluster: Cluster = new Cluster(
    {
      ...network,
      ...core,
      changes,
      clusterSecret,
      secretChanges,
      secretWatch,
      duplicates,
      rollCall,
      dataDir,
      backups,
      database: parts.database,
      archive: archiveService,
      hosting: init.hosting,
      archiveCopy,
      outbound,
      endUsers,
      identity,
    },
    {
      selfId,
      clusterId,
      address,
      version,
      settings,
      wallet: init.solanaWallet,
      openToWallets: init.openToWallets,
      apiUrl,
      gatewayUrl,
      options: {
        get foreignKeys() {
          return stateMachine.foreignKeys
        },
        leaderPriority: init.leaderPriority,
        reapNodeTimeoutMs,
        reapReadOnlyNodeTimeoutMs,
      },
    },
  )
  const maintenance = new Maintenance(
    {
      ...core,
      database,
      dbAppliedIndex,
      isLeader: () => consensus.isLeader,
      namespaces: async () =>
        (await cluster.status()).sqlite.namespaces.flatMap(({ name, sizeBytes }) =>
          sizeBytes > 0 ? name : [],
        ),
    },
    init.maintenance,
  )
  const reaper = new Reaper(
    { consensus, remove: (id, limits) => changes.removeSilent(id, limits), counters, logger },
    { selfId, nodeTimeoutMs: reapNodeTimeoutMs, readOnlyNodeTimeoutMs: reapReadOnlyNodeTimeoutMs },
  )
  const joinResponder = new JoinResponder(
    {
      ...core,
      logger,
      reach,
      duplicates,
      replacedKeys: new ReplacedKeys({ ...core, deployments }),
      checkLeaving: (id, limits) => changes.checkLeaving(id, limits),
    },
    { clusterId, ancestors, olderForeignKeys: raft.olderForeignKeys },
  )
  const erasure = new Erasure({ ...parts, raft, rpc: core.rpc, dataDir, archiveCopy, outbound }, selfId)
  const usage = clusterUsage(core.rpc, consensus, identity, selfId)
  const namespaces = new Namespaces({ ...core, ...parts, usage, erase: (...call) => erasure.erase(...call) })
  const alerts = new Alerts(
    {
      ...core,
      store: dataDir.incidents,
      observe: async (signal) => ({
        checkups: await cluster.checkups({ signal, quick: true }),
        isArchiveUntried: archiveService?.copy !== undefined && archiveService.copy.behindMs === undefined,
      }),
      isDetached: () => cluster.detached !== undefined,
      proxy: network.proxy,
      logger: init.logger.child({ component: 'ALERTS' }),
    },
    { ...init, self },
  )
  return {
    alerts,
    deployments,
    secretWatch,
    namespaces,
    outbound,
    archiveCopy,
    cluster,
    maintenance,
    reaper,
    leaderPriority,
    reach,
    joinResponder,
  }
}

/** Peer discovery. */
function createPeers(
  { dataDir, network, clusterSecret }: OpenServicesComponents,
  { authorizer, bootstrapPeers, bootstrapSeeds, discoveryIntervalMs: intervalMs }: ResolvedNodeInit,
  { self: { address }, clusterId, seeds }: OpenServicesInit,
) {
  // If this node has no cluster secret, give discovery a random one. Members still authenticate each other by their
  // keys.
  const secret = (): string => clusterSecret.value ?? randomUUID()
  const book = new PeerBook({ store: dataDir.seenNodes, logger: network.logger })
  const discovery = new Discovery(
    { ...network, book },
    {
      address,
      clusterId,
      secret,
      bootstrapPeers,
      seeds: async () => [...bootstrapSeeds, ...(await seeds())],
      intervalMs,
    },
  )
  const peers = new Peers({ ...network, discovery, authorizer })
  return { discovery, peers }
}

/** Starts the services in order. They are stopped in reverse order. */
async function startServices(
  { raft: { stateMachine }, cleanup }: OpenServicesComponents,
  parts: LogParts & Core & Access & Data & ReturnType<typeof createCluster> & ReturnType<typeof createPeers>,
  init: ResolvedNodeInit,
): Promise<void> {
  const { integrity, featureLevel, identity, feeds, reaper, outcomeExpiry, tableHistories, keyFeeds } = parts
  const { archiveCopy, logTime, queuedWrites, maintenance, outbound, database, topics, discovery } = parts
  if (stateMachine.integrity !== undefined) integrity.reported(stateMachine.integrity)
  parts.stuckMembers.watch()
  cleanup.add('failed entry watch', () => parts.stuckMembers.stop())
  integrity.start()
  cleanup.add('integrity', () => integrity.stop())
  featureLevel.roleChanged()
  cleanup.add('feature level', () => featureLevel.stop())
  parts.raiseSnapshots.start()
  cleanup.add('snapshots after an upgrade', () => parts.raiseSnapshots.stop())
  identity.start(stateMachine.lastRestore)
  cleanup.add('identity', () => identity.stop())
  await parts.disk.watch({
    checkups: () => parts.cluster.checkups({ quick: true }),
    touch: (limits) => parts.system.write([{ sql: 'SELECT 1', named: {} }], limits),
  })
  cleanup.add('disk reserve', () => parts.disk.stop())
  cleanup.add(
    'memory of the log',
    countLogExcess(() => parts.consensus.status.logBytes, init.raft),
  )
  parts.secretWatch.start()
  cleanup.add('cluster secret', () => parts.secretWatch.stop())
  parts.quotas.start()
  cleanup.add('quotas', () => parts.quotas.stop())
  cleanup.add('feeds', () => feeds.end())
  reaper.start()
  cleanup.add('reaper', () => reaper.stop())
  parts.leaderPriority.start()
  cleanup.add('leader priority', () => parts.leaderPriority.stop())
  outcomeExpiry.start()
  cleanup.add('deduplication expiry job', () => outcomeExpiry.stop())
  cleanup.add('row change feeds', () => tableHistories.stop())
  cleanup.add('key change feeds', () => keyFeeds.stop())
  cleanup.add('log time', () => logTime.stop())
  cleanup.add('write queue', () => queuedWrites.stop(0))
  maintenance.start()
  cleanup.add('maintenance', () => maintenance.stop())
  await outbound.start()
  cleanup.add('backup and CDC jobs', () => outbound.stop())
  cleanup.add('SQL service', () => database.close())
  cleanup.add('transactions', () => parts.batches.stop())
  archiveCopy?.start()
  cleanup.add('off-site archive writer', async () => await archiveCopy?.stop())
  await topics.start()
  cleanup.add('topics', () => topics.stop())
  await discovery.start()
  cleanup.add('discovery', () => discovery.stop())
  parts.alerts.start()
  cleanup.add('alerts', () => parts.alerts.stop())
}

/** The staging directory for transfers, which is created on demand. */
function transfersDirectory({ kind, location }: DataDir): string {
  return kind === 'memory' ? join(tmpdir(), `debros-${randomUUID()}`) : join(location, 'transfers')
}
