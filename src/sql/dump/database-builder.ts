/** Builds a database file on disk with the cluster's own SQLite, in constant memory. All calls block. */
import { getRandomValues } from 'node:crypto'
import { closeSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { StepRunner } from '../batches/step-runner.ts'
import { type BlockFile, temporaryIn } from '../pages/block-file.ts'
import { TemporaryFile } from '../pages/page-disk.ts'
import { NEW_SESSION } from '../portable/index.ts'
import { explained, SessionFactory, type SqliteSession } from '../session/session.ts'
import { NOTHING_STICKY } from '../sqlite/connection.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { statementSeed } from '../sqlite/random.ts'
import { compileSqlite } from '../sqlite/sqlite-binary.ts'
import type { Statement } from '../sqlite/statement.ts'
import { RowKeeper } from '../statements/row-keeper.ts'
import { AnalysisCache } from '../text/analysis-cache.ts'
import type { SqlParameter, SqlValue } from '../types.ts'

/** Also the memory in which an index is sorted. */
const CACHE_KIB = 32 * 1024

export class DatabaseBuilder implements Disposable {
  readonly #file: NewFile
  readonly #session: SqliteSession
  #prepared: { readonly sql: string; readonly statement: Statement | undefined } | undefined

  /** The file must not exist. Temporary files go beside it. */
  constructor(path: string) {
    this.#file = new NewFile(path)
    this.#session = new SessionFactory(compileSqlite(), false).open(this.#file, NOTHING_STICKY)
    this.run(`PRAGMA cache_size = -${CACHE_KIB}`)
  }

  /** Excludes the pages that an open transaction has in memory. */
  get bytes(): number {
    return this.#file.size
  }

  /** Runs a statement, and passes on its rows. */
  run(sql: string, onRow?: (row: SqlValue[]) => void): void {
    const { connection, vfs } = this.#session
    if (!connection.isInTransaction) vfs.begin(Date.now(), 'write')
    explained(this.#session, () =>
      connection.useOnce(sql, (statement) => {
        while (statement.step()) onRow?.(statement.row())
      }),
    )
  }

  texts(sql: string): string[][] {
    const rows: string[][] = []
    this.run(sql, (row) => rows.push(row.map(String)))
    return rows
  }

  /**
   * Runs a migration's statements in one transaction, as a node would: with its dialect and its checks, and without
   * foreign keys. An error begins with the statement's `place`.
   */
  migrate(steps: readonly { readonly sql: string; readonly place?: string }[], strictQuotes: boolean): void {
    this.#session.vfs.begin(Date.now(), 'write')
    const state = { ...NEW_SESSION, settings: { foreign_keys: 0, strict_quotes: Number(strictQuotes) } }
    const runner = new StepRunner(this.#session, state, {
      ...{ mode: 'execute', analyses: new AnalysisCache(), keepStatements: false, elapsedMs: () => 0 },
      keeper: new RowKeeper({ isWanted: false }),
      seed: () => getRandomValues(statementSeed(0, 0, 0).slice()),
    })
    for (const [at, { sql, place }] of [{ sql: 'BEGIN' }, ...steps, { sql: 'COMMIT' }].entries()) {
      const result = runner.runAt({ sql, positional: [], named: {} }, at, false)
      if (result.kind === 'error') throw new Error(`${place ?? sql}: ${result.message}`)
    }
    // On a node, the migration's own PRAGMAs end with it.
    for (const name of ['foreign_keys', 'ignore_check_constraints', 'legacy_alter_table'])
      this.run(`PRAGMA ${name} = 0`)
  }

  /** Runs a statement that is repeated for many rows, within a transaction. */
  insert(sql: string, positional: readonly SqlParameter[]): void {
    explained(this.#session, () => {
      if (this.#prepared?.sql !== sql) {
        this.#prepared?.statement?.finalize()
        this.#prepared = { sql, statement: this.#session.connection.prepare(sql) }
        this.#prepared.statement?.keep()
      }
      const { statement } = this.#prepared
      statement?.bind({ sql, positional, named: {} }, 0)
      statement?.step()
      statement?.release()
    })
  }

  [Symbol.dispose](): void {
    this.#file.close()
  }
}

class NewFile implements DatabaseFile {
  readonly #path: string
  readonly #descriptor: number
  size = 0

  constructor(path: string) {
    this.#path = path
    this.#descriptor = openSync(path, 'wx+', 0o600)
  }

  read(target: Uint8Array, offset: number): number {
    return readSync(this.#descriptor, target, 0, target.length, offset)
  }

  write(source: Uint8Array, offset: number): void {
    for (let at = 0; at < source.length; )
      at += writeSync(this.#descriptor, source, at, source.length - at, offset + at)
    this.size = Math.max(this.size, offset + source.length)
  }

  truncate(size: number): void {
    ftruncateSync(this.#descriptor, size)
    this.size = size
  }

  newTemporary(): BlockFile {
    return temporaryIn(new TemporaryFile(dirname(this.#path), { failsWhenFull: true }))
  }

  close(): void {
    closeSync(this.#descriptor)
  }
}
