/** Keeps one of a release's processes running, and restarts it with backoff. */
import { Backoff, errorMessage } from '../base/index.ts'
import { pause } from '../base/system/index.ts'
import { unlessLate } from '../server/http/index.ts'
import type { AppLog } from './app-log.ts'
import type { AppProcess } from './app-process.ts'

const RESTART = { delayMs: 200, delayMaxMs: 10_000 }
/** The uptime after which the restart backoff is reset. */
const STABLE_MS = 30_000
/** How long a replaced process may work after its last response. */
export const BACKGROUND_MS = 30_000
/** A replaced process is stopped after `max` ms, even if streams are still open. */
export const DRAIN_MS = { check: 1_000, max: 5 * 60_000 }

export type Spawn = (signal: AbortSignal) => Promise<AppProcess>

interface SupervisorInit {
  readonly spawn: Spawn
  readonly log: AppLog
  readonly signal: AbortSignal
  /** Whether the release is shutting down, so that an exit is no failure. */
  readonly isFinishing: () => boolean
  /** Called when `running` has changed. */
  readonly onChange: () => void
}

export class Supervisor {
  readonly ended: Promise<void>
  /** The current process, and any replaced ones that are finishing their work. */
  readonly started = new Set<AppProcess>()
  readonly #init: SupervisorInit
  #process: Promise<AppProcess> | undefined
  #current: AppProcess | undefined
  #failedMs = -Infinity

  constructor(init: SupervisorInit) {
    this.#init = init
    this.ended = this.#supervise()
  }

  /** The process, if it can take requests now. */
  get running(): AppProcess | undefined {
    return this.#current?.isRunning ? this.#current : undefined
  }

  get hasFailedRecently(): boolean {
    return performance.now() - this.#failedMs < 2 * STABLE_MS
  }

  /** Waits for a start in progress, and rejects if the start fails. */
  async process(): Promise<AppProcess | undefined> {
    const known = this.#process
    const process = await known
    if (process?.isRunning !== false) return process
    while (this.#process === known && (await pause(10, this.#init.signal)));
    return await this.#process
  }

  async #supervise(): Promise<void> {
    const { spawn, log, signal, isFinishing } = this.#init
    const backoff = new Backoff(RESTART)
    for (let delayMs = 0; ; delayMs = backoff.next()) {
      const sinceMs = performance.now()
      this.#process = pause(delayMs, signal).then(() => spawn(signal))
      const why = await this.#process.then((process) => this.#untilUnusable(process), errorMessage)
      if (signal.aborted || isFinishing()) return
      log.add(`debros: the server code failed: ${why}`)
      this.#failedMs = performance.now()
      if (this.#failedMs - sinceMs > STABLE_MS) backoff.reset()
    }
  }

  /** Resolves with the reason once the process needs replacing. */
  async #untilUnusable(process: AppProcess): Promise<string | undefined> {
    const { onChange, signal } = this.#init
    this.#current = process
    this.started.add(process)
    void process.ended.then(() => this.started.delete(process))
    void process.disconnected.then(onChange)
    onChange()
    // Keep only the first line of the reason: the process's last output is already in the log.
    if (!(await process.watchSocket())) return (await process.ended).split('\n')[0]
    onChange()
    // Open connections still work, so their requests can finish.
    const untilIdle = async (): Promise<void> => {
      await Promise.allSettled([process.connections.close()])
      while (process.load.inFlight > 0 && this.started.has(process) && (await pause(DRAIN_MS.check, signal)));
    }
    void unlessLate(untilIdle(), DRAIN_MS.max)
      .then(() => process.finishWork(BACKGROUND_MS))
      .then(() => process.kill())
    return 'its temporary folder was cleaned'
  }
}
