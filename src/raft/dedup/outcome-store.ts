/**
 * Stores the outcomes of requests by request id. They are stored as bytes, because a hundred thousand objects would
 * take about 30 MB, and every garbage collection would visit each of them.
 */

import { assert } from '../../base/index.ts'
import { IdTable } from './id-table.ts'
import {
  type EncodedOutcome,
  encodedBytes,
  encodedBytesAt,
  firstOutcome,
  indexAt,
  OUTCOME_HEADER_BYTES,
  REQUEST_ID_BYTES,
  type RecordedOutcome,
  readOutcome,
  timeMsAt,
  writeId,
  writeOutcome,
} from './outcome-codec.ts'

const CHUNK_BYTES = 64 * 1024
/** The maximum size of an outcome, which must fit in a single chunk. */
export const STORED_OUTCOME_BYTES_MAX = CHUNK_BYTES - OUTCOME_HEADER_BYTES

interface Chunk {
  readonly view: DataView
  /** Bytes in use. A chunk's tail stays unused if the next outcome does not fit. */
  used: number
}

/**
 * Stores outcomes back to back in a few large buffers. Positions are offsets from the first byte ever added, so they
 * stay valid when older outcomes are released.
 */
class OutcomeBytes {
  readonly #chunks: Chunk[]
  /** How many chunks have been released from the front of `#chunks`. */
  #released: number

  constructor(chunks: Chunk[] = [], released = 0) {
    this.#chunks = chunks
    this.#released = released
  }

  /** Returns a copy whose outcomes are unaffected by later additions to or releases from this store. */
  copy(): OutcomeBytes {
    return new OutcomeBytes([...this.#chunks], this.#released)
  }

  /** The end of the last outcome. */
  get end(): number {
    const unused = CHUNK_BYTES - (this.#chunks.at(-1)?.used ?? CHUNK_BYTES)
    return (this.#released + this.#chunks.length) * CHUNK_BYTES - unused
  }

  /** Appends an outcome and returns its position. */
  add(remembered: RecordedOutcome): number {
    const bytes = encodedBytes(remembered.outcome)
    const { view, used } = this.#chunkFor(bytes)
    writeOutcome(view, used, remembered)
    return this.#added(bytes)
  }

  /** Like `add`, for an already encoded outcome. */
  addEncoded(bytes: Uint8Array): number {
    const { view, used } = this.#chunkFor(bytes.byteLength)
    new Uint8Array(view.buffer, used).set(bytes)
    return this.#added(bytes.byteLength)
  }

  #chunkFor(bytes: number): Chunk {
    assert(bytes <= CHUNK_BYTES, 'an outcome fits in a chunk')
    const last = this.#chunks.at(-1)
    if (last !== undefined && last.used + bytes <= CHUNK_BYTES) return last
    const chunk = { view: new DataView(new ArrayBuffer(CHUNK_BYTES)), used: 0 }
    this.#chunks.push(chunk)
    return chunk
  }

  #added(bytes: number): number {
    const position = this.end
    const chunk = this.#chunks.at(-1)
    if (chunk !== undefined) chunk.used += bytes
    return position
  }

  /** The position of the first outcome at or after `position`. There must be one. */
  from(position: number): number {
    const chunk = Math.floor(position / CHUNK_BYTES)
    const used = this.#chunks[chunk - this.#released]?.used ?? 0
    return position % CHUNK_BYTES < used ? position : (chunk + 1) * CHUNK_BYTES
  }

  /** The end of the outcome at `position`. */
  after(position: number): number {
    return position + encodedBytesAt(this.viewOf(position), offsetOf(position))
  }

  read(position: number): RecordedOutcome {
    return readOutcome(this.viewOf(position), offsetOf(position))
  }

  /** The outcome at `position`, without copying it. */
  encodedAt(position: number): EncodedOutcome {
    const { buffer } = this.viewOf(position)
    const encoded = firstOutcome(new Uint8Array(buffer, offsetOf(position)))
    assert(encoded !== undefined, 'an outcome is complete')
    return encoded
  }

  /** The view of the chunk that contains the outcome at `position`. {@link offsetOf} gives the offset within the chunk. */
  viewOf(position: number): DataView {
    const chunk = this.#chunks[Math.floor(position / CHUNK_BYTES) - this.#released]
    assert(chunk !== undefined, 'only what is kept is read')
    return chunk.view
  }

  /** Truncates the store at `end`, which must be the end of an outcome. */
  cut(end: number): void {
    const count = Math.ceil(end / CHUNK_BYTES) - this.#released
    this.#chunks.length = count
    const last = this.#chunks[count - 1]
    if (last !== undefined) last.used = end - (this.#released + count - 1) * CHUNK_BYTES
  }

  /** Frees memory that is only used by outcomes before `position`. */
  release(position: number): void {
    const count = Math.floor(position / CHUNK_BYTES) - this.#released
    if (count <= 0) return
    this.#chunks.splice(0, count)
    this.#released += count
  }
}

function offsetOf(position: number): number {
  return position % CHUNK_BYTES
}

/** A point-in-time view of the outcomes, oldest first. */
interface OutcomeList extends Iterable<RecordedOutcome> {
  readonly length: number
}

export interface EncodedOutcomes extends OutcomeList {
  /** The encoded outcomes, without copying. */
  encoded(): Iterable<EncodedOutcome>
}

export interface StoreMark {
  readonly begin: number
  readonly end: number
  readonly size: number
}

export class OutcomeStore {
  readonly #bytes = new OutcomeBytes()
  readonly #table = new IdTable()
  /** The end of the last outcome that was dropped. */
  #begin = 0
  /**
   * Outcomes before this position have been freed. An evicted outcome stays in the hash table until this position moves
   * past it.
   */
  #released = 0
  #size = 0
  /** Scratch buffer for the request id being looked up. */
  readonly #id = new DataView(new ArrayBuffer(REQUEST_ID_BYTES))
  /** A random hash seed, so that clients cannot choose ids that collide. */
  readonly #seed = crypto.getRandomValues(new Int32Array(1))[0] as number

  get size(): number {
    return this.#size
  }

  add(remembered: RecordedOutcome): void {
    const position = this.#bytes.add(remembered)
    this.#table.add(this.#hashAt(position), position)
    this.#size++
  }

  /** Adds an encoded outcome. Returns false if its request id has one that it does not supersede. */
  addEncoded(bytes: Uint8Array, maySupersede = false): boolean {
    for (let i = 0; i < REQUEST_ID_BYTES; i++) this.#id.setUint8(i, bytes[i] as number)
    const hash = this.#hashOf(this.#id, 0)
    const known = this.#table.find(hash, this.#released, this.#isWanted)
    if (known !== undefined) {
      const index = indexAt(new DataView(bytes.buffer), bytes.byteOffset)
      if (!maySupersede || this.#bytes.read(known).index >= index) return false
    }
    this.#table.add(hash, this.#bytes.addEncoded(bytes))
    this.#size++
    return true
  }

  get(id: string): RecordedOutcome | undefined {
    const position = this.#find(id)
    return position === undefined ? undefined : this.#bytes.read(position)
  }

  #find(id: string): number | undefined {
    writeId(this.#id, 0, id)
    return this.#table.find(this.#hashOf(this.#id, 0), this.#released, this.#isWanted)
  }

  readonly #isWanted = (position: number): boolean => {
    if (position < this.#begin) return false
    const view = this.#bytes.viewOf(position)
    const at = offsetOf(position)
    for (let i = 0; i < REQUEST_ID_BYTES; i += 4) {
      if (view.getInt32(at + i) !== this.#id.getInt32(i)) return false
    }
    return true
  }

  /** The oldest outcome's log index, timestamp and size. Undefined if the store is empty. */
  get oldest(): { readonly index: number; readonly timeMs: number; readonly byteLength: number } | undefined {
    if (this.#size === 0) return undefined
    const position = this.#bytes.from(this.#begin)
    const view = this.#bytes.viewOf(position)
    const at = offsetOf(position)
    const byteLength = this.#bytes.after(position) - position
    return { index: indexAt(view, at), timeMs: timeMsAt(view, at), byteLength }
  }

  dropOldest(): void {
    this.#begin = this.#bytes.after(this.#bytes.from(this.#begin))
    this.#size--
  }

  /** Returns a savepoint for `rewind`, valid until the next `release`. */
  mark(): StoreMark {
    this.release()
    return { begin: this.#begin, end: this.#bytes.end, size: this.#size }
  }

  rewind({ begin, end, size }: StoreMark): void {
    this.#forget(end, this.#bytes.end)
    this.#bytes.cut(end)
    this.#begin = begin
    this.#size = size
  }

  /** Frees the memory of dropped outcomes. */
  release(): void {
    this.#forget(this.#released, this.#begin)
    this.#released = this.#begin
    this.#bytes.release(this.#begin)
  }

  /** Removes the outcomes at positions `[from, to)` from the hash table. */
  #forget(from: number, to: number): void {
    for (let position = from; position < to; position = this.#bytes.after(position)) {
      position = this.#bytes.from(position)
      this.#table.delete(this.#hashAt(position), position)
    }
  }

  /** All current outcomes. */
  list(): EncodedOutcomes {
    const bytes = this.#bytes.copy()
    const length = this.#size
    const begin = this.#begin
    function* positions(): Generator<number> {
      let position = begin
      for (let i = 0; i < length; i++) {
        position = bytes.from(position)
        yield position
        position = bytes.after(position)
      }
    }
    return {
      length,
      *[Symbol.iterator]() {
        for (const position of positions()) yield bytes.read(position)
      },
      *encoded() {
        for (const position of positions()) yield bytes.encodedAt(position)
      },
    }
  }

  #hashAt(position: number): number {
    return this.#hashOf(this.#bytes.viewOf(position), offsetOf(position))
  }

  #hashOf(view: DataView, at: number): number {
    let hash = this.#seed
    for (let i = 0; i < REQUEST_ID_BYTES; i += 4) {
      hash = Math.imul(hash ^ view.getInt32(at + i), 0x85eb_ca6b)
      hash ^= hash >>> 15
    }
    return hash
  }
}
