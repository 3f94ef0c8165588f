/**
 * Decides which stored state can be used at startup. Writes are not fsynced, so that depends on how the last run ended:
 * - The process stopped or crashed. Everything it wrote is in the OS page cache, and is trusted.
 * - The OS went down. LevelDB's journal may have holes that go unnoticed when it opens. Nothing is trusted.
 * - The state was being replaced, and is incomplete.
 *
 * An untrusted state is replaced by the database's checkpoint, which was fsynced, and the log after it is replayed.
 * Without a checkpoint, the state is deleted, including the request outcomes, and the applied index becomes 0. It must
 * then be restored from a snapshot and the log.
 */
import type { DedupTable } from '../../raft/dedup/index.ts'
import { ALL_NAMESPACES, APPLIED_KEY, BOOT_KEY, EXPIRY, HISTORY, RESTORING_KEY, SIZES } from '../keys.ts'
import { type KvDatabase, type KvDatabaseOperation, readRange } from '../leveldb/database.ts'
import { Damage, recordCrc, SystemRestarted, verifyRecord } from '../record.ts'
import { type AppliedMark, decodeApplied, endReplacing, NOTHING_APPLIED, unreadableStore } from './applied.ts'
import { firstToExpire } from './expiry.ts'
import { addChecksums } from './legacy/add-checksums.ts'
import { type OutcomeRecords, StoredHistory } from './stored-history.ts'

/** The reason that `recover` returns for a store that never had any state. */
export const EMPTY = 'it is empty'

/** How much is read in one step. */
const LOAD_STEP_ENTRIES = 1024
const LOAD_STEP_BYTES = 256 * 1024

export interface Recovered {
  /** The state from which to continue. */
  readonly applied: AppliedMark
  /** A lower bound for the log time of the next key expiry. Undefined if no key will expire. */
  readonly nextExpiryMs: number | undefined
}

/** The request deduplication state, which recovery loads from the database. */
interface RecoveredParts {
  readonly history: DedupTable
  readonly records: OutcomeRecords
}

interface RecoverInit {
  /** The operating system's boot id, or undefined if it has none. */
  readonly bootId: string | undefined
  readonly location: string
  /** Whether the database was just reverted to its checkpoint, and so can be trusted. */
  readonly isCheckpoint: boolean
}

/**
 * Loads the state and the request outcomes. If the state cannot be trusted, returns the reason, or {@link EMPTY}.
 * Throws {@link Damage}, and `DATA_DIR_UNREADABLE` if another version wrote the database.
 */
export async function recover(
  db: KvDatabase,
  { history, records }: RecoveredParts,
  { bootId, location, isCheckpoint }: RecoverInit,
): Promise<Recovered | string> {
  const [stored, lastBoot, restoring] = await db.getMany([APPLIED_KEY, BOOT_KEY, RESTORING_KEY])
  const found = stored === undefined ? undefined : decodeApplied(stored, location)
  if (restoring !== undefined) return 'it was being rewritten when the node stopped'
  if (found === undefined) return EMPTY
  const sameBoot =
    bootId !== undefined && lastBoot !== undefined && new TextDecoder().decode(lastBoot) === bootId
  if (!sameBoot && !isCheckpoint) return found.index > 0 ? new SystemRestarted().message : EMPTY
  const applied = 'isUnchecked' in found ? await addChecksums(db, found.index) : found
  const outcomes = await readHistory(db, location)
  if (outcomes.sum !== applied.outcomesSum) throw new Damage('outcomes of requests are missing')
  outcomes.moveInto(history, records)
  const [first] = applied.clock === undefined ? [] : await firstToExpire(db, 1)
  if (!sameBoot) await db.batch([putBoot(bootId)], { sync: false })
  return { applied, nextExpiryMs: first?.deadlineMs }
}

/** Resets the database to an empty state. */
export async function begin(
  db: KvDatabase,
  { history, records }: RecoveredParts,
  bootId: string | undefined,
): Promise<Recovered> {
  // Clear the markers of an untrusted state last, so that an interrupted deletion is retried.
  await clearState(db)
  new StoredHistory().moveInto(history, records)
  await db.batch([putBoot(bootId), ...endReplacing(NOTHING_APPLIED)], { sync: true })
  return { applied: NOTHING_APPLIED, nextExpiryMs: undefined }
}

function putBoot(bootId: string | undefined): KvDatabaseOperation {
  return { type: 'put', key: BOOT_KEY, value: new TextEncoder().encode(bootId ?? '') }
}

/** Deletes all replicated state from the database. */
export async function clearState(db: KvDatabase): Promise<void> {
  await db.clear(ALL_NAMESPACES)
  await db.clear(HISTORY)
  await db.clear(EXPIRY)
  await db.clear(SIZES)
}

async function readHistory(db: KvDatabase, location: string): Promise<StoredHistory> {
  const history = new StoredHistory()
  const options = { ...HISTORY, snapshot: undefined, highWaterMarkBytes: LOAD_STEP_BYTES }
  for await (const step of readRange(db, options, LOAD_STEP_ENTRIES)) {
    for (const [key, record] of step) {
      const content = verifyRecord(key, record)
      if (content === undefined) throw new Damage('an outcome of a request is not what was written')
      if (!history.addStored(key, content, recordCrc(record)))
        throw unreadableStore('has outcomes of requests that this version cannot read', location)
    }
  }
  return history
}
