/**
 * Creates, reuses and deletes the files of a log. The next file is created while the current one fills up. Some files
 * that are no longer needed are reused, because filling a new one with zeros costs as much as writing the log.
 */
import { type LogFile, type LogFiles, type LogName, segmentName } from './files.ts'
import type { Segment, Tail } from './read-log.ts'

/** Size of the first file. Each new one is twice as large. A write of entries takes a multiple of 4 KiB. */
export const SEGMENT_BYTES = 256 * 1024
export const SEGMENT_BYTES_MAX = 8 * 1024 * 1024
/** How many files to keep for reuse when the log no longer needs them. */
const SPARE_SEGMENTS = 4

interface SegmentFilesInit {
  readonly log: LogName
  /** Size of the first file. Each new one is twice as large as the one before, up to `bytesMax`. */
  readonly bytes: number
  readonly bytesMax: number
}

interface OpenSegment {
  readonly segment: Segment
  readonly file: LogFile
}

export class SegmentFiles {
  readonly #files: LogFiles
  readonly #init: SegmentFilesInit
  /** The segments, oldest first, excluding the preallocated `#next`. */
  #segments: Segment[] = []
  #next: OpenSegment | undefined
  /** The background maintenance in flight. Never rejects. */
  #work: Promise<void> | undefined
  /** Whether the last background maintenance failed. If so, maintenance is suspended until `next` succeeds. */
  #failed = false
  #retiredThrough = 0

  constructor(files: LogFiles, init: SegmentFilesInit) {
    this.#files = files
    this.#init = init
  }

  get segments(): readonly Segment[] {
    return this.#segments
  }

  /**
   * Marks all current files for erasure. They receive no more writes, and once their entries are compacted, they are
   * deleted instead of recycled. Returns a function that reports whether all of them have been deleted.
   */
  retire(): () => boolean {
    this.#retiredThrough = this.#nextNumber - 1
    return () => !this.#segments.some((segment) => this.isRetired(segment))
  }

  isRetired({ number }: Pick<Segment, 'number'>): boolean {
    return number <= this.#retiredThrough
  }

  /**
   * Takes over the existing segment files. `last` is the number of the segment in which the log ends. The segment after
   * that is kept as the preallocated one, unless it may hold a torn write (`torn`). Any later segments are deleted.
   */
  async adopt(segments: readonly Segment[], last: number, torn: boolean): Promise<void> {
    this.#segments = segments.filter(({ number }) => number <= last)
    const [next, ...others] = segments.filter(({ number }) => number > last)
    if (next === undefined) return
    if (torn) others.push(next)
    else this.#next = { segment: next, file: await this.#files.open(this.#nameOf(next.number)) }
    await this.#remove(others)
  }

  /** Returns the file in which the log continues, with space for at least `bytes`. */
  async next(bytes: number): Promise<OpenSegment> {
    await this.#work
    let next = this.#next
    this.#next = undefined
    // Discard the preallocated segment if it is too small, or if it is the first one after the segments that `retire`
    // marked for erasure. In that case it may be a recycled file whose old entries must be erased too.
    if (
      next !== undefined &&
      (next.segment.size < bytes || this.isRetired({ number: next.segment.number - 1 }))
    ) {
      await next.file.close()
      next = undefined
    }
    next ??= await this.#make(Math.max(this.#nextBytes, bytes), bytes)
    this.#failed = false
    this.#segments.push(next.segment)
    return next
  }

  /** Deletes or preallocates files in the background, if needed. `first` is the log's first index. */
  maintain(first: number, { position, writes }: Pick<Tail, 'position' | 'writes'>): void {
    const last = this.#segments.at(-1)
    if (last === undefined || this.#work !== undefined || this.#failed) return
    const isNextDue = this.#next === undefined && 2 * position > last.size
    if (!isNextDue && this.#surplus(first).length === 0) return
    this.#work = this.#maintain(first, isNextDue ? position / writes : undefined)
      .catch(() => {
        this.#failed = true
      })
      .finally(() => {
        this.#work = undefined
      })
  }

  async close(): Promise<void> {
    await this.#work
    await this.#next?.file.close()
    this.#next = undefined
  }

  /** Deletes surplus files. If `writeBytes`, the typical write size, is given, also prepares the next file. */
  async #maintain(first: number, writeBytes: number | undefined): Promise<void> {
    const dropped = this.#surplus(first)
    await this.#remove(dropped)
    this.#segments.splice(0, dropped.length)
    if (writeBytes !== undefined) this.#next = await this.#reuse(first, writeBytes)
  }

  #surplus(first: number): Segment[] {
    return this.#dropped(first).filter(
      (one, i, all) => i < all.length - SPARE_SEGMENTS || this.isRetired(one),
    )
  }

  /** Files without any of the log's entries, oldest first. Never includes the last file. */
  #dropped(first: number): Segment[] {
    const kept = this.#segments.findIndex(({ last }, i) => last >= first || i === this.#segments.length - 1)
    return this.#segments.slice(0, kept)
  }

  get #nextNumber(): number {
    return (this.#segments.at(-1)?.number ?? 0) + 1
  }

  get #nextBytes(): number {
    const last = this.#segments.at(-1)
    return last === undefined ? this.#init.bytes : Math.min(2 * last.size, this.#init.bytesMax)
  }

  async #reuse(first: number, writeBytes: number): Promise<OpenSegment> {
    const bytes = this.#nextBytes
    const [spare] = this.#dropped(first)
    if (spare === undefined || spare.size < bytes || spare.size > this.#init.bytesMax) {
      return await this.#make(bytes, writeBytes)
    }
    const number = this.#nextNumber
    const name = this.#nameOf(number)
    this.#segments.shift()
    await this.#files.rename(this.#nameOf(spare.number), name)
    return { segment: { number, size: spare.size, last: 0 }, file: await this.#files.open(name) }
  }

  async #make(size: number, writeBytes: number): Promise<OpenSegment> {
    const number = this.#nextNumber
    const file = await this.#files.create(this.#nameOf(number), size, writeBytes)
    return { segment: { number, size, last: 0 }, file }
  }

  async #remove(segments: readonly Segment[]): Promise<void> {
    if (segments.length > 0) await this.#files.remove(segments.map(({ number }) => this.#nameOf(number)))
  }

  #nameOf(number: number): string {
    return segmentName(this.#init.log, number)
  }
}
