/** Batches of SQL statements, and interactive transactions, which span several of them. */
import type { BatchOutcome, SqlBatch, StatementDescription, StepError } from '../sql/portable/index.ts'
import type { Guarded, SqlAccessOptions } from './access/index.ts'
import type { CallOptions, RequestOptions } from './options.ts'

/**
 * Names an open transaction and its position in it. It is opaque, cannot be guessed, and works at every node, but only
 * for the principal that began the transaction. Each response has the handle for the next request.
 */
export type TransactionHandle = string

/** Ends the handle after a failed COMMIT. No transaction is open then, but one ROLLBACK still succeeds. */
export const OVER_SUFFIX = '.over'
/** Ends the handle after a constraint has rolled the transaction back. Every step fails until ROLLBACK. */
export const ROLLED_BACK_SUFFIX = '.rolled-back'

export function isTransactionOver(handle: TransactionHandle): boolean {
  return handle.endsWith(OVER_SUFFIX)
}

export interface InTransaction {
  /** @default none is open */
  readonly transaction?: TransactionHandle | undefined
}

export interface BatchResponse extends BatchOutcome, InTransaction {}

/** Errors of statements are results. Rejections are as in `DatabaseService`, and say whether anything was applied. */
export interface BatchService {
  /**
   * Runs the steps, linearizably. If they leave a transaction open, the response has its handle. A transaction that
   * has expired, or whose node is gone, rejects with `TRANSACTION_EXPIRED`. A retry with the same handle gets the first
   * response. Once an error has rolled the transaction back, every step fails until ROLLBACK.
   */
  run(batch: SqlBatch & InTransaction, options?: CallOptions & RequestOptions): Promise<BatchResponse>
  /** Compiles one statement without running it. The handle stays valid. */
  describe(
    request: { readonly sql: string } & InTransaction,
    options?: CallOptions,
  ): Promise<StatementDescription | StepError>
  /** Rolls the transaction back. Has no effect if it has ended, or is being committed. */
  abandon(transaction: TransactionHandle, options?: CallOptions): Promise<void>
}

export type GuardedBatches = Guarded<BatchService, SqlAccessOptions>
