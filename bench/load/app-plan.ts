/** The plan for the app's clients. */
import type { ClosedLoopPlan } from './closed-loop.ts'

export type AppApi = 'rqlite' | 'gateway' | 'hrana' | 'library'

/** Each of the `inFlight` clients has its own connection. */
export interface AppWork extends Pick<ClosedLoopPlan, 'inFlight'> {
  readonly api: AppApi
  /** `host:port`, or a multiaddr for the library. The clients are spread evenly over these. */
  readonly addresses: readonly string[]
  /** The module of the client library. */
  readonly library: string
  /** By team: its id in the tables, and the API key that its client sends, if any. */
  readonly teams: readonly { readonly id: string; readonly apiKey?: string }[]
  /** Whether one request in ten is a write. */
  readonly withWrites: boolean
}
