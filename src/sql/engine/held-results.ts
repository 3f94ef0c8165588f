/**
 * Bounds the results that one call of `apply` holds for its callers. The limit is local to this node, so it never
 * changes what a request does, or whether it counts as failed: the caller only loses its rows.
 */
import { leftOpen } from '../batches/outcome.ts'
import type { RowKeeper } from '../statements/row-keeper.ts'
import type { AnySqlResult, SqlApplyItem, SqlResult } from '../types.ts'

/** A request always gets this much, so that ordinary ones do not suffer from a large one applied with them. */
const SMALL_BYTES = 256 * 1024
/** What an error takes beyond its message. */
const ERROR_BYTES = 160

interface Returned {
  readonly result: readonly SqlResult[]
  readonly tooLarge?: 'applied' | 'unknown'
}

export class HeldResults {
  left: number

  constructor(bytes = Infinity) {
    this.left = bytes
  }

  /** The memory for the next request's rows. */
  get available(): number {
    return Math.max(this.left, SMALL_BYTES)
  }

  /** Counts a request's results. If they do not fit, only their last error remains, by which replicas judge the request. */
  take(results: readonly SqlResult[], keeper: RowKeeper, command: SqlApplyItem['command']): Returned {
    const errors = results.filter((result) => result.kind === 'error')
    const errorBytes = errors.reduce((sum, { message }) => sum + ERROR_BYTES + 2 * message.length, 0)
    const hasAllRows = keeper.isGathering || !results.some(hasRows)
    if (hasAllRows && (errorBytes <= this.available || command.mode === 'query')) {
      this.left -= errorBytes + (keeper.isGathering ? keeper.held.memory : 0)
      return { result: results }
    }
    const result = errors.slice(-1)
    const isRolledBack = errors.length > 0 && command.mode !== 'load' && command.transaction
    if (isRolledBack) return { result }
    return { result, tooLarge: errors.length > 0 || leftOpen(results) ? 'unknown' : 'applied' }
  }
}

function hasRows({ kind }: AnySqlResult): boolean {
  return kind === 'rows' || kind === 'batch'
}
