/** The types of an app's server code, see docs/deploy.md. */
import type { RowCaller } from '../sql/portable/index.ts'
import type { NetworkClient } from './network-client.ts'

export interface AppEnv {
  /** For the app's namespace. Row-level security only applies to calls with a `caller`. */
  readonly client: NetworkClient
  /** The app's origin, such as `https://example.org`. */
  readonly url: string
  readonly secrets: Readonly<Record<string, string | undefined>>
  /** The end user whose valid bearer token came with the request. */
  readonly caller: RowCaller | undefined
}

export interface ScheduledEvent {
  readonly cron: string
  /** Milliseconds since the epoch. A retry has the same time. */
  readonly scheduledTime: number
}

export interface AppContext {
  /** A scheduled run waits for this work. After a response, the work continues unless the process ends. */
  waitUntil(work: Promise<unknown>): void
}

/** The default export of a server bundle. */
export interface AppServer {
  fetch(request: Request, env: AppEnv, context: AppContext): Response | Promise<Response>
  scheduled?(event: ScheduledEvent, env: AppEnv, context: AppContext): unknown
}
