/**
 * Offloads point reads from the main thread, which runs Raft, to I/O workers. For each batch of reads, the main thread
 * only decides which database version is fresh enough, and which callers may read it.
 */
import type { SqlMode } from '../sql/index.ts'
import type { Principal } from './access/index.ts'
import type { ReadLevel } from './database.ts'

/**
 * How long a batch of point reads waits for the main thread's permission to run (its grant). After that, each read
 * waits separately, up to its own timeout.
 */
export const LOOKUP_WAIT_MS = 500

/**
 * How long an I/O worker may keep serving reads without asking the main thread again, counted from when the worker
 * requested this permit. For `weak` reads, the leader's lease must outlast the permit.
 */
export const LOOKUP_PERMIT_MS = 100

export type LookupLevel = Exclude<ReadLevel, 'strong'>

/**
 * The caller of a point read: a restricted caller's id, or an unrestricted end user's principal. Undefined for all
 * other callers.
 */
export type LookupCaller = { readonly id: string | undefined } | Principal | undefined

export interface LookupRequest {
  readonly level: LookupLevel
  /** @default all */
  readonly namespace?: string
  /** The caller of each authorized read in the batch. */
  readonly callers: readonly LookupCaller[]
  /** How many reads of this kind the I/O worker has received since it was last idle. */
  readonly reads?: number
}

export interface LookupGrant {
  /**
   * Moves the worker's `BudgetedReader` to the granted database version. Each update is a delta on the previous one, so
   * send it immediately to keep the updates in order.
   */
  readonly update: unknown
  /**
   * The admission result for each of the request's `callers`. Undefined means that the read was not counted against
   * rate limits, and the main thread must serve it.
   */
  readonly admitted: readonly ('trusted' | 'untrusted' | undefined)[]
  /**
   * The identity service's revision, set if the grant includes a permit. A permit lets the worker serve reads that have
   * no {@link LookupCaller} without another grant, while this revision and the database version remain current.
   */
  readonly permitRevision?: number | undefined
  readonly servedBy: string
}

export interface LookupService {
  /** Creates the handle for one I/O worker. */
  share(): LookupShare
  /** Whether the credentials file allows the principal to make requests in this mode. */
  permits(principal: Principal, mode: SqlMode): boolean
}

export type LookupShare = {
  /** `init` configures the worker's `BudgetedReader`. `revision` is the identity service's revision counter. */
  describe(): { readonly init: unknown; readonly revision: Int32Array }
  /**
   * Resolves once the newest database version is fresh enough for the reads received before this call. Resolves with
   * undefined if the main thread must serve those reads, or report their error.
   */
  grant(request: LookupRequest): Promise<LookupGrant | undefined>
  /** Adds the thread's work to the usage of a namespace. */
  count(usage: { readonly namespace: string; readonly requests: number; readonly readTimeMs: number }): void
  /**
   * Whether the worker still pins the memory of an obsolete database version. Sending it a newer version releases that
   * memory.
   */
  isStale(): boolean
  /** Call this when the thread has ended. */
  close(): void
}
