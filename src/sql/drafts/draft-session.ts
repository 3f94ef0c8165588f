/**
 * The SQLite connection of a draft (an uncommitted interactive transaction). This module knows nothing about threads. A
 * draft can be rebuilt by replaying its recorded steps: on the same database version, to move it to another thread, or
 * on a newer version, to rebase it.
 */
import { DebrosError, type SqlReason } from '../../base/index.ts'
import { commitRequest, pragmasOf } from '../batches/plan.ts'
import { Recording } from '../batches/recording.ts'
import { bytesOfStep } from '../batches/sizes.ts'
import { onlyReads } from '../batches/step-text.ts'
import type { RecordedStep, RecordedTransaction } from '../batches/types.ts'
import { DATABASE_FULL, OutOfMemory } from '../errors.ts'
import { DRAFT_WRITTEN_BYTES_MAX, SQL_RESULT_BYTES_MAX, type SqlLimits } from '../limits.ts'
import { usedBytes } from '../pages/free-pages.ts'
import { type BatchStep, BEGIN_REHEARSAL, isMet, RULE_CHECK, type StepResult } from '../portable/index.ts'
import { pinnedRule, rulesIn } from '../row-security/rules-table.ts'
import type { SessionFactory, SqliteSession } from '../session/session.ts'
import type { OnGrowth } from '../statements/row-keeper.ts'
import type { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlStatement } from '../types.ts'
import { type OverlayBase, OverlayFile } from './overlay-file.ts'
import type { DraftInit, DraftOutcome } from './types.ts'
import type { WarmSessions } from './warm-sessions.ts'

/**
 * The fraction of a transaction's budget that its draft may use. The rest is headroom, because replaying the same steps
 * at commit can cost more. For example, the draft may have benefited from data cached by `describe`, which is not
 * replayed.
 */
const BUDGET_SHARE = 0.9
/** The size of a connection's own page cache. */
const PAGE_CACHE_BYTES = 4 * 1024 * 1024
/** The statements that leave nothing behind in a connection. */
const PLAIN_VERB =
  /^(?:begin|commit|end|rollback|savepoint|release|select|values|insert|replace|update|delete|with)$/

export interface DraftComponents {
  /** The session factory, with the same SQLite build and settings as the thread that applies log entries. */
  readonly sessions: SessionFactory
  readonly analyses: AnalysisCache
  readonly warm?: WarmSessions
  /** Milliseconds since the epoch. */
  readonly now: () => number
  /** The memory for a transaction's rows. @default no limit */
  readonly readMemory?: number
  /** Gets the memory that more rows need. Throwing ends the transaction. */
  readonly onRows?: OnGrowth
}

export interface DraftSessionInit extends Pick<DraftInit, 'limits'> {
  /** The transaction so far. */
  readonly replay: RecordedTransaction
  /** See `SchemaKeys`. Drafts with the same key may use one connection, one after the other. */
  readonly schemaKey?: string | undefined
  /** See `startsWithKeys`. The commit would conflict if it enforced foreign keys and its draft did not. */
  readonly startsWithKeys?: boolean
  /** Limits for all recorded statements together. Parameters count towards the text size. */
  readonly sizes: SqlLimits & { readonly writtenBytesMax?: number }
}

export function draftConflict(reason: string): DebrosError {
  const message = `database is locked: ${reason}. Nothing was applied; retry the transaction`
  return new DebrosError('SQLITE_BUSY', message, { retryable: true, ...undone('conflict') })
}

export function tooLarge(limit: string, reason?: SqlReason): DebrosError {
  const message = `the transaction exceeds the limit of ${limit}, and was rolled back; split it into smaller ones`
  return new DebrosError('SQL_TOO_LARGE', message, reason && undone(reason))
}

function undone(reason: SqlReason) {
  return { details: { reason, keptChanges: false } }
}

export interface HeldBytes {
  readonly memory: number
  readonly all: number
}

/** Once a method has thrown or the transaction has ended, the session can only be closed. */
export class DraftSession {
  readonly #components: DraftComponents
  readonly #init: DraftSessionInit
  readonly #file: OverlayFile
  readonly #session: SqliteSession
  readonly #recording: Recording
  readonly #databaseBytesMax: number
  #recordedBytes = 0
  #isReusable = true
  /** Undefined once the connection may differ from a new one. */
  #warmKey: string | undefined

  /** Replays the recorded steps on `base`. Throws `SQLITE_BUSY` if a step's result differs from the recording. */
  constructor(components: DraftComponents, base: OverlayBase, init: DraftSessionInit) {
    const { limits, replay } = init
    const { writtenBytesMax = DRAFT_WRITTEN_BYTES_MAX } = init.sizes
    const { stepsMax = 0, countsWork, valueBytesMax, databaseBytesMax = Infinity } = limits
    this.#components = components
    this.#init = init
    this.#databaseBytesMax = Math.max(databaseBytesMax, usedBytes(base))
    const onGrowth = (bytes: number): void => {
      if (bytes > writtenBytesMax) throw tooLarge(`${writtenBytesMax} bytes of written pages`)
    }
    this.#warmKey = warmKeyOf(components, init)
    const warm = this.#warmKey && components.warm?.take(this.#warmKey)
    this.#file = warm ? warm.file : new OverlayFile(base, onGrowth)
    if (this.#warmKey) this.#file.restart(base, onGrowth)
    this.#session = warm ? warm.session : components.sessions.open(this.#file, replay.state)
    this.#session.keysIfEmpty = init.startsWithKeys === true
    // In exclusive mode, SQLite never looks at the change counter again.
    if (this.#warmKey && !warm) this.#session.connection.run('PRAGMA locking_mode = normal')
    this.#noteSteps(replay.steps)
    if (this.#warmKey && this.#session.connection.hasVirtualTables()) this.#warmKey = undefined
    this.#session.vfs.begin(components.now(), 'write')
    const guard = stepsMax > 0 ? this.#session.guard : undefined
    guard?.begin({ kind: 'steps', steps: Math.floor(BUDGET_SHARE * stepsMax), countsWork, valueBytesMax })
    const { analyses, readMemory, onRows } = components
    this.#recording = new Recording(this.#session, {
      ...replay,
      analyses,
      guard,
      readMemory,
      onGrowth: onRows,
    })
    if (this.#limited(() => this.#recording.repeat(replay.steps))) return
    this.close()
    throw draftConflict('another transaction has changed what this one has read')
  }

  get recorded(): readonly RecordedStep[] {
    return this.#recording.replay.steps
  }

  /**
   * `memory` is what this draft has cached, written and recorded; steps count twice, because two threads each hold a copy.
   * `all` adds temporary files, and all of SQLite's growth, which earlier drafts may have caused, since instances are reused.
   */
  get heldBytes(): HeldBytes {
    if (!this.#recording.isInTransaction) return { memory: 0, all: 0 } // the session is about to be closed
    const { initialBytes, memoryBytes, vfs } = this.#session
    const [own, growth] = [this.#file.writtenBytes + 2 * this.#recordedBytes, memoryBytes - initialBytes]
    return { memory: own + Math.min(growth, PAGE_CACHE_BYTES), all: own + growth + vfs.temporaryBytes }
  }

  /** See `Draft.run`. */
  run(steps: readonly BatchStep[], { stopsAtWrite = false } = {}): DraftOutcome {
    const recording = this.#recording
    this.#noteSteps(steps)
    // The check for broken row-level security rules cannot be replayed at commit. So it is only allowed in a rehearsal,
    // a transaction that never commits.
    if (steps.length === 1 && steps[0]?.sql === RULE_CHECK && this.recorded[0]?.sql === BEGIN_REHEARSAL)
      return { results: [this.#limited(() => this.#brokenRules())], state: recording.state, isOpen: true }
    const results: StepResult[] = []
    for (const step of steps) {
      const isRun = isMet(step.condition, results, !recording.isInTransaction)
      if (isRun && stopsAtWrite && !onlyReads([step])) break
      results.push(
        isRun ? this.#limited(() => recording.run(step, this.#components.now())) : { kind: 'skipped' },
      )
      if (!recording.isInTransaction) return this.#end(results)
    }
    return { results, state: recording.state, isOpen: true }
  }

  describe(sql: string): ReturnType<Recording['describe']> {
    this.#noteSteps([{ sql }])
    return this.#limited(() => this.#recording.describe(sql))
  }

  /**
   * Releases the SQLite instance for reuse by the next draft. The instance is not reused if it has failed, or if its
   * open transaction has written pages, which would be costly to roll back.
   */
  close(): void {
    if (!this.#isReusable || (this.#recording.isInTransaction && this.#file.writtenBytes > 0)) return
    this.#isReusable = false
    const { sessions, warm } = this.#components
    const key = this.#isLikeNew() && this.#warmKey
    this.#file.detach() // the base version is no longer pinned
    if (!key) sessions.release(this.#session)
    else {
      this.#file.discard()
      warm?.offer(key, { session: this.#session, file: this.#file })
    }
  }

  #noteSteps(steps: readonly Pick<SqlStatement, 'sql'>[]): void {
    const isPlain = ({ sql }: Pick<SqlStatement, 'sql'>): boolean =>
      this.#components.analyses.get(sql).segments.every(({ verb }) => PLAIN_VERB.test(verb))
    if (this.#warmKey !== undefined && !steps.every(isPlain)) this.#warmKey = undefined
  }

  #isLikeNew(): boolean {
    const { isInTransaction, errors } = this.#recording
    const { isSound, vfs, connection } = this.#session
    if (!this.#warmKey || isInTransaction || errors.length > 0 || !isSound || vfs.failure) return false
    return !connection.bypassesCaches
  }

  #brokenRules(): StepResult {
    const { connection } = this.#session
    const columns = ['table', 'action', 'problem'].map((name) => ({ name, declaredType: undefined }))
    const values = rulesIn(connection).flatMap((rule) => {
      const compiled = pinnedRule(connection, rule)
      return 'problem' in compiled ? [[rule.table, rule.action, compiled.problem]] : []
    })
    return { kind: 'done', columns, values, rowsAffected: 0, lastInsertId: undefined }
  }

  #end(results: readonly StepResult[]): DraftOutcome {
    const { replay, state } = this.#recording
    const { analyses } = this.#components
    const [last] = analyses.get(replay.steps.at(-1)?.sql ?? '').segments
    const hasCommitted = results.at(-1)?.kind === 'done' && last?.verb !== 'rollback'
    const commit = hasCommitted && this.#file.writtenBytes > 0 ? commitRequest(replay) : undefined
    if (commit && usedBytes(this.#file) > this.#databaseBytesMax)
      throw new DebrosError('LIMIT_EXCEEDED', DATABASE_FULL, undone('database-full'))
    return { results, state, isOpen: false, commit }
  }

  /**
   * Runs `run` under the draft's limits. Exceeding a limit aborts the whole transaction, not just the step. It could
   * not commit anyway: the replay at commit would not hit the limit at the same point, so its results would not match
   * the recorded ones.
   */
  #limited<T>(run: () => T): T {
    const { guard, vfs } = this.#session
    const { limits, sizes } = this.#init
    const known = this.recorded.length
    let result: T
    try {
      result = run()
    } catch (error) {
      this.#isReusable = false
      throw (
        vfs.failure ?? (error instanceof OutOfMemory ? tooLarge("SQLite's memory", 'out-of-memory') : error)
      )
    }
    if (limits.stepsMax && guard.isSpent)
      throw tooLarge('its time (database.write_timeout, or writeTimeMs)', 'timeout')
    if (this.#recording.fatal !== undefined)
      throw tooLarge(
        `${SQL_RESULT_BYTES_MAX} bytes of results, or this node's memory for them`,
        'results-too-large',
      )
    for (const step of this.recorded.slice(known)) this.#recordedBytes += bytesOfStep(step)
    if (this.recorded.length > sizes.statementsMax) throw tooLarge(`${sizes.statementsMax} statements`)
    if (this.#recordedBytes > sizes.textBytesMax) throw tooLarge(`${sizes.textBytesMax} bytes of statements`)
    return result
  }
}

function warmKeyOf({ warm }: DraftComponents, { schemaKey, replay, limits }: DraftSessionInit) {
  if (!warm || !schemaKey) return undefined
  const { settings } = replay.state
  if (pragmasOf(replay.state).length > 0 || settings.legacy_renames === 1) return undefined
  return `${schemaKey} ${JSON.stringify([settings, limits])}`
}
