/** Waits for the network. */
import { DebrosError } from 'debros/client'

export interface Patience {
  readonly signal: AbortSignal
  readonly pauseMs: number
  /** No attempt begins after this time. */
  readonly totalMs: number
}

/** Repeats a task while it fails for a passing reason. An attempt that seems to fail may have taken effect. */
export async function persist<T>(task: () => Promise<T>, { signal, pauseMs, totalMs }: Patience): Promise<T> {
  for (const endMs = Date.now() + totalMs; ; await pause(pauseMs, signal)) {
    signal.throwIfAborted()
    try {
      return await task()
    } catch (error) {
      if (!isPassing(error) || Date.now() >= endMs) throw error
    }
  }
}

export function isPassing(error: unknown): boolean {
  return error instanceof DebrosError && (error.retryable || error.outcome !== 'not-applied')
}

/** Ends early when the signal is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve()
    const end = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal?.addEventListener('abort', end)
  })
}
