/** What the batch coordinator needs from the node. The simulator has its own implementation. */
import type { Holder } from '../../base/index.ts'
import type { CallLimits, WriteLease } from '../../cluster/index.ts'
import type { Clock } from '../../raft/index.ts'
import type { AppliedBatch, Draft, DraftOutcome, SqlResult } from '../../sql/index.ts'
import type { BatchStep, SessionState, SqlBatch } from '../../sql/portable/index.ts'
import type { SqlCaller } from '../sql/database-service.ts'

export interface BatchCaller extends SqlCaller {
  /** The caller's idempotency key, if any. The ids of all the request's log entries are derived from it. */
  readonly requestId?: string | undefined
  /** Identifies a libSQL client that can be marked, see `marked-clients.ts`. */
  readonly client?: string | undefined
}

export interface RunningCall extends BatchCaller {
  /** The remaining time. Throws `CALL_TIMEOUT` if there is none. */
  readonly left: () => CallLimits
}

export type Lease = Pick<WriteLease, 'isHeld' | 'during' | 'release'>

/** A transaction with a turn in its namespace's line (line.ts), which is its lease and its draft in one. */
export interface LineTransaction extends Lease, Draft {
  /** Whether its results so far rest on commits that are not known to have taken effect. */
  readonly isUnconfirmed: boolean
  /** Proposes the commit, and starts the next turn at once. Undefined if the transaction has become a draft. */
  commitInLine(
    entry: NonNullable<DraftOutcome['commit']>,
    call: RunningCall,
  ): Promise<readonly SqlResult[]> | undefined
  /** Takes the line's lease for a commit of its own. Resolves with that commit's id, unless the turn has ended. */
  takeLease(): Promise<string | undefined>
}

export interface BatchBackend {
  readonly clock: Pick<Clock, 'now' | 'after'>
  /** A request id that cannot be guessed. */
  newId(): string
  /** Runs a batch as one linearizable read or one log entry. */
  run(batch: SqlBatch, call: RunningCall, requestId: string): Promise<AppliedBatch>
  /**
   * Returns the fair-share quota that the caller's open transactions count against. Rejects if the caller may not open
   * any.
   */
  admit(call: RunningCall): Promise<Holder>
  /** Waits for a turn, after a read index. Undefined if the transaction needs a lease and a draft of its own. */
  joinLine?(begin: BatchStep, state: SessionState, call: RunningCall): Promise<LineTransaction | undefined>
  acquire(namespace: string, commitId: string, limits: CallLimits): Promise<Lease>
  /** Resolves once this node has applied all entries of the namespace that were committed before the call. */
  readIndex(namespace: string, limits: CallLimits): Promise<void>
  draft(call: RunningCall, state: SessionState): Promise<Draft>
  /** Withholds what was read on a draft if the caller may no longer read. */
  reauthorized<T>(call: RunningCall, read: Promise<T>): Promise<T>
  /**
   * Proposes the log entry that commits an open transaction. `batch` holds the statement that ends the transaction,
   * such as COMMIT, and that statement's result is returned.
   */
  commit(
    entry: NonNullable<DraftOutcome['commit']>,
    batch: SqlBatch,
    call: RunningCall,
    requestId: string,
  ): Promise<AppliedBatch>
}
