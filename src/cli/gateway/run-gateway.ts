/** Runs a gateway without a node until it receives a signal to stop. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Counters, errorMessage, hasErrorCode, type Logger, TIMER_MS_MAX } from '../../base/index.ts'
import { defaultBootstrapPeers } from '../../client/index.ts'
import type { GatewaySection } from '../../node/config/index.ts'
import { createRelay } from '../../server/client-protocol/index.ts'
import { createSignpost } from '../../server/console/index.ts'
import { createGatewayServer } from '../../server/gateway/index.ts'
import type { BuildInfo } from '../build-info.ts'
import { EXIT_OK } from '../exit-codes.ts'
import { toGatewayInit } from '../node/node-init.ts'
import { untilAborted } from '../stop-signals.ts'
import { CallerServices } from './gateway-services.ts'

/** How long a caller's request waits if the gateway cannot reach any node. */
const NODES_TIMEOUT_MS = 10_000

interface RunGatewayComponents {
  readonly logger: Logger
  readonly build: BuildInfo
  /** Aborted to stop the gateway. */
  readonly signal: AbortSignal
  /** The API key for the gateway's own requests, and for callers that present no key. */
  readonly apiKey: string | undefined
}

/** Returns the exit code. Rejects with `HTTP_ADDRESS_IN_USE` or `HTTP_LISTEN_FAILED`. */
export async function runGateway(
  settings: GatewaySection,
  { logger: all, build, signal, apiKey }: RunGatewayComponents,
): Promise<number> {
  const logger = all.child({ component: 'GATEWAY' })
  const { bootstrapPeers: given } = settings
  const { namespace, requireAuth } = settings.options
  const bootstrapPeers = given.length > 0 ? given : defaultBootstrapPeers()
  const services = new CallerServices({
    appName: 'gateway',
    namespace,
    bootstrapPeers,
    timeoutMs: NODES_TIMEOUT_MS,
    ...(apiKey !== undefined && { apiKey }),
  })
  const relay = await createRelay(bootstrapPeers, logger)
  // A local caller may be a proxy, and strangers must not learn the nodes' addresses.
  const signpost = createSignpost(async () => (requireAuth === true ? [] : await services.nodes()))
  const server = createGatewayServer(
    { services: () => services, openTunnel: relay.open, logger, counters: new Counters() },
    { ...toGatewayInit(settings, build), console: signpost },
  )
  try {
    await server.start()
    logger.info({ peers: bootstrapPeers.join(', ') }, 'the gateway forwards requests to these nodes')
    void watchNodes((limit) => services.network.getStatus({ signal: limit }), { logger, signal })
    void reserveNamespace(services, logger, signal)
    await untilAborted(signal)
    logger.info({}, 'stopping')
  } finally {
    await server.stop()
    await relay.stop()
    await services.close()
  }
  return EXIT_OK
}

/** The first request does this too, but a stranger could be quicker. */
async function reserveNamespace(
  { login }: CallerServices,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  try {
    await login.reserve({ signal, timeoutMs: TIMER_MS_MAX }) // the nodes may start much later
  } catch (error) {
    if (hasErrorCode(error, 'NAMESPACE_CLAIMED')) logger.error({}, errorMessage(error))
  }
}

/**
 * Polls the nodes, and logs when and why they become unavailable, since the gateway's callers only see failures. `ask`
 * must reject if no node is usable. Resolves when the signal is aborted.
 */
export async function watchNodes(
  ask: (signal: AbortSignal) => Promise<unknown>,
  { logger, signal, pauseMs = 10_000 }: { logger: Logger; signal: AbortSignal; pauseMs?: number },
): Promise<void> {
  let isServed = true
  while (!signal.aborted) {
    const failure = await ask(signal).then(
      () => undefined,
      // A gateway needs no key of its own to forward its callers' requests.
      (error: unknown) => (hasErrorCode(error, 'AUTH_REQUIRED') ? undefined : errorMessage(error)),
    )
    if (signal.aborted) return
    if (isServed && failure !== undefined)
      logger.warn({ error: failure }, 'no node is available to the gateway; requests fail until one is')
    if (!isServed && failure === undefined) logger.info({}, 'the gateway reconnected to the cluster')
    isServed = failure === undefined
    await sleep(pauseMs, undefined, { signal, ref: false }).catch(() => {}) // aborted
  }
}
