/** Finds nodes when no address is given: at the default ports, and through a local data directory. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ClientConfig, NetworkClient } from '../../client/index.ts'
import { toCredentials } from '../option-values.ts'

/** Creates a client. If the user gave no address, `others` are tried in addition to the default addresses. */
export async function openClient(
  config: ClientConfig,
  others: readonly string[] = [],
): Promise<NetworkClient> {
  // Imported lazily, so that usage errors do not wait for libp2p to load.
  const { defaultBootstrapPeers, newClient } = await import('../../client/index.ts')
  if ((config.url ?? config.bootstrapPeers) !== undefined) return newClient(config)
  const operator = localOperator()
  if (operator !== undefined) {
    const credentials =
      config.apiKey === undefined ? (config.credentials ?? toCredentials(operator)) : undefined
    // Send the operator's credentials only to the local node. Its addresses include its peer id, so libp2p verifies
    // that it is the right node.
    return newClient({ ...config, credentials, bootstrapPeers: localAddresses().toReversed() })
  }
  const usual = defaultBootstrapPeers()
  // Also try the local node's recorded addresses, because it may not listen on loopback.
  const local = [...others, ...localAddresses()]
  const unusual = local.filter((address) => !usual.includes(address.replace(/\/p2p\/\w+$/, '')))
  return newClient({ ...config, bootstrapPeers: [...new Set([...usual, ...unusual])] })
}

/**
 * The local node's addresses. The default Raft port on loopback (which also accepts clients) comes first, because
 * connecting through a non-loopback address requires an API key.
 */
function localAddresses(): readonly string[] {
  const found = findLocalPeer()
  return found === undefined ? [] : [`/ip4/127.0.0.1/tcp/7001/p2p/${found.peerId}`, ...found.addresses]
}

/** The file with the operator's credentials, in the data directory of a node that hosts an app. */
export const OPERATOR_FILE = 'operator.user'

/** The operator's `name:password` for the local node, if it hosts an app. */
export function localOperator(): string | undefined {
  const found = findLocalPeer()
  return (found && contentOf(join(dirname(found.source), OPERATOR_FILE)).trim()) || undefined
}

/** The file in a node's data directory that holds its process id and HTTP API address. */
export const LISTENER_FILE = 'api.info'

/**
 * Whether the local node is running and owns the default HTTP port. Check this before sending credentials there: unlike
 * libp2p, HTTP cannot authenticate the node.
 */
export function ownsDefaultApi(): boolean {
  const found = findLocalPeer()
  const text = found ? contentOf(join(dirname(found.source), LISTENER_FILE)) : ''
  const [, pid] = /^(\d+) (?:127\.0\.0\.1|0\.0\.0\.0|localhost|::):5001$/.exec(text) ?? []
  try {
    return pid !== undefined && process.kill(Number(pid), 0)
  } catch {
    return false
  }
}

const ROOTS = ['/opt/debros/data', 'data']
const DIRECTORIES = ['node', 'bootstrap', 'dev/node1', '']

interface LocalPeer {
  readonly peerId: string
  /** Multiaddrs for reaching the node from this machine. */
  readonly addresses: readonly string[]
  /** Path of the `peer.info` file, which the node rewrites at each start. */
  readonly source: string
}

/** Finds a local node through its data directory, even if it is not running. */
export function findLocalPeer(): LocalPeer | undefined {
  for (const source of ROOTS.flatMap((root) => DIRECTORIES.map((name) => join(root, name, 'peer.info')))) {
    const content = contentOf(source)
    const [, peerId] = /\/p2p\/(\w+)$/m.exec(content) ?? []
    if (peerId === undefined) continue
    const addresses = content
      .split('\n')
      .flatMap((line) => (/\/tcp\/\d+\/p2p\//.test(line) ? reachable(line) : []))
    return { peerId, addresses, source }
  }
  return undefined
}

/** Replaces a wildcard listen address with the loopback address. */
export function reachable(address: string): string {
  return address.replace('/0.0.0.0/', '/127.0.0.1/').replace('/ip6/::/', '/ip6/::1/')
}

function contentOf(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return '' // no node has run here, or the file belongs to another user
  }
}
