/** The plan for the client library. */
import type { ClosedLoopPlan } from './closed-loop.ts'
import type { EmbeddedOperation } from './embedded-types.ts'

export type ClientsPlan = LibraryWork & ClosedLoopPlan

/** Each of the `inFlight` clients has its own connection. */
export interface LibraryWork extends Pick<ClosedLoopPlan, 'inFlight' | 'numbers'> {
  /** The module of the client library. */
  readonly library: string
  /** Multiaddrs of the nodes to use. */
  readonly bootstrapPeers: readonly string[]
  /** `http-insert` does the same as `sql-insert`, with `fetch`. */
  readonly operation: EmbeddedOperation | 'http-insert' | 'sql-get'
  /** @default one for the bench */
  readonly namespace?: string
  /** Whom rules limit. @default nobody */
  readonly caller?: string
  /** Address of the HTTP API: `127.0.0.1:port`. */
  readonly httpAddress: string
}
