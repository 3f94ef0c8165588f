/** Propagates database versions to other threads, as merged deltas or in full. */
import type { Publication, PublishedDatabase, PublishedState } from '../engine/publication.ts'
import type { FileChange } from '../pages/block-file.ts'
import { type PagesChange, SLOT_BYTES } from '../pages/pages.ts'

/** If a thread has missed more page changes than this, it receives the full version instead of a delta. */
const PAGES_MAX = 64 * 1024

/**
 * The version updates that another thread has missed, merged into one. A thread that seldom reads thus gets a single
 * delta, however many versions it missed.
 */
export class Backlog {
  /** The merged delta. Undefined if the thread needs a full version, because it has none or has missed too much. */
  #missed: Missed | undefined
  #keepsMemory = false

  /** Whether the thread's old version keeps otherwise unused memory alive. */
  get keepsMemory(): boolean {
    return this.#keepsMemory
  }

  /**
   * Merges a new database version into the backlog. `freesMemory` means that the thread can release memory by moving to
   * this version.
   */
  add(publication: Publication, freesMemory: boolean): void {
    this.#keepsMemory ||= freesMemory
    if (publication.isReset || this.#missed?.add(publication) === false) this.#missed = undefined
  }

  /**
   * Drains the backlog, returning the updates that lead to the newest version. `whole` supplies the full version if
   * there is no usable delta.
   */
  take(whole: () => Publication): readonly Publication[] {
    const publications = this.#missed?.merged() ?? [whole()]
    if (publications.length > 0) this.#missed = new Missed()
    this.#keepsMemory = false
    return publications
  }
}

interface MissedFile {
  readonly isWhole: boolean
  readonly base: FileChange['base']
  last: FileChange
  /** The slot of each page that has moved. */
  readonly slots: Map<number, number>
}

class Missed {
  #last: Publication | undefined
  #sums: PagesChange['sums'] | undefined
  readonly #slabs = new Map<number, PagesChange['slabs'][number]>()
  readonly #databases = new Map<string, PublishedDatabase>()
  readonly #files = new Map<string, MissedFile>()
  #pages = 0

  /** Merges a publication into the backlog. Returns false if the backlog would exceed {@link PAGES_MAX}. */
  add(publication: Publication): boolean {
    this.#last = publication
    this.#sums = publication.pages?.sums ?? this.#sums
    for (const slab of publication.pages?.slabs ?? []) this.#slabs.set(slab.number, slab)
    for (const database of publication.databases) {
      const { namespace, change } = database
      const isOutdated = this.#databases.get(namespace)?.outdatesReaders === true
      this.#databases.set(namespace, isOutdated ? { ...database, outdatesReaders: true } : database)
      if (change === undefined) continue
      if (this.#pages + change.moved.length / 2 > PAGES_MAX) return false
      this.#addFile(namespace, change)
    }
    return true
  }

  #addFile(namespace: string, change: FileChange): void {
    const { isWhole, base, moved } = change
    let file = this.#files.get(namespace)
    this.#pages -= file?.slots.size ?? 0
    if (file === undefined || isWhole) {
      file = { isWhole, base, last: change, slots: new Map() }
      this.#files.set(namespace, file)
    }
    file.last = change
    for (let i = 0; i < moved.length; i += 2) file.slots.set(moved[i] as number, moved[i + 1] as number)
    this.#pages += file.slots.size
  }

  /** Returns the missed updates as a single publication, or an empty array if nothing was missed. */
  merged(): Publication[] {
    if (this.#last === undefined) return []
    const pages = this.#sums && { isWhole: false, slabs: [...this.#slabs.values()], sums: this.#sums }
    const databases = [...this.#databases.values()].map((database) => {
      const file = this.#files.get(database.namespace)
      return { ...database, change: file && changeOf(file) }
    })
    return [{ ...this.#last, pages, databases }]
  }
}

/**
 * Builds a file's merged delta. Pages beyond the file's end can be omitted, because a later change that grows the file
 * lists all new pages.
 */
function changeOf({ isWhole, base, last, slots }: MissedFile): FileChange {
  const moved: number[] = []
  for (const [at, slot] of slots) if (at * SLOT_BYTES < last.size) moved.push(at, slot)
  return { ...last, isWhole, base, moved: Int32Array.from(moved) }
}

/**
 * Indexes of the wrapping 32-bit words that a version feed shares with its I/O worker.
 * - `finished`: the worker has released all updates up to this sequence number. It decrements the word to pin the last
 * update again;
 * - `stamp`: changes when all updates so far expire, usually because there is a newer version;
 * - `given`: the sequence number of the last update sent. It survives an engine restart, because the old engine's
 * updates may still be in flight.
 */
export const FEED = { finished: 0, stamp: 1, given: 2, words: 3 } as const

export interface VersionUpdate {
  readonly place: number
  readonly stamp: number
  /** The publications that lead to the version. */
  readonly publications: readonly Publication[]
}

/**
 * Lets an I/O worker read the newest version itself. A version is pinned only while it is in flight to the worker or
 * being read, so an idle worker never blocks page reuse.
 */
export class VersionFeed {
  readonly #state: PublishedState
  readonly #words: Int32Array
  readonly #onClose: () => void
  readonly #backlog = new Backlog()
  /** Versions that the thread may be reading, or may read again. */
  #given: { readonly place: number; readonly version: number }[] = []

  /** `words` is the memory shared with the I/O worker, see {@link FEED}. */
  constructor(state: PublishedState, words: SharedArrayBuffer, onClose: () => void) {
    this.#state = state
    this.#words = new Int32Array(words)
    this.#onClose = onClose
  }

  /** Pins the newest version and returns its update, which must be sent to the thread immediately. */
  next(): VersionUpdate {
    this.#forgetFinished()
    const place = (Atomics.add(this.#words, FEED.given, 1) + 1) | 0
    this.#given.push({ place, version: this.#state.version })
    const stamp = Atomics.load(this.#words, FEED.stamp)
    return { place, stamp, publications: this.#backlog.take(() => this.#state.whole()) }
  }

  /** Whether the thread should be sent the newest version, because its old one keeps otherwise unused memory alive. */
  get isStale(): boolean {
    return this.#backlog.keepsMemory
  }

  publish(publication: Publication, freesMemory: boolean): void {
    this.#backlog.add(publication, freesMemory)
    this.expire()
  }

  /** Makes the thread request a new update before its next read. */
  expire(): void {
    Atomics.add(this.#words, FEED.stamp, 1)
  }

  addVersions(versions: Set<number>): void {
    const finished = this.#forgetFinished()
    for (const { place, version } of this.#given) if (place !== finished) versions.add(version)
  }

  /**
   * Returns the sequence number of the last version update that the worker has finished with, and drops all earlier
   * updates.
   */
  #forgetFinished(): number {
    const finished = Atomics.load(this.#words, FEED.finished)
    this.#given = this.#given.filter(({ place }) => ((place - finished) | 0) >= 0)
    return finished
  }

  /** Call this when the thread has ended. */
  close(): void {
    this.expire()
    this.#given = []
    this.#onClose()
  }
}
