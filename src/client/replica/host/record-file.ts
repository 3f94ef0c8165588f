/**
 * A record log that supports appends and atomic replacement. Browsers cannot rename files, so it alternates between
 * two, and the newer complete one wins.
 *
 *   8  magic   4  generation: the higher one is newer   4  length of the first records   4  their CRC-32   4  CRC-32 of this
 *   per record:
 *     4  length   4  CRC-32   …  bytes
 *
 * Appended records follow the first ones. The log ends at the first record that a crash has torn.
 */
import type { DeviceFile } from '../device-storage.ts'

const MAGIC = new TextEncoder().encode('DBRECS01')
const HEADER_BYTES = 24
const RECORD_HEADER_BYTES = 8

interface Content {
  readonly generation: number
  readonly records: readonly Uint8Array[]
  /** The file offset at which to append the next record. */
  readonly end: number
}

export class RecordFile {
  readonly #files: readonly [DeviceFile, DeviceFile]
  #current: 0 | 1 = 0
  #generation = 0
  #end = 0
  /** The records found when the file was opened. */
  readonly first: readonly Uint8Array[]

  constructor(files: readonly [DeviceFile, DeviceFile]) {
    this.#files = files
    const [a, b] = files.map(contentOf)
    this.#current = (b?.generation ?? 0) > (a?.generation ?? 0) ? 1 : 0
    const { generation = 0, records = [], end = 0 } = (this.#current === 1 ? b : a) ?? {}
    this.#generation = generation
    this.#end = end
    this.first = records
  }

  /** The file's size in bytes. */
  get size(): number {
    return this.#end
  }

  /** Resolves when the new records are durable. If it rejects, the file has either the old records or the new ones. */
  async replace(records: readonly Uint8Array[]): Promise<void> {
    const next = this.#current === 0 ? 1 : 0
    const file = this.#files[next]
    const packed = packedRecords(records)
    const header = new Uint8Array(HEADER_BYTES)
    const view = new DataView(header.buffer)
    header.set(MAGIC)
    view.setUint32(8, this.#generation + 1)
    view.setUint32(12, packed.length)
    view.setUint32(16, crc32(packed))
    view.setUint32(20, crc32(header.subarray(0, 20)))
    file.truncate(0)
    file.write(packed, HEADER_BYTES)
    file.write(header, 0)
    await file.flush()
    this.#current = next
    this.#generation++
    this.#end = HEADER_BYTES + packed.length
    this.#files[next === 0 ? 1 : 0].truncate(0) // the old file is obsolete, so this needs no fsync
  }

  /** Appends records, which are durable after {@link flush}. If this throws, no record was appended. */
  append(records: readonly Uint8Array[]): void {
    const file = this.#files[this.#current]
    const packed = packedRecords(records)
    try {
      file.write(packed, this.#end)
    } catch (error) {
      file.truncate(this.#end)
      throw error
    }
    this.#end += packed.length
  }

  async flush(): Promise<void> {
    await this.#files[this.#current].flush()
  }
}

function packedRecords(records: readonly Uint8Array[]): Uint8Array {
  const length = records.reduce((sum, record) => sum + RECORD_HEADER_BYTES + record.length, 0)
  const packed = new Uint8Array(length)
  const view = new DataView(packed.buffer)
  let at = 0
  for (const record of records) {
    view.setUint32(at, record.length)
    view.setUint32(at + 4, crc32(record))
    packed.set(record, at + RECORD_HEADER_BYTES)
    at += RECORD_HEADER_BYTES + record.length
  }
  return packed
}

/** Parses a record file. Returns undefined if the file is incomplete. */
function contentOf(file: DeviceFile): Content | undefined {
  const bytes = new Uint8Array(file.size)
  if (bytes.length < HEADER_BYTES || file.read(bytes, 0) < bytes.length) return undefined
  const view = new DataView(bytes.buffer)
  const isHeader = MAGIC.every((byte, i) => bytes[i] === byte)
  if (!isHeader || view.getUint32(20) !== crc32(bytes.subarray(0, 20))) return undefined
  const firstEnd = HEADER_BYTES + view.getUint32(12)
  if (firstEnd > bytes.length) return undefined
  if (view.getUint32(16) !== crc32(bytes.subarray(HEADER_BYTES, firstEnd))) return undefined
  const records: Uint8Array[] = []
  let end = HEADER_BYTES
  while (end + RECORD_HEADER_BYTES <= bytes.length) {
    const from = end + RECORD_HEADER_BYTES
    const to = from + view.getUint32(end)
    // Stop at a torn record. That includes an empty one: a lost write leaves zeros, and real records are never empty.
    if (to === from || to > bytes.length || view.getUint32(end + 4) !== crc32(bytes.subarray(from, to))) break
    records.push(bytes.subarray(from, to))
    end = to
  }
  return { generation: view.getUint32(8), records, end }
}

const JSON_LENGTH_BYTES = 4

/**
 * A value as bytes: JSON, followed by its blobs. Bigints and blobs appear in the JSON as tagged arrays, so real arrays
 * have to be tagged too: `['l', …]`.
 */
export function encodeRecord(value: unknown): Uint8Array {
  const blobs: Uint8Array[] = []
  let blobBytes = 0
  const pack = (one: unknown): unknown => {
    if (typeof one === 'bigint') return ['i', `${one}`]
    if (typeof one === 'number' && (!Number.isFinite(one) || Object.is(one, -0)))
      return ['n', Object.is(one, -0) ? '-0' : `${one}`]
    if (one instanceof Uint8Array) {
      blobs.push(one)
      blobBytes += one.length
      return ['b', one.length]
    }
    if (Array.isArray(one)) return ['l', ...one.map(pack)]
    if (typeof one !== 'object' || one === null) return one
    return Object.fromEntries(Object.entries(one).map(([name, inner]) => [name, pack(inner)]))
  }
  const text = new TextEncoder().encode(JSON.stringify(pack(value)))
  const bytes = new Uint8Array(JSON_LENGTH_BYTES + text.length + blobBytes)
  new DataView(bytes.buffer).setUint32(0, text.length)
  bytes.set(text, JSON_LENGTH_BYTES)
  let at = JSON_LENGTH_BYTES + text.length
  for (const blob of blobs) {
    bytes.set(blob, at)
    at += blob.length
  }
  return bytes
}

/** Compares plain data, which may contain blobs and bigints. */
export function areEqual<Data extends object>(a: Data, b: Data): boolean {
  const [first, second] = [encodeRecord(a), encodeRecord(b)]
  return first.length === second.length && first.every((byte, i) => byte === second[i])
}

/** The inverse of {@link encodeRecord}. */
export function decodeRecord(bytes: Uint8Array): unknown {
  const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0)
  let at = JSON_LENGTH_BYTES + length
  const unpack = (one: unknown): unknown => {
    if (!Array.isArray(one)) {
      if (typeof one !== 'object' || one === null) return one
      return Object.fromEntries(Object.entries(one).map(([name, inner]) => [name, unpack(inner)]))
    }
    const [kind, value] = one
    if (kind === 'l') return one.slice(1).map(unpack)
    if (kind === 'i') return BigInt(value)
    if (kind === 'n') return Number(value)
    at += value
    return bytes.slice(at - value, at)
  }
  return unpack(
    JSON.parse(new TextDecoder().decode(bytes.subarray(JSON_LENGTH_BYTES, JSON_LENGTH_BYTES + length))),
  )
}

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let rest = byte
  for (let bit = 0; bit < 8; bit++) rest = rest & 1 ? (rest >>> 1) ^ 0xedb8_8320 : rest >>> 1
  return rest
})

/** Equivalent to `crc32` of `node:zlib`, which browsers lack. */
export function crc32(bytes: Uint8Array, before = 0): number {
  let sum = ~before
  for (let i = 0; i < bytes.length; i++) {
    sum = (sum >>> 8) ^ (CRC_TABLE[(sum ^ (bytes[i] as number)) & 0xff] as number)
  }
  return ~sum >>> 0
}
