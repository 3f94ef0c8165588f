/** How a client finds and authenticates to the cluster. */
import { platform } from '#platform'
import { splitWalletKey } from '../api/index.ts'
import { checkNamespace, DebrosError, tcpMultiaddr } from '../base/index.ts'
import { visitedNamespace } from '../sql/portable/index.ts'
import { ClientHello } from '../wire/index.ts'
import type { ClientCredentials } from './http/connection.ts'

export interface ClientConfig {
  /** The application's name, which is also its namespace unless `namespace` is set. */
  readonly appName: string
  /** @default the namespace of the API key or access token, or else `appName` */
  readonly namespace?: string | undefined
  /**
   * The URL of a gateway, such as `https://app.example.org/db`, or several for failover. In browsers, it may be relative
   * to the page. Use either this or `bootstrapPeers`. @default without `bootstrapPeers`, those in DEBROS_URL
   */
  readonly url?: string | URL | readonly (string | URL)[] | undefined
  /**
   * Addresses of nodes, such as `10.0.0.1:4001` or `/ip4/10.0.0.1/tcp/4001`. List several: the client discovers no
   * other nodes, and fails over to the next address. If an address ends with `/p2p/` and a peer id, only that node is
   * accepted there. @default {@link defaultBootstrapPeers}
   */
  readonly bootstrapPeers?: readonly string[] | undefined
  /**
   * An API key. With the special key `anonymous:NAMESPACE`, the client acts as an anonymous visitor while no end user
   * is logged in. @default none
   */
  readonly apiKey?: string | undefined
  /** An access token, instead of an API key. Tokens are short-lived: pass new ones to `renew`. @default none */
  readonly accessToken?: string | undefined
  /**
   * Returns the current access token, for example from a login provider, or nothing if no end user is logged in. Called
   * before the first call and before each token expires. The token does not select the namespace. @default none
   */
  readonly getAccessToken?: (() => string | null | undefined | Promise<string | null | undefined>) | undefined
  /** A user from the node's credentials file, instead of an API key. @default none */
  readonly credentials?: ClientCredentials | undefined
  /** Timeout of a call, including retries on all nodes. @default 30_000 */
  readonly timeoutMs?: number | undefined
  /**
   * Whether calls keep retrying while no reachable node knows a leader, as when a majority is down. If false, calls
   * reject with `RAFT_NO_LEADER` once the nodes have timed out waiting for an election. @default true
   */
  readonly waitsForLeader?: boolean | undefined
  /**
   * Called when subscriptions, feeds and live queries fall behind because of an outage, and again when it is over. They
   * resume by themselves. @default logs a warning for `no-leader`
   */
  readonly onStatus?: ((status: ClientStatus) => void) | undefined
}

/** `no-leader`: none of the reachable nodes has a leader. `unreachable`: no node accepts a connection. */
export type ClientStatus = 'connected' | 'no-leader' | 'unreachable'

export interface ResolvedClientConfig {
  readonly appName: string
  readonly namespace: string
  /** Multiaddrs of nodes, or URLs of gateways. */
  readonly bootstrapPeers: readonly string[]
  readonly timeoutMs: number
  readonly waitsForLeader: boolean
}

const DEFAULT_TIMEOUT_MS = 30_000

/** Returns the default configuration of `newClient`, as a copy that you may modify. */
export function defaultClientConfig(appName: string): {
  -readonly [Key in keyof ClientConfig]: ClientConfig[Key]
} {
  // The URL is left to `newClient`, so that the caller may still set `bootstrapPeers`.
  if (givenUrls()) return { appName, timeoutMs: DEFAULT_TIMEOUT_MS }
  return { appName, bootstrapPeers: defaultBootstrapPeers(), timeoutMs: DEFAULT_TIMEOUT_MS }
}

/** Validates the configuration, and fills in defaults. Throws `CLIENT_CONFIG_INVALID` or `NAMESPACE_INVALID`. */
export function resolveClientConfig(config: ClientConfig): ResolvedClientConfig {
  const { appName, apiKey, accessToken, timeoutMs = DEFAULT_TIMEOUT_MS, waitsForLeader = true } = config
  if (!appName) throw invalid('a client needs an appName')
  if (!(timeoutMs > 0)) throw invalid('the time limit must be more than 0')
  const named = config.url === undefined ? undefined : [config.url].flat().map((url) => checkUrl(url, 'url'))
  const urls = named ?? (config.bootstrapPeers ? undefined : givenUrls())
  if (urls && config.bootstrapPeers) throw invalid('give either url or bootstrapPeers, not both')
  const given = urls ?? config.bootstrapPeers ?? namedPeers() ?? localPeers(config)
  if (!Array.isArray(given)) throw invalid('bootstrapPeers is a list of addresses')
  const bootstrapPeers = urls ?? given.map(checkAddress)
  if (bootstrapPeers.length === 0) throw invalid('a client needs the address of at least one node')
  const claimed = accessToken && jwtClaimsOf(accessToken)?.namespace
  const ofCredential = apiKey?.split(':')[1] ?? (typeof claimed === 'string' ? claimed : undefined)
  const namespace = checkNamespace(config.namespace ?? ofCredential ?? appName)
  return { appName, namespace, bootstrapPeers, timeoutMs, waitsForLeader }
}

/** The unverified claims of a JWT: only the node checks the signature. Undefined for other tokens. */
export function jwtClaimsOf(accessToken: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const payload = accessToken.split('.')[1] ?? ''
    const claims: unknown = JSON.parse(atob(payload.replaceAll('-', '+').replaceAll('_', '/')))
    return typeof claims === 'object' && claims !== null ? { ...claims } : undefined
  } catch {
    return undefined
  }
}

/**
 * A string that identifies whom the credential belongs to: an anonymous visitor, a wallet, or an end user of a login
 * provider. Undefined for other API keys and their tokens, because a rotation replaces those.
 */
export function personOf({ apiKey = '', accessToken = '' }: ClientCredential): string | undefined {
  if (visitedNamespace(apiKey) !== undefined) return apiKey
  const { iss, sub } = jwtClaimsOf(accessToken) ?? {}
  const isOfWallet = iss === 'debros-gateway' && typeof sub === 'string' && !sub.startsWith('ak_')
  const wallet = isOfWallet ? sub : splitWalletKey(apiKey)?.address
  if (wallet !== undefined) return wallet.toLowerCase().replace(/^0x/, '')
  // Strip the scheme, because Google's tokens give the issuer both with and without it.
  return typeof iss === 'string' && iss !== 'debros-gateway'
    ? `${iss.replace('https://', '')} ${sub}`
    : undefined
}

/** The client's credential: at most one of an API key, an access token, or a user name and password. */
export type ClientCredential = Pick<ClientConfig, 'apiKey' | 'accessToken' | 'credentials'>

export function hasCredential({ apiKey, accessToken, credentials }: ClientCredential): boolean {
  return apiKey !== undefined || accessToken !== undefined || credentials !== undefined
}

/** Encodes the handshake message in which the client presents its credential. */
export function greetingOf(
  agent: string,
  { apiKey, accessToken, credentials }: ClientCredential,
): Uint8Array {
  if (apiKey !== undefined) return ClientHello.encode({ agent, apiKey })
  if (accessToken !== undefined) return ClientHello.encode({ agent, accessToken })
  return ClientHello.encode({ agent, ...(credentials !== undefined && { user: { ...credentials } }) })
}

/** Encodes the handshake message of a client that has no credential yet, and is about to log in. */
export function loginGreetingOf(agent: string): Uint8Array {
  return ClientHello.encode({ agent, login: true })
}

/**
 * Converts a node's address to a multiaddr, or throws `CLIENT_CONFIG_INVALID`. Only the prefix is validated here; the
 * rest is checked when the client connects.
 */
export function checkAddress(address: string): string {
  if (typeof address === 'string') {
    const multiaddr = address.startsWith('/') ? address : tcpMultiaddr(address)
    if (multiaddr !== undefined && /^\/\w+\/./.test(multiaddr)) return multiaddr
  }
  throw invalid(
    `${JSON.stringify(address)} is not the address of a node; one is like /ip4/127.0.0.1/tcp/4001. For a gateway, use url`,
  )
}

export function isUrl(address: string): boolean {
  return /^(?:http|ws)s?:\/\//i.test(address)
}

/** Returns the gateway's base URL, with `http` or `https`. Errors do not repeat the URL, which may contain a secret. */
function checkUrl(given: string | URL, name: string): string {
  const page = (globalThis as { readonly location?: { href: string } }).location?.href
  const url = given && URL.canParse(String(given), page) ? new URL(given, page) : undefined
  if (url === undefined || !isUrl(url.href))
    throw invalid(`${name} must be like https://app.example.org/db; only in browsers may it be relative`)
  if (url.username || url.password || url.search)
    throw invalid(`${name} takes no user, password or query; pass the credential as an option`)
  return url.origin.replace(/^ws/, 'http') + url.pathname.replace(/(?:\/v1\/client)?\/*$/, '')
}

/** Throws if one of these options, which have no value, is present. That is usually a variable that is unset. */
export function checkLeftOut(config: object, names: readonly (keyof ClientConfig)[]): void {
  for (const name of names)
    if (name in config) throw invalid(`${name} has no value; give one, or leave it out`)
}

function invalid(message: string): DebrosError {
  return new DebrosError('CLIENT_CONFIG_INVALID', message)
}

/** The configuration that a node puts in the environment of its app's server code. */
export function hostedConfig(): ClientConfig {
  const { DEBROS_APP_NAMESPACE: appName, DEBROS_APP_URL: url, DEBROS_APP_KEY: apiKey } = environment()
  if (appName && url && apiKey) return { appName, url, apiKey }
  throw invalid(
    'newClient() needs a configuration, except in deployed server code or under "debros dev -- COMMAND"',
  )
}

const HTTP_PORT = 5001
const PEER_PORT = 4001
/** The default WebSocket port, which browsers connect to. */
const PAGE_PORT = 4101
/** Matches a multiaddr with a default port for clients, browsers or members. */
const USUAL_PORT = /\/tcp\/(?:4001|4101|7001)(?:\/|$)/

/** Multiaddrs of the nodes that `debros dev` starts on this machine. A single node listens at the first. */
const LOCAL_PEERS: readonly string[] = Object.freeze(
  [PEER_PORT, PEER_PORT + 1, PEER_PORT + 2].map((port) => `/ip4/127.0.0.1/tcp/${port}`),
)

/** The WebSocket multiaddrs of the nodes that `debros dev` starts, for browsers. */
const LOCAL_PAGE_PEERS: readonly string[] = Object.freeze(
  [PAGE_PORT, PAGE_PORT + 1, PAGE_PORT + 2].map((port) => `/ip4/127.0.0.1/tcp/${port}/ws`),
)

/**
 * Multiaddrs of nodes: those in the variable BOOTSTRAP_PEERS, separated by commas; otherwise those that the URLs in
 * RQLITE_NODES lead to; otherwise nodes on this machine. Throws `CLIENT_CONFIG_INVALID` if only DEBROS_URL names a cluster.
 */
export function defaultBootstrapPeers(): readonly string[] {
  const peers = namedPeers()
  if (peers !== undefined || !givenUrls()) return peers ?? localPeers({})
  throw invalid(
    "DEBROS_URL does not tell the addresses of nodes; set BOOTSTRAP_PEERS, or unset it to use this machine's",
  )
}

function namedPeers(): readonly string[] | undefined {
  const peers = givenPeers()
  if (peers.length > 0) return peers
  const derived = namedApis().map(({ address }) => address)
  return derived.length > 0 ? [...new Set(derived)] : undefined
}

function localPeers(config: Partial<ClientConfig>): readonly string[] {
  checkLeftOut(config, ['url', 'bootstrapPeers'])
  return platform.createTcpPeer === undefined ? LOCAL_PAGE_PEERS : LOCAL_PEERS
}

export interface NamedApi {
  readonly given: string
  /**
   * What a client dials. For an API at port 5001, it is `usualPeer`. Any other node is unlikely to listen there, so it is
   * the API itself, such as `/ip4/10.0.0.1/tcp/5002/http`, which is asked for the node's port.
   */
  readonly address: string
  /** The multiaddr of port 4001 on its host. */
  readonly usualPeer: string
}

/** The URLs in RQLITE_NODES. */
export function namedApis(): readonly NamedApi[] {
  return listOf(environment().RQLITE_NODES).map((given) => {
    const [, port = HTTP_PORT] = /:(\d+)(?:[/?][^@]*)?$/.exec(given) ?? []
    const usualPeer = peerOf(given)
    if (usualPeer === undefined) throw invalid('RQLITE_NODES must list URLs such as http://10.0.0.1:5001')
    const api = usualPeer.replace(/\d+$/, `${port}/${given.startsWith('https:') ? 'https' : 'http'}`)
    return { given, address: Number(port) === HTTP_PORT ? usualPeer : api, usualPeer }
  })
}

/**
 * Base URLs of nodes' HTTP APIs, for `createDatabaseClient`: those in the variable RQLITE_NODES, separated by commas;
 * otherwise those of the nodes in BOOTSTRAP_PEERS; otherwise a node on this machine. Throws `CLIENT_CONFIG_INVALID` if no
 * such node has its usual port, because port 5001 of its host may then be another cluster's.
 */
export function defaultDatabaseEndpoints(): readonly string[] {
  const urls = listOf(environment().RQLITE_NODES).map((url) => (url.includes('://') ? url : `http://${url}`))
  if (urls.length > 0) return [...new Set(urls)]
  const peers = givenPeers()
  if (peers.length === 0 && givenUrls())
    throw invalid('DEBROS_URL does not tell the address of the HTTP API; set RQLITE_NODES')
  if (peers.length === 0) return [`http://localhost:${HTTP_PORT}`]
  const derived = mapAddrsToDatabaseEndpoints(
    environment().RQLITE_PORT ? peers : peers.filter((peer) => USUAL_PORT.test(peer)),
  )
  if (derived.length > 0) return derived
  throw invalid('BOOTSTRAP_PEERS does not tell the port of the HTTP API; set RQLITE_NODES or RQLITE_PORT')
}

/**
 * Maps each multiaddr to the HTTP API endpoint on the same host. @default port 5001, or the one in the environment
 * variable RQLITE_PORT
 */
export function mapAddrsToDatabaseEndpoints(
  addresses: readonly string[],
  port = Number(environment().RQLITE_PORT) || HTTP_PORT,
): readonly string[] {
  const endpoints = addresses.flatMap((address) => {
    const [, kind, host] = /^\/(ip4|ip6|dns|dns4|dns6)\/([^/]+)/.exec(address) ?? []
    return host === undefined ? [] : `http://${kind === 'ip6' ? `[${host}]` : host}:${port}`
  })
  return [...new Set(endpoints)]
}

function peerOf(endpoint: string): string | undefined {
  const [, ip6, name] = /^(?:\w+:\/\/)?(?:[^/@]*@)?(?:\[([^\]]+)\]|([^:/?#]+))/.exec(endpoint) ?? []
  if (ip6 !== undefined) return `/ip6/${ip6}/tcp/${PEER_PORT}`
  if (name === undefined) return undefined
  if (name === 'localhost') return LOCAL_PEERS[0]
  return `/${/^[\d.]+$/.test(name) ? 'ip4' : 'dns'}/${name}/tcp/${PEER_PORT}`
}

/** The gateways in DEBROS_URL, which precedes the other variables, as it does for commands. */
function givenUrls(): readonly string[] | undefined {
  const urls = listOf(environment().DEBROS_URL).map((url) => checkUrl(url, 'DEBROS_URL'))
  return urls.length > 0 ? urls : undefined
}

/** The configured nodes as multiaddrs. Invalid addresses stay as they are, so that the error can name them. */
function givenPeers(): readonly string[] {
  return listOf(environment().BOOTSTRAP_PEERS).map((address) => tcpMultiaddr(address) ?? address)
}

function listOf(text = ''): readonly string[] {
  return text.split(',').flatMap((item) => item.trim() || [])
}

/** The environment variables, or an empty object in browsers. */
function environment(): Readonly<Record<string, string | undefined>> {
  return globalThis.process?.env ?? {}
}
