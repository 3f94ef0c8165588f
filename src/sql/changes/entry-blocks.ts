/**
 * Log entries with their changes, oldest first. Most changes are small, and nobody ever reads them. If each entry were
 * an object, the garbage collector would take longer than recording it. So they are bytes in a few blocks, and become
 * objects when somebody reads them.
 *
 *   8  index   8  its time   4  length of the changes   4  their `jsonBytesMax`   2  position in `metadata`
 *   …  changes, unless they are large
 */
import type { CapturedChanges } from './captured-changes.ts'
import type { RowHistoryEntry } from './types.ts'

const TIME_AT = 8
const LENGTH_AT = 16
const JSON_AT = 20
const METADATA_AT = 24
const HEADER_BYTES = 26
/** Each block is twice as large as the previous one, up to the maximum, because allocation is slow. */
const BLOCK_BYTES_MIN = 8 * 1024
const BLOCK_BYTES_MAX = 64 * 1024
/** Changes larger than this get a separate buffer, outside the blocks. */
const SMALL_BYTES = 1024
/** Up to this many bytes, copying in a JavaScript loop is faster than a native call. */
const SHORT = 100

/**
 * Changes stored in the first `length` bytes of `memory`. The buffer is only borrowed, so consumers must copy the
 * bytes.
 */
export interface RecordedChanges extends Pick<CapturedChanges, 'tables' | 'length' | 'jsonBytesMax'> {
  readonly missing?: string | undefined
  readonly memory: Uint8Array
}

/** Metadata that consecutive entries usually share. */
interface Metadata extends Pick<RecordedChanges, 'tables' | 'missing'> {
  /** The encoded changes, if they are too large to be stored in the block. */
  readonly bytes: Uint8Array | undefined
}

class Block {
  readonly memory: Uint8Array
  readonly view: DataView
  readonly metadata: Metadata[] = []
  length = 0

  constructor(bytes: number) {
    this.memory = new Uint8Array(bytes)
    this.view = new DataView(this.memory.buffer)
  }

  indexAt(at: number): number {
    return this.view.getFloat64(at, true)
  }

  lengthAt(at: number): number {
    return this.view.getUint32(at + LENGTH_AT, true)
  }

  metadataAt(at: number): number {
    return this.view.getUint16(at + METADATA_AT, true)
  }

  /** Where the next entry begins. */
  after(at: number): number {
    const length = this.lengthAt(at)
    return at + HEADER_BYTES + (length > SMALL_BYTES ? 0 : length)
  }

  /** Appends an entry to the block. Returns false if it does not fit. */
  push(index: number, timeMs: number, changes: RecordedChanges): boolean {
    const { length, memory } = changes
    const isLarge = length > SMALL_BYTES
    const at = this.length
    const end = at + HEADER_BYTES + (isLarge ? 0 : length)
    if (end > this.memory.length) return false
    const { view } = this
    view.setFloat64(at, index, true)
    view.setFloat64(at + TIME_AT, timeMs, true)
    view.setUint32(at + LENGTH_AT, length, true)
    view.setUint32(at + JSON_AT, changes.jsonBytesMax, true)
    view.setUint16(at + METADATA_AT, this.#metadataIndex(changes, isLarge), true)
    if (!isLarge) copy(memory, length, this.memory, at + HEADER_BYTES)
    this.length = end
    return true
  }

  /** The index of the metadata for these changes, which is added if it is new. */
  #metadataIndex({ tables, missing, memory, length }: RecordedChanges, isLarge: boolean): number {
    const { metadata } = this
    if (isLarge)
      return metadata.push({ tables, missing, bytes: new Uint8Array(memory.subarray(0, length)) }) - 1
    for (let at = metadata.length - 1; at >= 0; at--) {
      const about = metadata[at] as Metadata // in bounds
      if (about.tables === tables && about.missing === missing && about.bytes === undefined) return at
    }
    return metadata.push({ tables, missing, bytes: undefined }) - 1
  }

  /**
   * Decodes the entry at offset `at`. Its changes may be a view into the block, so posting them to another thread would
   * copy the whole block.
   */
  entryAt(at: number): RowHistoryEntry {
    const { view, memory } = this
    const length = this.lengthAt(at)
    const { tables, missing, bytes } = this.metadata[this.metadataAt(at)] as Metadata // stored by `push`
    const from = at + HEADER_BYTES
    return {
      index: this.indexAt(at),
      timeMs: view.getFloat64(at + TIME_AT, true),
      changes: {
        tables,
        bytes: bytes ?? memory.subarray(from, from + length),
        length,
        jsonBytesMax: view.getUint32(at + JSON_AT, true),
        missing,
      },
    }
  }
}

/** A fixed range of settled entries. More entries may be appended to the underlying blocks. */
class EntrySlice implements Iterable<RowHistoryEntry> {
  readonly length: number
  readonly #blocks: readonly Block[]
  readonly #from: number

  /** `from` is the offset of the first entry in the first block. */
  constructor(blocks: readonly Block[], from: number, length: number) {
    this.#blocks = blocks
    this.#from = from
    this.length = length
  }

  *[Symbol.iterator](): Generator<RowHistoryEntry, void> {
    let left = this.length
    let at = this.#from
    for (const block of this.#blocks) {
      for (; left > 0 && at < block.length; at = block.after(at)) {
        yield block.entryAt(at)
        left--
      }
      at = 0
    }
  }
}

/**
 * A FIFO queue of log entries with their changes. A new entry is tentative: it can still be rolled back, and is hidden
 * from readers until it is "settled" (committed).
 */
export class EntryBlocks {
  readonly #blocks: Block[] = [new Block(BLOCK_BYTES_MIN)]
  /** Where the oldest entry is in the first block. */
  #oldestAt = 0
  /**
   * The boundary between settled and tentative entries: the number of blocks up to and including the boundary's block,
   * the offset in that block, and how many of that block's `metadata` items the settled entries use.
   */
  #settledBlocks = 1
  #settledAt = 0
  #settledMetadata = 0
  #count = 0

  /** The number of settled (committed) entries. */
  get count(): number {
    return this.#count
  }

  get oldestIndex(): number | undefined {
    return this.#count === 0 ? undefined : (this.#blocks[0] as Block).indexAt(this.#oldestAt) // there is always a block
  }

  push(index: number, timeMs: number, changes: RecordedChanges): void {
    const last = this.#blocks.at(-1) as Block // there is always a block
    if (last.push(index, timeMs, changes)) return
    const next = new Block(Math.min(2 * last.memory.length, BLOCK_BYTES_MAX))
    next.push(index, timeMs, changes)
    this.#blocks.push(next)
  }

  /** Settles the next tentative entry. Returns the length of its changes, or undefined if there is none. */
  settleNext(): number | undefined {
    let block = this.#blocks[this.#settledBlocks - 1] as Block // in bounds
    if (this.#settledAt === block.length) {
      if (this.#settledBlocks === this.#blocks.length) return undefined
      block = this.#blocks[this.#settledBlocks++] as Block // in bounds
      this.#settledAt = 0
      this.#settledMetadata = 0
      this.#dropEmpty()
    }
    const at = this.#settledAt
    this.#settledAt = block.after(at)
    this.#settledMetadata = Math.max(this.#settledMetadata, block.metadataAt(at) + 1)
    this.#count++
    return block.lengthAt(at)
  }

  /** Removes the tentative entries. */
  takeBack(): void {
    this.#blocks.length = this.#settledBlocks
    const last = this.#blocks.at(-1) as Block // there is always a block
    last.length = this.#settledAt
    last.metadata.length = this.#settledMetadata
  }

  /** Returns the length of the dropped entry's changes. Requires at least one settled entry. */
  dropOldest(): number {
    const block = this.#blocks[0] as Block // there is always a block
    const length = block.lengthAt(this.#oldestAt)
    this.#oldestAt = block.after(this.#oldestAt)
    this.#count--
    this.#dropEmpty()
    return length
  }

  /** Drops the first block once all its entries are dropped and no more can be appended to it. */
  #dropEmpty(): void {
    if (this.#settledBlocks === 1 || this.#oldestAt < (this.#blocks[0] as Block).length) return
    this.#blocks.shift()
    this.#settledBlocks--
    this.#oldestAt = 0
  }

  /** Yields copies of the entries after log index `index`. */
  *after(index: number): Generator<RowHistoryEntry, void> {
    let low = 0
    let high = this.#settledBlocks
    while (high - low > 1) {
      const middle = (low + high) >>> 1
      if ((this.#blocks[middle] as Block).indexAt(0) <= index) low = middle
      else high = middle
    }
    let at = low === 0 ? this.#oldestAt : 0
    for (const block of this.#blocks.slice(low)) {
      for (; at < block.length; at = block.after(at))
        if (block.indexAt(at) > index) yield copied(block.entryAt(at))
      at = 0
    }
  }

  slice(): EntrySlice {
    return new EntrySlice([...this.#blocks], this.#oldestAt, this.#count)
  }
}

function copied({ changes, ...about }: RowHistoryEntry): RowHistoryEntry {
  return { ...about, changes: { ...changes, bytes: changes.bytes.slice() } }
}

function copy(source: Uint8Array, length: number, target: Uint8Array, at: number): void {
  if (length > SHORT) target.set(source.subarray(0, length), at)
  else for (let i = 0; i < length; i++) target[at + i] = source[i] as number // in bounds
}
