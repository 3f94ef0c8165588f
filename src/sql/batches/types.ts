/** A batch's plan and outcome, whatever their encoding. `plan.ts` and `outcome.ts` encode them. */
import type { BatchOutcome, BatchStep, SessionState, SqlStatement } from '../portable/index.ts'

/** The recorded time of a step, and the hash of its result. `digest` is empty if the result may differ between replicas. */
export type StepRecord = readonly [timeMs: number, digest: string]

export type RecordedStep = SqlStatement & { readonly record: StepRecord }

/**
 * The recording of an interactive transaction from BEGIN on, made while it ran on its draft (a private view of the
 * database).
 */
export interface RecordedTransaction {
  /** The session state before the transaction. */
  readonly state: SessionState
  readonly seed: number
  readonly salt: string
  readonly steps: readonly RecordedStep[]
}

export interface BatchPlan {
  readonly state: SessionState
  /** Options for each step. Absent if no step has a condition or drops its rows. */
  readonly steps?: readonly Pick<BatchStep, 'condition' | 'wantsRows'>[]
  readonly replay?: { readonly seed: number; readonly salt: string; readonly records: readonly StepRecord[] }
  /** Compile and describe the single statement without running it. */
  readonly describes?: boolean
  /** A hash of a libSQL client's namespace, credential and address, see pragma-marks.ts. */
  readonly client?: string | undefined
  /** Mark the client for this setting if it is 1 in `state`, and remove that mark otherwise. */
  readonly marks?: string | undefined
}

export interface AppliedBatch extends BatchOutcome {
  /**
   * If the batch left a transaction open, the index of the step that began it. That transaction was rolled back, so
   * `results` and `state` reflect only the earlier steps.
   */
  readonly openAt?: number | undefined
}
