/** Handles SIGINT and SIGTERM. The first signal received starts a graceful shutdown; a second exits immediately. */
import { EXIT_FAILURE } from './exit-codes.ts'

/** The exit code that shells report for a process ended by a signal. */
export const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const

interface StopSignals extends Disposable {
  /** Aborted by the first signal. */
  readonly signal: AbortSignal
}

/** The required parts of `process`. */
interface SignalSource {
  on(event: string, listener: () => void): unknown
  off(event: string, listener: () => void): unknown
  exit(code: number): void
  /** True if this process has an IPC channel to its parent. Such a process stops when the parent exits. */
  readonly connected?: boolean
}

export function watchStopSignals(
  source: SignalSource,
  onSecond: () => void = () => {},
  ignored: readonly string[] = [],
): StopSignals {
  const abort = new AbortController()
  const stop = (exitCode: number) => {
    if (!abort.signal.aborted) return abort.abort()
    onSecond()
    source.exit(exitCode)
  }
  const listeners = [
    ...Object.entries(SIGNAL_EXIT_CODES)
      .filter(([name]) => !ignored.includes(name))
      .map(([name, code]) => [name, () => stop(code)] as const),
    ...(source.connected ? [['disconnect', () => abort.abort()] as const] : []),
  ]
  for (const [event, listener] of listeners) source.on(event, listener)
  return {
    signal: abort.signal,
    [Symbol.dispose]: () => {
      for (const [event, listener] of listeners) source.off(event, listener)
    },
  }
}

/** Reports an uncaught error and exits. Such an error is a bug, so the process's state can no longer be trusted. */
export function watchUncaught(source: SignalSource, report: (error: unknown) => Promise<void>): Disposable {
  // Node passes the error as the first argument of both events.
  const end = ((error: unknown) => void report(error).finally(() => source.exit(EXIT_FAILURE))) as () => void
  const events = ['uncaughtException', 'unhandledRejection']
  for (const event of events) source.on(event, end)
  return {
    [Symbol.dispose]: () => {
      for (const event of events) source.off(event, end)
    },
  }
}

/** Resolves once the signal is aborted. */
export function untilAborted(signal: AbortSignal): Promise<undefined> {
  const { promise, resolve } = Promise.withResolvers<undefined>()
  if (signal.aborted) resolve(undefined)
  else signal.addEventListener('abort', () => resolve(undefined), { once: true })
  return promise
}
