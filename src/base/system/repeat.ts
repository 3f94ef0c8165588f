/** Helpers for sleeps, loops and background jobs that end when a signal aborts. */
import { setTimeout as sleep } from 'node:timers/promises'
import { TIMER_MS_MAX, timerMs } from '../duration.ts'

/** Sleeps for `ms` and resolves with true, or with false as soon as the signal aborts. Never rejects. */
export async function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  const hasElapsed = await sleep(timerMs(ms), true, { signal }).catch(() => false)
  return hasElapsed && ms > TIMER_MS_MAX ? await pause(ms - TIMER_MS_MAX, signal) : hasElapsed
}

/** Runs a job after each interval until the signal aborts. The job must not reject. */
export async function repeat(
  intervalMs: number,
  signal: AbortSignal,
  job: () => Promise<void>,
): Promise<void> {
  while ((await pause(intervalMs, signal)) && !signal.aborted) await job()
}

/** Rejects with the signal's reason as soon as it is aborted. The work itself continues. */
export async function abortable<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = Promise.withResolvers<never>()
  const onAbort = (): void => aborted.reject(signal.reason)
  signal.addEventListener('abort', onAbort)
  if (signal.aborted) onAbort()
  try {
    return await Promise.race([work, aborted.promise])
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}

/** A loop that runs from `start` until `stop`. */
export abstract class BackgroundJob {
  readonly #lifetime = new AbortController()
  /** Aborted by `stop`. */
  protected readonly signal: AbortSignal = this.#lifetime.signal
  #running: Promise<void> | undefined

  /** The job's loop. It must return soon after `signal` aborts, and must not reject. */
  protected abstract run(): Promise<void>

  start(): void {
    this.#running ??= this.run()
  }

  async stop(): Promise<void> {
    this.#lifetime.abort(new Error('the node is stopping'))
    await this.#running
  }
}
