/**
 * Decides when replaced snapshots are deleted. Most go when the log records a newer one. Those that are being sent,
 * saved or received at that moment must not wait for the next snapshot, because an idle node never takes one.
 */
import type { SnapshotMeta } from './core/types.ts'
import type { SnapshotStore } from './types.ts'

export class SnapshotRetention {
  readonly #store: SnapshotStore
  /** A snapshot that the log has durably recorded. The core's may be newer, but a restart might not find that one. */
  #base: SnapshotMeta | undefined
  /** The indexes of older snapshots that are still stored. */
  #replaced = new Set<number>()

  constructor(store: SnapshotStore) {
    this.#store = store
  }

  /** Deletes the snapshots before `base`, which the log has durably recorded, except those in use. */
  retain(base: SnapshotMeta, inUse: readonly SnapshotMeta[]): void {
    this.#base = base
    this.#replaced = new Set(inUse.map(({ index }) => index).filter((index) => index < base.index))
    this.#store.retain(base, inUse)
  }

  /** Call this when a snapshot has been saved or received. A newer one may have overtaken it. */
  stored({ index }: SnapshotMeta): void {
    if (index < (this.#base?.index ?? 0)) this.#replaced.add(index)
  }

  /** Call this in every pass. Deletes the replaced snapshots that no follower needs any more. */
  release(findInUse: () => readonly SnapshotMeta[]): void {
    if (this.#base === undefined || this.#replaced.size === 0) return
    const inUse = findInUse()
    const isInUse = (index: number): boolean => inUse.some((used) => used.index === index)
    if (![...this.#replaced].every(isInUse)) this.retain(this.#base, inUse)
  }
}
