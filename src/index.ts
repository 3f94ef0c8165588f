/**
 * The entry point of the library: a node inside your own process. For clusters in tests, see
 * `debros/testing`.
 */

import type * as api from './api/index.ts'
import { checkOptions, type DebrosNode, type Known, known } from './api/index.ts'
import { Counters, silentLogger, type TimingOption } from './base/index.ts'
import { checkSwitchesAndTrust, defaultOptions, type OptionsOf } from './node/config/index.ts'
import {
  type CreateServer,
  createNode as createBareNode,
  DefaultUsers,
  invalidInit,
  type NodeInit,
} from './node/index.ts'
import { createConsole } from './server/console/index.ts'
import { createNodeGateway, type GatewayInit } from './server/gateway/index.ts'
import type { HttpTlsInit } from './server/http/index.ts'
import { createRqliteServer, type RqliteLimits } from './server/rqlite/index.ts'
import { openIoWorkers } from './server/spawn-worker.ts'
import { httpWorkers } from './server/workers/index.ts'

const LOOPBACK = '127.0.0.1'

export interface HttpOptions {
  /** @default '127.0.0.1' */
  readonly host?: string
  /** 0 picks a free port. @default 0 */
  readonly port?: number
  /** `host:port` at which clients reach the API. @default the listen address */
  readonly advertise?: string
  readonly allowOrigin?: string
  /** Serve HTTPS. @default plain HTTP */
  readonly tls?: HttpTlsInit
  readonly limits?: Partial<RqliteLimits>
  /** See `http.threads` in docs/reference/config.md. */
  readonly threads?: number
  readonly build?: { readonly version: string; readonly commit: string; readonly buildTime: string }
}

export interface GatewayOptions extends Omit<GatewayInit, 'host' | 'port'> {
  /** @default '127.0.0.1' */
  readonly host?: string
  /** 0 picks a free port; see the node's `gatewayUrl`. @default 0 */
  readonly port?: number
}

export interface NodeOptions
  extends Omit<
    NodeInit,
    | 'servers'
    | 'gateway'
    | 'gatewayNamespace'
    | 'ioWorkers'
    | 'hosting'
    | 'localGateway'
    | 'rereadClusterSecret'
    | 'onClusterSecret'
  > {
  /**
   * Serve the rqlite-compatible HTTP API. Without an `authorizer`, callers from other machines need the user that the
   * node writes to `operator.user` in `dataDir`. @default off
   */
  readonly http?: HttpOptions
  /** Serve apps over HTTP and WebSockets. @default off */
  readonly gateway?: GatewayOptions
}

/** Besides those that settings fill. */
const NODE_OPTIONS: Known<Exclude<keyof (NodeInit & TimingOption), keyof OptionsOf<'node'>> | 'http'> = known(
  `http gateway gatewayNamespace localGateway servers ioWorkers hosting firstNodeId raftAddress raftAdvertise joinAddresses discoverAddresses socksProxy clusterSecret rereadClusterSecret onClusterSecret keepClusterSecret certificate version autoBackup autoRestore changeCapture authorizer loginProviders joinCredentials maintenance trustsIndexes counters logger linkFilter timing`,
)
const HTTP_OPTIONS: Known<keyof HttpOptions> = known(
  'host port advertise allowOrigin tls limits threads build',
)
const GATEWAY_OPTIONS: Known<keyof GatewayOptions> = known(
  'host port advertise tls limits threads build namespace requireAuth allowedOrigins apiKeys trustedProxies requestLog publicDir wsFormat socksProxy resolveName console',
)

function checkNodeOptions(options: NodeOptions): void {
  const settings = known(Object.keys(defaultOptions('node')).join(' '))
  checkOptions(options, new Map([...settings, ...NODE_OPTIONS]), 'createNode()')
  checkOptions(options.http, HTTP_OPTIONS, "createNode()'s http")
  checkOptions(options.gateway, GATEWAY_OPTIONS, "createNode()'s gateway")
  checkSwitchesAndTrust('node', options)
  checkSwitchesAndTrust('gateway', options.gateway)
  // Anything else, such as a promise, would count as an authorizer that is turned off.
  if (options.authorizer !== undefined && typeof options.authorizer?.enabled !== 'boolean')
    throw invalidInit(
      'the authorizer must be createAuthorizer(…) or (await readCredentialsFile(…)).authorizer',
    )
  const keys = options.gateway?.apiKeys ?? []
  if (!Array.isArray(keys) || !keys.every((key) => typeof key?.text === 'string' && key.text !== ''))
    throw invalidInit("the gateway's apiKeys must be a list of { text, namespace }, and no text may be empty")
}

/** Starts a node. {@link NodeInit} lists its options. */
export async function createNode(
  options: NodeOptions,
  call: { readonly signal?: AbortSignal } = {},
): Promise<DebrosNode> {
  checkNodeOptions(options)
  const { http, gateway, ...init } = options
  const { authorizer, logger = silentLogger, counters = new Counters() } = init
  const ioWorkers = openIoWorkers()
  const workers = httpWorkers(ioWorkers)
  const threads = http?.threads
  const componentsOf = (component: string) => ({ logger: logger.child({ component }), counters })
  const directory = typeof init.dataDir === 'string' ? init.dataDir : undefined
  const remoteUsers = http && !authorizer?.enabled ? new DefaultUsers(directory) : undefined
  const serveApi = ({ host = LOOPBACK, port = 0, ...rest }: HttpOptions): CreateServer => {
    const init = { host, port, remoteUsers, ...(authorizer !== undefined && { authorizer }), ...rest }
    return (node) => {
      const components = { node, ...componentsOf('HTTP') }
      return createRqliteServer(
        { ...components, workers },
        { ...init, console: createConsole(components, init) },
      )
    }
  }
  const serveApps = ({ host = LOOPBACK, port = 0, ...rest }: GatewayOptions): CreateServer => {
    return (node) => {
      const components = componentsOf('GATEWAY')
      const { requireAuth, apiKeys } = rest
      const console = createConsole(
        { node, ...components },
        { authorizer, requireAuth, apiKeys, isGateway: true },
      )
      return createNodeGateway(node, { ...components, workers }, { host, port, console, threads, ...rest })
    }
  }
  return await createBareNode(
    {
      ...init,
      counters,
      ioWorkers: { open: ioWorkers, threads },
      // A public secret must not yield the passwords.
      onClusterSecret: async (secret) =>
        remoteUsers?.use(init.keepClusterSecret === false ? undefined : secret),
      ...(http !== undefined && { servers: [serveApi(http)] }),
      ...(gateway !== undefined && { gateway: serveApps(gateway), gatewayNamespace: gateway.namespace }),
    },
    call,
  )
}

export {
  type Authorizer,
  type Credentials,
  createAuthorizer,
  type Right,
  readCredentialsFile,
} from './api/access/index.ts'
export {
  type App,
  type AppService,
  type Challenge,
  type ClusterService,
  type DatabaseResponse,
  type DatabaseService,
  type DebrosNode,
  type Detached,
  type Feed,
  type FeedEvent,
  type IdentityService,
  type LeaderAddress,
  type LiveChange,
  type Login,
  type LoginService,
  type NodeDatabase,
  type NodeDescription,
  type NodeStatus,
  type QueryResult,
  type ReadLevel,
  type Removed,
  type RowChange,
  type RowFilter,
  type SqlTransaction,
  type StatementInput,
  type StatementParameters,
  StatementsError,
  type StorageService,
  sql,
  type TableRow,
  type TransactionOptions,
  type Transferred,
  type WalletProof,
} from './api/index.ts'
export type { LoginProvider } from './auth/index.ts'
export {
  type AutoBackupConfig,
  type AutoRestoreConfig,
  createAutoBackupConfig,
  createAutoRestoreConfig,
  type GcsConfig,
  type S3Config,
  type StorageConfig,
} from './backup/index.ts'
export {
  DebrosError,
  type Logger,
  type Outcome,
  type SqlCode,
  type SqlErrorDetails,
  type SqlReason,
} from './base/index.ts'
export { MemoryDataDir } from './cluster/index.ts'
export { type ChangeCaptureConfig, type ChangeCaptureTls, createChangeCaptureConfig } from './feeds/index.ts'
export type { KvEntry, KvListOptions, KvPage, KvResult } from './kv/index.ts'
export type { KvExpectation, KvOperation } from './kv/operations/index.ts'
export type { SqlParameter, SqlResult, SqlStatement, SqlValue } from './sql/index.ts'
export type { RowCaller } from './sql/portable/index.ts'

/**
 * The public form of an options type. It omits `principal`, which only servers use: applications identify users by
 * their credentials.
 */
type OfProgram<Options> = Omit<Options, 'principal'>

export type CallOptions = OfProgram<api.CallOptions>
export type ReadOptions = OfProgram<api.ReadOptions>
export type StorageReadOptions = OfProgram<api.StorageReadOptions>
export type TransferOptions = OfProgram<api.TransferOptions>
export type WriteOptions = OfProgram<api.WriteOptions>
