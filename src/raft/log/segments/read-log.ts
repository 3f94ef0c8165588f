/**
 * Reads a log's segments, oldest first. Everything that may have been acknowledged must be intact. Only the last write
 * may be torn, in which case it is ignored.
 *
 * A segment does not depend on earlier ones, so a corrupt segment is harmless if all live entries are in later
 * segments.
 */
import { errorMessage } from '../../../base/index.ts'
import type { Entry, HardState, SnapshotMeta } from '../../core/types.ts'
import { damagedLog, type RaftStorageError } from '../errors.ts'
import { type LogFile, type LogFiles, type LogName, logNumber, segmentName } from './files.ts'
import { ContentMemory, type FoundFrame, findFrame } from './frame.ts'
import type { Outline } from './outline.ts'
import { decodeWriteRecord, type WriteRecord } from './write-record.ts'

export interface Segment {
  readonly number: number
  readonly size: number
  /** The index of the last log entry in this file. Below the log's first index if the file has no live entries. */
  last: number
}

/** Caps each segment's last index at `index - 1`. Call this when the entries from `index` on are replaced or removed. */
export function cutSegments(segments: readonly Segment[], index: number): void {
  for (const segment of segments) segment.last = Math.min(segment.last, index - 1)
}

/** The position of the log's next write. */
export interface Tail {
  readonly segment: Segment
  readonly position: number
  /** Number of writes in the file. */
  readonly writes: number
}

export interface ReadLog {
  readonly outline: Outline
  readonly entries: readonly Entry[]
  readonly segments: Segment[]
  /** The end of the last complete write. */
  readonly tail: Tail
  /** Whether the log ends in a torn write, and so must continue in a new segment. */
  readonly torn: boolean
}

/** How many of the newest files to fsync on load. They may hold writes that a killed process left in the page cache. */
const SYNCED_SEGMENTS = 2

/**
 * Reads a log from its segment files; undefined if they hold no complete write. Errors: `RAFT_LOG_DAMAGED`,
 * `RAFT_STORAGE_FAILED`.
 *
 * The newest file is read first, because it records where the log begins. Files before that point are only kept for
 * recycling, and are skipped. Reading them too would take as long again as reading the log.
 */
export async function readSegments(
  files: LogFiles,
  name: LogName,
  numbers: readonly number[],
): Promise<ReadLog | undefined> {
  const log = logNumber(name)
  const spare: Segment[] = []
  const contents: SegmentContent[] = []
  let buffer = Buffer.alloc(0)
  for (const [i, number] of numbers.toReversed().entries()) {
    const file = await files.open(segmentName(name, number))
    try {
      if (hasWholeLog(contents)) {
        spare.push({ number, size: file.size, last: 0 })
        continue
      }
      if (i < SYNCED_SEGMENTS) await file.sync()
      if (buffer.length < file.size) buffer = Buffer.allocUnsafeSlow(file.size)
      const bytes = buffer.subarray(0, file.size)
      await readInPieces(file, bytes)
      contents.push(contentOf(bytes, log, number))
    } finally {
      await file.close()
    }
  }
  const reader = new LogReader(files.location)
  for (const content of contents.reverse()) reader.add(content)
  const read = reader.finish()
  return read && { ...read, segments: [...spare.reverse(), ...read.segments] }
}

const PIECE_BYTES = 4 * 1024 * 1024

async function readInPieces(file: LogFile, target: Uint8Array): Promise<void> {
  for (let at = 0; at < target.byteLength; at += PIECE_BYTES) {
    await file.read(at, target.subarray(at, at + PIECE_BYTES))
  }
}

interface SegmentContent {
  readonly number: number
  readonly size: number
  readonly writes: readonly { readonly record: WriteRecord; readonly end: number }[]
  /** What follows the segment's last complete write, such as unused space, a torn write or corruption. */
  readonly rest:
    | Exclude<FoundFrame, { kind: 'whole' }>
    | { readonly kind: 'unknown'; readonly cause: unknown }
}

function contentOf(bytes: Uint8Array, log: number, number: number): SegmentContent {
  const segment = { number, size: bytes.byteLength }
  const writes: { record: WriteRecord; end: number }[] = []
  const memory = new ContentMemory()
  let position = 0
  for (;;) {
    const found = findFrame(bytes, position, { log, file: number, write: writes.length + 1 }, memory)
    if (found.kind !== 'whole') return { ...segment, writes, rest: found }
    try {
      writes.push({ record: decodeWriteRecord(found.content), end: found.end })
    } catch (cause) {
      return { ...segment, writes, rest: { kind: 'unknown', cause } }
    }
    position = found.end
  }
}

/** Whether the files read so far contain all of the log's entries. `contents` is ordered newest first. */
function hasWholeLog(contents: readonly SegmentContent[]): boolean {
  const newest = contents.find(({ writes }) => writes.length > 0)?.writes.at(-1)
  const oldest = contents.at(-1)?.writes[0]
  return newest !== undefined && oldest !== undefined && startOf(oldest.record) <= newest.record.first
}

/** The first index that the write adds or replaces. */
function startOf({ entries, last }: WriteRecord): number {
  return entries[0]?.index ?? last + 1
}

class LogReader {
  readonly #location: string
  readonly #segments: Segment[] = []
  #hardState: HardState | undefined
  #snapshot: SnapshotMeta | undefined
  #first = 1
  #last = 0
  /** The entries read so far: contiguous, and ending at index `#last`. */
  #entries: Entry[] = []
  #tail: Tail | undefined
  /** Whether the last complete write is followed by a torn write, or by corruption (`#damaged`). */
  #torn = false
  #damaged: RaftStorageError | undefined
  /** Corruption found in an earlier file. It is an error only if the log still needs entries from there. */
  #passed: RaftStorageError | undefined

  constructor(location: string) {
    this.#location = location
  }

  /** Replays one segment's writes. Segments must be added from oldest to newest. */
  add({ number, size, writes, rest }: SegmentContent): void {
    const before = this.#segments.at(-1)
    if (before !== undefined && before.number !== number - 1) {
      this.#damaged ??= this.#damage(`its file ${before.number + 1} is missing`)
    }
    const segment: Segment = { number, size, last: 0 }
    this.#segments.push(segment)
    for (const [i, { record, end }] of writes.entries()) {
      if (i === 0) this.#begin(segment, record)
      this.#add(record, segment)
      this.#tail = { segment, position: end, writes: i + 1 }
    }
    if (rest.kind === 'unknown') throw this.#damage(errorMessage(rest.cause), rest.cause)
    if (rest.kind === 'torn') this.#torn = true
    if (rest.kind === 'damaged') this.#damaged ??= this.#damage(rest.reason)
  }

  /**
   * Checks that the previous segment is complete. A segment's first write records how many writes the previous segment
   * holds. If that many were read, any unreadable data after them was only a torn write.
   */
  #begin({ number }: Segment, { writesBefore }: WriteRecord): void {
    const before = this.#tail?.segment.number === number - 1 ? this.#tail.writes : 0
    const isFirst = this.#segments.length === 1
    if (!isFirst && before !== writesBefore) {
      this.#passed = this.#damaged ?? this.#damage(`writes are missing at the end of its file ${number - 1}`)
      this.#entries = []
      cutSegments(this.#segments, 0)
    }
    this.#damaged = undefined
    this.#torn = false
  }

  #add(record: WriteRecord, segment: Segment): void {
    const start = startOf(record)
    if (start <= this.#last) cutSegments(this.#segments, start)
    // Installing a snapshot may leave a gap before the next entries. In that case, drop all earlier entries.
    const kept = start > this.#last + 1 ? 0 : start - (this.#entries[0]?.index ?? start)
    if (kept < this.#entries.length) this.#entries.length = Math.max(0, kept)
    for (const entry of record.entries) this.#entries.push(entry)
    if (record.entries.length > 0) segment.last = record.last
    this.#hardState = record.hardState
    this.#snapshot = record.snapshot ?? this.#snapshot
    this.#first = record.first
    this.#last = record.last
  }

  finish(): ReadLog | undefined {
    if (this.#damaged !== undefined) throw this.#damaged
    if (this.#tail === undefined) return undefined
    const entries = this.#entries.filter(({ index }) => index >= this.#first)
    const start = Math.min(this.#first, (this.#snapshot?.index ?? 0) + 1)
    if (start < this.#first || entries.length !== this.#last + 1 - this.#first) {
      throw (
        this.#passed ?? damagedLog(this.#location, start, 'the entry is missing, and those after it may be')
      )
    }
    const lastTerm = entries.at(-1)?.term ?? this.#snapshot?.term ?? 0
    return {
      outline: {
        hardState: this.#hardState,
        snapshot: this.#snapshot,
        first: this.#first,
        last: this.#last,
        lastTerm,
      },
      entries,
      segments: this.#segments,
      tail: this.#tail,
      torn: this.#torn,
    }
  }

  /** Builds a corruption error that names the first unreadable entry, if known. */
  #damage(reason: string, cause?: unknown): RaftStorageError {
    const isKnown = this.#tail !== undefined || this.#segments[0]?.number === 1
    return damagedLog(this.#location, isKnown ? this.#last + 1 : undefined, reason, cause)
  }
}
