/** How a version of the databases is passed to other threads. */
import type { PragmaMark } from '../batches/pragma-marks.ts'
import type { FileChange } from '../pages/block-file.ts'
import { FileView } from '../pages/file-view.ts'
import type { PageDisk } from '../pages/page-disk.ts'
import { Pages, type PagesChange } from '../pages/pages.ts'
import type { Sticky } from '../sqlite/connection.ts'
import type { PublishedSchemas, SqlStats } from '../types.ts'

export interface PublishedDatabase {
  readonly namespace: string
  readonly sticky: Sticky
  /** The changes to the database file, or undefined if there are none. If `isWhole` is set, the file was replaced. */
  readonly change: FileChange | undefined
  /** Whether open connections must read the schema again, even if its cookie is unchanged. */
  readonly outdatesReaders?: boolean
}

/** The differences from the previous version. */
export interface Publication extends Pick<PublishedSchemas, 'growth' | 'pageBytes'> {
  readonly version: number
  /** Index of the last log entry in this version. */
  readonly index: number
  /** Whether foreign keys are enforced. Readers need this to report the setting, and for row-level security plans. */
  readonly foreignKeys: boolean
  /** Whether this version replaces all previous databases. */
  readonly isReset: boolean
  /** Changes of the pages that the databases share. Undefined if there are none. */
  readonly pages: PagesChange | undefined
  readonly databases: readonly PublishedDatabase[]
  /** The namespace of each write in this version that has failed with SQLITE_INTERNAL. */
  readonly internalErrors?: readonly string[]
  /** Undefined if they have not changed. */
  readonly pragmaMarks?: readonly PragmaMark[]
}

/** Accumulates the published deltas, so that a new reader thread can be given the complete state at any time. */
export class PublishedState {
  readonly #pages: Pages
  readonly #files = new Map<string, { view: FileView; sticky: Sticky }>()
  #version = 0
  #index = 0
  #foreignKeys = false

  /** `disk` holds the evicted pages, see {@link Pages}. */
  constructor(disk?: PageDisk) {
    this.#pages = new Pages(disk)
  }

  get version(): number {
    return this.#version
  }

  /** Index of the last log entry in this version. */
  get index(): number {
    return this.#index
  }

  file(namespace: string): FileView | undefined {
    return this.#files.get(namespace)?.view
  }

  sizes(): SqlStats['namespaces'] {
    return [...this.#files].map(([name, { view }]) => ({ name, sizeBytes: view.size }))
  }

  /** Returns true if some memory of the previous version can now be freed. */
  apply({ version, index, foreignKeys, isReset, pages, databases }: Publication): boolean {
    let freesMemory = isReset
    if (pages !== undefined) freesMemory = this.#pages.apply(pages) || isReset
    if (isReset) this.#files.clear()
    for (const { namespace, sticky, change } of databases) {
      let view = this.#files.get(namespace)?.view
      if (view === undefined || change?.isWhole === true) {
        freesMemory ||= view !== undefined
        view = new FileView(this.#pages)
      }
      if (change !== undefined) view.apply(change)
      this.#files.set(namespace, { view, sticky })
    }
    this.#version = version
    this.#index = index
    this.#foreignKeys = foreignKeys
    return freesMemory
  }

  /** Describes the newest version in full, rather than as a delta from the previous one. */
  whole(): Publication {
    const databases = [...this.#files].map(([namespace, { view, sticky }]) => ({
      namespace,
      sticky,
      change: view.whole(),
    }))
    const pages = this.#pages.whole()
    return {
      version: this.#version,
      index: this.#index,
      foreignKeys: this.#foreignKeys,
      isReset: true,
      pages,
      databases,
    }
  }
}
