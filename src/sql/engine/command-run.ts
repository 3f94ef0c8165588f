/**
 * Runs one command so that its results depend only on the database, and not on what this replica did before.
 *
 * The first attempt uses the connection as it is. It gives up if its caches or its instance's memory may have mattered.
 * The command is then reverted to its undo point, and runs on a new connection, or failing that in a new instance of
 * SQLite. Every attempt runs the whole command with the same code, so a replica's history can affect the number of
 * attempts, but never the result.
 */

import { DETERMINISM_LEVEL, FIRST_LEVEL } from '../../base/index.ts'
import { foreignKeysOf } from '../batches/plan.ts'
import { runBatch } from '../batches/run-batch.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import type { ScopedCommand } from '../conflicts/device-scope.ts'
import { OutOfMemory, StepsInDoubt } from '../errors.ts'
import { ChangeKeeping, TransactionChanges } from '../session/change-keeping.ts'
import { accessOf, explained, type SqliteSession } from '../session/session.ts'
import { NOTHING_STICKY } from '../sqlite/connection.ts'
import { type ExecutionGuard, isEstimated } from '../sqlite/execution-guard.ts'
import { ResultBudget } from '../statements/result-budget.ts'
import type { RowKeeper } from '../statements/row-keeper.ts'
import { StatementRunner } from '../statements/statement-runner.ts'
import { type Numbered, runAtomically, runEach, runSession } from '../statements/transaction.ts'
import type { SqlCommand, SqlResult } from '../types.ts'
import { type CommandTraits, mayReplace, onlySets, seedsOf } from './command-traits.ts'
import { originsFor } from './database-reads.ts'
import { attemptBeforeLevel7 } from './legacy/attempts.ts'
import { UndoPoint, type WritableDatabase } from './undo-point.ts'

export interface CommandRunInit {
  readonly command: ScopedCommand
  readonly traits: CommandTraits
  readonly keeper: RowKeeper
  readonly recorder: ChangeRecorder | undefined
}

export class CommandRun {
  readonly undoPoint: UndoPoint
  /** Whether the last attempt exceeded `changedBytesMax`, so that it must be reverted. */
  isOutOfPages = false
  /** Whether the last attempt exceeded its result budget, so that it must be reverted. */
  hasTooLargeResults = false
  readonly #database: WritableDatabase
  readonly #init: CommandRunInit

  constructor(database: WritableDatabase, init: CommandRunInit) {
    this.#database = database
    this.#init = init
    this.undoPoint = new UndoPoint(database, init.recorder)
  }

  results(): SqlResult[] {
    const [database, { command, traits, recorder }] = [this.#database, this.#init]
    const { featureLevel } = database.components.analyses
    if (featureLevel < DETERMINISM_LEVEL) {
      const newUndoPoint = (): UndoPoint => new UndoPoint(database, recorder)
      return attemptBeforeLevel7(this, {
        command,
        usesSession: traits.usesSession,
        featureLevel,
        database,
        budget: this.#newBudget(),
        newUndoPoint,
      })
    }
    return this.attempt('warm') ?? (this.revert() ? this.attempt('cold') : undefined) ?? this.inNewInstance()
  }

  /**
   * Runs the command in the current instance, and returns undefined if the result is in doubt. A cold attempt has a new
   * connection, and counts the budget exactly.
   */
  attempt(start: 'warm' | 'cold'): SqlResult[] | undefined {
    const { command, traits } = this.#init
    try {
      const use = { access: accessOf(command), foreignKeys: foreignKeysOf(command), isCommand: true }
      const session = this.#database.open(use)
      const isExact = start === 'cold' || !canEstimate(command, session)
      // Caches affect an exact count: the cached schema makes statements that compile other statements cheaper, and
      // virtual tables keep their own compiled statements.
      const isCold = isExact || traits.usesSession || traits.inspectsConnection || this.#wouldBypassCaches()
      if (isCold) session.reopen(session.connection.sticky)
      session.vfs.begin(command.timeMs, 'write')
      const guard = guardFor(session, command, isExact ? 'steps' : 'steps-estimate')
      const results = this.run(session, guard, command.statements.entries())
      const { bypassesCaches } = session.connection
      const hasError = results.some(({ kind }) => kind === 'error')
      if ((guard?.isEstimate === true && guard.isSpent) || (bypassesCaches && !isCold)) return undefined
      if (this.isOutOfPages && !session.isLarge) return results
      if (session.isLarge || (session.misreports && !mayReplace(command) && hasError)) return undefined
      // Leave the connection with the caches of one that has just opened this file. A rollback can make those of a
      // virtual table stale: a full-text table, for example, keeps using a setting that was rolled back.
      const isStale = traits.usesSession || traits.reshapes || bypassesCaches
      if (isStale || ((traits.usesTransactions || hasError) && session.connection.hasVirtualTables()))
        session.reopen(session.connection.sticky)
      return results
    } catch (error) {
      if (error instanceof OutOfMemory || error instanceof StepsInDoubt) return undefined
      throw error
    }
  }

  /** After a change of the schema, whatever the connection has derived from it may be stale for the rest of the command. */
  #wouldBypassCaches(): boolean {
    const { featureLevel } = this.#database.components.analyses
    return featureLevel >= DETERMINISM_LEVEL && this.#init.traits.reshapes
  }

  /** Reverts an attempt. Returns whether its instance is kept for the next one. */
  revert(mayKeepInstance = true): boolean {
    const { session } = this.#database
    const isSound = mayKeepInstance && session?.isSound === true
    if (isSound) explained(session, () => session.connection.rollBack())
    this.undoPoint.revert(isSound)
    this.#init.keeper.again()
    return isSound
  }

  /** The last attempt. If it runs out of memory, nothing of the command remains. */
  inNewInstance(): SqlResult[] {
    const { command } = this.#init
    this.revert(false)
    const session = this.newSession()
    const results = this.run(session, guardFor(session, command, 'steps'), command.statements.entries())
    if (!session.connection.ranOutOfMemory) {
      this.#database.dropSession()
      return results
    }
    // Without a transaction, the results of earlier statements would claim that these were committed.
    return [...(command.transaction ? results.slice(0, -1) : []), this.undoPoint.outOfMemory(session)]
  }

  #newBudget(): ResultBudget {
    const { analyses, resultBytesMax } = this.#database.components
    return new ResultBudget(analyses.featureLevel, resultBytesMax)
  }

  newSession(): SqliteSession {
    const { command } = this.#init
    return this.#database.openFresh(command.timeMs, { access: accessOf(command), isCommand: true })
  }

  run(
    session: SqliteSession,
    guard: ExecutionGuard | undefined,
    statements: Numbered,
    budget = this.#newBudget(),
  ): SqlResult[] {
    const { components } = this.#database
    const { analyses } = components
    const { command, traits, keeper, recorder } = this.#init
    const { batch, caller, closing } = command
    const texts = caller === undefined ? analyses : session.limit(caller, command.statements, analyses)
    const { connection } = session
    const { sticky } = connection
    const hasOwnCounters = caller !== undefined || command.deviceSeed !== undefined
    if (hasOwnCounters) connection.sticky = NOTHING_STICKY
    const { reshapes, usesSession, usesTransactions } = traits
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
      elapsedMs: components.elapsedMs,
      guard,
      isTransaction: command.transaction,
      writes: command.transaction ? undefined : () => session.vfs.writes,
      origins: originsFor(components, session, command),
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
          isSetting: (statement) => usesSession && onlySets(statement, analyses),
          close: closing === undefined ? undefined : () => connection.run(closing()),
          meter: guard?.meter,
        })
      }
      return usesSession
        ? runSession(connection, runner, statements, transactionChanges)
        : runEach(runner, statements)
    }
    connection.limitPages(command.changedBytesMax)
    const results = explained(session, () => session.recording(recorder, run))
    this.isOutOfPages = connection.limitPages()
    this.hasTooLargeResults = budget.isExceeded
    if (reshapes || traits.optimizes || connection.bypassesCaches) this.#database.outdatesReaders = true
    // The counters of other callers must not leak to this one, nor the other way round.
    if (hasOwnCounters) connection.sticky = sticky
    return results
  }
}

/**
 * Whether an estimate of the budget will do, which needs no new connection. With `countsWork`, only the caches of
 * virtual tables can significantly skew it, so in a database without them it is accurate enough for any budget.
 */
function canEstimate(command: SqlCommand, { connection }: SqliteSession): boolean {
  return isEstimated(command) || (command.countsWork === true && !connection.hasVirtualTables())
}

/** Starts the guard that enforces the command's budget, if it has one. */
function guardFor(
  { guard }: SqliteSession,
  { stepsMax = 0, countsWork, valueBytesMax }: SqlCommand,
  kind: 'steps' | 'steps-estimate',
): ExecutionGuard | undefined {
  if (stepsMax === 0) return undefined
  guard.begin({ kind, steps: stepsMax, countsWork, valueBytesMax })
  return guard
}
