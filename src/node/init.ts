/** The options of a node. */
import { ALLOW_ALL, type Authorizer, type Credentials } from '../api/access/index.ts'
import { type LoginProvider, type ResolvedProvider, resolveProviders } from '../auth/index.ts'
import type { AutoBackupConfig, AutoRestoreConfig } from '../backup/index.ts'
import {
  Counters,
  DebrosError,
  type Logger,
  silentLogger,
  TIMING,
  type Timing,
  type TimingOption,
  withDefaults,
} from '../base/index.ts'
import { type OpenIoWorker, planMemory } from '../base/system/index.ts'
import type { MemoryDataDir } from '../cluster/index.ts'
import type { Hosting } from '../deploy/index.ts'
import type { ChangeCaptureConfig } from '../feeds/index.ts'
import {
  hostPortOf,
  type LinkFilter,
  type NodeCertificateInit,
  nodeAddressOf,
  type PeerAddress,
} from '../p2p/index.ts'
import { type RaftSettings, resolveRaftSettings } from '../raft/index.ts'
import type { SqlReadLimits } from '../sql/index.ts'
import { type Checked, defaultOptions, LEADER_PRIORITY_MAX, type OptionsOf } from './config/index.ts'
import type { CreateServer } from './lifecycle.ts'
import type { MaintenanceIntervals } from './status/maintenance.ts'

/**
 * The options that are also config settings. Their types and defaults come from the settings table, and
 * scripts/option-types.ts adds their descriptions to the published types.
 */
type Settings = OptionsOf<'node'>

/** The options for queued writes: `capacity`, `batchSize`, `timeoutMs` and `transaction`. */
export type WriteQueueInit = Partial<Settings['writeQueue']>

/** A node's options: the settings of docs/reference/config.md, plus options for embedding. */
export interface NodeInit extends Partial<Omit<Settings, 'dataDir' | 'raft' | 'reads' | 'writeQueue'>> {
  /** Where to store all data: a directory, or memory that outlives the node object. */
  readonly dataDir: string | MemoryDataDir
  /** The id of a new node; ignored once the node has an id. @default derived from the node's key */
  readonly firstNodeId?: string
  /** Multiaddrs to listen on for peers and clients; end one with `/ws` for browsers. @default none */
  readonly listenAddresses?: readonly string[]
  /** `host:port` to listen on for other nodes; port 0 picks a free one. @default '127.0.0.1:0' */
  readonly raftAddress?: string
  /** `host:port` at which other nodes reach this node. @default the listen address */
  readonly raftAdvertise?: string
  /** The `host:port` addresses of members to join. If empty, the node resumes its stored cluster or bootstraps one. */
  readonly joinAddresses?: readonly string[]
  /** Discovers more join addresses (`host:port`) when needed. A rejection counts as an empty list. @default none */
  readonly discoverAddresses?: () => Promise<readonly string[]>
  /**
   * SOCKS5 proxy (`host:port`) for connections to addresses that are not local. With `optional`, connections are direct
   * if the proxy does not respond at startup. @default none
   */
  readonly socksProxy?: { readonly address: string; readonly optional?: boolean }
  /**
   * The secret required to join, the same on all nodes. Each member stores it in its data directory.
   * @default the stored secret; a node that bootstraps a cluster generates one
   */
  readonly clusterSecret?: string
  /** Reads `clusterSecret` from its file again. */
  readonly rereadClusterSecret?: () => Promise<string | undefined>
  /** Called at the start and after each change, with undefined while the node lacks the cluster's secret. */
  readonly onClusterSecret?: (secret: string | undefined) => Promise<void>
  /** Whether to store the cluster secret. Set it to false for a secret that is publicly known. @default true */
  readonly keepClusterSecret?: boolean
  /**
   * The certificate to present to other nodes. The node then also verifies their certificates, in addition to their
   * keys and the cluster secret. Configure one on every node. @default none
   */
  readonly certificate?: NodeCertificateInit
  readonly raft?: Partial<RaftSettings>
  /**
   * Servers that expose the node, such as the HTTP API. They start first, in this order, so that a node whose port is
   * taken does not join. They also stop first, in reverse order. The first server's URL is the node's `apiUrl`.
   * @default none
   */
  readonly servers?: readonly CreateServer[]
  /**
   * The gateway server. It starts after `servers`, and stops before them. Its URL is the node's `gatewayUrl`. @default
   * none
   */
  readonly gateway?: CreateServer
  /** The namespace of that gateway, which no wallet may claim. */
  readonly gatewayNamespace?: string | undefined
  /**
   * @internal I/O workers that accept client connections for the servers. For `threads`, see the
   * `http.threads` setting. @default none
   */
  readonly ioWorkers?: { readonly open: OpenIoWorker; readonly threads: number | undefined }
  /** The apps that this node hosts. CLI only, because app code runs in child processes of `debros`. @default none */
  readonly hosting?: Hosting
  /** The gateway for those apps' server code. It stops after them. */
  readonly localGateway?: CreateServer | undefined
  /** The version string shown in `/nodes`. @default 'unknown' */
  readonly version?: string
  /** Back up the database while this node leads. @default off */
  readonly autoBackup?: AutoBackupConfig
  /**
   * A backup to restore into the cluster that this node bootstraps. Cannot be combined with `joinAddresses`. @default
   * off
   */
  readonly autoRestore?: AutoRestoreConfig
  /**
   * Change data capture (CDC): send committed row changes to an endpoint while this node is the leader. Use the same
   * value on all voters. `off` disables CDC for the cluster. @default the cluster's current setting
   */
  readonly changeCapture?: ChangeCaptureConfig | 'off'
  /** Decides who may join, and checks the rights of forwarded requests. @default everything is allowed */
  readonly authorizer?: Authorizer
  /** OpenID Connect providers whose tokens this node accepts. Use the same list on all nodes. @default none */
  readonly loginProviders?: readonly LoginProvider[]
  /** Credentials for joining. @default none */
  readonly joinCredentials?: Credentials
  readonly writeQueue?: WriteQueueInit
  readonly reads?: Partial<SqlReadLimits>
  /** Schedule of VACUUM and ANALYZE while this node leads. @default none */
  readonly maintenance?: MaintenanceIntervals
  /** Loads a dump's search indexes even if they no longer match its rowids, as rqlite does. @default false */
  readonly trustsIndexes?: boolean
  /** Where to record metrics. @default new counters */
  readonly counters?: Counters
  readonly logger?: Logger
  /** Lets test clusters cut connections. */
  readonly linkFilter?: LinkFilter
}

/** `dataDir` is required, so its default is dropped. */
const { dataDir: _, raft, ...SETTINGS } = defaultOptions('node')

const RAFT: Checked<typeof raft, RaftSettings> = raft

const DEFAULTS = {
  ...SETTINGS,
  listenAddresses: [] as readonly string[],
  raftAddress: '127.0.0.1:0',
  joinAddresses: [] as readonly string[],
  keepClusterSecret: true,
  servers: [] as readonly CreateServer[],
  version: 'unknown',
  authorizer: ALLOW_ALL as Authorizer,
  loginProviders: [] as readonly LoginProvider[],
  maintenance: {} as MaintenanceIntervals,
  logger: silentLogger,
}

type Defaults = typeof DEFAULTS

/** A node's options with all defaults filled in. */
export interface ResolvedNodeInit
  extends Omit<NodeInit, keyof Defaults | 'counters' | 'raft'>,
    Omit<Defaults, 'bootstrapPeers' | 'loginProviders'> {
  readonly bootstrapPeers: readonly PeerAddress[]
  /** `host:port` of the bootstrap peers that were given without a peer id. */
  readonly bootstrapSeeds: readonly string[]
  readonly loginProviders: readonly ResolvedProvider[]
  readonly counters: Counters
  readonly raft: RaftSettings
  readonly timing: Timing
}

/** A valid node id is printable, and short enough to appear in every message. */
export const NODE_ID_PATTERN = /^[\x21-\x7e]{1,128}$/

/** Fills in defaults and validates. Throws `NODE_INIT_INVALID`. */
export function resolveNodeInit(init: NodeInit & TimingOption): ResolvedNodeInit {
  const { reads, writeQueue, ...rest } = init
  const given = { ...init, ...withDefaults(DEFAULTS, rest) }
  const peers = given.bootstrapPeers.map(nodeAddressOf)
  const resolved: ResolvedNodeInit = {
    ...given,
    bootstrapPeers: peers.flatMap(({ address, peerId }) => (peerId === undefined ? [] : { address, peerId })),
    bootstrapSeeds: peers.flatMap(({ address, peerId }) => (peerId === undefined ? address : [])),
    loginProviders: resolveProviders(given.loginProviders),
    counters: init.counters ?? new Counters(),
    raft: resolveRaftSettings(withDefaults<Partial<RaftSettings>>(RAFT, init.raft), planMemory().logScale),
    reads: withDefaults(SETTINGS.reads, reads),
    timing: withDefaults(TIMING, init.timing),
    writeQueue: withDefaults(SETTINGS.writeQueue, writeQueue),
  }
  if ([resolved.nodeId, resolved.firstNodeId].some((id) => id !== undefined && !NODE_ID_PATTERN.test(id))) {
    throw invalidInit('the node id must be 1 to 128 printable ASCII characters without blanks')
  }
  if (!(resolved.integrityIntervalMs >= 0)) throw invalidInit('the integrity interval must not be negative')
  if (!(resolved.discoveryIntervalMs > 0)) throw invalidInit('the discovery interval must be more than 0')
  if (!(Number.isSafeInteger(resolved.cacheBytes) && resolved.cacheBytes >= 0)) {
    throw invalidInit('the size of the cache must be a whole number of bytes, or 0')
  }
  const { maxConnections, maxClientsPerAddress } = resolved
  if (![maxConnections, maxClientsPerAddress].every((max) => Number.isSafeInteger(max) && max >= 1)) {
    throw invalidInit('the number of connections must be a whole number of at least 1')
  }
  const { capacity, batchSize, timeoutMs } = resolved.writeQueue
  if (!(capacity >= 1 && batchSize >= 1 && timeoutMs >= 0)) {
    throw invalidInit(
      'the write queue must have a capacity and a batch size of 1 or more, and a timeout of 0 or more',
    )
  }
  const { readersMax, readTimeoutMs } = resolved.reads
  if (!(Number.isSafeInteger(readersMax) && readersMax >= 1 && readTimeoutMs >= 0)) {
    throw invalidInit(
      'there must be at least 1 thread for reads, and the time a read may take must not be negative',
    )
  }
  if (Object.values(resolved.maintenance).some((ms) => !(ms >= 0))) {
    throw invalidInit('the intervals of VACUUM and ANALYZE must not be negative')
  }
  if (resolved.clusterSecret === '') throw invalidInit('the cluster secret must not be empty')
  for (const address of [resolved.raftAddress, resolved.raftAdvertise, ...resolved.joinAddresses]) {
    if (address !== undefined) hostPortOf(address)
  }
  checkBootstrap(resolved)
  const { leaderPriority } = resolved
  if (!(Number.isInteger(leaderPriority) && leaderPriority >= 0 && leaderPriority <= LEADER_PRIORITY_MAX)) {
    throw invalidInit(`the leader priority must be a whole number from 0 to ${LEADER_PRIORITY_MAX}`)
  }
  for (const timeoutMs of [resolved.reapNodeTimeoutMs, resolved.reapReadOnlyNodeTimeoutMs]) {
    if (!(timeoutMs >= 0))
      throw invalidInit('the time after which silent nodes are removed must not be negative')
  }
  const joins = resolved.joinAddresses.length > 0 || resolved.discoverAddresses !== undefined
  if (resolved.autoRestore !== undefined && joins) {
    throw invalidInit('a node cannot both join a cluster and restore a backup into it')
  }
  if (resolved.changeCapture !== undefined && !resolved.voter) {
    throw invalidInit('a learner never leads, so it cannot send what is captured')
  }
  return resolved
}

function checkBootstrap(init: ResolvedNodeInit): void {
  const { bootstrapExpect: expect, bootstrapExpectTimeoutMs: timeoutMs } = init
  if (!Number.isSafeInteger(expect) || expect < 0) {
    throw invalidInit('the number of nodes expected at bootstrap must be a whole number of at least 0')
  }
  if (expect === 0) return
  if (!init.voter) throw invalidInit('a learner cannot take part in bootstrapping a cluster')
  if (init.joinAddresses.length === 0 && init.discoverAddresses === undefined) {
    throw invalidInit('to bootstrap a cluster together, a node needs the addresses of all of them to join')
  }
  if (!(timeoutMs > 0)) throw invalidInit('the time to wait for the nodes expected must be more than 0')
}

export function invalidInit(message: string): DebrosError {
  return new DebrosError('NODE_INIT_INVALID', message)
}
