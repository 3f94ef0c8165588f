/** Messages between a node and the process that runs its app's server code. */
import type { ScheduledEvent } from '../../client/index.ts'

/**
 * The header that carries a request's verified caller, as base64-encoded JSON. The node overwrites any value that a
 * client sent.
 */
export const CALLER_HEADER = 'x-debros-caller'
/**
 * The files in the process's private directory. `loader` imports the code, because in the single executable,
 * `import()` only works when called from a real file.
 */
export const APP_FILES = {
  code: 'app',
  loader: 'load.cjs',
  socket: 'http',
  database: 'db',
  /** An I/O worker's socket, which is like `database`. */
  reads: 'rd',
  temporary: 'tmp',
  home: 'home',
} as const
export const HEADER_BYTES_MAX = 256 * 1024

export interface StartApp {
  readonly type: 'start'
  readonly directory: string
  /** The absolute path of the module to load. */
  readonly entry: string
  /** If set, the entry runs as the main module, with these arguments. */
  readonly args: readonly string[] | undefined
  /** The port that the public server names, if it ignores PORT. */
  readonly port: number | undefined
  readonly namespace: string
  readonly url: string
  readonly aliases?: readonly string[]
  readonly peers: readonly string[]
  /** Environment variables, which secrets of the same name override. */
  readonly variables: Readonly<Record<string, string>>
  readonly apiKey: string
  /** The gateway, and whether queries to it can use the socket. `hasLibsql`: the code has `@libsql/client` as a package. */
  readonly database?:
    | { readonly url: string; readonly hasSocket: boolean; readonly hasLibsql: boolean }
    | undefined
  readonly secrets: Readonly<Record<string, string>>
  readonly memoryMiB: number
  readonly servesRequests: boolean
  readonly hasSchedules: boolean
  /** Whether the entry is a script, which waits for `run`. */
  readonly isScript?: boolean
}

export type ToApp =
  | StartApp
  | { readonly type: 'tick'; readonly event: ScheduledEvent }
  /** An I/O worker has begun to listen at `APP_FILES.reads`. There is no response. */
  | { readonly type: 'reads' }
  /** Runs the script. The process's exit code is the response. */
  | { readonly type: 'run' }
  /** Asks for a response once the code's work is done. It gets no more requests. */
  | { readonly type: 'finish' }

/**
 * The descriptor of a pipe for leases: lines with the time at which the process kills itself, so that it stops even if
 * the node hangs. The watchdog's thread reads it, because a worker may block its own for longer than a lease lasts.
 */
export const LEASE_FD = 4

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
