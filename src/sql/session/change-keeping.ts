/** Handles captured changes while the statements of an entry run. */
import { KEPT_ROWIDS_LEVEL, REPORTED_CONVERSIONS_LEVEL } from '../../base/index.ts'
import { EVENT } from '../changes/captured-changes.ts'
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { type ChangedText, schemaChanges } from '../changes/watched-schema.ts'
import { SqlTokens } from '../portable/index.ts'
import type { Connection } from '../sqlite/connection.ts'
import type { SqlSegment } from '../text/sql-filter.ts'
import type { SqliteSession } from './session.ts'

/**
 * Matches every CREATE TABLE AS, whose initial rows must be captured. False positives are harmless, because other new
 * tables are empty.
 */
const AS_SELECT = /^\s*create\b.*\bas\b/is

export class ChangeKeeping {
  readonly recorder: ChangeRecorder
  readonly #session: SqliteSession

  constructor(recorder: ChangeRecorder, session: SqliteSession) {
    this.recorder = recorder
    this.#session = session
  }

  /**
   * Whether change capture needs no per-statement preparation, so that repeated runs of a statement can skip {@link
   * around}.
   */
  get needsNothing(): boolean {
    return this.#session.hasChangeHook
  }

  /** After a rollback, discards the changes recorded since position `mark`, and invalidates the cached schema. */
  undo(mark: number): void {
    this.recorder.undo(mark)
    this.#session.beforeSchema('alter')
    this.#session.watchTables()
  }

  /** Runs a statement that may create, change or drop tables. */
  around<T>({ sql, verb, explain }: SqlSegment, run: () => T): T {
    const session = this.#session
    session.expect(sql)
    if (explain) return run()
    if (verb === 'vacuum') {
      const result = run()
      const keepsRowids = session.connection.featureLevel >= KEPT_ROWIDS_LEVEL
      if (session.watchesSchema && !keepsRowids)
        this.recorder.note(EVENT.reset, 'VACUUM may have changed rowids')
      return result
    }
    if (verb !== 'create' && verb !== 'drop' && verb !== 'alter') return run()
    const hasFirstRows = verb === 'create' && AS_SELECT.test(sql)
    const changesSince =
      session.watchesSchema || (hasFirstRows && session.hasChangeHook)
        ? schemaChanges(session.connection, verb)
        : undefined
    session.beforeSchema(verb)
    let result: T
    try {
      result = run()
    } finally {
      session.watchTables()
    }
    const tables = changesSince?.() ?? []
    if (session.watchesSchema) this.#noteSchema({ sql, verb }, tables)
    if (hasFirstRows) for (const { name } of tables) session.recordRows(name)
    return result
  }

  /** Runs the rebuild of a table, inside {@link around}. `run` returns whether any row has changed. */
  rebuilding(run: () => boolean): void {
    this.#session.beforeSchema('drop') // copying the rows must not emit change events
    if (!run()) return
    const reason = 'ALTER COLUMN has converted stored values'
    if (this.#session.connection.featureLevel >= REPORTED_CONVERSIONS_LEVEL)
      this.recorder.note(EVENT.json, JSON.stringify({ error: `${reason}: read the tables anew` }))
    if (this.#session.watchesSchema) this.recorder.note(EVENT.reset, reason)
  }

  #noteSchema({ sql, verb }: Pick<SqlSegment, 'sql' | 'verb'>, tables: readonly ChangedText[]): void {
    if (tables.length === 0) return
    // For CREATE, send local replicas the resulting table definitions instead of the statement. If they replayed CREATE
    // TABLE AS, it could select different rows.
    const repeated = verb === 'create' ? tables.map((table) => table.sql).join('; ') : sql
    this.recorder.note(EVENT.schema, JSON.stringify({ sql: repeated, tables }))
  }
}

interface Savepoint {
  readonly name: string
  readonly mark: number
}

/**
 * Discards captured changes that a request rolls back. To do so, it remembers the recorder's position at the start of
 * the transaction and of each savepoint.
 */
export class TransactionChanges {
  readonly #connection: Connection
  readonly #changes: ChangeKeeping
  /** The change recorder's position when the open transaction began. */
  #begin: number | undefined
  #savepoints: Savepoint[] = []

  constructor(connection: Connection, changes: ChangeKeeping) {
    this.#connection = connection
    this.#changes = changes
  }

  /** Runs a statement, tracking its effect on the transaction and its savepoints. */
  around<T>(segment: SqlSegment, run: () => T): T {
    const { mark } = this.#changes.recorder
    let isDone = false
    try {
      const result = run()
      isDone = true
      return result
    } finally {
      this.#note(segment, mark, isDone)
    }
  }

  /** Call this when the open transaction has been rolled back. */
  rolledBack(): void {
    if (this.#begin !== undefined) this.#changes.undo(this.#begin)
    this.#ended()
  }

  #note({ session, sql, verb }: SqlSegment, mark: number, isDone: boolean): void {
    const { isInTransaction } = this.#connection
    if (isDone && session === 'savepoint') {
      const name = lastNameOf(sql)
      const at = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name)
      if (verb === 'savepoint') this.#savepoints.push({ name, mark })
      else if (verb === 'release') this.#savepoints.length = Math.max(at, 0)
      else this.#goBackTo(at)
    }
    if (isInTransaction) this.#begin ??= mark
    // Only these statements commit. A transaction that ended any other way, including by an error, was rolled back.
    else if (isDone && (verb === 'commit' || verb === 'end' || verb === 'release')) this.#ended()
    else this.rolledBack()
  }

  #goBackTo(at: number): void {
    const savepoint = this.#savepoints[at]
    if (savepoint === undefined) return
    this.#savepoints.length = at + 1
    this.#changes.undo(savepoint.mark)
  }

  #ended(): void {
    this.#begin = undefined
    this.#savepoints = []
  }
}

/** The savepoint's name, which is the last word in every form of the statement. */
function lastNameOf(sql: string): string {
  const tokens = new SqlTokens(sql)
  let name = ''
  while (tokens.next()) if (tokens.kind !== 'symbol') name = tokens.name()
  return name
}
