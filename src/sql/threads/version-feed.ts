/** Brings other threads of this process to the newest version of the databases. */
import type { Publication, PublishedDatabase, PublishedState } from '../engine/publication.ts'
import type { FileChange } from '../pages/block-file.ts'
import { type PagesChange, SLOT_BYTES } from '../pages/pages.ts'

/** A thread that has missed changes of more pages than this receives the complete version instead. */
const PAGES_MAX = 64 * 1024

/**
 * The publications that another thread has missed, merged into one. So a thread that seldom reads only gets the difference,
 * however many versions there were.
 */
export class Backlog {
  /** Undefined: the thread has no version, or too much is missing. */
  #missed: Missed | undefined
  #keepsMemory = false

  /** The thread still refers to unused memory. */
  get keepsMemory(): boolean {
    return this.#keepsMemory
  }

  /** `freesMemory`: some memory of the previous version is unused now. */
  add(publication: Publication, freesMemory: boolean): void {
    this.#keepsMemory ||= freesMemory
    if (publication.isReset || this.#missed?.add(publication) === false) this.#missed = undefined
  }

  /** The publications that lead to the newest version. `whole` returns that version as a complete one. */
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

  /** Returns false if the backlog would exceed `PAGES_MAX`. */
  add(publication: Publication): boolean {
    this.#last = publication
    this.#sums = publication.pages?.sums ?? this.#sums
    for (const slab of publication.pages?.slabs ?? []) this.#slabs.set(slab.number, slab)
    for (const database of publication.databases) {
      const { namespace, change } = database
      this.#databases.set(namespace, database)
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

  /** None if nothing was missed. */
  merged(): Publication[] {
    if (this.#last === undefined) return []
    const pages = this.#sums && { isWhole: false, slabs: [...this.#slabs.values()], sums: this.#sums }
    const databases = [...this.#databases.values()].map(({ namespace, sticky }) => {
      const file = this.#files.get(namespace)
      return { namespace, sticky, change: file && changeOf(file) }
    })
    return [{ ...this.#last, pages, databases }]
  }
}

/** Truncated pages are left out. If a file grows again, its changes list all new pages. */
function changeOf({ isWhole, base, last, slots }: MissedFile): FileChange {
  const moved: number[] = []
  for (const [at, slot] of slots) if (at * SLOT_BYTES < last.size) moved.push(at, slot)
  return { ...last, isWhole, base, moved: Int32Array.from(moved) }
}

/**
 * Words of memory that a feed shares with its I/O worker, in 32 bits that wrap around.
 * - `finished`: the worker is not reading the updates up to this place. It steps back to read the last one again;
 * - `stamp`: changes when all updates so far have expired, above all because there is a newer version;
 * - `given`: the place of the last update. It outlasts a restart of the engine, whose updates may still be on their way.
 */
export const FEED = { finished: 0, stamp: 1, given: 2, words: 3 } as const

export interface VersionUpdate {
  readonly place: number
  readonly stamp: number
  /** The publications that lead to the version. */
  readonly publications: readonly Publication[]
}

/**
 * Lets an I/O worker read the newest version itself. A version is pinned on its way to the worker, and while the worker
 * reads it, so an idle worker keeps no pages from being reused.
 */
export class VersionFeed {
  readonly #state: PublishedState
  readonly #words: Int32Array
  readonly #onClose: () => void
  readonly #backlog = new Backlog()
  /** Versions that the thread may be reading, or may read again. */
  #given: { readonly place: number; readonly version: number }[] = []

  /** `words`: see {@link FEED}. */
  constructor(state: PublishedState, words: SharedArrayBuffer, onClose: () => void) {
    this.#state = state
    this.#words = new Int32Array(words)
    this.#onClose = onClose
  }

  /** The newest version. Send it to the thread immediately. */
  next(): VersionUpdate {
    this.#forgetFinished()
    const place = (Atomics.add(this.#words, FEED.given, 1) + 1) | 0
    this.#given.push({ place, version: this.#state.version })
    const stamp = Atomics.load(this.#words, FEED.stamp)
    return { place, stamp, publications: this.#backlog.take(() => this.#state.whole()) }
  }

  /** Whether the thread still refers to unused memory, and should get the newest version. */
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

  /** Drops the updates before the last finished one, and returns that one's sequence number. */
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
