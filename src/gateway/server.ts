import { checkNamespace, DEFAULT_NAMESPACE } from '../base/index.ts'
import { createHttpServer, type HttpServer } from '../http/index.ts'
import { planRelayingFronts } from '../threads/index.ts'
import { GatewayApplication } from './application.ts'
import { createAuthentication } from './authentication.ts'
import { ClientAddresses } from './client-address.ts'
import { ConfiguredKeys } from './configured-keys.ts'
import { errorBody } from './errors.ts'
import { GATEWAY_CONNECTIONS } from './limits.ts'
import { Origins } from './origins.ts'
import { resolveName } from './proxy/index.ts'
import { RequestLog } from './request-log.ts'
import type { GatewayBuild, GatewayComponents, GatewayInit } from './types.ts'

const UNKNOWN_BUILD: GatewayBuild = { version: 'dev', commit: '', buildTime: '' }

/** The network's HTTP and WebSocket API. Does no I/O until `start`. */
export function createGatewayServer(components: GatewayComponents, init: GatewayInit): HttpServer {
  const { services, logger, counters, fronts } = components
  const plan = planRelayingFronts(init.threads)
  const { requireAuth, build = UNKNOWN_BUILD, requestLog, wsFormat = 'raw' } = init
  const namespace = checkNamespace(init.namespace ?? DEFAULT_NAMESPACE)
  const origins = new Origins(init.allowedOrigins ?? ['*'])
  const configuredKeys = new ConfiguredKeys(init.apiKeys ?? [], logger)
  const authentication = createAuthentication({ namespace, requireAuth, configuredKeys })
  const parts = {
    origins,
    configuredKeys,
    addresses: new ClientAddresses(init.trustedProxies ?? []),
    console: init.console,
    requestLog: requestLog === undefined ? undefined : new RequestLog(requestLog, logger),
  }
  return createHttpServer(
    {
      logger,
      counters,
      createApplication: (host) =>
        new GatewayApplication(
          {
            host,
            logger,
            counters,
            build,
            namespace,
            authentication,
            origins,
            services,
            startedAt: new Date(),
            requireAuth: requireAuth === true,
            wsFormat,
            socksProxy: init.socksProxy,
            resolveName: init.resolveName ?? resolveName,
          },
          parts,
        ),
    },
    {
      ...init,
      build,
      refusalHeaders: origins.headers,
      errorBody,
      threads: fronts && plan && { ...plan, open: fronts, part: 'gateway' },
      limits: { connectionsMax: GATEWAY_CONNECTIONS, ...init.limits },
    },
  )
}
