/**
 * Offloads point reads from the main thread, which runs Raft, to I/O workers. For each batch of reads, the main thread
 * only decides which database version is fresh enough, and which callers may read it.
 */
import type { SqlMode } from '../sql/index.ts'
import type { Principal } from './access/index.ts'
import type { ReadLevel } from './database.ts'

/** How long a batch of reads waits for its grant. After that, each read waits separately, up to its own timeout. */
export const LOOKUP_WAIT_MS = 500

/** A permit ends this long after it was requested. For `weak` reads, the leader's lease must outlast it. */
export const LOOKUP_PERMIT_MS = 100

export type LookupLevel = Exclude<ReadLevel, 'strong'>

/** A restricted caller, or the principal of an unrestricted end user. Undefined for all others. */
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
  /** For the thread's `BudgetedReader`. It is a delta on the previous update, so send it immediately. */
  readonly update: unknown
  /** One entry per caller. Undefined: the read was not counted, and the main thread has to serve it. */
  readonly admitted: readonly ('trusted' | 'untrusted' | undefined)[]
  /** If set, reads without a {@link LookupCaller} need no request while the version and this revision are current. */
  readonly permitRevision?: number | undefined
  readonly servedBy: string
}

export interface LookupService {
  /** Creates the handle for one I/O worker. */
  share(): LookupShare
  /** Whether the credentials file allows such requests. */
  permits(principal: Principal, mode: SqlMode): boolean
}

export type LookupShare = {
  /** `init` is for the thread's `BudgetedReader`. `revision` is that of the identity service. */
  describe(): { readonly init: unknown; readonly revision: Int32Array }
  /**
   * Resolves when the newest version is fresh enough for reads that were requested before this call. Undefined: the
   * main thread has to serve them, or report the error.
   */
  grant(request: LookupRequest): Promise<LookupGrant | undefined>
  /** Adds the thread's work to the usage of a namespace. */
  count(usage: { readonly namespace: string; readonly requests: number; readonly readTimeMs: number }): void
  /** Whether the worker pins memory of an obsolete version, which it releases when it gets the next one. */
  isStale(): boolean
  /** Call this when the thread has ended. */
  close(): void
}
