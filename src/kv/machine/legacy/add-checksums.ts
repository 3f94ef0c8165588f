/**
 * Migrates stores of format 2, whose records had no checksums. The format number is stored with the applied index and
 * covers the whole store, so no record's format is ever ambiguous. The store is rewritten when it is first opened. An
 * interrupted migration is treated like an interrupted restore: the store is rebuilt from snapshot and log.
 */

import { readUint64 } from '../../bytes.ts'
import { ALL_NAMESPACES, describeKey, HISTORY, type KeyRange } from '../../keys.ts'
import { type KvDatabase, type KvDatabasePut, readRange } from '../../leveldb/database.ts'
import { addChecksum, Damage, makeRecord, recordCrc } from '../../record.ts'
import { type AppliedMark, BEGIN_REPLACING, endReplacing } from '../applied.ts'

const STEP_ENTRIES = 1024
const STEP_BYTES = 256 * 1024
const REVISION_BYTES = 8

export async function addChecksums(db: KvDatabase, index: number): Promise<AppliedMark> {
  await db.batch([...BEGIN_REPLACING], { sync: true })
  const outcomesSum = await seal(db, HISTORY, () => true)
  const isEntry = (content: Uint8Array) =>
    content.byteLength >= REVISION_BYTES && readUint64(content) >= 1 && readUint64(content) <= index
  const entriesSum = await seal(db, ALL_NAMESPACES, isEntry)
  const applied = { index, entriesSum, outcomesSum }
  await db.batch(endReplacing(applied), { sync: true })
  return applied
}

/** Adds a checksum to every record in the range, and returns the sum of the checksums. */
async function seal(
  db: KvDatabase,
  range: KeyRange,
  isValid: (content: Uint8Array) => boolean,
): Promise<number> {
  let sum = 0
  const options = { ...range, snapshot: undefined, highWaterMarkBytes: STEP_BYTES }
  for await (const step of readRange(db, options, STEP_ENTRIES)) {
    const puts = step.map(([key, content]): KvDatabasePut => {
      if (!isValid(content)) throw new Damage(`what is stored under ${describeKey(key)} cannot be read`)
      return { type: 'put', key, value: makeRecord(key, content) }
    })
    for (const { value } of puts) sum = addChecksum(sum, recordCrc(value))
    await db.batch(puts, { sync: false })
  }
  return sum
}
