/** Reads and writes single files of the archive. */
import { type FileHandle, open, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { DebrosError, syncDirectory } from '../../base/index.ts'
import {
  type ArchiveAbout,
  type BaseFrame,
  encodeFrame,
  type FrameHeader,
  type LogFrame,
  parseHeader,
} from './frames.ts'

const HEADER_READ_BYTES = 4 * 1024
const HEADER_READS_MAX = 16
const LINE_FEED = 0x0a
const TOO_LARGE =
  'a state of this node does not fit into the share of the disk that the archive may take: raise database.archive_disk'
/** The file mode for secrets: only the owner has access. */
export const SECRET_MODE = 0o600

/** A file of consecutive log entries. */
export interface ArchiveLogFile {
  readonly kind: 'log'
  readonly name: string
  readonly from: number
  to: number
  /** The term of the last entry. */
  term: number
  times: readonly [number, number] | undefined
  bytes: number
  frames: number
}

export interface BaseFile {
  readonly kind: 'base'
  readonly name: string
  readonly index: number
  readonly timeMs: number
  readonly bytes: number
}

export type ArchiveFile = BaseFile | ArchiveLogFile

const NAME = /^(base|log)-(\d{12,})$/
export const PART = '.part'

export function isArchiveName(name: string): boolean {
  return NAME.test(name)
}

export function archiveFileName(kind: 'base' | 'log', index: number): string {
  return `${kind}-${String(index).padStart(12, '0')}`
}

/**
 * Scans a file's frame headers, stopping at the first corrupt header or, with `checksContent`, the first corrupt frame.
 * Frames beyond log index `through` are ignored. Returns undefined if the file is empty or is not an archive file.
 */
export async function readArchiveFile(
  directory: string,
  name: string,
  checksContent: boolean,
  through = Infinity,
): Promise<{ readonly about: ArchiveAbout; readonly file: ArchiveFile } | undefined> {
  const [, kind, index] = NAME.exec(name) ?? []
  if (kind === undefined) return undefined
  const { headers, bytes } = await readHeaders(join(directory, name), checksContent, through)
  const [about, ...rest] = headers
  if (about?.kind !== 'about' || rest.length === 0) return undefined
  if (kind === 'base') {
    const last = rest.at(-1)
    if (last?.kind !== 'base' || !last.isComplete || last.index !== Number(index)) return undefined
    return { about, file: { kind, name, index: last.index, timeMs: last.timeMs, bytes } }
  }
  let file: ArchiveLogFile | undefined
  for (const header of rest) {
    if (header.kind !== 'log') return undefined
    file ??= emptyLog(name, header.from, bytes)
    extend(file, header, 0)
  }
  return file && { about, file }
}

export function emptyLog(name: string, from: number, bytes = 0): ArchiveLogFile {
  return { kind: 'log', name, from, to: from - 1, term: 0, times: undefined, bytes, frames: 0 }
}

export function extend(file: ArchiveLogFile, { to, term, times }: LogFrame, bytes: number): void {
  file.to = to
  file.term = term
  file.times = joined(file.times, times)
  file.bytes += bytes
  file.frames++
}

type Times = readonly [number, number]

function joined(a: Times | undefined, b: Times | undefined): Times | undefined {
  if (a === undefined || b === undefined) return a ?? b
  return [Math.min(a[0], b[0]), Math.max(a[1], b[1])]
}

/** Reads a file's frame headers. The returned `bytes` is the offset at which the last complete frame ends. */
async function readHeaders(
  path: string,
  checksContent: boolean,
  through: number,
): Promise<{ readonly headers: FrameHeader[]; readonly bytes: number }> {
  const headers: FrameHeader[] = []
  await using file = await open(path, 'r')
  const { size } = await file.stat()
  let at = 0
  while (at < size) {
    const line = await readLine(file, at)
    if (line === undefined) break
    const header = headerIn(line)
    if (header === undefined) break
    if (header.kind !== 'about' && (header.kind === 'log' ? header.to : header.index) > through) break
    const from = at + line.length + 1
    const end = from + header.bytes
    if (end > size) break
    if (checksContent) {
      const content = Buffer.allocUnsafe(header.bytes)
      await file.read(content, 0, content.length, from)
      if (crc32(content) !== header.crc) break
    }
    headers.push(header)
    at = end
  }
  return { headers, bytes: at }
}

/** Parses a frame header. Undefined if a crash has torn it. */
function headerIn(line: Buffer): FrameHeader | undefined {
  try {
    return parseHeader(line.toString('utf8'))
  } catch {
    return undefined
  }
}

/** Reads the line at offset `at`. Undefined if no line feed is found. */
async function readLine(file: FileHandle, at: number): Promise<Buffer | undefined> {
  let read = Buffer.alloc(0)
  for (let reads = 0; reads < HEADER_READS_MAX; reads++) {
    const buffer = Buffer.allocUnsafe(HEADER_READ_BYTES)
    const { bytesRead } = await file.read(buffer, 0, buffer.length, at + read.length)
    if (bytesRead === 0) return undefined
    read = Buffer.concat([read, buffer.subarray(0, bytesRead)])
    const end = read.indexOf(LINE_FEED)
    if (end !== -1) return read.subarray(0, end)
  }
  return undefined
}

/** Writes a file atomically and durably. Rejects with `ARCHIVE_TOO_LARGE` if it exceeds `bytesMax`. */
export async function writeWhole(
  directory: string,
  name: string,
  about: ArchiveAbout,
  frames: AsyncIterable<{ readonly header: BaseFrame | LogFrame; readonly content: Buffer }>,
  bytesMax = Number.POSITIVE_INFINITY,
): Promise<number> {
  const path = join(directory, name)
  const part = `${path}${PART}`
  let bytes = 0
  try {
    await rm(part, { force: true })
    await using file = await open(part, 'w', SECRET_MODE)
    const add = async (frame: Buffer): Promise<void> => {
      await file.appendFile(frame)
      bytes += frame.length
      if (bytes > bytesMax) throw new DebrosError('ARCHIVE_TOO_LARGE', TOO_LARGE)
    }
    await add(await encodeFrame(about, Buffer.alloc(0)))
    for await (const { header, content } of frames) await add(await encodeFrame(header, content))
    await file.sync()
  } catch (error) {
    await rm(part, { force: true })
    throw error
  }
  await rename(part, path)
  await syncDirectory(directory) // the file must be durable before the files that it replaces are deleted
  return bytes
}
