/** A replica's databases by namespace. Tracks which ones have changes not yet published to other threads. */
import { assert } from '../../base/index.ts'
import { EngineFailure } from '../errors.ts'
import { BlockFile } from '../pages/block-file.ts'
import { SpaceReturn } from '../pages/free-pages.ts'
import type { DurableDisk } from '../pages/page-disk.ts'
import { type Checkpoint, PageStore } from '../pages/page-store.ts'
import { DAMAGED } from '../pages/pages.ts'
import { type ScrubStep, scrubSteps } from '../pages/scrub.ts'
import type { ReaderVersions } from '../pages/versions.ts'
import type { DatabaseComponents } from '../session/open-database.ts'
import { NOTHING_STICKY, type Sticky } from '../sqlite/connection.ts'
import { Database } from './database.ts'
import type { Publication, PublishedDatabase } from './publication.ts'
import type { EngineState, RestoredState } from './snapshot-format.ts'

export interface DatabasesDisk {
  readonly file: DurableDisk
  readonly cacheBytes: number
}

export interface DatabasesInit {
  /** Whether other threads also read the databases. */
  readonly isShared: boolean
  /** The disk storage for checkpoints, and for pages that do not fit in memory. @default everything is in memory */
  readonly disk?: DatabasesDisk | undefined
  /** The components of a namespace's database. */
  readonly componentsOf: (namespace: string) => DatabaseComponents
}

export class Databases {
  readonly #init: DatabasesInit
  readonly #databases = new Map<string, Database>()
  #store: PageStore
  #space: SpaceReturn
  #scrub = scrubSteps(this.#databases)
  /** Namespaces whose databases may differ from the published version. */
  readonly #unpublished = new Set<string>()
  /** Database growth caused by restricted callers, reported with the next publication. */
  readonly growth: NonNullable<Publication['growth']> = []
  /** The namespace of each write that has failed with SQLITE_INTERNAL, reported likewise. */
  readonly internalErrors: string[] = []
  #wasReplaced = false
  #publishedForeignKeys = false

  constructor(init: DatabasesInit) {
    this.#init = init
    this.#store = this.#newStore()
    this.#space = new SpaceReturn(this.#store, this.#databases)
  }

  #newStore(): PageStore {
    const { isShared, disk } = this.#init
    const store = new PageStore({ shared: isShared, disk })
    if (isShared) store.versions.readers = { newest: 0, inUse: [] }
    return store
  }

  /** Discards all databases, including their pages on disk. */
  clear(): void {
    for (const database of this.#databases.values()) database.dropSession()
    this.#databases.clear()
    this.#unpublished.clear()
    this.#store = this.#newStore()
    this.#space = new SpaceReturn(this.#store, this.#databases)
    this.#scrub = scrubSteps(this.#databases)
    this.#wasReplaced = true
  }

  get store(): PageStore {
    return this.#store
  }

  /** The versions that other threads are reading now. */
  set readers(readers: ReaderVersions) {
    this.#store.versions.readers = readers
  }

  get(namespace: string): Database | undefined {
    return this.#databases.get(namespace)
  }

  /** Returns the database for writing. */
  obtain(namespace: string): Database {
    this.#unpublished.add(namespace)
    let database = this.#databases.get(namespace)
    if (database === undefined) {
      database = new Database(this.#init.componentsOf(namespace), this.newFile())
      this.#databases.set(namespace, database)
    }
    return database
  }

  newFile(): BlockFile {
    return new BlockFile(this.#store)
  }

  /**
   * Replaces a namespace's database with `file`. Nothing carries over, not even the state that SQLite keeps between
   * statements.
   */
  replace(namespace: string, file: BlockFile): void {
    this.#discard(namespace)
    this.#add(namespace, file)
  }

  remove(namespace: string): void {
    this.#discard(namespace)
    this.#databases.delete(namespace)
    this.#unpublished.add(namespace)
  }

  /** Replaces all databases. */
  restore(databases: RestoredState['databases']): void {
    for (const name of this.#databases.keys()) this.#discard(name)
    this.#databases.clear()
    this.#unpublished.clear()
    for (const [name, { file, sticky }] of databases) this.#add(name, file, sticky)
    this.#wasReplaced = true
  }

  #add(namespace: string, file: BlockFile, sticky?: Sticky): void {
    this.#databases.set(namespace, new Database(this.#init.componentsOf(namespace), file, sticky))
    this.#unpublished.add(namespace)
  }

  #discard(namespace: string): void {
    const database = this.#databases.get(namespace)
    database?.dropSession()
    database?.file.discard()
  }

  /** The changes since the last call, for readers in other threads. Undefined if there are none. */
  publish(index: number, foreignKeys: boolean): Publication | undefined {
    const reports = { growth: this.growth.splice(0), internalErrors: this.internalErrors.splice(0) }
    if (!this.#init.isShared) return undefined
    const isSame = this.#unpublished.size === 0 && !this.#wasReplaced && !this.#store.hasChanged
    if (isSame && foreignKeys === this.#publishedForeignKeys) return undefined
    this.#publishedForeignKeys = foreignKeys
    const databases: PublishedDatabase[] = []
    for (const namespace of this.#unpublished) {
      // Readers get an empty file in place of a removed database.
      const database = this.#databases.get(namespace)
      const { sticky = NOTHING_STICKY, file = this.newFile(), outdatesReaders } = database ?? {}
      databases.push({
        namespace,
        sticky,
        change: file.takeChange(),
        ...(outdatesReaders && { outdatesReaders }),
      })
      if (database !== undefined) database.outdatesReaders = false
      this.#space.wrote(namespace)
    }
    const isReset = this.#wasReplaced
    this.#unpublished.clear()
    this.#wasReplaced = false
    const pages = this.#store.takeChange()
    return {
      version: this.#store.versions.publish(),
      index,
      foreignKeys,
      isReset,
      pages,
      databases,
      pageBytes: this.#store.usedBytes,
      ...reports,
    }
  }

  /**
   * Starts a checkpoint. The returned `storeId` identifies the page file, which is initialized now if necessary, so
   * that its id becomes durable together with the pages.
   */
  checkpoint(): { readonly checkpoint: Checkpoint; readonly storeId: Uint8Array } {
    const disk = this.#init.disk?.file
    assert(disk !== undefined, 'checkpoints need a disk')
    return { checkpoint: this.#store.checkpoint(disk), storeId: disk.id }
  }

  /** A function that opens a checkpoint's page file. Undefined if there is no disk. */
  get adopt(): ((storeId: Uint8Array) => void) | undefined {
    const disk = this.#init.disk?.file
    return disk && ((storeId) => disk.adopt(storeId))
  }

  /** Call this once all files of a checkpoint have been restored. */
  adopted(): void {
    this.#store.adopted()
  }

  /** Loads frequently read pages into memory. Throws if a reader has found a corrupt one. */
  warmCache(): void {
    if (this.damaged !== undefined) throw new EngineFailure(DAMAGED)
    this.#store.warmCache()
  }

  /** Frees unused disk space, one step per call. Returns whether another step is due immediately. */
  reclaimSpace(): boolean {
    const isReleasing = this.#store.reclaimSpace()
    const { changed, isBusy } = this.#space.step()
    for (const namespace of changed) this.#unpublished.add(namespace)
    return isReleasing || isBusy
  }

  scrub(): ScrubStep {
    return this.#scrub.next().value
  }

  /** The namespaces whose databases contain a corrupt page. Undefined if nobody has found one. */
  get damaged(): readonly string[] | undefined {
    const slot = this.#init.disk?.file.damagedSlot
    if (slot === undefined) return undefined
    return [...this.#databases].flatMap(([name, { file }]) => (file.isIn(slot) ? name : []))
  }

  /** Returns an immutable snapshot of all databases, sorted by name. */
  snapshot(): EngineState['databases'] {
    return [...this.#databases]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, database]) => ({ name, sticky: database.sticky, file: database.file.snapshot() }))
  }

  sizes(): { readonly name: string; readonly sizeBytes: number }[] {
    return [...this.#databases].map(([name, { file }]) => ({ name, sizeBytes: file.size }))
  }

  dropSessions(): void {
    for (const database of this.#databases.values()) database.dropSession()
  }
}
