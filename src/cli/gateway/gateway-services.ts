/**
 * The services of a gateway without a node: those of one client for each caller. So the nodes check each caller's
 * rights, and the gateway needs none of its own.
 */
import { hash } from 'node:crypto'
import { ANONYMOUS, isLoopback, type Principal } from '../../api/access/index.ts'
import type { CallOptions, Credential } from '../../api/index.ts'
import { DebrosError, hasErrorCode } from '../../base/index.ts'
import {
  type ClientConfig,
  type ClientCredential,
  type ClientServices,
  type NetworkClient,
  type NetworkIdentity,
  newClient,
} from '../../client/index.ts'
import type { GatewayServices } from '../../server/gateway/index.ts'

/**
 * Connections kept for callers with credentials. Nodes of the version before accept 64 from one machine. The one that
 * has been idle longest is closed, unless it has subscriptions.
 */
const CLIENTS_MAX = 60

/** The longest wait for a page that only lists the nodes. */
const ADDRESSES_MS = 3_000

/** How long the gateway remembers a caller's identity. Nodes reject a revoked credential immediately. */
const KNOWN_MS = 1_000

export class CallerServices implements GatewayServices {
  readonly #config: ClientConfig
  /** For callers without a credential, and for the gateway itself. */
  readonly #own: NetworkClient
  /** By a digest of the credential, least recently used first. */
  readonly #clients = new Map<string, NetworkClient>()
  readonly #of = new WeakMap<Principal, NetworkClient>()
  readonly #known = new WeakMap<NetworkClient, { readonly principal: Principal; readonly atMs: number }>()
  readonly #watch = new CredentialWatch()

  readonly database = this.#callersOwn('database')
  readonly batches = this.#callersOwn('batches')
  readonly storage = this.#callersOwn('storage')
  readonly pubsub = this.#callersOwn('pubsub')
  readonly login = this.#callersOwn('login')
  readonly apps = this.#callersOwn('apps')
  readonly peers = this.#callersOwn('peers')
  readonly network: GatewayServices['network']

  constructor(config: ClientConfig) {
    this.#config = config
    this.#own = newClient(config)
    this.network = this.#own.network()
  }

  async close(): Promise<void> {
    await Promise.all([this.#own, ...this.#clients.values()].map((client) => client.disconnect()))
  }

  /** The nodes that respond, and the URLs of their HTTP APIs. */
  async nodes(): Promise<readonly { readonly id: string; readonly url: string }[]> {
    const peers = await this.#own.network().getPeers({ timeoutMs: ADDRESSES_MS })
    return peers.flatMap(({ id, apiUrl }) => (apiUrl === '' ? [] : [{ id, url: apiUrl }]))
  }

  /** A service whose calls go through the client of their principal. Its name is in the options, the last argument. */
  #callersOwn<Name extends keyof ClientServices>(name: Name): ClientServices[Name] {
    const call = (method: PropertyKey, ...given: readonly unknown[]): unknown => {
      const options = given.at(-1) as CallOptions | undefined
      const service: object = this.#clientOf(options?.principal).services()[name]
      return (service as Record<PropertyKey, (...given: unknown[]) => unknown>)[method]?.(...given)
    }
    return new Proxy({} as ClientServices[Name], { get: (_, method) => call.bind(undefined, method) })
  }

  #clientOf(principal: Principal | undefined): NetworkClient {
    if (principal === undefined || principal.kind === 'anonymous' || principal.kind === 'node')
      return this.#own
    const client = this.#of.get(principal)
    if (client === undefined)
      throw new DebrosError('AUTH_INVALID', 'the gateway does not know this credential')
    return client
  }

  #clientFor(credential: ClientCredential): NetworkClient {
    const id = hash('sha256', JSON.stringify(credential))
    const { apiKey: _apiKey, credentials: _credentials, namespace, ...config } = this.#config
    // Tokens and most keys contain their namespace.
    const isFor = credential.accessToken !== undefined || credential.apiKey?.includes(':') === true
    const where = namespace === undefined || isFor ? {} : { namespace }
    const client = this.#clients.get(id) ?? newClient({ ...config, ...where, ...credential })
    this.#clients.delete(id)
    this.#clients.set(id, client)
    if (this.#clients.size > CLIENTS_MAX) this.#endIdle()
    return client
  }

  #endIdle(): void {
    for (const [id, client] of this.#clients) {
      if (client.isFollowing) continue
      this.#clients.delete(id)
      void client.disconnect()
      return
    }
  }

  readonly identity: GatewayServices['identity'] = {
    authenticate: async (credential, address) => {
      if (credential.kind === 'none') {
        if (isLoopback(address)) return ANONYMOUS
        throw new DebrosError('AUTH_REQUIRED', 'callers on other machines need an API key')
      }
      const client = this.#clientFor(presentedBy(credential))
      const known = this.#known.get(client)
      if (known !== undefined && performance.now() - known.atMs < KNOWN_MS) return known.principal
      const principal = principalOf(await client.keys().whoAmI())
      this.#known.set(client, { principal, atMs: performance.now() })
      this.#of.set(principal, client)
      return principal
    },
    // The node that receives the call decides.
    decide: () => ({ allowed: true }),
    watch: (principal, ended) => {
      if (principal.kind === 'anonymous') return () => {}
      return this.#watch.add(this.#clientOf(principal), ended)
    },
    register: (key, init, options) => this.#own.keys().register(key, init, options),
  }
}

function presentedBy(credential: Exclude<Credential, { kind: 'none' }>): ClientCredential {
  if (credential.kind === 'key') return { apiKey: credential.text }
  return credential.kind === 'token' ? { accessToken: credential.text } : { credentials: credential }
}

function principalOf(identity: NetworkIdentity): Principal {
  const { kind, name, rights, patterns, expiresMs, credentialNamespace } = identity
  const namespace = credentialNamespace ?? identity.namespace
  if (kind === 'key') return { kind, id: name, namespace, rights, patterns, expiresMs }
  if (kind === 'wallet') return { kind, wallet: name, namespace, keyNumber: undefined, expiresMs }
  // The gateway itself does not use what the login says of them.
  if (kind === 'person') return { kind, name, namespace, claims: {}, expiresMs: expiresMs ?? 0 }
  if (kind === 'anonymous') return ANONYMOUS
  return { kind: 'user', username: name, salt: '', digest: new Uint8Array() }
}

const WATCH_MS = 1_000

type Ended = (reason: Error) => void

/** Notices that a credential was revoked or has expired, even if its socket only listens. */
class CredentialWatch {
  readonly #watched = new Map<NetworkClient, Set<Ended>>()
  #isRunning = false

  /** Calls `ended` once, when nodes no longer accept the credential. Returns a function that stops watching. */
  add(client: NetworkClient, ended: Ended): () => void {
    const callbacks = this.#watched.get(client) ?? new Set()
    this.#watched.set(client, callbacks.add(ended))
    void this.#run()
    return () => {
      callbacks.delete(ended)
      if (callbacks.size === 0 && this.#watched.get(client) === callbacks) this.#watched.delete(client)
    }
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    while (this.#watched.size > 0) {
      await new Promise((resolve) => setTimeout(resolve, WATCH_MS).unref())
      await Promise.all([...this.#watched].map(([client, callbacks]) => this.#ask(client, callbacks)))
    }
    this.#isRunning = false
  }

  async #ask(client: NetworkClient, callbacks: Set<Ended>): Promise<void> {
    try {
      await client.keys().whoAmI()
    } catch (error) {
      // If no node responds, the credential may still be valid.
      if (!hasErrorCode(error, 'AUTH_INVALID')) return
      this.#watched.delete(client)
      for (const ended of callbacks) ended(error as Error)
    }
  }
}
