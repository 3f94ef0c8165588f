/** The plan for interactive transactions. */
import type { ClosedLoopPlan } from './closed-loop.ts'

export interface TransactionsPlan extends ClosedLoopPlan {
  /** `host:port` of a gateway. */
  readonly address: string
}
