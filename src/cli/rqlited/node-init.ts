/** Turns the flags of rqlited into the options of the node and its HTTP API. */
import { formatHostPort, type HostPort } from '../../base/index.ts'
import type { NodeInit } from '../../node/index.ts'
import type { HttpTlsInit } from '../../server/http/index.ts'
import type { RqliteServerInit } from '../../server/rqlite/index.ts'
import type { BuildInfo } from '../build-info.ts'
import { type OutboundOptions, TICK_MS_MAX } from '../node/node-init.ts'
import { addressList, parseListenAddress, type RqlitedCommandLine } from './command-line.ts'
import type { JoinDiscovery } from './discovery.ts'
import type { RqlitedFlagValues } from './flags.ts'

/**
 * How many heartbeats a leader sends per heartbeat timeout. There are enough that a few late ones do not trigger an
 * election.
 */
const HEARTBEATS_PER_TIMEOUT = 10

/**
 * The default cluster secret of rqlited. It is deliberately public: rqlite has no secret, so anyone who can reach a
 * node's Raft address may join. A node configured with its own secret does not accept this one.
 */
export const OPEN_CLUSTER_SECRET = 'debros rqlited: whoever reaches the Raft address may join'

/**
 * How many log entries to retain after a snapshot, as a multiple of the snapshot threshold, as in rqlite. A follower
 * that lags by less can catch up without a snapshot.
 */
const TRAILING_PER_SNAPSHOT = 1.25

interface RqlitedContext {
  readonly clusterSecret: string
  /** The contents of the -auth file, if there is one. */
  readonly authorization: Pick<NodeInit, 'authorizer' | 'joinCredentials'>
  readonly discovery: JoinDiscovery | undefined
  readonly outbound: OutboundOptions
  readonly build: BuildInfo
}

export function rqlitedNodeInit(
  { values, dataDir }: RqlitedCommandLine,
  { clusterSecret, authorization, discovery, outbound, build }: RqlitedContext,
): Omit<NodeInit, 'servers' | 'logger'> {
  const raft = listener(values['raft-addr'], values['raft-adv-addr'])
  const joinAddresses = addressList(values.join)
  return {
    dataDir,
    nodeId: values['node-id'] || undefined,
    firstNodeId: raft.advertise,
    raftAddress: formatHostPort(raft.bind),
    raftAdvertise: raft.advertise,
    joinAddresses,
    discoverAddresses: discovery && (() => discovery.lookUp()),
    // With no join addresses and no discovery, the node bootstraps a cluster alone.
    bootstrapExpect: joinAddresses.length === 0 && discovery === undefined ? 0 : values['bootstrap-expect'],
    bootstrapExpectTimeoutMs: values['bootstrap-expect-timeout'],
    joinAttempts: joinAttempts(values),
    joinIntervalMs: values['join-interval'],
    clusterSecret,
    keepClusterSecret: clusterSecret !== OPEN_CLUSTER_SECRET,
    certificate: nodeCertificate(values),
    ...authorization,
    voter: !values['raft-non-voter'],
    foreignKeys: values.fk,
    removeOnShutdown: values['raft-cluster-remove-shutdown'],
    stepdownOnShutdown: values['raft-shutdown-stepdown'],
    reapNodeTimeoutMs: values['raft-reap-node-timeout'],
    reapReadOnlyNodeTimeoutMs: values['raft-reap-read-only-node-timeout'],
    writeQueue: {
      capacity: values['write-queue-capacity'],
      batchSize: values['write-queue-batch-size'],
      timeoutMs: values['write-queue-timeout'],
      transaction: values['write-queue-tx'],
    },
    reads: { readTimeoutMs: values['read-timeout'] },
    maintenance: { vacuumMs: values['auto-vacuum-int'], optimizeMs: values['auto-optimize-int'] },
    trustsIndexes: true,
    raft: raftSettings(values),
    ...outbound,
    version: build.version,
  }
}

/** The number of join attempts. With discovery, it is raised to cover at least the bootstrap timeout. */
function joinAttempts(values: RqlitedFlagValues): number {
  const attempts = values['join-attempts']
  if (values['disco-mode'] === '') return attempts
  const rounds = values['bootstrap-expect-timeout'] / Math.max(1, values['join-interval'])
  return Math.max(attempts, Math.ceil(rounds))
}

function raftSettings(values: RqlitedFlagValues): NonNullable<NodeInit['raft']> {
  // What rqlite calls the heartbeat timeout is our election timeout: how long a follower waits to hear from its leader.
  const electionTimeoutMs = Math.ceil(values['raft-heartbeat-timeout'])
  const heartbeatMs = Math.floor(electionTimeoutMs / HEARTBEATS_PER_TIMEOUT)
  const snapshotEntries = values['raft-snap']
  return {
    tickMs: Math.min(TICK_MS_MAX, heartbeatMs),
    heartbeatMs,
    electionTimeoutMs,
    snapshotEntries,
    trailingEntries: Math.ceil(snapshotEntries * TRAILING_PER_SNAPSHOT),
    snapshotBytes: values['raft-snap-wal-size'] || Number.MAX_SAFE_INTEGER,
  }
}

export function rqlitedHttpInit(
  { values }: RqlitedCommandLine,
  { build, discovery }: Pick<RqlitedContext, 'build' | 'discovery'>,
): RqliteServerInit {
  const { bind, advertise } = listener(values['http-addr'], values['http-adv-addr'])
  return {
    host: bind.host,
    port: bind.port,
    advertise,
    allowOrigin: values['http-allow-origin'] || undefined,
    tls: tlsInit(values),
    discovery: discovery && (() => discovery.describe()),
    build,
  }
}

function tlsInit(values: RqlitedFlagValues): HttpTlsInit | undefined {
  const certFile = values['http-cert']
  if (certFile === '') return undefined
  return {
    certFile,
    keyFile: values['http-key'],
    caFile: values['http-ca-cert'] || undefined,
    verifyClient: values['http-verify-client'],
    verifyCommonName: values['http-verify-common-name'] || undefined,
  }
}

function nodeCertificate(values: RqlitedFlagValues): NodeInit['certificate'] {
  const certFile = values['node-cert']
  if (certFile === '') return undefined
  return {
    certFile,
    keyFile: values['node-key'],
    caFile: values['node-ca-cert'] || undefined,
    noVerify: values['node-no-verify'],
    verifyClient: values['node-verify-client'],
    verifyServerName: values['node-verify-server-name'] || undefined,
    verifyCommonName: values['node-verify-common-name'] || undefined,
  }
}

interface ListenerAddresses {
  readonly bind: HostPort
  /** The address to advertise. Undefined means the listen address, whose port is only known after binding. */
  readonly advertise: string | undefined
}

/** Parses a listener's bind and advertise addresses, which have already been validated. */
function listener(bindText: string, advertiseText: string): ListenerAddresses {
  const bind = parseListenAddress(bindText) as HostPort
  const advertise = advertiseText || (bind.port === 0 ? undefined : bindText)
  return { bind, advertise }
}
