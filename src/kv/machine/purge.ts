/**
 * Purges the keys and streams of a deleted namespace, a bounded step per log entry. The deletion itself only writes a
 * marker: a key that expires immediately. Each time the marker expires, the next part is removed and the marker is
 * written again. So the leader's expiry job finishes the purge, even after a crash or a leader change.
 */
import { concat, isInRange, namespacePrefix, prefixRange, splitStoredKey } from '../keys.ts'
import { type KvDatabase, readRange } from '../leveldb/database.ts'
import { decodeStored } from '../record.ts'
import { headKey } from '../streams/stream-keys.ts'
import type { Expiring } from './expiry.ts'

/**
 * The reserved namespace with one marker key for each namespace being purged. A marker's value is the last stored key
 * that was removed.
 */
export const PURGING = '_purging'

/** The limits of one purge step. Must be the same on all replicas. */
export const PURGED_KEYS_MAX = 512
const PURGED_BYTES_MAX = 4 * 1024 * 1024

export interface PurgeStep {
  readonly namespace: string
  /**
   * The stored keys to remove: either user keys, or the head of one stream. Empty for the entry that deletes the
   * namespace.
   */
  readonly keys: readonly Uint8Array[]
}

export function purgeMarker(namespace: string): Uint8Array {
  return concat(namespacePrefix(PURGING), Buffer.from(namespace))
}

export function isPurgeMarker({ storedKey }: Expiring): boolean {
  return splitStoredKey(storedKey).namespace === PURGING
}

/** Finds the next keys to purge. Returns undefined if nothing is left. */
export async function nextPurgeStep(db: KvDatabase, { storedKey }: Expiring): Promise<PurgeStep | undefined> {
  const namespace = Buffer.from(splitStoredKey(storedKey).key).toString()
  const record = await db.get(storedKey, { snapshot: undefined })
  // Resume at the last removed key. Starting over would make LevelDB scan the tombstones of all removed keys again.
  const last = record ? decodeStored(storedKey, storedKey, record).value : storedKey
  const keys: Uint8Array[] = []
  let bytes = 0
  const own = { ...prefixRange(namespacePrefix(namespace)), limit: PURGED_KEYS_MAX }
  const heads = { ...prefixRange(headKey({ namespace, name: '' })), limit: 1 }
  for (const range of isInRange(last, heads) ? [heads] : [own, heads]) {
    const gte = isInRange(last, range) ? last : range.gte
    for await (const step of readRange(
      db,
      { ...range, gte, snapshot: undefined, highWaterMarkBytes: PURGED_BYTES_MAX },
      range.limit,
    )) {
      for (const [key, value] of step) {
        keys.push(key)
        bytes += value.byteLength
        if (bytes > PURGED_BYTES_MAX) return { namespace, keys }
      }
    }
    if (keys.length > 0) return { namespace, keys }
  }
  return undefined
}
