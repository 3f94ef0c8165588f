/** Request deduplication for SQL: the results of recent requests, within the limits of the outcome history. */

import { DETERMINISM_LEVEL, FIRST_LEVEL } from '../../base/index.ts'
import {
  DedupTable,
  OUTCOME_LIMITS,
  type OutcomeLimits,
  type RequestOutcome,
  type RequestTag,
} from '../../raft/dedup/index.ts'
import type { SqlResult } from '../types.ts'
import { decodeResults, ResultEncoder } from './result-codec.ts'
import type { HistoryState, RestoredHistory } from './snapshot-format.ts'
import { exceededSpace } from './space-limits.ts'

export class ResultHistory {
  readonly outcomes: DedupTable
  readonly #encoder = new ResultEncoder()
  /**
   * A placeholder for results that are too large to store. Its content is irrelevant: its length alone marks it as
   * oversized.
   */
  readonly #tooLarge: Uint8Array
  /** The maximum stored size of one request's results. */
  readonly bytesMax: number

  constructor(limits: OutcomeLimits = OUTCOME_LIMITS) {
    this.outcomes = new DedupTable(limits)
    this.bytesMax = limits.outcomeBytesMax
    this.#tooLarge = new Uint8Array(this.bytesMax + 1)
  }

  /**
   * Returns the recorded outcome of a duplicate request, or undefined for a new request. The results are empty unless
   * `wantResults` is set.
   *
   * From feature level 7, a request that was rolled back for lack of space runs again, since there may be space now.
   * Attempts that began before that rejection do not: their caller may have been told that they were not applied.
   */
  recall(
    tag: RequestTag,
    wantResults: boolean,
    featureLevel = FIRST_LEVEL,
  ): RequestOutcome<readonly SqlResult[]> | undefined {
    const recollection = this.outcomes.lookup(tag)
    if (recollection.kind === 'new') return undefined
    if (recollection.kind === 'forgotten') return { kind: 'forgotten' }
    const { index, outcome } = recollection.remembered
    if (outcome === undefined) return { kind: 'done-before', index }
    if (tag.since >= index && mayRunAgain(outcome, featureLevel)) return undefined
    return { kind: 'done', index, result: wantResults ? decodeResults(outcome) : [] }
  }

  /** Records a request's results for deduplication. Pass undefined if they are known to be too large to store. */
  remember(tag: RequestTag, index: number, results: readonly SqlResult[] | undefined): void {
    const outcome = results === undefined ? this.#tooLarge : this.#encoder.encode(results, this.bytesMax)
    this.outcomes.record(tag, index, outcome)
  }

  /** Erases the stored results that can contain a caller's data: rows, batch outcomes and error messages. */
  redact(featureLevel = FIRST_LEVEL): void {
    this.outcomes.redact(
      (outcome) =>
        !mayRunAgain(outcome, featureLevel) &&
        decodeResults(outcome).some(({ kind }) => kind !== 'write' && kind !== 'empty'),
    )
  }

  /** The current state, which later changes do not affect. */
  snapshot(): HistoryState {
    return { forgottenThrough: this.outcomes.forgottenThrough, outcomes: this.outcomes.entries() }
  }

  restore({ forgottenThrough, outcomes }: RestoredHistory): void {
    this.outcomes.takeOver(outcomes, forgottenThrough)
  }
}

function mayRunAgain(outcome: Uint8Array, featureLevel: number): boolean {
  return featureLevel >= DETERMINISM_LEVEL && exceededSpace(decodeResults(outcome)) !== undefined
}
