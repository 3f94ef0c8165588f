/**
 * Encodes remembered outcomes. Integers are big-endian.
 *
 *   16  request id
 *    8  index
 *    8  timeMs
 *    4  length of the outcome; 0xffffffff: it was too large to keep
 *    …  the outcome
 */
import { assert } from '../../base/index.ts'

export const REQUEST_ID_BYTES = 16

export interface RecordedOutcome {
  readonly id: string
  /** Log index at which the request was applied. */
  readonly index: number
  readonly timeMs: number
  /** The request's result, as encoded by the state machine. Undefined if it was too large to store. */
  readonly outcome: Uint8Array | undefined
}

export interface EncodedOutcome {
  readonly index: number
  /** The whole record, as returned by {@link encodeRecordedOutcome}. */
  readonly bytes: Uint8Array
  /** The part of `bytes` that the state machine has encoded. Undefined if it was too large to keep. */
  readonly outcome: Uint8Array | undefined
}

const INDEX_AT = REQUEST_ID_BYTES
const TIME_AT = INDEX_AT + 8
const LENGTH_AT = TIME_AT + 8
export const OUTCOME_HEADER_BYTES = LENGTH_AT + 4
const TOO_LARGE = 0xffff_ffff
const TWO_POW_32 = 0x1_0000_0000

export function encodeRecordedOutcome(
  remembered: RecordedOutcome,
  allocate = (length: number): Uint8Array => new Uint8Array(length),
): Uint8Array {
  const bytes = allocate(encodedBytes(remembered.outcome))
  writeOutcome(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), 0, remembered)
  return bytes
}

/** The first outcome in `bytes`, without copying it. Undefined if it is incomplete. */
export function firstOutcome(bytes: Uint8Array): EncodedOutcome | undefined {
  if (bytes.byteLength < OUTCOME_HEADER_BYTES) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const byteLength = encodedBytesAt(view, 0)
  if (bytes.byteLength < byteLength) return undefined
  const isKept = view.getUint32(LENGTH_AT) !== TOO_LARGE
  return {
    index: indexAt(view, 0),
    bytes: bytes.subarray(0, byteLength),
    outcome: isKept ? bytes.subarray(OUTCOME_HEADER_BYTES, byteLength) : undefined,
  }
}

export function encodedBytes(outcome: Uint8Array | undefined): number {
  return OUTCOME_HEADER_BYTES + (outcome?.byteLength ?? 0)
}

export function encodedBytesAt(view: DataView, at: number): number {
  const length = view.getUint32(at + LENGTH_AT)
  return OUTCOME_HEADER_BYTES + (length === TOO_LARGE ? 0 : length)
}

export function writeOutcome(
  view: DataView,
  at: number,
  { id, index, timeMs, outcome }: RecordedOutcome,
): void {
  writeId(view, at, id)
  putUint64(view, at + INDEX_AT, index)
  putUint64(view, at + TIME_AT, timeMs)
  view.setUint32(at + LENGTH_AT, outcome === undefined ? TOO_LARGE : outcome.byteLength)
  if (outcome === undefined) return
  new Uint8Array(view.buffer, view.byteOffset + at + OUTCOME_HEADER_BYTES).set(outcome)
}

/** Decodes the outcome at offset `at`. The result shares no memory with `view`. */
export function readOutcome(view: DataView, at: number): RecordedOutcome {
  const bytes = new Uint8Array(view.buffer, view.byteOffset + at, encodedBytesAt(view, at))
  return {
    id: readId(view, at),
    index: indexAt(view, at),
    timeMs: timeMsAt(view, at),
    outcome: view.getUint32(at + LENGTH_AT) === TOO_LARGE ? undefined : bytes.slice(OUTCOME_HEADER_BYTES),
  }
}

export function writeId(view: DataView, at: number, id: string): void {
  assert(id.length === REQUEST_ID_BYTES, 'a request id has its length')
  for (let i = 0; i < REQUEST_ID_BYTES; i++) view.setUint8(at + i, id.charCodeAt(i))
}

/** Reads a request id as a string. Unrolled, because spreading bytes into arguments takes ten times as long. */
function readId(view: DataView, at: number): string {
  const half = (from: number): string =>
    String.fromCharCode(
      view.getUint8(from),
      view.getUint8(from + 1),
      view.getUint8(from + 2),
      view.getUint8(from + 3),
      view.getUint8(from + 4),
      view.getUint8(from + 5),
      view.getUint8(from + 6),
      view.getUint8(from + 7),
    )
  return half(at) + half(at + 8)
}

export function indexAt(view: DataView, at: number): number {
  return getUint64(view, at + INDEX_AT)
}

export function timeMsAt(view: DataView, at: number): number {
  return getUint64(view, at + TIME_AT)
}

/** Writes two 32-bit halves, which is faster than using a BigInt. */
function putUint64(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / TWO_POW_32))
  view.setUint32(at + 4, value % TWO_POW_32)
}

function getUint64(view: DataView, at: number): number {
  return view.getUint32(at) * TWO_POW_32 + view.getUint32(at + 4)
}
