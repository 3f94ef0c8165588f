/**
 * Offloads point reads from the main thread, which runs Raft, to I/O workers. For each batch of reads, the main thread
 * only decides which database version is fresh enough, and which callers may read it.
 */
import type { SqlMode } from '../sql/index.ts'
import type { Principal } from './access/index.ts'
import type { ReadLevel } from './database.ts'

/**
 * How long a batch of point reads waits for a grant, which is the main thread's permission to run them. After this
 * time, each read waits separately, up to its own timeout.
 */
export const LOOKUP_WAIT_MS = 500

/**
 * The duration of a permit, which lets an I/O worker serve reads without asking the main thread again. It counts from
 * when the worker requested the permit. For `weak` reads, the leader's lease must outlast the permit.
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
  /** Those of the reads in the batch, see {@link approvalFor}. */
  readonly approvals?: readonly (string | undefined)[]
}

/**
 * Names what the leader must have approved before a follower serves a `weak` read, since their credentials files may
 * differ. Undefined for callers whose rights are replicated.
 */
export function approvalFor(principal: Principal, mode: SqlMode): string | undefined {
  if (principal.kind === 'user') return `${mode} ${principal.digest.join()} ${principal.username}`
  return principal.kind === 'anonymous' ? mode : undefined
}

export interface LookupGrant {
  /**
   * A delta that advances the worker's `BudgetedReader` to the granted database version. Deltas must arrive in order,
   * so send each to the worker immediately.
   */
  readonly update: unknown
  /**
   * The admission result for each of the request's `callers`. Undefined means that the read was not counted against
   * rate limits, and the main thread must serve it.
   */
  readonly admitted: readonly ('trusted' | 'untrusted' | undefined)[]
  /**
   * Set if the grant includes a permit, which lets the worker serve further reads without asking the main thread. The
   * value is the identity service's revision: the permit ends when that revision or the database version changes. A
   * permit covers only reads without a {@link LookupCaller}.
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
  /**
   * Returns a worker's startup data: the configuration of its `BudgetedReader`, and the identity service's revision
   * counter.
   */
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
