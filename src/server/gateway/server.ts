import type { NetworkView, NodeServices, OpenTunnel } from '../../api/index.ts'
import { checkNamespace, DEFAULT_NAMESPACE } from '../../base/index.ts'
import { createHttpServer, type HttpApplication, type HttpHost, type HttpServer } from '../http/index.ts'
import { RenewableSubscription } from '../renewable-subscription.ts'
import { GatewayApplication, SOCKET_PATHS } from './application.ts'
import { ConfiguredKeys } from './configured-keys.ts'
import { connected, errorBody } from './errors.ts'
import { GATEWAY_CONNECTIONS } from './limits.ts'
import { createNodeWide } from './node-wide.ts'
import { Origins } from './origins.ts'
import { resolveName } from './proxy/routes.ts'
import { checkPublicDir } from './public-files.ts'
import { RequestLog } from './request-log.ts'
import { ROUTES } from './routes.ts'
import type {
  GatewayBuild,
  GatewayComponents,
  GatewayInit,
  GatewayServices,
  GatewaySettings,
} from './types.ts'

const UNKNOWN_BUILD: GatewayBuild = { version: 'dev', commit: '', buildTime: '' }

/** The network's HTTP and WebSocket API. Does no I/O until `start`. */
export function createGatewayServer(components: GatewayComponents, init: GatewayInit): HttpServer {
  const { services, logger, counters, workers } = components
  const { interceptor, traffic, workers: shared } = components.hosted ?? {}
  const openTunnel: OpenTunnel = (caller) => connected(components.openTunnel)(caller)
  const settings = settingsOf(init)
  const configuredKeys = new ConfiguredKeys(settings.apiKeys, logger)
  const requestLog = init.requestLog === undefined ? undefined : new RequestLog(init.requestLog, logger)
  if (traffic && requestLog) traffic.log = (request) => requestLog.add(request)
  const nodeWide = createNodeWide(
    configuredKeys,
    requestLog,
    (principal) => components.services()?.identity.holderOf?.(principal),
    async (caller) => await connected(services()).login.reserve(caller),
    (request) => services()?.inspection?.refused(request),
  )
  const createApplication = (host: HttpHost): HttpApplication => {
    if (init.publicDir !== undefined) checkPublicDir(init.publicDir)
    const application = new GatewayApplication(
      {
        host,
        logger,
        counters,
        services,
        nodeWide,
        routes: ROUTES,
        openTunnel,
        publicDir: init.publicDir,
        console: init.console,
        resolveName: init.resolveName ?? resolveName,
        deciderFor: ({ identity }) => identity,
        subscribe: (topic, options) =>
          RenewableSubscription.open(connected(services()).pubsub, topic, options),
      },
      settings,
    )
    configuredKeys.start(services, application.signal)
    requestLog?.begin()
    components.onAppSockets?.(application.serveAppSocket)
    return application
  }
  const opened = () => connected(services())
  return createHttpServer(
    { logger, counters, createApplication, interceptor, onDrained: () => requestLog?.flush() },
    {
      ...init,
      build: settings.build,
      errorBody,
      refusalHeaders: new Origins(settings.allowedOrigins).headers,
      threads: workers?.(init.threads, opened, {
        part: 'gateway',
        settings,
        intercepted: shared?.settings,
        callable: { ...nodeWide, openTunnel, intercepted: shared?.bridge },
      }),
      limits: { connectionsMax: GATEWAY_CONNECTIONS, ...init.limits },
    },
  )
}

function settingsOf(init: GatewayInit): GatewaySettings {
  // Copy only the known fields, because the caller's `build` object may have others that cannot be cloned to a worker.
  const { version, commit, buildTime } = init.build ?? UNKNOWN_BUILD
  return {
    requireAuth: init.requireAuth ?? true,
    socksProxy: init.socksProxy,
    build: { version, commit, buildTime },
    wsFormat: init.wsFormat ?? 'raw',
    allowedOrigins: init.allowedOrigins ?? ['*'],
    apiKeys: init.apiKeys ?? [],
    trustedProxies: init.trustedProxies ?? [],
    namespace: checkNamespace(init.namespace ?? DEFAULT_NAMESPACE),
    logsRequests: init.requestLog !== undefined,
  }
}

const known = new WeakMap<NodeServices, GatewayServices>()

/** Creates the gateway of a node. `node` returns undefined until the node is open. */
export function createNodeGateway(
  node: () => NodeServices | undefined,
  components: Omit<GatewayComponents, 'services'>,
  init: GatewayInit,
): HttpServer {
  const services = (): GatewayServices | undefined => {
    const opened = node()
    return opened && servicesOfNode(opened)
  }
  const openTunnel: OpenTunnel = (caller) => connected(node()?.openTunnel)(caller)
  return createGatewayServer({ ...components, services, openTunnel }, init)
}

export function servicesOfNode(node: NodeServices): GatewayServices {
  const made = known.get(node)
  if (made !== undefined) return made
  const { database, batches, storage, identity, login, apps, pubsub, peers, lookups } = node
  const data = { database, batches, storage, pubsub, lookups }
  const all = {
    ...data,
    identity,
    login,
    apps,
    peers,
    network: networkOf(node),
    inspection: node.activity.inspection,
  }
  known.set(node, all)
  return all
}

function networkOf({ id, cluster }: NodeServices): NetworkView {
  return {
    async getStatus() {
      const { peerId, sqlite } = await cluster.status()
      const leader = cluster.leader()?.id
      return { peerId, nodeId: id, leader, databaseSize: sqlite.sizeBytes, uptimeMs: performance.now() }
    },
    async getPeers(options) {
      const nodes = await cluster.nodes(options)
      return nodes.map((node) => ({ ...node, addresses: [node.address], connected: node.reachable }))
    },
  }
}

export const GATEWAY_PATHS: readonly string[] = [
  ...new Set([...ROUTES.map(({ path }) => path), ...SOCKET_PATHS]),
]
