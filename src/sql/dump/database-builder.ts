/** Builds a database file on disk with the cluster's own SQLite, in constant memory. All calls block. */
import { closeSync, ftruncateSync, openSync, readSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { type BlockFile, temporaryIn } from '../pages/block-file.ts'
import { TemporaryFile } from '../pages/page-disk.ts'
import { explained, SessionFactory, type SqliteSession } from '../session/session.ts'
import { NOTHING_STICKY } from '../sqlite/connection.ts'
import type { DatabaseFile } from '../sqlite/memory-vfs.ts'
import { compileSqlite } from '../sqlite/sqlite-binary.ts'
import type { Statement } from '../sqlite/statement.ts'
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
