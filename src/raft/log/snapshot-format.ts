/**
 * The format of a snapshot file. Integers are big-endian.
 *
 *    header    8  magic "DBSNAP" and the format as two digits
 *              4  length of the meta record
 *              …  meta record (see codec.ts; it has its own checksum)
 *    payload   …  what the state machine's snapshot produced
 *    trailer   8  length of the payload
 *              4  CRC-32 of the payload
 *
 * Nodes transfer payload and trailer unchanged, so the receiver verifies them end to end.
 */

import { crc32 } from 'node:zlib'
import { errorMessage, viewOf } from '../../base/index.ts'
import type { SnapshotMeta } from '../core/types.ts'
import { getUint64, putUint64 } from './bytes.ts'
import { decodeSnapshotMeta, encodeSnapshotMeta } from './codec.ts'
import { RaftStorageError } from './errors.ts'

const MAGIC = new TextEncoder().encode('DBSNAP01')
export const SNAPSHOT_PREAMBLE_BYTES = MAGIC.byteLength + 4
export const SNAPSHOT_TRAILER_BYTES = 12
/**
 * Maximum size of the metadata record. Far more than any membership needs, but it bounds the allocation caused by a
 * corrupt length field.
 */
const META_BYTES_MAX = 16 * 1024 * 1024

/**
 * The sender's description of a transfer. An interrupted transfer can be resumed only if all fields match, because two
 * leaders may hold different bytes for the same index and term.
 */
export interface SnapshotTransfer {
  readonly snapshot: SnapshotMeta
  /** Size of payload and trailer. */
  readonly sizeBytes: number
  /** CRC-32 of the payload. */
  readonly checksum: number
}

export function encodeSnapshotHeader(meta: SnapshotMeta): Uint8Array {
  const record = encodeSnapshotMeta(meta)
  const header = new Uint8Array(SNAPSHOT_PREAMBLE_BYTES + record.byteLength)
  header.set(MAGIC)
  viewOf(header).setUint32(MAGIC.byteLength, record.byteLength)
  header.set(record, SNAPSHOT_PREAMBLE_BYTES)
  return header
}

export async function* withHeader(
  snapshot: SnapshotMeta,
  body: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield encodeSnapshotHeader(snapshot)
  yield* body
}

/** Reads the metadata record's length from a file's first bytes. Undefined if they are not a snapshot preamble. */
export function readSnapshotPreamble(bytes: Uint8Array): number | undefined {
  if (bytes.byteLength < SNAPSHOT_PREAMBLE_BYTES) return undefined
  if (Buffer.compare(bytes.subarray(0, MAGIC.byteLength), MAGIC) !== 0) return undefined
  const metaBytes = viewOf(bytes).getUint32(MAGIC.byteLength)
  return metaBytes <= META_BYTES_MAX ? metaBytes : undefined
}

/** Throws an `Error` unless the record describes `expected`. */
export function checkSnapshotMeta(record: Uint8Array, expected: SnapshotMeta): void {
  const meta = decodeSnapshotMeta(record)
  if (meta.index !== expected.index || meta.term !== expected.term) {
    throw new Error(`it holds the snapshot at index ${meta.index}, term ${meta.term}`)
  }
}

/** Computes the length and checksum of a payload while it passes through. */
export class PayloadSum {
  #sizeBytes = 0
  #checksum = 0

  add(bytes: Uint8Array): void {
    this.#sizeBytes += bytes.byteLength
    this.#checksum = crc32(bytes, this.#checksum)
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  get checksum(): number {
    return this.#checksum
  }

  trailer(): Uint8Array {
    const trailer = new Uint8Array(SNAPSHOT_TRAILER_BYTES)
    const view = viewOf(trailer)
    putUint64(view, 0, this.#sizeBytes)
    view.setUint32(8, this.#checksum)
    return trailer
  }

  /** Describes the mismatch if `trailer` does not belong to this payload. */
  findMismatch(trailer: Uint8Array): string | undefined {
    const view = viewOf(trailer)
    if (getUint64(view, 0) !== this.#sizeBytes)
      return `its payload has ${this.#sizeBytes} bytes, not as many as written`
    if (checksumIn(trailer) !== this.#checksum) return 'the checksum does not match'
    return undefined
  }
}

/** The payload's checksum according to the trailer. */
export function checksumIn(trailer: Uint8Array): number {
  return viewOf(trailer).getUint32(8)
}

/**
 * Verifies an incoming transfer (payload and trailer) against its announced size and checksum. Accepts chunks of any
 * size.
 */
export class TransferCheck {
  readonly #sum = new PayloadSum()
  readonly #trailer = new Uint8Array(SNAPSHOT_TRAILER_BYTES)
  readonly #announced: SnapshotTransfer
  readonly #payloadBytes: number
  #received = 0

  /** Throws `RAFT_SNAPSHOT_REJECTED` if the announced size is invalid or exceeds `maxBytes`. */
  constructor(announced: SnapshotTransfer, maxBytes: number) {
    const { sizeBytes } = announced
    if (!Number.isSafeInteger(sizeBytes) || sizeBytes < SNAPSHOT_TRAILER_BYTES || sizeBytes > maxBytes) {
      throw rejectedSnapshot(`${sizeBytes} bytes are announced, ${maxBytes} are allowed`)
    }
    this.#announced = announced
    this.#payloadBytes = sizeBytes - SNAPSHOT_TRAILER_BYTES
  }

  get receivedBytes(): number {
    return this.#received
  }

  add(chunk: Uint8Array): void {
    const payloadLeft = Math.max(0, this.#payloadBytes - this.#received)
    const trailerAt = Math.max(0, this.#received - this.#payloadBytes)
    this.#received += chunk.byteLength
    if (this.#received > this.#announced.sizeBytes) {
      throw rejectedSnapshot(`more arrived than the ${this.#announced.sizeBytes} bytes announced`)
    }
    this.#sum.add(chunk.subarray(0, payloadLeft))
    this.#trailer.set(chunk.subarray(payloadLeft), trailerAt)
  }

  /** Verifies the transfer's size and checksum. Call this after the last chunk. */
  finish(): void {
    const { sizeBytes, checksum } = this.#announced
    if (this.#received < sizeBytes) {
      throw rejectedSnapshot(`${this.#received} of ${sizeBytes} bytes arrived`)
    }
    const mismatch = this.#sum.findMismatch(this.#trailer)
    if (mismatch !== undefined) throw rejectedSnapshot(mismatch)
    if (this.#sum.checksum !== checksum) throw rejectedSnapshot('the checksum is not the one announced')
  }
}

export function rejectedSnapshot(reason: string): RaftStorageError {
  return new RaftStorageError('RAFT_SNAPSHOT_REJECTED', `the snapshot being received is refused: ${reason}`, {
    retryable: true,
  })
}

export function missingSnapshot({ index, term }: SnapshotMeta, path: string): RaftStorageError {
  const message = `there is no snapshot of index ${index}, term ${term} in ${path}`
  return new RaftStorageError('RAFT_SNAPSHOT_MISSING', message, { index, path })
}

export function ownSnapshot({ index }: SnapshotMeta): RaftStorageError {
  const message = `the snapshot at index ${index} is only for this node; another one follows`
  return new RaftStorageError('RAFT_SNAPSHOT_OWN', message, { index, retryable: true })
}

export function damagedSnapshot(path: string, index: number, cause: unknown): RaftStorageError {
  const message = `the snapshot file ${path} is damaged: ${errorMessage(cause)}`
  return new RaftStorageError('RAFT_SNAPSHOT_DAMAGED', message, { index, path, cause })
}
