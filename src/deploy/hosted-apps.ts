/** The node's apps, as requests see them on the main thread. */
import { proxiedAddress, rowCallerOf } from '../api/access/index.ts'
import { hasErrorCode } from '../base/index.ts'
import { emptyReply, errorReply, type HttpReply, type HttpRequest, unlessLate } from '../server/http/index.ts'
import { AppHosts } from './app-hosts.ts'
import { READY_URL } from './app-router.ts'
import { AppTraffic } from './app-traffic.ts'
import { serveDeployCall } from './deploy-api.ts'
import { obstacleOf } from './health.ts'
import type { HostedApp } from './hosted-app.ts'
import { callMembers } from './members.ts'
import type { Readiness, ServedApp, ServedApps } from './served-apps.ts'
import { inOtherVersion } from './static-files.ts'
import type { AppSite } from './types.ts'

/**
 * How long requests wait for a starting node. Waiting beats failing, because browsers do not try another node after an
 * error response.
 */
const STARTING_MS = 15_000
const CHALLENGE_PATH = /^\/\.well-known\/acme-challenge\/(.*)/

export class HostedApps implements ServedApps {
  /** By namespace. Empty until the node is open. */
  readonly all = new Map<string, HostedApp>()
  readonly traffic: AppTraffic
  /** Changes with a live release or its running processes, so that I/O workers know when their copy is outdated. */
  readonly revision = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  readonly #served = new Map<string, ServedApp>()
  readonly #hosts: AppHosts
  readonly #opened = Promise.withResolvers<true>()
  isOpen = false

  constructor(sites: readonly AppSite[]) {
    this.#hosts = new AppHosts(sites)
    this.traffic = new AppTraffic(sites, this.all)
  }

  add(app: HostedApp): void {
    this.all.set(app.site.namespace, app)
    this.#served.set(app.site.namespace, servedOf(app))
  }

  /** Call this once the apps are loaded. */
  open(): void {
    this.isOpen = true
    this.#opened.resolve(true)
    this.changed()
  }

  readonly changed = (): void => {
    Atomics.add(this.revision, 0, 1)
    Atomics.notify(this.revision, 0)
  }

  get(namespace: string): ServedApp | undefined {
    return this.#served.get(namespace)
  }

  untilCurrent(): Promise<void> | undefined {
    if (this.isOpen) return undefined
    return unlessLate(this.#opened.promise, STARTING_MS).then((isOpen) => {
      if (!isOpen) throw new Error('the node is starting')
    })
  }

  /** The response is public, so it names only the kind of problem. */
  async readiness(only: string | undefined): Promise<Readiness> {
    if (!this.isOpen) return { status: 503, text: 'not ready: starting' }
    const apps = [...this.all.values()].filter(({ site }) => only === undefined || site.namespace === only)
    if (apps.length === 0) return { status: 404, text: 'not found' }
    const [kind] = apps.flatMap((app) => obstacleOf(app)?.kind ?? [])
    return kind === undefined ? { status: 200, text: 'ready' } : { status: 503, text: `not ready: ${kind}` }
  }

  readonly certificateOf: ServedApps['certificateOf'] = async (name) => {
    await this.untilCurrent()
    const host = this.#hosts.find(name)
    const app = host && this.all.get(host.namespace)
    const issued = host && app?.hasSecret ? app.certificates.served(app, host.name) : undefined
    if (issued === undefined) throw new Error(`there is no certificate for ${name}`)
    return { cert: issued.cert, key: issued.key }
  }

  readonly serveDeployCall: ServedApps['serveDeployCall'] = (...call) => serveDeployCall(this.all, ...call)

  readonly report: ServedApps['report'] = (request) => this.traffic.add(request)

  /** Serves port 80: readiness checks, ACME challenges and redirects to HTTPS. */
  async answerPlain({ url, headers }: HttpRequest): Promise<HttpReply> {
    const [isCheck, only] = READY_URL.exec(url) ?? []
    if (isCheck !== undefined) {
      const { status, text } = await this.readiness(only)
      return { status, type: 'text', body: `${text}\n` }
    }
    await this.untilCurrent()?.catch(() => {}) // if startup failed, the lookup below finds no app
    const host = this.#hosts.find(headers.host)
    const app = host && this.all.get(host.namespace)
    if (host === undefined || app === undefined || !url.startsWith('/')) return errorReply(404, 'not found')
    const [, token] = CHALLENGE_PATH.exec(url) ?? []
    if (token === undefined) return emptyReply(308, { location: (host.redirectTo ?? host.origin) + url })
    const body = await challengeResponse(app, host.name, token)
    return body === undefined ? errorReply(404, 'not found') : { status: 200, type: 'text', body }
  }
}

function servedOf(app: HostedApp): ServedApp {
  return {
    get hasSecret() {
      return app.hasSecret
    },
    get isReady() {
      return app.node.cluster.ready
    },
    get live() {
      return app.live
    },
    contents: app.contents,
    log: app.log,
    callerOf: (token, ip) => callerOf(app, token, ip),
    keptFile: (path) => inOtherVersion(app, path),
  }
}

async function callerOf({ node: { identity }, site: { namespace } }: HostedApp, text: string, ip: string) {
  try {
    const principal = await identity.authenticate({ kind: 'token', text }, proxiedAddress(ip))
    const isEndUser = principal.kind === 'person' || principal.kind === 'wallet'
    const hasAccess = (['rows', 'read'] as const).some(
      (right) => identity.decide(principal, right, { kind: 'database', namespace }).allowed,
    )
    const caller = isEndUser && hasAccess ? rowCallerOf(principal) : undefined
    return caller && Buffer.from(JSON.stringify(caller)).toString('base64')
  } catch (error) {
    if (hasErrorCode(error, 'AUTH_INVALID')) return undefined
    throw error
  }
}

/** The CA may ask any node, so one that cannot decrypt the response must not fail the others' renewal. */
async function challengeResponse(app: HostedApp, host: string, token: string): Promise<string | undefined> {
  if (app.hasSecret) return app.challengeResponse(host, token)
  return (await callMembers(app, 'challenge', { host, token })).find(({ result }) => result)?.result
}
