/** When an app's process ends. Of debros's own handles, only the channel to the node keeps it alive. */
import { type EventEmitter, once } from 'node:events'
import { inspect } from 'node:util'

/** Resolves with the result of `work`, or with undefined once the app's code has nothing left to wait for. */
export async function unlessIdle<T>(work: Promise<T>): Promise<T | undefined> {
  process.channel?.unref()
  try {
    return await Promise.race([work, once(process, 'beforeExit').then(() => undefined)])
  } finally {
    process.channel?.ref()
  }
}

/**
 * Hides SIGTERM from the app's code: a service manager sends it to all processes, but the node needs this one to drain
 * its requests. Returns a function that delivers the signal, and resolves when the code has shut down.
 */
export function deferSigterm(): () => Promise<void> {
  const emit = (process as EventEmitter).emit.bind(process)
  Object.assign(process, {
    emit: (name: string, ...args: unknown[]) => name === 'SIGTERM' || emit(name, ...args),
  })
  process.on('SIGTERM', () => {})
  return async () => {
    if (process.listenerCount('SIGTERM') <= 1) return
    emit('SIGTERM', 'SIGTERM')
    await unlessIdle(new Promise(() => {}))
  }
}

export function printError(error: unknown): void {
  process.stderr.write(`${inspect(error)}\n`)
}

/** For when the node has gone, which would otherwise end what this process has started. */
export function exitWithChildren(): never {
  // Added last, so that the code's own listeners run first.
  if (process.platform !== 'win32') process.on('exit', () => process.kill(-process.pid, 'SIGKILL'))
  process.exit()
}
