/**
 * Runs the statements of migrations, on a draft or through the log. Foreign keys are off before a transaction begins, and
 * SQLite ignores a file's own `PRAGMA foreign_keys` within it. So the DROP TABLE of a rebuild never cascades.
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
  quoteIdentifier,
  type SessionState,
  type StepCondition,
  type StepError,
  type StepResult,
} from '../../sql/portable/index.ts'

export interface MigrationStep {
  readonly sql: string
  /** The file and line, for errors. Only steps without a `place` return rows. */
  readonly place?: string
}

const IN_TRANSACTION: StepCondition = { type: 'not', cond: { type: 'is_autocommit' } }
/** Retryable errors: the draft's node failed, or has too many drafts because many runners started together. */
const RERUN = new Set(['TRANSACTION_EXPIRED', 'TRANSACTION_BUSY', 'SQL_BUSY'])
const ATTEMPTS_MAX = 8
const BACKOFF = { delayMs: 150, delayMaxMs: 10_000 }

export class MigrationConnection {
  readonly #batches: BatchService
  readonly #initial: SessionState
  #last: Omit<BatchResponse, 'results'>

  /** Without `strictQuotes`, a rebuild that copies a missing "column" fills every row with that name. */
  constructor(batches: BatchService, strictQuotes: boolean) {
    this.#batches = batches
    this.#initial = { ...NEW_SESSION, settings: { foreign_keys: 0, strict_quotes: Number(strictQuotes) } }
    this.#last = { state: this.#initial }
  }

  /** The calls of `work` run on a draft, which is then discarded. If the draft is lost, `work` runs again. */
  async onDraft<T>(work: () => Promise<T>, attempt = 1, backoff = new Backoff(BACKOFF)): Promise<T> {
    try {
      await this.rows(BEGIN_REHEARSAL)
      return await work()
    } catch (cause) {
      if (!(cause instanceof DebrosError)) throw cause
      // Nothing can have been applied, even if a response was lost.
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

  /** Returns the number that each query selects, or SQLite's reason for not compiling it. */
  async counts(queries: readonly string[]): Promise<(number | string)[]> {
    return (await this.#send(queries.map((sql) => toStatement(sql)))).map((result) => {
      if (result.kind !== 'error') return Number(queryResultOfStep(result).values[0]?.[0])
      if (result.code === 'SQLITE_ERROR') return result.message
      throw errorOf(result)
    })
  }

  /** Runs steps on the draft, and throws the first error. */
  async run(steps: readonly MigrationStep[]): Promise<readonly StepResult[]> {
    return checked(steps, await this.#send(chained(steps, IN_TRANSACTION)))
  }

  /** Removes the settings and temporary objects that a file has left on the draft, as its commit will. */
  async reset(): Promise<void> {
    const temporary = await this.rows<{ type: string; name: string }>(
      "SELECT type, name FROM sqlite_temp_schema WHERE name NOT GLOB 'sqlite_*'",
    )
    // The state lists only settings that differ from their defaults.
    const changed = Object.entries(this.#last.state.settings).filter(
      ([name]) => !(name in this.#initial.settings),
    )
    await this.run([
      ...temporary.map(({ type, name }) => ({ sql: `DROP ${type} IF EXISTS temp.${quoteIdentifier(name)}` })),
      ...changed.map(([name, value]) => ({ sql: `PRAGMA ${name} = ${1 - value}` })),
    ])
  }

  /** Applies all steps or none, as one log entry. Unlike a draft's commit, it cannot conflict with other writes. */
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

/** Each later step runs only if the one before it succeeded, and left the transaction open. */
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
