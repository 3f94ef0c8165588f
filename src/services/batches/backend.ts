/** The node's interface to the batch coordinator. The simulator has its own implementation. */
import type { Holder } from '../../base/index.ts'
import type { CallLimits, WriteLease } from '../../cluster/index.ts'
import type { Clock } from '../../raft/index.ts'
import type { AppliedBatch, Draft, DraftOutcome } from '../../sql/index.ts'
import type { SessionState, SqlBatch } from '../../sql/portable/index.ts'
import type { SqlCaller } from '../sql/database-service.ts'

export interface BatchCaller extends SqlCaller {
  /** Set if the caller has named the request. The ids of all its entries are derived from this one. */
  readonly requestId?: string | undefined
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
  /** Runs a batch as one linearizable read or one entry. */
  run(batch: SqlBatch, call: RunningCall, requestId: string): Promise<AppliedBatch>
  /** Returns the share to which the caller's open transactions count. Rejects if the caller may not open any. */
  admit(call: RunningCall): Promise<Holder>
  acquire(namespace: string, commitId: string, limits: CallLimits): Promise<Lease>
  /** Resolves once this node has applied all entries of the namespace that were committed before the call. */
  readIndex(namespace: string, limits: CallLimits): Promise<void>
  draft(call: RunningCall, state: SessionState): Promise<Draft>
  /** Proposes the entry of a draft. `batch` has the step that commits, and the outcome has its result. */
  commit(
    entry: NonNullable<DraftOutcome['commit']>,
    batch: SqlBatch,
    call: RunningCall,
    requestId: string,
  ): Promise<AppliedBatch>
}
