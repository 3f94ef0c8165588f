/**
 * The format of an archive. A file is a sequence of frames, and so are several files one after the other, as a node
 * sends them: a line of JSON (`FrameHeader`), then as many bytes as that says.
 *
 * ```
 *   about       which cluster this belongs to; at the beginning of every file
 *   base        the complete state after one log entry, in several frames; the last one is `complete`
 *   log         log entries without a gap
 * ```
 *
 * A header ends with `check`, the CRC-32 of its JSON without that field; data format 3 lacks it.
 *
 * Bytes are compressed with zstd, or with gzip where Node lacks that. Entries are stored as in the log, each with its own
 * checksum, after its length (4 bytes, big endian).
 */
import { promisify } from 'node:util'
import * as zlib from 'node:zlib'
import { DebrosError, errorMessage } from '../../base/index.ts'
import { decodeEntry, type Entry, encodeEntry } from '../../raft/index.ts'

export const ARCHIVE_VERSION = 1
/** Maximum size of a frame header. */
const HEADER_BYTES_MAX = 64 * 1024
/** Maximum size of a frame's content. */
const FRAME_BYTES_MAX = 256 * 1024 * 1024
const LENGTH_BYTES = 4
const LINE_FEED = 0x0a
const ZSTD_START = 0x28
const FASTEST = 1

export interface ArchiveAbout {
  readonly kind: 'about'
  /** The version of the archive format: see {@link ARCHIVE_VERSION}. */
  readonly version: number
  readonly cluster: { readonly id: string; readonly ancestors: readonly string[] }
  /** Whether foreign keys were enforced, which affects how entries are applied. */
  readonly foreignKeys: boolean
}

export interface BaseFrame {
  readonly kind: 'base'
  /** The snapshot holds the state as of this log index. */
  readonly index: number
  /** When the snapshot was taken, by the node's clock. */
  readonly timeMs: number
  readonly isComplete: boolean
}

export interface LogFrame {
  readonly kind: 'log'
  /** Indexes of the first and last entry. */
  readonly from: number
  readonly to: number
  /** The term of the last entry. */
  readonly term: number
  /**
   * The minimum and maximum timestamps of the entries, which may be out of order because clocks can go back. Undefined
   * if no entry has a timestamp.
   */
  readonly times?: readonly [firstMs: number, lastMs: number]
}

/** A frame's metadata, plus the size and CRC-32 of its compressed content. */
export type FrameHeader = (ArchiveAbout | BaseFrame | LogFrame) & {
  readonly bytes: number
  readonly crc: number
  readonly check?: number
}

export interface ArchiveFrame {
  readonly header: FrameHeader
  /** The frame's payload, still compressed. */
  readonly content: Buffer
}

const gzip = promisify<Buffer, zlib.ZlibOptions, Buffer>(zlib.gzip)
const gunzip = promisify<Buffer, Buffer>(zlib.gunzip)
// zstd is missing in early versions of Node 22.
const zstd = zlib.zstdCompress && promisify<Buffer, zlib.ZstdOptions, Buffer>(zlib.zstdCompress)
const unzstd = zlib.zstdDecompress && promisify<Buffer, Buffer>(zlib.zstdDecompress)

export function archiveAbout(cluster: ArchiveAbout['cluster'], foreignKeys = false): ArchiveAbout {
  return { kind: 'about', version: ARCHIVE_VERSION, cluster, foreignKeys }
}

/** Encodes a frame, compressing its content in the thread pool. */
export async function encodeFrame(
  about: ArchiveAbout | BaseFrame | LogFrame,
  content: Buffer,
): Promise<Buffer> {
  const compressed = content.length === 0 ? content : await compress(content)
  const header = { ...about, bytes: compressed.length, crc: zlib.crc32(compressed) }
  return serializeFrame({ header: { ...header, check: checkOf(header) }, content: compressed })
}

function checkOf(header: FrameHeader): number {
  return zlib.crc32(JSON.stringify({ ...header, check: undefined }))
}

/** Serializes a frame whose content is already compressed. */
export function serializeFrame({ header, content }: ArchiveFrame): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), content])
}

async function compress(content: Buffer): Promise<Buffer> {
  if (zstd === undefined) return await gzip(content, { level: FASTEST })
  return await zstd(content, { params: { [zlib.constants.ZSTD_c_compressionLevel]: FASTEST } })
}

export async function contentOf({ content }: ArchiveFrame): Promise<Buffer> {
  if (content.length === 0) return content
  if (content[0] !== ZSTD_START) return await gunzip(content)
  if (unzstd !== undefined) return await unzstd(content)
  throw new DebrosError('ARCHIVE_DAMAGED', 'the archive is compressed with zstd, which Node has since 22.15')
}

/** Throws `ARCHIVE_DAMAGED` if the line is not a header. */
export function parseHeader(line: string): FrameHeader {
  try {
    const header = JSON.parse(line) as FrameHeader // its kind and size are checked here, its content by a checksum
    if ((header.check ?? checkOf(header)) !== checkOf(header)) throw damaged('a checksum is wrong')
    const isKnown = ['about', 'base', 'log'].includes(header.kind)
    if (isKnown && header.bytes >= 0 && header.bytes <= FRAME_BYTES_MAX) {
      if (header.kind === 'about') checkVersion(header.version)
      return header
    }
  } catch (error) {
    if (error instanceof DebrosError) throw error
    throw damaged(errorMessage(error))
  }
  throw damaged('a part of it is unknown')
}

function checkVersion(version: number): void {
  if (version === ARCHIVE_VERSION) return
  throw new DebrosError(
    'ARCHIVE_DAMAGED',
    `the archive has version ${version}, and this version of debros reads ${ARCHIVE_VERSION}: use a later one`,
  )
}

/** Throws `ARCHIVE_DAMAGED` if a frame is corrupt or incomplete. */
export async function* readFrames(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<ArchiveFrame, void> {
  let buffer: Buffer = Buffer.alloc(0)
  const source = chunks[Symbol.asyncIterator]()
  const more = async (): Promise<boolean> => {
    const next = await source.next()
    if (next.done === true) return false
    buffer = buffer.length === 0 ? Buffer.from(next.value) : Buffer.concat([buffer, next.value])
    return true
  }
  try {
    for (;;) {
      let end = buffer.indexOf(LINE_FEED)
      while (end === -1) {
        if (buffer.length > HEADER_BYTES_MAX) throw damaged('a part of it is unknown')
        const before = buffer.length
        if (!(await more())) {
          if (before === 0) return
          throw damaged('it ends too early')
        }
        end = buffer.indexOf(LINE_FEED, before)
      }
      const header = parseHeader(buffer.toString('utf8', 0, end))
      const parts = [buffer.subarray(end + 1)]
      let length = buffer.length - end - 1
      while (length < header.bytes) {
        const next = await source.next()
        if (next.done === true) throw damaged('it ends too early')
        parts.push(Buffer.from(next.value.buffer, next.value.byteOffset, next.value.byteLength))
        length += next.value.byteLength
      }
      const all = parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
      buffer = all.subarray(header.bytes)
      const content = all.subarray(0, header.bytes)
      if (zlib.crc32(content) !== header.crc) throw damaged('a checksum is wrong')
      yield { header, content }
    }
  } finally {
    await source.return?.()
  }
}

/** Serializes entries as the uncompressed content of a frame. */
export function packEntries(entries: readonly Entry[]): Buffer {
  const records = entries.map(encodeEntry)
  const bytes = records.reduce((sum, record) => sum + LENGTH_BYTES + record.byteLength, 0)
  const packed = Buffer.allocUnsafe(bytes)
  let at = 0
  for (const record of records) {
    at = packed.writeUInt32BE(record.byteLength, at)
    packed.set(record, at)
    at += record.byteLength
  }
  return packed
}

/** Throws `RAFT_RECORD_DAMAGED` if an entry is corrupt. */
export function* unpackEntries(content: Buffer): Generator<Entry, void> {
  for (let at = 0; at < content.length; ) {
    const from = at + LENGTH_BYTES
    at = from + content.readUInt32BE(at)
    yield decodeEntry(content.subarray(from, at))
  }
}

export async function entriesOf(frame: ArchiveFrame): Promise<readonly Entry[]> {
  return [...unpackEntries(await contentOf(frame))]
}

export function damaged(why: string): DebrosError {
  return new DebrosError('ARCHIVE_DAMAGED', `the archive cannot be read: ${why}`)
}
