/**
 * The gateway in an I/O worker. It runs the same application as the main thread, but serves only the data routes and
 * WebSockets. All other requests are forwarded to the main thread.
 */

import type { MessagePort } from 'node:worker_threads'
import { isLoopback } from '../../api/access/index.ts'
import type { OpenTunnel } from '../../api/index.ts'
import type { CallClient, Remote } from '../../base/index.ts'
import {
  connected,
  errorBody,
  FEED_ROUTES,
  GatewayApplication,
  type GatewaySettings,
  HRANA_ROUTES,
  LOCK_ROUTES,
  type NodeWide,
  PUBSUB_ROUTES,
  type ServeAppSocket,
  SQL_ROUTES,
  STORAGE_ROUTES,
} from '../gateway/index.ts'
import type { HttpApplication } from '../http/index.ts'
import { BridgedNode, type HasServices, type WorkerServices } from './bridge/index.ts'
import type { HttpWorkerData } from './http/messages.ts'
import { type HttpWorkerContext, serveHttp, type WorkerInterceptor } from './http/serve.ts'

/** The routes that workers serve. One that needs more than {@link WorkerServices} does not compile. */
const ROUTES = [SQL_ROUTES, HRANA_ROUTES, STORAGE_ROUTES, FEED_ROUTES, LOCK_ROUTES, PUBSUB_ROUTES].flat()

export interface InterceptorContext {
  readonly calls: CallClient
  readonly thread: number
  /** See `SharedInterceptor.workers`. */
  readonly settings: unknown
  /** Rejects while the node is not open. */
  readonly appSocketServer: () => Promise<ServeAppSocket>
}

export type CreateInterceptor = (context: InterceptorContext) => WorkerInterceptor

export function serveGateway(port: MessagePort, data: HttpWorkerData, intercept?: CreateInterceptor): void {
  const settings = data.settings as GatewaySettings // sent by gateway/server.ts
  const started = Promise.withResolvers<{ context: HttpWorkerContext; node: BridgedNode }>()
  const create = (context: HttpWorkerContext): HttpApplication => {
    const node = new BridgedNode(context.calls.root<HasServices>(), context.counters)
    started.resolve({ context, node })
    return createApplication(context, node, settings)
  }
  const appSocketServer = async (): Promise<ServeAppSocket> => {
    const { context, node } = await started.promise
    connected(await node.open())
    // As the gateway on loopback, whatever the public one allows.
    return gatewayOf(context, node, { ...settings, requireAuth: true, apiKeys: [] }).serveAppSocket
  }
  const own = { thread: data.thread, settings: data.intercepted, appSocketServer }
  serveHttp(port, data, create, errorBody, intercept && ((calls) => intercept({ ...own, calls })))
}

function gatewayOf(
  { calls, host, logger, counters }: HttpWorkerContext,
  node: BridgedNode,
  settings: GatewaySettings,
): GatewayApplication<WorkerServices> {
  return new GatewayApplication<WorkerServices>(
    {
      host,
      logger,
      counters,
      routes: ROUTES,
      nodeWide: nodeWideAt(calls.root<NodeWide>()),
      openTunnel: async (caller) => {
        const { call, close } = await calls.root<{ openTunnel: OpenTunnel }>().open('openTunnel', caller)
        return { write: (bytes) => call('write', bytes), read: () => call('read', undefined), close }
      },
      services: () => node.services,
      resolveName: async () => [], // unused: the proxy route runs on the main thread
      subscribe: (topic, options) => connected(node.services).subscribe(topic, options),
      deciderFor: ({ identity }, principal, namespace) =>
        identity.cachedDecider(principal, namespace) ?? identity.deciderFor(principal, namespace),
    },
    settings,
  )
}

function createApplication(
  context: HttpWorkerContext,
  node: BridgedNode,
  settings: GatewaySettings,
): HttpApplication {
  const application = gatewayOf(context, node, settings)
  return {
    headers: application.headers,
    answer: (request) => {
      if (!application.hasRoute(request)) return context.main.answer(request)
      return node.services ? application.answer(request) : node.open().then(() => application.answer(request))
    },
    upgrade: async (upgrade) => {
      await node.open()
      return await application.upgrade(upgrade)
    },
    stop: () => {
      application.stop()
      node.close()
    },
  }
}

function nodeWideAt(root: Remote<NodeWide>): NodeWide {
  return {
    // Loopback is not rate-limited, so skip the round trip to the main thread.
    admit: (address) => (isLoopback(address) ? undefined : root.call('admit', address)),
    addSocket: (address) => root.open('addSocket', address),
    addCallerSocket: (principal) => root.open('addCallerSocket', principal),
    reserve: (caller) => root.call('reserve', caller),
    log: (request) => root.tell('log', request),
    refused: (request) => root.tell('refused', request),
    untilKeys: () => root.call('untilKeys', undefined),
  }
}
