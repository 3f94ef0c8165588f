/**
 * An index of the keys that expire, in the order of their deadlines: `meta::expiry::`, the deadline (8 bytes,
 * big-endian), and the stored key. The records are empty. Snapshots do not contain them, because every value includes
 * its deadline.
 */

import { encodeUint64, readUint64 } from '../bytes.ts'
import { concat, EXPIRY, isNamespacedKey } from '../keys.ts'
import { type KvDatabase, type KvDatabasePut, readRange } from '../leveldb/database.ts'
import { Damage, makeRecord, verifyRecord } from '../record.ts'
import type { KvApplyItem } from '../types.ts'

const { byteLength: PREFIX_BYTES } = EXPIRY.gte
const DEADLINE_BYTES = 8
const EMPTY = new Uint8Array(0)
const STEP_BYTES = 64 * 1024

/**
 * Splits the items into groups, each of which is applied as a unit. An item that expires keys gets its own group,
 * because which keys are due depends on all earlier items.
 */
export function* applySteps(items: readonly KvApplyItem[]): Generator<readonly KvApplyItem[]> {
  let from = 0
  for (const [at, item] of items.entries()) {
    if (!isExpiry(item)) continue
    if (at > from) yield items.slice(from, at)
    yield [item]
    from = at + 1
  }
  // An empty input still yields one step, so that a stopped state machine rejects the call.
  if (from < items.length || items.length === 0) yield items.slice(from)
}

export function isExpiry({ command, streams, followed, stamp }: KvApplyItem): boolean {
  return command === undefined && streams === undefined && followed === undefined && stamp !== undefined
}

export interface Expiring {
  readonly deadlineMs: number
  readonly storedKey: Uint8Array
}

export function expiryKey({ deadlineMs, storedKey }: Expiring): Uint8Array {
  return concat(concat(EXPIRY.gte, encodeUint64(deadlineMs)), storedKey)
}

export function putExpiry(expiring: Expiring): KvDatabasePut {
  const key = expiryKey(expiring)
  return { type: 'put', key, value: makeRecord(key, EMPTY) }
}

/** Decodes a record of the expiry index. Throws {@link Damage} if it is corrupt. */
function readExpiry(key: Uint8Array, record: Uint8Array): Expiring {
  const storedKey = key.subarray(PREFIX_BYTES + DEADLINE_BYTES)
  if (verifyRecord(key, record)?.byteLength !== 0 || !isNamespacedKey(storedKey)) {
    throw new Damage('the list of keys that expire is not what was written')
  }
  return { deadlineMs: readUint64(key.subarray(PREFIX_BYTES)), storedKey }
}

/** Returns up to `limit` keys with the earliest deadlines. Throws {@link Damage}. */
export async function firstToExpire(db: KvDatabase, limit: number): Promise<readonly Expiring[]> {
  const found: Expiring[] = []
  const options = { ...EXPIRY, limit, snapshot: undefined, highWaterMarkBytes: STEP_BYTES }
  for await (const step of readRange(db, options, limit)) {
    for (const [key, record] of step) found.push(readExpiry(key, record))
  }
  return found
}
