/** Messages between a node and the process that runs its app's server code. */
import type { ScheduledEvent } from '../../client/index.ts'

/**
 * The header that carries a request's verified caller, as base64-encoded JSON. The node overwrites any value that a
 * client sent.
 */
export const CALLER_HEADER = 'x-debros-caller'
/**
 * The files in the process's private directory. `loader` imports the bundle, because in the single executable,
 * `import()` only works when called from a real file.
 */
export const APP_FILES = { bundle: 'server.mjs', loader: 'load.cjs', socket: 'http' } as const

export interface StartApp {
  readonly type: 'start'
  readonly directory: string
  readonly namespace: string
  readonly url: string
  readonly peers: readonly string[]
  readonly apiKey: string
  readonly secrets: Readonly<Record<string, string>>
  readonly memoryMiB: number
  readonly hasSchedules: boolean
}

export type ToApp =
  | StartApp
  | { readonly type: 'tick'; readonly event: ScheduledEvent }
  /** Asks for a response once no handler or `waitUntil` work is running. */
  | { readonly type: 'finish' }
  /** A lease: the process kills itself at `untilMs` unless the node renews it. So it stops even if the node hangs. */
  | { readonly type: 'lease'; readonly untilMs: number }

/**
 * Reads a monotonic clock that the node and the app process share. Deadlines on it stay correct even if blocking code
 * delays the message that carries them.
 */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

/** The response to `start`, `tick` and `finish`. */
export interface FromApp {
  readonly type: 'debros:done'
  readonly error?: string
}
