/** Takes the apps' requests from the gateway's port, and serves port 80. */
import type { SecureContext } from 'node:tls'
import { ClientAddresses, GATEWAY_PATHS } from '../server/gateway/index.ts'
import {
  emptyReply,
  errorReply,
  type HttpInterceptor,
  type HttpReply,
  type HttpRequest,
  type IncomingRequest,
  type OutgoingResponse,
  unlessLate,
} from '../server/http/index.ts'
import { AppHosts } from './app-hosts.ts'
import { respondPlain, serveApp } from './app-requests.ts'
import { AppTraffic } from './app-traffic.ts'
import { serveDeployCall } from './deploy-api.ts'
import { isGatewayPath, isReserved, routesOf } from './format/index.ts'
import { obstacleOf } from './health.ts'
import type { HostedApp } from './hosted-app.ts'
import { callMembers } from './members.ts'
import type { HostingInit } from './types.ts'

/**
 * How long requests wait for a starting node. Waiting beats failing, because browsers do not try another node after an
 * error response.
 */
const STARTING_MS = 15_000
const READY_URL = /^\/v1\/ready(?:\/([^/?]+))?\/?(?:\?|$)/
const DEPLOY_PATH = /^\/v1\/deploy\/([^/]+)\/(\w+)$/
const CONSOLE_PATH = /^\/console(?:\/|$)/
const HRANA_PROTOCOL = /(?:^|[ ,])hrana\d/
const CHALLENGE_PATH = /^\/\.well-known\/acme-challenge\/(.*)/

const sectionOf = (path: string): string => path.split('/', 3).join('/')
const GATEWAY_SECTIONS = new Set(GATEWAY_PATHS.map(sectionOf))

type Serve = () => void | Promise<void>

export class AppRouter implements HttpInterceptor {
  readonly secureContextOf: HttpInterceptor['secureContextOf']
  readonly traffic: AppTraffic
  readonly #apps: ReadonlyMap<string, HostedApp>
  readonly #hosts: AppHosts
  readonly #addresses: ClientAddresses
  readonly #opened = Promise.withResolvers<true>()
  #isOpen = false

  constructor(apps: ReadonlyMap<string, HostedApp>, { sites, acmeDirectory, trustedProxies }: HostingInit) {
    this.#apps = apps
    this.#hosts = new AppHosts(sites)
    this.#addresses = new ClientAddresses(trustedProxies)
    this.traffic = new AppTraffic(sites, apps)
    this.secureContextOf = acmeDirectory === undefined ? undefined : (host) => this.#secureContextOf(host)
  }

  /** Call this once the apps are loaded. */
  open(): void {
    this.#isOpen = true
    this.#opened.resolve(true)
  }

  async #untilOpen(): Promise<void> {
    if (!this.#isOpen && !(await unlessLate(this.#opened.promise, STARTING_MS)))
      throw new Error('the node is starting')
  }

  handle(request: IncomingRequest, response: OutgoingResponse, isUpgrade = false): boolean {
    const readiness = this.#readiness(request.url ?? '')
    if (readiness !== undefined) {
      respondPlain(response, readiness.status, readiness.text, { 'cache-control': 'no-store' })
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
      return () => serveDeployCall(this.#apps, { namespace: deployed, name: call }, request, response)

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
    this.traffic.observe(namespace, exchange)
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
    if (!this.#isOpen) return GATEWAY_SECTIONS.has(sectionOf(path)) || isGatewayPath(path, [path])
    return isGatewayPath(path, routesOf(this.#apps.get(namespace)?.live?.manifest))
  }

  async #serveInTurn(response: OutgoingResponse, serve: Serve): Promise<void> {
    try {
      // A pipelined request waits until earlier responses release the socket. If the connection closes first, it is
      // never served.
      if (response.socket === null) await new Promise((resolve) => response.once('socket', resolve))
      if (!this.#isOpen) await this.#untilOpen()
      await serve()
    } catch {
      respondPlain(response, 503, 'the app is unavailable on this node')
    }
  }

  /** The response to a load balancer's check, if the URL is one. It is public, so it names only the kind of problem. */
  #readiness(url: string): { readonly status: number; readonly text: string } | undefined {
    const [isCheck, only] = READY_URL.exec(url) ?? []
    if (isCheck === undefined) return undefined
    if (!this.#isOpen) return { status: 503, text: 'not ready: starting' }
    const apps = [...this.#apps.values()].filter(({ site }) => only === undefined || site.namespace === only)
    if (apps.length === 0) return { status: 404, text: 'not found' }
    const [kind] = apps.flatMap((app) => obstacleOf(app)?.kind ?? [])
    return kind === undefined ? { status: 200, text: 'ready' } : { status: 503, text: `not ready: ${kind}` }
  }

  /** Serves port 80: readiness checks, ACME challenges and redirects to HTTPS. */
  async answerPlain({ url, headers }: HttpRequest): Promise<HttpReply> {
    const readiness = this.#readiness(url)
    if (readiness !== undefined)
      return { status: readiness.status, type: 'text', body: `${readiness.text}\n` }
    await this.#untilOpen().catch(() => {}) // if startup failed, the lookup below finds no app
    const host = this.#hosts.find(headers.host)
    const app = host && this.#apps.get(host.namespace)
    if (host === undefined || app === undefined || !url.startsWith('/')) return errorReply(404, 'not found')
    const [, token] = CHALLENGE_PATH.exec(url) ?? []
    if (token === undefined) return emptyReply(308, { location: (host.redirectTo ?? host.origin) + url })
    const body = await challengeResponse(app, host.name, token)
    return body === undefined ? errorReply(404, 'not found') : { status: 200, type: 'text', body }
  }

  async #secureContextOf(name: string): Promise<SecureContext> {
    await this.#untilOpen()
    const host = this.#hosts.find(name)
    const app = host && this.#apps.get(host.namespace)
    const context = host && app?.hasSecret ? app.certificates.secureContext(app, host.name) : undefined
    if (context === undefined) throw new Error(`there is no certificate for ${name}`)
    return context
  }
}

/** The CA may ask any node, so one that cannot decrypt the response must not fail the others' renewal. */
async function challengeResponse(app: HostedApp, host: string, token: string): Promise<string | undefined> {
  if (app.hasSecret) return app.challengeResponse(host, token)
  return (await callMembers(app, 'challenge', { host, token })).find(({ result }) => result)?.result
}
