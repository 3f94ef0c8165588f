/** Routes about the gateway and the nodes behind it: health, status, version and peers. */

import { z } from 'zod'
import { NODE } from '../../api/access/index.ts'
import { DebrosError, formatDuration, hostKind, parseHostPort } from '../../base/index.ts'
import type { HttpReply } from '../http/index.ts'
import { type GatewayContext, get, json, type MainCall, type MainRoute, OK, post } from './route.ts'
import type { GatewayServices } from './types.ts'

const PROBE_TIMEOUT_MS = 2_000
const PROBE_KEY = new Uint8Array([0])
const TIMEOUT_CODES = ['CALL_TIMEOUT', 'CALL_ABORTED']

const SERVER = z.object({ started_at: z.iso.datetime(), uptime: z.string() })

const HEALTH = z.object({
  status: z.literal('ok'),
  server: SERVER.extend({ status: z.literal('ok') }),
  client: z
    .object({
      status: z.enum(['healthy', 'degraded', 'unhealthy']),
      checks: z.record(z.string(), z.string()),
      last_updated: z.iso.datetime(),
      response_time: z.int().describe('nanoseconds'),
    })
    .nullable(),
})

const NETWORK_STATUS = z.object({
  node_id: z.string(),
  name: z.string(),
  connected: z.boolean(),
  peer_count: z.int(),
  database_size: z.int(),
  uptime: z.int().describe('nanoseconds'),
})

const STATUS = z.object({ server: SERVER, network: NETWORK_STATUS, healthy: z.boolean(), peers: z.int() })

const VERSION = SERVER.extend({ version: z.string(), commit: z.string(), build_time: z.string() })

export const HEALTH_ROUTES: readonly MainRoute[] = [
  ...['/health', '/v1/health'].map((path) =>
    get(path, {
      access: 'public',
      summary: 'Check the health of the gateway and its cluster',
      replies: { 200: HEALTH },
      handle: describeHealth,
    }),
  ),
  ...['/status', '/v1/status'].map((path) =>
    get(path, {
      access: 'public',
      summary: 'Get the status of the gateway and its node',
      replies: { 200: STATUS },
      handle: describeStatus,
    }),
  ),
  get('/metrics', {
    access: 'caller',
    summary: 'Get Prometheus metrics',
    replies: { 200: 'text/plain' },
    handle: async (call) => {
      checkInsider(call)
      return { status: 200, type: 'metrics', body: await call.gateway.host.metrics.text() }
    },
  }),
  get('/version', {
    access: 'public',
    summary: "Get the version in sqld's form, which DBeaver reads",
    replies: { 200: 'text/plain' },
    handle: ({ gateway: { build } }) => ({
      status: 200,
      type: 'text',
      body: `debros ${build.version} (${build.commit})`,
    }),
  }),
  get('/v1/version', {
    access: 'public',
    summary: 'Get the version of the gateway',
    replies: { 200: VERSION },
    handle: ({ gateway }) => {
      const { version, commit, buildTime } = gateway.build
      return json({ version, commit, build_time: buildTime, ...describeServer(gateway) })
    },
  }),
]

/** Anyone can sign in, so that alone does not reveal the nodes' addresses or the cluster's traffic. */
function checkInsider({ caller: { principal }, check }: MainCall): void {
  const isPublicKey = principal.kind === 'key' && principal.rights.every((right) => right === 'rows')
  if (isPublicKey || principal.kind === 'wallet' || principal.kind === 'person')
    check('read', { kind: 'namespace' })
}

function describeServer({ startedAt }: GatewayContext): z.output<typeof SERVER> {
  return { started_at: startedAt.toISOString(), uptime: formatDuration(Date.now() - startedAt.getTime()) }
}

/** Always responds with 200, even if the cluster is unhealthy. */
async function describeHealth({ gateway }: MainCall): Promise<HttpReply> {
  const services = gateway.services()
  return json({
    status: 'ok',
    server: { status: 'ok', ...describeServer(gateway) },
    client: services === undefined ? null : await recentProbe(services),
  })
}

const PROBES = new WeakMap<GatewayServices, { readonly ms: number; readonly result: Promise<object> }>()

/** Returns the health probe's result, which is cached for one second. */
function recentProbe(services: GatewayServices): Promise<object> {
  const known = PROBES.get(services)
  if (known !== undefined && performance.now() - known.ms < 1_000) return known.result
  const result = probe(services)
  PROBES.set(services, { ms: performance.now(), result })
  return result
}

async function probe(services: GatewayServices): Promise<object> {
  const startMs = performance.now()
  const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS)
  const limits = { principal: NODE, timeoutMs: PROBE_TIMEOUT_MS, signal }
  const [connection, database, storage, pubsub] = await Promise.all([
    check(async () => {
      if ((await services.network.getStatus({ signal })).leader === undefined)
        throw new DebrosError('RAFT_NO_LEADER', 'no leader', { retryable: true })
    }),
    check(() => services.database.request(['SELECT 1'], limits)),
    check(() => services.storage.exists(PROBE_KEY, limits)),
    check(() => services.pubsub.topics(limits)),
  ])
  const works = [database, storage, pubsub].every((result) => result === 'ok')
  return {
    status: connection !== 'ok' ? 'unhealthy' : works ? 'healthy' : 'degraded',
    checks: { connection, database, storage, pubsub },
    last_updated: new Date().toISOString(),
    response_time: Math.round((performance.now() - startMs) * 1e6),
  }
}

async function check(what: () => Promise<unknown>): Promise<string> {
  try {
    await what()
    return 'ok'
  } catch (error) {
    // Report only the error code: this response is public, and the message may contain node addresses.
    const isTimeout = !(error instanceof DebrosError) || TIMEOUT_CODES.includes(error.code)
    return isTimeout ? 'timed out' : error.code
  }
}

async function describeStatus({ gateway, services, request }: MainCall): Promise<HttpReply> {
  const network = await networkStatus(services, request.signal)
  const server = describeServer(gateway)
  return json({ server, network, healthy: network.connected, peers: network.peer_count })
}

async function networkStatus(
  { network }: GatewayServices,
  signal: AbortSignal,
): Promise<z.output<typeof NETWORK_STATUS>> {
  const [status, peers] = await Promise.all([network.getStatus({ signal }), network.getPeers({ signal })])
  const { peerId, nodeId, leader, databaseSize, uptimeMs } = status
  return {
    node_id: peerId,
    name: nodeId,
    connected: leader !== undefined,
    peer_count: peers.filter((peer) => peer.connected && peer.id !== nodeId).length,
    database_size: databaseSize,
    uptime: Math.round(uptimeMs * 1e6),
  }
}

const PEERS = z.object({
  peers: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      addresses: z.array(z.string()).describe('multiaddrs'),
      connected: z.boolean(),
      last_seen: z.iso.datetime().optional(),
      lastSeen: z.iso.datetime().optional(),
    }),
  ),
  count: z.int(),
})

export const NETWORK_ROUTES: readonly MainRoute[] = [
  get('/v1/network/status', {
    access: 'caller',
    summary: "Get the status of the gateway's node",
    replies: { 200: NETWORK_STATUS },
    handle: async ({ services, request }) => json(await networkStatus(services, request.signal)),
  }),
  get('/v1/network/peers', {
    access: 'caller',
    summary: "List all nodes, starting with the gateway's node",
    replies: { 200: PEERS },
    handle: async (call) => {
      checkInsider(call)
      const peers = await listPeers(call)
      return json({ peers, count: peers.length })
    },
  }),
  post('/v1/network/connect', {
    access: 'caller',
    summary: "Connect the gateway's node to a peer. Cluster members connect automatically",
    body: {
      schema: z
        .object({ multiaddr: z.string().optional(), peer_addr: z.string().optional() })
        .refine(({ multiaddr, peer_addr }) => Boolean(multiaddr ?? peer_addr)),
      refusal: 'invalid body: expected {multiaddr}',
    },
    replies: { 200: OK },
    handle: async (call) => {
      const address = call.body.multiaddr ?? call.body.peer_addr ?? ''
      const peers = await listPeers(call)
      const isConnected = peers.some(({ id, connected }) => connected && address.endsWith(`/p2p/${id}`))
      if (!isConnected) await call.services.peers.connect(address, call.options)
      return json({ status: 'ok' })
    },
  }),
  post('/v1/network/disconnect', {
    access: 'caller',
    summary: "Disconnect the gateway's node from a peer. Cluster members stay connected",
    body: { schema: z.object({ peer_id: z.string().min(1) }), refusal: 'invalid body: expected {peer_id}' },
    replies: { 200: OK },
    handle: async (call) => {
      await call.services.peers.disconnect(call.body.peer_id, call.options)
      return json({ status: 'ok' })
    },
  }),
]

async function listPeers({ services, request }: MainCall): Promise<z.output<typeof PEERS>['peers']> {
  const { network } = services
  const { signal } = request
  const [peers, own] = await Promise.all([network.getPeers({ signal }), network.getStatus({ signal })])
  const seen = new Date().toISOString()
  return peers
    .toSorted((a, b) => Number(b.peerId === own.peerId) - Number(a.peerId === own.peerId))
    .map(({ peerId: id, id: name, addresses: [address = ''], connected }) => ({
      id,
      name,
      connected,
      addresses: [`${multiaddrOf(address)}/p2p/${id}`],
      ...(connected && { last_seen: seen, lastSeen: seen }),
    }))
}

function multiaddrOf(address: string): string {
  const { host, port } = parseHostPort(address) ?? { host: address, port: 0 }
  return `/${hostKind(host) ?? 'dns'}/${host}/tcp/${port}`
}
