/** Reads the whole replicated state at one index: for snapshots, backups and digests. */

import { createHash } from 'node:crypto'
import type { EncodedOutcomes } from '../../raft/dedup/index.ts'
import { ALL_NAMESPACES, EXPIRY, isNamespacedKey, keyText, splitStoredKey } from '../keys.ts'
import { type KvDatabase, type KvDatabaseSnapshot, readRange } from '../leveldb/database.ts'
import { addChecksum, Damage, deadlineOf, entryOf, openStored, recordCrc, takeChecksum } from '../record.ts'
import { decodeHead, firstOffset } from '../streams/stream-head.ts'
import { decodeContent, isHeadKey, streamOfHead, streamOfRecord } from '../streams/stream-keys.ts'
import type { KvClock, KvContent } from '../types.ts'
import { putExpiry } from './expiry.ts'
import type { RecordStep } from './snapshot-format.ts'
import { historyRecords } from './stored-history.ts'

/** How many records are read at a time. */
const STEP_ENTRIES = 256
const STEP_BYTES = 256 * 1024

export interface StateView {
  readonly db: KvDatabase
  readonly snapshot: KvDatabaseSnapshot
  /** The request outcomes stored for deduplication, oldest first. */
  readonly outcomes: EncodedOutcomes
  readonly forgottenThrough: number
  /** The sum of the checksums of all namespaces' records. */
  readonly entriesSum: number
  readonly clock: KvClock | undefined
}

/**
 * Yields the request outcomes and the keys, in key order. Throws {@link Damage}, possibly only after the last record,
 * on a mismatch in a record's checksum or in the sum of all checksums, or if a point lookup would miss a record.
 */
export async function* readState(view: StateView): AsyncGenerator<RecordStep, void> {
  const { db, snapshot, outcomes, forgottenThrough, entriesSum } = view
  yield* historyRecords(outcomes, forgottenThrough)
  let sum = 0
  let expiring = 0
  const options = { ...ALL_NAMESPACES, snapshot, highWaterMarkBytes: STEP_BYTES }
  for await (const step of readRange(db, options, STEP_ENTRIES)) {
    yield step.map(([key, record]) => {
      const content = openStored(key, record)
      sum = addChecksum(sum, recordCrc(record))
      const deadlineMs = deadlineOf(content)
      if (deadlineMs !== undefined) {
        expiring = addChecksum(expiring, recordCrc(putExpiry({ deadlineMs, storedKey: key }).value))
      }
      return [key, content]
    })
  }
  // Check the table files too: LevelDB's point lookups rely on data that the scan did not read.
  await db.checkFiles?.()
  if (sum !== entriesSum) throw new Damage('keys are missing, or have values from before their last write')
  for await (const step of readRange(db, { ...options, ...EXPIRY }, STEP_ENTRIES)) {
    for (const [, record] of step) expiring = takeChecksum(expiring, recordCrc(record))
  }
  if (expiring !== 0) throw new Damage('the list of keys that expire does not fit to the keys')
}

/** Yields the user data for a backup, without cluster-internal keys. Keys are grouped by namespace, and in order. */
export async function* contentsOf(view: StateView): AsyncGenerator<readonly KvContent[], void> {
  const nowMs = view.clock?.timeMs ?? 0
  for await (const step of readState(view)) {
    yield step.flatMap(([storedKey, content]) => contentOf(storedKey, content, nowMs) ?? [])
  }
}

function contentOf(storedKey: Uint8Array, content: Uint8Array, nowMs: number): KvContent | undefined {
  if (!isNamespacedKey(storedKey)) return undefined
  const { namespace, key } = splitStoredKey(storedKey)
  const { value } = entryOf(key, content)
  if (!namespace.startsWith('_')) {
    const deadlineMs = deadlineOf(content)
    const ttlMs = deadlineMs === undefined ? undefined : Math.max(1, deadlineMs - nowMs)
    return { kind: 'key', namespace, key, value, ttlMs }
  }
  if (isHeadKey(keyText(storedKey))) {
    const head = decodeHead(value)
    const { limits, since } = head
    return { kind: 'stream', stream: streamOfHead(storedKey), limits, since, first: firstOffset(head) }
  }
  const stream = streamOfRecord(storedKey)
  return stream && { kind: 'record', stream, ...decodeContent(value) }
}

/** How many bytes are hashed before yielding to the event loop: at most a millisecond of work. */
const DIGEST_STEP_BYTES = 256 * 1024

/**
 * The hex SHA-256 of the concatenated chunks. To throttle itself, it awaits `rest` after each step, passing the step's
 * duration. If `rest` rejects, so does the digest.
 */
export async function digestOf(
  chunks: AsyncIterable<Uint8Array>,
  rest: (stepMs: number) => Promise<void>,
): Promise<string> {
  const hash = createHash('sha256')
  let stepBytes = 0
  let begunMs = performance.now()
  const endStep = async () => {
    await rest(performance.now() - begunMs)
    stepBytes = 0
    begunMs = performance.now()
  }
  for await (const chunk of chunks) {
    if (stepBytes + chunk.byteLength > DIGEST_STEP_BYTES) await endStep()
    hash.update(chunk)
    stepBytes += chunk.byteLength
  }
  await endStep() // so that an abort is noticed after the last step, too
  return hash.digest('hex')
}
