/** What the clients of a load process do. */
import type { AppWork } from './app-plan.ts'
import type { LibraryWork } from './clients-plan.ts'
import type { ClosedLoopPlan, NumberedCall } from './closed-loop.ts'
import type { WeightedTemplate } from './types.ts'

export interface HttpWork extends Pick<ClosedLoopPlan, 'inFlight'> {
  /** `host:port`. */
  readonly address: string
  /** Their weights are whole numbers. */
  readonly requests: readonly WeightedTemplate[]
}

/** Each of the `inFlight` clients has its own connection. */
export type Work =
  | ({ readonly kind: 'http' } & HttpWork)
  | ({ readonly kind: 'app' } & AppWork)
  | ({ readonly kind: 'library' } & LibraryWork)

export interface Slice extends Pick<ClosedLoopPlan, 'seconds' | 'warmUpSeconds' | 'firstNumber'> {
  readonly work: Work
}

/** Connected clients. */
export interface Session {
  readonly call: NumberedCall
  close(): Promise<unknown>
}
