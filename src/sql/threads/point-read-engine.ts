/** SQLite for point reads. It gives up before it would block its thread, on the disk or on a large value. */
import { Database } from '../engine/database.ts'
import { type DatabaseComponents, databaseComponents } from '../engine/open-database.ts'
import { type FileView, ReadFile } from '../pages/file-view.ts'
import { SessionFactory } from '../session/session.ts'
import type { SqliteBinary } from '../sqlite/sqlite-binary.ts'
import type { SqlResult, SqlStatement } from '../types.ts'

/** A point read reads a few pages of 4 KiB. More of them belong to a large value. */
const PAGES_MAX = 64

interface Opened {
  readonly id: number
  readonly view: FileView
  readonly schema: number
  readonly file: BoundedFile
  readonly database: Database<BoundedFile>
}

export class PointReadEngine {
  readonly #components: DatabaseComponents
  readonly #opened = new Map<string, Opened>()
  #lastId = 0

  constructor(binary: SqliteBinary) {
    const sessions = new SessionFactory(binary, false, 'normal')
    this.#components = databaseComponents(() => sessions)
  }

  get databases(): number {
    return this.#opened.size
  }

  /** Identifies the open database. Undefined if the file is a different one now, or has another schema. */
  idOf(namespace: string, view: FileView): number | undefined {
    const opened = this.#opened.get(namespace)
    return opened?.view === view && opened.schema === view.schema ? opened.id : undefined
  }

  /** Takes some milliseconds. */
  open(namespace: string, view: FileView): void {
    this.close(namespace)
    const file = new BoundedFile(view)
    const database = new Database(this.#components, file)
    database.reads.read([{ sql: 'SELECT 1 FROM sqlite_schema', positional: [], named: {} }])
    this.#opened.set(namespace, { id: ++this.#lastId, view, schema: view.schema, file, database })
  }

  /** Undefined if it fails, or needs too many pages. In that case, the database is closed. */
  read(namespace: string, statement: SqlStatement, batch?: string): SqlResult | undefined {
    const opened = this.#opened.get(namespace)
    if (opened === undefined) return undefined
    opened.file.readsLeft = PAGES_MAX
    const result = opened.database.reads.read([statement], { batch }).at(-1)
    if (result?.kind === 'rows') return result
    if (opened.file.readsLeft < 0) this.close(namespace)
    return undefined
  }

  /** Closes the databases whose files were replaced. */
  closeReplaced(current: (namespace: string) => FileView | undefined): void {
    for (const [namespace, { view }] of this.#opened) if (current(namespace) !== view) this.close(namespace)
  }

  close(namespace: string): void {
    this.#opened.get(namespace)?.database.dropSession()
    this.#opened.delete(namespace)
  }
}

class BoundedFile extends ReadFile {
  readonly #view: FileView
  readsLeft = Number.POSITIVE_INFINITY

  constructor(view: FileView) {
    super()
    this.#view = view
  }

  get size(): number {
    return this.#view.size
  }

  get changeCounter(): number {
    return this.#view.changeCounter
  }

  read(target: Uint8Array, offset: number): number {
    // A disk could block the thread. Once a reader thread has read the page, it will be in memory.
    if (!this.#view.isInMemory(offset, target.length)) throw new Error('this page is not in memory')
    if (this.readsLeft-- <= 0) throw new Error('this read is not quick')
    return this.#view.read(target, offset)
  }
}
