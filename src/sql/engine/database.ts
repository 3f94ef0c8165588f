/** The database of one namespace: applies commands and imports to it. */
import {
  detailsOf,
  FAILURES_LEVEL,
  FIRST_LEVEL,
  RESTRICTED_CALLERS_LEVEL,
  SQLITE_BUILD_LEVEL,
} from '../../base/index.ts'
import { foreignKeysOf } from '../batches/plan.ts'
import { runBatch } from '../batches/run-batch.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import {
  DATABASE_FULL,
  EngineFailure,
  errorResult,
  OutOfMemory,
  replicatedDetails,
  StepsInDoubt,
} from '../errors.ts'
import { mayDependOnWarmth } from '../legacy/stand-alone.ts'
import type { BlockFile, UndoableFile } from '../pages/block-file.ts'
import { usedBytes } from '../pages/free-pages.ts'
import { addsRules, CREATE_RULES_TABLE, type Rule, rulesIn } from '../row-security/rules-table.ts'
import { ChangeKeeping, TransactionChanges } from '../session/change-keeping.ts'
import { explained, problemOfNew, type SessionAccess, type SqliteSession } from '../session/session.ts'
import { type Connection, NOTHING_STICKY, type Sticky } from '../sqlite/connection.ts'
import { type ExecutionGuard, isEstimated } from '../sqlite/execution-guard.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { statementSeed } from '../sqlite/random.ts'
import { RowKeeper } from '../statements/row-keeper.ts'
import { ResultBudget, StatementRunner } from '../statements/statement-runner.ts'
import { type Numbered, runAtomically, runEach, runSession } from '../statements/transaction.ts'
import { applyDeviceWrites, type DeviceTarget } from '../sync/device-writes.ts'
import type { SqlCommand, SqlResult } from '../types.ts'
import { type CommandTraits, mayReplace, onlySets, seedsOf, traitsOf } from './command-traits.ts'
import { DatabaseReads, originsFor } from './database-reads.ts'
import { loadText } from './load-text.ts'
import { OpenDatabase } from './open-database.ts'
import { canShare, SharedTransaction } from './shared-transaction.ts'

/** The error message for a statement that runs out of memory. The statement's changes are rolled back. */
const OUT_OF_MEMORY = 'out of memory: SQLite can have 2 GiB'

/** Whether these are the results of a command that exceeds its `databaseBytesMax`. */
export function isDatabaseFull([result]: readonly SqlResult[]): boolean {
  return result?.kind === 'error' && detailsOf(result).reason === 'database-full'
}

/**
 * The sentinel result of a trial run (a first attempt with a tiny budget) that exceeds its budget. Compared by
 * identity.
 */
export const TRIAL_STOPPED: SqlResult[] = []

/** The state of a running command. */
interface Running {
  readonly keeper: RowKeeper
  readonly recorder: ChangeRecorder | undefined
  readonly guard: ExecutionGuard | undefined
  readonly budget: ResultBudget
}

export class Database<File extends DatabaseFile & UndoableFile = BlockFile> extends OpenDatabase<File> {
  readonly reads = new DatabaseReads(this)
  /** The analysis of the last command. */
  #traits: CommandTraits | undefined

  /**
   * Applies a command. The results contain the rows that `keeper` collected, and changes of watched tables go to
   * `recorder`. Throws errors that are not a statement's fault; the database is then in an unknown state.
   *
   * The result must not depend on what this replica's SQLite instance has done before. Running out of memory or
   * instructions can depend on that history, so such a command is rolled back and rerun in a new instance.
   */
  apply(command: SqlCommand, keeper: RowKeeper, recorder?: ChangeRecorder): SqlResult[] {
    if (command.device !== undefined) {
      return (
        applyDeviceWrites(this.#forDevices, { ...command, device: command.device }, recorder) ?? TRIAL_STOPPED
      )
    }
    const { refusal, writesRules, reshapes, usesSession, inspectsConnection } = this.#traitsOf(command)
    if (refusal !== undefined) return [errorResult(refusal, 'refused')]
    // Stop a trial run (a first attempt with a tiny budget) if the command would reopen the connection. Reopening
    // rereads the whole schema, and that work is not counted against the budget.
    const isLegacy = (command.featureLevel ?? FIRST_LEVEL) < FAILURES_LEVEL
    const reopens = writesRules || reshapes || usesSession || (inspectsConnection && !isLegacy)
    if (command.isTrial === true && reopens) return TRIAL_STOPPED
    const { analyses } = this.components
    if (!writesRules || analyses.featureLevel < RESTRICTED_CALLERS_LEVEL)
      return this.#apply(command, keeper, recorder)
    if (command.batch !== undefined || !addsRules(command, analyses))
      return this.#apply(command, keeper, recorder, rulesIn(this.#connection))
    const create = { sql: CREATE_RULES_TABLE, positional: [], named: {} }
    const whole = { ...command, statements: [create, ...command.statements] }
    const results = this.#apply(whole, keeper, recorder, rulesIn(this.#connection))
    return results.length > 1 ? results.slice(1) : results
  }

  /** This database, as the target of writes from sync clients. */
  get #forDevices(): DeviceTarget {
    return {
      session: (caller) => this.open({ access: accessOf({ caller }) }),
      analyses: this.components.analyses,
      apply: (command, recorder) => this.apply(command, new RowKeeper({ isWanted: false }), recorder),
    }
  }

  get #connection(): Connection {
    return this.open().connection
  }

  /**
   * Applies a command, and rolls it back if it adds an invalid row-level security rule. `rules` holds the current
   * rules, and is only set if the command may change them.
   */
  #apply(
    command: SqlCommand,
    keeper: RowKeeper,
    recorder: ChangeRecorder | undefined,
    rules?: readonly Rule[],
  ): SqlResult[] {
    const before = this.sticky
    const mark = recorder?.mark ?? 0
    const { databaseBytesMax } = command
    const bytesMax =
      databaseBytesMax === undefined ? undefined : Math.max(databaseBytesMax, usedBytes(this.file))
    let results = this.#attempt(command, keeper, recorder)
    const isFull = bytesMax !== undefined && usedBytes(this.file) > bytesMax
    const problem = isFull ? DATABASE_FULL : rules && problemOfNew(this.#connection, rules)
    const isUndone = command.batch !== undefined && results[0]?.kind === 'error' // see `runBatch`
    const isStopped = command.isTrial === true && results.some((result) => isTimeout(result, command))
    if (problem !== undefined || isStopped || isUndone) {
      this.#putBack(before, false)
      recorder?.rewind(mark)
      if (isStopped) results = TRIAL_STOPPED
      else if (!isUndone)
        results = [
          errorResult(
            `${problem}; nothing of the request was done`,
            isFull ? 'database-full' : 'rule-broken',
          ),
        ]
    }
    this.file.settle()
    this.#traits = undefined // free the analysis, which may be large
    this.trim()
    return results
  }

  /**
   * Tries increasingly expensive ways to run the command, ending with a fresh SQLite instance. Every attempt runs the
   * same code, and either gives up or returns exactly what a fresh instance would. So this replica's caches can affect
   * the number of attempts, but never the result.
   */
  #attempt(command: SqlCommand, keeper: RowKeeper, recorder: ChangeRecorder | undefined): SqlResult[] {
    const before = this.sticky
    const mark = recorder?.mark ?? 0
    const throwAway = (kept: SqliteSession | undefined): void => {
      if (kept !== undefined) explained(kept, () => kept.connection.rollBack())
      this.#putBack(before, kept !== undefined)
      recorder?.rewind(mark)
      keeper.again()
      this.file.begin()
    }
    const inThisInstance = (): SqlResult[] | undefined => {
      const results = this.#applyOnce(command, keeper, recorder)
      const session = results === undefined && command.countsWork ? this.#soundSession : undefined
      if (session?.guard.isEstimate !== true) return results
      // Retry with exact metering. That only needs a new connection, which is much cheaper than a new SQLite instance.
      throwAway(session)
      return this.#applyOnce(command, keeper, recorder, true)
    }
    this.file.begin()
    let results = inThisInstance()
    if (mayDependOnWarmth(command, this.session?.connection, results)) {
      throwAway(this.#soundSession)
      this.session?.reopen(before)
      results = inThisInstance()
    }
    if (results !== undefined) return results
    throwAway(undefined)
    return this.#applyInFreshInstance(command, keeper, recorder)
  }

  /**
   * The current session, if it is safe to reuse. Undefined if it uses too much memory or has run out of memory, since
   * either could change a statement's result.
   */
  get #soundSession(): SqliteSession | undefined {
    const { session } = this
    return session?.isLarge === false && !session.connection.ranOutOfMemory ? session : undefined
  }

  /** The command's traits, cached so that its SQL is analyzed only once. */
  #traitsOf(command: SqlCommand): CommandTraits {
    if (this.#traits?.command !== command) this.#traits = traitsOf(command, this.components.analyses)
    return this.#traits
  }

  /**
   * Applies the command on the existing session, as fast as possible. Returns undefined if only {@link
   * #applyInFreshInstance} can determine the result.
   */
  #applyOnce(
    command: SqlCommand,
    keeper: RowKeeper,
    recorder?: ChangeRecorder,
    isExact = false,
  ): SqlResult[] | undefined {
    try {
      const session = this.open({ access: accessOf(command), foreignKeys: foreignKeysOf(command) })
      const { inspectsConnection, reshapes, usesSession, usesTransactions } = this.#traitsOf(command)
      if (usesSession || inspectsConnection) session.reopen(session.connection.sticky)
      session.vfs.begin(command.timeMs, 'write')
      const guard = this.#guardFor(session, command, isExact)
      const running = { keeper, recorder, guard, budget: new ResultBudget() }
      const results = this.#run(session, command, running, command.statements.entries())
      if (guard?.isEstimate === true && guard.isSpent) return undefined
      if (session.isLarge) return undefined
      if (session.misreports && !mayReplace(command) && hasError(results)) return undefined
      // Reopen the connection if needed, so that its cached schema is the same as on a replica that has just opened
      // this database file.
      if (
        usesSession ||
        reshapes ||
        mayHaveUndone(session.connection, usesTransactions || hasError(results))
      ) {
        session.reopen(session.connection.sticky)
      }
      return results
    } catch (error) {
      if (error instanceof OutOfMemory || error instanceof StepsInDoubt) return undefined
      throw error
    }
  }

  /**
   * Applies the command so that the result depends only on the database and the command. A statement that
   * needs too much memory fails.
   */
  #applyInFreshInstance(command: SqlCommand, keeper: RowKeeper, recorder?: ChangeRecorder): SqlResult[] {
    const { stepsMax = 0, countsWork, valueBytesMax, statements } = command
    const isLimited = countsWork === true || command.databaseBytesMax !== undefined
    // Each call of `#run` resets a restricted caller's counters, such as `last_insert_rowid()`. So run all of that
    // caller's statements in one call, or the counters would be lost between statements.
    const hasOwnCounters =
      command.caller !== undefined && this.components.analyses.featureLevel >= FAILURES_LEVEL
    const isSession = hasOwnCounters || command.batch !== undefined || this.#traitsOf(command).usesSession
    const isWhole = isLimited || command.transaction || isSession
    const budget = new ResultBudget()
    let stepsLeft = stepsMax
    const run = (part: Numbered): SqlResult[] => {
      const before = this.sticky
      const mark = recorder?.mark ?? 0
      this.file.begin()
      const session = this.session ?? this.#openFreshInstance(command.timeMs, accessOf(command))
      const guard = stepsMax > 0 ? session.guard : undefined
      guard?.begin({ kind: 'steps', steps: stepsLeft, countsWork, valueBytesMax })
      const results = this.#run(session, command, { keeper, recorder, guard, budget }, part)
      stepsLeft = guard?.stepsLeft ?? 0
      if (!session.connection.ranOutOfMemory) return results
      recorder?.undo(mark)
      const undone = this.#outOfMemory(session, before, results)
      // If a non-transactional command ran as one unit, even its committed statements have now been undone. Drop their
      // results, and return only the error.
      return isWhole && !command.transaction ? undone.slice(-1) : undone
    }
    const numbered = [...statements.entries()]
    const results = isWhole ? run(numbered) : numbered.flatMap((statement) => run([statement]))
    this.dropSession()
    return results
  }

  /**
   * Undoes a command that ran out of memory. This is deterministic only if SQLite reached its own memory limit. If the
   * host ran out of memory first, other replicas may have succeeded, so this throws instead.
   */
  #outOfMemory(session: SqliteSession, before: Sticky, results: readonly SqlResult[]): SqlResult[] {
    if (!session.canGrowToMaximum()) throw new EngineFailure('the system refuses memory to SQLite')
    this.file.revert()
    this.discardSession({ ...before, changes: 0n })
    return [...results.slice(0, -1), errorResult(OUT_OF_MEMORY, 'out-of-memory')]
  }

  /**
   * Opens a new SQLite instance. Its memory usage does not depend on earlier commands, so running out of memory is
   * deterministic, and can be reported as an ordinary statement error.
   */
  #openFreshInstance(timeMs: number, access?: SessionAccess): SqliteSession {
    const session = this.open({ isNew: true, access })
    session.vfs.begin(timeMs, 'write')
    session.connection.blameStatements()
    return session
  }

  #run(
    session: SqliteSession,
    command: SqlCommand,
    { keeper, recorder, guard, budget }: Running,
    statements: Numbered,
  ): SqlResult[] {
    const { analyses } = this.components
    const { batch, caller, closing } = command
    const texts = caller === undefined ? analyses : session.limit(caller, command.statements, analyses)
    const { connection } = session
    const { sticky } = connection
    const hasOwnCounters = caller !== undefined || command.deviceSeed !== undefined
    if (hasOwnCounters) connection.sticky = NOTHING_STICKY
    const { reshapes, usesSession, usesTransactions } = this.#traitsOf(command)
    if (recorder !== undefined && mayReplace(command)) session.expectReplace()
    const changes = recorder && new ChangeKeeping(recorder, session)
    const transactionChanges =
      (usesSession || usesTransactions) && changes ? new TransactionChanges(connection, changes) : undefined
    const { seed, keys } = seedsOf(command)
    const init = {
      keeper,
      budget,
      mode: command.mode,
      refusesSession: (command.featureLevel ?? FIRST_LEVEL) === FIRST_LEVEL,
      keepStatements: !usesSession && !reshapes && (guard === undefined || guard.isEstimate || !!guard.meter),
      seed,
      keys,
      elapsedMs: this.components.elapsedMs,
      guard,
      isTransaction: command.transaction,
      writes: command.transaction ? undefined : () => session.vfs.writes,
      origins: originsFor(this.components, session, command),
      rowSecurity: session.rowSecurity,
      scope: command.scope && session.scoped(command.scope),
      changes,
      transactionChanges,
    }
    const run = (): SqlResult[] => {
      if (batch !== undefined)
        return runBatch(session, { ...command, batch }, { ...init, analyses, restricted: caller && texts })
      const runner = new StatementRunner(connection, texts, init)
      if (command.transaction) {
        return runAtomically(connection, runner, statements, recorder, {
          isSetting: (statement) => usesSession && onlySets(statement, this.components.analyses),
          close: closing === undefined ? undefined : () => connection.run(closing()),
          meter: guard?.meter,
        })
      }
      return usesSession
        ? runSession(connection, runner, statements, transactionChanges)
        : runEach(runner, statements)
    }
    const results = explained(session, () => session.recording(recorder, run))
    // The counters of other callers must not leak to this one, nor the other way round.
    if (hasOwnCounters) connection.sticky = sticky
    return results
  }

  /**
   * Starts a transaction for several commands. Returns undefined if they have to be applied one by one. If it
   * throws, the database is in an unknown state, as with {@link apply}.
   */
  share(commands: readonly SqlCommand[]): SharedTransaction | undefined {
    const session = this.open({ foreignKeys: foreignKeysOf(commands[0] ?? {}) })
    // The file never shrinks during a shared transaction, so if it is within the size limit at the end, it was within
    // the limit after each command.
    const fits = (): boolean =>
      commands.every(({ databaseBytesMax = Infinity }) => this.file.size <= databaseBytesMax)
    if (!canShare(session, this.file) || !fits()) return undefined
    if (this.components.watch() !== undefined && commands.some(mayReplace)) session.expectReplace()
    const { analyses, elapsedMs } = this.components
    const before = this.sticky
    this.file.begin()
    return new SharedTransaction({
      session,
      analyses,
      elapsedMs,
      fits,
      settle: () => this.file.settle(),
      revert: (isSessionSound) => this.#putBack(before, isSessionSound),
    })
  }

  /**
   * Runs an SQL script atomically. It gets its own session, because it may change the schema often and use far more
   * memory than other commands.
   */
  load(
    content: BlockFile,
    { timeMs, seed, databaseBytesMax = Infinity }: Pick<SqlCommand, 'timeMs' | 'seed' | 'databaseBytesMax'>,
    recorder?: ChangeRecorder,
  ): SqlResult[] {
    this.dropSession()
    const before = this.sticky
    const mark = recorder?.mark ?? 0
    const bytesMax = Math.max(databaseBytesMax, usedBytes(this.file))
    this.file.begin()
    const session = this.#openFreshInstance(timeMs)
    if (recorder !== undefined) session.expectReplace()
    let results = explained(session, () =>
      session.recording(recorder, () =>
        loadText(session.connection, content, {
          seed: (segment) => statementSeed(seed, 0, segment),
          elapsedMs: this.components.elapsedMs,
          changes: recorder && new ChangeKeeping(recorder, session),
          dialect: this.components.analyses.dialect,
          tellsLines: this.components.analyses.featureLevel >= SQLITE_BUILD_LEVEL,
        }),
      ),
    )
    if (session.connection.ranOutOfMemory) results = this.#outOfMemory(session, before, results)
    if (usedBytes(this.file) > bytesMax) {
      this.#putBack(before, false)
      recorder?.rewind(mark)
      results = [errorResult(DATABASE_FULL, 'database-full')]
    }
    this.file.settle()
    this.dropSession()
    return results
  }

  /**
   * Starts the guard that enforces the command's instruction budget. For an exact count, the connection is reopened
   * first, so that its caches cannot affect the count. Two caches matter: the cached schema makes statements that
   * internally compile other statements cheaper, and virtual tables cache their own compiled statements.
   */
  #guardFor(session: SqliteSession, command: SqlCommand, isExact: boolean): ExecutionGuard | undefined {
    const { stepsMax = 0, countsWork, valueBytesMax } = command
    if (stepsMax === 0) return undefined
    // Estimate the instruction count where possible, to avoid reopening the connection. With `countsWork`, only the
    // caches of virtual tables can significantly skew the estimate, so in a database without them it is accurate enough
    // for any budget.
    const canEstimate = isEstimated(command) || (countsWork && !session.connection.hasVirtualTables())
    const kind = canEstimate && !isExact ? 'steps-estimate' : 'steps'
    if (kind === 'steps') session.reopen(session.connection.sticky)
    session.guard.begin({ kind, steps: stepsMax, countsWork, valueBytesMax })
    return session.guard
  }

  #putBack(before: Sticky, isSessionSound: boolean): void {
    this.file.revert()
    if (isSessionSound && this.session !== undefined) this.session.connection.sticky = before
    else this.discardSession(before)
  }
}

function accessOf({ caller }: Pick<SqlCommand, 'caller'>): SessionAccess {
  return caller === undefined ? 'all' : 'by rules'
}

/**
 * Whether a rollback may have left a virtual table with stale in-memory state. A full-text table, for example, keeps
 * using a setting that was rolled back.
 */
function mayHaveUndone(connection: Connection, mayRollBack: boolean): boolean {
  return mayRollBack && connection.hasVirtualTables()
}

function isTimeout(result: SqlResult, command: SqlCommand): boolean {
  return result.kind === 'error' && replicatedDetails(result, command).reason === 'timeout'
}

function hasError(results: readonly SqlResult[]): boolean {
  return results.some(({ kind }) => kind === 'error')
}
