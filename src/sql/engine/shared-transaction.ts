/**
 * One SQLite transaction for the writes of several commands (group commit). A commit copies every touched page twice,
 * into the journal and into the file, and small writes mostly touch the same few pages. Sharing a transaction halves
 * their cost.
 *
 * Replicas group entries differently, so results and state must not depend on which commands shared a transaction.
 * Sharing is therefore limited to plain writes (`SqlText.isPlainWrite`) and commits, to databases where a commit has no side
 * effects (`canShare`), and to groups in which every statement succeeds. If anything goes wrong, the database is
 * reverted and the commands run one by one, so that each fails exactly as it would on its own.
 *
 * Two alternatives were rejected. A savepoint per command would allow undoing only the failed command, but costs as
 * much as sharing saves. Recording the groups in the log would require the leader to know in advance how each
 * group ends.
 */
import { runBatch } from '../batches/run-batch.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { OutOfMemory, StatementError, StepsInDoubt } from '../errors.ts'
import type { VfsFile } from '../pages/block-file.ts'
import { ChangeKeeping } from '../session/change-keeping.ts'
import { explained, type SqliteSession } from '../session/session.ts'
import type { ExecutionGuard } from '../sqlite/execution-guard.ts'
import { statementSeed } from '../sqlite/random.ts'
import { ResultBudget } from '../statements/result-budget.ts'
import type { RowKeeper } from '../statements/row-keeper.ts'
import { StatementRunner, type StatementRunnerInit } from '../statements/statement-runner.ts'
import type { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlCommand, SqlResult } from '../types.ts'
import type { UndoPoint } from './undo-point.ts'

/**
 * The offset of the "largest root page" field in the database header. It is nonzero if `auto_vacuum` is on, in which
 * case commits move pages.
 */
const LARGEST_ROOT_AT = 52
const NUMBER_BYTES = 4

/**
 * Whether commands can share a transaction in this database: a commit must have no effect besides making changes
 * durable.
 */
export function canShare({ connection }: SqliteSession, file: VfsFile): boolean {
  // A commit checks deferred foreign keys, and flushes the buffered changes of full-text tables.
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
  readonly resultBytesMax: number | undefined
  /** Whether the file is within the size limits of all commands. */
  readonly fits: () => boolean
  readonly undoPoint: UndoPoint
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

  /** Runs one command. Returns undefined on any failure, after which the whole shared transaction must be undone. */
  run(command: SqlCommand, keeper: RowKeeper, recorder?: ChangeRecorder): SqlResult[] | undefined {
    const { session } = this.#components
    session.vfs.begin(command.timeMs, 'shared write')
    const { stepsMax = 0, countsWork, valueBytesMax } = command
    const guard = stepsMax > 0 ? session.guard : undefined
    guard?.begin({ kind: 'steps-estimate', steps: stepsMax, countsWork, valueBytesMax })
    const run = (): SqlResult[] | undefined => this.#run(command, { keeper, guard, recorder })
    const results = this.#tryShared(() => (recorder === undefined ? run() : session.recording(recorder, run)))
    if (guard?.isSpent !== true && !session.connection.bypassesCaches) return results
    this.#isSessionSound = false
    return undefined
  }

  #run(
    { statements, mode, seed, salt, batch }: SqlCommand,
    { keeper, guard, recorder }: Running,
  ): SqlResult[] | undefined {
    const { session, analyses, elapsedMs, resultBytesMax } = this.#components
    const init: StatementRunnerInit = {
      mode,
      keeper,
      keepStatements: true,
      seed: (statement, segment) => statementSeed(seed, statement, segment, salt),
      elapsedMs,
      guard,
      isTransaction: batch === undefined,
      budget: new ResultBudget(analyses.featureLevel, resultBytesMax),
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
      if (result?.kind === 'error') return undefined // an ordinary statement error
      if (result !== undefined) results.push(result)
    }
    return init.budget.isExceeded ? undefined : results
  }

  /** Commits the shared transaction. Returns false on failure, in which case the whole transaction must be undone. */
  commit(): boolean {
    const { fits, session, undoPoint } = this.#components
    const isDone = this.#tryShared(() => {
      if (session.isLarge) return false
      session.connection.control('COMMIT')
      return !session.connection.limitPages() && !session.isLarge && fits()
    })
    if (isDone !== true) {
      this.#isSessionSound = false
      return false
    }
    undoPoint.settle()
    return true
  }

  /** Undoes everything, even if SQLite has already ended the transaction. */
  undo(): void {
    const { session, undoPoint } = this.#components
    session.connection.limitPages()
    if (this.#isSessionSound) explained(session, () => session.connection.rollBack())
    undoPoint.revert(this.#isSessionSound)
    undoPoint.settle()
  }

  /**
   * Calls `run` and returns its result. Returns undefined if it throws an error that might not have occurred had each
   * command run in its own transaction.
   */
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
