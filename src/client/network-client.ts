/** The client library: SQL, keys and values, and the state of the cluster, over one connection to any node. */

import { platform } from '#platform'
import {
  _,
  APP_OPTIONS,
  type AppService,
  BATCH_OPTIONS,
  type BatchService,
  CALL_OPTIONS,
  type ClusterSide,
  checkingOptions,
  checkOptions,
  DATABASE_OPTIONS,
  type DatabaseService,
  type Known,
  known,
  LOGIN_OPTIONS,
  type Login,
  type LoginService,
  NAMESPACE_OPTIONS,
  type NamespaceService,
  type NetworkInfo,
  type NodeServices,
  type OptionsTable,
  type PubSubService,
  rejectingFailures,
  STORAGE_OPTIONS,
  type StorageService,
} from '../api/index.ts'
import {
  countdown,
  DebrosError,
  errorMessage,
  TIMER_MS_MAX,
  type TimingOption,
  waitWithin,
} from '../base/index.ts'
import { visitedNamespace } from '../sql/portable/index.ts'
import {
  type ClientConfig,
  type ClientCredential,
  type ClientStatus,
  checkLeftOut,
  greetingOf,
  hasCredential,
  hostedConfig,
  isUrl,
  loginGreetingOf,
  personOf,
  type ResolvedClientConfig,
  resolveClientConfig,
} from './config.ts'
import {
  CLIENT_DATABASE,
  CLIENT_KEYS,
  CLIENT_LOCKS,
  CLIENT_NETWORK,
  CLIENT_PUBSUB,
  CLIENT_STORAGE,
} from './known-options.ts'
import { ClusterLink } from './link/cluster-link.ts'
import { createDialer } from './link/dialer.ts'
import { TokenSource } from './link/token-source.ts'
import type { KnownCaller } from './replica/bound-cluster.ts'
import type { LocalReplica } from './replica/local-replica.ts'
import type { ReplicaOptions } from './replica/open-replica.ts'
import {
  type ClientWallet,
  type NetworkKeys,
  RemoteApps,
  RemoteKeys,
  RemoteLogin,
} from './services/network-auth.ts'
import { remoteBatches } from './services/network-batches.ts'
import { type NetworkDatabase, RemoteDatabase, StreamDatabase } from './services/network-database.ts'
import { RemoteNetwork } from './services/network-info.ts'
import { type NetworkLocks, releaseAll, StreamLocks, type Ticket } from './services/network-locks.ts'
import { RemoteNamespaces } from './services/network-namespaces.ts'
import { type NetworkPubSub, RemotePubSub } from './services/network-pubsub.ts'
import { type NetworkStorage, RemoteStorage, StreamStorage } from './services/network-storage.ts'
import { RemoteReplicas, replicaError } from './services/remote-sync.ts'
import type { NetworkCallOptions, ServiceContext } from './services/service-call.ts'

export interface HealthStatus {
  /** The overall status. `degraded` means that a node responds, but a check has failed. */
  readonly status: 'healthy' | 'degraded' | 'unhealthy'
  /**
   * The result of each check: `ok`, `not permitted` if the credential does not allow the check, or a description of the
   * problem.
   */
  readonly checks: {
    readonly connection: string
    readonly database: string
    readonly storage: string
  }
  readonly lastUpdated: Date
  readonly responseTimeMs: number
}

/**
 * Connects to one node on the first call. If that node fails, calls fail over to the next of `bootstrapPeers` until
 * they time out. Retried writes are deduplicated, so each write is applied once.
 */
export interface NetworkClient extends AsyncDisposable {
  database(): NetworkDatabase
  storage(): NetworkStorage
  locks(): NetworkLocks
  network(): NetworkInfo
  keys(): NetworkKeys
  pubsub(): NetworkPubSub
  /** Wallet login. Needs no credential. To make this client act as a wallet, call `logIn`. */
  logins(): LoginService
  /** Apps registered in the namespace. */
  apps(): AppService
  /** Usage, limits and deletion of the namespaces that the caller administers. */
  namespaces(): NamespaceService
  /**
   * Logs in with a wallet. From then on, the client acts for the wallet, and other clients can do so with the returned
   * tokens. `timeoutMs` and `signal` cover the whole login. Without `timeoutMs`, the user may take any time to sign.
   * Rejects as `LoginService.verify` does.
   */
  logIn(wallet: ClientWallet, options?: NetworkCallOptions): Promise<Login>
  /**
   * Discards the credential and ends the calls, subscriptions, feeds, locks and local replicas that use it. Local
   * replicas stay on disk. The client remains usable and calls `getAccessToken` again. Works offline; revokes nothing.
   */
  logOut(): Promise<void>
  /** Connects to a node. Rejects if none responds or the credential is invalid. Safe to call again. */
  connect(options?: NetworkCallOptions): Promise<void>
  /**
   * Opens a local replica of tables, for offline reads and writes (docs/offline-sync.md). Resolves when the replica is
   * ready, which is immediate if one is already stored. Close the replica before the client.
   */
  replica(options: ReplicaOptions): Promise<LocalReplica>
  /** Deletes the local replica that `replica` would open, whoever owns it, and its pending writes. Works offline. */
  removeReplica(options: ReplicaOptions): Promise<void>
  /** Aborts calls in progress. Later calls fail with `CLIENT_DISCONNECTED` until `connect` is called. */
  disconnect(): Promise<void>
  /** Runs all health checks. Never rejects. */
  health(options?: NetworkCallOptions): Promise<HealthStatus>
  /**
   * Switches the open connection to a new credential. If that credential is invalid, this rejects and keeps the old
   * one. Running calls, subscriptions, feeds and locks move to the new credential once the old one is no longer valid.
   *
   * The exception is feeds opened by an anonymous visitor, another wallet, or another end user of a login provider.
   * They end immediately with `FEED_CALLER_CHANGED`.
   */
  renew(credential: ClientCredential, options?: NetworkCallOptions): Promise<void>
  /** Whether a subscription or feed is open. */
  readonly isFollowing: boolean
  /** Fails all subscriptions and feeds, for a proxy that passes an outage on to its own clients. See `onStatus`. */
  interrupt?(error: Error): void
  /**
   * The services with an embedded node's interfaces, so that the same code can use a client or a node. KV keys are
   * bytes.
   */
  services(): ClientServices
  config(): ResolvedClientConfig
}

export interface ClientServices extends Pick<NodeServices, 'peers'> {
  readonly apps: AppService
  readonly login: LoginService
  readonly storage: StorageService
  readonly pubsub: PubSubService
  /**
   * The SQL service. The options `ownCounts` and `wholeText` are always on, and the staleness of reads cannot be
   * bounded.
   */
  readonly database: Pick<
    DatabaseService,
    'execute' | 'query' | 'request' | 'changes' | 'live' | 'writeFromDevice'
  > &
    Pick<RemoteDatabase, 'readFile'>
  readonly batches: BatchService
  readonly identity: NetworkKeys
  /** Offline sync. Local replicas reconnect automatically when a node fails. */
  readonly copies: ClusterSide
}

/** In a deployed app's server code, and under `debros dev`, omit `config` to reach the app's own namespace. */
export function newClient(config: ClientConfig = hostedConfig()): NetworkClient {
  const client = checkingOptions(new StreamClient(config), CLIENT_OPTIONS)
  for (const name of ACCESSORS) {
    const service = client[name].bind(client)
    Reflect.set(client, name, (argument?: unknown) => {
      if (argument === undefined) return service()
      const message = `${name}() takes no arguments; give options to each call, or the namespace to newClient()`
      throw new DebrosError('REQUEST_INVALID', message)
    })
  }
  return client
}

const ACCESSORS = [
  'database',
  'storage',
  'locks',
  'network',
  'keys',
  'pubsub',
  'logins',
  'apps',
  'namespaces',
  'services',
] as const

const CONFIG_OPTIONS: Known<keyof (ClientConfig & TimingOption)> = known(
  'appName namespace url bootstrapPeers apiKey accessToken getAccessToken credentials timeoutMs waitsForLeader onStatus timing',
)

const CLIENT_OPTIONS = {
  connect: [CALL_OPTIONS],
  logIn: [_, CALL_OPTIONS],
  renew: [_, CALL_OPTIONS],
} as const satisfies Partial<OptionsTable<NetworkClient>>

const HEALTH_TIMEOUT_MS = 5_000
const NOT_PERMITTED = 'not permitted'

class StreamClient implements NetworkClient {
  readonly #onStatus: ClientConfig['onStatus']
  readonly #config: ResolvedClientConfig
  readonly #connectMsMin: number | undefined
  readonly #context: ServiceContext
  /** Cached so that `database()` always returns the same object: React's hooks resubscribe when its identity changes. */
  #database: NetworkDatabase | undefined
  #storage: NetworkStorage | undefined
  /** The last credential that a node has accepted, or the configured one. */
  #credential: ClientCredential
  /** This client's entries in lock queues, one for each lock that it holds or is waiting for. */
  readonly #tickets = new Set<Ticket>()
  readonly #replicas = new Set<LocalReplica>()
  /** The anonymous greeting (a connection's first request), used until a credential is presented. */
  #anonymous: Uint8Array
  #greeting: Uint8Array
  /** The last accepted handshake payload, restored if presenting a new credential fails. */
  #accepted: Uint8Array
  #link: ClusterLink | undefined
  /** The link used for login calls while the client has no credential. */
  #loginLink: ClusterLink | undefined
  #hasCredential: boolean
  #services: ClientServices | undefined
  /** Fetches and renews access tokens. Undefined if the application renews the credential itself. */
  #tokens: TokenSource | undefined
  readonly #getAccessToken: ClientConfig['getAccessToken']
  /** Number of logouts. Async work compares it before and after waiting, so that it does not continue past a logout. */
  #logouts = 0
  /** Aborted by `logOut` and `disconnect`, to cancel waits that closing the connection would not end. */
  #ending = new AbortController()
  /** The public API key for visitors, if configured. It survives `logOut`. */
  readonly #visitor: ClientCredential | undefined
  #caller: KnownCaller | undefined
  /** The end user of the accepted credential. When the user changes, `#userChanged` aborts to end their feeds. */
  #endUser: string | undefined
  #userChanged = new AbortController()
  #pubsub: RemotePubSub | undefined

  constructor(config: ClientConfig & TimingOption) {
    checkOptions(config, CONFIG_OPTIONS, 'newClient()')
    checkCredential(config)
    this.#onStatus = config.onStatus ?? warnOfNoLeader
    this.#config = resolveClientConfig(config)
    this.#connectMsMin = config.timing?.connectMsMin
    this.#credential = config
    this.#anonymous = greetingOf(config.appName, config)
    this.#greeting = this.#anonymous
    this.#accepted = this.#greeting
    const { apiKey = '' } = config
    this.#visitor = visitedNamespace(apiKey) === undefined ? undefined : { apiKey }
    this.#getAccessToken = config.getAccessToken
    this.#tokens = this.#newTokens()
    this.#hasCredential = hasCredential(config) || this.#tokens !== undefined
    this.#link = this.#newLink(() => this.#greeting)
    this.#endUser = personOf(config)
    const userChanged = (): AbortSignal => this.#userChanged.signal
    this.#context = {
      ...this.#config,
      link: () => this.#connected,
      open: new Set(),
      userChanged,
      isTokenExpired: () => this.#tokens?.isExpired === true,
    }
  }

  #newTokens(): TokenSource | undefined {
    const [get, checkLogin] = [this.#getAccessToken, this.#loginGuard()]
    const present = async (token: string): Promise<void> => {
      checkLogin()
      await this.#present(token)
    }
    const isOptional = (): boolean => this.#visitor !== undefined && this.#greeting === this.#anonymous
    return get && new TokenSource({ get, present, isOptional })
  }

  /** Returns a function that throws once the current user has logged out. */
  #loginGuard(): () => void {
    const logouts = this.#logouts
    return () => {
      if (logouts !== this.#logouts) throw new DebrosError('CLIENT_DISCONNECTED', 'the client has logged out')
    }
  }

  /**
   * Switches to a new access token. If it is the client's first credential, it is just stored, and sent with the first
   * call. Otherwise it is presented to the node immediately.
   */
  async #present(accessToken: string): Promise<void> {
    if (this.#greeting !== this.#anonymous || this.#visitor !== undefined) {
      await this.renew({ accessToken })
      return
    }
    this.#greeting = greetingOf(this.#config.appName, { accessToken })
    this.#accepted = this.#greeting
    this.#actFor({ accessToken })
  }

  /**
   * Records the credential's end user. A feed holds the rows of the user who opened it, so feeds end when the user
   * changes.
   */
  #actFor(credential: ClientCredential): void {
    const before = this.#endUser
    this.#endUser = personOf(credential)
    if (before === undefined || before === this.#endUser) return
    this.#userChanged.abort(new DebrosError('FEED_CALLER_CHANGED', 'the client now acts for somebody else'))
    this.#userChanged = new AbortController()
  }

  get #connected(): ClusterLink {
    if (this.#link === undefined) throw new DebrosError('CLIENT_DISCONNECTED', 'the client is disconnected')
    return this.#link
  }

  #newLink(greeting: () => Uint8Array): ClusterLink {
    const [tokens, logouts] = [this.#tokens, this.#logouts]
    let last = greeting()
    return new ClusterLink({
      addresses: this.#config.bootstrapPeers,
      // After a logout, this link keeps its last credential, so that a retried call is not sent as the next user.
      greeting: () => {
        if (logouts === this.#logouts) last = greeting()
        return last
      },
      connectMsMin: this.#connectMsMin,
      onStatus: this.#onStatus,
      ready: () => tokens?.ready(),
      openDialer: createDialer,
    })
  }

  database(): NetworkDatabase {
    this.#database ??= checkingOptions(new StreamDatabase(this.#context), CLIENT_DATABASE)
    return this.#database
  }

  storage(): NetworkStorage {
    this.#storage ??= checkingOptions(new StreamStorage(this.#context), CLIENT_STORAGE)
    return this.#storage
  }

  services(): ClientServices {
    this.#services ??= {
      database: checkingOptions(rejectingFailures(new RemoteDatabase(this.#context)), DATABASE_OPTIONS),
      batches: checkingOptions(remoteBatches(this.#context), BATCH_OPTIONS),
      storage: checkingOptions(new RemoteStorage(this.#context), STORAGE_OPTIONS),
      login: this.logins(),
      apps: this.apps(),
      pubsub: this.pubsub(),
      identity: this.keys(),
      copies: new RemoteReplicas(this.#context),
      peers: checkingOptions(new RemoteNetwork(this.#context), CLIENT_NETWORK),
    }
    return this.#services
  }

  replica(options: ReplicaOptions): Promise<LocalReplica> {
    return this.#openReplica(options, false)
  }

  async removeReplica(options: ReplicaOptions): Promise<void> {
    await this.#openReplica(options, true)
  }

  async #openReplica(options: ReplicaOptions, isRemoving: boolean): Promise<LocalReplica> {
    const checkLogin = this.#loginGuard()
    // Refetch the token, because the app may be reopening the replica for a different user.
    this.#tokens?.doubt()
    const { appName, namespace, timeoutMs, bootstrapPeers } = this.#config
    const preloaded = bootstrapPeers.every(isUrl) ? undefined : platform.preloadPeer?.()
    const { openReplica, ownerOf } = await import('./replica/open-replica.ts')
    await preloaded
    checkLogin()
    const init = {
      cluster: new RemoteReplicas({ ...this.#context, backsOff: true }),
      files: this.services().database,
      identify: (signal: AbortSignal) => this.#identify(signal),
      isRemoving,
      isOnline: this.#link?.isConnected === true || this.#logouts > 0,
      track: (replica: LocalReplica) => {
        this.#replicas.add(replica)
        return () => {
          this.#replicas.delete(replica)
          this.#tokens?.doubt()
        }
      },
      program: [appName, namespace],
      owner: ownerOf(this.#credential),
      timeoutMs,
      openThread: platform.openReplicaThread,
    }
    return await openReplica(init, options)
  }

  /** Asks the cluster who the caller is. Cached per credential. */
  async #identify(signal: AbortSignal): Promise<KnownCaller> {
    if (this.#caller?.isCurrent() && this.#tokens?.isSettled !== false) return this.#caller
    for (;;) {
      const greeting = this.#greeting
      const caller = await new RemoteKeys({ ...this.#context, backsOff: true })
        .whoAmI({ signal })
        .catch((error: unknown) => Promise.reject(replicaError(error)))
      this.#caller = { ...caller, isCurrent: () => greeting === this.#greeting }
      if (this.#caller.isCurrent()) return this.#caller
    }
  }

  locks(): NetworkLocks {
    return checkingOptions(new StreamLocks(this.#context, this.#tickets), CLIENT_LOCKS)
  }

  network(): NetworkInfo {
    return checkingOptions(new RemoteNetwork(this.#context), CLIENT_NETWORK)
  }

  keys(): NetworkKeys {
    return checkingOptions(new RemoteKeys(this.#context), CLIENT_KEYS)
  }

  pubsub(): NetworkPubSub {
    this.#pubsub ??= checkingOptions(new RemotePubSub(this.#context), CLIENT_PUBSUB)
    return this.#pubsub
  }

  logins(): LoginService {
    const context = { ...this.#context, link: () => this.#linkForLogins }
    return checkingOptions(new RemoteLogin(context), LOGIN_OPTIONS)
  }

  get #linkForLogins(): ClusterLink {
    if (this.#hasCredential) return this.#connected
    if (this.#link === undefined) return this.#connected // throws if there is no link
    const greeting = loginGreetingOf(this.#config.appName)
    this.#loginLink ??= this.#newLink(() => greeting)
    return this.#loginLink
  }

  apps(): AppService {
    return checkingOptions(new RemoteApps(this.#context), APP_OPTIONS)
  }

  namespaces(): NamespaceService {
    return checkingOptions(new RemoteNamespaces(this.#context), NAMESPACE_OPTIONS)
  }

  async logIn({ address, sign }: ClientWallet, options: NetworkCallOptions = {}): Promise<Login> {
    const [logins, checkLogin] = [this.logins(), this.#loginGuard()]
    const { timeoutMs } = options
    const signal = AbortSignal.any([this.#ending.signal, ...(options.signal ? [options.signal] : [])])
    const left = countdown({ timeoutMs: Math.min(timeoutMs ?? Infinity, TIMER_MS_MAX), signal })
    const rest = () => (timeoutMs === undefined ? options : { ...options, timeoutMs: left().timeoutMs })
    const { nonce } = await logins.challenge({ wallet: address }, options)
    const signature = await waitWithin(left(), Promise.resolve(sign(nonce))).catch((error: unknown) => {
      throw signal.aborted ? signal.reason : error // like all client calls, reject with the abort reason
    })
    const login = await logins.verify({ wallet: address, nonce, signature }, rest())
    const { apiKey, accessToken } = login
    checkLogin()
    // Prefer the key, because it does not expire.
    await this.renew(apiKey === undefined ? { accessToken: accessToken.text } : { apiKey }, rest())
    return login
  }

  async logOut(): Promise<void> {
    const replicas = [...this.#replicas].map((replica) => replica.close())
    const isConnected = this.#link !== undefined
    this.#pubsub?.flush()
    if (this.#tickets.size > 0) await releaseAll(this.#tickets)
    const ended = this.#end()
    this.#logouts++
    this.#credential = this.#visitor ?? {}
    this.#endUser = personOf(this.#credential)
    this.#anonymous = greetingOf(this.#config.appName, this.#credential)
    this.#greeting = this.#anonymous
    this.#accepted = this.#anonymous
    this.#tokens = this.#newTokens()
    this.#hasCredential = this.#tokens !== undefined
    if (isConnected) this.#link = this.#newLink(() => this.#greeting)
    await Promise.all([ended, ...replicas])
  }

  async connect({ timeoutMs = this.#config.timeoutMs, signal }: NetworkCallOptions = {}): Promise<void> {
    this.#link ??= this.#newLink(() => this.#greeting)
    await this.#link.greet({ timeoutMs, signal })
  }

  async disconnect(): Promise<void> {
    this.#pubsub?.flush()
    if (this.#tickets.size > 0) await releaseAll(this.#tickets)
    await this.#end()
  }

  /** Closes the connections, and ends everything that is using them. */
  async #end(): Promise<void> {
    const [link, loginLink] = [this.#link, this.#loginLink]
    this.#tokens?.stop()
    this.#ending.abort(new DebrosError('CLIENT_DISCONNECTED', 'the client has logged out or disconnected'))
    this.#ending = new AbortController()
    this.#link = undefined
    this.#loginLink = undefined
    await Promise.all([...this.#context.open].map((one) => one.close()))
    await Promise.all([link?.close(), loginLink?.close()])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.disconnect()
  }

  async health(options: NetworkCallOptions = {}): Promise<HealthStatus> {
    const startMs = performance.now()
    const limits = { timeoutMs: HEALTH_TIMEOUT_MS, ...options }
    const check = async (what: () => Promise<unknown>): Promise<string> => {
      try {
        await what()
        return 'ok'
      } catch (error) {
        if (error instanceof DebrosError && error.code === 'NOT_AUTHORIZED') return NOT_PERMITTED
        return errorMessage(error)
      }
    }
    const [connection, database, storage] = await Promise.all([
      check(() => this.#connected.greet(limits)),
      check(() => this.database().query('SELECT 1', [], limits)),
      check(() => this.storage().exists('health', limits)),
    ])
    const isHealthy = [database, storage].every((result) => result === 'ok' || result === NOT_PERMITTED)
    return {
      status: connection !== 'ok' ? 'unhealthy' : isHealthy ? 'healthy' : 'degraded',
      checks: { connection, database, storage },
      lastUpdated: new Date(),
      responseTimeMs: performance.now() - startMs,
    }
  }

  async renew(
    credential: ClientCredential,
    { timeoutMs = this.#config.timeoutMs, signal }: NetworkCallOptions = {},
  ): Promise<void> {
    checkCredential(credential)
    const [link, checkLogin] = [this.#connected, this.#loginGuard()]
    const greeting = greetingOf(this.#config.appName, credential)
    this.#greeting = greeting
    try {
      await link.present({ timeoutMs, signal })
      checkLogin()
      this.#accepted = greeting
      this.#credential = credential
      this.#actFor(credential)
      link.forgetOthers()
      this.#hasCredential = hasCredential(credential)
    } catch (error) {
      if (this.#greeting !== greeting) throw error // a later call has replaced the credential
      this.#greeting = this.#accepted
      link.present({ timeoutMs }).catch(() => {}) // restores the old credential; later calls report any failure
      throw error
    }
  }

  interrupt(error: Error): void {
    for (const stream of this.#context.open) stream.fail?.(error)
    this.#link?.resetStatus()
  }

  get isFollowing(): boolean {
    return this.#context.open.size > 0
  }

  config(): ResolvedClientConfig {
    return this.#config
  }
}

/** A missing key or token would otherwise give full access, because nodes trust processes on their machine. */
function checkCredential(given: ClientCredential & Pick<ClientConfig, 'getAccessToken'>): void {
  const hasText = typeof given.apiKey === 'string' || typeof given.accessToken === 'string' // the node checks it
  if (hasText || given.getAccessToken || given.credentials) return
  checkLeftOut(given, ['apiKey', 'accessToken', 'getAccessToken', 'credentials'])
}

function warnOfNoLeader(status: ClientStatus): void {
  if (status === 'no-leader')
    console.warn('debros: no reachable node has a leader; subscriptions may be behind')
}
