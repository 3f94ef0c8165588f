/**
 * Streams are stored as keys of a namespace that callers cannot access. So they are checked, copied and repaired like
 * all other keys. Each stream has a head, and a key for each of its records, numbered in order.
 */

import { encodeUint64, readUint64, writeUint64 } from '../bytes.ts'
import { concat, type KeyRange, keyText, namespacePrefix, prefixRange } from '../keys.ts'
import type { StreamName, StreamRecord } from '../types.ts'

const encoder = new TextEncoder()
const PREFIX = namespacePrefix('_streams')
/** The key range that holds every stream's head (its summary record). */
export const HEAD_RANGE: KeyRange = prefixRange(concat(PREFIX, encoder.encode('head:')))
const HEADS = keyText(HEAD_RANGE.gte)
const RECORDS = keyText(concat(PREFIX, encoder.encode('record:')))

export function headKey({ namespace, name }: StreamName): Uint8Array {
  return concat(PREFIX, encoder.encode(`head:${namespace}:${name}`))
}

/** Whether a stored key, given as a string, is the key of a stream's head. */
export function isHeadKey(storedKey: string): boolean {
  return storedKey.startsWith(HEADS)
}

/** Given the key of a stream's head, tests whether the stream's name begins with `prefix`, which must be ASCII. */
export function isHeadOf(storedKey: string, prefix: string): boolean {
  return storedKey.startsWith(prefix, storedKey.indexOf(':', HEADS.length) + 1)
}

/** Given the key of a stream's head, returns `namespace:kind:`. See `KvStreams.hasAny`. */
export function kindOfHead(storedKey: string): string {
  return storedKey.slice(HEADS.length, storedKey.indexOf(':', storedKey.indexOf(':', HEADS.length) + 1) + 1)
}

/** Extracts a stream's namespace and name from the key of its head. */
export function streamOfHead(storedKey: Uint8Array): StreamName {
  const text = new TextDecoder().decode(storedKey.subarray(HEADS.length))
  const end = text.indexOf(':')
  return { namespace: text.slice(0, end), name: text.slice(end + 1) }
}

/** The stream to which a record's key belongs. Undefined for other keys. */
export function streamOfRecord(storedKey: Uint8Array): StreamName | undefined {
  const text = keyText(storedKey)
  if (!text.startsWith(RECORDS)) return undefined
  const [namespace = '', length = ''] = text.slice(RECORDS.length).split(':', 2)
  const start = RECORDS.length + namespace.length + length.length + 2
  const name = new TextDecoder().decode(storedKey.subarray(start, start + Number(length)))
  return { namespace, name }
}

/** Returns a function that creates the keys of a stream's records. */
export function recordKeys({ namespace, name }: StreamName): (offset: number) => Uint8Array {
  const named = encoder.encode(name)
  // The length prefix keeps one stream's keys from being a prefix of another's.
  const start = concat(PREFIX, encoder.encode(`record:${namespace}:${named.byteLength}:`))
  const prefix = concat(start, named)
  return (offset) => concat(prefix, encodeUint64(offset))
}

const TIME_BYTES = 8

/**
 * Encodes a stream record as a key's value: its time (8 bytes, big-endian), then its data. The key's revision holds the
 * record's log index.
 */
export function encodeContent(timeMs: number, data: Uint8Array): Uint8Array {
  const content = new Uint8Array(TIME_BYTES + data.byteLength)
  writeUint64(content, timeMs)
  content.set(data, TIME_BYTES)
  return content
}

export function decodeContent(content: Uint8Array): Pick<StreamRecord, 'timeMs' | 'data'> {
  return { timeMs: readUint64(content), data: content.subarray(TIME_BYTES) }
}
