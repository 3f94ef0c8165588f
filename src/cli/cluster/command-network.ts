/** `debros health`, `peers`, `peer-id`, `connect` and `disconnect`: the nodes as a client sees them. */

import { formatDuration } from '../../base/index.ts'
import type { HealthStatus, NetworkClient, PeerInfo } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { findLocalPeer } from '../connect/local-nodes.ts'
import { namedCluster } from '../connect/named-cluster.ts'
import { suggestedCommand } from '../connect/suggested-command.ts'
import { EXIT_FAILURE, EXIT_OK } from '../exit-codes.ts'
import { type Io, paint, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { formatBytes } from '../terminal/progress.ts'
import { formatTable } from '../terminal/table.ts'

const WARNINGS_MS = 4_000

export function addHealthCommand(context: CommandContext): void {
  const command = context.program
    .command('health')
    .summary('check that a cluster works')
    .description('Tests the connection, the database and the key-value store. Exits with 1 if a test fails.')
  const show = (
    { json, io }: CommandCall<object>,
    health: HealthStatus,
    warnings: readonly string[] = [],
  ): number => {
    const lines = [
      formatHealth(health, io),
      ...warnings.map((text) => `${paint(io, 'yellow', 'Warning')}: ${visible(text)}`),
    ]
    io.out(
      json
        ? prettyJson({ ...healthToJson(health), ...(warnings.length > 0 && { warnings }) })
        : lines.join('\n'),
    )
    return health.status === 'healthy' ? EXIT_OK : EXIT_FAILURE
  }
  const check = async (call: CommandCall<object>): Promise<number> =>
    show(call, ...(await Promise.all([call.client.health(), warningsOf(call.client)])))
  onCluster(command, context, check, {
    isClusterWide: true,
    offline: (call, why) => {
      if (!call.json) return undefined
      const checks = { connection: why, database: 'not tried', storage: 'not tried' }
      return show(call, { status: 'unhealthy', checks, lastUpdated: new Date(), responseTimeMs: 0 })
    },
  })
}

/** Warnings do not change the status, because containers are restarted by it, which would not help. */
async function warningsOf(client: NetworkClient): Promise<readonly string[]> {
  const peers = await client
    .network()
    .getPeers({ timeoutMs: WARNINGS_MS })
    .catch(() => []) // the checks report why
  return peers.flatMap(({ id, connected, isDiskFull }) => {
    if (!connected) return `${id} is not responding; see "${suggestedCommand('doctor')}"`
    return isDiskFull ? `the disk of ${id} is full; see "${suggestedCommand('doctor')}"` : []
  })
}

export function addPeersCommand(context: CommandContext): void {
  const command = context.program
    .command('peers')
    .summary('list the nodes of a cluster')
    .description('Lists the nodes of a cluster and their reachability.')
  onCluster(
    command,
    context,
    async ({ client, json, io }: CommandCall<object>) => {
      const peers = await client.network().getPeers()
      io.out(json ? prettyJson(peers.map(peerToJson)) : formatPeers(peers, io))
    },
    { isClusterWide: true },
  )
}

export function addPeerIdCommand(context: CommandContext): void {
  const command = context.program
    .command('peer-id')
    .summary('show the libp2p peer id of a node')
    .description(
      'Shows the peer id of the responding node, or else of one in DATA_DIR, /opt/debros/data or ./data.',
    )
  const show = ({ json, io }: CommandCall<object>, peerId: string, source?: string): void => {
    const lines = [`Peer ID: ${peerId}`, ...(source === undefined ? [] : [`Source: ${source}`])]
    io.out(json ? prettyJson({ peer_id: peerId, source }) : lines.join('\n'))
  }
  const offline = (call: CommandCall<object>): number | undefined => {
    // The node whose data is here need not be the one that was named.
    const found = namedCluster(call.options, call.io.env) === undefined ? findLocalPeer() : undefined
    if (found !== undefined) show(call, found.peerId, found.source)
    return found === undefined ? undefined : EXIT_OK
  }
  const online = async (call: CommandCall<object>) => {
    show(call, (await call.client.network().getStatus()).peerId)
  }
  onCluster(command, context, online, { offline, isClusterWide: true })
}

function formatHealth({ status, checks, lastUpdated, responseTimeMs }: HealthStatus, io: Io): string {
  const isWell = (text: string) => text === 'ok' || text === 'healthy'
  const shown = (text: string) => paint(io, isWell(text) ? 'green' : 'red', visible(text))
  const facts = {
    Status: shown(status),
    'Last Updated': lastUpdated.toISOString(),
    'Response Time': formatDuration(Math.round(responseTimeMs * 10) / 10),
  }
  const lines = Object.entries(facts).map(([name, value]) => `${name}: ${value}`)
  return [
    ...lines,
    'Checks:',
    ...Object.entries(checks).map(([name, text]) => `  ${name}: ${shown(text)}`),
  ].join('\n')
}

function roleOf({ leader, voter, leaderPriority }: PeerInfo): string {
  const role = leader ? 'leader' : voter ? 'follower' : 'non-voter'
  return voter && leaderPriority ? `${role} (priority ${leaderPriority})` : role
}

function formatPeers(peers: readonly PeerInfo[], io: Io): string {
  if (peers.length === 0) return 'No peers connected'
  const connected = peers.filter((peer) => peer.connected).length
  const rows = peers.map((peer, i) => [
    `${i + 1}.`,
    peer.connected ? paint(io, 'green', '✓') : paint(io, 'red', '✗'),
    visible(peer.id),
    roleOf(peer),
    visible(peer.addresses[0] ?? ''),
    peer.connected ? peer.health : 'does not answer',
    visible(peer.version),
    peer.load === undefined ? '' : `${peer.load.cpu.toFixed(2)} CPU, ${formatBytes(peer.load.memoryBytes)}`,
    peer.lastSeen?.toISOString() ?? 'unknown',
  ])
  return `Connected peers: ${connected} of ${peers.length}\n${formatTable(['', '', 'NODE', 'ROLE', 'ADDRESS', 'HEALTH', 'VERSION', 'LOAD', 'LAST SEEN'], rows)}`
}

export function addConnectCommand(context: CommandContext): void {
  const command = context.program
    .command('connect')
    .summary('connect a node to another one')
    .description(
      'Opens a persistent connection from the node to another node that has the cluster secret. Cluster members connect to each other automatically.',
    )
    .argument('<address>', 'multiaddr, or host:port')
  onCluster(
    command,
    context,
    async ({ client, json, io }: CommandCall<object>, address: string) => {
      await client.network().connectToPeer(address)
      io.out(json ? JSON.stringify({ connected: address }) : `Connected to peer: ${address}`)
    },
    { isClusterWide: true },
  )
}

export function addDisconnectCommand(context: CommandContext): void {
  const command = context.program
    .command('disconnect')
    .summary('disconnect a node from a peer that is not a member')
    .description('Closes the connections of a node to a peer that is not a member of its cluster.')
    .argument('<peer-id>', 'peer id, as shown by "debros peer-id"')
  onCluster(
    command,
    context,
    async ({ client, json, io }: CommandCall<object>, peerId: string) => {
      await client.network().disconnectFromPeer(peerId)
      io.out(json ? JSON.stringify({ disconnected: peerId }) : `Disconnected from peer: ${peerId}`)
    },
    { isClusterWide: true },
  )
}

/**
 * Nanoseconds per millisecond. JSON output gives durations in nanoseconds, because scripts rely on the units and field
 * names of the original DeBros CLI.
 */
export const NS_PER_MS = 1_000_000

/** Converts the health status for JSON output. `response_time` is in nanoseconds. */
function healthToJson({ status, checks, lastUpdated, responseTimeMs }: HealthStatus): object {
  return { status, checks, last_updated: lastUpdated, response_time: Math.round(responseTimeMs * NS_PER_MS) }
}

/** Converts a peer for JSON output. `last_seen` is null if unknown. */
function peerToJson({ apiUrl, peerId, ...peer }: PeerInfo): object {
  const { id, addresses, connected, lastSeen = null, leader, voter, version } = peer
  const { health, load, uptimeMs, wallet = null } = peer
  return {
    id,
    peer_id: peerId,
    addresses,
    connected,
    last_seen: lastSeen,
    leader,
    voter,
    leader_priority: peer.leaderPriority ?? null,
    version,
    api_url: apiUrl,
    health,
    wallet,
    load: load ? withSnakeCase(load) : null,
    uptime: uptimeMs === undefined ? null : Math.round(uptimeMs * NS_PER_MS),
  }
}

function withSnakeCase(fields: object): object {
  const snake = (name: string): string => name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [snake(name), value]))
}
