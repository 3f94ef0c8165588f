/**
 * The service that takes reads off the main thread, which runs Raft. I/O workers run them themselves. The main thread only
 * says, once for many reads, which version of the databases is fresh enough, and which callers may read it.
 */
import type { SqlMode } from '../sql/index.ts'
import type { Principal } from './access/index.ts'
import type { ReadLevel } from './database.ts'

/** How long many reads wait together. After that, each waits on its own, as long as its caller wants to. */
export const LOOKUP_WAIT_MS = 500

/** A permit ends this long after it was requested. For `weak` reads, the leader's lease must outlast it. */
export const LOOKUP_PERMIT_MS = 100

export type LookupLevel = Exclude<ReadLevel, 'strong'>

/** A restricted caller, or the principal of another end user. Undefined for all others. */
export type LookupCaller = { readonly id: string | undefined } | Principal | undefined

export interface LookupRequest {
  readonly level: LookupLevel
  /** @default all */
  readonly namespace?: string
  /** One for each authorized read. */
  readonly callers: readonly LookupCaller[]
  /** How many such reads the thread has had since it was last idle. */
  readonly reads?: number
}

export interface LookupGrant {
  /** For the thread's `BudgetedReader`. It continues from the last one, so send it immediately. */
  readonly update: unknown
  /** For each caller. Undefined: the read was not counted, and the main thread has to serve it. */
  readonly admitted: readonly ('trusted' | 'untrusted' | undefined)[]
  /** If set, reads without a {@link LookupCaller} need no request while the version and this revision are current. */
  readonly permitRevision?: number | undefined
  readonly servedBy: string
}

export interface LookupService {
  /** For one thread. */
  share(): LookupShare
  /** Whether the credentials file allows such requests. */
  permits(principal: Principal, mode: SqlMode): boolean
}

export type LookupShare = {
  /** `init` is for the thread's `BudgetedReader`. `revision` is that of the identity service. */
  describe(): { readonly init: unknown; readonly revision: Int32Array }
  /**
   * Resolves when the newest version is fresh enough for reads that were requested before this call. Undefined: the main
   * thread has to serve them, or knows why nobody can.
   */
  grant(request: LookupRequest): Promise<LookupGrant | undefined>
  /** Adds the thread's work to the usage of a namespace. */
  count(usage: { readonly namespace: string; readonly requests: number; readonly readTimeMs: number }): void
  /** Whether the thread keeps memory that nobody uses any more, until it gets the next version. */
  isStale(): boolean
  /** Call this when the thread has ended. */
  close(): void
}
