/** The timeout and abort signal of a call, and the errors that they cause. */
import { timerMs } from './duration.ts'
import { DebrosError } from './errors.ts'

/** How long a caller is willing to wait. */
export interface CallLimits {
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
}

export function withinLimits<T>(
  limits: CallLimits,
  outcome: 'unknown' | 'not-applied',
  start: (done: (error: Error | undefined, value: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const { signal, timeoutMs } = limits
    const cleanUp = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
    const abort = (): void => {
      cleanUp()
      reject(callAborted(outcome, signal?.reason))
    }
    const timer = setTimeout(() => {
      cleanUp()
      reject(callTimeout(timeoutMs, outcome))
    }, timerMs(timeoutMs))
    if (signal?.aborted === true) {
      abort()
      return
    }
    signal?.addEventListener('abort', abort)
    start((error, value) => {
      cleanUp()
      if (error === undefined) resolve(value)
      else reject(error)
    })
  })
}

/**
 * Waits for `work`, but gives up if the caller times out or aborts. `work` keeps running, because other callers may
 * share it. The error then reports `not-applied`, so `work` must not make changes on this caller's behalf.
 */
export function waitWithin<T>(limits: CallLimits, work: Promise<T>): Promise<T> {
  work.catch(() => {}) // avoids an unhandled rejection if the signal is already aborted
  return withinLimits<void>(limits, 'not-applied', (done) => {
    const settled = (): void => done(undefined)
    work.then(settled, settled)
  }).then(() => work)
}

/** Starts the timeout. The returned function gives the same limits, with `timeoutMs` reduced to the time remaining. */
export function countdown({ timeoutMs, signal }: CallLimits): () => CallLimits {
  const deadlineMs = performance.now() + timeoutMs
  return () => ({ timeoutMs: Math.max(1, Math.ceil(deadlineMs - performance.now())), signal })
}

export function callTimeout(timeoutMs: number, outcome: 'unknown' | 'not-applied'): DebrosError {
  const what = outcome === 'unknown' ? 'it may still be applied' : 'nothing was done'
  return new DebrosError('CALL_TIMEOUT', `no answer within ${timeoutMs} ms; ${what}`, {
    outcome,
    retryable: outcome === 'not-applied',
  })
}

export function callAborted(outcome: 'unknown' | 'not-applied', cause: unknown): DebrosError {
  return new DebrosError('CALL_ABORTED', 'the caller gave up', { outcome, cause })
}
