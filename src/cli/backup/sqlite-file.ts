/**
 * Reads a consistent image of a user's SQLite file, including its write-ahead log, as SQLite would
 * (https://sqlite.org/fileformat2.html). SQLite's file locks are not available here, so concurrent changes are detected
 * instead.
 */

import { type FileHandle, open, realpath, stat } from 'node:fs/promises'
import { DebrosError, ifExists } from '../../base/index.ts'

export const SQLITE_HEADER_BYTES = 100
/** The prefix that identifies a SQLite file. rqlite checks for the same prefix. */
const MAGIC = 'SQLite format'

/** Whether a file that begins with these bytes is meant to be a SQLite database. */
export function isSqliteFile(beginning: Buffer): boolean {
  return beginning.length > MAGIC.length && beginning.toString('latin1', 0, MAGIC.length) === MAGIC
}

/** Validates a file by its size and its (possibly truncated) header. Returns the problem, if any. */
export function checkSqliteFile(header: Buffer, sizeBytes: number): string | undefined {
  if (!isSqliteFile(header)) return 'is not a SQLite file'
  if (header.length < SQLITE_HEADER_BYTES) return 'is too short for a SQLite file'
  const stated = header.readUInt16BE(16)
  const pageBytes = stated === 1 ? 65_536 : stated
  if (pageBytes < 512 || (pageBytes & (pageBytes - 1)) !== 0)
    return 'is not a SQLite file: its page size is wrong'
  if (sizeBytes % pageBytes !== 0)
    return `is not a complete SQLite file: ${sizeBytes} bytes end within a page`
  // Since SQLite 3.7.0, the header has a page count. It is valid only if version-valid-for equals the change counter.
  if (header.readUInt32BE(24) !== header.readUInt32BE(92)) return undefined
  const expected = header.readUInt32BE(28) * pageBytes
  return sizeBytes < expected ? `is not a complete SQLite file: ${sizeBytes} of ${expected} bytes` : undefined
}

const CHUNK_BYTES = 256 * 1024
/** A valid rollback journal begins with these bytes. */
const JOURNAL_MAGIC = 'd9d505f920a163d7'

interface SqliteReading {
  readonly size: number
  /**
   * Streams the database. Rejects at the end with `SHELL_FILE_INVALID` if another process changed the file during the
   * read.
   */
  chunks(): AsyncGenerator<Buffer, void, undefined>
}

/** Opens a SQLite file for reading. Throws `SHELL_FILE_INVALID` if it is not a complete database. */
export async function openSqliteReading(named: string): Promise<SqliteReading> {
  // Resolve symlinks, because the WAL is next to the real file.
  const path = await realpath(named)
  const before = await fingerprint(path)
  if ((await beginningOf(`${path}-journal`, 8)) === JOURNAL_MAGIC)
    throw invalid(
      `${named} has an unfinished transaction (${named}-journal): close the program that writes it, or open it with sqlite3 to roll back`,
    )
  const log = await readWriteAheadLog(`${path}-wal`)
  const { size: ownSize } = await stat(path)
  const size = log === undefined ? ownSize : log.pageCount * log.pageBytes
  const read = (): AsyncGenerator<Buffer, void, undefined> => pagesOf(path, log, size)
  const problem = checkSqliteFile(await firstBytes(read()), size)
  if (problem !== undefined) throw invalid(`${named} ${problem}`)
  return {
    size,
    chunks: async function* () {
      yield* read()
      if ((await fingerprint(path)) !== before)
        throw invalid(
          `${named} was changed by another program while it was read: nothing was loaded. Copy it with sqlite3 ${named} ".backup copy.db", and use the copy`,
        )
    },
  }
}

async function* pagesOf(
  path: string,
  log: WriteAheadLog | undefined,
  size: number,
): AsyncGenerator<Buffer, void, undefined> {
  await using file = await open(path, 'r')
  await using logFile = log && (await open(`${path}-wal`, 'r'))
  for (let at = 0; at < size; at += CHUNK_BYTES) {
    // This may read past the end of the main file; those pages are filled in from the WAL.
    const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, size - at))
    await file.read(chunk, 0, chunk.length, at)
    if (log !== undefined && logFile !== undefined) await overwrite(chunk, at, log, logFile)
    yield chunk
  }
}

/** Overwrites the pages in a chunk of the database file with their newer versions from the WAL. */
async function overwrite(
  chunk: Buffer,
  at: number,
  { pageBytes, pages }: WriteAheadLog,
  file: FileHandle,
): Promise<void> {
  for (let page = 0; page < chunk.length / pageBytes; page++) {
    const position = pages.get(at / pageBytes + page + 1)
    if (position !== undefined) await file.read(chunk, page * pageBytes, pageBytes, position)
  }
}

/**
 * A fingerprint that changes when the database file is modified or its WAL is reset, but not when the WAL is appended
 * to.
 */
async function fingerprint(path: string): Promise<string> {
  const { ino, size, mtimeNs } = await stat(path, { bigint: true })
  return [ino, size, mtimeNs, await beginningOf(`${path}-wal`, LOG_HEADER_BYTES)].join()
}

/** Returns a file's first bytes in hex, or '' if it does not exist. */
async function beginningOf(path: string, count: number): Promise<string> {
  await using file = await ifExists(open(path, 'r'))
  if (file === undefined) return ''
  const { buffer, bytesRead } = await file.read(Buffer.alloc(count), 0, count, 0)
  return buffer.toString('hex', 0, bytesRead)
}

async function firstBytes(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  for await (const chunk of chunks) return chunk.subarray(0, SQLITE_HEADER_BYTES)
  return Buffer.alloc(0)
}

function invalid(message: string): DebrosError {
  return new DebrosError('SHELL_FILE_INVALID', message)
}

const LOG_HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
/** The WAL's magic number. A file sets the lowest bit if its checksums use big-endian words. */
const LOG_MAGIC = 0x377f0682
const LOG_FORMAT = 3_007_000
const READ_BYTES = 1024 * 1024

interface WriteAheadLog {
  readonly pageBytes: number
  /** The database's size in pages, as of the last commit in the WAL. */
  readonly pageCount: number
  /** Maps each page number (from 1) to the offset of the page's newest version in the WAL. */
  readonly pages: ReadonlyMap<number, number>
}

/**
 * Indexes the committed frames of a WAL. Like SQLite's recovery, it stops at the first frame that is corrupt, or left
 * over from before the WAL was reset. Returns undefined if there is no WAL, or it has no commits.
 */
async function readWriteAheadLog(path: string): Promise<WriteAheadLog | undefined> {
  await using file = await ifExists(open(path, 'r'))
  if (file === undefined) return undefined
  const { buffer: header, bytesRead } = await file.read(
    Buffer.alloc(LOG_HEADER_BYTES),
    0,
    LOG_HEADER_BYTES,
    0,
  )
  if (bytesRead < LOG_HEADER_BYTES) return undefined
  const magic = header.readUInt32BE(0)
  if ((magic & ~1) !== LOG_MAGIC || header.readUInt32BE(4) !== LOG_FORMAT) return undefined
  const checksum = new Checksum((magic & 1) === 0)
  checksum.add(header, 0, 24)
  if (!checksum.isAt(header, 24)) return undefined
  const pageBytes = header.readUInt32BE(8)
  if (pageBytes < 512 || pageBytes > 65_536 || (pageBytes & (pageBytes - 1)) !== 0) return undefined
  const frameBytes = FRAME_HEADER_BYTES + pageBytes
  let committed: WriteAheadLog | undefined
  const pages = new Map<number, number>()
  // Frames since the last commit.
  let pending: [page: number, at: number][] = []
  const buffer = Buffer.alloc(frameBytes * Math.max(1, Math.floor(READ_BYTES / frameBytes)))
  for (let at = LOG_HEADER_BYTES; ; at += buffer.length) {
    const { bytesRead: filled } = await file.read(buffer, 0, buffer.length, at)
    for (let frame = 0; frame < buffer.length; frame += frameBytes) {
      if (frame + frameBytes > filled) return committed
      const page = buffer.readUInt32BE(frame)
      const hasCurrentSalt = buffer.compare(header, 16, 24, frame + 8, frame + 16) === 0
      checksum.add(buffer, frame, 8)
      checksum.add(buffer, frame + FRAME_HEADER_BYTES, pageBytes)
      if (page === 0 || !hasCurrentSalt || !checksum.isAt(buffer, frame + 16)) return committed
      pending.push([page, at + frame + FRAME_HEADER_BYTES])
      const pageCount = buffer.readUInt32BE(frame + 4)
      if (pageCount === 0) continue
      for (const [number, position] of pending) pages.set(number, position)
      pending = []
      committed = { pageBytes, pageCount, pages }
    }
  }
}

/** The WAL's cumulative checksum: each frame's checksum continues from the previous frame's. */
class Checksum {
  readonly #isLittleEndian: boolean
  #first = 0
  #second = 0

  constructor(isLittleEndian: boolean) {
    this.#isLittleEndian = isLittleEndian
  }

  /** Adds `size` bytes to the checksum. `size` must be a multiple of 8. */
  add(bytes: Buffer, at: number, size: number): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset + at, size)
    const isLittleEndian = this.#isLittleEndian
    let first = this.#first
    let second = this.#second
    for (let i = 0; i < size; i += 8) {
      first = (first + view.getUint32(i, isLittleEndian) + second) >>> 0
      second = (second + view.getUint32(i + 4, isLittleEndian) + first) >>> 0
    }
    this.#first = first
    this.#second = second
  }

  isAt(bytes: Buffer, at: number): boolean {
    return bytes.readUInt32BE(at) === this.#first && bytes.readUInt32BE(at + 4) === this.#second
  }
}
