/** Every flag of `debros rqlited`: rqlite's own, in groups, and two of ours. */
import { formatDuration } from '../../base/index.ts'
import type { GoFlag, GoFlagKind } from './go-flags.ts'

interface RqlitedFlag extends GoFlag {
  readonly group: string
  /** Why the flag has no effect. Logged at startup if the value is not the default. */
  readonly noEffect?: string
  /** Marks a flag that accepts only its default value. The text tells the user what to use instead. */
  readonly refused?: string
  /** How the flag differs from rqlite's. */
  readonly differs?: string
}

type Details = Pick<RqlitedFlag, 'noEffect' | 'refused' | 'differs'>

function text(group: string, usage: string, details: Details & { readonly fallback?: string } = {}) {
  return { kind: 'string', group, usage, fallback: '', ...details } as const
}

function bool(group: string, usage: string, details: Details & { readonly fallback?: boolean } = {}) {
  return { kind: 'bool', group, usage, fallback: false as boolean, ...details } as const
}

/** Returns a function that defines numeric flags of this kind. Durations are in milliseconds. */
function numeric<Kind extends GoFlagKind>(kind: Kind) {
  return (group: string, usage: string, fallback: number, details: Details = {}) =>
    ({ kind, group, usage, fallback, ...details }) as const
}

const [int, uint, duration] = [numeric('int'), numeric('uint'), numeric('duration')]

const OTLP = 'metrics are not pushed. Let the collector scrape GET /metrics (Prometheus)'

const PROFILE = 'run the node under "node --cpu-prof" or "node --heap-prof" instead'

const FLAGS = {
  'node-id': text(
    'Node',
    'permanent node name, fixed at the first start (if unset: the advertised Raft address)',
  ),
  version: bool('Node', 'show the version and exit'),

  'http-addr': text('HTTP API', 'address to listen on for clients', { fallback: 'localhost:4001' }),
  'http-adv-addr': text('HTTP API', 'advertised HTTP address (if unset: -http-addr)'),
  'http-allow-origin': text('HTTP API', 'browser origin allowed to call the API (CORS); * for any'),

  'http-pprof': bool('HTTP API', "serve Go's profiles", { noEffect: `there are none; ${PROFILE}` }),

  'http-cert': text('HTTP API', 'X.509 certificate; enables HTTPS'),
  'http-key': text('HTTP API', 'private key for -http-cert'),
  'http-ca-cert': text('HTTP API', 'CA certificate for verifying clients'),
  'http-verify-client': bool('HTTP API', 'require a certificate from clients'),
  'http-verify-common-name': text('HTTP API', 'common name that client certificates must have'),
  auth: text('HTTP API', 'file with users, passwords and permissions'),

  'raft-addr': text('Nodes', 'address to listen on for other nodes', { fallback: 'localhost:4002' }),
  'raft-adv-addr': text('Nodes', 'advertised Raft address (if unset: -raft-addr)'),
  join: text('Nodes', 'Raft addresses of nodes to join through, separated by commas'),
  'join-attempts': int('Nodes', 'attempts at all join addresses before giving up', 5),
  'join-interval': duration('Nodes', 'delay between join attempts', 3_000),
  'join-as': text('Nodes', 'user of the -auth file to join as (if unset: anonymous)'),
  'bootstrap-expect': int('Nodes', 'bootstrap a cluster once this many nodes have connected', 0),
  'bootstrap-expect-timeout': duration('Nodes', 'how long to wait for the expected nodes', 120_000),
  'disco-mode': text(
    'Nodes',
    'discover join addresses in Consul or etcd (consul-kv, etcd-kv), or in DNS (dns, dns-srv)',
  ),
  'disco-key': text('Nodes', 'key of this cluster in Consul or etcd', { fallback: 'rqlite' }),
  'disco-config': text('Nodes', 'settings for -disco-mode: JSON, or the path of a JSON file'),
  'cluster-secret-file': text(
    'Nodes',
    'file with a secret that every node needs to join (default: the one in DEBROS_CLUSTER_SECRET, or in ' +
      'cluster.secret in the data directory)',
    { differs: 'not in rqlite' },
  ),
  'raft-non-voter': bool('Nodes', 'join as a read replica, which has all data but never votes or leads'),
  'cluster-connect-timeout': duration('Nodes', 'timeout for connecting to another node', 30_000, {
    noEffect: 'connecting to another node has its own time limit, and is retried',
  }),
  'node-max-request-size': int('Nodes', 'largest request between nodes, in bytes', 1_073_741_824, {
    noEffect: 'each kind of request between nodes has a fixed, lower limit, and large data is sent in parts',
  }),
  'extensions-path': text('Database', 'SQLite extensions to load', {
    refused: 'SQLite runs as WebAssembly here, which cannot load native extensions',
  }),
  'auto-backup': text('Database', 'file with the configuration of automatic backups'),
  'auto-restore': text('Database', 'file that names a backup to restore into a new cluster'),
  'cdc-config': text('Database', 'change data capture: destination URL or configuration file'),
  'cdc-as': text('Database', 'user of the -auth file for CDC between nodes', {
    noEffect: 'the progress of CDC is in the Raft log, so nodes need no user for it',
  }),
  'query-log': text(
    'Database',
    'log requests: all with "stderr", or the slow ones with a configuration file',
    {
      differs: 'values are left out, and a write is logged on the leader alone',
    },
  ),
  'read-timeout': duration('Database', 'read timeout; 0: no limit', 30_000, {
    differs: 'not in rqlite',
  }),
  'auto-vacuum-int': duration('Database', 'interval between automatic VACUUMs; 0: never', 0),
  'auto-optimize-int': duration('Database', 'interval between automatic ANALYZEs; 0: never', 0, {
    differs: 'in rqlite: 24h',
  }),
  fk: bool('Database', 'enforce foreign keys; must be the same on every node'),
  'db-max-ro-conns': int('Database', 'connections for reads', 256, {
    noEffect: 'reads need no connections here; there is a limit for waiting reads',
  }),

  'write-queue-capacity': int('Queued writes', 'maximum queued requests', 1_024),
  'write-queue-batch-size': int('Queued writes', 'maximum requests per batch', 128),
  'write-queue-timeout': duration('Queued writes', 'how long a batch waits for more requests', 50),
  'write-queue-retry': int('Queued writes', 'how often to retry a batch', 1, {
    noEffect: 'a batch is retried until the cluster takes it, and is still applied only once',
  }),
  'write-queue-tx': bool('Queued writes', 'write each batch as one transaction'),

  'raft-heartbeat-timeout': duration(
    'Raft',
    'a leaderless node starts an election after one to two times this timeout',
    1_000,
  ),
  'raft-election-timeout': duration('Raft', 'time before an election is retried', 1_000, {
    noEffect:
      'an election without a result is repeated after -raft-heartbeat-timeout (up to twice that), too',
  }),
  'raft-leader-lease-timeout': duration(
    'Raft',
    'after this long without a majority, a leader steps down',
    0,
    { noEffect: 'a leader without a majority steps down within -raft-heartbeat-timeout' },
  ),
  'raft-commit-timeout': duration(
    'Raft',
    'after this long without writes, followers learn about commits',
    50,
    { noEffect: 'followers learn about a commit at once' },
  ),
  'raft-apply-timeout': duration('Raft', 'timeout for appending to the log', 10_000, {
    noEffect: 'each request sets its own limit with the parameter timeout',
  }),
  'raft-snap': uint('Raft', 'log entries after which a snapshot is taken', 8_192),
  'raft-snap-wal-size': uint(
    'Raft',
    'bytes of log entries after which a snapshot is taken; 0: no limit',
    4_194_304,
    { differs: 'in rqlite: 4 MiB of its WAL' },
  ),
  'raft-snap-int': duration('Raft', 'how often to check whether a snapshot is due', 5_000, {
    noEffect: 'a snapshot is taken as soon as it is due',
  }),
  'compress-snap-transport': bool('Raft', 'compress snapshots in transit', {
    noEffect: 'snapshots are sent uncompressed, at a limited rate, and an interrupted transfer is resumed',
  }),
  'raft-remove-shutdown': bool('Raft', 'stop Raft when removed from the cluster', {
    noEffect: 'a removed node no longer takes part, but keeps running and reports it in its log and /status',
  }),
  'raft-cluster-remove-shutdown': bool('Nodes', 'leave the cluster on a graceful stop'),
  'raft-shutdown-stepdown': bool('Nodes', 'transfer leadership on a graceful stop', { fallback: true }),
  'raft-reap-node-timeout': duration('Nodes', 'remove voters unreachable for this long; 0: never', 0),
  'raft-reap-read-only-node-timeout': duration(
    'Nodes',
    'remove read replicas unreachable for this long; 0: never',
    0,
  ),
  'raft-log-level': text('Raft', 'minimum Raft log level', {
    fallback: 'WARN',
    noEffect: 'all parts have the same level: set LOG_LEVEL (debug, info, warn or error)',
  }),

  'node-cert': text('Between nodes', 'X.509 certificate for node-to-node TLS; if set, every node needs one'),
  'node-key': text('Between nodes', 'private key for -node-cert'),
  'node-ca-cert': text('Between nodes', 'CA certificate for verifying other nodes'),
  'node-no-verify': bool('Between nodes', 'accept other nodes with any certificate, or without one'),
  'node-verify-client': bool(
    'Between nodes',
    'require that certificates of connecting nodes are also valid for TLS clients',
  ),
  'node-verify-server-name': text(
    'Between nodes',
    'name required in all nodes’ certificates (if unset: the host in each Raft address)',
  ),
  'node-verify-common-name': text(
    'Between nodes',
    'common name required in the certificates of connecting nodes',
  ),

  'otlp-endpoint': text('Metrics', 'OpenTelemetry collector', { refused: OTLP }),
  'otlp-metrics-interval': duration('Metrics', 'time between two exports', 30_000, { refused: OTLP }),
  'otlp-insecure': bool('Metrics', 'no TLS to the collector', { refused: OTLP }),
  'otlp-no-verify': bool('Metrics', 'accept any certificate of the collector', { refused: OTLP }),
  'otlp-ca-cert': text('Metrics', 'certificate of the authority for the collector', { refused: OTLP }),
  'otlp-cert': text('Metrics', 'client certificate for the collector', { refused: OTLP }),
  'otlp-key': text('Metrics', 'key of -otlp-cert', { refused: OTLP }),
  'cpu-profile': text('Profiling', 'file for a CPU profile', { refused: PROFILE }),
  'mem-profile': text('Profiling', 'file for a memory profile', { refused: PROFILE }),
  'trace-profile': text('Profiling', 'file for a trace', { refused: PROFILE }),
} as const satisfies Record<string, Omit<RqlitedFlag, 'name'>>

export type FlagName = keyof typeof FLAGS

interface KindValues extends Record<GoFlagKind, unknown> {
  readonly string: string
  readonly bool: boolean
  readonly int: number
  readonly uint: number
  /** Milliseconds. */
  readonly duration: number
}

/** The value of every flag, given or default. */
export type RqlitedFlagValues = {
  readonly [Name in FlagName]: KindValues[(typeof FLAGS)[Name]['kind']]
}

export const RQLITED_FLAGS: ReadonlyMap<string, RqlitedFlag> = new Map(
  Object.entries<Omit<RqlitedFlag, 'name'>>(FLAGS).map(([name, flag]) => [name, { name, ...flag }]),
)

const HEAD = `Runs a node of debros with the command line of rqlited.

Usage: debros rqlited [flags] DATA_DIR
`

const TYPE_NAMES = { string: 'string', bool: '', int: 'int', uint: 'uint', duration: 'duration' } as const

/** The output of `debros rqlited -help`. */
export function usageText(): string {
  const flags = [...RQLITED_FLAGS.values()]
  const groups = Map.groupBy(
    flags.filter(({ refused }) => refused === undefined),
    ({ group }) => group,
  )
  const sections = [...groups].map(([group, members]) => `${group}:\n${members.map(flagText).join('')}`)
  const refused = flags.filter((flag) => flag.refused !== undefined).map(({ name }) => `-${name}`)
  const last = `Not accepted; each says what to use instead:\n  ${refused.join(' ')}\n`
  return [HEAD, ...sections, last].join('\n')
}

function flagText(flag: RqlitedFlag): string {
  const shown = shownFallback(flag)
  const notes = [
    ...(shown === '' ? [] : [`default ${shown}`]),
    ...(flag.noEffect === undefined ? [] : ['accepted, without effect']),
    ...(flag.differs === undefined ? [] : [flag.differs]),
  ]
  const head = `  -${flag.name} ${TYPE_NAMES[flag.kind]}`.trimEnd()
  return `${head}\n      ${flag.usage}${notes.length > 0 ? ` (${notes.join('; ')})` : ''}\n`
}

/** A flag's default value as help shows it, or "" if it need not be shown. */
function shownFallback({ kind, fallback }: RqlitedFlag): string {
  if (kind === 'duration') return formatDuration(Number(fallback))
  if (kind === 'bool') return fallback === true ? 'true' : ''
  return String(fallback)
}
