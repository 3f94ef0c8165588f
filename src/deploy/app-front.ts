/** Takes the apps' requests from the gateway's port, and serves port 80. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { SecureContext } from 'node:tls'
import { ClientAddresses } from '../server/gateway/index.ts'
import {
  emptyReply,
  errorReply,
  type HttpFront,
  type HttpReply,
  type HttpRequest,
  hostOf,
  unlessLate,
} from '../server/http/index.ts'
import { respondPlain, serveApp } from './app-requests.ts'
import { AppTraffic } from './app-traffic.ts'
import { serveDeployCall } from './deploy-api.ts'
import { RESERVED_PATH } from './format/index.ts'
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
const CHALLENGE_PATH = /^\/\.well-known\/acme-challenge\/(.*)/

export class AppFront implements HttpFront {
  readonly secureContextOf: HttpFront['secureContextOf']
  readonly traffic: AppTraffic
  readonly #apps: ReadonlyMap<string, HostedApp>
  /** Namespaces by host name. */
  readonly #hosts: ReadonlyMap<string, string>
  readonly #addresses: ClientAddresses
  readonly #opened = Promise.withResolvers<true>()
  #isOpen = false

  constructor(apps: ReadonlyMap<string, HostedApp>, { sites, acmeDirectory, trustedProxies }: HostingInit) {
    this.#apps = apps
    this.#hosts = new Map(sites.map(({ url, namespace }) => [hostOf(new URL(url).host), namespace]))
    this.#addresses = new ClientAddresses(trustedProxies)
    this.traffic = new AppTraffic(sites, apps)
    this.secureContextOf =
      acmeDirectory === undefined ? undefined : (host) => this.#secureContextOf(hostOf(host))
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

  handle(request: IncomingMessage, response: ServerResponse): boolean {
    const readiness = this.#readiness(request.url ?? '')
    if (readiness !== undefined) {
      respondPlain(response.setHeader('cache-control', 'no-store'), readiness.status, readiness.text)
      return true
    }
    const serve = this.#route(request, response)
    if (serve === undefined) return false
    this.#untilTurn(request, response)
      .then(serve)
      .catch(() => respondPlain(response, 503, 'the app is unavailable on this node'))
    return true
  }

  /** Returns the request's handler, or undefined if the request is the gateway's. */
  #route(request: IncomingMessage, response: ServerResponse): (() => Promise<void>) | undefined {
    const { url = '', headers, socket } = request
    const [path = ''] = url.split('?', 1)
    const [, deployed, call = ''] = DEPLOY_PATH.exec(path) ?? []
    if (deployed !== undefined)
      return () => serveDeployCall(this.#apps.get(deployed), call, request, response)

    const namespace = this.#hosts.get(hostOf(headers.host ?? ''))
    // The app's scripts must not share an origin with the console.
    const isHidden = CONSOLE_PATH.test(path) || !path.startsWith('/')
    if (namespace === undefined || (RESERVED_PATH.test(path) && !isHidden)) return undefined
    const { ip } = this.#addresses.find(socket.remoteAddress ?? '', headers)
    const exchange = { request, response, path, ip }
    this.traffic.observe(namespace, exchange)
    return async () => {
      const app = this.#apps.get(namespace)
      if (app === undefined || isHidden) respondPlain(response, 404, 'not found')
      else await serveApp(app, exchange)
    }
  }

  async #untilTurn({ headers }: IncomingMessage, response: ServerResponse): Promise<void> {
    // A pipelined request waits until earlier responses release the socket. If the connection closes first, it is
    // never served.
    if (response.socket === null) await new Promise((resolve) => response.once('socket', resolve))
    await this.#untilOpen()
    if (headers.expect !== undefined) response.writeContinue()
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
    const host = hostOf(headers.host ?? '')
    const app = this.#appAt(host)
    if (app === undefined || !url.startsWith('/')) return errorReply(404, 'not found')
    const [, token] = CHALLENGE_PATH.exec(url) ?? []
    if (token === undefined) return emptyReply(308, { location: `https://${host}${url}` })
    const body = await challengeResponse(app, host, token)
    return body === undefined ? errorReply(404, 'not found') : { status: 200, type: 'text', body }
  }

  async #secureContextOf(host: string): Promise<SecureContext> {
    await this.#untilOpen()
    const app = this.#appAt(host)
    const context = app?.hasSecret ? app.certificates.secureContext(app, host) : undefined
    if (context === undefined) throw new Error(`there is no certificate for ${host}`)
    return context
  }

  /** Finds an app by its own host name or its console's. */
  #appAt(host: string): HostedApp | undefined {
    return this.#apps.get(this.#hosts.get(host) ?? this.#hosts.get(host.replace(/^console\./, '')) ?? '')
  }
}

/** The CA may ask any node, so one that cannot decrypt the response must not fail the others' renewal. */
async function challengeResponse(app: HostedApp, host: string, token: string): Promise<string | undefined> {
  if (app.hasSecret) return app.certificates.challengeResponse(app, host, token)
  return (await callMembers(app, 'challenge', { host, token })).find(({ result }) => result)?.result
}
