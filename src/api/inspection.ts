/** Debugging tools for the administrators of a namespace. The console uses them. */
import type { SqlResult } from '../sql/index.ts'
import type { RowCaller } from '../sql/portable/index.ts'
import type { Authenticated } from './access/index.ts'
import type { GuardedDatabase, StatementInput } from './database.ts'
import type { Credential } from './identity.ts'
import type { CallOptions } from './options.ts'

/** A denied, failed or slow request. Identical requests share one record, with the time and duration of the latest. */
export interface FailedRequest {
  /**
   * `credential` means that one was rejected or missing, not that the request failed: a standalone gateway may go on to
   * try another. It cannot say so, because the node cannot tell it from a stranger who wants to hide guesses.
   */
  readonly kind: 'denied' | 'failed' | 'slow' | 'credential'
  readonly timeMs: number
  readonly tookMs: number
  readonly count: number
  readonly node: string
  readonly caller: string
  /** The name of the operation that failed, such as `database.query`. */
  readonly operation: string
  /** The request's SQL, stripped of literals and comments. Empty if the operation has no SQL. */
  readonly sql: string
  readonly reason: string
}

/**
 * A credential whose rejection is not logged, because the node's own gateway may try another, and reports its final
 * refusal. The mark must never come from the network.
 */
export type TentativeCredential = Credential & { readonly isTentative: true }

/** A request that was turned away before it reached the data. */
export interface RefusedRequest {
  readonly operation: string
  /** The namespace of the server or the authenticated caller, never a stranger's choice. @default "default" */
  readonly namespace?: string | undefined
  /** The rejected credential, or the namespace that a login names. That namespace lists the request, if it is known. */
  readonly claim?: Credential | string | undefined
  /** The authenticated caller's name. Without one, the record's kind is `credential`. */
  readonly caller?: string | undefined
  readonly code: string
  readonly message: string
}

export interface RecentRequests {
  /** Newest first. */
  readonly requests: readonly FailedRequest[]
  /** Members that did not respond. */
  readonly missing: readonly string[]
}

export interface DryRunTransaction {
  readonly statements: readonly StatementInput[]
  readonly caller?: RowCaller | undefined
}

export interface InspectionService {
  /** The denied, failed and slow requests on all members. Needs the right `admin`. */
  requests(options: CallOptions & Authenticated): Promise<RecentRequests>
  /** Adds a server's own refusal to `requests`. */
  refused(request: RefusedRequest): void
  /**
   * Runs transactions in order on a private copy of the database, and discards it. Returns the results of the last one,
   * or of the first that fails. Needs the right `admin`.
   */
  dryRun(
    transactions: readonly DryRunTransaction[],
    options: CallOptions & Authenticated,
  ): Promise<readonly SqlResult[]>
  /**
   * Runs reads without logging their failures in `requests`. Use it for reads that are expected to fail, which would
   * clutter that log.
   */
  readonly unlogged: Pick<GuardedDatabase, 'query' | 'parts'>
}
