/**
 * The format of one write to the log. A reader can distinguish three cases: the write is complete; it was
 * interrupted, and the missing parts still hold what was there before; or the disk returns something else.
 *
 * A frame fills whole sectors of 512 bytes. Each sector ends with a tag that says which write it belongs to:
 *
 *   offset  bytes  field
 *      500      4  number of the file
 *      504      4  number of the write in it, from 1
 *      508      4  hash of these two, the log's number and the sector's position
 *
 * So each sector shows whether it is new, left over from an earlier use of the file, or in the wrong place. The
 * 500 bytes before each tag, joined, are the frame:
 *
 *        0      4  CRC-32 of everything after it, up to the end of the last sector, including tags
 *        4      4  length of the frame
 *        8      4  the same with all bits inverted, because a wrong length could look like an interrupted write
 *       12      …  content
 *
 * Sectors that contain only their tag fill the frame up to a multiple of 4096 bytes.
 */

import { crc32 } from 'node:zlib'
import { viewOf } from '../../../base/index.ts'
import { BLOCK_BYTES, SECTOR_BYTES } from './files.ts'

const TAG_BYTES = 12
const DATA_BYTES = SECTOR_BYTES - TAG_BYTES
const HEADER_BYTES = 12
/** A block of zeros, for skipping quickly over the unused parts of a file. */
const ZEROS = Buffer.alloc(64 * 1024)

/** Identifies a write. All numbers are below 2^32. */
interface FrameName {
  /** The log's number, which is unique in its directory. */
  readonly log: number
  /** The file's number, from 1. A recycled file gets a new, higher number. */
  readonly file: number
  /** The number of the write in its file, from 1. */
  readonly write: number
}

/** The size of a frame with this much content. */
export function frameBytes(contentBytes: number): number {
  const sectors = Math.ceil((HEADER_BYTES + contentBytes) / DATA_BYTES)
  return Math.ceil((sectors * SECTOR_BYTES) / BLOCK_BYTES) * BLOCK_BYTES
}

/** Builds a frame, with checksum and sector tags, to be written at file offset `position`. */
export function sealFrame(content: readonly Uint8Array[], name: FrameName, position: number): Uint8Array {
  let bytes = HEADER_BYTES
  for (const part of content) bytes += part.byteLength
  const frame = Buffer.allocUnsafeSlow(frameBytes(bytes - HEADER_BYTES))
  const view = viewOf(frame)
  view.setUint32(4, bytes)
  view.setUint32(8, ~bytes >>> 0)
  const end = scatter(content, frame)
  frame.fill(0, end)
  for (let at = 0; at < frame.length; at += SECTOR_BYTES) putTag(view, at, name, position + at)
  view.setUint32(0, crc32(frame.subarray(4, sectorsOf(bytes) * SECTOR_BYTES)))
  return frame
}

function sectorsOf(bytes: number): number {
  return Math.ceil(bytes / DATA_BYTES)
}

/** Copies the content into the frame, around the header and the tags. Returns the end position. */
function scatter(content: readonly Uint8Array[], frame: Uint8Array): number {
  let at = HEADER_BYTES
  let room = DATA_BYTES - HEADER_BYTES
  for (const part of content) {
    for (let from = 0; from < part.byteLength; ) {
      if (room === 0) {
        at += TAG_BYTES
        room = DATA_BYTES
      }
      const length = Math.min(room, part.byteLength - from)
      frame.set(length === part.byteLength ? part : part.subarray(from, from + length), at)
      at += length
      from += length
      room -= length
    }
  }
  return at
}

function putTag(view: DataView, sector: number, { log, file, write }: FrameName, position: number): void {
  const at = sector + DATA_BYTES
  view.setUint32(at, file)
  view.setUint32(at + 4, write)
  view.setUint32(at + 8, hashOf(log, file, write, position / SECTOR_BYTES))
}

function hashOf(log: number, file: number, write: number, sector: number): number {
  let hash = 0x9e3779b9
  hash = mixed(hash ^ log)
  hash = mixed(hash ^ file)
  hash = mixed(hash ^ write)
  return mixed(hash ^ sector) >>> 0
}

/** Mixes the bits, like the last step of MurmurHash3. */
function mixed(value: number): number {
  let hash = value
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

export type FoundFrame =
  | { readonly kind: 'whole'; readonly content: Uint8Array; readonly end: number }
  /** Nothing has been written at this position since the file was created or recycled. */
  | { readonly kind: 'none' }
  /** The write was interrupted, and nothing was written after it. */
  | { readonly kind: 'torn' }
  | { readonly kind: 'damaged'; readonly reason: string }

const MEMORY_BYTES = 64 * 1024

/** A slab allocator for frame contents. Allocating thousands of separate buffers would slow down the garbage collector. */
export class ContentMemory {
  #free: Uint8Array = new Uint8Array(0)

  /** Returns uninitialized memory, which the caller must overwrite completely. */
  take(bytes: number): Uint8Array {
    if (bytes > MEMORY_BYTES / 4) return allocate(bytes)
    if (bytes > this.#free.byteLength) this.#free = allocate(MEMORY_BYTES)
    const taken = this.#free.subarray(0, bytes)
    this.#free = this.#free.subarray(bytes)
    return taken
  }
}

function allocate(bytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer)
}

/** Looks for the frame identified by `name` at byte offset `position`. `file` is the whole content of the file. */
export function findFrame(
  file: Uint8Array,
  position: number,
  name: FrameName,
  memory = new ContentMemory(),
): FoundFrame {
  if (position >= file.byteLength) return { kind: 'none' }
  const view = viewOf(file)
  const bytes = lengthAt(view, position, name)
  const sectors = sectorsOf(bytes ?? 0)
  const end = position + sectors * SECTOR_BYTES
  const isComplete = bytes !== undefined && end <= file.byteLength && areOf(view, position, end, name)
  if (!isComplete) return judge(file, view, position, name)
  if (view.getUint32(position) !== crc32(file.subarray(position + 4, end))) {
    return { kind: 'damaged', reason: 'the checksum does not match' }
  }
  return {
    kind: 'whole',
    content: gather(file, position, memory.take(bytes - HEADER_BYTES)),
    end: position + frameBytes(bytes - HEADER_BYTES),
  }
}

/** The frame's length; undefined if the first sector is missing or corrupt. */
function lengthAt(view: DataView, position: number, name: FrameName): number | undefined {
  if (!isOf(view, position, name)) return undefined
  const bytes = view.getUint32(position + 4)
  return bytes >= HEADER_BYTES && view.getUint32(position + 8) === ~bytes >>> 0 ? bytes : undefined
}

function areOf(view: DataView, from: number, to: number, name: FrameName): boolean {
  for (let at = from; at < to; at += SECTOR_BYTES) if (!isOf(view, at, name)) return false
  return true
}

function isOf(view: DataView, sector: number, { log, file, write }: FrameName): boolean {
  const at = sector + DATA_BYTES
  return (
    view.getUint32(at) === file &&
    view.getUint32(at + 4) === write &&
    view.getUint32(at + 8) === hashOf(log, file, write, sector / SECTOR_BYTES)
  )
}

/** Fills `content` from the frame at `position`. */
function gather(file: Uint8Array, position: number, content: Uint8Array): Uint8Array {
  let filled = 0
  let from = position + HEADER_BYTES
  let room = DATA_BYTES - HEADER_BYTES
  while (filled < content.byteLength) {
    const length = Math.min(room, content.byteLength - filled)
    content.set(file.subarray(from, from + length), filled)
    filled += length
    from += length + TAG_BYTES
    room = DATA_BYTES
  }
  return content
}

/**
 * Classifies an incomplete frame. It counts as torn only if an interrupted write could have produced these bytes. Torn
 * writes are discarded, so mistaking corruption for one would lose acknowledged entries (Protocol-Aware Recovery, FAST
 * '18).
 */
function judge(file: Uint8Array, view: DataView, position: number, name: FrameName): FoundFrame {
  if (isOf(view, position, name) && lengthAt(view, position, name) === undefined) {
    return damagedAt(position)
  }
  let begun = false
  let strange: number | undefined
  for (let at = position; at < file.byteLength; at += SECTOR_BYTES) {
    while (isZero(file, at, ZEROS.byteLength)) at += ZEROS.byteLength
    if (at >= file.byteLength) break
    if (isOf(view, at, name)) begun = true
    else if (isLater(view, at, name)) return { kind: 'damaged', reason: 'a write is missing before another' }
    else if (!isOlder(file, view, at, name)) strange ??= at
  }
  if (strange !== undefined) {
    // An unrecognized sector means corruption, with one exception: no sector of this write was found, and the garbage
    // lies beyond the block where the write would start. That space is unused, and will be overwritten.
    if (begun || strange < position + BLOCK_BYTES) return damagedAt(strange)
  }
  return { kind: begun ? 'torn' : 'none' }
}

function damagedAt(sector: number): FoundFrame {
  return { kind: 'damaged', reason: `the checksum of the sector at ${sector} does not match` }
}

/**
 * Whether the sector belongs to a later write than the given one. If so, the given write must have reached the disk,
 * because each write waits for the previous one.
 */
function isLater(view: DataView, sector: number, { log, file, write }: FrameName): boolean {
  const at = sector + DATA_BYTES
  const found = { log, file, write: view.getUint32(at + 4) }
  return view.getUint32(at) === file && found.write > write && isOf(view, sector, found)
}

/** Whether the sector is empty, or left over from an earlier use of the file. */
function isOlder(file: Uint8Array, view: DataView, sector: number, name: FrameName): boolean {
  const at = sector + DATA_BYTES
  const earlier = { log: name.log, file: view.getUint32(at), write: view.getUint32(at + 4) }
  if (earlier.file === 0) {
    return isZero(file, sector, SECTOR_BYTES)
  }
  return earlier.file < name.file && isOf(view, sector, earlier)
}

function isZero(file: Uint8Array, at: number, bytes: number): boolean {
  return at + bytes <= file.byteLength && ZEROS.compare(file, at, at + bytes, 0, bytes) === 0
}

/** The number of the write that the sector at `position` claims to belong to. */
export function writeAt(file: Uint8Array, position: number): number {
  return viewOf(file).getUint32(position + DATA_BYTES + 4)
}
