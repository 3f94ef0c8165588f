/** Information about the node and its cluster (see ClusterService). */

import type {
  ArchiveService,
  BranchOptions,
  CallOptions,
  Checkup,
  CheckupOptions,
  ClusterBackup,
  ClusterService,
  Detached,
  LeaderAddress,
  NodeDescription,
  NodeRegistration,
  NodeStatus,
  Removed,
  Restored,
  RestoreOptions,
  SecretChange,
  SecretChanged,
  SkipEntryOptions,
  SnapshotOptions,
  SnapshotsReaped,
  SnapshotTaken,
  TransferOptions,
  Transferred,
} from '../../api/index.ts'
import type { EndUsers, Identity } from '../../auth/index.ts'
import type { ClusterBackups } from '../../backup/index.ts'
import { DebrosError, errorMessage, isNamespace, NEWEST_LEVEL, REVISION } from '../../base/index.ts'
import type { SocksProxy } from '../../base/proxy/index.ts'
import {
  askNodeInfo,
  type ClusterChanges,
  type ClusterSecret,
  type Consensus,
  type DataDir,
  type FeatureLevel,
  limitsOf,
  type NodeStateMachine,
  SNAPSHOT_TIMEOUT_MS,
  type StuckMembers,
  tellNodeInfo,
} from '../../cluster/index.ts'
import type { KvMachine } from '../../kv/index.ts'
import type { MemberTable, PeerHost, Rpc } from '../../p2p/index.ts'
import type { Member, RaftSettings, Role } from '../../raft/index.ts'
import type { SqlService } from '../../services/index.ts'
import type { SqlMachine } from '../../sql/index.ts'
import type { NodeInfo } from '../../wire/index.ts'
import type { Outbound } from '../outbound.ts'
import type { SecretChanges } from '../secret/secret-changes.ts'
import { type CheckupComponents, Checkups } from './checkups.ts'

interface ClusterComponents {
  readonly consensus: Consensus
  readonly changes: ClusterChanges
  readonly guard: CheckupComponents['guard']
  readonly duplicates: CheckupComponents['duplicates']
  readonly rollCall: CheckupComponents['rollCall']
  readonly secretChanges: SecretChanges
  readonly secretWatch: CheckupComponents['secretWatch']
  readonly stuckMembers: Pick<StuckMembers, 'skipEntry'>
  readonly rpc: Rpc
  readonly sql: SqlMachine
  readonly kv: KvMachine
  readonly stateMachine: NodeStateMachine
  readonly dataDir: DataDir
  readonly hosting?: CheckupComponents['hosting']
  readonly disk: CheckupComponents['disk']
  readonly backups: Pick<ClusterBackups, 'backup' | 'restore'>
  readonly database: Pick<SqlService, 'branch'>
  readonly archive: ArchiveService | undefined
  readonly archiveCopy?: CheckupComponents['archiveCopy']
  readonly outbound: Pick<Outbound, 'status' | 'backupFailure' | 'backups' | 'backsUpAll'>
  readonly host: Pick<
    PeerHost,
    'connection' | 'connectDedicated' | 'onConnectionEvent' | 'multiaddrs' | 'connectionCount'
  >
  readonly identity: Pick<Identity, 'logins' | 'tenants'>
  readonly endUsers: Pick<EndUsers, 'unreachable'>
  readonly featureLevel: Pick<FeatureLevel, 'inForce' | 'problem'>
  readonly clusterSecret: Pick<ClusterSecret, 'isMissing'>
  readonly proxy: SocksProxy | undefined
  readonly members: Pick<MemberTable, 'has' | 'list'>
}

interface ClusterInit {
  readonly selfId: string
  readonly clusterId: string
  readonly address: string
  readonly version: string
  readonly settings: RaftSettings
  /** The operator's Solana address; empty if there is none. */
  readonly wallet: string
  readonly openToWallets: boolean
  readonly options: Pick<
    NodeStatus['settings'],
    'reapNodeTimeoutMs' | 'reapReadOnlyNodeTimeoutMs' | 'foreignKeys' | 'leaderPriority'
  >
  readonly apiUrl: () => string | undefined
  /** Base URL of the gateway, or undefined if it is off. */
  readonly gatewayUrl: () => string | undefined
}

export class Cluster implements ClusterService {
  readonly #components: ClusterComponents
  readonly #init: ClusterInit
  readonly #checkups: Checkups
  readonly #registration: Registration
  /** When this process last heard from each member, in milliseconds since the epoch. Keyed by peer id. */
  readonly #lastSeenMs = new Map<string, number>()
  #ready = false
  #detached: Detached | undefined

  constructor(components: ClusterComponents, init: ClusterInit) {
    this.#components = components
    this.#init = init
    const { host, members } = components
    this.#registration = new Registration(host, {
      wallet: init.wallet,
      leaderPriority: init.options.leaderPriority,
    })
    // Track members only: clients use a new peer id for every connection.
    host.onConnectionEvent(({ peerId }) => members.has(peerId) && this.#lastSeenMs.set(peerId, Date.now()))
    tellNodeInfo(components.rpc, () => this.#self())
    this.#checkups = new Checkups({ ...components, isReady: () => this.ready }, init)
  }

  get archive(): ArchiveService | undefined {
    return this.#components.archive
  }

  get id(): string {
    return this.#init.clusterId
  }

  get ready(): boolean {
    return this.#ready && this.detached === undefined
  }

  get featureLevel(): number {
    return this.#components.featureLevel.inForce
  }

  get upgradeProblem(): string | undefined {
    return this.#components.featureLevel.problem
  }

  get catchingUp(): boolean {
    return !this.#ready && this.#components.consensus.leaderId !== undefined
  }

  get detached(): Detached | undefined {
    return this.#components.consensus.retired ? this.#detached : undefined
  }

  /**
   * Records why this node is detached from the cluster. The reason is reported only while the node takes no part in
   * Raft (`retired`).
   */
  detach(detached: Detached): void {
    this.#detached = detached
  }

  /** Marks the node as ready. Call this once it has applied everything that was committed before it started. */
  becameReady(): void {
    this.#ready = true
  }

  /**
   * Returns the leader, but undefined until this node is ready, because callers that see a leader expect `/readyz` to
   * succeed.
   */
  leader(): LeaderAddress | undefined {
    return this.ready ? this.#components.consensus.leader : undefined
  }

  async leaderApiAddress(options: CallOptions = {}): Promise<string | undefined> {
    const { leader } = this.#components.consensus
    if (leader === undefined) return undefined
    const { apiAddress } = await this.#describe(leader, options)
    return apiAddress === '' ? undefined : apiAddress
  }

  async nodes(options: CallOptions = {}): Promise<readonly NodeDescription[]> {
    const { members } = this.#components.consensus.config
    return await Promise.all(members.map((member) => this.#describe(member, options)))
  }

  async #describe(member: Member, options: CallOptions): Promise<NodeDescription> {
    const { id, peerId, address } = member
    const { consensus } = this.#components
    const voter = !consensus.config.learners.includes(id)
    const started = performance.now()
    const seconds = (): number => (performance.now() - started) / 1000
    const leader = consensus.leaderId === id
    const unknown = { id, peerId, apiAddress: '', address, version: '', voter }
    try {
      const info =
        id === this.#init.selfId ? this.#self() : await askNodeInfo(this.#components.rpc, member, options)
      this.#lastSeenMs.set(peerId, Date.now())
      const { version, apiAddress, gatewayAddress } = info
      return {
        ...unknown,
        apiAddress,
        version,
        leader,
        reachable: true,
        time: seconds(),
        error: '',
        ...(gatewayAddress !== '' && { gatewayAddress }),
        ...(info.connected.length > 0 && { connected: info.connected }),
        ...(info.registered && { registration: registrationOf(info) }),
      }
    } catch (error) {
      const timedOut = error instanceof DebrosError && error.code === 'PEER_CALL_TIMEOUT'
      const message = timedOut ? 'timeout waiting for node to respond' : errorMessage(error)
      const lastSeenMs = this.#lastSeenMs.get(peerId)
      return {
        ...unknown,
        reachable: false,
        leader: false,
        time: seconds(),
        error: message,
        ...(lastSeenMs !== undefined && { lastSeenMs }),
      }
    }
  }

  #self(): NodeInfo {
    const { selfId: id, version } = this.#init
    const { commit: commitIndex } = this.#components.consensus.status
    const registration = this.#registration.now(this.ready)
    return {
      id,
      apiAddress: this.#init.apiUrl() ?? '',
      version,
      commitIndex,
      featureLevel: NEWEST_LEVEL,
      revision: REVISION,
      gatewayAddress: this.#init.gatewayUrl() ?? '',
      ...registration,
      isDiskFull: this.#components.disk.isFull || undefined,
      lacksSecret: this.#components.clusterSecret.isMissing,
      registered: true,
      duties: this.#components.changes.duties,
      // With its own id, the list is never empty, as that of an older version is.
      connected: [id, ...this.#checkups.connected],
    }
  }

  checkups(options: CheckupOptions = {}): Promise<readonly Checkup[]> {
    return this.#checkups.all(options)
  }

  async sync(options: CallOptions = {}): Promise<void> {
    await this.#components.consensus.readIndex(limitsOf(options))
  }

  transferLeadership(options: TransferOptions = {}): Promise<Transferred> {
    return this.#components.changes.transferLeadership(options)
  }

  removeNode(id: string, options: CallOptions = {}): Promise<Removed> {
    return this.#components.changes.removeNode(id, options)
  }

  promote(id: string, options: CallOptions = {}): Promise<{ readonly servedBy: string }> {
    return this.#components.changes.changeVote('promote', id, options)
  }

  demote(id: string, options: CallOptions = {}): Promise<{ readonly servedBy: string }> {
    return this.#components.changes.changeVote('demote', id, options)
  }

  finalize(options: CallOptions = {}): Promise<void> {
    return this.#components.changes.finalize(options)
  }

  changeSecret(change: SecretChange): Promise<SecretChanged> {
    return this.#components.secretChanges.change(change)
  }

  skipEntry(index: number, options: SkipEntryOptions = {}): Promise<void> {
    return this.#components.stuckMembers.skipEntry(index, options)
  }

  get disk(): NodeStatus['disk'] {
    return this.#components.disk.space
  }

  async snapshot({ trailingEntries, ...options }: SnapshotOptions = {}): Promise<SnapshotTaken> {
    const limits = limitsOf({ timeoutMs: SNAPSHOT_TIMEOUT_MS, ...options })
    return { taken: await this.#components.consensus.takeSnapshot(trailingEntries, limits) }
  }

  async reap(): Promise<SnapshotsReaped> {
    const { consensus, dataDir } = this.#components
    const { snapshot } = consensus.status
    if (snapshot === undefined) return { snapshots: 0 }
    return { snapshots: await dataDir.snapshots.reap(snapshot, consensus.snapshotsInUse) }
  }

  backup(options?: CallOptions): Promise<ClusterBackup> {
    return this.#components.backups.backup(options)
  }

  branch(from: string, to: string, options?: BranchOptions): Promise<void> {
    return this.#components.database.branch(from, to, options)
  }

  restore(source: AsyncIterable<Uint8Array>, options?: RestoreOptions): Promise<Restored> {
    return this.#components.backups.restore(source, options)
  }

  async status(): Promise<NodeStatus> {
    const { consensus, dataDir, sql, stateMachine, outbound } = this.#components
    const { selfId, clusterId, address, settings } = this.#init
    const [dataDirBytes, snapshotBytes, stored, sqlStats, outboundStatus] = await Promise.all([
      dataDir.size(),
      dataDir.snapshotsSize(),
      dataDir.snapshots.list(),
      sql.stats(),
      outbound.status(),
    ])
    const raft = consensus.status
    const { config } = raft
    const namespaces = sqlStats.namespaces.filter(({ name }) => isNamespace(name))
    return {
      nodeId: selfId,
      peerId: dataDir.identity.peerId,
      clusterId,
      address,
      apiAddress: this.#init.apiUrl() ?? '',
      ready: this.ready,
      detached: this.detached,
      dataDir: dataDir.location,
      dataDirBytes,
      disk: this.disk,
      appCertificateExpiresMs: this.#components.hosting?.certificateExpiresMs,
      leader: this.leader(),
      raft: {
        state: STATE_NAMES[raft.role],
        voter: config.voters.includes(selfId),
        term: raft.term,
        lastLogIndex: raft.lastIndex,
        lastLogTerm: raft.lastTerm,
        commitIndex: raft.commit,
        appliedIndex: raft.applied,
        appliedTerm: consensus.appliedTerm,
        pendingApply: raft.backlogEntries,
        snapshotIndex: raft.snapshot?.index ?? 0,
        snapshotTerm: raft.snapshot?.term ?? 0,
        logEntries: raft.lastIndex - raft.firstIndex + 1,
        logBytes: raft.logBytes,
        catchUpLogBytes: raft.catchUpLogBytes,
        lastContactMs: raft.lastContactMs,
      },
      members: config.members.map(({ id, peerId, address }) => ({
        id,
        address,
        connected: id === selfId || this.#components.host.connection(peerId) !== undefined,
        voter: !config.learners.includes(id),
      })),
      snapshots: { location: dataDir.snapshotsLocation, bytes: snapshotBytes, stored },
      dbAppliedIndex: stateMachine.dbAppliedIndex,
      featureLevel: this.featureLevel,
      applying: sql.applying,
      usage: this.#components.identity.tenants.usage.busiest(),
      outbound: outboundStatus,
      proxy: this.#components.proxy?.status,
      integrity: stateMachine.integrity,
      settings: {
        heartbeatMs: settings.heartbeatMs,
        electionTimeoutMs: settings.electionTimeoutMs,
        snapshotThreshold: settings.snapshotEntries,
        trailingLogs: settings.trailingEntries,
        ...this.#init.options,
      },
      sqlite: {
        version: sqlStats.sqliteVersion,
        compileOptions: sqlStats.compileOptions,
        sizeBytes: namespaces.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
        namespaces,
      },
    }
  }
}

function registrationOf(info: NodeInfo): NodeRegistration {
  const { ready, wallet, multiaddrs, cpu, memoryBytes, connections, uptimeMs, leaderPriority, isDiskFull } =
    info
  return { ready, wallet, multiaddrs, cpu, memoryBytes, connections, uptimeMs, leaderPriority, isDiskFull }
}

/** Maps Raft roles to rqlite's state names. rqlite has no pre-vote state. */
const STATE_NAMES: Readonly<Record<Role, NodeStatus['raft']['state']>> = {
  leader: 'Leader',
  follower: 'Follower',
  'pre-candidate': 'Candidate',
  candidate: 'Candidate',
}

/** The most addresses that a node reports, because a host may have many interfaces. */
const ADDRESSES_MAX = 16
/** Window for averaging CPU usage: short enough to be current, and long enough to be stable. */
const CPU_WINDOW_MS = 5_000

/** A node's self-reported addresses, load and settings. */
class Registration {
  readonly #host: Pick<PeerHost, 'multiaddrs' | 'connectionCount'>
  readonly #settings: Pick<NodeRegistration, 'wallet' | 'leaderPriority'>
  #since = { atMs: performance.now(), usage: process.cpuUsage() }
  #cpu = 0

  constructor(
    host: Pick<PeerHost, 'multiaddrs' | 'connectionCount'>,
    settings: Pick<NodeRegistration, 'wallet' | 'leaderPriority'>,
  ) {
    this.#host = host
    this.#settings = settings
  }

  now(ready: boolean): NodeRegistration {
    return {
      ready,
      ...this.#settings,
      multiaddrs: this.#host.multiaddrs().slice(0, ADDRESSES_MAX),
      cpu: this.#cpuNow(),
      memoryBytes: process.memoryUsage.rss(),
      connections: this.#host.connectionCount,
      uptimeMs: Math.round(performance.now()),
    }
  }

  /** CPU usage over the last window. Cached, so that frequent callers do not shorten each other's windows. */
  #cpuNow(): number {
    const { atMs, usage } = this.#since
    const elapsedMs = performance.now() - atMs
    if (elapsedMs < CPU_WINDOW_MS && this.#cpu !== 0) return this.#cpu
    const { user, system } = process.cpuUsage(usage)
    this.#cpu = (user + system) / 1_000 / Math.max(1, elapsedMs)
    this.#since = { atMs: performance.now(), usage: process.cpuUsage() }
    return this.#cpu
  }
}
