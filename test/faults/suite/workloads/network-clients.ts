/** Clients that use the client protocol. They know all nodes, and switch to another one when theirs fails. */
import { type NetworkClient, newClient } from '../../../../src/client/index.ts'
import type { FaultCluster } from '../cluster.ts'
import type { HostNode } from '../node.ts'

const CALL_MS = 10_000
const NAMESPACE = 'faults'

const keys = new WeakMap<FaultCluster, Map<string, string>>()

/** Callers from other hosts need a key, which a caller on a node's own host can issue. */
function keyFor(cluster: FaultCluster, namespace: string): string {
  const known = keys.get(cluster)?.get(namespace)
  if (known !== undefined) return known
  const [node] = cluster.nodes as [HostNode]
  const rights = 'read,write,publish,subscribe,admin'
  const made = node.command('key', 'issue', '--namespace', namespace, '--rights', rights, '--json')
  const { key } = JSON.parse(made) as { key: string }
  keys.set(cluster, new Map(keys.get(cluster)).set(namespace, key))
  return key
}

export class NetworkClients {
  readonly #clients = new Map<string, NetworkClient>()
  #peers: readonly string[] = []
  #key = ''
  readonly #namespace: string

  constructor(namespace = NAMESPACE) {
    this.#namespace = namespace
  }

  async setup(cluster: FaultCluster): Promise<void> {
    this.#peers = cluster.nodes.map(({ clientAddress }) => clientAddress)
    this.#key = keyFor(cluster, this.#namespace)
  }

  get apiKey(): string {
    return this.#key
  }

  /** Returns the same client for the same name. */
  for(name: string): NetworkClient {
    const known = this.#clients.get(name)
    if (known !== undefined) return known
    const made = this.with(this.#key)
    this.#clients.set(name, made)
    return made
  }

  /** Returns a new client with this key. The caller disconnects it. */
  with(apiKey: string): NetworkClient {
    return newClient({ appName: this.#namespace, apiKey, bootstrapPeers: this.#peers, timeoutMs: CALL_MS })
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.disconnect()))
  }
}
