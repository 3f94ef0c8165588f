/**
 * Runs the statements of migrations, either as a dry run on a draft (an uncommitted transaction) or through the log.
 *
 * The DROP TABLE in a table rebuild never cascades: foreign keys are turned off before the transaction begins, and a
 * migration cannot turn them back on, because SQLite ignores `PRAGMA foreign_keys` inside a transaction.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type BatchResponse,
  type BatchService,
  queryResultOfStep,
  type RowValues,
  toStatement,
} from '../../api/index.ts'
import { Backoff, DebrosError } from '../../base/index.ts'
import {
  type BatchStep,
  BEGIN_REHEARSAL,
  NEW_SESSION,
  PROBE_COMMENT,
  quoteIdentifier,
  type SessionState,
  type StepCondition,
  type StepError,
  type StepResult,
} from '../../sql/portable/index.ts'

export interface MigrationStep {
  readonly sql: string
  /** The step's file and line, for error messages. If set, the step's result rows are not returned. */
  readonly place?: string
}

const IN_TRANSACTION: StepCondition = { type: 'not', cond: { type: 'is_autocommit' } }
/**
 * Errors after which a dry run is retried. Either the node running it failed, or that node has too many open
 * transactions because many migration runners started together.
 */
const RERUN = new Set(['TRANSACTION_EXPIRED', 'TRANSACTION_BUSY', 'SQL_BUSY'])
const ATTEMPTS_MAX = 8
const BACKOFF = { delayMs: 150, delayMaxMs: 10_000 }

export class MigrationConnection {
  readonly #batches: BatchService
  readonly #initial: SessionState
  #last: Omit<BatchResponse, 'results'>

  /**
   * `strictQuotes` stops SQLite from treating an unknown double-quoted "column" as a string. Without it, a table
   * rebuild that copies a missing column fills every row with the column's name.
   */
  constructor(batches: BatchService, strictQuotes: boolean) {
    this.#batches = batches
    this.#initial = { ...NEW_SESSION, settings: { foreign_keys: 0, strict_quotes: Number(strictQuotes) } }
    this.#last = { state: this.#initial }
  }

  /**
   * Runs `work` as a dry run, on a draft transaction that is then discarded. If the node loses the draft, `work` is
   * retried.
   */
  async onDraft<T>(work: () => Promise<T>, attempt = 1, backoff = new Backoff(BACKOFF)): Promise<T> {
    try {
      await this.rows(BEGIN_REHEARSAL)
      return await work()
    } catch (cause) {
      if (!(cause instanceof DebrosError)) throw cause
      // Rethrow with the outcome `not-applied`: a dry run commits nothing, even if a response was lost.
      if (!RERUN.has(cause.code) || attempt === ATTEMPTS_MAX)
        throw new DebrosError(cause.code, cause.message, { details: cause.details, cause })
    } finally {
      const { transaction } = this.#last
      this.#last = { state: this.#initial }
      if (transaction) await this.#batches.abandon(transaction, { timeoutMs: 1_000 }).catch(() => {})
    }
    await sleep(backoff.next())
    return await this.onDraft(work, attempt + 1, backoff)
  }

  async rows<Row = RowValues>(sql: string): Promise<readonly Row[]> {
    const [result] = checked([{ sql }], await this.#send([toStatement(sql)]))
    return queryResultOfStep(result).rows as Row[] // the caller knows its columns
  }

  /**
   * Runs queries that each select one number. Returns that number, or SQLite's error message if the query does not
   * compile.
   */
  async counts(queries: readonly string[]): Promise<(number | string)[]> {
    return (await this.#send(queries.map((sql) => toStatement(PROBE_COMMENT + sql)))).map((result) => {
      if (result.kind !== 'error') return Number(queryResultOfStep(result).values[0]?.[0])
      if (result.code === 'SQLITE_ERROR') return result.message
      throw errorOf(result)
    })
  }

  /** Runs steps in the dry-run transaction, and throws the first error. */
  async run(steps: readonly MigrationStep[]): Promise<readonly StepResult[]> {
    return checked(steps, await this.#send(chained(steps, IN_TRANSACTION)))
  }

  /**
   * Resets the PRAGMA settings and temporary objects that a migration left in the dry-run transaction, because a real
   * commit would also discard them.
   */
  async reset(): Promise<void> {
    const temporary = await this.rows<{ type: string; name: string }>(
      "SELECT type, name FROM sqlite_temp_schema WHERE name NOT GLOB 'sqlite_*'",
    )
    // The session state lists only non-default settings, so flipping each one restores its default.
    const changed = Object.entries(this.#last.state.settings).filter(
      ([name]) => !(name in this.#initial.settings),
    )
    await this.run([
      ...temporary.map(({ type, name }) => ({ sql: `DROP ${type} IF EXISTS temp.${quoteIdentifier(name)}` })),
      ...changed.map(([name, value]) => ({ sql: `PRAGMA ${name} = ${1 - value}` })),
    ])
  }

  /**
   * Applies the steps atomically, as one log entry. Unlike the commit of an interactive transaction, this cannot
   * conflict with other writes.
   */
  async commit(body: readonly MigrationStep[], place: string, timeoutMs: number): Promise<void> {
    const all = [{ sql: 'BEGIN', place }, ...body, { sql: 'COMMIT', place }]
    const steps = [...chained(all), { ...toStatement('ROLLBACK'), condition: IN_TRANSACTION }]
    checked(all, (await this.#batches.run({ steps, state: this.#initial }, { timeoutMs })).results)
  }

  async #send(steps: readonly BatchStep[]): Promise<readonly StepResult[]> {
    if (steps.length === 0) return []
    const { results, ...last } = await this.#batches.run({ ...this.#last, steps })
    this.#last = last
    return results
  }
}

/**
 * Builds a batch in which each step after the first runs only if the previous step succeeded and left the transaction
 * open.
 */
function chained(steps: readonly MigrationStep[], first?: StepCondition): BatchStep[] {
  return steps.map(({ sql, place }, at) => ({
    ...toStatement(sql),
    wantsRows: place === undefined,
    condition: at === 0 ? first : { type: 'and', conds: [{ type: 'ok', step: at - 1 }, IN_TRANSACTION] },
  }))
}

function checked(steps: readonly MigrationStep[], results: readonly StepResult[]): readonly StepResult[] {
  for (const [at, { place }] of steps.entries()) {
    const result = results[at]
    if (result?.kind === 'error') throw errorOf(result, place)
    if (result?.kind !== 'done') throw new DebrosError('SQL_FAILED', 'a statement has ended the transaction')
  }
  return results
}

function errorOf({ code, message }: StepError, place?: string): DebrosError {
  return new DebrosError(code, place === undefined ? message : `${place}: ${message}`)
}
