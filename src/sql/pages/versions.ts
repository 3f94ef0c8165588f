/**
 * Tracks which numbered versions of the databases are still being read. A closed version is immutable, and its slots
 * are reused once no version in use contains them.
 *
 * A version is in use if this thread has pinned it (for a snapshot), if other threads are reading it, or if it is the
 * newest version, on which new reads start. The reader pool reports which versions its threads use.
 */

/** The versions that readers in other threads may be reading. */
export interface ReaderVersions {
  /** New reads start with this version or a newer one. */
  readonly newest: number
  /** Older versions that some readers still use. */
  readonly inUse: readonly number[]
}

const NO_READERS: ReaderVersions = { newest: Number.POSITIVE_INFINITY, inUse: [] }

export class Versions {
  #now = 1
  #isTouched = false
  #published = 0
  /** The pin count of each version in this thread. */
  readonly #pins = new Map<number, number>()
  #readers = NO_READERS
  #releases = 0

  /** The version that is being written. */
  get now(): number {
    return this.#now
  }

  /**
   * A counter that increments whenever a version is unpinned or the readers' versions are updated, either of which may
   * leave a version unused.
   */
  get releases(): number {
    return this.#releases
  }

  /** Call this before anything is written. */
  touch(): void {
    this.#isTouched = true
  }

  /** Closes the current version, whose data will no longer change, and returns its number. */
  close(): number {
    if (this.#isTouched) this.#now++
    this.#isTouched = false
    return this.#now - 1
  }

  /** Closes the current version and publishes it to readers in other threads, which never see unpublished ones. */
  publish(): number {
    this.#published = this.close()
    return this.#published
  }

  pin(version: number): void {
    this.#pins.set(version, (this.#pins.get(version) ?? 0) + 1)
  }

  unpin(version: number): void {
    const holders = this.#pins.get(version) ?? 0
    if (holders > 1) this.#pins.set(version, holders - 1)
    else this.#pins.delete(version)
    this.#releases++
  }

  set readers(readers: ReaderVersions) {
    this.#readers = readers
    this.#releases++
  }

  isPinned(version: number): boolean {
    return this.#pins.has(version) || this.#readers.inUse.includes(version)
  }

  /** Whether a new read could still start on a version in `[born, died)`. */
  isReachable(born: number, died: number): boolean {
    return died > this.#readers.newest && born <= this.#published
  }

  /** Whether readers in other threads may use a version in `[born, died)`. */
  isRead(born: number, died: number): boolean {
    const { newest, inUse } = this.#readers
    return Math.max(newest, born) < died || inUse.some((version) => born <= version && version < died)
  }

  /** Finds a version in `[born, died)` that this thread has pinned or another thread is reading. */
  holder(born: number, died: number): number | undefined {
    for (const version of this.#pins.keys()) if (born <= version && version < died) return version
    return this.#readers.inUse.find((version) => born <= version && version < died)
  }
}
