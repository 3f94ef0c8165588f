/**
 * Imports in progress. A file that is too large for a log entry arrives in chunks, which are staged here until the last
 * one. This is replicated state: replicas accept, reject and expire the same chunks at the same log index.
 *
 * The file must go through the log. If only its checksum were logged, a restart could not replay the entry. If it were
 * installed as a snapshot, it would undo other clients' acknowledged writes.
 *
 * Each chunk carries its offset, so duplicates are harmless. An abandoned import expires after a while, according to
 * the leaders' clocks.
 */
import { DETERMINISM_LEVEL, FIRST_LEVEL, SQLITE_BUILD_LEVEL } from '../../base/index.ts'
import {
  SQL_FIRST_LOADS_BYTES_MAX,
  SQL_LOAD_IDLE_MS,
  SQL_LOAD_YIELD_MS,
  SQL_LOADS_BYTES_MAX,
  SQL_LOADS_MAX,
} from '../limits.ts'
import { BlockFile } from '../pages/block-file.ts'
import type { StoredSnapshot } from '../pages/file-snapshot.ts'

/** The length of an import's id. As a string, the id has one character per byte. */
export const LOAD_ID_BYTES = 16

/** A chunk of an import, starting at byte `offset`. */
interface LoadPiece {
  readonly loadId: string
  readonly offset: number
  readonly data: Uint8Array
  readonly timeMs: number
  /** The feature level of the log entry, as in `SqlCommand`. */
  readonly featureLevel?: number
}

/** A snapshot of an import in progress. Release it after use. */
export interface LoadState {
  readonly loadId: string
  /** When the most recent chunk arrived. */
  readonly timeMs: number
  readonly file: StoredSnapshot
}

export interface RestoredLoad<File = BlockFile> extends Omit<LoadState, 'file'> {
  readonly file: File
}

export class StagedLoads {
  readonly #newFile: () => BlockFile
  readonly #bytesMax: number | undefined
  /** The imports in progress, oldest first. */
  readonly #loads = new Map<string, { readonly file: BlockFile; timeMs: number }>()

  /**
   * `newFile` creates a file that can replace a database. `bytesMax` overrides the feature level's limit on the total
   * size of all imports.
   */
  constructor(newFile: () => BlockFile = () => new BlockFile(), bytesMax?: number) {
    this.#newFile = newFile
    this.#bytesMax = bytesMax
  }

  /** Stages a chunk. Returns why it was rejected, or undefined if it was stored or is a duplicate. */
  add({ loadId, offset, data, timeMs, featureLevel = FIRST_LEVEL }: LoadPiece): string | undefined {
    let load = this.#loads.get(loadId)
    if (load === undefined) {
      if (offset !== 0) return unknownImport(featureLevel)
      if (this.#loads.size >= SQL_LOADS_MAX && featureLevel > FIRST_LEVEL) this.#makeRoom(timeMs)
      if (this.#loads.size >= SQL_LOADS_MAX) return `more than ${SQL_LOADS_MAX} loads at a time`
      load = { file: this.#newFile(), timeMs }
      this.#loads.set(loadId, load)
    }
    const { file } = load
    if (offset > file.size) return 'a piece before this one is missing'
    if (offset === file.size) {
      const bytesMax = this.#bytesMax ?? bytesMaxBy(featureLevel)
      if (this.#bytes() + data.length > bytesMax) {
        return `all loads together exceed ${bytesMax} bytes`
      }
      file.write(data, offset)
    } else if (offset + data.length > file.size) return 'the piece overlaps with the one before'
    load.timeMs = timeMs
    return undefined
  }

  /** Ends an import with its last chunk. Returns the complete file, or an error message if it is incomplete. */
  finish({ loadId, offset, data, featureLevel = FIRST_LEVEL }: LoadPiece): BlockFile | string {
    if (offset === 0) this.abort(loadId)
    const file = offset === 0 ? this.#newFile() : this.#loads.get(loadId)?.file
    if (file === undefined) return unknownImport(featureLevel)
    if (file.size !== offset) return 'a piece before the last is missing'
    this.#loads.delete(loadId)
    file.write(data, offset)
    return file
  }

  abort(loadId: string): void {
    this.#loads.get(loadId)?.file.discard()
    this.#loads.delete(loadId)
  }

  /** Expires abandoned imports. Call this with each log entry's timestamp, before applying the entry. */
  forget(timeMs: number): void {
    for (const [loadId, load] of this.#loads) {
      if (load.timeMs < timeMs - SQL_LOAD_IDLE_MS) this.abort(loadId)
    }
  }

  /** Evicts the longest-idle import if it has stalled, since the node that sent it may have stopped. */
  #makeRoom(timeMs: number): void {
    const [oldest] = [...this.#loads].sort(([, a], [, b]) => a.timeMs - b.timeMs)
    if (oldest === undefined) return
    const [loadId, load] = oldest
    if (load.timeMs < timeMs - SQL_LOAD_YIELD_MS) this.abort(loadId)
  }

  snapshot(): LoadState[] {
    return [...this.#loads].map(([loadId, { file, timeMs }]) => ({ loadId, timeMs, file: file.snapshot() }))
  }

  restore(loads: readonly RestoredLoad[]): void {
    for (const loadId of [...this.#loads.keys()]) this.abort(loadId)
    for (const { loadId, timeMs, file } of loads) this.#loads.set(loadId, { file, timeMs })
  }

  #bytes(): number {
    let bytes = 0
    for (const { file } of this.#loads.values()) bytes += file.size
    return bytes
  }
}

/** The message is a replicated result, so released levels keep their wording. */
function unknownImport(featureLevel: number): string {
  return featureLevel < DETERMINISM_LEVEL
    ? 'the load was given up, or never begun'
    : 'the import expired, was aborted or never started; start it again'
}

function bytesMaxBy(featureLevel: number): number {
  return featureLevel < SQLITE_BUILD_LEVEL ? SQL_FIRST_LOADS_BYTES_MAX : SQL_LOADS_BYTES_MAX
}
