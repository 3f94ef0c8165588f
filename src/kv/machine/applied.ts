/**
 * The index of the database's state, and the checksums to verify it against. Written together with the data.
 *
 *    1  format of everything in the database
 *    8  applied index
 *    4  sum of the checksums of all namespaces' records (see recordCrc)
 *    4  the same for the outcomes of requests
 *   32  log time (see log-clock.ts), in format 4 only: it is used once a key can expire, so that earlier versions
 *       can open the database until then
 */
import { DebrosError } from '../../base/index.ts'
import { readUint64, writeUint32, writeUint64 } from '../bytes.ts'
import { APPLIED_KEY, RESTORING_KEY } from '../keys.ts'
import type { KvDatabaseOperation } from '../leveldb/database.ts'
import { Damage, makeRecord, verifyRecord } from '../record.ts'
import type { KvClock } from '../types.ts'
import { CLOCK_BYTES, decodeClock, encodeClock } from './log-clock.ts'

const FORMAT = 3
const APPLIED_BYTES = 17
const TIMED_FORMAT = 4
/** The last storage format without checksums. Its applied-index record contained only the format number and the index. */
const UNCHECKED_FORMAT = 2
const UNCHECKED_BYTES = 9

export interface AppliedMark {
  readonly index: number
  readonly entriesSum: number
  readonly outcomesSum: number
  /** Log time. Undefined if no key has ever had a TTL. */
  readonly clock?: KvClock | undefined
}

export const NOTHING_APPLIED: AppliedMark = { index: 0, entriesSum: 0, outcomesSum: 0 }

export function putApplied({ index, entriesSum, outcomesSum, clock }: AppliedMark): KvDatabaseOperation {
  const content = new Uint8Array(APPLIED_BYTES + (clock === undefined ? 0 : CLOCK_BYTES))
  content[0] = clock === undefined ? FORMAT : TIMED_FORMAT
  if (clock !== undefined) content.set(encodeClock(clock), APPLIED_BYTES)
  writeUint64(content, index, 1)
  writeUint32(content, entriesSum, 9)
  writeUint32(content, outcomesSum, 13)
  return { type: 'put', key: APPLIED_KEY, value: makeRecord(APPLIED_KEY, content) }
}

/**
 * Decodes the applied-index record. Throws {@link Damage} if it is corrupt, and `DATA_DIR_UNREADABLE` if it has another
 * version's format.
 */
export function decodeApplied(
  record: Uint8Array,
  location: string,
): AppliedMark | { readonly index: number; readonly isUnchecked: true } {
  if (record.byteLength === UNCHECKED_BYTES && record[0] === UNCHECKED_FORMAT) {
    return { index: readUint64(record.subarray(1)), isUnchecked: true }
  }
  const content = verifyRecord(APPLIED_KEY, record)
  if (content === undefined) throw new Damage('the applied index is not what was written')
  const isTimed = content[0] === TIMED_FORMAT && content.byteLength === APPLIED_BYTES + CLOCK_BYTES
  if (!isTimed && (content.byteLength !== APPLIED_BYTES || content[0] !== FORMAT)) {
    throw unreadableStore('has a format this version does not know', location)
  }
  const view = new DataView(content.buffer, content.byteOffset)
  return {
    index: readUint64(content.subarray(1)),
    entriesSum: view.getInt32(9),
    outcomesSum: view.getInt32(13),
    ...(isTimed && { clock: decodeClock(content.subarray(APPLIED_BYTES)) }),
  }
}

/**
 * The writes that mark the state as being replaced, until {@link endReplacing}. Either write alone would do, but
 * corruption could destroy a single marker.
 */
export const BEGIN_REPLACING: readonly KvDatabaseOperation[] = [
  { type: 'put', key: RESTORING_KEY, value: new Uint8Array(0) },
  { type: 'del', key: APPLIED_KEY },
]

export function endReplacing(applied: AppliedMark): KvDatabaseOperation[] {
  return [putApplied(applied), { type: 'del', key: RESTORING_KEY }]
}

export function unreadableStore(what: string, location: string): DebrosError {
  return new DebrosError(
    'DATA_DIR_UNREADABLE',
    `the key-value store in ${location} ${what}: start it with the version that wrote it. If the other ` +
      'members have a leader, you can instead move this data directory aside, and let the node join again',
  )
}
