/**
 * Runs the statements of one request and builds their results, which depend on the endpoint as they do in
 * rqlite:
 *
 *   statement         execute                          query   request
 *   read              last insert id, rows affected    rows    rows
 *   write             last insert id, rows affected    error   last insert id, rows affected
 *   with RETURNING    rows                             error   rows
 *
 * A string may hold several statements. They run in order until one fails, and the result is that of the
 * last.
 */
import { KEPT } from '../../base/index.ts'
import { alterColumn, alterColumnOf } from '../alter-column/alter-column.ts'
import { PackedStatement } from '../bytes/packed-statement.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import type { BoundScope } from '../conflicts/device-scope.ts'
import {
  crashedIn,
  Interrupted,
  LATE_FOREIGN_KEYS,
  resultOfError,
  resultsTooLarge,
  StatementError,
  StepsInDoubt,
} from '../errors.ts'
import { standAlone } from '../legacy/index.ts'
import { isTyped } from '../portable/index.ts'
import type { RowSecurity } from '../row-security/row-security.ts'
import { keepingRules } from '../row-security/schema-change.ts'
import type { ChangeKeeping, TransactionChanges } from '../session/change-keeping.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import type { Statement } from '../sqlite/statement.ts'
import { recordingColumns } from '../sync/column-history.ts'
import type { Texts } from '../text/analysis-cache.ts'
import type { SqlSegment, SqlText } from '../text/sql-filter.ts'
import type { SqlErrorResult, SqlMode, SqlResult, SqlStatement, SqlValue } from '../types.ts'
import type { ResultBudget } from './result-budget.ts'
import { NO_MEMORY_FOR_ROWS, type RowKeeper } from './row-keeper.ts'

/**
 * The statement that runs in place of a client's `PRAGMA optimize`. By default, SQLite considers only tables that the
 * connection has used, and this new connection has used none. The mask makes it consider every table that has indexes
 * without statistics.
 */
const OPTIMIZE = 'PRAGMA optimize = 0x10002'

/** Matches the `foreign_keys` PRAGMA, but not `defer_foreign_keys`, which is meant for use in transactions. */
const FOREIGN_KEYS = /\bforeign_keys\b/i
/** The usual values of a boolean PRAGMA, and how SQLite reports each. */
const SWITCH: ReadonlyMap<string | undefined, string> = new Map([
  ...['0', 'off', 'no', 'false'].map((value) => [value, '0'] as const),
  ...['1', 'on', 'yes', 'true'].map((value) => [value, '1'] as const),
])

/** The size of a chunk of streamed rows. Small enough for the receiver to do other work between chunks. */
const HAND_OVER_BYTES = 128 * 1024

export interface StatementRunnerInit {
  readonly mode: SqlMode
  /** Individually reject statements that use session state (such as BEGIN), as feature level 0 requires. @default false */
  readonly refusesSession?: boolean
  /**
   * Decides which rows to collect, so a result's values may be incomplete. Uncollected rows are still stepped through,
   * because whether a statement fails must not depend on who waits for its result.
   */
  readonly keeper: RowKeeper
  /**
   * Whether to use the statement cache. Must be false if the request changes the schema, or else the cache's contents
   * could affect which error is reported.
   */
  readonly keepStatements: boolean
  /** The random seed for a statement at this position in the request. */
  readonly seed: (statement: number, segment: number) => Uint32Array
  /** The seed for primary keys that a statement omits. @default the next rowid */
  readonly keys?: ((statement: number, segment: number) => Uint32Array) | undefined
  /** The clock for timing statements. */
  readonly elapsedMs: () => number
  /** Stops statements that take too long. Its `begin` must already have been called. @default no limit */
  readonly guard?: ExecutionGuard | undefined
  /** Whether the whole request runs as one transaction. @default autocommit */
  readonly isTransaction?: boolean
  /**
   * Returns the number of writes to the database file. Before feature level 6, this count is used to infer whether a
   * failed statement left changes behind. Undefined if a failure rolls everything back.
   */
  readonly writes?: (() => number) | undefined
  /** The table that each column of a statement comes from, if known. @default unknown */
  readonly origins?: ((sql: string) => readonly (string | undefined)[]) | undefined
  /** The remaining memory for the request's results. */
  readonly budget: ResultBudget
  /**
   * Receives rows in chunks as they accumulate. The result then contains only the remaining rows. @default the result
   * contains all rows
   */
  readonly handOver?: ((values: SqlValue[][], columns: Columns) => void) | undefined
  /** Enforces row-level security on a restricted caller's writes. */
  readonly rowSecurity?: RowSecurity | undefined
  /** Confines a sync client's statements to the data that it replicates. */
  readonly scope?: BoundScope | undefined
  /** Notified of rollbacks, if changes are captured. */
  readonly changes?: ChangeKeeping | undefined
  /** Tracks rollbacks for change capture, if statements may begin and end transactions. */
  readonly transactionChanges?: TransactionChanges | undefined
  /** A hook with which batches bind and run each compiled statement themselves. The runner's own result is then empty. */
  readonly execute?: (segment: SqlSegment, compiled: Statement, statement: SqlStatement) => void
  /** Called with the exception behind each error result, except for timeouts. */
  readonly onError?: (error: Error) => void
}

export class StatementRunner {
  readonly #connection: Connection
  readonly #analyses: Texts
  readonly #init: StatementRunnerInit
  /** When the last statement ended, unless it failed. */
  #endedMs: number | undefined
  /** The previous SQL text, if it qualifies for the fast path {@link #runAgain}. */
  #repeatable: string | undefined
  /**
   * The connection's `changeClock` when the latest SQL text began (`#textBegun`), and when the latest statement within
   * that text began (`#segmentBegun`).
   */
  #textBegun = 0
  #segmentBegun = 0
  /** The number of writes to the database file before the latest SQL text began. */
  #writesBefore: number | undefined
  /** Whether the request has had a `PRAGMA foreign_keys = OFF`. */
  #hasAskedKeysOff = false

  constructor(connection: Connection, analyses: Texts, init: StatementRunnerInit) {
    this.#connection = connection
    this.#analyses = analyses
    this.#init = init
  }

  /**
   * Runs the statement at position `at` of the request. Returns undefined for an empty string, which has no
   * result, and once the request has to be undone for its results. Throws only errors that are not the statement's fault.
   */
  run(statement: SqlStatement, at: number): SqlResult | undefined {
    const { budget, mode } = this.#init
    if (statement.sql === '' || (budget.isExceeded && mode !== 'query')) return undefined
    this.#textBegun = this.#segmentBegun = this.#connection.changeClock
    this.#writesBefore = this.#init.writes?.()
    if (this.#init.guard?.isSpent) return this.#timeout(statement)
    try {
      const isRepeated = statement.sql === this.#repeatable && statement instanceof PackedStatement
      return (isRepeated ? this.#runAgain(statement, at) : undefined) ?? this.#run(statement, at)
    } catch (error) {
      if (error instanceof Interrupted) return this.#timeout(statement)
      if (!this.#connection.isOwnFault(error)) throw crashedIn(statement, error)
      this.#init.onError?.(error)
      return budget.keep(this.#failure(error))
    }
  }

  /**
   * Whether any change made by the last SQL text is still in effect. Before feature level 6, this is inferred from
   * writes to the database file.
   */
  get keptChanges(): boolean {
    const connection = this.#connection
    if (connection.tracksChanges) return connection.hasChangedSince(this.#textBegun)
    return this.#init.writes?.() !== this.#writesBefore
  }

  #failure(error: Error): SqlErrorResult {
    const connection = this.#connection
    const { keptChanges } = this
    const isOrFail = error instanceof StatementError && error.isOrFail === true
    const isPartial = connection.tracksChanges
      ? connection.hasChangedSince(this.#segmentBegun, 'committed')
      : isOrFail && keptChanges
    const mayBePending = !connection.tracksChanges && isOrFail && connection.isInTransaction
    return resultOfError(error, keptChanges || mayBePending, isPartial ? error.message + KEPT : error.message)
  }

  /** Builds the result for a timeout. As in rqlite, the message depends on whether the statement reads or writes. */
  #timeout({ sql }: SqlStatement): SqlResult {
    const { guard, mode } = this.#init
    if (guard?.isEstimate) throw new StepsInDoubt()
    const isRead = (): boolean => this.#analyses.get(sql).segments.every(({ effect }) => effect !== 'write')
    const isQuery = mode === 'query' || (mode === 'request' && isRead())
    return resultOfError(new Interrupted(), this.keptChanges, isQuery ? 'query timeout' : 'execute timeout')
  }

  /**
   * The fast path of {@link #run}, for the rows of a bulk insert. Returns undefined, with no effect, if it does not
   * apply.
   */
  #runAgain(statement: PackedStatement, at: number): SqlResult | undefined {
    const compiled = this.#connection.prepareToKeep(statement.sql, this.#init.guard?.meter)
    if (compiled?.parameterCount !== statement.count) return undefined
    const startedMs = this.#startedMs()
    try {
      this.#seed(at, 0)
      compiled.bindBriefly(statement)
      compiled.step(this.#init.guard)
      const { lastInsertId, rowsAffected } = this.#connection.lastWrite
      return { kind: 'write', lastInsertId, rowsAffected, time: this.#secondsSince(startedMs) }
    } finally {
      compiled.release()
    }
  }

  /** Whether repeats of this SQL text qualify for the fast path {@link #runAgain}, given the outcome of its first run. */
  #isRepeatable({ isPlainWrite, segments }: SqlText, { kind }: Outcome): boolean {
    const { changes, isTransaction, keepStatements, mode, rowSecurity, scope } = this.#init
    const isSimple = kind === 'write' && isPlainWrite && segments.length === 1 && !rowSecurity && !scope
    const needsNothing = !this.#isRecorded || changes?.needsNothing === true
    return isSimple && needsNothing && keepStatements && isTransaction === true && mode !== 'query'
  }

  /** Returns the statement's start time. Usually reuses the previous statement's end time, to save a clock read. */
  #startedMs(): number {
    if (!this.#init.keeper.isWanted) return 0
    const startedMs = this.#endedMs ?? this.#init.elapsedMs()
    this.#endedMs = undefined
    return startedMs
  }

  /** Ends a statement's timing. Skips reading the clock if no caller wants the result. */
  #secondsSince(startedMs: number): number {
    if (!this.#init.keeper.isWanted) return 0
    const endedMs = this.#init.elapsedMs()
    this.#endedMs = endedMs
    return (endedMs - startedMs) / 1000
  }

  #run(statement: SqlStatement, at: number): SqlResult {
    const startedMs = this.#startedMs()
    const text = this.#analyses.get(statement.sql)
    const refusal = this.#init.refusesSession === true ? text.refusalAtFirstLevel : text.refusal
    if (refusal !== undefined)
      throw new StatementError(refusal, { reason: text.isDenied ? 'denied' : 'refused' })
    const { segments } = text
    const last = segments.length - 1
    // This runs for every row of a large import, so it creates as few objects as possible.
    let outcome: Outcome & { time?: number } = { kind: 'empty' }
    const parameters = new Parameters(statement)
    for (let i = 0; i <= last; i++) {
      const place = { segment: segments[i] as SqlSegment, at, i, isLast: i === last } // in bounds
      const isPlain = this.#init.rowSecurity === undefined && !place.segment.reshapes
      const before = this.#init.scope?.write && this.#connection.sticky.totalChanges
      outcome = isPlain ? this.#runOnce(place, parameters) : this.#runUnderRules(place, parameters)
      if (before !== undefined) this.#check(place, before)
    }
    this.#repeatable = this.#isRepeatable(text, outcome) ? statement.sql : undefined
    outcome.time = this.#secondsSince(startedMs)
    return outcome as SqlResult // `time` has been set
  }

  /**
   * Checks the effects of one statement of a sync client's write. If `total_changes()` is unchanged, the statement
   * changed no rows, and `changes()` is left over from an earlier one.
   */
  #check({ segment, at, i }: Place, totalBefore: bigint): void {
    const { guard, scope } = this.#init
    const { changes, totalChanges } = this.#connection.sticky
    const count = segment.effect === 'read' || totalChanges === totalBefore ? 0 : Number(changes)
    scope?.write?.end(at, i, count, (sql) => {
      const { refusal } = this.#analyses.get(sql)
      if (refusal !== undefined) throw new StatementError(refusal, { reason: 'refused' })
      const query = this.#connection.prepare(sql, guard?.meter)
      try {
        let rows = 0
        while (query?.step(guard)) rows++ // only count: never decode client-chosen values
        return rows
      } finally {
        query?.release()
      }
    })
  }

  #runOnce(place: Place, parameters: Parameters): Outcome {
    const isRecorded = this.#isRecorded || place.segment.reshapes
    return isRecorded ? this.#runRecorded(place, parameters) : this.#runSeeded(place, parameters)
  }

  #runUnderRules(place: Place, parameters: Parameters): Outcome {
    const { guard, mode, rowSecurity } = this.#init
    const { taken } = parameters
    const run = (): Outcome => {
      parameters.taken = taken
      return this.#runOnce(place, parameters)
    }
    if (rowSecurity !== undefined) return rowSecurity.verified(this.#connection, guard, run)
    return mode === 'query' ? run() : keepingRules(this.#connection, place.segment, run)
  }

  #runSeeded({ segment, at, i, isLast }: Place, parameters: Parameters): Outcome {
    this.#seed(at, i)
    this.#segmentBegun = this.#connection.changeClock
    const { scope } = this.#init
    if (scope === undefined) return this.#runSegment(segment, parameters, isLast)
    scope.write?.begin(at, i)
    return scope.within(() => this.#runSegment(segment, parameters, isLast))
  }

  #seed(statement: number, segment: number): void {
    const { keys, seed } = this.#init
    this.#connection.seed(seed(statement, segment))
    if (keys !== undefined) this.#connection.drawKeys(keys(statement, segment))
  }

  get #isRecorded(): boolean {
    return this.#init.changes !== undefined || this.#init.transactionChanges !== undefined
  }

  #runRecorded(place: Place, parameters: Parameters): Outcome {
    const { changes, mode, transactionChanges } = this.#init
    const run = (): Outcome => this.#runSeeded(place, parameters)
    const runCaptured = (): Outcome =>
      changes === undefined ? run() : this.#record(changes, place.segment, run)
    const runRecorded = (): Outcome =>
      mode === 'query'
        ? runCaptured()
        : recordingColumns(this.#connection, place.segment, this.#init, runCaptured)
    return transactionChanges?.around(place.segment, runRecorded) ?? runRecorded()
  }

  #record(changes: ChangeKeeping, segment: SqlSegment, run: () => Outcome): Outcome {
    const { recorder } = changes
    const { mark } = recorder
    try {
      return changes.around(segment, run)
    } catch (error) {
      this.#undoFailed(recorder, mark, error)
      throw error
    }
  }

  /**
   * Discards the changes captured for a failed statement, unless the statement left them in the database, as OR FAIL
   * does. If the request is one transaction, everything is rolled back anyway.
   */
  #undoFailed(recorder: ChangeRecorder, mark: number, error: unknown): void {
    if (recorder.mark <= mark) return
    const connection = this.#connection
    // Older SQLite builds cannot report whether a failed statement left changes, so this is guessed. The guess misses
    // rows that SQLite could not undo for lack of a statement journal. It must not be corrected, because it affects the
    // snapshots of those feature levels.
    const guess = (): boolean =>
      (error instanceof StatementError ? error.isOrFail : undefined) ?? connection.sticky.changes !== 0n
    if (!(connection.tracksChanges ? connection.hasChangedSince(this.#segmentBegun) : guess()))
      recorder.undo(mark)
  }

  #runSegment(given: SqlSegment, parameters: Parameters, isLast: boolean): Outcome {
    if (given.session === 'tuning') return { kind: 'empty' }
    this.#checkTransaction(given)
    const segment = given.session === 'optimize' ? { ...given, sql: OPTIMIZE } : given
    const outcome = this.#needsOwnTransaction(segment)
      ? standAlone(this.#connection, this.#init.guard?.meter, () =>
          this.#runCompiled(segment, parameters, isLast),
        )
      : this.#runCompiled(segment, parameters, isLast)
    return outcome ?? { kind: 'empty' }
  }

  #runCompiled(segment: SqlSegment, parameters: Parameters, isLast: boolean): Outcome | undefined {
    const { execute, guard, keepStatements, mode } = this.#init
    const change = alterColumnOf(this.#connection, segment)
    if (change !== undefined) {
      if (mode === 'query') throw writeInQuery()
      alterColumn(this.#connection, change, this.#init)
      return written(this.#connection)
    }
    // PRAGMAs cannot be cached, because they may take effect at compile time. EXPLAIN is not worth caching.
    const isRepeatable = keepStatements && !segment.explain && segment.verb !== 'pragma'
    const compiled = isRepeatable
      ? this.#connection.prepareToKeep(segment.sql, guard?.meter)
      : this.#connection.prepare(segment.sql, guard?.meter)
    if (compiled === undefined) return undefined
    // Hide memory addresses in EXPLAIN output, because a log entry's results are replicated state. Entries before
    // feature level 5 replay unchanged.
    compiled.hidesAddresses = segment.explain && mode !== 'query' && this.#connection.hasRowSecurity
    try {
      if (mode === 'query' && !isReadOnly(segment, compiled)) throw writeInQuery()
      if (execute !== undefined) return void execute(segment, compiled, parameters.statement)
      parameters.bind(compiled, mode === 'execute' || segment.effect !== 'read')
      return this.#step(segment, compiled, isLast, parameters.statement)
    } finally {
      compiled.release()
    }
  }

  /**
   * If the whole request is one transaction, rejects a statement that would end the transaction or that only works
   * outside one.
   */
  #checkTransaction({ pragma, session, sql, value, verb }: SqlSegment): void {
    if (this.#init.isTransaction !== true) return
    const wanted = pragma === 'foreign_keys' ? SWITCH.get(value) : undefined
    this.#hasAskedKeysOff ||= wanted === '0'
    if (!this.#connection.isInTransaction) return
    if (session === 'transaction' && verb !== 'begin') {
      const what = verb === 'rollback' ? 'roll back' : 'commit'
      throw new StatementError(`cannot ${what} - the transaction is that of the whole request`, {
        reason: 'refused',
      })
    }
    // Before feature level 8, a comment that mentions the PRAGMA counts too.
    const setsKeys = value === undefined ? FOREIGN_KEYS.test(sql) : pragma === 'foreign_keys'
    if (session !== 'setting' || !setsKeys) return
    // SQLite ignores the PRAGMA here. That is harmless if it asks for what is in force, or is the ON that closes a
    // table rebuild. After any other, a DROP would cascade, or writes would go unchecked.
    if (wanted === '1' && this.#hasAskedKeysOff) return
    if (wanted !== undefined && wanted === this.#connection.column('PRAGMA foreign_keys')[0]) return
    throw new StatementError(LATE_FOREIGN_KEYS, { reason: 'late-foreign-keys' })
  }

  /**
   * Returns the guard that may interrupt this statement. A statement must not be interrupted after it has committed,
   * and only the work meter inside SQLite guarantees that. So statements that commit are guarded by the meter or not at
   * all: VACUUM (which cannot run in a transaction) and, from feature level 5 on, COMMIT and RELEASE.
   */
  guardFor(segment: SqlSegment): ExecutionGuard | undefined {
    const commits =
      segment.verb === 'vacuum' || (actsOnConnection(segment) && this.#connection.hasRowSecurity)
    return commits ? this.#init.guard?.meter : this.#init.guard
  }

  /**
   * Whether an autocommit write must be wrapped in an explicit transaction, see `standAlone`. Unnecessary from feature
   * level 6 on, where SQLite itself begins, commits and rolls back.
   */
  #needsOwnTransaction(segment: SqlSegment): boolean {
    const { guard, mode, isTransaction } = this.#init
    if (guard === undefined || guard.isEstimate || isTransaction || mode === 'query') return false
    if (this.#connection.tracksChanges || segment.effect === 'read' || segment.verb === 'vacuum') return false
    return !this.#connection.isInTransaction && !actsOnConnection(segment)
  }

  #step(segment: SqlSegment, compiled: Statement, isLast: boolean, statement: SqlStatement): Outcome {
    const { mode } = this.#init
    const guard = this.guardFor(segment)
    let isRow = compiled.step(guard)
    if (compiled.columnCount === 0) {
      if (mode === 'query' || segment.effect === 'read') return { kind: 'empty' }
      return written(this.#connection)
    }
    const changesNothing = isReadOnly(segment, compiled)
    // `execute` returns no rows for a read, so one step is enough. This never drops RETURNING rows, because such
    // statements are not read-only.
    if (mode === 'execute' && changesNothing) return written(this.#connection)
    if (isLast) return this.#returned(() => this.#rows(compiled, isRow, segment, changesNothing, statement))
    while (isRow) isRow = compiled.step(guard)
    return { kind: 'empty' }
  }

  /** Collects a statement's rows. If it fails, they are not returned, so they no longer count. */
  #returned(collect: () => Outcome): Outcome {
    const { budget, keeper } = this.#init
    const [bytesLeft, held] = [budget.bytesLeft, keeper.held]
    try {
      return collect()
    } catch (error) {
      if (budget.countsAll) budget.bytesLeft = bytesLeft
      keeper.held = held
      throw error
    }
  }

  #rows(
    compiled: Statement,
    isRow: boolean,
    segment: SqlSegment,
    isReadOnly: boolean,
    statement: SqlStatement,
  ): Outcome {
    const { budget, guard, handOver, keeper } = this.#init
    const { held } = keeper
    const isDescribed = keeper.isGathering || budget.countsAll
    const { columns, types } = isDescribed ? this.#describe(compiled, isRow, segment, isReadOnly) : NO_COLUMNS
    keeper.count(lengthOf(columns) + lengthOf(types))
    if (keeper.isOutOfMemory) throw resultsTooLarge(NO_MEMORY_FOR_ROWS)
    const hasTypes = isTyped(statement)
    const read = (bytesMax?: number): SqlValue[] => {
      const copiedMax = Math.min(keeper.room, isReadOnly || budget.countsAll ? budget.bytesLeft : Infinity)
      // For the cast, see `typed-statement.ts`.
      return hasTypes
        ? (compiled.exactRow(bytesMax, copiedMax) as SqlValue[])
        : compiled.row(bytesMax, copiedMax)
    }
    let values: SqlValue[][] = []
    let gathered = 0
    for (let more = isRow; more; more = compiled.step(guard)) {
      if (budget.isExceeded) continue // the write may still fail by itself
      let row = keeper.readsAll ? read(isReadOnly ? budget.bytesLeft : undefined) : undefined
      const bytes = row === undefined ? compiled.measureRow() : compiled.rowBytes
      if (bytes <= keeper.room) row ??= read()
      budget.take(bytes, isReadOnly)
      keeper.count(bytes, row)
      if (keeper.isOutOfMemory) throw resultsTooLarge(NO_MEMORY_FOR_ROWS)
      if (row !== undefined && keeper.isGathering) values.push(row)
      gathered += bytes
      if (handOver === undefined || gathered < HAND_OVER_BYTES) continue
      handOver(values, { columns, types })
      if (budget.bytesLeft === Infinity) keeper.held = held // otherwise the receiver collects the chunks
      values = []
      gathered = 0
    }
    return { kind: 'rows', columns, types, values }
  }

  #describe(compiled: Statement, isRow: boolean, { explain, sql }: SqlSegment, isReadOnly: boolean): Columns {
    const { budget, keeper } = this.#init
    const names = compiled.columnNames()
    // EXPLAIN describes its columns differently, and none of them belongs to a table.
    const declared = explain ? [] : compiled.declaredTypes()
    if (budget.countsAll) budget.take(lengthOf(names) + lengthOf(declared), isReadOnly)
    if (!keeper.isGathering) return NO_COLUMNS
    const found = isRow ? compiled.storageClasses() : []
    const origins = explain ? [] : (this.#init.origins?.(sql) ?? [])
    const columns = names.map((name, i) => (origins[i] === undefined ? name : `${origins[i]}.${name}`))
    return { columns, types: columns.map((_, i) => declared[i]?.toLowerCase() ?? found[i] ?? '') }
  }
}

function writeInQuery(): StatementError {
  const init = { code: 'SQLITE_READONLY', extendedCode: 8, reason: 'write-in-query' } as const
  return new StatementError('attempt to change database via query operation', init)
}

export function isReadOnly(segment: SqlSegment, compiled: Statement): boolean {
  if (actsOnConnection(segment)) return true
  return segment.effect === 'ask' ? compiled.isReadOnly : segment.effect === 'read'
}

/** Whether the statement affects only the connection or its transaction, and writes no data itself. */
export function actsOnConnection({ session }: SqlSegment): boolean {
  return session === 'transaction' || session === 'savepoint' || session === 'setting' || session === 'tuning'
}

/** A statement's position in the request: `at` indexes the SQL strings, and `i` the statements within that string. */
interface Place {
  readonly segment: SqlSegment
  readonly at: number
  readonly i: number
  readonly isLast: boolean
}

/** A result without the time it took. */
type Outcome = DistributiveOmit<Exclude<SqlResult, { kind: 'error' }>, 'time'>
type DistributiveOmit<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never

/** SQLite's counters for the last write. */
export function written(connection: Connection): Extract<Outcome, { kind: 'write' }> {
  const { lastInsertId, rowsAffected } = connection.lastWrite
  return { kind: 'write', lastInsertId, rowsAffected }
}

export interface Columns {
  readonly columns: readonly string[]
  readonly types: readonly string[]
}

const NO_COLUMNS: Columns = { columns: [], types: [] }

function lengthOf(texts: readonly (string | undefined)[]): number {
  return texts.reduce((sum, text) => sum + (text?.length ?? 0), 0)
}

/**
 * The parameters of one SQL string. If the string has several statements, they consume the parameters from left to
 * right.
 */
class Parameters {
  readonly statement: SqlStatement
  readonly #given: number
  taken = 0

  constructor(statement: SqlStatement) {
    this.statement = statement
    let given = statement instanceof PackedStatement ? statement.count : statement.positional.length
    for (const _ in statement.named) given++
    this.#given = given
  }

  /**
   * Binds the next parameters, or throws if there are too few. As in rqlite, the error reports the total number of
   * arguments for writes, and the remaining number for reads.
   */
  bind(compiled: Statement, reportsTotal: boolean): void {
    const want = compiled.parameterCount
    const left = this.#given - this.taken
    if (left < want && !this.#areEnough(compiled)) {
      const got = reportsTotal ? this.#given : left
      throw new StatementError(`not enough args to execute query: want ${want} got ${got}`)
    }
    this.taken += compiled.bind(this.statement, this.taken)
  }

  /**
   * Whether every placeholder has a value. A named parameter can fill several placeholders, across all statements of
   * the SQL string.
   */
  #areEnough(compiled: Statement): boolean {
    const { positional, named } = this.statement
    const unnamed = compiled.parameterCount - compiled.placeholdersOf(named).size
    return unnamed <= positional.length - this.taken
  }
}
