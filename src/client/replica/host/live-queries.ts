/** Live queries on the local replica. Each runs again when its tables may have changed and its subscriber asks for an update. */
import {
  areListsEqual,
  differenceOf,
  type LiveChange,
  type RowList,
  type RowValues,
  rowListOf,
} from '../../../api/index.ts'
import { DebrosError, hasErrorCode, Waker } from '../../../base/index.ts'
import { TABLES_QUESTIONS, tablesRead } from '../../../sql/embedded.ts'
import type { SqlResult, SqlStatement } from '../../../sql/index.ts'
import { statement } from './local-tables.ts'
import type { Touched } from './replica-state.ts'

/** An update for one subscriber: all rows first, and then the changes since. */
export type LiveUpdate =
  | { readonly rows: readonly RowValues[]; readonly changes?: undefined }
  | { readonly rows?: undefined; readonly changes: readonly LiveChange[] }

/** After a slow run, the query pauses for this multiple of the run's duration. */
const THROTTLE_FACTOR = 10
const CHEAP_MS = 10

/**
 * Lists each table's foreign-key parents. They count as dependencies, because a change to a parent can cascade to the
 * table.
 */
const PARENTS = statement(
  `SELECT name, quote("table") FROM sqlite_schema, pragma_foreign_key_list(name) WHERE type = 'table'`,
)

interface LocalQuerySource {
  readonly read: (statements: readonly SqlStatement[]) => readonly SqlResult[]
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
}

export class LocalQuery {
  readonly #statement: SqlStatement
  readonly #init: LocalQuerySource
  readonly #signal: AbortSignal
  /**
   * The tables that the query reads. Undefined, so that any change reruns the query, if they are unknown or can change
   * without notification.
   */
  #tables: ReadonlySet<string> | undefined
  #seen: RowList | undefined
  #isDue = true
  readonly #waker = new Waker()
  /** The earliest time of the next run. */
  #nextRunMs = 0

  /** The query ends when the signal is aborted. */
  constructor(statement: SqlStatement, init: LocalQuerySource, signal: AbortSignal) {
    this.#statement = statement
    this.#init = init
    this.#signal = signal
    signal.addEventListener('abort', () => this.#waker.wake(), { once: true })
  }

  touch(touched: Touched): void {
    if (touched === 'all') this.#tables = undefined
    else if (this.#tables?.isDisjointFrom(touched) === true) return
    this.#isDue = true
    this.#waker.wake()
  }

  /** Resolves when the result has changed. Rejects with `FEED_QUERY_FAILED`. */
  async next(): Promise<LiveUpdate> {
    for (;;) {
      this.#signal.throwIfAborted()
      if (this.#isDue) {
        // Wait before a rerun, to coalesce changes that arrive together. The first run does not wait.
        if (this.#seen !== undefined)
          await this.#init.sleep(Math.max(0, this.#nextRunMs - performance.now()), this.#signal)
        this.#isDue = false
        const list = this.#runIfLoaded()
        if (list === undefined) continue
        const seen = this.#seen
        this.#seen = list
        if (seen === undefined) return { rows: list.rows }
        if (!areListsEqual(seen, list)) return { changes: differenceOf(seen, list) }
        continue
      }
      await this.#waker.next()
    }
  }

  /** Undefined while the query's tables are being downloaded. Their arrival touches all queries. */
  #runIfLoaded(): RowList | undefined {
    try {
      return this.#run()
    } catch (error) {
      if (hasErrorCode(error, 'REPLICA_NOT_COMPLETE') || hasErrorCode(error, 'REPLICA_DAMAGED'))
        return undefined
      throw error
    }
  }

  #run(): RowList {
    const schemaQueries = this.#tables === undefined ? [...TABLES_QUESTIONS, PARENTS] : []
    const beganMs = performance.now()
    const [result, ...answers] = this.#init.read([this.#statement, ...schemaQueries])
    if (result?.kind !== 'rows') {
      const { message, details } = result?.kind === 'error' ? result : { message: 'it returns no rows' }
      throw new DebrosError('FEED_QUERY_FAILED', `cannot subscribe to the query: ${message}`, { details })
    }
    if (answers.length > 0) {
      const { names, isSilent } = tablesRead(this.#statement.sql, answers)
      this.#tables = isSilent ? undefined : names
    }
    const tookMs = performance.now() - beganMs // including the rebase, which reruns all pending writes
    this.#nextRunMs = tookMs > CHEAP_MS ? performance.now() + tookMs * THROTTLE_FACTOR : 0
    return rowListOf(result.columns, result.values)
  }
}
