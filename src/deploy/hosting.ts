/** Hosts the apps that the operator has configured on this node, and reports on them. */

import type { AppMonitor } from '../api/index.ts'
import { BackgroundJob, repeat } from '../base/system/index.ts'
import type { ServeAppSocket } from '../server/gateway/index.ts'
import { type SharedInterceptor, unlessLate } from '../server/http/index.ts'
import { bridgeTo } from './app-bridge.ts'
import { AppJobs } from './app-jobs.ts'
import { AppRouter } from './app-router.ts'
import { AppCertificates } from './certificates/certificates.ts'
import { findingsOf } from './health.ts'
import { HostedApp, STOPPING_MS } from './hosted-app.ts'
import { HostedApps } from './hosted-apps.ts'
import { serveMembers } from './members.ts'
import { monitorOf } from './monitor.ts'
import type { HostingInit, HostingNode, WorkerSettings } from './types.ts'

const POLL_MS = 500

export class Hosting extends BackgroundJob {
  readonly apps: HostedApps
  readonly forGateway: SharedInterceptor
  readonly forLocalGateway: SharedInterceptor
  /** The URL of the gateway on loopback, once the node is open. */
  localUrl: string | undefined
  readonly #init: HostingInit
  #serveAppSocket: ServeAppSocket | undefined
  #jobs: readonly AppJobs[] = []

  constructor(init: HostingInit) {
    super()
    this.#init = init
    const apps = new HostedApps(init.sites)
    const router = new AppRouter(apps, init)
    const settings: WorkerSettings = { ...init, revision: apps.revision }
    const workers = { settings, bridge: (thread: number) => bridgeTo(apps, thread, init.ioWorkers) }
    this.apps = apps
    this.forGateway = { interceptor: router, traffic: apps.traffic, workers }
    this.forLocalGateway = { interceptor: router.local }
  }

  /** Call this before `attach`. */
  serveAppSocketsWith(serve: ServeAppSocket): void {
    this.#serveAppSocket = serve
  }

  attach(parts: HostingNode): void {
    const node = { ...parts, serveAppSocket: this.#serveAppSocket }
    this.localUrl = node.localGatewayUrl
    const certificates = new AppCertificates(
      this.#init.acmeDirectory,
      this.signal,
      this.#init.certificateFile,
    )
    const { sites, ioWorkers } = this.#init
    const host = { certificates, ioWorkers, apps: sites.length, onChange: this.apps.changed }
    for (const site of sites) this.apps.add(new HostedApp(node, site, host))
    serveMembers(node, this.apps.all)
    this.start()
  }

  protected async run(): Promise<void> {
    const apps = [...this.apps.all.values()]
    this.#jobs = apps.map((app) => new AppJobs(app, this.signal))
    void Promise.all(this.#jobs.map(({ loaded }) => loaded)).then(() => this.apps.open())
    await repeat(POLL_MS, this.signal, async () => {
      for (const one of this.#jobs) one.poll()
    })
    await Promise.all(apps.map((app) => app.stop()))
  }

  /**
   * Gives background work and running ticks time to finish, and then stops the apps. Call it while the node still serves
   * them: a tick that lost its database would count as failed, instead of running again elsewhere.
   */
  async finishWork(): Promise<void> {
    const jobs = unlessLate(Promise.all(this.#jobs.map((one) => one.finish())), STOPPING_MS)
    await Promise.all([jobs, ...[...this.apps.all.values()].map((app) => app.finishWork())])
    await this.stop()
  }

  /** Returns the monitor of the namespace's app, or undefined if this node hosts no app for the namespace. */
  readonly monitorOf = (namespace: string): AppMonitor | undefined => {
    const app = this.apps.all.get(namespace)
    return app && monitorOf(app)
  }

  /** The earliest expiry time among the apps' automatic certificates; 0 if any app has no certificate yet. */
  get certificateExpiresMs(): number | undefined {
    const loaded = [...this.apps.all.values()].filter((app) => app.isLoaded)
    const expiries = loaded.flatMap((app) => app.certificates.expiries(app))
    return expiries.length === 0 ? undefined : Math.min(...expiries.map(({ expiresMs = 0 }) => expiresMs))
  }

  /** The apps' problems, for `doctor`. Each message begins with the app's namespace. */
  get problems(): readonly string[] {
    return [...this.apps.all.values()].flatMap(findingsOf)
  }
}
