/**
 * The durable log of one Raft group, in a sequence of files (docs/internals/decisions/README.md). Each `LogWrite` is a
 * single write. Entries that the log has dropped are deleted file by file.
 */
import { assert } from '../../../base/index.ts'
import type { Entry, HardState, SnapshotMeta } from '../../core/types.ts'
import { type Callback, type LogStore, type LogWrite, promised, type StoredLog } from '../../types.ts'
import { damagedLog } from '../errors.ts'
import {
  type LogFile,
  type LogFiles,
  type LogName,
  logNumber,
  segmentName,
  segmentNumbers,
  voteName,
} from './files.ts'
import { frameBytes, sealFrame } from './frame.ts'
import { afterCompaction, afterWrite, EMPTY_LOG, type Outline } from './outline.ts'
import { cutSegments, type ReadLog, readSegments, type Segment } from './read-log.ts'
import { SEGMENT_BYTES, SEGMENT_BYTES_MAX, SegmentFiles } from './segment-files.ts'
import { type ReadVote, VoteFile } from './vote-file.ts'
import { encodeWriteRecord } from './write-record.ts'

export interface SegmentLogInit extends LogName {
  /** An index that the log is known to have reached; if it ends before that, it is corrupt. @default 0 */
  readonly reached?: number
  /** Sizes of the first and the largest files. @default 256 KiB, 8 MiB */
  readonly segmentBytes?: number
  readonly segmentBytesMax?: number
}

/** The active segment. */
interface Current {
  readonly segment: Segment
  readonly file: LogFile
  position: number
  writes: number
}

/** Entries and bytes per write when another log is copied. */
const ADOPTED_ENTRIES = 1000
const ADOPTED_BYTES = 1024 * 1024

/**
 * A log store on segment files, which must be loaded before it is written. A call that violates Raft's invariants
 * throws an `AssertionError`, as does any call after a failure.
 */
export class SegmentLog implements LogStore {
  readonly #files: LogFiles
  readonly #init: SegmentLogInit
  readonly #segments: SegmentFiles
  readonly #vote: VoteFile
  #loaded = false
  #busy = false
  #failed = false
  #outline = EMPTY_LOG
  #current: Current | undefined
  /** Number of writes in the previous file. */
  #writesBefore = 0

  constructor({ files }: { readonly files: LogFiles }, init: SegmentLogInit) {
    this.#files = files
    this.#init = init
    this.#segments = new SegmentFiles(files, {
      log: init,
      bytes: init.segmentBytes ?? SEGMENT_BYTES,
      bytesMax: init.segmentBytesMax ?? SEGMENT_BYTES_MAX,
    })
    this.#vote = new VoteFile(files, { name: voteName(init), log: logNumber(init) })
  }

  load(done: Callback<StoredLog | undefined>): void {
    assert(!this.#loaded, 'the log is loaded once')
    const finish = this.#begin(done)
    this.#load().then(
      (stored) => finish(undefined, stored),
      (error: Error) => finish(error, undefined),
    )
  }

  write(write: LogWrite, done: Callback): void {
    assert(this.#loaded, 'the log is loaded before it is written')
    const next = afterWrite(this.#outline, write)
    this.#append(next, write.entries, this.#begin(done))
  }

  compact(snapshot: SnapshotMeta, through: number, done: Callback): void {
    assert(this.#loaded, 'the log is loaded before it is compacted')
    const next = afterCompaction(this.#outline, snapshot, through)
    this.#append(next, [], this.#begin(done))
  }

  /** Marks all current segment files for erasure. See {@link SegmentFiles.retire}. */
  retire(): () => boolean {
    return this.#segments.retire()
  }

  /** Initializes a new log with the contents of another, then closes it. Used instead of `load`. */
  async adopt({ hardState, snapshot, entries }: StoredLog): Promise<void> {
    assert(!this.#loaded, 'only a new log takes over another')
    this.#loaded = true
    const first = entries[0]?.index ?? (snapshot?.index ?? 0) + 1
    this.#outline = { hardState, snapshot, first, last: first - 1, lastTerm: 0 }
    let pending: Entry[] = []
    let bytes = 0
    const put = async (): Promise<void> => {
      const last = pending.at(-1)
      const next =
        last === undefined ? this.#outline : { ...this.#outline, last: last.index, lastTerm: last.term }
      await promised((done) => this.#append(next, pending, done))
      pending = []
      bytes = 0
    }
    for (const entry of entries) {
      pending.push(entry)
      bytes += entry.data.byteLength
      if (bytes >= ADOPTED_BYTES || pending.length === ADOPTED_ENTRIES) await put()
    }
    await put()
    await this.close()
  }

  /** Closes the segment files. No other call may be in flight. */
  async close(): Promise<void> {
    assert(!this.#busy, 'a log is closed between calls')
    await this.#segments.close()
    await this.#current?.file.close()
    await this.#vote.close()
  }

  /** Marks the store as busy. The returned callback clears that flag and calls `done`. */
  #begin<T>(done: Callback<T>): Callback<T> {
    assert(!this.#busy, 'calls to the log store are made one at a time')
    assert(!this.#failed, 'nothing is asked of a log store that has failed')
    this.#busy = true
    return (error, value) => {
      this.#busy = false
      this.#failed = error !== undefined
      done(error, value)
    }
  }

  async #load(): Promise<StoredLog | undefined> {
    const { location } = this.#files
    const { reached = 0 } = this.#init
    const names = await this.#files.names()
    const vote = await this.#vote.read(names)
    const numbers = segmentNumbers(this.#init, names)
    const read = await readSegments(this.#files, this.#init, numbers)
    this.#loaded = true
    if (read === undefined) {
      if (vote.exists || reached > 0) throw damagedLog(location, 1, 'nothing of it is left')
      await this.#files.remove(numbers.map((number) => segmentName(this.#init, number)))
      return undefined
    }
    checkEnd(read, vote, reached, location)
    await this.#continueFrom(read)
    if (!vote.whole) await this.#noteVote(read.tail.segment.number, read.tail.writes)
    const { hardState, snapshot } = read.outline
    return { hardState, snapshot, entries: read.entries }
  }

  async #continueFrom({ outline, segments, tail, torn }: ReadLog): Promise<void> {
    const { segment, position, writes } = tail
    this.#outline = outline
    this.#writesBefore = writes
    await this.#segments.adopt(segments, segment.number, torn)
    if (torn) return
    const file = await this.#files.open(segmentName(this.#init, segment.number))
    this.#current = { segment, file, position, writes }
  }

  /**
   * Appends a change, and calls back once it is on disk. If the term or vote changed, also waits for their second copy
   * in the vote file.
   */
  #append(next: Outline, entries: readonly Entry[], done: Callback): void {
    const current = this.#current
    const content = this.#encode(next, entries, current === undefined)
    const isOpen = current !== undefined && !this.#segments.isRetired(current.segment)
    if (isOpen && current.position + frameBytes(sizeOf(content)) <= current.file.size) {
      this.#put(current, content, next, entries, done)
      return
    }
    const first = this.#encode(next, entries, true)
    this.#advance(frameBytes(sizeOf(first))).then(
      (current) => this.#put(current, this.#encode(next, entries, true), next, entries, done),
      (error: Error) => done(error),
    )
  }

  #encode(next: Outline, entries: readonly Entry[], isFirst: boolean): Uint8Array[] {
    const { hardState, snapshot, first, last } = next
    return encodeWriteRecord({
      hardState,
      first,
      last,
      snapshot: isFirst || snapshot !== this.#outline.snapshot ? snapshot : undefined,
      writesBefore: isFirst ? this.#writesBefore : 0,
      entries,
    })
  }

  async #advance(bytes: number): Promise<Current> {
    const before = this.#current
    this.#current = undefined
    if (before !== undefined) {
      this.#writesBefore = before.writes
      await before.file.close()
    }
    const { segment, file } = await this.#segments.next(bytes)
    this.#current = { segment, file, position: 0, writes: 0 }
    return this.#current
  }

  #put(
    current: Current,
    content: readonly Uint8Array[],
    next: Outline,
    entries: readonly Entry[],
    done: Callback,
  ): void {
    const { segment, file, position } = current
    const write = current.writes + 1
    const frame = sealFrame(content, { log: logNumber(this.#init), file: segment.number, write }, position)
    file.write(position, frame, (error) => {
      if (error !== undefined) return done(error)
      current.position += frame.byteLength
      current.writes = write
      const from = entries[0]?.index ?? next.last + 1
      if (from <= this.#outline.last) cutSegments(this.#segments.segments, from)
      if (entries.length > 0) segment.last = next.last
      const isNoted = write > 1 && isSame(next.hardState, this.#outline.hardState)
      this.#outline = next
      this.#segments.maintain(next.first, current)
      if (isNoted) done(undefined)
      else this.#vote.write({ hardState: next.hardState, segment: segment.number, write }, done)
    })
  }

  #noteVote(segment: number, write: number): Promise<void> {
    const { hardState } = this.#outline
    return promised((done) => this.#vote.write({ hardState, segment, write }, done))
  }
}

/** Checks that no acknowledged write is missing from the end of the log. */
function checkEnd(
  { outline, tail, torn }: ReadLog,
  { newest, whole }: ReadVote,
  reached: number,
  location: string,
): void {
  const { last } = outline
  const isShort =
    newest !== undefined &&
    (tail.segment.number < newest.segment ||
      (tail.segment.number === newest.segment && tail.writes < newest.write))
  if (isShort) throw damagedLog(location, last + 1, 'its last write, which changed term or vote, is missing')
  if (last < reached) {
    throw damagedLog(location, last + 1, `entries ${last + 1} to ${reached} were applied, and are missing`)
  }
  if (torn && !whole) {
    const reason = 'its last write is incomplete, and so is the second copy of term and vote'
    throw damagedLog(location, last + 1, reason)
  }
}

function isSame(a: HardState | undefined, b: HardState | undefined): boolean {
  return a?.term === b?.term && a?.vote === b?.vote
}

function sizeOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { byteLength }) => sum + byteLength, 0)
}
