/**
 * One SQLite transaction for the writes of several commands. A commit copies every page that was touched,
 * once into the journal and once into the file, and small writes mostly touch the same few pages. Sharing a
 * transaction halves their cost.
 *
 * Replicas cut the log into batches differently, so nothing may reveal which commands shared a transaction.
 * It is used for plain writes only (`SqlText.isPlainWrite`), in databases where a commit does nothing but
 * make them durable (`canShare`), and only while every statement succeeds. If anything goes wrong, the
 * database is restored and the commands run one by one, where errors have their usual meaning.
 *
 * A savepoint per command would undo only the failed one, but cost as much as sharing saves. Fixing the
 * batches in the log would require the leader to know how each one ends.
 */
import { runBatch } from '../batches/run-batch.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { OutOfMemory, StatementError, StepsInDoubt } from '../errors.ts'
import type { VfsFile } from '../pages/block-file.ts'
import { ChangeKeeping } from '../session/change-keeping.ts'
import { explained, type SqliteSession } from '../session/session.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import { statementSeed } from '../sqlite/random.ts'
import type { RowKeeper } from '../statements/row-keeper.ts'
import { ResultBudget, StatementRunner, type StatementRunnerInit } from '../statements/statement-runner.ts'
import type { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlCommand, SqlResult } from '../types.ts'

/** Position in the header of a database file. Not 0 if pages are moved at a commit (`auto_vacuum`). */
const LARGEST_ROOT_AT = 52
const NUMBER_BYTES = 4

/** Whether a commit in this database only makes changes durable. */
export function canShare({ connection }: SqliteSession, file: VfsFile): boolean {
  // Deferred foreign keys are checked at a commit, and full-text tables write their collected changes.
  return !connection.checksAtCommit && !isAutoVacuumed(file) && !connection.hasVirtualTables()
}

function isAutoVacuumed(file: VfsFile): boolean {
  const largestRoot = new Uint8Array(NUMBER_BYTES)
  file.read(largestRoot, LARGEST_ROOT_AT)
  return largestRoot.some((byte) => byte !== 0)
}

interface SharedTransactionComponents {
  readonly session: SqliteSession
  readonly analyses: AnalysisCache
  readonly elapsedMs: () => number
  /** Whether the file is within the `databaseBytesMax` of all commands. */
  readonly fits: () => boolean
  /** Keeps the changes to the file. */
  readonly settle: () => void
  /** Restores the database. `isSessionSound`: whether the session was rolled back and can still be used. */
  readonly revert: (isSessionSound: boolean) => void
}

interface Running {
  readonly keeper: RowKeeper
  readonly guard: ExecutionGuard | undefined
  readonly recorder: ChangeRecorder | undefined
}

export class SharedTransaction {
  readonly #components: SharedTransactionComponents
  /** Whether the session is still usable, which it is after ordinary statement errors. */
  #isSessionSound = true

  /** Starts the transaction. */
  constructor(components: SharedTransactionComponents) {
    this.#components = components
    components.session.connection.control('BEGIN')
  }

  /** Returns undefined if something went wrong. Everything has to be undone then. */
  run(command: SqlCommand, keeper: RowKeeper, recorder?: ChangeRecorder): SqlResult[] | undefined {
    const { session } = this.#components
    session.vfs.begin(command.timeMs, 'shared write')
    const { stepsMax = 0, countsWork, valueBytesMax } = command
    const guard = stepsMax > 0 ? session.guard : undefined
    guard?.begin({ kind: 'steps-estimate', steps: stepsMax, countsWork, valueBytesMax })
    const run = (): SqlResult[] | undefined => this.#run(command, { keeper, guard, recorder })
    const results = this.#tryShared(() => (recorder === undefined ? run() : session.recording(recorder, run)))
    if (guard?.isSpent !== true) return results
    this.#isSessionSound = false
    return undefined
  }

  #run(
    { statements, mode, seed, salt, batch }: SqlCommand,
    { keeper, guard, recorder }: Running,
  ): SqlResult[] | undefined {
    const { session, analyses, elapsedMs } = this.#components
    const init: StatementRunnerInit = {
      mode,
      keeper,
      keepStatements: true,
      seed: (statement, segment) => statementSeed(seed, statement, segment, salt),
      elapsedMs,
      guard,
      isTransaction: batch === undefined,
      budget: new ResultBudget(),
      changes: recorder && new ChangeKeeping(recorder, session),
    }
    if (batch !== undefined) {
      const results = runBatch(session, { statements, batch }, { ...init, analyses, isShared: true })
      return results.at(-1)?.kind === 'error' ? undefined : results
    }
    const runner = new StatementRunner(session.connection, analyses, init)
    const results: SqlResult[] = []
    for (const [at, statement] of statements.entries()) {
      const result = runner.run(statement, at)
      if (result?.kind === 'error') return undefined // which is the statement's own fault
      if (result !== undefined) results.push(result)
    }
    return results
  }

  /** Returns false if something went wrong. Everything has to be undone then. */
  commit(): boolean {
    const { fits, session, settle } = this.#components
    const isDone = this.#tryShared(() => {
      if (session.isLarge) return false
      session.connection.control('COMMIT')
      return !session.isLarge && fits()
    })
    if (isDone !== true) {
      this.#isSessionSound = false
      return false
    }
    settle()
    return true
  }

  /** Undoes everything, even if SQLite has already ended the transaction. */
  undo(): void {
    const { session, revert } = this.#components
    if (this.#isSessionSound) explained(session, () => session.connection.rollBack())
    revert(this.#isSessionSound)
  }

  /** Returns undefined if the commands might not have had the same results one by one. */
  #tryShared<T>(run: () => T): T | undefined {
    try {
      return explained(this.#components.session, run)
    } catch (error) {
      const mayBeDueToSharing =
        error instanceof StatementError || error instanceof OutOfMemory || error instanceof StepsInDoubt
      if (!mayBeDueToSharing) throw error
      this.#isSessionSound = false
      return undefined
    }
  }
}
