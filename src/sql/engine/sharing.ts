/** Decides which items of one call of `apply` can share a transaction, see `shared-transaction.ts`. */

import { SHARED_LEASES_LEVEL } from '../../base/index.ts'
import { foreignKeysOf, hasSettings, planOf } from '../batches/plan.ts'
import type { PragmaMarks } from '../batches/pragma-marks.ts'
import { plainRoleOf } from '../batches/step-text.ts'
import { isEstimated } from '../sqlite/execution-guard.ts'
import type { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlApplyItem, SqlCommand } from '../types.ts'
import type { EngineReadOptions } from './database-reads.ts'

/**
 * The maximum number of statements in a transaction that several commands share. The last command may overshoot the
 * limit. A higher limit would save little time.
 */
const SHARING_MAX = 256
/**
 * Running several commands in one transaction pays off if at least this many statements succeed between failures. A
 * failure is costly, because the earlier commands of that transaction must run again.
 */
const BREAK_EVEN_STATEMENTS = 32
/**
 * The backoff after a shared transaction fails: how many statements then run without sharing a transaction. It starts
 * at the minimum, and doubles with each failure up to the maximum.
 */
const ALONE_MIN = 32
const ALONE_MAX = 4096

/**
 * An item for the engine to apply. For a command of mode `query`, `isAbandoned` cancels it once no caller is waiting
 * for its results.
 */
export type EngineItem = SqlApplyItem & Pick<EngineReadOptions, 'isAbandoned'>

/** An item that may share a transaction. */
export interface SharingItem extends EngineItem {
  readonly command: SqlCommand
}

export class Sharing {
  readonly #analyses: AnalysisCache
  /** The number of statements that have run in shared transactions since a shared transaction last failed. */
  #sinceFailure = 0
  /** The backoff after frequent failures: how many more statements must run without sharing a transaction. */
  #aloneLeft = 0
  #penalty = 0

  constructor(analyses: AnalysisCache) {
    this.#analyses = analyses
  }

  /**
   * Takes the consecutive items, starting at `from`, that can run in one transaction. Returns them as `together` if
   * that is worthwhile, and otherwise as `alone`. If the first item cannot share a transaction, only that item is
   * returned.
   */
  take(
    items: readonly EngineItem[],
    from: number,
    pragmaMarks?: PragmaMarks,
  ): { readonly together: readonly SharingItem[] } | { readonly alone: readonly EngineItem[] } {
    const taken: SharingItem[] = []
    let statements = 0
    for (let at = from; at < items.length && statements < SHARING_MAX; at++) {
      const item = items[at] as EngineItem // in bounds
      if (!this.#canShare(item) || !usesSameConnection(taken, item) || pragmaMarks?.concerns(item.command))
        break
      taken.push(item)
      statements += item.command.statements.length
    }
    if (taken.length === 0) return { alone: items.slice(from, from + 1) }
    if (statements < 2) return { alone: taken }
    if (this.#aloneLeft <= 0) return { together: taken }
    this.#aloneLeft -= statements
    return { alone: taken }
  }

  succeeded(items: readonly SharingItem[]): void {
    this.#sinceFailure += statementsIn(items)
  }

  /**
   * Records a failed shared transaction, and adjusts the backoff. `before` holds the items that succeeded before the
   * failure.
   */
  failed(before: readonly SharingItem[]): void {
    const isWorthIt = this.#sinceFailure + statementsIn(before) >= BREAK_EVEN_STATEMENTS
    this.#penalty = isWorthIt ? 0 : Math.min(Math.max(ALONE_MIN, 2 * this.#penalty), ALONE_MAX)
    this.#aloneLeft = this.#penalty
    this.#sinceFailure = 0
  }

  #canShare(item: EngineItem): item is SharingItem {
    const { command } = item
    if (command.mode === 'load' || command.mode === 'query') return false
    if (command.device !== undefined || command.deviceSeed !== undefined) return false
    if (command.caller !== undefined || command.qualifyColumns === true || !isEstimated(command)) return false
    if (hasSettings(command) || (command.rejection ?? command.skippedParts) !== undefined) return false
    if (isPlainCommit(command)) return true
    let before: string | undefined // the previous statement's SQL, which a bulk import repeats for every row
    return command.statements.every(({ sql }) => {
      const isPlain = sql === before || this.#analyses.get(sql).isPlainWrite
      before = sql
      return isPlain
    })
  }
}

/** Whether the command replays a transaction of plain statements, whose BEGIN and COMMIT can be left out. */
function isPlainCommit({ batch, statements, featureLevel = 0 }: SqlCommand): boolean {
  if (batch === undefined || featureLevel < SHARED_LEASES_LEVEL || planOf(batch).replay === undefined)
    return false
  const last = statements.length - 1
  return statements.every(
    (step, at) => plainRoleOf(step) === (at === 0 ? 'begin' : at === last ? 'commit' : 'data'),
  )
}

function usesSameConnection([first]: readonly SharingItem[], { command }: SharingItem): boolean {
  if (first === undefined) return true
  return (
    first.command.namespace === command.namespace && foreignKeysOf(first.command) === foreignKeysOf(command)
  )
}

function statementsIn(items: readonly SharingItem[]): number {
  return items.reduce((sum, { command }) => sum + command.statements.length, 0)
}
