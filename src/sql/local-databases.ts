/**
 * Unreplicated, single-threaded databases for local replicas. They are copy-on-write branches that share pages, and
 * only one of them is durable at a time. This code also runs in browsers.
 */

import { DEFAULT_NAMESPACE, NEWEST_LEVEL } from '../base/index.ts'
import { NO_CHANGES } from './changes/change-log.ts'
import type { ScopedCommand } from './conflicts/device-scope.ts'
import { Database } from './engine/database.ts'
import type { EngineReadOptions } from './engine/database-reads.ts'
import { ResultHistory } from './engine/result-history.ts'
import { writeCheckpoint } from './engine/snapshot-format.ts'
import { StateReader } from './engine/state-reader.ts'
import { EngineFailure } from './errors.ts'
import { BlockFile } from './pages/block-file.ts'
import type { DurableDisk } from './pages/page-disk.ts'
import { PageStore } from './pages/page-store.ts'
import type { RowValue } from './portable/index.ts'
import { type DatabaseComponents, databaseComponents } from './session/open-database.ts'
import { SessionFactory } from './session/session.ts'
import { NOTHING_STICKY } from './sqlite/connection.ts'
import type { SqliteBinary } from './sqlite/sqlite-binary.ts'
import { RowKeeper } from './statements/row-keeper.ts'
import { AnalysisCache } from './text/analysis-cache.ts'
import type { SqlResult, SqlStatement } from './types.ts'

interface LocalDatabasesInit {
  readonly binary: SqliteBinary
  /** Holds evicted pages and the checkpoint. */
  readonly disk: DurableDisk
  readonly cacheBytes: number
}

/** Statements that {@link LocalDatabase.apply} runs atomically. */
export type LocalTransaction = Omit<
  ScopedCommand,
  'namespace' | 'mode' | 'transaction' | 'featureLevel' | 'caller'
>

export interface LocalDatabase {
  /** Runs the statements atomically: the first error stops them and rolls everything back. */
  apply(transaction: LocalTransaction): readonly SqlResult[]
  /** Runs statements in read-only mode, even if they try to write. */
  read(statements: readonly SqlStatement[], options?: EngineReadOptions): readonly SqlResult[]
  /** Calls `take` for each row of a query. A REAL with an integer value, such as 2.0, is passed as `{ real }`. */
  forEachRow(sql: string, take: (row: readonly RowValue[]) => void): void
  /** A cheap copy-on-write clone. */
  branch(): LocalDatabase
  /** Frees the resources that no other branch shares. The database cannot be used afterwards. */
  discard(): void
}

/** The maximum number of consecutive steps for reclaiming disk space. Each takes about a millisecond. */
const RECLAIM_STEPS_MAX = 10

/** The maximum number of databases that can hold a SQLite instance at a time. */
const SESSIONS_MAX = 2

export class LocalDatabases {
  readonly #disk: DurableDisk
  readonly #store: PageStore
  readonly #components: DatabaseComponents

  constructor({ binary, disk, cacheBytes }: LocalDatabasesInit) {
    this.#disk = disk
    this.#store = new PageStore({ disk: { file: disk, cacheBytes } })
    const sessions = new SessionFactory(binary, false, { recurses: true })
    const analyses = new AnalysisCache()
    analyses.featureLevel = NEWEST_LEVEL
    this.#components = databaseComponents(() => sessions, { sessionsMax: SESSIONS_MAX, analyses })
  }

  create(): LocalDatabase {
    return this.#open(new BlockFile(this.#store))
  }

  #open(file: BlockFile): StoredDatabase {
    return new StoredDatabase(new Database(this.#components, file), (copy) => this.#open(copy))
  }

  /**
   * Makes the present state of a database durable. `save` gets the bytes from which the next process can {@link restore}
   * it, and has to make them durable, too. Until then, the previous checkpoint remains valid.
   */
  async checkpoint(database: LocalDatabase, save: (bytes: Uint8Array) => Promise<void>): Promise<void> {
    const file = (database as StoredDatabase).file.snapshot()
    const checkpoint = this.#store.checkpoint(this.#disk)
    try {
      const { id } = this.#disk
      for await (const _ of checkpoint.persist());
      const state = {
        databases: [{ name: DEFAULT_NAMESPACE, sticky: NOTHING_STICKY, file }],
        history: new ResultHistory().snapshot(),
        loads: [],
        changes: NO_CHANGES,
      }
      await save(new Uint8Array(Buffer.concat([...writeCheckpoint(state, id)])))
      checkpoint.saved()
    } finally {
      checkpoint.release()
      file.release()
    }
    for (let step = 0; step < RECLAIM_STEPS_MAX && this.#store.reclaimSpace(); step++);
  }

  /**
   * Restores a database from a checkpoint. Call this before any other method. Throws if the bytes or the pages are
   * corrupt.
   */
  restore(bytes: Uint8Array): LocalDatabase {
    const reader = new StateReader({
      newFile: () => new BlockFile(this.#store),
      adopt: (id) => this.#disk.adopt(id),
    })
    reader.push(bytes)
    const [restored] = reader.finish().databases.values()
    this.#store.adopted()
    return restored === undefined ? this.create() : this.#open(restored.file)
  }
}

class StoredDatabase implements LocalDatabase {
  readonly #database: Database
  readonly #open: (file: BlockFile) => StoredDatabase

  constructor(database: Database, open: (file: BlockFile) => StoredDatabase) {
    this.#database = database
    this.#open = open
  }

  get file(): BlockFile {
    return this.#database.file
  }

  apply(transaction: LocalTransaction): readonly SqlResult[] {
    const command: ScopedCommand = {
      ...transaction,
      namespace: DEFAULT_NAMESPACE,
      mode: 'request',
      transaction: true,
      featureLevel: NEWEST_LEVEL,
    }
    return this.#database.apply(command, new RowKeeper({ isWanted: true }))
  }

  read(statements: readonly SqlStatement[], options?: EngineReadOptions): readonly SqlResult[] {
    return this.#database.reads.read(statements, options)
  }

  forEachRow(sql: string, take: (row: readonly RowValue[]) => void): void {
    const failure = this.#database.guarded(0, ({ connection }) => {
      connection.useOnce(sql, (statement) => {
        while (statement.step()) take(statement.syncedRow())
      })
      return undefined
    })
    if (failure !== undefined) throw new EngineFailure(failure.message)
  }

  branch(): LocalDatabase {
    return this.#open(this.#database.file.copy())
  }

  discard(): void {
    this.#database.releaseSession()
    this.#database.file.discard()
  }
}
