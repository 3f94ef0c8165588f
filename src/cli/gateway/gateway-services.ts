/**
 * The services of a standalone gateway. Each caller gets a separate client with that caller's credentials, so the nodes
 * check access, and the gateway needs no rights of its own.
 */
import { hash } from 'node:crypto'
import { ANONYMOUS, isLoopback, type Principal } from '../../api/access/index.ts'
import { type CallOptions, type Credential, StatementsError } from '../../api/index.ts'
import { DebrosError, errorOfAttempt, HAS_OTHER_OPTIONS, hasErrorCode } from '../../base/index.ts'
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
 * The maximum number of connections for callers with credentials. At the limit, the least recently used connection
 * without subscriptions is evicted.
 */
const CLIENTS_MAX = 60

/** Timeout for fetching the list of nodes for the console's landing page. */
const ADDRESSES_MS = 3_000

/** How long the gateway caches a caller's identity. Nodes still reject a revoked credential immediately. */
const IDENTITY_TTL_MS = 1_000

export class CallerServices implements GatewayServices {
  readonly #config: ClientConfig
  /** The client for the gateway's own requests, and for callers without a credential. */
  readonly #own: NetworkClient
  /** One client per credential, keyed by the credential's digest, least recently used first. */
  readonly #clients = new Map<string, NetworkClient>()
  readonly #clientsByPrincipal = new WeakMap<Principal, NetworkClient>()
  readonly #identities = new WeakMap<
    NetworkClient,
    { readonly principal: Principal; readonly atMs: number }
  >()
  readonly #rights = new WeakMap<Principal, NetworkIdentity['rights']>()
  readonly #watch = new CredentialWatch()

  readonly database = this.#perCaller('database')
  readonly batches = this.#perCaller('batches')
  readonly storage = this.#perCaller('storage')
  readonly pubsub = this.#perCaller('pubsub')
  readonly login = this.#perCaller('login')
  readonly apps = this.#perCaller('apps')
  readonly peers = this.#perCaller('peers')
  readonly network: GatewayServices['network']

  constructor(config: ClientConfig) {
    this.#config = config
    this.#own = newProxyClient(config)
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

  /** Returns a proxy that routes each call through the client of `options.principal` (the last argument). */
  #perCaller<Name extends keyof ClientServices>(name: Name): ClientServices[Name] {
    const call = (method: PropertyKey, ...given: unknown[]): unknown => {
      const options = given.at(-1) as CallOptions | undefined
      // The client has no use for the options of servers, such as `principal`.
      if (options?.constructor === Object) given[given.length - 1] = { ...options, [HAS_OTHER_OPTIONS]: true }
      const service: object = this.#clientOf(options?.principal).services()[name]
      const result = (service as Record<PropertyKey, (...given: unknown[]) => unknown>)[method]?.(...given)
      if (!(result instanceof Promise)) return result
      // Servers expect a failed statement among the results, which such an error has.
      return result.catch((error) =>
        error instanceof StatementsError ? error : Promise.reject(errorOfAttempt(error)),
      )
    }
    return new Proxy({} as ClientServices[Name], { get: (_, method) => call.bind(undefined, method) })
  }

  #clientOf(principal: Principal | undefined): NetworkClient {
    if (principal === undefined || principal.kind === 'anonymous' || principal.kind === 'node')
      return this.#own
    const client = this.#clientsByPrincipal.get(principal)
    if (client === undefined)
      throw new DebrosError('AUTH_INVALID', 'the gateway does not know this credential')
    return client
  }

  #clientFor(credential: ClientCredential): NetworkClient {
    const id = hash('sha256', JSON.stringify(credential))
    const { apiKey: _apiKey, credentials: _credentials, namespace, ...config } = this.#config
    // Access tokens and most API keys already name their namespace.
    const hasNamespace = credential.accessToken !== undefined || credential.apiKey?.includes(':') === true
    const where = namespace === undefined || hasNamespace ? {} : { namespace }
    const client = this.#clients.get(id) ?? newProxyClient({ ...config, ...where, ...credential })
    this.#clients.delete(id)
    this.#clients.set(id, client)
    if (this.#clients.size > CLIENTS_MAX) this.#evictIdle()
    return client
  }

  #evictIdle(): void {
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
      const known = this.#identities.get(client)
      if (known !== undefined && performance.now() - known.atMs < IDENTITY_TTL_MS) return known.principal
      const identity = await client.keys().whoAmI()
      const { credentialNamespace: namespace = identity.namespace } = identity
      const { rights } =
        namespace === identity.namespace ? identity : await client.keys().whoAmI({ namespace })
      const principal = principalOf(identity)
      this.#rights.set(principal, rights)
      this.#identities.set(client, { principal, atMs: performance.now() })
      this.#clientsByPrincipal.set(principal, client)
      return principal
    },
    // Nodes authorize all access to data. Rights on the whole namespace guard what the gateway does by itself, such as
    // proxying.
    decide: (principal, right, { kind }) => {
      const rights = kind === 'namespace' ? this.#rights.get(principal) : undefined
      if (rights === undefined || rights.includes(right) || rights.includes('admin')) return { allowed: true }
      return { allowed: false, reason: `this requires the right "${right}"` }
    },
    watch: (principal, ended) => {
      if (principal.kind === 'anonymous') return () => {}
      return this.#watch.add(this.#clientOf(principal), ended)
    },
    register: (key, init, options) => this.#own.keys().register(key, init, options),
  }
}

/** Long enough for an election, and for the client to notice its end. */
const OUTAGE_MS = 5_000

/** A client whose feeds fail in an outage, as a node's do, so that subscribers can try another gateway. */
function newProxyClient(config: ClientConfig): NetworkClient {
  let timer: NodeJS.Timeout | undefined
  const interrupt = (): void =>
    client.interrupt?.(new DebrosError('RAFT_NO_LEADER', 'leader not found', { retryable: true }))
  const client = newClient({
    ...config,
    onStatus: (status) => {
      clearTimeout(timer)
      if (status !== 'connected') timer = setTimeout(interrupt, OUTAGE_MS).unref()
    },
  })
  return client
}

function presentedBy(credential: Exclude<Credential, { kind: 'none' }>): ClientCredential {
  if (credential.kind === 'key') return { apiKey: credential.text }
  return credential.kind === 'token' ? { accessToken: credential.text } : { credentials: credential }
}

function principalOf(identity: NetworkIdentity): Principal {
  const { kind, name, rights, patterns, expiresMs, credentialNamespace, isConfigured } = identity
  const namespace = credentialNamespace ?? identity.namespace
  if (kind === 'key') return { kind, id: name, namespace, rights, patterns, expiresMs, isConfigured }
  if (kind === 'wallet') return { kind, wallet: name, namespace, keyNumber: undefined, expiresMs }
  // The gateway does not use the end user's claims.
  if (kind === 'person') return { kind, name, namespace, claims: {}, expiresMs: expiresMs ?? 0 }
  if (kind === 'anonymous') return ANONYMOUS
  return { kind: 'user', username: name, salt: '', digest: new Uint8Array() }
}

const WATCH_MS = 1_000

type Ended = (reason: Error) => void

/** Polls for revoked or expired credentials, so that even a socket that sends no requests is closed. */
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
      await Promise.all([...this.#watched].map(([client, callbacks]) => this.#check(client, callbacks)))
    }
    this.#isRunning = false
  }

  async #check(client: NetworkClient, callbacks: Set<Ended>): Promise<void> {
    try {
      await client.keys().whoAmI()
    } catch (error) {
      // Only `AUTH_INVALID` ends the watch. After other errors, such as no node responding, the credential may still be
      // valid.
      if (!hasErrorCode(error, 'AUTH_INVALID')) return
      this.#watched.delete(client)
      for (const ended of callbacks) ended(error as Error)
    }
  }
}
