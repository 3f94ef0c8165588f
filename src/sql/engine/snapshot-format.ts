/**
 * All databases, and the request deduplication table, as one stream of bytes. Integers are big-endian.
 *
 *   8  magic "DBSQ" and the format as four digits
 *   4  number of databases
 *   per database, in the order of their names:
 *     2  length of the name
 *     …  name, UTF-8
 *     8  last_insert_rowid()   \
 *     8  changes()              } signed
 *     8  total_changes()       /
 *     8  size of the file
 *     …  the file, its free pages filled with zeros
 *   8  index through which requests were evicted
 *   4  number of recorded requests
 *   per request, oldest first:
 *     4  length of the outcome
 *     …  the outcome, see `encodeRecordedOutcome`
 *   further sections, in format 3 only, which is written only if there are any; in the order of their kinds:
 *     1  kind
 *     …  its content: 1 loads in progress:
 *          4  number of loads
 *          per load, in the order in which they began:
 *            16  its id
 *             8  when its last piece arrived, milliseconds since the epoch
 *             8  number of bytes
 *             …  the bytes received so far
 *     …  or 2 captured changes, see changes-codec.ts
 *     …  or 3 the latest row changes of namespaces with subscribers, see changes-codec.ts
 *     …  or 4 the marks of pragma-marks.ts: 4 bytes of length, and JSON
 *   1  0, after the last section
 *   4  CRC-32 of everything before
 *
 * Chunk boundaries have no meaning. Equal states produce equal streams.
 *
 * A checkpoint is the same in format 4, but says where the files' pages are in the store of this node:
 *
 *   8  magic "DBSQ0004"
 *  16  name of the file with the pages, see page-disk.ts
 *   …  like format 3, from the number of databases on. Instead of a file's bytes, for each 32 KiB:
 *        4 × 8  slot of each page, -1: zeros
 *        4 × 8  checksum of each slot
 *           32  SHA-256 of the bytes, or zeros if it was not computed yet
 */

import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { DedupTable, EncodedOutcomes } from '../../raft/dedup/index.ts'
import type { PragmaMark } from '../batches/pragma-marks.ts'
import type { ChangeLogState } from '../changes/change-log.ts'
import { encodeChanges, encodeRowHistories } from '../changes/changes-codec.ts'
import type { RowHistoryState } from '../changes/row-history.ts'
import type { BlockFile } from '../pages/block-file.ts'
import { placesOf } from '../pages/block-places.ts'
import type { FileSnapshot, StoredSnapshot } from '../pages/file-snapshot.ts'
import { withoutFreePages } from '../pages/free-pages.ts'
import { FILE_BLOCK_BYTES } from '../pages/pages.ts'
import type { Sticky } from '../sqlite/connection.ts'
import { LOAD_ID_BYTES, type LoadState, type RestoredLoad } from './staged-loads.ts'

export const CHUNK_BYTES = 64 * 1024

/** The magic bytes that identify each snapshot format. Format 3 is format 2 with additional sections. */
export const MAGIC = new TextEncoder().encode('DBSQ0002')
export const MAGIC_WITH_SECTIONS = new TextEncoder().encode('DBSQ0003')
export const MAGIC_OF_CHECKPOINT = new TextEncoder().encode('DBSQ0004')
export const STORE_ID_BYTES = 16
export const SECTIONS = { end: 0, loads: 1, changes: 2, rowHistories: 3, pragmaMarks: 4 } as const
export const COUNT_BYTES = 4
export const NAME_LENGTH_BYTES = 2
export const NUMBERS_BYTES = 4 * 8
export const HISTORY_HEADER_BYTES = 8 + COUNT_BYTES
export const OUTCOME_LENGTH_BYTES = 4
/** Outcomes are concatenated into chunks of about this size, because most take less than a hundred bytes. */
const OUTCOMES_PART_BYTES = 8 * 1024
export const LOAD_HEADER_BYTES = LOAD_ID_BYTES + 8 + 8
export const CHECKSUM_BYTES = 4

interface DatabaseState {
  readonly name: string
  readonly sticky: Sticky
  readonly file: StoredSnapshot
}

/** The state of the request deduplication table, see `DedupTable`. */
export interface HistoryState {
  readonly forgottenThrough: number
  /** Oldest first. */
  readonly outcomes: EncodedOutcomes
}

export interface EngineState {
  /** Sorted by name. */
  readonly databases: readonly DatabaseState[]
  readonly history: HistoryState
  readonly loads: readonly LoadState[]
  readonly changes: ChangeLogState
  /** Sorted by namespace. @default none */
  readonly rowHistories?: readonly RowHistoryState[]
  readonly pragmaMarks?: readonly PragmaMark[]
}

export interface RestoredDatabase<File = BlockFile> {
  readonly sticky: Sticky
  readonly file: File
}

export interface RestoredHistory {
  readonly forgottenThrough: number
  readonly outcomes: DedupTable
}

export interface RestoredState<File = BlockFile> {
  readonly databases: ReadonlyMap<string, RestoredDatabase<File>>
  readonly history: RestoredHistory
  readonly loads: readonly RestoredLoad<File>[]
  readonly changes: ChangeLogState
  readonly rowHistories: readonly RowHistoryState[]
  readonly pragmaMarks: readonly PragmaMark[]
}

/**
 * Serializes the state in chunks of up to {@link CHUNK_BYTES}. Each file begins and ends at a chunk boundary, so that
 * identical blocks can be recognized regardless of the file's offset in the snapshot.
 */
export function* writeSnapshot(state: EngineState): Generator<Uint8Array<ArrayBuffer>> {
  const packer = new Packer()
  yield* packer.add(hasSections(state) ? MAGIC_WITH_SECTIONS : MAGIC)
  for (const part of snapshotParts(state)) {
    yield* part instanceof Uint8Array ? packer.add(part) : packer.addFile(part)
  }
  yield* packer.end()
}

/** Serializes a checkpoint in chunks. `storeId` identifies the page file, which must already be durable. */
export function* writeCheckpoint(
  state: EngineState,
  storeId: Uint8Array,
): Generator<Uint8Array<ArrayBuffer>> {
  const packer = new Packer()
  yield* packer.add(MAGIC_OF_CHECKPOINT)
  yield* packer.add(storeId)
  for (const part of stateParts(state, { withSections: true })) {
    if (part instanceof Uint8Array) yield* packer.add(part)
    else for (const places of placesOf(part)) yield* packer.add(places)
  }
  yield* packer.end()
}

/**
 * Yields everything between the magic and the checksum. A database file is yielded as a `FileSnapshot` rather than as
 * bytes, and the caller must serialize it.
 */
function* snapshotParts(state: EngineState): Generator<Uint8Array | FileSnapshot> {
  for (const part of stateParts(state, { withSections: hasSections(state) })) {
    yield part instanceof Uint8Array ? part : withoutFreePages(part)
  }
}

function* stateParts(
  state: EngineState,
  { withSections }: { readonly withSections: boolean },
): Generator<Uint8Array | StoredSnapshot> {
  const { databases, history, loads, changes, rowHistories = [], pragmaMarks = [] } = state
  const count = new DataView(new ArrayBuffer(COUNT_BYTES))
  count.setUint32(0, databases.length)
  yield bytesOf(count)
  for (const { name, sticky, file } of databases) {
    yield headerOf(name, sticky, file.size)
    yield file
  }
  const header = new DataView(new ArrayBuffer(HISTORY_HEADER_BYTES))
  header.setBigUint64(0, BigInt(history.forgottenThrough))
  header.setUint32(8, history.outcomes.length)
  yield bytesOf(header)
  yield* outcomeParts(history.outcomes)
  if (!withSections) return
  if (loads.length > 0) yield* loadParts(loads)
  if (changes.settings !== undefined) {
    yield Uint8Array.of(SECTIONS.changes)
    yield* encodeChanges(changes)
  }
  if (rowHistories.length > 0) {
    yield Uint8Array.of(SECTIONS.rowHistories)
    yield* encodeRowHistories(rowHistories)
  }
  if (pragmaMarks.length > 0) {
    const json = Buffer.from(JSON.stringify(pragmaMarks))
    const length = Buffer.alloc(COUNT_BYTES)
    length.writeUInt32BE(json.length)
    yield* [Uint8Array.of(SECTIONS.pragmaMarks), length, json]
  }
  yield Uint8Array.of(SECTIONS.end)
}

function* outcomeParts(outcomes: EncodedOutcomes): Generator<Uint8Array> {
  let part = Buffer.alloc(OUTCOMES_PART_BYTES)
  let filled = 0
  for (const { bytes } of outcomes.encoded()) {
    const needed = OUTCOME_LENGTH_BYTES + bytes.length
    if (filled + needed > part.length) {
      yield part.subarray(0, filled)
      part = Buffer.alloc(Math.max(OUTCOMES_PART_BYTES, needed))
      filled = 0
    }
    part.set(bytes, part.writeUInt32BE(bytes.length, filled))
    filled += needed
  }
  yield part.subarray(0, filled)
}

/** Whether the snapshot needs format 3's sections. If not, format 2 must be written: digests cover these bytes. */
function hasSections({ loads, changes, rowHistories = [], pragmaMarks = [] }: EngineState): boolean {
  return (
    loads.length > 0 || changes.settings !== undefined || rowHistories.length > 0 || pragmaMarks.length > 0
  )
}

function* loadParts(loads: readonly LoadState[]): Generator<Uint8Array | StoredSnapshot> {
  const count = new DataView(new ArrayBuffer(COUNT_BYTES))
  count.setUint32(0, loads.length)
  yield Uint8Array.of(SECTIONS.loads)
  yield bytesOf(count)
  for (const { loadId, timeMs, file } of loads) {
    const header = Buffer.alloc(LOAD_HEADER_BYTES)
    header.write(loadId, 'latin1')
    header.writeBigUInt64BE(BigInt(timeMs), LOAD_ID_BYTES)
    header.writeBigUInt64BE(BigInt(file.size), LOAD_ID_BYTES + 8)
    yield header
    yield file
  }
}

function headerOf(name: string, sticky: Sticky, size: number): Uint8Array {
  const nameBytes = new TextEncoder().encode(name)
  const header = new Uint8Array(NAME_LENGTH_BYTES + nameBytes.length + NUMBERS_BYTES)
  const view = new DataView(header.buffer)
  view.setUint16(0, nameBytes.length)
  header.set(nameBytes, NAME_LENGTH_BYTES)
  const numbers = [sticky.lastInsertId, sticky.changes, sticky.totalChanges, BigInt(size)]
  const at = NAME_LENGTH_BYTES + nameBytes.length
  for (const [i, number] of numbers.entries()) view.setBigInt64(at + i * 8, number)
  return header
}

/** Collects bytes into full chunks, and computes their checksum. */
class Packer {
  #chunk = new Uint8Array(CHUNK_BYTES)
  #filled = 0
  #checksum = 0;

  *add(bytes: Uint8Array): Generator<Uint8Array<ArrayBuffer>> {
    for (let from = 0; from < bytes.length; ) {
      const part = bytes.subarray(from, from + this.#chunk.length - this.#filled)
      this.#chunk.set(part, this.#filled)
      this.#filled += part.length
      from += part.length
      if (this.#filled === this.#chunk.length) yield this.#take()
    }
  }

  *addFile(file: FileSnapshot): Generator<Uint8Array<ArrayBuffer>> {
    yield* this.#rest()
    for (let from = 0; from < file.size; ) {
      const read = file.read(this.#chunk.subarray(this.#filled), from)
      this.#filled += read
      from += read
      if (this.#filled === this.#chunk.length) yield this.#take()
    }
    yield* this.#rest()
  }

  *end(): Generator<Uint8Array<ArrayBuffer>> {
    yield* this.#rest()
    const checksum = new DataView(new ArrayBuffer(CHECKSUM_BYTES))
    checksum.setUint32(0, this.#checksum)
    yield bytesOf(checksum)
  }

  *#rest(): Generator<Uint8Array<ArrayBuffer>> {
    if (this.#filled > 0) yield this.#take()
  }

  #take(): Uint8Array<ArrayBuffer> {
    const isFull = this.#filled === this.#chunk.length
    const chunk = isFull ? this.#chunk : this.#chunk.slice(0, this.#filled)
    if (isFull) this.#chunk = new Uint8Array(CHUNK_BYTES)
    this.#checksum = crc32(chunk, this.#checksum)
    this.#filled = 0
    return chunk
  }
}

function bytesOf(view: DataView<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  return new Uint8Array(view.buffer)
}

const DIGEST_MAGIC = 'DBSD0001'

/** Bytes hashed per step. A step blocks writes, and takes about a millisecond if its pages are on disk. */
const STEP_BYTES = 256 * 1024
/** The fixed cost, counted against {@link STEP_BYTES}, of hashing a snapshot part that is not a file. */
const PART_BYTES = 1024
/**
 * A weight for hashing data other than database files: each such byte counts as this many against {@link STEP_BYTES}.
 * It exceeds 1 because request outcomes must be concatenated before they are hashed.
 */
const GATHERED_BYTES = 4

/**
 * The digest of a state, in hex: the SHA-256 of its snapshot, with hashes in place of the databases' pages, so that a
 * page is only hashed again after it was written. Yields often, so that other work can run.
 *
 *    8  magic "DBSD" and the format as four digits
 *    …  like a snapshot, from its number of databases up to its checksum, but instead of a file's bytes
 *         32  SHA-256 of each block of 32 KiB, free pages as zeros, the last block padded with zeros
 *
 * Equal snapshots have equal digests and, except for collisions, the other way round.
 */
export function* digestSteps(state: EngineState): Generator<undefined, string> {
  const hash = createHash('sha256').update(DIGEST_MAGIC)
  let done = 0
  for (const part of snapshotParts(state)) {
    const isFile = !(part instanceof Uint8Array)
    for (const bytes of isFile ? blockHashes(part) : [part]) {
      hash.update(bytes)
      done += isFile ? FILE_BLOCK_BYTES : PART_BYTES + GATHERED_BYTES * bytes.length
      if (done < STEP_BYTES) continue
      done = 0
      yield
    }
  }
  return hash.digest('hex')
}

function* blockHashes(file: FileSnapshot): Generator<Uint8Array> {
  for (let at = 0; at * FILE_BLOCK_BYTES < file.size; at++) yield file.blockHash(at)
}
