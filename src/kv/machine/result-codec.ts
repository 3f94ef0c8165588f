/**
 * Encodes results for request deduplication; equal results make equal bytes. Integers are big-endian.
 *
 *   1  kind
 *   applied (1):
 *     8  revision
 *     4  number of operations
 *     …  `existed`, eight to a byte, the first in the lowest bit; bits beyond the last are 0
 *   counted (4): applied, with increments
 *     4  number of increments
 *     8  the value of each, as a double
 *     …  as applied, with its kind
 *   conflict (2):
 *     4  operation
 *     1  whether there is an actual entry; if so:
 *     8  its revision
 *     4  length of its key
 *     …  key, value
 *   invalid (3):
 *     4  length of the code
 *     …  code, message, as UTF-8
 */
import { assertNever, DebrosError, viewOf } from '../../base/index.ts'
import { readUint64, writeUint32, writeUint64 } from '../bytes.ts'
import { describeBytes } from '../keys.ts'
import type { KvCommand, KvEntry, KvResult } from '../types.ts'

const APPLIED = 1
const CONFLICT = 2
const INVALID = 3
const COUNTED = 4

const APPLIED_HEADER_BYTES = 1 + 8 + 4
const CONFLICT_HEADER_BYTES = 1 + 4 + 1
const ACTUAL_HEADER_BYTES = CONFLICT_HEADER_BYTES + 8 + 4
const INVALID_HEADER_BYTES = 1 + 4
const COUNTED_HEADER_BYTES = 1 + 4

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export function encodeResult(result: KvResult): Uint8Array {
  switch (result.kind) {
    case 'applied':
      return result.counts === undefined
        ? encodeApplied(result.revision, result.existed)
        : encodeCounted(result.counts, encodeApplied(result.revision, result.existed))
    case 'conflict':
      return encodeConflict(result.operation, result.actual)
    case 'invalid':
      return encodeInvalid(result.code, result.message)
    default:
      return assertNever(result)
  }
}

/** Whether this version knows the kind of the encoded result. Assumes that the bytes are not corrupt. */
export function isResult(bytes: Uint8Array): boolean {
  const kind = bytes[0] ?? 0
  return kind >= APPLIED && kind <= COUNTED
}

/** Decodes a result, or returns undefined if the bytes are invalid. The result shares no memory with the input. */
export function decodeResult(bytes: Uint8Array): KvResult | undefined {
  switch (bytes[0]) {
    case APPLIED:
      return decodeApplied(bytes)
    case CONFLICT:
      return decodeConflict(bytes)
    case INVALID:
      return decodeInvalid(bytes)
    case COUNTED:
      return decodeCounted(bytes)
    default:
      return undefined
  }
}

function encodeApplied(revision: number, existed: readonly boolean[]): Uint8Array {
  const bytes = new Uint8Array(APPLIED_HEADER_BYTES + Math.ceil(existed.length / 8))
  bytes[0] = APPLIED
  writeUint64(bytes, revision, 1)
  writeUint32(bytes, existed.length, 9)
  for (const [i, did] of existed.entries()) {
    if (did) setBit(bytes, i)
  }
  return bytes
}

function decodeApplied(bytes: Uint8Array): KvResult | undefined {
  if (bytes.byteLength < APPLIED_HEADER_BYTES) return undefined
  const count = viewOf(bytes).getUint32(9)
  if (bytes.byteLength !== APPLIED_HEADER_BYTES + Math.ceil(count / 8)) return undefined
  const revision = readUint64(bytes.subarray(1))
  if (!Number.isSafeInteger(revision)) return undefined
  const existed: boolean[] = []
  for (let i = 0; i < count; i++) existed.push(hasBit(bytes, i))
  for (let i = count; i % 8 !== 0; i++) {
    if (hasBit(bytes, i)) return undefined
  }
  return { kind: 'applied', revision, existed }
}

function encodeCounted(counts: readonly number[], applied: Uint8Array): Uint8Array {
  const appliedAt = COUNTED_HEADER_BYTES + 8 * counts.length
  const bytes = new Uint8Array(appliedAt + applied.byteLength)
  const view = viewOf(bytes)
  bytes[0] = COUNTED
  view.setUint32(1, counts.length)
  for (const [i, count] of counts.entries()) view.setFloat64(COUNTED_HEADER_BYTES + 8 * i, count)
  bytes.set(applied, appliedAt)
  return bytes
}

function decodeCounted(bytes: Uint8Array): KvResult | undefined {
  if (bytes.byteLength < COUNTED_HEADER_BYTES) return undefined
  const view = viewOf(bytes)
  const length = view.getUint32(1)
  const appliedAt = COUNTED_HEADER_BYTES + 8 * length
  if (length === 0 || bytes.byteLength <= appliedAt || bytes[appliedAt] !== APPLIED) return undefined
  const applied = decodeApplied(bytes.subarray(appliedAt))
  const counts = Array.from({ length }, (_, i) => view.getFloat64(COUNTED_HEADER_BYTES + 8 * i))
  return applied?.kind === 'applied' && counts.every(Number.isSafeInteger)
    ? { ...applied, counts }
    : undefined
}

function setBit(bytes: Uint8Array, i: number): void {
  const at = APPLIED_HEADER_BYTES + (i >> 3)
  bytes[at] = (bytes[at] ?? 0) | (1 << (i & 7))
}

function hasBit(bytes: Uint8Array, i: number): boolean {
  return (((bytes[APPLIED_HEADER_BYTES + (i >> 3)] ?? 0) >> (i & 7)) & 1) === 1
}

function encodeConflict(operation: number, actual: KvEntry | undefined): Uint8Array {
  const size =
    actual === undefined
      ? CONFLICT_HEADER_BYTES
      : ACTUAL_HEADER_BYTES + actual.key.byteLength + actual.value.byteLength
  const bytes = new Uint8Array(size)
  const view = viewOf(bytes)
  bytes[0] = CONFLICT
  view.setUint32(1, operation)
  if (actual === undefined) return bytes
  bytes[5] = 1
  writeUint64(bytes.subarray(6), actual.revision)
  view.setUint32(14, actual.key.byteLength)
  bytes.set(actual.key, ACTUAL_HEADER_BYTES)
  bytes.set(actual.value, ACTUAL_HEADER_BYTES + actual.key.byteLength)
  return bytes
}

function decodeConflict(bytes: Uint8Array): KvResult | undefined {
  if (bytes.byteLength < CONFLICT_HEADER_BYTES) return undefined
  const view = viewOf(bytes)
  const operation = view.getUint32(1)
  if (bytes[5] === 0 && bytes.byteLength === CONFLICT_HEADER_BYTES) {
    return { kind: 'conflict', operation, actual: undefined }
  }
  if (bytes[5] !== 1 || bytes.byteLength < ACTUAL_HEADER_BYTES) return undefined
  const revision = readUint64(bytes.subarray(6))
  const keyEnd = ACTUAL_HEADER_BYTES + view.getUint32(14)
  if (!Number.isSafeInteger(revision) || bytes.byteLength < keyEnd) return undefined
  const actual = {
    key: Uint8Array.from(bytes.subarray(ACTUAL_HEADER_BYTES, keyEnd)),
    value: Uint8Array.from(bytes.subarray(keyEnd)),
    revision,
  }
  return { kind: 'conflict', operation, actual }
}

function encodeInvalid(code: string, message: string): Uint8Array {
  const codeBytes = encoder.encode(code)
  const messageBytes = encoder.encode(message)
  const bytes = new Uint8Array(INVALID_HEADER_BYTES + codeBytes.byteLength + messageBytes.byteLength)
  bytes[0] = INVALID
  viewOf(bytes).setUint32(1, codeBytes.byteLength)
  bytes.set(codeBytes, INVALID_HEADER_BYTES)
  bytes.set(messageBytes, INVALID_HEADER_BYTES + codeBytes.byteLength)
  return bytes
}

function decodeInvalid(bytes: Uint8Array): KvResult | undefined {
  if (bytes.byteLength < INVALID_HEADER_BYTES) return undefined
  const codeEnd = INVALID_HEADER_BYTES + viewOf(bytes).getUint32(1)
  if (bytes.byteLength < codeEnd) return undefined
  try {
    const code = decoder.decode(bytes.subarray(INVALID_HEADER_BYTES, codeEnd))
    return { kind: 'invalid', code, message: decoder.decode(bytes.subarray(codeEnd)) }
  } catch {
    return undefined // not UTF-8
  }
}

/**
 * Builds the caller's error for a command that all replicas rejected. The result's message is replicated state and can
 * never change, so any rewording must be done here.
 */
export function refusalOf(
  { code, message }: Extract<KvResult, { kind: 'invalid' }>,
  { operations }: KvCommand,
): DebrosError {
  return new DebrosError(code, code === 'KV_NOT_A_COUNTER' ? describeCounter(operations) : message)
}

function describeCounter(operations: KvCommand['operations']): string {
  const keys = new Set(
    operations.flatMap(({ kind, key }) => (kind === 'increment' ? [describeBytes(key)] : [])),
  )
  const [key = ''] = keys
  const value = keys.size === 1 ? `the value of ${key}` : `one of the ${keys.size} values to be incremented`
  return `${value} is not a whole number, or would exceed 2^53; nothing was written`
}
