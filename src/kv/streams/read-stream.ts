/** Reads streams. */

import { readUint64 } from '../bytes.ts'
import { keyText } from '../keys.ts'
import { type KvDatabase, type KvDatabaseSnapshot, readRange } from '../leveldb/database.ts'
import { Damage, decodeStored } from '../record.ts'
import type { StreamName, StreamPage, StreamPosition, StreamQuery, StreamRecord } from '../types.ts'
import { decodeHead, firstOffset, type StreamHead } from './stream-head.ts'
import { decodeContent, HEAD_RANGE, headKey, recordKeys } from './stream-keys.ts'

const STEP_RECORDS = 32
const STEP_HEADS = 1024
const STEP_BYTES = 256 * 1024

interface StreamView {
  readonly db: KvDatabase
  readonly snapshot: KvDatabaseSnapshot
  /** The snapshot includes everything up to this index. */
  readonly appliedIndex: number
}

/** Reads a page of a stream. Throws {@link Damage}. */
export async function readStream(
  view: StreamView,
  stream: StreamName,
  query: StreamQuery,
): Promise<StreamPage | undefined> {
  const { db, snapshot, appliedIndex } = view
  const key = headKey(stream)
  const stored = await db.get(key, { snapshot })
  if (stored === undefined) return undefined
  const head = decodeHead(decodeStored(key, key, stored).value)
  const records = new Records(view, stream)
  const { since, next, limits } = head
  const first = firstOffset(head)
  const about = { first, next, since, limits }
  if (query.before !== undefined) {
    const end = Math.min(Math.max(query.before, first), next)
    return {
      ...about,
      records: await readBack(records, { first, end }, query),
      isComplete: true,
      through: since,
    }
  }
  const { after } = query
  const from = after === undefined ? first : await offsetAfter(records, head, after)
  const isComplete = after === undefined || (after.index >= since && from >= first)
  const found = await readOn(records, { from: Math.max(from, first), next }, query)
  const last = found.at(-1)
  const isAll = last === undefined || last.offset === next - 1
  return {
    ...about,
    records: found,
    isComplete,
    through: isAll ? Math.max(appliedIndex, last?.index ?? 0) : last.index,
  }
}

/** Reads the stored key of every stream's head (its summary record), as strings. */
export async function readHeads(db: KvDatabase): Promise<Set<string>> {
  const heads = new Set<string>()
  const options = { ...HEAD_RANGE, snapshot: undefined, highWaterMarkBytes: STEP_BYTES }
  for await (const step of readRange(db, options, STEP_HEADS)) {
    for (const [key] of step) heads.add(keyText(key))
  }
  return heads
}

/**
 * Reads a page forwards from offset `from`. A page never splits the records of one log entry, so a log index is a valid
 * position to continue from.
 */
async function readOn(
  records: Records,
  { from, next }: { readonly from: number; readonly next: number },
  { limit, bytesMax }: StreamQuery,
): Promise<readonly StreamRecord[]> {
  const found: StreamRecord[] = []
  let bytes = 0
  for await (const record of records.range(from, next)) {
    if ((found.length >= limit || bytes >= bytesMax) && record.index !== found.at(-1)?.index) break
    found.push(record)
    bytes += record.data.byteLength
  }
  return found
}

async function readBack(
  records: Records,
  { first, end }: { readonly first: number; readonly end: number },
  { limit, bytesMax }: StreamQuery,
): Promise<readonly StreamRecord[]> {
  const found: StreamRecord[] = []
  let bytes = 0
  for (let to = end; to > first; to -= STEP_RECORDS) {
    const step: StreamRecord[] = []
    for await (const record of records.range(Math.max(first, to - STEP_RECORDS), to)) step.push(record)
    for (const record of step.reverse()) {
      if (found.length >= limit || (found.length > 0 && bytes >= bytesMax)) return found.reverse()
      found.push(record)
      bytes += record.data.byteLength
    }
  }
  return found.reverse()
}

/**
 * The offset of the first record after the position `after`. If `after.offset` is set, the result is derived from it
 * without a lookup, so that record may already have been trimmed.
 */
async function offsetAfter(records: Records, head: StreamHead, after: StreamPosition): Promise<number> {
  const { groups, next } = head
  if (after.index < head.since) return firstOffset(head)
  if (after.offset !== undefined) return Math.min(after.offset + 1, next)
  const at = groups.findIndex(({ lastIndex }) => lastIndex > after.index)
  const group = groups[at]
  if (group === undefined) return next
  let low = group.first
  // The target is at or before the group's last record. Search backwards in doubling steps, because most readers need
  // only the latest records.
  let high = (groups[at + 1]?.first ?? next) - 1
  for (let step = 1; low < high; step *= 2) {
    const offset = Math.max(low, high - step)
    if ((await records.indexOf(offset)) > after.index) high = offset
    else {
      low = offset + 1
      break
    }
  }
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if ((await records.indexOf(middle)) > after.index) high = middle
    else low = middle + 1
  }
  return low
}

class Records {
  readonly #view: StreamView
  readonly #keyOf: (offset: number) => Uint8Array

  constructor(view: StreamView, stream: StreamName) {
    this.#view = view
    this.#keyOf = recordKeys(stream)
  }

  async indexOf(offset: number): Promise<number> {
    const { db, snapshot } = this.#view
    const key = this.#keyOf(offset)
    const record = await db.get(key, { snapshot })
    if (record === undefined) throw missing()
    return decodeStored(key, key, record).revision
  }

  /** Yields the records from offset `from` (inclusive) to `to` (exclusive). */
  async *range(from: number, to: number): AsyncGenerator<StreamRecord, void> {
    if (from >= to) return
    const { db, snapshot } = this.#view
    const range = { gte: this.#keyOf(from), lt: this.#keyOf(to), snapshot, highWaterMarkBytes: STEP_BYTES }
    let offset = from
    for await (const step of readRange(db, range, STEP_RECORDS)) {
      for (const [key, record] of step) {
        if (readUint64(key.subarray(-8)) !== offset) throw missing()
        const { revision: index, value } = decodeStored(key, key, record)
        yield { index, offset, ...decodeContent(value) }
        offset++
      }
    }
    if (offset < to) throw missing()
  }
}

function missing(): Damage {
  return new Damage('a record of a stream is missing')
}
