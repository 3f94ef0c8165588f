/**
 * Runs an interactive transaction, and records each step with its time and a digest of its result. A draft does that
 * first. Its commit repeats the steps on every replica: if all digests are equal, the caller has seen exactly what it would
 * have seen at that point of the log.
 */
import type { BatchStep, StepResult } from '../portable/index.ts'
import type { SqliteSession } from '../session/session.ts'
import { statementSeed } from '../sqlite/random.ts'
import { RowKeeper } from '../statements/row-keeper.ts'
import { pragmaTableUse } from '../text/pragmas.ts'
import { StepDigest } from './outcome.ts'
import { checkState, type RecordedStep, type RecordedTransaction } from './plan.ts'
import { StepRunner, type StepRunnerInit } from './step-runner.ts'

type RecordingInit = Omit<RecordedTransaction, 'steps'> &
  Pick<StepRunnerInit, 'analyses'> &
  Partial<Omit<StepRunnerInit, 'seed'>>

export class Recording extends StepRunner {
  readonly #session: SqliteSession
  readonly #start: Omit<RecordedTransaction, 'steps'>
  readonly #digest: StepDigest
  readonly #steps: RecordedStep[] = []

  /** Throws `REQUEST_INVALID` for an invalid state. */
  constructor(session: SqliteSession, { state, seed, salt, ...init }: RecordingInit) {
    checkState(state)
    const digest = new StepDigest()
    super(session, state, {
      keepStatements: false,
      ...init,
      mode: 'request',
      keeper: new RowKeeper({ isWanted: true }), // digests cover all rows
      onRow: (row) => digest.add(row),
      seed: (statement, segment) => statementSeed(seed, statement, segment, salt),
      elapsedMs: () => 0,
    })
    this.#session = session
    this.#digest = digest
    this.#start = { state, seed, salt }
  }

  get replay(): RecordedTransaction {
    return { ...this.#start, steps: this.#steps }
  }

  /** Ignores the step's condition. */
  run({ sql, positional, named, wantsRows }: BatchStep, timeMs: number): StepResult {
    const step = { sql, positional, named }
    const result = this.#run(step, timeMs, wantsRows)
    const digest = this.#digest.end(result)
    const [segment] = this.init.analyses.get(sql).segments
    // EXPLAIN and these PRAGMAs report on the connection, not on the data.
    const reports = segment?.effect === 'read' && pragmaTableUse(segment.pragma ?? '') === 'refused'
    const isLocal = segment?.explain || reports
    if (!isLocal || segment?.session === 'setting')
      this.#steps.push({ ...step, record: [timeMs, isLocal ? '' : digest] })
    return result
  }

  /** Runs the steps of another recording, up to the first with another result. Returns false if there is one. */
  repeat(steps: readonly RecordedStep[]): boolean {
    return steps.every((step, i) => {
      const [timeMs, digest] = step.record
      const result = this.#run(step, timeMs, false)
      this.#steps.push(step)
      if (digest !== this.#digest.end(result) && digest !== '') return false
      // After a schema change, the same error may end the transaction. Later steps must not run outside of it.
      return this.isInTransaction || (i === steps.length - 1 && result.kind === 'done')
    })
  }

  #run(step: BatchStep, timeMs: number, wantsRows?: boolean): StepResult {
    this.#session.vfs.timeMs = timeMs
    return this.runAt(step, this.#steps.length, wantsRows)
  }
}
