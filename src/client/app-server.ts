/** The types of an app's server code, see docs/deploy.md. */
import type { RowCaller } from '../sql/portable/index.ts'
import type { NetworkClient } from './network-client.ts'

export interface AppEnv {
  /** A client for the app's namespace. Row-level security only applies to calls that pass a `caller`. */
  readonly client: NetworkClient
  /** The app's origin, such as `https://example.org`. */
  readonly url: string
  readonly secrets: Readonly<Record<string, string | undefined>>
  /** The end user whose valid bearer token came with the request. */
  readonly caller: RowCaller | undefined
}

export interface ScheduledEvent {
  readonly cron: string
  /** The time that the run was scheduled for, in milliseconds since the epoch. It stays the same on a retry. */
  readonly scheduledTime: number
}

export interface AppContext {
  /**
   * Registers background work. A scheduled run counts as finished only once this work has completed. In a request
   * handler, the work continues after the response, unless the process exits.
   */
  waitUntil(work: Promise<unknown>): void
}

/** The default export of a server bundle. */
export interface AppServer {
  fetch(request: Request, env: AppEnv, context: AppContext): Response | Promise<Response>
  scheduled?(event: ScheduledEvent, env: AppEnv, context: AppContext): unknown
}
