/** Takes the apps' requests from the gateway's port, on the main thread or in an I/O worker. */
import { createSecureContext, type SecureContext } from 'node:tls'
import { ClientAddresses, GATEWAY_PATHS } from '../server/gateway/index.ts'
import type { HttpInterceptor, IncomingRequest, OutgoingResponse } from '../server/http/index.ts'
import { AppHosts } from './app-hosts.ts'
import { type AppExchange, outcomeOf, respondPlain, serveApp } from './app-requests.ts'
import { isGatewayPath, isReserved, routesOf } from './format/index.ts'
import type { ServedApps } from './served-apps.ts'
import type { HostingInit } from './types.ts'

export const READY_URL = /^\/v1\/ready(?:\/([^/?]+))?\/?(?:\?|$)/
const DEPLOY_PATH = /^\/v1\/deploy\/([^/]+)\/(\w+)$/
const CONSOLE_PATH = /^\/console(?:\/|$)/
const HRANA_PROTOCOL = /(?:^|[ ,])hrana\d/

const sectionOf = (path: string): string => path.split('/', 3).join('/')
const GATEWAY_SECTIONS = new Set(GATEWAY_PATHS.map(sectionOf))

type Serve = () => void | Promise<void>

export class AppRouter implements HttpInterceptor {
  readonly secureContextOf: HttpInterceptor['secureContextOf']
  readonly #apps: ServedApps
  readonly #hosts: AppHosts
  readonly #addresses: ClientAddresses
  /** By configured host name. */
  readonly #contexts = new Map<string, { readonly cert: string; readonly context: SecureContext }>()

  constructor(apps: ServedApps, { sites, acmeDirectory, trustedProxies }: HostingInit) {
    this.#apps = apps
    this.#hosts = new AppHosts(sites)
    this.#addresses = new ClientAddresses(trustedProxies)
    this.secureContextOf = acmeDirectory === undefined ? undefined : (host) => this.#secureContextOf(host)
  }

  handle(request: IncomingRequest, response: OutgoingResponse, isUpgrade = false): boolean {
    const [isCheck, only] = READY_URL.exec(request.url ?? '') ?? []
    if (isCheck !== undefined) {
      this.#apps
        .readiness(only)
        .then(({ status, text }) => respondPlain(response, status, text, { 'cache-control': 'no-store' }))
        .catch(() => response.destroy())
      return true
    }
    const serve = this.#route(request, response, isUpgrade)
    if (serve !== undefined) void this.#serveInTurn(response, serve)
    return serve !== undefined
  }

  /** The interceptor of the gateway on loopback: deploy calls and readiness without DNS or a certificate, but no app. */
  readonly local: HttpInterceptor = {
    secureContextOf: undefined,
    handle: (request, response) => {
      const { url = '' } = request
      return (DEPLOY_PATH.test(url) || READY_URL.test(url)) && this.handle(request, response)
    },
  }

  /** Returns the request's handler, or undefined if the request is the gateway's. */
  #route(request: IncomingRequest, response: OutgoingResponse, isUpgrade: boolean): Serve | undefined {
    const { url = '', headers, socket } = request
    const [path = ''] = url.split('?', 1)
    const [, deployed, call = ''] = DEPLOY_PATH.exec(path) ?? []
    if (deployed !== undefined)
      return () => this.#apps.serveDeployCall({ namespace: deployed, name: call }, request, response)

    const host = this.#hosts.find(headers.host)
    // The app's scripts must not share an origin with the console.
    const isHidden = CONSOLE_PATH.test(path) || !path.startsWith('/')
    if (host === undefined || host.isConsole) return undefined
    if (!isHidden && this.#goesToGateway(host.namespace, path)) return undefined
    if (isUpgrade && path === '/' && HRANA_PROTOCOL.test(headers['sec-websocket-protocol'] ?? ''))
      return undefined
    const { namespace, origin, redirectTo } = host
    const { ip } = this.#addresses.find(socket.remoteAddress ?? '', headers)
    const exchange = { request, response, path, ip, origin, isUpgrade }
    this.#observe(namespace, exchange)
    return () => {
      const app = this.#apps.get(namespace)
      if (app === undefined || isHidden || this.#goesToGateway(namespace, path))
        return respondPlain(response, 404, 'not found')
      if (redirectTo === undefined) return serveApp(app, exchange)
      return respondPlain(response, 308, 'moved', {
        location: redirectTo + url,
        'cache-control': 'max-age=3600',
      })
    }
  }

  #goesToGateway(namespace: string, path: string): boolean {
    if (!isReserved(path)) return false
    // A starting node does not know the app's routes yet. What the gateway has no use for can wait until it does.
    if (!this.#apps.isOpen) return GATEWAY_SECTIONS.has(sectionOf(path)) || isGatewayPath(path, [path])
    return isGatewayPath(path, routesOf(this.#apps.get(namespace)?.live?.manifest))
  }

  async #serveInTurn(response: OutgoingResponse, serve: Serve): Promise<void> {
    try {
      // A pipelined request waits until earlier responses release the socket. If the connection closes first, it is
      // never served.
      if (response.socket === null) await new Promise((resolve) => response.once('socket', resolve))
      const updating = this.#apps.untilCurrent()
      if (updating) await updating
      await serve()
    } catch {
      respondPlain(response, 503, 'the app is unavailable on this node')
    }
  }

  #observe(app: string, { request: { method = '' }, response, path, ip }: AppExchange): void {
    const sinceMs = performance.now()
    response.on('close', () =>
      this.#apps.report({
        method,
        path,
        status: outcomeOf(response),
        ip,
        ms: performance.now() - sinceMs,
        app,
      }),
    )
  }

  async #secureContextOf(given: string): Promise<SecureContext> {
    const { cert, key } = await this.#apps.certificateOf(given)
    const name = this.#hosts.find(given)?.name ?? ''
    const known = this.#contexts.get(name)
    const context = known?.cert === cert ? known.context : createSecureContext({ cert, key })
    this.#contexts.set(name, { cert, context })
    return context
  }
}
