/** Runs one node with its HTTP API until it receives a stop signal or fails. */
import type { DebrosNode } from '../../api/index.ts'
import { Counters, type Logger, toError } from '../../base/index.ts'
import { planMemory } from '../../base/system/index.ts'
import type { LoggingSettings, NodeConfig } from '../../node/config/index.ts'
import type { CreateServer, NodeInit } from '../../node/index.ts'
import { type ConsoleInit, createConsole } from '../../server/console/index.ts'
import { createNodeGateway, type GatewayInit, type ServeAppSocket } from '../../server/gateway/index.ts'
import { createHttpServer, type HttpApplication, type HttpServer } from '../../server/http/index.ts'
import { createMetricsServer, createRqliteServer, type RqliteServerInit } from '../../server/rqlite/index.ts'
import { openIoWorkers } from '../../server/spawn-worker.ts'
import { httpWorkers } from '../../server/workers/index.ts'
import { EXIT_FAILURE, EXIT_OK } from '../exit-codes.ts'
import type { Logging } from '../logging.ts'
import { untilAborted, watchStopSignals, watchUncaught } from '../stop-signals.ts'
import {
  growHeapBeforeCollecting,
  limitYoungGenerations,
  optimizeSqliteLater,
  releaseStartupMemory,
  returnFreePages,
} from '../v8-tuning.ts'

export interface ServeNodeComponents {
  readonly createNode: (init: NodeInit, options: { signal: AbortSignal }) => Promise<DebrosNode>
  readonly logger: Logger
  /** Aborted to stop the node. */
  readonly signal: AbortSignal
}

export interface ServeNodeInit {
  readonly node: Omit<NodeInit, 'servers' | 'logger'>
  /** Options of the HTTP API. Without an authorizer here, the node's authorizer checks HTTP callers. */
  readonly http: RqliteServerInit
  /** The listener for `/metrics` alone. @default none */
  readonly metrics?: NodeConfig['metrics']
  /** @default none */
  readonly gateway?: GatewayInit | undefined
  /** The application that serves plain HTTP on port 80. @default none */
  readonly plainHttp?: HttpApplication | undefined
  /** Called once the node is a member. */
  readonly started?: (node: DebrosNode) => Promise<void>
  /** Called before the node closes its HTTP API, and also before it closes the local gateway of its apps. */
  readonly closing?: () => Promise<void>
}

/**
 * Runs the node. Its HTTP API responds from the start, even while the node is replaying its log or joining.
 * Returns the exit code. Rejects if the node could not be started.
 */
export async function serveNode(components: ServeNodeComponents, init: ServeNodeInit): Promise<number> {
  const logger = components.logger.child({ component: 'NODE' })
  const { authorizer, counters = new Counters() } = init.node
  const httpLogger = components.logger.child({ component: 'HTTP' })
  const http = { authorizer, ...init.http }
  const { gateway, plainHttp, metrics } = init
  const build = http.build ?? { version: '', commit: '' }
  const { threads } = http
  const ioWorkers = openIoWorkers()
  const workers = httpWorkers(ioWorkers)
  const consoleOf = (
    node: Parameters<CreateServer>[0],
    own: Pick<ConsoleInit, 'isGateway' | 'requireAuth' | 'apiKeys' | 'remoteUsers'> = {},
  ): ReturnType<typeof createConsole> =>
    createConsole(
      { node, logger: httpLogger },
      { ...http, version: http.build?.version ?? '', appOf: init.node.hosting?.monitorOf, ...own },
    )
  const { hosting } = init.node
  const hosted = hosting?.forGateway
  let apiServer: HttpServer
  const serveApi: CreateServer = (node) => {
    apiServer = createRqliteServer(
      { node, logger: httpLogger, counters, workers, appTraffic: hosted?.traffic },
      { ...http, console: consoleOf(node) },
    )
    return apiServer
  }
  // Servers are created in order, so the API exists by then.
  const scrapes: CreateServer | undefined =
    metrics &&
    ((node) =>
      createMetricsServer(
        {
          node,
          logger: components.logger.child({ component: 'METRICS' }),
          counters,
          metrics: apiServer.metrics,
        },
        { ...metrics, build, ...(http.tls && { tls: http.tls }) },
      ))
  const api = beforeStop(serveApi, init.closing)
  const apps: CreateServer | undefined =
    gateway &&
    ((node) => {
      const logger = components.logger.child({ component: 'GATEWAY' })
      const { requireAuth, apiKeys } = gateway
      const console = consoleOf(node, {
        isGateway: true,
        requireAuth,
        apiKeys,
        remoteUsers: undefined,
      })
      return createNodeGateway(node, { logger, counters, workers, hosted }, { threads, ...gateway, console })
    })
  const redirects: CreateServer | undefined =
    plainHttp &&
    (() =>
      createHttpServer(
        { logger: httpLogger, counters, createApplication: () => plainHttp },
        { host: '', port: 80, build },
      ))
  const servers = {
    ioWorkers: { open: ioWorkers, threads },
    servers: [api, scrapes, redirects].filter((one) => one !== undefined),
    gateway: apps,
    localGateway:
      hosting &&
      beforeStop(localGateway({ logger: components.logger, counters }, hosting, gateway), init.closing),
    gatewayNamespace: gateway?.namespace,
  }
  // Pass the root logger, because each subsystem adds its own `component` field.
  const node = await startNode({ ...init.node, ...servers, counters, logger: components.logger }, components)
  if (node === undefined) {
    logger.info({}, 'stopped during startup')
    return EXIT_OK
  }
  await using running = node
  await init.started?.(running)
  logger.info({ api: running.apiUrl }, 'node is running')

  const failure = await Promise.race([untilAborted(components.signal), failureOf(running.stopped)])
  if (failure !== undefined) logger.error({ error: failure }, 'the node shut down after a fatal error')
  else logger.info({}, 'stopping')
  await running.stop()
  logger.info({}, 'stopped')
  return failure === undefined ? EXIT_OK : EXIT_FAILURE
}

/** Server code reaches the database here, so that it depends neither on DNS nor on another machine. */
function localGateway(
  { logger, counters }: { readonly logger: Logger; readonly counters: Counters },
  hosting: NonNullable<NodeInit['hosting']>,
  { namespace, build }: Partial<GatewayInit> = {},
): CreateServer {
  const components = {
    logger: logger.child({ component: 'APP-GATEWAY' }),
    counters,
    hosted: hosting.forLocalGateway,
    onAppSockets: (serve: ServeAppSocket) => hosting.serveAppSocketsWith(serve),
  }
  const init = { host: '127.0.0.1', port: 0, requireAuth: true, allowedOrigins: [], namespace, build }
  return (node) => createNodeGateway(node, components, init)
}

function beforeStop(create: CreateServer, hook: (() => Promise<void>) | undefined): CreateServer {
  return (node) => {
    const server = create(node)
    return {
      start: () => server.start(),
      get url() {
        return server.url
      },
      async stop() {
        try {
          await hook?.()
        } finally {
          await server.stop()
        }
      },
    }
  }
}

/** Starts the node. Returns undefined if it was stopped during startup. */
async function startNode(
  init: NodeInit,
  { createNode, signal }: ServeNodeComponents,
): Promise<DebrosNode | undefined> {
  // This signal aborts only the startup. Once the node is running, it is stopped gracefully instead.
  const starting = new AbortController()
  const abort = () => starting.abort(signal.reason)
  if (signal.aborted) abort()
  else signal.addEventListener('abort', abort, { once: true })
  try {
    return await createNode(init, { signal: starting.signal })
  } catch (error) {
    if (signal.aborted) return undefined
    throw error
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

/**
 * Waits for the node to stop unexpectedly, and returns the reason. Even a clean stop yields an Error, because nobody
 * requested it.
 */
async function failureOf(stopped: Promise<void>): Promise<Error> {
  try {
    await stopped
    return new Error('no reason given')
  } catch (error) {
    return toError(error)
  }
}

/**
 * Calls `run` in a process set up for a node, and returns its result. Tunes V8, aborts the signal when the process is
 * told to stop, and closes the log at the end.
 */
export async function withNodeProcess<T>(
  logging: Logging,
  { file }: Pick<LoggingSettings, 'file'>,
  run: (components: ServeNodeComponents) => Promise<T>,
  ignoredSignals: readonly string[] = [],
): Promise<T> {
  const { logger } = logging
  using stop = watchStopSignals(process, () => {}, [...ignoredSignals, ...logging.signals])
  using _uncaught = watchUncaught(process, async (error) => {
    logger.error({ error }, 'uncaught error; the node is exiting')
    await logging.close()
  })
  try {
    // Imported lazily, so that usage errors do not wait for libp2p and the engine to load.
    const { createNode } = await import('../../node/index.ts')
    releaseStartupMemory()
    const { heapGrowthBytes, semiSpaceMb, returnsPages } = planMemory()
    growHeapBeforeCollecting(heapGrowthBytes)
    limitYoungGenerations(semiSpaceMb)
    if (returnsPages) returnFreePages()
    optimizeSqliteLater()
    return await run({ createNode, logger, signal: stop.signal })
  } catch (error) {
    // The caller prints the error on the terminal, so it only needs logging if the log goes to a file.
    if (file !== undefined) logger.error({ error }, 'the node failed to start')
    throw error
  } finally {
    await logging.close()
  }
}
