/**
 * The content of one write to the log: its state after the write, and the entries that are added. Integers are
 * big-endian.
 *
 *   offset  bytes  field
 *        0      1  format, now 1
 *        1      1  what is set: 1 a hard state, 2 a vote, 4 a snapshot
 *        2      2  length of the vote
 *        4      4  number of writes in the previous file, if this is the first write in its file; else 0
 *        8      8  term
 *       16      8  index of the log's first entry
 *       24      8  index of the log's last entry
 *       32      4  length of the snapshot's record
 *       36      4  number of entries
 *       40    4 n  their lengths
 *                  vote, record of the snapshot, records of the entries (see record.ts)
 *
 * Every write repeats term and vote, and the first one in a file also the snapshot's record. So a file does not
 * depend on those before it, which can be deleted.
 */
import { viewOf } from '../../../base/index.ts'
import type { Entry, HardState, SnapshotMeta } from '../../core/types.ts'
import { getUint64, putUint64 } from '../bytes.ts'
import { decodeEntry, decodeSnapshotMeta, encodeEntry, encodeSnapshotMeta } from '../codec.ts'

const FORMAT = 1
const HEAD_BYTES = 40
const HARD_STATE = 1
const VOTE = 2
const SNAPSHOT = 4
const TEXT = new TextDecoder()

export interface WriteRecord {
  /** The hard state after this write. `first` and `last` also describe the log after the write. */
  readonly hardState: HardState | undefined
  readonly first: number
  readonly last: number
  /** The log's snapshot, or undefined if it is unchanged. */
  readonly snapshot: SnapshotMeta | undefined
  readonly writesBefore: number
  /** The new entries. They replace all stored entries from `entries[0].index` on. */
  readonly entries: readonly Entry[]
}

/** Encodes a write as a list of buffers, so that entries are copied only once, into the frame. */
export function encodeWriteRecord(write: WriteRecord): Uint8Array[] {
  const { hardState, snapshot, entries } = write
  const vote = Buffer.from(hardState?.vote ?? '')
  const snapshotRecord = snapshot === undefined ? new Uint8Array(0) : encodeSnapshotMeta(snapshot)
  const head = new Uint8Array(HEAD_BYTES + 4 * entries.length)
  const view = viewOf(head)
  head[0] = FORMAT
  head[1] =
    (hardState === undefined ? 0 : HARD_STATE) |
    (hardState?.vote === undefined ? 0 : VOTE) |
    (snapshot === undefined ? 0 : SNAPSHOT)
  view.setUint16(2, vote.byteLength)
  view.setUint32(4, write.writesBefore)
  putUint64(view, 8, hardState?.term ?? 0)
  putUint64(view, 16, write.first)
  putUint64(view, 24, write.last)
  view.setUint32(32, snapshotRecord.byteLength)
  view.setUint32(36, entries.length)
  const parts = [head, vote, snapshotRecord]
  for (const [i, entry] of entries.entries()) {
    const record = encodeEntry(entry)
    view.setUint32(HEAD_BYTES + 4 * i, record.byteLength)
    parts.push(record)
  }
  return parts
}

/** Decodes a write, or throws an `Error` that describes how it is malformed. */
export function decodeWriteRecord(bytes: Uint8Array): WriteRecord {
  const view = viewOf(bytes)
  if (bytes.byteLength < HEAD_BYTES || bytes[0] !== FORMAT) {
    throw new Error(`format ${bytes[0]} of its writes is not known to this version`)
  }
  const set = bytes[1] ?? 0
  const count = view.getUint32(36)
  let at = HEAD_BYTES + 4 * count
  const take = (length: number): Uint8Array => {
    const part = bytes.subarray(at, at + length)
    if (part.byteLength < length) throw new Error('a write ends too early')
    at += length
    return part
  }
  const vote = TEXT.decode(take(view.getUint16(2)))
  const snapshotRecord = take(view.getUint32(32))
  const entries: Entry[] = []
  for (let i = 0; i < count; i++) entries.push(decodeEntry(take(view.getUint32(HEAD_BYTES + 4 * i))))
  return {
    hardState:
      (set & HARD_STATE) === 0
        ? undefined
        : { term: numberAt(view, 8), vote: (set & VOTE) === 0 ? undefined : vote },
    first: numberAt(view, 16),
    last: numberAt(view, 24),
    snapshot: (set & SNAPSHOT) === 0 ? undefined : decodeSnapshotMeta(snapshotRecord),
    writesBefore: view.getUint32(4),
    entries,
  }
}

function numberAt(view: DataView, offset: number): number {
  const value = getUint64(view, offset)
  if (value === undefined) throw new Error('a number is out of range')
  return value
}
