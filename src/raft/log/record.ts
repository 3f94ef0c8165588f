/**
 * The format of everything that the log stores or sends as a unit. Integers are big-endian.
 *
 *   offset  bytes  field
 *        0      4  CRC-32 of everything after it
 *        4      1  format (high four bits, now 1) and kind (low four bits)
 *        5      8  term
 *       13      8  index
 *       21      …  payload, up to the end of the record
 *
 * A record does not contain its own length: stores and frames delimit it. The checksum covers the end, so a truncated
 * or extended record is recognised as corrupt.
 */

import { crc32 } from 'node:zlib'
import { plainBytes, viewOf } from '../../base/index.ts'
import { getUint64, putUint64 } from './bytes.ts'
import { RaftStorageError } from './errors.ts'

const FORMAT = 1
const KIND_OFFSET = 4
const TERM_OFFSET = 5
const INDEX_OFFSET = 13
const RECORD_HEADER_BYTES = 21

const KIND_CODES = {
  command: 1,
  noop: 2,
  config: 3,
  snapshot: 4,
  state: 5,
  identity: 6,
  recovery: 7,
  founding: 8,
  applied: 9,
  records: 10,
  log: 11,
} as const
export type RecordKind = keyof typeof KIND_CODES

// Object.keys loses the literal type; the keys are exactly those of KIND_CODES.
const KINDS = new Map(
  (Object.keys(KIND_CODES) as RecordKind[]).map((kind) => [KIND_CODES[kind] as number, kind]),
)

export interface OpenedRecord {
  readonly kind: RecordKind
  readonly term: number
  readonly index: number
  /** A view into the record; nothing is copied. */
  readonly payload: Uint8Array
}

export function sealRecord(kind: RecordKind, term: number, index: number, payload: Uint8Array): Uint8Array {
  const record = new Uint8Array(RECORD_HEADER_BYTES + payload.byteLength)
  const view = viewOf(record)
  view.setUint8(KIND_OFFSET, (FORMAT << 4) | KIND_CODES[kind])
  putUint64(view, TERM_OFFSET, term)
  putUint64(view, INDEX_OFFSET, index)
  record.set(payload, RECORD_HEADER_BYTES)
  view.setUint32(0, crc32(record.subarray(KIND_OFFSET)))
  return record
}

/** The payload of a record that is known to be intact: a view, without copying or checking anything. */
export function recordPayload(record: Uint8Array): Uint8Array {
  return plainBytes(record.subarray(RECORD_HEADER_BYTES))
}

/**
 * Verifies a record's checksum and header, or throws `RAFT_RECORD_DAMAGED`. The error names `what` and the expected
 * `index`, which defaults to the index in the header.
 */
export function openRecord(bytes: Uint8Array, what: string, index?: number): OpenedRecord {
  const view = viewOf(bytes)
  if (bytes.byteLength < RECORD_HEADER_BYTES) {
    throw damagedRecord(what, index, `${bytes.byteLength} bytes are too few for a record`)
  }
  const foundIndex = getUint64(view, INDEX_OFFSET)
  if (view.getUint32(0) !== crc32(bytes.subarray(KIND_OFFSET))) {
    throw damagedRecord(what, index ?? foundIndex, 'the checksum does not match')
  }
  const code = view.getUint8(KIND_OFFSET)
  if (code >> 4 !== FORMAT) {
    throw damagedRecord(what, index ?? foundIndex, `format ${code >> 4} is not known to this version`)
  }
  const kind = KINDS.get(code & 0x0f)
  if (kind === undefined) throw damagedRecord(what, index ?? foundIndex, `kind ${code & 0x0f} is not known`)
  const term = getUint64(view, TERM_OFFSET)
  if (term === undefined || foundIndex === undefined) {
    throw damagedRecord(what, index, 'term or index is out of range')
  }
  return { kind, term, index: foundIndex, payload: recordPayload(bytes) }
}

export function damagedRecord(
  what: string,
  index: number | undefined,
  reason: string,
  cause?: unknown,
): RaftStorageError {
  const where = index === undefined ? '' : ` (index ${index})`
  return new RaftStorageError('RAFT_RECORD_DAMAGED', `damaged ${what}${where}: ${reason}`, { index, cause })
}
