/** One version of an app with one set of secrets, as it runs on this node. */
import { pause } from '../base/system/index.ts'
import { unlessLate } from '../server/http/index.ts'
import type { AppLog } from './app-log.ts'
import type { AppProcess } from './app-process.ts'
import type { Manifest } from './format/index.ts'
import { Load, leastBusy } from './load.ts'
import { BACKGROUND_MS, DRAIN_MS, type Spawn, Supervisor } from './supervisor.ts'

const SHUTDOWN_MS = 5_000

interface ReleaseInit {
  readonly manifest: Manifest
  /** Starts one of the app's processes. Undefined if the app has no server code. */
  readonly spawn: Spawn | undefined
  /** Starts a process for one tick of a schedule. */
  readonly spawnScheduler?: Spawn | undefined
  readonly spawnWorker?: Spawn | undefined
  readonly log: AppLog
  /** @default 1 */
  readonly processes?: number
  /** @default 0 */
  readonly ioWorkers?: number
  /** Called when `running` has changed. */
  readonly onChange?: () => void
}

let lastId = 0

export class AppRelease {
  readonly id = ++lastId
  readonly manifest: Manifest
  readonly spawn: ReleaseInit['spawn']
  readonly spawnScheduler: ReleaseInit['spawn']
  readonly spawnWorker: ReleaseInit['spawn']
  readonly load: Load
  readonly ended: Promise<void>
  /** The kinds of requests that its processes have sent on their database sockets. */
  readonly socketUses = new Set<string>()
  /** The status with which its health check has passed on this node, if it had one. */
  healthStatus: number | undefined
  readonly #lifetime = new AbortController()
  readonly #supervisors: Supervisor[] = []
  #finishing: Promise<boolean[]> | undefined

  constructor(init: ReleaseInit) {
    this.manifest = init.manifest
    this.spawn = init.spawn
    this.spawnScheduler = init.spawnScheduler
    this.spawnWorker = init.spawnWorker
    this.load = Load.create(init.ioWorkers ?? 0)
    this.ended = init.spawn === undefined ? Promise.resolve() : this.#supervise(init.spawn, init)
  }

  async #supervise(spawn: Spawn, { log, processes = 1, onChange }: ReleaseInit): Promise<void> {
    const all = this.#supervisors
    const isFinishing = (): boolean => this.#finishing !== undefined
    const add = (): Supervisor => {
      const one = new Supervisor({
        spawn,
        log,
        signal: this.#lifetime.signal,
        isFinishing,
        onChange: changed,
      })
      all.push(one)
      return one
    }
    const changed = (): void => {
      // Only now, because an app's startup may create tables or seed them.
      while (all.length < processes && !isFinishing()) add()
      onChange?.()
    }
    await add().ended
    await Promise.all(all.map(({ ended }) => ended))
  }

  /** The processes that can take requests now. */
  get running(): AppProcess[] {
    return this.#supervisors.flatMap(({ running }) => running ?? [])
  }

  /** Also the replaced ones that are finishing their work. */
  get started(): AppProcess[] {
    return this.#supervisors.flatMap(({ started }) => [...started])
  }

  /** Whether a request would be served now, without waiting for a process to start. */
  get canServe(): boolean {
    return !this.#lifetime.signal.aborted && (this.spawn === undefined || this.running.length > 0)
  }

  get hasFailedRecently(): boolean {
    return this.#supervisors.some(({ hasFailedRecently }) => hasFailedRecently)
  }

  /**
   * Returns the least busy process, or undefined if the app has no server code. If none runs, waits for the starts in
   * progress, and rejects if they all fail.
   */
  async process(): Promise<AppProcess | undefined> {
    const running = leastBusy(this.running)
    if (running !== undefined || this.spawn === undefined) return running
    return await Promise.any(this.#supervisors.map((one) => one.process())).catch(
      ({ errors }: AggregateError) => Promise.reject(errors[0]),
    )
  }

  /** Rejects if any of the processes fails to start. */
  async untilStarted(): Promise<void> {
    await this.process()
    await Promise.all(this.#supervisors.map((one) => one.process()))
  }

  /** Stops once the requests in flight have finished, and their background work has had its time. */
  async drain(): Promise<void> {
    const untilMs = performance.now() + DRAIN_MS.max
    const isBusy = (): boolean => this.load.inFlight > 0 || this.load.idleMs < BACKGROUND_MS
    // Waits at least once, because an I/O worker may be just about to count a request.
    while ((await pause(DRAIN_MS.check, this.#lifetime.signal)) && isBusy() && performance.now() < untilMs);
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
    this.#finishing ??= Promise.all(this.started.map((process) => process.finishWork(BACKGROUND_MS)))
    return (await unlessLate(this.#finishing, timeoutMs))?.every(Boolean) ?? false
  }

  async stop(): Promise<void> {
    this.#lifetime.abort()
    await Promise.all([this, ...this.started].map(({ ended }) => ended))
  }
}
