/**
 * Runs a batch's steps on a connection, whether for a log entry, a read or an open transaction. It wraps
 * `StatementRunner`, which filters each statement, seeds its randomness, enforces limits and records changes. This
 * layer adds strict argument binding, typed results, error codes, and the caller's session state.
 */
import type { SqlReason } from '../../base/index.ts'
import { alterColumnOf } from '../alter-column/alter-column.ts'
import { PackedStatement } from '../bytes/packed-statement.ts'
import { errorResult, RESULTS_TOO_LARGE, resultOfError, StatementError } from '../errors.ts'
import { SQL_RESULT_BYTES_MAX } from '../limits.ts'
import type {
  ResultColumn,
  SessionState,
  StatementDescription,
  StepError,
  StepResult,
  TypedValue,
} from '../portable/index.ts'
import { addsRules, CREATE_RULES_TABLE } from '../row-security/rules-table.ts'
import type { SqliteSession } from '../session/session.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { Statement } from '../sqlite/statement.ts'
import { ResultBudget } from '../statements/result-budget.ts'
import { NO_MEMORY_FOR_ROWS } from '../statements/row-keeper.ts'
import {
  actsOnConnection,
  isReadOnly,
  StatementRunner,
  type StatementRunnerInit,
} from '../statements/statement-runner.ts'
import type { Texts } from '../text/analysis-cache.ts'
import type { SqlSegment, SqlText } from '../text/sql-filter.ts'
import type { SqlErrorResult, SqlMode, SqlParameter, SqlStatement } from '../types.ts'
import { CARRIED, pragmasOf, SESSION_SETTINGS } from './plan.ts'
import { beginningOf, readsForeignKeys, withBackticks } from './step-text.ts'

export interface StepRunnerInit extends Omit<StatementRunnerInit, 'budget'> {
  readonly analyses: Texts
  /** The SQL analyses to use if the caller is restricted, see `SqliteSession.limit`. */
  readonly restricted?: Texts | undefined
  /**
   * Whether the steps run inside a transaction shared with other log entries. The sharing must not affect their
   * results.
   */
  readonly isShared?: boolean
  /**
   * The size limit for results. Only reads may set it, because all replicas must use the same limit for a log entry.
   * @default SQL_RESULT_BYTES_MAX
   */
  readonly resultBytesMax?: number | undefined
  /** Called for every row, including rows that the step's result omits. */
  readonly onRow?: (row: readonly TypedValue[]) => void
}

const NO_COUNTS = { rowsAffected: 0, lastInsertId: undefined }
export const NO_ROWS: StepResult = { kind: 'done', columns: [], values: [], ...NO_COUNTS }
const NO_ARGUMENTS = { positional: [], named: {} }
const DATA_VERBS = new Set(['select', 'values', 'insert', 'replace', 'update', 'delete', 'with'])

const HIDING = `SELECT 1 FROM temp.sqlite_schema
  WHERE name NOT GLOB 'sqlite_*' AND lower(name) IN (SELECT lower(name) FROM main.sqlite_schema)`
const TEMPORARY_ALONE =
  'a temporary object ends with its batch or transaction, so this one would be gone before the next statement; ' +
  'create it in the batch or transaction that uses it'
const TEMPORARY_LOST =
  'a temporary object of this stream has ended with its batch or transaction, and its name now means a permanent one; ' +
  'open a new connection, and drop such objects before the end'

/** The extended codes of SQLITE_CONSTRAINT, by their second byte. */
const CONSTRAINTS: Readonly<Record<number, string>> = {
  1: 'CHECK',
  3: 'FOREIGNKEY',
  5: 'NOTNULL',
  6: 'PRIMARYKEY',
  7: 'TRIGGER',
  8: 'UNIQUE',
  9: 'VTAB',
  10: 'ROWID',
  12: 'DATATYPE',
}

export class StepRunner {
  /** The error of the step that exhausted the budget. */
  timeout: StepError | undefined
  /** The errors of all steps so far, as cut by `#messages`. */
  readonly errors: StepError[] = []
  readonly #messages: ResultBudget
  #lastError: StepError | undefined
  readonly #connection: Connection
  protected readonly init: StepRunnerInit
  readonly #runner: StatementRunner
  /** The options of `#runner`. The mode is `query` in a transaction that began with READONLY. */
  readonly #options: StatementRunnerInit & { mode: SqlMode }
  #resultBytes = 0
  readonly #resultBytesMax: number
  readonly #settings: Record<string, number>
  /** Whether the steps come from a libSQL stream. Always false below feature level 6. */
  readonly #isStream: boolean
  readonly #extendsCodes: boolean
  #hasTemporary = false
  /** State of the current step. */
  #wantsRows = true
  #done = NO_ROWS
  #error: Error | undefined

  /**
   * Loads `state` into the connection, overwriting its counters. Settings other than `foreign_keys` stay in effect
   * until the connection is closed.
   */
  constructor(session: SqliteSession, state: SessionState, init: StepRunnerInit) {
    const { connection } = session
    const { foreign_keys: foreignKeys, strict_quotes: strictQuotes } = state.settings
    this.#isStream = strictQuotes === 1 && connection.tracksChanges
    this.#extendsCodes = this.#isStream && session.hasSetting('debros_extended_errors')
    this.#connection = connection
    this.init = init
    this.#resultBytesMax = init.resultBytesMax ?? SQL_RESULT_BYTES_MAX
    this.#messages = new ResultBudget(connection.featureLevel, Infinity)
    this.#settings = { ...state.settings }
    if (init.restricted === undefined) {
      session.useForeignKeys(foreignKeys === undefined ? undefined : foreignKeys === 1, this.#isStream)
      for (const name of pragmasOf(state)) connection.run(`PRAGMA ${name} = ${state.settings[name]}`)
      connection.keepChildren(state.settings.keeps_children === 1)
      if (state.settings.legacy_renames === 1) connection.run('PRAGMA legacy_alter_table = 1')
    }
    connection.sticky = state
    this.#options = {
      ...init,
      budget: new ResultBudget(connection.featureLevel, Infinity), // see `fatal` for the limit
      execute: (segment, compiled, statement) => this.#execute(segment, compiled, statement),
      onError: (error) => (this.#error = error),
    }
    this.#runner = new StatementRunner(connection, { get: (sql) => this.#textOf(sql) }, this.#options)
  }

  /**
   * The timeout error if a step timed out, and otherwise the last error. A later error must not hide a timeout, which
   * is the signal to stop a trial run (a first attempt with a tiny budget).
   */
  get failure(): StepError | undefined {
    return this.timeout ?? this.#lastError
  }

  /** The error, if any, that aborts the batch and rolls back all its steps. */
  get fatal(): SqlErrorResult | undefined {
    // Every replica has to build the results, so everything in them counts towards the size limit. Exceeding the limit
    // aborts the whole batch rather than one step, because a statement with RETURNING has already made its changes by
    // the time it yields rows.
    if (this.#resultBytes > this.#resultBytesMax) return errorResult(RESULTS_TOO_LARGE, 'results-too-large')
    if (this.init.keeper.isOutOfMemory) return errorResult(NO_MEMORY_FOR_ROWS, 'results-too-large')
    // In a shared transaction, any error is fatal: it may have ended the transaction, and the next step would then
    // autocommit.
    return this.init.isShared || this.#connection.ranOutOfMemory ? this.failure : undefined
  }

  get isInTransaction(): boolean {
    return this.init.isShared !== true && this.#connection.isInTransaction
  }

  get state(): SessionState {
    if ('defer_foreign_keys' in this.#settings) this.#readSetting('defer_foreign_keys') // commits reset it
    const hides = this.#hasTemporary && !this.isInTransaction && this.#connection.column(HIDING).length > 0
    return {
      ...this.#connection.sticky,
      settings: { ...this.#settings, ...(hides && { lost_temporary: 1 }) },
    }
  }

  /**
   * Runs one step. Its index `at` determines its random seed. Errors caused by the statement are returned as the
   * result; only other errors are thrown.
   */
  runAt(step: SqlStatement, at: number, wantsRows = true, isLast = false): StepResult {
    const text = this.#textOf(step.sql)
    this.#wantsRows = wantsRows
    let result = problemOf(text) ?? this.#checkTemporary(text, isLast) ?? this.#run(step, at, text)
    if (result.kind === 'error') {
      const kept = this.#messages.keep(result)
      this.errors.push(kept)
      // Before feature level 8, the whole message is counted, and hashed into the digest of a recorded step.
      if (this.#messages.countsAll) result = kept
      this.#lastError = result
      this.#resultBytes += result.message.length
    }
    if (!this.isInTransaction) this.#options.mode = this.init.mode
    this.#done = NO_ROWS // a draft would keep the rows until its next step
    return result
  }

  /**
   * Rejects steps that rely on temporary objects outliving their batch or transaction. The client of a libSQL stream
   * expects such objects to persist, but here they are dropped.
   */
  #checkTemporary({ segments: [segment] }: SqlText, isLast: boolean): StepError | undefined {
    if (!this.#isStream) return undefined
    if (this.#settings.lost_temporary === 1) return stepError('SQL_REFUSED', TEMPORARY_LOST, 'refused')
    if (segment?.session !== 'temporary') return undefined
    if (isLast && !this.isInTransaction) return stepError('SQL_REFUSED', TEMPORARY_ALONE, 'refused')
    this.#hasTemporary = true
    return undefined
  }

  rollBack(): void {
    this.#connection.rollBack()
    this.init.transactionChanges?.rolledBack()
  }

  describe(sql: string): StatementDescription | StepError {
    const text = this.#textOf(sql)
    const problem = problemOf(text)
    if (problem !== undefined) return problem
    const segment = text.segments[0] as SqlSegment // known to exist
    const bare = { kind: 'description', parameters: [], columns: [], isExplain: segment.explain } as const
    // Describe these statements without compiling them: a PRAGMA may take effect at compile time, and SQLite cannot
    // compile ALTER COLUMN.
    if ((segment.session && segment.session !== 'temporary') || alterColumnOf(this.#connection, segment))
      return { ...bare, isReadOnly: actsOnConnection(segment) }
    let compiled: Statement | undefined
    try {
      compiled = this.#connection.prepare(segment.sql, this.init.guard?.meter) as Statement // it is not empty
      const [parameters, columns] = [compiled.parameterNames(), columnsOf(segment, compiled)]
      return { ...bare, parameters, columns, isReadOnly: isReadOnly(segment, compiled) }
    } catch (error) {
      if (this.#connection.isOwnFault(error)) return errorOf(error, resultOfError(error))
      throw error
    } finally {
      compiled?.release()
    }
  }

  #run(step: SqlStatement, at: number, text: SqlText): StepResult {
    const segment = text.segments[0] as SqlSegment // known to exist
    const { analyses, restricted } = this.init
    if (restricted !== undefined && segment.verb === 'pragma') return NO_ROWS // see `foreignKeysOf`
    if (text.writesRules && restricted === undefined && addsRules({ statements: [step] }, analyses)) {
      const created = this.#attempt({ ...NO_ARGUMENTS, sql: CREATE_RULES_TABLE }, at)
      if (created !== undefined) return created
    }
    // Always use a plain BEGIN: there is no lock contention, and IMMEDIATE would write the first page of an empty
    // database.
    const beginning = segment.verb === 'begin' ? beginningOf(segment.sql) : undefined
    const counters = segment.explain ? this.#connection.sticky : undefined
    const error = this.#attempt(beginning ? { ...NO_ARGUMENTS, sql: 'BEGIN' } : step, at)
    if (counters !== undefined) this.#connection.sticky = counters // EXPLAIN of a write changes the counters
    if (segment.session === 'setting') this.#readSetting(segment.pragma)
    if (error === undefined && segment.session === 'setting') this.#overrideMark(segment.pragma)
    if (error === undefined && beginning === 'read-only') this.#options.mode = 'query'
    return error ?? this.#done
  }

  /** The caller's own PRAGMA replaces its mark, see {@link CARRIED}. */
  #overrideMark(name: string | undefined): void {
    if (name === 'foreign_keys') {
      if (this.isInTransaction) return // SQLite has ignored it
      this.#connection.keepChildren(false)
    }
    for (const { pragma, setting } of CARRIED) if (pragma === name) delete this.#settings[setting]
  }

  #attempt(statement: SqlStatement, at: number): StepError | undefined {
    this.#done = NO_ROWS
    this.#error = undefined
    const result = this.#runner.run(statement, at)
    if (result?.kind !== 'error') return undefined
    if (this.#error !== undefined) return errorOf(this.#error, result, this.#extendsCodes)
    // Roll back now: the budget is spent, so no later step could end the transaction.
    const isUndone = this.isInTransaction
    if (isUndone) this.rollBack()
    this.timeout = { ...(isUndone ? errorResult(result.message, 'timeout') : result), code: 'SQL_TIMEOUT' }
    return this.timeout
  }

  /**
   * Analyzes a step's SQL. In a batch, even restricted callers may send transaction control statements and `PRAGMA
   * foreign_keys`, because libSQL's clients add these.
   */
  #textOf(sql: string): SqlText {
    const { analyses, restricted } = this.init
    const text = analyses.get(sql)
    const [segment] = text.segments
    if (restricted === undefined || segment?.session === 'transaction') return text
    const setsKeys = segment?.session === 'setting' && segment.pragma === 'foreign_keys'
    return setsKeys ? text : restricted.get(sql)
  }

  /**
   * Copies a setting from the connection into the session state. Default values are omitted, because a stored setting
   * makes every later batch open a new connection.
   */
  #readSetting(name = ''): void {
    if (!SESSION_SETTINGS.has(name)) return
    const query = name === 'case_sensitive_like' ? "SELECT 'a' NOT LIKE 'A'" : `PRAGMA ${name}`
    const value = Number(this.#connection.column(query)[0])
    if (value === SESSION_SETTINGS.get(name)) delete this.#settings[name]
    else this.#settings[name] = value
  }

  #execute(segment: SqlSegment, compiled: Statement, statement: SqlStatement): void {
    const { keeper, keepStatements, onRow } = this.init
    const guard = this.#runner.guardFor(segment)
    // Reject double-quoted string literals by test-compiling the statement with backticks in place of double quotes,
    // since backticks can only quote identifiers. SQLite's own option for this is unsuitable: it would also affect
    // views and triggers, and what SQLite has cached about them.
    if (this.#settings.strict_quotes === 1 && DATA_VERBS.has(segment.verb) && segment.sql.includes('"'))
      this.#connection[keepStatements ? 'use' : 'useOnce'](withBackticks(segment), () => undefined)
    if (!(segment.explain && this.#connection.tracksChanges && hasNoArguments(statement)))
      bind(compiled, statement)
    let isRow = compiled.step(guard)
    const columns = columnsOf(segment, compiled)
    for (const { name, declaredType = '' } of columns) this.#resultBytes += name.length + declaredType.length
    const values: TypedValue[][] = []
    // Libraries save and restore this PRAGMA. If they read 1, they would remove the client's mark.
    const showsKeysOff = this.#settings.keeps_children === 1 && readsForeignKeys(segment.sql)
    for (; isRow; isRow = compiled.step(guard)) {
      if (!this.#wantsRows && onRow === undefined) continue
      this.#resultBytes += compiled.measureRow()
      if (this.#resultBytes > this.#resultBytesMax) break
      const bytes = compiled.rowBytes
      const isRead = keeper.readsAll || bytes <= keeper.room
      const row = !isRead ? undefined : showsKeysOff ? [0] : compiled.exactRow(Infinity, keeper.room)
      keeper.count(bytes, this.#wantsRows ? row : undefined)
      if (keeper.isOutOfMemory) break
      if (row === undefined) continue
      onRow?.(row)
      if (this.#wantsRows && keeper.isGathering) values.push(row)
    }
    const last = isReadOnly(segment, compiled) ? undefined : this.#connection.lastWrite
    // Only DML updates SQLite's change count. After any other statement, the count is stale.
    const rowsAffected = last !== undefined && DATA_VERBS.has(segment.verb) ? last.rowsAffected : 0
    const lastInsertId = last && BigInt(last.lastInsertId)
    this.#done = { kind: 'done', columns, values, rowsAffected, lastInsertId }
  }
}

function stepError(code: string, text: string, why?: SqlReason): StepError {
  return { ...errorResult(text, why), code }
}

function problemOf({ segments, refusal, isDenied }: SqlText): StepError | undefined {
  if (segments.length > 1) return stepError('SQL_MANY_STATEMENTS', 'the SQL text has more than one statement')
  if (refusal !== undefined) return stepError('SQL_REFUSED', refusal, isDenied ? 'denied' : 'refused')
  return segments.length === 0 ? stepError('SQL_NO_STATEMENT', 'the SQL text has no statement') : undefined
}

function errorOf(error: Error, { details }: SqlErrorResult, extendsCode = false): StepError {
  const primary = error instanceof StatementError ? error.code : 'SQLITE_CORRUPT'
  const kind =
    extendsCode && primary === 'SQLITE_CONSTRAINT' && CONSTRAINTS[(details?.extendedCode ?? 0) >> 8]
  const code = kind ? `${primary}_${kind}` : primary
  const message = code === 'SQLITE_READONLY' ? 'attempt to write a readonly database' : error.message
  // SQLite has no code for syntax errors.
  const isSyntax = error instanceof StatementError && error.reason === 'syntax'
  return { kind: 'error', code: isSyntax ? 'SQL_PARSE_ERROR' : code, message, details }
}

function columnsOf({ explain }: SqlSegment, compiled: Statement): ResultColumn[] {
  const types = explain ? [] : compiled.declaredTypes()
  return compiled.columnNames().map((name, i) => ({ name, declaredType: types[i] }))
}

function hasNoArguments({ positional, named }: SqlStatement): boolean {
  return positional.length + Object.keys(named).length === 0
}

/**
 * Binds the arguments strictly: every placeholder needs an argument, and vice versa. Argument names may include the
 * placeholder's prefix, such as `:`.
 */
function bind(compiled: Statement, statement: SqlStatement): void {
  const { named } = statement
  const unused = new Set(Object.keys(named))
  let bound = statement
  if (unused.size > 0) {
    const rest = statement.positional.toReversed()
    const positional = compiled.parameterNames().map((name = '?', i): SqlParameter => {
      const key = [name, name.slice(1)].find((one) => one !== '' && Object.hasOwn(named, one))
      if (key !== undefined) unused.delete(key)
      const value = key === undefined ? rest.pop() : named[key]
      if (value === undefined) throw invalidArguments(`there is no argument for parameter ${i + 1} (${name})`)
      return value
    })
    const [name] = unused
    if (name !== undefined) throw invalidArguments(`the statement has no parameter named ${name}`)
    bound = { ...statement, named: {}, positional: [...positional, ...rest] }
  }
  const wanted = compiled.parameterCount
  const given = bound instanceof PackedStatement ? bound.count : bound.positional.length
  if (given !== wanted) throw invalidArguments(`the statement takes ${wanted} arguments, but got ${given}`)
  compiled.bind(bound, 0)
}

function invalidArguments(message: string): StatementError {
  return new StatementError(message, { code: 'ARGS_INVALID', isOrFail: false })
}
