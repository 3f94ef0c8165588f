/** Reports each request to an app: to the metrics, the gateway's request log, and the app's health state. */

import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import { APP_PROBLEM_KINDS, APP_STATES } from '../api/index.ts'
import {
  BUCKETS_SECONDS,
  CALLER_LEFT,
  type InterceptedRequest,
  type InterceptedTraffic,
} from '../server/http/index.ts'
import { awaitsFirstDeployment } from './health.ts'
import type { HostedApp } from './hosted-app.ts'
import type { AppSite } from './types.ts'

/** These series start at 0, because Prometheus's `rate` misses whatever a series has counted before its first scrape. */
const DECLARED_STATUSES = [200, 500, 502, 503, 504]
/** Apps check passwords themselves, as Better Auth does at /api/auth/sign-in/email. */
const SIGN_IN_PATH = /\/(?:sign|log)-?in(?:\/|$)/
const SIGN_IN_REFUSALS = new Set([400, 401, 403, 429])

export class AppTraffic implements InterceptedTraffic {
  log: InterceptedTraffic['log']
  readonly #apps: ReadonlyMap<string, HostedApp>
  readonly #registry = new Registry()
  readonly #requests = new Counter({
    name: 'debros_app_requests_total',
    help: `Requests for an app's files and server code; status ${CALLER_LEFT}: the client left before the response`,
    labelNames: ['app', 'status'],
    registers: [this.#registry],
  })
  readonly #duration = new Histogram({
    name: 'debros_app_request_duration_seconds',
    help: "Time from the request headers to the last byte of an app's response",
    labelNames: ['app'],
    buckets: BUCKETS_SECONDS,
    registers: [this.#registry],
  })

  /** `apps` is empty while the node starts. */
  constructor(sites: readonly AppSite[], apps: ReadonlyMap<string, HostedApp>) {
    this.#apps = apps
    for (const { namespace: app } of sites) {
      for (const status of DECLARED_STATUSES) this.#requests.inc({ app, status }, 0)
      this.#duration.zero({ app })
    }
  }

  /** Takes a request that has ended. */
  add(request: InterceptedRequest): void {
    const { app, method, path, status, ms } = request
    this.#requests.inc({ app, status })
    if (status !== 101) this.#duration.observe({ app }, ms / 1_000)
    this.#apps.get(app)?.countResponse(status)
    if (method === 'POST' && SIGN_IN_REFUSALS.has(status) && SIGN_IN_PATH.test(path)) {
      const message = `the app refused a sign-in with status ${status}`
      const refusal = { operation: 'server code', namespace: app, code: 'AUTH_INVALID', message }
      this.#apps.get(app)?.node.failureLog.addRefusal(refusal)
    }
    this.log?.({ ...request, ms: Math.round(ms) })
  }

  metrics(): Promise<string> {
    return Registry.merge([this.#registry, healthMetrics(this.#apps)]).metrics()
  }
}

function healthMetrics(apps: ReadonlyMap<string, HostedApp>): Registry {
  const registry = new Registry()
  const gauge = (name: string, label: string, help: string): Gauge =>
    new Gauge({ name, help, labelNames: ['app', label], registers: [registry] })
  const states = gauge('debros_app_state', 'state', "1 for the app's state on this node")
  const problems = gauge('debros_app_problems', 'kind', "The app's problems on this node")
  const expiries = gauge(
    'debros_app_host_certificate_expiry_timestamp_seconds',
    'host',
    'When an automatic certificate expires',
  )
  const awaiting = new Gauge({
    name: 'debros_app_awaiting_first_deployment',
    help: '1 until the app is first deployed',
    labelNames: ['app'],
    registers: [registry],
  })
  for (const [app, hosted] of apps) {
    awaiting.set({ app }, Number(awaitsFirstDeployment(hosted)))
    const { health, certificates } = hosted
    for (const state of APP_STATES) states.set({ app, state }, Number(state === health.state))
    for (const kind of APP_PROBLEM_KINDS)
      problems.set({ app, kind }, health.problems.filter((one) => one.kind === kind).length)
    for (const { host, expiresMs } of certificates.expiries(hosted))
      if (expiresMs !== undefined) expiries.set({ app, host }, expiresMs / 1_000)
  }
  return registry
}
