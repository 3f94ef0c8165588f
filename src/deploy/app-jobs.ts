/** An app's background work on this node: following the log, running schedules and the worker, and renewing certificates. */

import { errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import { keepRestoredSecrets } from './changes.ts'
import type { HostedApp } from './hosted-app.ts'
import { runSchedule, scheduleName } from './schedules.ts'
import { runWorker } from './worker.ts'

const RETRY_MS = 5_000
const KEY_CHECK_MS = 30_000

export class AppJobs {
  readonly #app: HostedApp
  readonly #signal: AbortSignal
  readonly #running = new Map<string, Promise<unknown>>()
  readonly #loaded = Promise.withResolvers<void>()
  /** Resolves once the app's state has been read. */
  readonly loaded = this.#loaded.promise
  #syncedIndex: number | undefined

  constructor(app: HostedApp, signal: AbortSignal) {
    this.#app = app
    this.#signal = signal
  }

  poll(): void {
    const { cluster, consensus, router } = this.#app.node
    // A starting node catches up first, so that it serves no old version. If it cannot, what it has beats nothing.
    if (cluster.ready || (consensus.resumed && router.hasLostLeader))
      this.#start('sync', () => this.#maintain())
  }

  /** Resolves when the running jobs have ended. A stopping node starts no more. */
  async finish(): Promise<void> {
    await Promise.all(this.#running.values())
  }

  async #maintain(): Promise<void> {
    const app = this.#app
    await this.#sync()
    this.#loaded.resolve()
    app.dropPrepared({ onlyExpired: true })
    if (!app.node.cluster.ready || !app.hasSecret) return
    for (const schedule of app.live?.manifest.schedules ?? [])
      this.#start(scheduleName(schedule), () => runSchedule(app, schedule, this.#signal))
    if (app.live?.manifest.worker) this.#start('worker', () => runWorker(app, this.#signal))
    this.#start('restored secrets', () => keepRestoredSecrets(app))
    this.#start('certificates', () => app.certificates.maintain(app))
    if (app.node.consensus.status.role === 'leader')
      this.#start('API keys', async () => {
        await app.revokeDepartedKeys()
        await pause(KEY_CHECK_MS, app.node.stopping)
      })
  }

  async #sync(): Promise<void> {
    const app = this.#app
    const { applied } = app.node.consensus.status
    // The operator may provide a missing secret at any time, without a log entry.
    const awaitsSecret = !app.hasSecret || app.records.unreadable.length > 0
    if (awaitsSecret || !app.isLoaded) await app.node.secretWatch.check({ rereads: true })
    if (awaitsSecret || this.#syncedIndex !== applied) await app.sync()
    this.#syncedIndex = awaitsSecret ? undefined : applied
  }

  /** Starts the job unless it is already running. */
  #start(name: string, work: () => Promise<void>): void {
    if (this.#running.has(name) || this.#app.node.stopping.aborted) return
    const failed = async (error: unknown): Promise<void> => {
      this.#app.log.add(`debros: "${name}" failed, and will be retried: ${errorMessage(error)}`)
      await pause(RETRY_MS, this.#app.node.stopping)
    }
    const done = work()
      .catch(failed)
      .finally(() => this.#running.delete(name))
    this.#running.set(name, done)
  }
}
