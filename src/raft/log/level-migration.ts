/**
 * Moves the data of older versions out of LevelDB. Up to 5bd3c95, it held the log and the records besides it. Now it
 * holds a single record, which tells older versions that they cannot read the directory. Its lock is still used.
 *
 * The first start moves the data in four steps. After an interruption, the next start begins again or finishes.
 *   1. The log is written to new files, which have no effect yet. Older versions can still use the old log.
 *   2. LevelDB gets the number of the new format. From now on, older versions reject the directory.
 *   3. The file of records is created. From now on, it and the new log count.
 *   4. LevelDB is emptied.
 */

import { encodeFounding, encodeRecovery, type NodeIdentity } from './codec.ts'
import { RaftStorageError } from './errors.ts'
import { LevelDirectory } from './legacy/level-log.ts'
import type { LevelStore } from './level-store.ts'
import type { SegmentDirectory } from './log-directory.ts'
import {
  foundingKey,
  putIdentity,
  readFounding,
  readIdentity,
  readRecovery,
  recoveryKey,
} from './node-records.ts'
import { type OrderedStore, putRecord, type StoreOperation } from './record-store.ts'

/**
 * Placeholder identities stored in LevelDB: one while a new directory is being created, the other once migration is
 * complete.
 */
const NEW = { nodeId: '(new)', clusterId: undefined }
const MOVED = { nodeId: '(moved)', clusterId: undefined }

/**
 * Creates the content of a new directory from the data in LevelDB. Returns false if there was nothing. Errors:
 * `RAFT_LOG_DAMAGED`, and `DATA_DIR_UNREADABLE` if a later version wrote it.
 */
export async function moveFromLevel(
  level: LevelStore,
  directory: SegmentDirectory,
  init: { readonly groupId: number },
): Promise<boolean> {
  const identity = await readIdentity(level)
  if (identity?.nodeId === MOVED.nodeId) {
    const { location: path } = level
    const message =
      `the file records in ${path} is missing, which says whose data this is and what the node has promised. Move the ` +
      'data directory away, and start the node with an empty one and the address of a member to join'
    throw new RaftStorageError('RAFT_LOG_DAMAGED', message, { path })
  }
  const known = identity?.nodeId === NEW.nodeId ? undefined : identity
  const records = await recordsOf(level, known)
  await directory.prepareLog(await new LevelDirectory(level, init).readLog())
  await level.batch([putIdentity(known ?? NEW)])
  await directory.commitLog(records)
  await emptyLevel(level)
  if (known === undefined) return false
  await level.reclaim()
  return true
}

/** Finishes emptying LevelDB if the migration was interrupted at that step. Called on every later startup. */
export async function finishMove(level: LevelStore): Promise<void> {
  const identity = await readIdentity(level)
  if (identity?.nodeId === MOVED.nodeId) return
  await emptyLevel(level)
  await level.reclaim()
}

async function emptyLevel(level: LevelStore): Promise<void> {
  const all = { from: new Uint8Array(0), to: new Uint8Array(6).fill(0xff) }
  await level.batch([{ type: 'delete-range', ...all }, putIdentity(MOVED)])
}

async function recordsOf(level: OrderedStore, identity: NodeIdentity | undefined): Promise<StoreOperation[]> {
  const founding = await readFounding(level)
  const recovery = await readRecovery(level)
  const records = identity === undefined ? [] : [putIdentity(identity)]
  if (founding !== undefined) records.push(putRecord(foundingKey(), encodeFounding(founding)))
  if (recovery !== undefined) records.push(putRecord(recoveryKey(), encodeRecovery(recovery)))
  return records
}
