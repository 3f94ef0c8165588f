/** The interface of the gateway: the services it needs, and its settings. */

import type { Socket } from 'node:net'
import type {
  AppService,
  GuardedBatches,
  GuardedDatabase,
  GuardedPubSub,
  GuardedStorage,
  IdentityService,
  InspectionService,
  LoginService,
  LookupService,
  NetworkView,
  OpenTunnel,
  PeerService,
} from '../../api/index.ts'
import type { Counters, Logger } from '../../base/index.ts'
import type { HttpPart, HttpServerInit, PlanWorkers, SharedInterceptor } from '../http/index.ts'

/** The services that I/O workers have, too. Routes and sockets get only these, unless they ask for more. */
export interface DataServices {
  readonly database: Pick<GuardedDatabase, 'execute' | 'request' | 'query' | 'changes' | 'live'>
  readonly batches: GuardedBatches
  readonly storage: Pick<
    GuardedStorage,
    'get' | 'exists' | 'list' | 'put' | 'delete' | 'batch' | 'changed' | 'watch'
  >
  readonly pubsub: Omit<GuardedPubSub, 'subscribe'>
  readonly identity: Pick<IdentityService, 'authenticate' | 'watch'> &
    Partial<Pick<IdentityService, 'revision' | 'holderOf'>>
}

/**
 * The services behind the gateway. A node provides them (`servicesOfNode`), and so does the client library. Each call
 * carries the caller's principal, which the services authorize.
 */
export interface GatewayServices extends DataServices {
  readonly database: DataServices['database'] & Pick<GuardedDatabase, 'readFile'>
  readonly pubsub: GuardedPubSub
  readonly identity: Pick<IdentityService, 'authenticate' | 'decide' | 'watch' | 'register'> &
    Partial<Pick<IdentityService, 'revision' | 'holderOf'>>
  readonly login: LoginService
  readonly apps: AppService
  readonly peers: PeerService
  readonly network: NetworkView
  /** Lets I/O workers run reads. */
  readonly lookups?: LookupService
  /** Lists the gateway's own denials in the console. A standalone gateway has no such log. */
  readonly inspection?: Pick<InspectionService, 'refused'>
}

/** Serves a connection of an app's process. `onUse` gets the kind of each request, or of a tunnel. */
export type ServeAppSocket = (socket: Socket, onUse: (kind: string) => void) => void

export interface GatewayComponents {
  /** Returns the services, or undefined until the node is open. Until then, requests that need the node get a 503. */
  readonly services: () => GatewayServices | undefined
  readonly logger: Logger
  readonly counters: Counters
  /** Connects a client of `/v1/client` to a node. @default such clients get a 503 */
  readonly openTunnel?: OpenTunnel
  /** Intercepts requests for deployed apps. @default none */
  readonly hosted?: SharedInterceptor | undefined
  /** Gets the function that serves apps' processes, when the gateway starts. */
  readonly onAppSockets?: (serve: ServeAppSocket) => void
  /** I/O workers that can serve the port, too. @default the main thread does everything */
  readonly workers?: PlanWorkers<GatewayServices>
}

export interface GatewayBuild {
  readonly version: string
  readonly commit: string
  readonly buildTime: string
}

export interface ConfiguredKey {
  readonly text: string
  readonly namespace: string
}

export interface GatewayInit
  extends Omit<HttpServerInit, 'build' | 'refusalHeaders' | 'errorBody' | 'threads'> {
  /** The namespace for callers whose credential has no namespace. @default 'default' */
  readonly namespace?: string
  /**
   * Whether callers need a credential. `'local'` exempts callers and web pages on this machine, which includes a proxy
   * that is not in `trustedProxies` and adds no forwarding header. @default true
   */
  readonly requireAuth?: boolean | 'local'
  readonly build?: GatewayBuild
  /** Origins of web pages that may call, or `*` for all. @default ['*'] */
  readonly allowedOrigins?: readonly string[]
  /** API keys chosen by the operator. They work only through gateways that list them. */
  readonly apiKeys?: readonly ConfiguredKey[]
  /** IP addresses and networks of proxies whose `X-Forwarded-For` is trusted. @default none */
  readonly trustedProxies?: readonly string[]
  /** File that receives a line of JSON for every request. @default no log */
  readonly requestLog?: string
  /** Directory of static files, served to everybody wherever the API has no route. @default none */
  readonly publicDir?: string
  /** The message format for WebSockets that do not request one. @default 'raw' */
  readonly wsFormat?: 'raw' | 'envelope'
  /** `host:port` of the SOCKS5 proxy for `/v1/proxy/anon`. @default such requests are rejected */
  readonly socksProxy?: string
  /** Resolves host names for proxied requests. @default this machine's resolver */
  readonly resolveName?: ResolveName
  /** @internal The node's own console, served next to the gateway's API. @default none */
  readonly console?: HttpPart
  /** The number of I/O workers. @default the same as for the HTTP API */
  readonly threads?: number | undefined
}

/** The gateway's options with defaults applied, as plain data that can be cloned to I/O workers. */
export interface GatewaySettings
  extends Required<
    Pick<GatewayInit, 'namespace' | 'build' | 'allowedOrigins' | 'apiKeys' | 'trustedProxies' | 'wsFormat'>
  > {
  readonly requireAuth: boolean | 'local'
  readonly socksProxy: string | undefined
  readonly logsRequests: boolean
}

export type ResolveName = (name: string) => Promise<readonly string[]>
