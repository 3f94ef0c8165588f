/** Hosts the apps that the operator has configured on this node: serves their requests, and runs their background jobs. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { SecureContext } from 'node:tls'
import type { AppMonitor } from '../api/index.ts'
import { errorMessage } from '../base/index.ts'
import { BackgroundJob, pause, repeat } from '../base/system/index.ts'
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
import { AppCertificates } from './certificates/certificates.ts'
import { serveDeployCall } from './deploy-api.ts'
import { RESERVED_PATH } from './format/index.ts'
import { HostedApp } from './hosted-app.ts'
import { serveMembers } from './members.ts'
import { monitorOf } from './monitor.ts'
import { runSchedule, scheduleName } from './schedules.ts'
import type { AppSite, HostingNode } from './types.ts'

const POLL_MS = 500
const JOB_RETRY_MS = 5_000
/**
 * How long requests wait for a starting node. Waiting beats failing, because browsers do not try another node after an
 * error response.
 */
const STARTING_MS = 15_000

export interface HostingInit {
  readonly sites: readonly AppSite[]
  /** The ACME directory URL. Undefined if a proxy or the operator's certificate provides TLS. */
  readonly acmeDirectory: string | undefined
  readonly trustedProxies: readonly string[]
}

export class Hosting extends BackgroundJob implements HttpFront {
  readonly #init: HostingInit
  readonly #addresses: ClientAddresses
  /** Namespaces by host name. */
  readonly #hosts: ReadonlyMap<string, string>
  readonly #apps = new Map<string, HostedApp>()
  readonly #jobs = new Set<string>()
  readonly #certificates: AppCertificates
  /** Resolves once the apps have caught up. */
  readonly #started = Promise.withResolvers<true>()
  /** The log index at which each app was last synced. */
  readonly #synced = new Map<HostedApp, number>()
  readonly secureContextOf: HttpFront['secureContextOf']

  constructor(init: HostingInit) {
    super()
    this.#init = init
    this.#certificates = new AppCertificates(init.acmeDirectory, this.signal)
    this.#addresses = new ClientAddresses(init.trustedProxies)
    this.#hosts = new Map(init.sites.map(({ url, namespace }) => [hostOf(new URL(url).host), namespace]))
    this.secureContextOf =
      init.acmeDirectory === undefined ? undefined : (host) => this.#secureContextOf(hostOf(host))
  }

  attach(node: HostingNode): void {
    for (const site of this.#init.sites) this.#apps.set(site.namespace, new HostedApp(node, site))
    serveMembers(node, this.#apps)
    this.start()
  }

  protected async run(): Promise<void> {
    await repeat(POLL_MS, this.signal, async () => {
      for (const app of this.#apps.values())
        if (app.node.cluster.ready) this.#job(app, 'sync', () => this.#maintain(app))
    })
    await Promise.all([...this.#apps.values()].map((app) => app.stop()))
  }

  async #maintain(app: HostedApp): Promise<void> {
    const { signal } = this
    const { applied } = app.node.consensus.status
    if (this.#synced.get(app) !== applied) await app.sync()
    this.#synced.set(app, applied)
    if (this.#hasStarted) this.#started.resolve(true)
    app.dropPrepared({ onlyExpired: true })
    for (const schedule of app.live?.manifest.schedules ?? [])
      this.#job(app, scheduleName(schedule), () => runSchedule(app, schedule, signal))
    this.#job(app, 'certificates', () => this.#certificates.maintain(app))
  }

  /** Starts the job unless it is already running. */
  #job(app: HostedApp, job: string, work: () => Promise<void>): void {
    const name = `${app.site.namespace} ${job}`
    if (this.#jobs.has(name) || this.signal.aborted) return
    this.#jobs.add(name)
    const failed = async (error: unknown): Promise<void> => {
      app.log.add(`debros: "${job}" failed, and will be retried: ${errorMessage(error)}`)
      await pause(JOB_RETRY_MS, this.signal)
    }
    void work()
      .catch(failed)
      .finally(() => this.#jobs.delete(name))
  }

  get #hasStarted(): boolean {
    return this.#synced.size === this.#init.sites.length
  }

  async #untilStarted(): Promise<void> {
    if (!this.#hasStarted && !(await unlessLate(this.#started.promise, STARTING_MS)))
      throw new Error('the node is starting')
  }

  /** Returns the monitor of the namespace's app, or undefined if this node hosts no app for the namespace. */
  readonly monitorOf = (namespace: string): AppMonitor | undefined => {
    const app = this.#apps.get(namespace)
    return app && monitorOf(app, this.#certificates)
  }

  /** Finds an app by its own host name or its console's. */
  #appAt(host: string): HostedApp | undefined {
    return this.#apps.get(this.#hosts.get(host) ?? this.#hosts.get(host.replace(/^console\./, '')) ?? '')
  }

  handle(request: IncomingMessage, response: ServerResponse): boolean {
    const { url = '', headers, socket } = request
    const [path = ''] = url.split('?', 1)
    const [, deployed, call = ''] = /^\/v1\/deploy\/([^/]+)\/(\w+)$/.exec(path) ?? []
    const namespace = deployed ?? this.#hosts.get(hostOf(headers.host ?? ''))
    const isConsole = /^\/console(?:\/|$)/.test(path)
    if (namespace === undefined || (RESERVED_PATH.test(path) && deployed === undefined && !isConsole))
      return false
    const serve = async (): Promise<void> => {
      // A pipelined request waits until earlier responses release the socket. If the connection closes first, it is
      // never served.
      if (response.socket === null) await new Promise((resolve) => response.once('socket', resolve))
      await this.#untilStarted()
      const app = this.#apps.get(namespace)
      if (headers.expect !== undefined) response.writeContinue()
      if (deployed !== undefined)
        return await serveDeployCall(app, this.#certificates, call, request, response)
      // The app's scripts must not share an origin with the console.
      if (app === undefined || isConsole || !path.startsWith('/'))
        return respondPlain(response, 404, 'not found')
      await serveApp(app, {
        request,
        response,
        path,
        ip: this.#addresses.find(socket.remoteAddress ?? '', headers).ip,
      })
    }
    serve().catch(() => respondPlain(response, 503, 'the app is unavailable on this node'))
    return true
  }

  /** Serves port 80: ACME challenges and redirects to HTTPS. */
  async answerPlain({ url, headers }: HttpRequest): Promise<HttpReply> {
    await this.#untilStarted().catch(() => {}) // if startup failed, the lookup below finds no app
    const host = hostOf(headers.host ?? '')
    const app = this.#appAt(host)
    const [, token] = /^\/\.well-known\/acme-challenge\/(.*)/.exec(url) ?? []
    if (app && token === undefined && url.startsWith('/'))
      return emptyReply(308, { location: `https://${host}${url}` })
    const body = app && token && this.#certificates.challengeResponse(app, host, token)
    return body ? { status: 200, type: 'text', body } : errorReply(404, 'not found')
  }

  async #secureContextOf(host: string): Promise<SecureContext> {
    await this.#untilStarted()
    const app = this.#appAt(host)
    const context = app && this.#certificates.secureContext(app, host)
    if (context === undefined) throw new Error(`there is no certificate for ${host}`)
    return context
  }

  /** The earliest expiry time among the apps' automatic certificates; 0 if any app has no certificate yet. */
  get certificateExpiresMs(): number | undefined {
    if (this.#init.acmeDirectory === undefined || !this.#hasStarted) return undefined
    const expiries = [...this.#apps.values()].flatMap((app) => this.#certificates.expiries(app))
    return Math.min(...expiries.map(({ expiresMs = 0 }) => expiresMs))
  }

  /** The apps' problems, for `doctor`. Each message begins with the app's namespace. */
  get problems(): readonly string[] {
    return [...this.#apps].flatMap(([namespace, app]) => {
      const { version, value } = app.records.get('state')
      return [
        ...(this.#synced.has(app) ? this.#certificates.certificateProblems(app) : []),
        app.live?.hasFailedRecently && 'has crashed in the last minute',
        version > 0 && value === undefined && 'was deployed under another cluster secret',
        !app.live &&
          app.records.get('restored').version > 0 &&
          'was restored, and awaits "debros deploy activate"',
      ].flatMap((text) => (text ? `${namespace} ${text}` : []))
    })
  }
}
