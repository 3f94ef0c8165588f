/** Finds nodes when no address is given: at the default ports, and through a local data directory. */
import type { NetworkClient } from '../../client/index.ts'
import { toCredentials } from '../option-values.ts'
import type { CommandClientConfig } from './client-options.ts'
import { operatorAtPeers, ownCluster } from './operator.ts'
import { currentTunnel, outsideTunnel } from './tunnel.ts'

/** A node whose settings the command has read. */
interface ConfiguredNode {
  /** Tried in addition to the default addresses, if the user gave none and no node's data is here. */
  readonly addresses: readonly string[]
  readonly dataDir: string
}

/** Creates a client. Without a credential, it signs in to a local node as its operator. */
export async function openClient(
  { usesNamedApis, ...config }: CommandClientConfig,
  node?: ConfiguredNode,
): Promise<NetworkClient> {
  // Imported lazily, so that usage errors do not wait for libp2p to load.
  const { defaultBootstrapPeers, newClient } = await import('../../client/index.ts')
  const peers = usesNamedApis ? defaultBootstrapPeers() : config.bootstrapPeers
  const named = config.url ?? peers
  if (named !== undefined && currentTunnel() !== undefined) throw outsideTunnel(String(named))
  if (config.url !== undefined) return newClient(config)
  const own = peers === undefined ? ownCluster() : undefined
  const bootstrapPeers = peers ?? own?.peers ?? defaultPeers(defaultBootstrapPeers(), node?.addresses)
  const operator = own?.user ? own : operatorAtPeers(bootstrapPeers, node?.dataDir)
  if (!operator?.user || (config.apiKey ?? config.credentials) !== undefined)
    return newClient({ ...config, bootstrapPeers })
  return newClient({ ...config, credentials: toCredentials(operator.user), bootstrapPeers: operator.peers })
}

function defaultPeers(usual: readonly string[], configured: readonly string[] = []): readonly string[] {
  const unusual = configured.filter((address) => !usual.includes(address.replace(/\/p2p\/\w+$/, '')))
  return [...new Set([...usual, ...unusual])]
}
