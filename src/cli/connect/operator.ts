/**
 * Signs in commands that were given no credential, as the user in a local node's `operator.user`. That password goes only
 * to the node in whose directory it is. Over libp2p, the peer id ensures that. HTTP cannot authenticate a node, so each
 * request is checked by itself, including failovers and redirects: the node must be running, and listen at that address.
 * It may stop right after that check, so `verifyingAgent` also verifies the connection.
 */
import { dirname, join } from 'node:path'
import { isLoopback, OPERATOR_FILE } from '../../api/access/index.ts'
import { formatHostPort } from '../../base/index.ts'
import {
  dataDirectories,
  findLocalPeer,
  hostsApps,
  listenerOf,
  localAddresses,
  nodeSockets,
  peerIn,
  readNodeFile,
} from './local-nodes.ts'
import { currentTunnel } from './tunnel.ts'

export const OPERATOR_HINT = `A node without a credentials file writes its user to ${OPERATOR_FILE} in its data directory: pass that file as --user-file. Reading it may need sudo.`

interface Operator {
  /** `name:password` */
  readonly user: string
  /** Multiaddrs that may receive it, each with a peer id. */
  readonly peers: readonly string[]
}

interface OperatedNode extends Operator {
  readonly api: URL
  readonly directory: string
}

/** The running nodes that may ask for their operator, and whose credentials this process can read. */
function operatedNodes(directories = dataDirectories()): readonly OperatedNode[] {
  return directories.flatMap((directory) => {
    const user = readNodeFile(join(directory, OPERATOR_FILE))
    const bound = user === '' ? undefined : listenerOf(directory)
    if (bound === undefined || (isLoopback(bound.host) && !hostsApps(directory))) return []
    const api = apiAt(bound)
    return api === null ? [] : { user, api, directory, peers: peerIn(directory)?.addresses ?? [] }
  })
}

function apiAt({ host, port }: { readonly host: string; readonly port: number }): URL | null {
  const isLocal = ['', '0.0.0.0', '::', 'localhost'].includes(host)
  return URL.parse(`http://${formatHostPort({ host: isLocal ? '127.0.0.1' : host, port })}`)
}

interface OwnCluster extends Operator {
  readonly apis: readonly string[]
}

/**
 * The default node and its cluster's other local nodes. Commands use only these, even while they are stopped, because
 * another cluster may have the usual ports. Under `debros cluster tunnel`, it is the tunnel's member.
 */
export function ownCluster(): OwnCluster | undefined {
  const tunnel = currentTunnel()
  if (tunnel !== undefined) return { user: tunnel.user, peers: [tunnel.peer], apis: [tunnel.api] }
  const found = findLocalPeer()
  if (found === undefined) return undefined
  const directory = dirname(found.source)
  const user = readNodeFile(join(directory, OPERATOR_FILE))
  if (!user || !hostsApps(directory)) return plainCluster(directory, user)
  const nodes = operatedNodes().filter((node) => node.user === user)
  const peers = new Set([...localAddresses().toReversed(), ...nodes.flatMap((node) => node.peers)])
  return { user, peers: [...peers], apis: [...new Set(nodes.map(({ api }) => api.origin))] }
}

/** `first` and the running nodes that share its operator. It has no user, because they may not ask for one. */
function plainCluster(first: string, user: string): OwnCluster {
  const others = dataDirectories().filter((one) => user && readNodeFile(join(one, OPERATOR_FILE)) === user)
  const nodes = [...new Set([first, ...others])].flatMap((directory) => {
    const bound = listenerOf(directory)
    const api = bound?.port ? apiAt(bound) : null
    return api === null ? [] : { api: api.origin, peers: peerIn(directory)?.addresses ?? [] }
  })
  // A node that seems stopped may run in a container, or as another user.
  const peers = nodes.length === 0 ? (peerIn(first)?.addresses ?? []) : nodes.flatMap((node) => node.peers)
  // Loopback comes first, because other addresses need a credential.
  const local = peers.filter((peer) => /^\/(?:ip4\/127\.|ip6\/::1\/)/.test(peer))
  const ordered = new Set([...local, ...localAddresses(), ...peers])
  return { user: '', peers: [...ordered], apis: [...new Set(nodes.map(({ api }) => api))] }
}

export interface Addressee {
  readonly url: URL
  readonly user?: string
  /** The data directory that the user is from. The request may then connect only to that node's sockets. */
  readonly directory?: string
}

/** The user for an HTTP request, if it is for a local node, and the URL to send it to. */
export function asOperator(given: URL): Addressee {
  const tunnel = currentTunnel()
  if (tunnel?.user && given.origin === tunnel.api) return { url: given, user: tunnel.user }
  const isSecure = given.protocol === 'https:'
  const url = new URL(given)
  // This name may also mean ::1, where another program can have the same port.
  if (url.hostname === 'localhost' && !isSecure) url.hostname = '127.0.0.1'
  const { host } = new URL(`http://${url.hostname}:${url.port || (isSecure ? 443 : 80)}`)
  const node = operatedNodes().find(
    ({ api, directory }) => api.host === host && nodeSockets(directory, Number(api.port || 80)).length > 0,
  )
  return node === undefined ? { url: given } : { url, user: node.user, directory: node.directory }
}

/** The user for the first of these multiaddrs that is a local node's, and those of them that may receive it. */
export function operatorAtPeers(addresses: readonly string[], dataDir?: string): Operator | undefined {
  const nodes = operatedNodes(dataDirectories().concat(dataDir ?? []))
  const known = nodes.flatMap(({ user, peers }) => peers.map((peer) => ({ user, peer })))
  const named = addresses
    .map((address) => address.replace(/^\/dns4?\/localhost\//, '/ip4/127.0.0.1/'))
    .flatMap((address) => known.filter(({ peer }) => peer === address || peer.startsWith(`${address}/p2p/`)))
  const user = named[0]?.user
  if (user === undefined) return undefined
  return { user, peers: [...new Set(named.flatMap((one) => (one.user === user ? one.peer : [])))] }
}
