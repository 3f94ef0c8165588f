/**
 * The gateway in an I/O worker. It runs the same application as the main thread, but serves only the data routes and
 * WebSockets. All other requests are forwarded to the main thread.
 */

import type { MessagePort } from 'node:worker_threads'
import { isLoopback } from '../../api/access/index.ts'
import type { OpenTunnel } from '../../api/index.ts'
import type { Remote } from '../../base/index.ts'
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
  SQL_ROUTES,
  STORAGE_ROUTES,
} from '../gateway/index.ts'
import type { HttpApplication } from '../http/index.ts'
import { BridgedNode, type HasServices, type WorkerServices } from './bridge/index.ts'
import type { HttpWorkerData } from './http/messages.ts'
import { type HttpWorkerContext, serveHttp } from './http/serve.ts'

/** The routes that workers serve. One that needs more than {@link WorkerServices} does not compile. */
const ROUTES = [SQL_ROUTES, HRANA_ROUTES, STORAGE_ROUTES, FEED_ROUTES, LOCK_ROUTES, PUBSUB_ROUTES].flat()

export function serveGateway(port: MessagePort, data: HttpWorkerData): void {
  serveHttp(port, data, createApplication, errorBody)
}

function createApplication(context: HttpWorkerContext, data: HttpWorkerData): HttpApplication {
  const { main, calls, host, logger, counters } = context
  const node = new BridgedNode(calls.root<HasServices>(), counters)
  const application = new GatewayApplication<WorkerServices>(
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
    data.settings as GatewaySettings, // sent by gateway/server.ts
  )
  return {
    headers: application.headers,
    answer: (request) => {
      if (!application.hasRoute(request)) return main.answer(request)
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
