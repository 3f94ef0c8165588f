/** The SSH tunnel of `debros cluster tunnel`. While a command runs in it, its member takes the place of a local node. */
import { DebrosError } from '../../base/index.ts'

/** Lists the machines. It is in the project's folder. */
export const CLUSTER_FILE = 'cluster.yaml'

/** The commands that use only their connection. Others may also act on this computer's nodes, or on the project's URL. */
export const TUNNELED = [
  ...[
    'shell',
    'query',
    'exec',
    'migrate',
    'foreign-keys',
    'types',
    'backup',
    'restore',
    'import',
    'history',
    'branch',
  ],
  ...['changes', 'storage', 'pubsub', 'status', 'health', 'peers', 'namespace', 'key', 'grant', 'rules'],
]

export interface Tunnel {
  /** The origin of the local end for the HTTP API. */
  readonly api: string
  /** The multiaddr of the local end for clients. It has the peer id, so no other listener can pose as the member. */
  readonly peer: string
  /** The member's `operator.user`. Empty if it has none. */
  readonly user: string
  /** What to type before another command for this cluster, such as `debros cluster tunnel --`. */
  readonly prefixOf: (how: 'tunnel' | 'exec') => string
  isOpen(): boolean
}

let current: Tunnel | undefined

export function currentTunnel(): Tunnel | undefined {
  return current
}

export async function withTunnel<T>(tunnel: Tunnel, command: () => Promise<T>): Promise<T> {
  current = tunnel
  try {
    return await command()
  } finally {
    current = undefined
  }
}

/**
 * Throws if an HTTP request would leave the tunnel. Members advertise their API at a loopback address, which on this
 * computer may be another cluster's.
 */
export function checkWithinTunnel({ origin }: URL): void {
  if (current === undefined) return
  if (origin !== current.api) throw outsideTunnel(origin)
  if (!current.isOpen()) throw new Error('the SSH connection was lost')
}

export function outsideTunnel(address: string): DebrosError {
  const message = `${address} is outside the tunnel, which reaches one member. Choose that member with --on`
  return new DebrosError('CONFIG_INVALID', message)
}
