/** The subset of the abstract-level API that the key-value state machine uses, and an in-memory implementation. */

import { MemoryLevel } from 'memory-level'
import { DebrosError, errorMessage, hasErrorCode } from '../../base/index.ts'
import { EVERYTHING, type KeyRange } from '../keys.ts'
import { Damage } from '../record.ts'
import type { FreeSpaceStep } from '../types.ts'

export interface KvDatabasePut {
  readonly type: 'put'
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export type KvDatabaseOperation = KvDatabasePut | { readonly type: 'del'; readonly key: Uint8Array }

export interface KvDatabaseSnapshot {
  close(): Promise<void>
}

export interface KvDatabaseReadOptions {
  readonly snapshot: KvDatabaseSnapshot | undefined
}

export interface KvDatabaseIteratorOptions extends KvDatabaseReadOptions {
  readonly gt?: Uint8Array
  readonly gte?: Uint8Array
  readonly lt: Uint8Array
  readonly limit?: number
  readonly highWaterMarkBytes?: number
}

/**
 * An unopened abstract-level database that supports explicit snapshots, and uses the `view` encoding for keys and
 * values. Examples are `new MemoryLevel(KV_ENCODINGS)` and the on-disk database in level-files.ts.
 */
export interface KvDatabase {
  open(): Promise<void>
  close(): Promise<void>
  get(key: Uint8Array, options: KvDatabaseReadOptions): Promise<Uint8Array | undefined>
  getMany(keys: Uint8Array[]): Promise<(Uint8Array | undefined)[]>
  hasMany(keys: Uint8Array[]): Promise<boolean[]>
  batch(operations: KvDatabaseOperation[], options: { sync: boolean }): Promise<void>
  clear(range: KeyRange): Promise<void>
  snapshot(): KvDatabaseSnapshot
  iterator(options: KvDatabaseIteratorOptions): {
    nextv(size: number): Promise<[Uint8Array, Uint8Array][]>
    close(): Promise<void>
  }
  /** Checks all files, and throws {@link Damage}. @default there is nothing to check */
  checkFiles?(): Promise<void>
  /**
   * Rewrites the files without deleted data (see `KvMachine.rewrite`). Implemented with `reopen` and `compact`;
   * `reopen` needs the database to be idle.
   */
  rewrite?(signal: AbortSignal): Promise<void>
  /** See `KvMachine.freeSpace`. Implemented with `compact`. */
  freeSpace?(step: FreeSpaceStep, sinceMs: number): Promise<boolean>
  reopen?(): Promise<void>
  compact?(first: Uint8Array, last: Uint8Array): Promise<void>
  /** Deletes the files of a closed database, whatever they contain. @default its keys are deleted */
  destroy?(): Promise<void>
  /** The database's checkpoints. Without them, an OS crash may lose any data. @default none */
  readonly checkpoints?: KvCheckpoints | undefined
}

/** Manages checkpoints, which are durable copies of a database. Each new checkpoint supersedes the previous one. */
export interface KvCheckpoints {
  /**
   * Checkpoints the open database as of this call, blocking later writes if necessary. `index` is the log index of the
   * database's state.
   */
  take(index: number): KvCheckpoint
  exists(): Promise<boolean>
  /** Throws {@link Damage} if the checkpoint is unusable. @default it is always usable */
  check?(): Promise<void>
  /** Replaces the content of the closed database with the checkpoint, and keeps the checkpoint. */
  revert(): Promise<void>
  drop(): Promise<void>
}

export interface KvCheckpoint {
  /** Resolves when the checkpoint no longer blocks writes. */
  readonly copied: Promise<void>
  /** Resolves when the new checkpoint has replaced the previous one. On failure, the previous checkpoint remains. */
  readonly durable: Promise<void>
}

export const KV_ENCODINGS = { keyEncoding: 'view', valueEncoding: 'view' } as const

/**
 * Empties a closed database, and leaves it closed. Also deletes its checkpoint, which the next start would otherwise
 * restore.
 */
export async function eraseDatabase(db: KvDatabase): Promise<void> {
  await db.checkpoints?.drop()
  if (db.destroy !== undefined) return await db.destroy()
  await db.open()
  await db.clear(EVERYTHING)
  await db.close()
}

/** Reads a key range in small steps, in key order. Throws {@link Damage} if the database itself is corrupt. */
export async function* readRange(
  db: KvDatabase,
  options: KvDatabaseIteratorOptions,
  stepEntries: number,
): AsyncGenerator<[Uint8Array, Uint8Array][], void> {
  const iterator = db.iterator(options)
  let last: Uint8Array | undefined
  try {
    for (;;) {
      const step = await iterator.nextv(stepEntries)
      if (step.length === 0) return
      for (const [key] of step) {
        if (last !== undefined && Buffer.compare(last, key) >= 0) throw new Damage('keys are out of order')
        last = key
      }
      yield step
    }
  } finally {
    await iterator.close()
  }
}

/** Whether the error means that data was corrupt, as detected by us or by LevelDB. */
export function isDamage(error: unknown): boolean {
  if (error instanceof Damage || hasErrorCode(error, 'LEVEL_CORRUPTION')) return true
  return error instanceof Error && error.cause !== undefined && isDamage(error.cause)
}

/** Converts an error of `open` for operators: `DATA_DIR_IN_USE` or `DATA_DIR_UNREADABLE`. */
export function openError(location: string, error: unknown): DebrosError {
  // abstract-level only reports "failed to open". The underlying error and its code are in `cause`.
  const reason = error instanceof Error && error.cause instanceof Error ? error.cause : error
  if (hasErrorCode(reason, 'LEVEL_LOCKED')) {
    return new DebrosError(
      'DATA_DIR_IN_USE',
      `${location} is used by another process: stop that process, or give this node a data directory of its own`,
      { cause: error },
    )
  }
  return new DebrosError(
    'DATA_DIR_UNREADABLE',
    `cannot open ${location}: ${errorMessage(reason)}. With the disk in order, move this directory alone aside: the ` +
      'node then continues from its last durable copy of the key-value store, and the Raft log',
    { cause: error },
  )
}

/**
 * An in-memory database. Its checkpoint lasts as long as this object, so successive incarnations of a node can reuse
 * it.
 */
export class MemoryKvDatabase extends MemoryLevel<Uint8Array, Uint8Array> {
  #copy: [Uint8Array, Uint8Array][] | undefined

  constructor() {
    super(KV_ENCODINGS)
  }

  readonly checkpoints: KvCheckpoints = {
    take: () => {
      const snapshot = this.snapshot()
      const durable = this.iterator({ snapshot })
        .all()
        .then((entries) => {
          this.#copy = entries
        })
        .finally(() => snapshot.close())
      return { copied: Promise.resolve(), durable }
    },
    exists: async () => this.#copy !== undefined,
    revert: async () => {
      await this.open()
      await this.clear(EVERYTHING)
      await this.batch((this.#copy ?? []).map(([key, value]) => ({ type: 'put', key, value })))
      await this.close()
    },
    drop: async () => {
      this.#copy = undefined
    },
  }
}
