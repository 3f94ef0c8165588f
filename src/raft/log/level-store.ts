/** The ordered store on LevelDB (or any other abstract-level database). */

import { Level } from 'level'
import { assert, errorMessage, hasErrorCode, plainBytes } from '../../base/index.ts'
import { RaftStorageError, storageFailed } from './errors.ts'
import type { OrderedStore, StoreOperation, StoreRecord } from './record-store.ts'

/** The number of records that a scan reads at a time. */
const SCAN_STEP_RECORDS = 1000
const SCAN_STEP_BYTES = 1024 * 1024

/** Higher than any key. */
const KEYS_END = new Uint8Array(6).fill(0xff)

type LevelOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array }

interface LevelRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly highWaterMarkBytes?: number
}

/** The part of abstract-level that we use. Keys and values must be encoded as `view`. */
interface LevelDatabase {
  open(): Promise<void>
  close(): Promise<void>
  batch(operations: LevelOperation[], options: { sync: boolean }): Promise<void>
  iterator(options: LevelRange): {
    nextv(size: number): Promise<[Uint8Array, Uint8Array][]>
    close(): Promise<void>
  }
  keys(options: LevelRange): { all(): Promise<Uint8Array[]> }
  /** Frees the space of deleted keys in this range, without waiting for LevelDB's background compaction. */
  compactRange?(start: Uint8Array, end: Uint8Array): Promise<void>
}

export interface LevelStore extends OrderedStore {
  /** Rejects with `DATA_DIR_IN_USE` or `DATA_DIR_UNREADABLE`. Idempotent. */
  open(): Promise<void>
  /** Frees the disk space of deleted records, if possible. */
  reclaim(): Promise<void>
  /** Waits for operations in progress. Idempotent. */
  close(): Promise<void>
}

/** A store in the directory `path`, which `open` creates if necessary. */
export function createLevelStore(path: string): LevelStore {
  const database = () =>
    new Level<Uint8Array, Uint8Array>(path, { keyEncoding: 'view', valueEncoding: 'view' })
  return levelStoreOver({ database }, { location: path })
}

/**
 * A store over any abstract-level database. The database is constructed on the first `open`, because abstract-level
 * opens databases on construction.
 */
export function levelStoreOver(
  { database }: { readonly database: () => LevelDatabase },
  { location }: { readonly location: string },
): LevelStore {
  let made: LevelDatabase | undefined
  const db = () => {
    assert(made !== undefined, 'a store is opened before it is used')
    return made
  }
  const failed = (action: string) => (cause: unknown) =>
    Promise.reject(storageFailed(`cannot ${action} ${location}`, location, cause))
  return {
    location,
    open: async () => {
      made ??= database()
      await made.open().catch((error: unknown) => Promise.reject(openError(location, error)))
    },
    // Errors are ignored: if the disk is failing, the next write will report it.
    reclaim: async () =>
      await db()
        .compactRange?.(new Uint8Array(1), KEYS_END)
        .catch(() => {}),
    close: async () => made?.close(),
    batch: (operations) => runBatch(db(), operations).catch(failed('write to')),
    scan: (from, to) => runScan(db(), from, to).catch(failed('read')),
  }
}

async function runBatch(db: LevelDatabase, operations: readonly StoreOperation[]): Promise<void> {
  const batch: LevelOperation[] = []
  for (const operation of operations) {
    if (operation.type === 'put') {
      batch.push({ type: 'put', key: operation.key, value: operation.value })
    } else if (operation.type === 'delete') {
      batch.push({ type: 'del', key: operation.key })
    } else {
      // LevelDB batches have no range delete, so list the keys in the range and delete each one. Calls never overlap,
      // so no keys can be added meanwhile. Keys put earlier in this same batch are not in the database yet, so collect
      // those from the batch.
      const { from, to } = operation
      const pending = batch.filter(({ key }) => Buffer.compare(key, from) >= 0 && Buffer.compare(key, to) < 0)
      const stored = await db.keys({ gte: from, lt: to }).all()
      for (const key of stored) batch.push({ type: 'del', key })
      for (const { key } of pending) batch.push({ type: 'del', key })
    }
  }
  await db.batch(batch, { sync: true })
}

async function runScan(db: LevelDatabase, from: Uint8Array, to: Uint8Array): Promise<StoreRecord[]> {
  const records: StoreRecord[] = []
  const iterator = db.iterator({ gte: from, lt: to, highWaterMarkBytes: SCAN_STEP_BYTES })
  try {
    for (;;) {
      const step = await iterator.nextv(SCAN_STEP_RECORDS)
      if (step.length === 0) return records
      for (const [key, value] of step) records.push({ key: plainBytes(key), value: plainBytes(value) })
    }
  } finally {
    await iterator.close()
  }
}

function openError(path: string, error: unknown): RaftStorageError {
  // abstract-level's own error only says "failed to open". The actual reason and error code are in `cause`.
  const reason = error instanceof Error && error.cause instanceof Error ? error.cause : error
  if (hasErrorCode(reason, 'LEVEL_LOCKED')) {
    return new RaftStorageError(
      'DATA_DIR_IN_USE',
      `${path} is used by another process: stop that process, or give this node a data directory of its own`,
      { path, cause: error },
    )
  }
  return new RaftStorageError(
    'DATA_DIR_UNREADABLE',
    `cannot open ${path}: ${errorMessage(reason)}. Check that the directory exists, belongs to this user and is on a ` +
      'healthy disk with free space. Do not empty it: it may hold the only copy',
    { path, cause: error },
  )
}
