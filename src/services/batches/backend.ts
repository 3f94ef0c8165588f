/** What the batch coordinator needs from the node. The simulator has its own implementation. */
import type { Holder } from '../../base/index.ts'
import type { CallLimits, WriteLease } from '../../cluster/index.ts'
import type { Clock } from '../../raft/index.ts'
import type { AppliedBatch, Draft, DraftOutcome } from '../../sql/index.ts'
import type { SessionState, SqlBatch } from '../../sql/portable/index.ts'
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
