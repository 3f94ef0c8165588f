/** One version of an app with one set of secrets, as it runs on this node. It restarts its process with backoff. */
import { Backoff, errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import { unlessLate } from '../server/http/index.ts'
import type { AppLog } from './app-log.ts'
import type { AppProcess } from './app-process.ts'
import type { Manifest } from './format/index.ts'

const RESTART = { delayMs: 200, delayMaxMs: 10_000 }
/** The uptime after which the restart backoff is reset. */
const STABLE_MS = 30_000
/** How long a replaced process may work after its last response. */
export const BACKGROUND_MS = 30_000
/**
 * How long a replaced version keeps running. It gets `idle` ms after its last response to finish background work, and
 * is stopped after `max` ms even if streams are still open.
 */
const DRAIN_MS = { idle: BACKGROUND_MS, check: 1_000, max: 5 * 60_000 }
const SHUTDOWN_MS = 5_000

interface ReleaseInit {
  readonly manifest: Manifest
  /** Starts the app's process. Undefined if the app has no server code. */
  readonly spawn: ((signal: AbortSignal) => Promise<AppProcess>) | undefined
  /** Starts a process for one tick of a schedule. */
  readonly spawnScheduler?: ReleaseInit['spawn']
  readonly spawnWorker?: ReleaseInit['spawn']
  readonly log: AppLog
}

export class AppRelease {
  readonly manifest: Manifest
  readonly spawn: ReleaseInit['spawn']
  readonly spawnScheduler: ReleaseInit['spawn']
  readonly spawnWorker: ReleaseInit['spawn']
  readonly ended: Promise<void>
  /** The kinds of requests that its processes have sent on their database sockets. */
  readonly socketUses = new Set<string>()
  /** The status with which its health check has passed on this node, if it had one. */
  healthStatus: number | undefined
  readonly #lifetime = new AbortController()
  /** The current process, and any replaced ones that are finishing their work. */
  readonly #started = new Set<AppProcess>()
  #process: Promise<AppProcess> | undefined
  #failedMs = -Infinity
  #respondedMs = -Infinity
  #inFlight = 0
  #finishing: Promise<boolean[]> | undefined

  constructor({ manifest, spawn, spawnScheduler, spawnWorker, log }: ReleaseInit) {
    this.manifest = manifest
    this.spawn = spawn
    this.spawnScheduler = spawnScheduler
    this.spawnWorker = spawnWorker
    this.ended = spawn === undefined ? Promise.resolve() : this.#supervise(spawn, log)
  }

  async #supervise(spawn: NonNullable<ReleaseInit['spawn']>, log: AppLog): Promise<void> {
    const { signal } = this.#lifetime
    const backoff = new Backoff(RESTART)
    for (let delayMs = 0; ; delayMs = backoff.next()) {
      const sinceMs = performance.now()
      this.#process = pause(delayMs, signal).then(() => spawn(signal))
      const why = await this.#process.then((process) => this.#untilUnusable(process), errorMessage)
      if (signal.aborted || this.#finishing) return
      log.add(`debros: the server code failed: ${why}`)
      this.#failedMs = performance.now()
      if (this.#failedMs - sinceMs > STABLE_MS) backoff.reset()
    }
  }

  /** Resolves with the reason once the process needs replacing. */
  async #untilUnusable(process: AppProcess): Promise<string | undefined> {
    this.#started.add(process)
    void process.ended.then(() => this.#started.delete(process))
    // Keep only the first line of the reason: the process's last output is already in the log.
    if (!(await process.watchSocket())) return (await process.ended).split('\n')[0]
    // Open connections still work, so their requests can finish.
    void unlessLate(Promise.allSettled([process.connections.close()]), DRAIN_MS.max)
      .then(() => process.finishWork(BACKGROUND_MS))
      .then(() => process.kill())
    return 'its temporary folder was cleaned'
  }

  /** Whether a request would be served now, without waiting for a process to start. */
  get canServe(): boolean {
    if (this.#lifetime.signal.aborted) return false
    return this.spawn === undefined || [...this.#started].some(({ isRunning }) => isRunning)
  }

  get inFlight(): number {
    return this.#inFlight
  }

  /** Counts a request as in flight. Call the returned function when the request has ended. */
  beginRequest(): () => void {
    this.#inFlight++
    return () => {
      this.#inFlight--
      this.#respondedMs = performance.now()
    }
  }

  get hasFailedRecently(): boolean {
    return performance.now() - this.#failedMs < 2 * STABLE_MS
  }

  /**
   * Returns the app's process, or undefined if the app has no server code. Waits for a start in progress, and rejects
   * if the start fails.
   */
  async process(): Promise<AppProcess | undefined> {
    const known = this.#process
    const process = await known
    if (process?.isRunning !== false) return process
    while (this.#process === known && (await pause(10, this.#lifetime.signal)));
    return await this.#process
  }

  /** Stops once the requests in flight have finished. */
  async drain(): Promise<void> {
    const untilMs = performance.now() + DRAIN_MS.max
    const isBusy = (): boolean => this.#inFlight > 0 || performance.now() < this.#respondedMs + DRAIN_MS.idle
    while (isBusy() && performance.now() < untilMs && (await pause(DRAIN_MS.check, this.#lifetime.signal)));
    await this.finishWork(SHUTDOWN_MS)
    await this.stop()
  }

  /** Rejects if a new deployment does not work: its health path fails, or its scheduler does not load. */
  async check(origin: string): Promise<void> {
    const { health, scheduler } = this.manifest
    if (health !== undefined) this.healthStatus = await (await this.process())?.checkHealth(origin + health)
    if (scheduler !== undefined) await (await this.spawnScheduler?.(this.#lifetime.signal))?.kill()
  }

  /** Lets the server code shut down, before `stop`. Returns false if some of its work did not finish. */
  async finishWork(timeoutMs: number): Promise<boolean> {
    this.#finishing ??= Promise.all([...this.#started].map((process) => process.finishWork(BACKGROUND_MS)))
    return (await unlessLate(this.#finishing, timeoutMs))?.every(Boolean) ?? false
  }

  async stop(): Promise<void> {
    this.#lifetime.abort()
    await Promise.all([this, ...this.#started].map(({ ended }) => ended))
  }
}
