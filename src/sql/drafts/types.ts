/**
 * A draft runs an interactive transaction before the transaction enters the log. It works on a pinned version of a
 * namespace's database, and writes to a private copy-on-write overlay. To commit, a command is logged that replays the
 * same statements.
 */

import type { RecordedTransaction } from '../batches/types.ts'
import type {
  BatchOutcome,
  BatchStep,
  EncodedPlan,
  SessionState,
  StatementDescription,
  StepError,
} from '../portable/index.ts'
import type { SqlCommand, SqlResult } from '../types.ts'

export interface DraftInit {
  /** The caller's session state before the transaction. */
  readonly state: SessionState
  /** The limits of the whole transaction, as in `SqlCommand`. The commit must be proposed with the same limits. */
  readonly limits: Partial<
    Record<'stepsMax' | 'valueBytesMax' | 'databaseBytesMax', number> & { countsWork: boolean }
  >
  /** The transaction so far, which the first call replays. @default a new transaction */
  readonly replay?: RecordedTransaction | undefined
}

export interface DraftOutcome extends BatchOutcome {
  /** False if the last step in `results` ended the transaction. The draft is then closed. */
  readonly isOpen: boolean
  /** The fields of the command to propose. Only set once a transaction that wrote something has committed. */
  readonly commit?: { readonly statements: readonly BatchStep[]; readonly batch: EncodedPlan } | undefined
}

/**
 * An interactive transaction that is not yet in the log. Calls must not overlap. If a call rejects, the draft is closed
 * and nothing was applied:
 * - `SQLITE_BUSY`: the database was replaced or deleted, or the feature level has changed;
 * - `SQL_TOO_LARGE`, `SQL_READ_TIMEOUT`, `LIMIT_EXCEEDED`: the transaction has exceeded a limit;
 * - `SQL_BUSY`, `CALL_TIMEOUT`: its namespace has used up its fair share;
 * - `SQL_READ_FAILED`, `SQL_NOT_RUNNING`, `SQL_ENGINE_FAILED`, `CALL_ABORTED`: its thread has ended, or it was closed.
 */
export interface Draft {
  /**
   * Runs steps in order, and stops early after a step that leaves no transaction open. A draft's first step must
   * therefore be BEGIN or SAVEPOINT. With `stopsAtWrite`, it also stops before the first step that may write.
   */
  run(steps: readonly BatchStep[], options?: { readonly stopsAtWrite?: boolean }): Promise<DraftOutcome>
  describe(sql: string): Promise<StatementDescription | StepError>
  /** Replays the transaction on the newest version. If a result differs, closes the draft and resolves with false. */
  rebase(): Promise<boolean>
  /** Releases the pinned version. Idempotent, and may be called while another call runs. */
  close(): void
}

export type DryRunCommand = Omit<SqlCommand, 'mode' | 'transaction' | 'timeMs' | 'seed'>

export interface DryRunner {
  /**
   * Applies each command as a transaction to a copy of the pinned version, which is then discarded. Returns the results
   * of the last one, or of the first that fails.
   */
  dryRun(commands: readonly DryRunCommand[]): Promise<readonly SqlResult[]>
}
