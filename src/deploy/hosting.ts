/** Hosts the apps that the operator has configured on this node, and reports on them. */

import type { AppMonitor } from '../api/index.ts'
import { BackgroundJob, repeat } from '../base/system/index.ts'
import type { ServeAppSocket } from '../server/gateway/index.ts'
import { unlessLate } from '../server/http/index.ts'
import { AppJobs } from './app-jobs.ts'
import { AppRouter } from './app-router.ts'
import { AppCertificates } from './certificates/certificates.ts'
import { findingsOf } from './health.ts'
import { HostedApp, STOPPING_MS } from './hosted-app.ts'
import { serveMembers } from './members.ts'
import { monitorOf } from './monitor.ts'
import type { HostingInit, HostingNode } from './types.ts'

const POLL_MS = 500

export class Hosting extends BackgroundJob {
  readonly router: AppRouter
  /** The URL of the gateway on loopback, once the node is open. */
  localUrl: string | undefined
  readonly #init: HostingInit
  /** By namespace. Empty until the node is open. */
  readonly #apps = new Map<string, HostedApp>()
  #serveAppSocket: ServeAppSocket | undefined
  #jobs: readonly AppJobs[] = []

  constructor(init: HostingInit) {
    super()
    this.#init = init
    this.router = new AppRouter(this.#apps, init)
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
    for (const site of this.#init.sites)
      this.#apps.set(site.namespace, new HostedApp(node, site, certificates))
    serveMembers(node, this.#apps)
    this.start()
  }

  protected async run(): Promise<void> {
    const apps = [...this.#apps.values()]
    this.#jobs = apps.map((app) => new AppJobs(app, this.signal))
    void Promise.all(this.#jobs.map(({ loaded }) => loaded)).then(() => this.router.open())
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
    await Promise.all([jobs, ...[...this.#apps.values()].map((app) => app.finishWork())])
    await this.stop()
  }

  /** Returns the monitor of the namespace's app, or undefined if this node hosts no app for the namespace. */
  readonly monitorOf = (namespace: string): AppMonitor | undefined => {
    const app = this.#apps.get(namespace)
    return app && monitorOf(app)
  }

  /** The earliest expiry time among the apps' automatic certificates; 0 if any app has no certificate yet. */
  get certificateExpiresMs(): number | undefined {
    const loaded = [...this.#apps.values()].filter((app) => app.isLoaded)
    const expiries = loaded.flatMap((app) => app.certificates.expiries(app))
    return expiries.length === 0 ? undefined : Math.min(...expiries.map(({ expiresMs = 0 }) => expiresMs))
  }

  /** The apps' problems, for `doctor`. Each message begins with the app's namespace. */
  get problems(): readonly string[] {
    return [...this.#apps.values()].flatMap(findingsOf)
  }
}
