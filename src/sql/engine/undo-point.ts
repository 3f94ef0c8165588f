/** The state of a database before a request, to which the request can be reverted even after SQLite has committed it. */
import type { ChangeRecorder } from '../changes/change-recorder.ts'
import { EngineFailure, errorResult } from '../errors.ts'
import type { UndoableFile } from '../pages/block-file.ts'
import type { OpenDatabase } from '../session/open-database.ts'
import type { SqliteSession } from '../session/session.ts'
import type { Sticky } from '../sqlite/connection.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import type { SqlResult } from '../types.ts'

export type WritableDatabase = OpenDatabase<DatabaseFile & UndoableFile>

const OUT_OF_MEMORY = 'out of memory: SQLite can have 2 GiB'

/** A database has one undo point at a time: a new one makes earlier changes permanent. */
export class UndoPoint {
  readonly #database: WritableDatabase
  readonly #recorder: ChangeRecorder | undefined
  readonly #sticky: Sticky
  readonly #mark: number

  constructor(database: WritableDatabase, recorder?: ChangeRecorder) {
    this.#database = database
    this.#recorder = recorder
    this.#sticky = database.sticky
    this.#mark = recorder?.mark ?? 0
    database.file.begin()
  }

  /** Undoes everything since this point, which stays in place. `keepsSession` requires that no transaction is open. */
  revert(keepsSession = false): void {
    this.#revertFile()
    this.#recorder?.rewind(this.#mark)
    const { session } = this.#database
    if (keepsSession && session !== undefined) session.connection.sticky = this.#sticky
    else this.#database.discardSession(this.#sticky)
  }

  /**
   * Undoes statements that ran out of memory in a new instance, and returns their error. That is deterministic only if
   * SQLite reached its own limit. If the host ran out of memory first, other replicas may have succeeded, so this
   * throws instead.
   */
  outOfMemory(session: SqliteSession): SqlResult {
    if (!session.canGrowToMaximum()) throw new EngineFailure('the system refuses memory to SQLite')
    this.#revertFile()
    this.#recorder?.undo(this.#mark)
    this.#database.discardSession({ ...this.#sticky, changes: 0n })
    return errorResult(OUT_OF_MEMORY, 'out-of-memory')
  }

  /** Makes the changes permanent. */
  settle(): void {
    this.#database.file.settle()
  }

  #revertFile(): void {
    this.#database.file.revert()
    this.#database.file.begin()
  }
}
