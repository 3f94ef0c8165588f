/**
 * The record that the database stores for a key. LevelDB has its own checksums, but only verifies them on request, and
 * `classic-level` does not request it. Compaction would also give corrupt data new checksums.
 *
 *    4  CRC-32 of the key and the content, big-endian
 *    …  content
 *
 * Later formats will keep the checksum in its place, so that each version can tell corruption from an unknown format.
 */
import { crc32 } from 'node:zlib'
import { pooledBytes, readUint32, readUint64, writeUint32, writeUint64 } from './bytes.ts'
import { describeKey } from './keys.ts'
import type { KvEntry } from './types.ts'

const CHECKSUM_BYTES = 4

/** Thrown if the database is corrupt. The machine turns it into an error for callers. */
export class Damage extends Error {
  override name = 'Damage'
}

/**
 * Thrown after an OS restart. The database then counts as corrupt, because any write that was not fsynced may be
 * missing, even if later writes survived.
 */
export class SystemRestarted extends Damage {
  constructor() {
    super('the system was restarted')
  }
}

/** Adds the checksum to a record that has room for it. */
function sealRecord(key: Uint8Array, record: Uint8Array): Uint8Array {
  writeUint32(record, crcOf(key, record), 0)
  return record
}

export function makeRecord(key: Uint8Array, content: Uint8Array): Uint8Array {
  const record = pooledBytes(CHECKSUM_BYTES + content.byteLength)
  record.set(content, CHECKSUM_BYTES)
  return sealRecord(key, record)
}

/**
 * Verifies a record, and returns its content as a view. Returns undefined on a checksum mismatch: the record is
 * corrupt, or was written under another key.
 */
export function verifyRecord(key: Uint8Array, record: Uint8Array): Uint8Array | undefined {
  if (record.byteLength < CHECKSUM_BYTES) return undefined
  if (readUint32(record, 0) !== crcOf(key, record)) return undefined
  return record.subarray(CHECKSUM_BYTES)
}

/**
 * A record's checksum as a number. Summing these over many records, modulo 2^32, detects a record that is missing, is
 * stale, or has reappeared after deletion.
 */
export function recordCrc(record: Uint8Array): number {
  return readUint32(record, 0) | 0
}

export function addChecksum(sum: number, checksum: number): number {
  return (sum + checksum) | 0
}

export function takeChecksum(sum: number, checksum: number): number {
  return (sum - checksum) | 0
}

function crcOf(key: Uint8Array, record: Uint8Array): number {
  return crc32(record.subarray(CHECKSUM_BYTES), crc32(key))
}

const REVISION_BYTES = 8
const DEADLINE_BYTES = 8
const EXPIRES = 0x80

/**
 * Encodes the record of a namespace's key. Its content is the revision (8 bytes, big-endian), then the value. If the
 * key expires, the revision's highest bit is set, and the deadline in log time (8 bytes, big-endian) precedes the
 * value. Snapshots store this same content.
 */
export function encodeStored(
  storedKey: Uint8Array,
  { revision, value }: Pick<KvEntry, 'revision' | 'value'>,
  deadlineMs: number | undefined,
): Uint8Array {
  const valueAt = CHECKSUM_BYTES + REVISION_BYTES + (deadlineMs === undefined ? 0 : DEADLINE_BYTES)
  const record = pooledBytes(valueAt + value.byteLength)
  writeUint64(record, revision, CHECKSUM_BYTES)
  if (deadlineMs !== undefined) {
    record[CHECKSUM_BYTES] = EXPIRES // the top byte of a revision is always 0
    writeUint64(record, deadlineMs, CHECKSUM_BYTES + REVISION_BYTES)
  }
  record.set(value, valueAt)
  return sealRecord(storedKey, record)
}

/** Verifies a record's checksum, and returns its content. Throws {@link Damage} on a mismatch. */
export function openStored(storedKey: Uint8Array, record: Uint8Array): Uint8Array {
  const content = verifyRecord(storedKey, record)
  if (content !== undefined) return content
  throw new Damage(`what is stored under ${describeKey(storedKey)} is not what was written there`)
}

/** When a key expires, from the content of its record. Undefined if it does not. */
export function deadlineOf(content: Uint8Array): number | undefined {
  return expires(content) ? readUint64(content.subarray(REVISION_BYTES)) : undefined
}

/** Verifies and decodes a record. The returned value shares the record's memory. Throws {@link Damage}. */
export function decodeStored(storedKey: Uint8Array, key: Uint8Array, record: Uint8Array): KvEntry {
  return entryOf(key, openStored(storedKey, record))
}

/** Like `decodeStored`, for content that is already verified. */
export function entryOf(key: Uint8Array, content: Uint8Array): KvEntry {
  const valueAt = REVISION_BYTES + (expires(content) ? DEADLINE_BYTES : 0)
  const value = new Uint8Array(content.buffer, content.byteOffset + valueAt, content.byteLength - valueAt)
  return { key, value, revision: revisionOf(content) }
}

/** Whether these bytes from a snapshot are long enough to be the content of a record. */
export function isStored(content: Uint8Array): boolean {
  return content.byteLength >= REVISION_BYTES + (expires(content) ? DEADLINE_BYTES : 0)
}

function expires(content: Uint8Array): boolean {
  return content[0] === EXPIRES
}

function revisionOf(content: Uint8Array): number {
  if (!expires(content)) return readUint64(content)
  const revision = Uint8Array.from(content.subarray(0, REVISION_BYTES)) // `slice` of a Buffer would not copy
  revision[0] = 0
  return readUint64(revision)
}
