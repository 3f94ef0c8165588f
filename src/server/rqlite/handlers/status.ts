/** GET /status: rqlite's fields where they apply, and some of our own. */

import { availableParallelism, cpus, hostname } from 'node:os'
import { NODE } from '../../../api/access/index.ts'
import type {
  AutoBackupStatus,
  BackupState,
  ChangeCaptureStatus,
  ClusterService,
  LeaderAddress,
  NamespaceUsage,
  NodeStatus,
  WriteQueueStatus,
} from '../../../api/index.ts'
import {
  DEFAULT_NAMESPACE,
  errorMessage,
  exactInteger,
  formatDuration,
  formatHostPort,
  NEWEST_LEVEL,
} from '../../../base/index.ts'
import { type HttpReply, type HttpTlsInit, jsonReply } from '../../http/index.ts'
import { type RequestContext, type ServerContext, within } from '../context.ts'
import type { HttpNode } from '../types.ts'

/** GET /status: always responds with 200, even before the node is open, because it is needed for troubleshooting. */
export async function handleStatus(context: RequestContext): Promise<HttpReply> {
  const { server, parameters } = context
  const { store, ...others } = await describeNode(server, parameters.timeoutMs)
  const document = {
    build: describeBuild(server),
    ...others,
    http: describeHttp(server),
    ...(server.discovery && { disco: server.discovery() }),
    ...describeProcess(server),
    // No extension can be loaded, because the results of a replica must not depend on what is installed on
    // its machine.
    extensions: { names: [] },
    store,
  }
  return jsonReply(subDocument(document, parameters.get('key') ?? ''), parameters.has('pretty'))
}

/**
 * Returns the value at a dotted path such as `a.b.c`, or `{}` if it is missing. If the path runs into a scalar, returns
 * that scalar.
 */
function subDocument(document: unknown, key: string): unknown {
  if (key === '') return document
  let current = document
  for (const name of key.split('.')) {
    if (typeof current !== 'object' || current === null) return current
    if (!Object.hasOwn(current, name)) return {}
    current = (current as Record<string, unknown>)[name] // checked above to be an object
  }
  return current
}

function describeBuild({ build }: ServerContext): object {
  return {
    version: build.version,
    commit: build.commit,
    build_time: build.buildTime,
    compiler: 'node',
    compiler_toolchain: process.version,
  }
}

function describeHttp({ host, allowOrigin, authorizer, node, tls }: ServerContext): object {
  const queue = node()?.queuedWrites.status
  const bound = host.address
  return {
    ...(bound && { bind_addr: formatHostPort(bound) }),
    ...(queue && { queue: { _default: describeQueue(queue) } }),
    // Tells clients that a write whose response was lost can be retried with its Idempotency-Key.
    idempotent_writes: true,
    auth: authorizer?.enabled === true ? 'enabled' : 'disabled',
    tls: describeTls(tls),
    allow_origin: allowOrigin,
  }
}

function describeTls(tls: HttpTlsInit | undefined): object {
  if (tls === undefined) return { enabled: 'false' }
  const { certFile, keyFile, caFile, verifyClient, verifyCommonName } = tls
  return {
    enabled: 'true',
    cert_file: certFile,
    key_file: keyFile,
    ca_file: caFile,
    client_verification: verifyClient === true || verifyCommonName !== undefined ? 'enabled' : 'disabled',
    client_common_name: verifyCommonName,
  }
}

function describeQueue({ capacity, batchSize, timeoutMs, length, sequenceNumber }: WriteQueueStatus): object {
  return {
    max_size: capacity,
    batch_size: batchSize,
    timeout: formatDuration(timeoutMs),
    length,
    sequence_number: exactInteger(sequenceNumber),
  }
}

async function describeNode(
  server: ServerContext,
  timeoutMs: number,
): Promise<{ store: object } & Record<string, object>> {
  const node = server.node()
  if (node === undefined) return { store: { open: false } }
  try {
    const [status, pragmas] = await within(
      timeoutMs,
      Promise.all([node.cluster.status(), server.pragmas.read(node)]),
    )
    const cluster = {
      addr: status.address,
      api_addr: status.apiAddress,
      https: String(server.tls !== undefined),
    }
    return {
      store: describeStore(status, pragmas),
      cluster,
      ...describeOutbound(status),
      ...describeArchive(node.cluster),
    }
  } catch (error) {
    // Include `leader` even on failure, because clients read its fields without checking that it exists.
    const leader = describeLeader(node.cluster.leader())
    return { store: { open: true, error: errorMessage(error), leader } }
  }
}

function describeProcess({ startedAt }: ServerContext): object {
  const now = new Date()
  return {
    node: {
      start_time: startedAt.toISOString(),
      current_time: now.toISOString(),
      uptime: formatDuration(now.getTime() - startedAt.getTime()),
    },
    os: { pid: process.pid, ppid: process.ppid, executable: process.execPath, hostname: hostname() },
    runtime: {
      GOARCH: process.arch,
      GOOS: process.platform,
      GOMAXPROCS: availableParallelism(),
      num_cpu: cpus().length,
      version: process.version,
    },
  }
}

function describeStore(status: NodeStatus, pragmas: object | undefined): object {
  const { raft, settings } = status
  return {
    open: true,
    node_id: status.nodeId,
    peer_id: status.peerId,
    cluster_id: status.clusterId,
    addr: status.address,
    ready: status.ready,
    ...(status.detached && { detached: status.detached }),
    dir: status.dataDir,
    dir_size: status.dataDirBytes,
    dir_size_friendly: friendlyBytes(status.dataDirBytes),
    leader: describeLeader(status.leader),
    fsm_index: raft.appliedIndex,
    fsm_term: raft.appliedTerm,
    db_applied_index: status.dbAppliedIndex,
    feature_level: { in_force: status.featureLevel, supported: NEWEST_LEVEL },
    applying: status.applying && describeApplying(status.applying),
    usage: status.usage?.map((one) => ({ namespace: one.namespace, ...describeUsage(one) })),
    raft: describeRaft(status),
    integrity: describeIntegrity(status),
    cdc: {
      enabled: status.outbound.changeCapture.endpoint !== undefined,
      registered: status.outbound.changeCapture.capturing,
    },
    nodes: status.members.map(({ id, address, voter }) => ({
      id,
      addr: address,
      suffrage: voter ? 'voter' : 'nonvoter',
    })),
    db_conf: { fk_constraints: settings.foreignKeys },
    heartbeat_timeout: formatDuration(settings.heartbeatMs),
    election_timeout: formatDuration(settings.electionTimeoutMs),
    snapshot_threshold: settings.snapshotThreshold,
    trailing_logs: settings.trailingLogs,
    leader_priority: settings.leaderPriority,
    catch_up_log_size: status.raft.catchUpLogBytes,
    reap_timeout: formatDuration(settings.reapNodeTimeoutMs),
    reap_read_only_timeout: formatDuration(settings.reapReadOnlyNodeTimeoutMs),
    snapshot_store: {
      dir: status.snapshots.location,
      dir_size: status.snapshots.bytes,
      snapshots: status.snapshots.stored.map(({ index, term }) => `${term}-${index}`),
    },
    sqlite3: describeSqlite(status, pragmas),
  }
}

/** Describes the log entry being applied. Omits its SQL, which the `status` permission does not entitle a caller to see. */
function describeApplying({
  index,
  namespace,
  caller,
  ranForMs,
}: NonNullable<NodeStatus['applying']>): object {
  return { index, namespace, caller, elapsed: formatDuration(Math.round(ranForMs)) }
}

/** Describes a namespace's usage, under the same names as in the Prometheus metrics. */
export function describeUsage(usage: NamespaceUsage): Readonly<Record<string, number>> {
  const { requests, rejections, writtenBytes, writeTimeMs, readTimeMs } = usage
  const times = { write_seconds: writeTimeMs / 1_000, read_seconds: readTimeMs / 1_000 }
  return { requests, ...times, written_bytes: writtenBytes, rejections }
}

/** The leader's address and id. Both are empty strings while there is no leader. */
function describeLeader(leader: LeaderAddress | undefined): object {
  return { addr: leader?.address ?? '', node_id: leader?.id ?? '' }
}

function describeRaft({ raft, members, nodeId, leader }: NodeStatus): object {
  return {
    node_id: nodeId,
    leader_addr: leader?.address ?? '',
    leader_id: leader?.id ?? '',
    state: raft.state,
    voter: raft.voter,
    term: raft.term,
    last_log_index: raft.lastLogIndex,
    last_log_term: raft.lastLogTerm,
    commit_index: raft.commitIndex,
    applied_index: raft.appliedIndex,
    fsm_pending: raft.pendingApply,
    last_snapshot_index: raft.snapshotIndex,
    last_snapshot_term: raft.snapshotTerm,
    log_entries: raft.logEntries,
    log_size: raft.logBytes,
    num_peers: members.filter(({ id, voter }) => voter && id !== nodeId).length,
    last_contact:
      raft.state === 'Leader'
        ? 0
        : raft.lastContactMs === undefined
          ? 'never'
          : formatDuration(raft.lastContactMs),
    latest_configuration: members.map(({ id, address, voter }) => ({
      id,
      address,
      suffrage: voter ? 'Voter' : 'Nonvoter',
    })),
  }
}

/** The result of the last consistency check. */
function describeIntegrity({ integrity }: NodeStatus): object {
  if (integrity === undefined) return { state: 'unchecked' }
  const { index, timeMs, agreeing, diverged, unchecked } = integrity
  const state = diverged.length > 0 ? 'DIVERGED' : 'equal'
  return { state, index, time: new Date(timeMs).toISOString(), agreeing, diverged, unchecked }
}

/** The SQLite section of `/status`. It reports the same pragmas for reads and writes. */
function describeSqlite({ sqlite, settings }: NodeStatus, fixed: object | undefined): object {
  const pragmas = fixed && { ...fixed, foreign_keys: settings.foreignKeys ? '1' : '0' }
  return {
    version: sqlite.version,
    size: sqlite.sizeBytes,
    db_size: sqlite.sizeBytes,
    db_size_friendly: friendlyBytes(sqlite.sizeBytes),
    compile_options: sqlite.compileOptions,
    ...(pragmas && { pragmas: { ro: pragmas, rw: pragmas } }),
    // Always false: a transaction ends with its request.
    transaction: { ro: false, rw: false },
    namespaces: sqlite.namespaces.map(({ name, sizeBytes }) => ({ name, size: sizeBytes })),
  }
}

const UNITS = ['B', 'KB', 'MB', 'GB', 'TB']

function friendlyBytes(bytes: number): string {
  const power = bytes < 1 ? 0 : Math.min(Math.floor(Math.log2(bytes) / 10), UNITS.length - 1)
  return `${power === 0 ? bytes : (bytes / 1024 ** power).toFixed(1)} ${UNITS[power]}`
}

/** Automatic backups and change data capture, if they are configured. */
function describeOutbound({ outbound }: NodeStatus): Record<string, object> {
  const { autoBackup, changeCapture } = outbound
  const capture = changeCapture.capturing || changeCapture.endpoint !== undefined
  return {
    ...(autoBackup && { auto_backups: describeAutoBackup(autoBackup) }),
    ...(capture && { cdc: describeChangeCapture(changeCapture) }),
  }
}

/** The `archive` section of `/status`. Omitted if the node keeps no archive. */
function describeArchive({ archive }: Pick<ClusterService, 'archive'>): { archive?: object } {
  if (archive === undefined) return {}
  const { spans, bytes, behindMs, problem } = archive.status
  const { copy } = archive
  const from = spans[0]?.from.timeMs
  return {
    archive: {
      ...(from !== undefined && { from: new Date(from).toISOString() }),
      bytes,
      behind: formatDuration(Math.round(behindMs)),
      ...(problem !== undefined && { last_error: problem }),
      ...(copy && {
        off_site: {
          destination: copy.destination,
          behind: formatDuration(Math.round(copy.behindMs ?? 0)),
          last_error: copy.problem,
          cannot_delete: copy.cannotDelete,
          untried: copy.behindMs === undefined || undefined,
          stranded_timelines: copy.stranded,
        },
      }),
    },
  }
}

function describeAutoBackup(status: AutoBackupStatus): object {
  const {
    directory,
    destination = `dir:${directory}`,
    last,
    leftOut = [],
    newestMs,
    full,
    backups = [],
  } = status
  return {
    upload_destination: destination,
    upload_interval: formatDuration(status.intervalMs),
    name: status.name,
    compress: status.compress,
    timestamp: status.timestamp,
    vacuum: status.vacuum,
    last_index: status.lastIndex,
    ...(last && {
      last_upload_time: new Date(last.timeMs).toISOString(),
      last_upload_duration: formatDuration(last.durationMs),
      last_upload_bytes: last.bytes,
    }),
    ...(newestMs !== undefined && { newest_time: new Date(newestMs).toISOString() }),
    ...(full !== undefined && { cluster_backup: full }),
    ...(leftOut.length > 0 && { left_out: leftOut }),
    ...(backups.length > 0 && { backups: backups.map(describeBackup) }),
    last_error: status.failure,
  }
}

function describeBackup({ isFull, destination, newestMs, isCurrent, overdueMs }: BackupState): object {
  return {
    contents: isFull ? 'cluster' : DEFAULT_NAMESPACE,
    destination,
    ...(newestMs > 0 && { newest_time: new Date(newestMs).toISOString() }),
    current: isCurrent,
    ...(overdueMs > 0 && { overdue: formatDuration(overdueMs) }),
  }
}

function describeChangeCapture(status: ChangeCaptureStatus): object {
  const { capturing, endpoint, serviceId, deliveredThrough, waiting, waitingBytes, failure } = status
  return {
    enabled: endpoint !== undefined,
    capturing,
    endpoint,
    service_id: serviceId,
    delivered_through: deliveredThrough,
    waiting,
    waiting_bytes: waitingBytes,
    last_error: failure,
  }
}

const NAMES = ['busy_timeout', 'foreign_keys', 'journal_mode', 'synchronous', 'wal_autocheckpoint'] as const
const READ_TIMEOUT_MS = 1_000

/**
 * Reads the pragmas for `/status` from the SQL engine once, and caches them. Only `foreign_keys` can change while a
 * node runs, and its current value is taken from the node's status instead.
 */
export class PragmaReader {
  #known: Readonly<Record<string, string>> | undefined

  /** Returns the pragmas, or undefined while the SQL engine is unavailable. */
  async read({ database }: HttpNode): Promise<Readonly<Record<string, string>> | undefined> {
    if (this.#known !== undefined) return this.#known
    const statements = NAMES.map((name) => ({ sql: `PRAGMA ${name}`, positional: [], named: {} }))
    try {
      const options = { principal: NODE, level: 'none', timeoutMs: READ_TIMEOUT_MS } as const
      const { results } = await database.query(statements, options)
      const values = results.map((result) => (result.kind === 'rows' ? result.values[0]?.[0] : undefined))
      const told = NAMES.flatMap((name, i) =>
        values[i] === undefined ? [] : [[name, String(values[i])] as const],
      )
      this.#known = Object.fromEntries(told)
      return this.#known
    } catch {
      return undefined // not cached, so the next request retries
    }
  }
}
