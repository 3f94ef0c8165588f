/** Reports each request to an app: to the metrics, the gateway's request log, and the app's health state. */
import { Counter, Histogram, Registry } from 'prom-client'
import { BUCKETS_SECONDS, CALLER_LEFT, type FrontTraffic } from '../server/http/index.ts'
import { type AppExchange, outcomeOf } from './app-requests.ts'
import type { HostedApp } from './hosted-app.ts'
import type { AppSite } from './types.ts'

/** These series start at 0, because Prometheus's `rate` misses whatever a series has counted before its first scrape. */
const DECLARED_STATUSES = [200, 500, 502, 503, 504]

export class AppTraffic implements FrontTraffic {
  log: FrontTraffic['log']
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

  /** Reports the request once it has ended. */
  observe(app: string, { request, response, path, ip }: AppExchange): void {
    const sinceMs = performance.now()
    response.once('close', () => {
      const ms = performance.now() - sinceMs
      const status = outcomeOf(response)
      this.#requests.inc({ app, status })
      this.#duration.observe({ app }, ms / 1_000)
      this.#apps.get(app)?.countResponse(status)
      this.log?.({ method: request.method ?? '', path, status, ip, ms: Math.round(ms), app })
    })
  }

  metrics(): Promise<string> {
    return this.#registry.metrics()
  }
}
