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

const NOT_RETAINED = {
  kind: 'error',
  message:
    'a statement has failed in an earlier attempt, whose results were too large to retain, or have been erased',
  details: { keptChanges: true },
} as const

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

  /** Records a request's results for deduplication. `hasAllRows` is false if they are known to be too large to store. */
  remember(
    tag: RequestTag,
    index: number,
    results: readonly SqlResult[],
    { hasAllRows = true, featureLevel = FIRST_LEVEL } = {},
  ): void {
    let outcome = hasAllRows ? this.#encoder.encode(results, this.bytesMax) : this.#tooLarge
    if (outcome.length > this.bytesMax && featureLevel >= DETERMINISM_LEVEL)
      outcome = this.#failureOf(results) ?? this.#tooLarge
    this.outcomes.record(tag, index, outcome)
  }

  /** Erases the stored results that can contain a caller's data: rows, batch outcomes and error messages. */
  redact(keepsFailures = false): void {
    this.outcomes.redact((outcome) => {
      const results = decodeResults(outcome)
      if (!results.some(hasData)) return outcome
      return keepsFailures ? this.#failureOf(results) : undefined
    })
  }

  /** The results without their data, if one is an error. A retry that found no results would be told that it was applied. */
  #failureOf(results: readonly SqlResult[]): Uint8Array | undefined {
    if (!results.some(({ kind }) => kind === 'error')) return undefined
    const encode = (kept: readonly SqlResult[]) => Uint8Array.from(this.#encoder.encode(kept, this.bytesMax))
    const outcome = encode(exceededSpace(results) ? results : results.map(withoutData))
    return outcome.length > this.bytesMax ? encode([NOT_RETAINED]) : outcome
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

function hasData({ kind }: SqlResult): boolean {
  return kind !== 'write' && kind !== 'empty'
}

function withoutData(result: SqlResult): SqlResult {
  if (result.kind === 'error') return { ...NOT_RETAINED, ...result, message: NOT_RETAINED.message }
  return hasData(result) ? NOT_RETAINED : result
}
