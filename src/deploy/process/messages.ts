/** Messages between a node and the process that runs its app's server code. */
import type { ScheduledEvent } from '../../client/index.ts'

/** The verified caller of a request, as JSON in base64. The node overwrites it. */
export const CALLER_HEADER = 'x-debros-caller'
/** The files in the process's private directory. The single executable can only `import()` from a real file. */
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
  /** The process kills itself unless the lease is renewed in time, in case its node is frozen. */
  | { readonly type: 'lease'; readonly untilMs: number }

/** A monotonic clock that both processes share, because a message may wait behind blocking code. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

/** The response to `start` and to `tick`. */
export interface FromApp {
  readonly type: 'debros:done'
  readonly error?: string
}
