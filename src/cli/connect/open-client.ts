/** Finds nodes for clients that were told of none: those at the usual ports, and the one whose data is here. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ClientConfig, NetworkClient } from '../../client/index.ts'
import { toCredentials } from '../option-values.ts'

/** `others`: where a node may be as well, if the user named none. */
export async function openClient(
  config: ClientConfig,
  others: readonly string[] = [],
): Promise<NetworkClient> {
  // Imported here, so that a wrong command line is rejected without waiting for libp2p.
  const { defaultBootstrapPeers, newClient } = await import('../../client/index.ts')
  if ((config.url ?? config.bootstrapPeers) !== undefined) return newClient(config)
  const operator = localOperator()
  if (operator !== undefined) {
    const credentials =
      config.apiKey === undefined ? (config.credentials ?? toCredentials(operator)) : undefined
    // Only at that node, whose addresses include its peer id.
    return newClient({ ...config, credentials, bootstrapPeers: addressesHere().toReversed() })
  }
  const usual = defaultBootstrapPeers()
  // It may listen at one address only, which is not that of the loopback.
  const local = [...others, ...addressesHere()]
  const unusual = local.filter((address) => !usual.includes(address.replace(/\/p2p\/\w+$/, '')))
  return newClient({ ...config, bootstrapPeers: [...new Set([...usual, ...unusual])] })
}

/**
 * The addresses of the node whose data is here. It requires an API key from callers at its other addresses. So the
 * usual address for other nodes comes first, which clients can use as well.
 */
function addressesHere(): readonly string[] {
  const found = findLocalPeer()
  return found === undefined ? [] : [`/ip4/127.0.0.1/tcp/7001/p2p/${found.peerId}`, ...found.addresses]
}

/** In the data directory of a node with an app. */
export const OPERATOR_FILE = 'operator.user'

/** `name:password` for the node whose data is here, if it hosts an app. */
export function localOperator(): string | undefined {
  const found = findLocalPeer()
  return (found && contentOf(join(dirname(found.source), OPERATOR_FILE)).trim()) || undefined
}

/** Next to it: the node's process id, and the address of its HTTP API. */
export const LISTENER_FILE = 'api.info'

/** Whether that node runs, and is the one on the default HTTP port. HTTP cannot verify that, as libp2p does. */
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
  /** Multiaddrs at which this machine reaches it, if it runs. */
  readonly addresses: readonly string[]
  /** The file that contains it. A node writes it at each start. */
  readonly source: string
}

/** Finds a node on this machine by its data, even while it is not running. */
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

/** A listener on all addresses is reached at the loopback. */
export function reachable(address: string): string {
  return address.replace('/0.0.0.0/', '/127.0.0.1/').replace('/ip6/::/', '/ip6/::1/')
}

function contentOf(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return '' // no node has run here, or it belongs to another user
  }
}
