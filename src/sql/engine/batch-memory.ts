/**
 * Bounds the results that one apply batch holds for its callers. The limit is local to this node, so it never changes
 * what a request does, or whether it counts as failed: the caller only loses its rows.
 */
import { leftOpen } from '../batches/outcome.ts'
import type { RowKeeper } from '../statements/row-keeper.ts'
import type { AnySqlResult, SqlApplyItem, SqlResult } from '../types.ts'

/** A request always gets this much, so that ordinary ones do not suffer from a large one in their batch. */
const SMALL_BYTES = 256 * 1024
const NOT_RETURNED = 'another statement has failed, and the rows of this one are too large to return'

interface Returned {
  readonly result: readonly SqlResult[]
  readonly tooLarge?: 'applied' | 'unknown'
}

export class BatchMemory {
  left: number

  constructor(bytes = Infinity) {
    this.left = bytes
  }

  /** The memory for the next request's rows. */
  get available(): number {
    return Math.max(this.left, SMALL_BYTES)
  }

  /** Counts a request's results, and returns them without their rows if some of those were not collected. */
  take(results: readonly SqlResult[], keeper: RowKeeper, command: SqlApplyItem['command']): Returned {
    for (const result of results) if (result.kind === 'error') this.left -= result.message.length
    if (keeper.isGathering || !results.some(hasRows)) {
      if (keeper.isGathering) this.left -= keeper.held.memory
      return { result: results }
    }
    if (!results.some(({ kind }) => kind === 'error'))
      return { result: [], tooLarge: leftOpen(results) ? 'unknown' : 'applied' }
    const keptChanges = !('transaction' in command && command.transaction)
    const details = { reason: 'results-too-large', keptChanges } as const
    return {
      result: results.map((one) => (hasRows(one) ? { kind: 'error', message: NOT_RETURNED, details } : one)),
    }
  }
}

function hasRows({ kind }: AnySqlResult): boolean {
  return kind === 'rows' || kind === 'batch'
}
