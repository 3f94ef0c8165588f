/** Reads a state from the bytes that snapshot-format.ts describes. */

import { crc32 } from 'node:zlib'
import { viewOf } from '../../base/index.ts'
import { DedupTable, firstOutcome } from '../../raft/dedup/index.ts'
import type { PragmaMark } from '../batches/pragma-marks.ts'
import { NO_CHANGES } from '../changes/change-log.ts'
import { decodeChanges, decodeRowHistories } from '../changes/changes-codec.ts'
import type { RowHistoryState } from '../changes/row-history.ts'
import { snapshotInvalid } from '../errors.ts'
import type { BlockFile } from '../pages/block-file.ts'
import { PLACE_BYTES, PLACES_PART } from '../pages/block-places.ts'
import { FILE_BLOCK_BYTES } from '../pages/pages.ts'
import {
  CHECKSUM_BYTES,
  COUNT_BYTES,
  HISTORY_HEADER_BYTES,
  LOAD_HEADER_BYTES,
  MAGIC,
  MAGIC_OF_CHECKPOINT,
  MAGIC_WITH_SECTIONS,
  NAME_LENGTH_BYTES,
  NUMBERS_BYTES,
  OUTCOME_LENGTH_BYTES,
  type RestoredDatabase,
  type RestoredState,
  SECTIONS,
  STORE_ID_BYTES,
} from './snapshot-format.ts'
import { LOAD_ID_BYTES, type RestoredLoad } from './staged-loads.ts'

/**
 * A sanity limit for an outcome's length, far above any valid length, so that corruption cannot cause a huge
 * allocation.
 */
const OUTCOME_BYTES_MAX = 64 * 1024 * 1024

const SQLITE_MAGIC = new TextEncoder().encode('SQLite format 3\0')
const PAGE_BYTES_MIN = 512

/** Where the reader puts the content of a file. */
export type StateFile = Pick<BlockFile, 'size' | 'read' | 'write' | 'adopt'>

interface StateReaderInit<File extends StateFile> {
  /** Creates the files for the databases. */
  readonly newFile: () => File
  /**
   * Opens the page file that a checkpoint refers to, and throws if it is missing. @default checkpoints are not
   * supported
   */
  readonly adopt?: ((storeId: Uint8Array) => void) | undefined
}

/** Parses a snapshot or checkpoint stream. Any method can throw `SQL_SNAPSHOT_INVALID`. */
export class StateReader<File extends StateFile> {
  readonly #newFile: () => File
  readonly #adopt: StateReaderInit<File>['adopt']
  /** Whether the stream is a checkpoint, whose pages are already in the page store. */
  #isCheckpoint = false
  readonly #steps = this.#read()
  readonly #databases = new Map<string, RestoredDatabase<File>>()
  readonly #outcomes = new DedupTable()
  readonly #loads: RestoredLoad<File>[] = []
  #forgottenThrough = 0
  #changes = NO_CHANGES
  #rowHistories: readonly RowHistoryState[] = []
  /** JSON, which is parsed once the checksum has matched. */
  #pragmaMarks = '[]'
  /** The number of input bytes that the parser consumed in its last step. */
  #consumed = 0
  #checksum = 0
  #isComplete = false
  #failure: unknown

  constructor({ newFile, adopt }: StateReaderInit<File>) {
    this.#newFile = newFile
    this.#adopt = adopt
    this.#steps.next() // run the parser until it waits for the first bytes
  }

  /** Whether the stream is a checkpoint of this node. */
  get isCheckpoint(): boolean {
    return this.#isCheckpoint
  }

  push(chunk: Uint8Array): void {
    if (this.#failure !== undefined) throw this.#failure
    try {
      this.#push(chunk)
    } catch (error) {
      this.#failure = error
      throw error
    }
  }

  #push(chunk: Uint8Array): void {
    for (let rest = chunk; rest.length > 0; ) {
      if (this.#isComplete) throw snapshotInvalid('there are bytes behind its end')
      const step = this.#steps.next(rest)
      if (step.done === true) this.#isComplete = true
      rest = rest.subarray(this.#consumed)
    }
  }

  /** The contents of the snapshot, after all of it was pushed. */
  finish(): RestoredState<File> {
    if (this.#failure !== undefined) throw this.#failure
    if (!this.#isComplete) throw snapshotInvalid('it ends too early')
    const history = { forgottenThrough: this.#forgottenThrough, outcomes: this.#outcomes }
    return {
      databases: this.#databases,
      history,
      loads: this.#loads,
      changes: this.#changes,
      rowHistories: this.#rowHistories,
      pragmaMarks: JSON.parse(this.#pragmaMarks) as PragmaMark[],
    }
  }

  /**
   * The parser, as a coroutine. Each `yield` receives more input, and `#consumed` then reports how many of those bytes
   * were used.
   */
  *#read(): Generator<undefined, void, Uint8Array> {
    const magic = yield* this.#take(MAGIC.length)
    const isFormat = (known: Uint8Array): boolean => known.every((byte, i) => magic[i] === byte)
    this.#isCheckpoint = isFormat(MAGIC_OF_CHECKPOINT)
    const withSections = this.#isCheckpoint || isFormat(MAGIC_WITH_SECTIONS)
    if (!withSections && !isFormat(MAGIC)) throw snapshotInvalid('its format is unknown')
    if (this.#isCheckpoint) this.#openStore(yield* this.#take(STORE_ID_BYTES))
    const count = viewOf(yield* this.#take(COUNT_BYTES)).getUint32(0)
    for (let i = 0; i < count; i++) yield* this.#readDatabase()
    yield* this.#readHistory()
    if (withSections) yield* this.#readSections()
    const checksum = this.#checksum
    const expected = viewOf(yield* this.#take(CHECKSUM_BYTES)).getUint32(0)
    if (checksum !== expected) throw snapshotInvalid('its checksum is wrong')
    if (this.#isCheckpoint) return // no check: this node wrote the files, and reads their pages on demand
    for (const [name, { file }] of this.#databases) checkFile(name, file)
  }

  #openStore(id: Uint8Array): void {
    if (this.#adopt === undefined)
      throw snapshotInvalid('it is a checkpoint, which only its own node can read')
    this.#adopt(id)
  }

  *#readDatabase(): Generator<undefined, void, Uint8Array> {
    const nameLength = viewOf(yield* this.#take(NAME_LENGTH_BYTES)).getUint16(0)
    const name = new TextDecoder().decode(yield* this.#take(nameLength))
    if (this.#databases.has(name)) throw snapshotInvalid(`database ${name} occurs twice`)
    const numbers = viewOf(yield* this.#take(NUMBERS_BYTES))
    const sticky = {
      lastInsertId: numbers.getBigInt64(0),
      changes: numbers.getBigInt64(8),
      totalChanges: numbers.getBigInt64(16),
    }
    const file = yield* this.#readFile(Number(numbers.getBigInt64(24)))
    this.#databases.set(name, { sticky, file })
  }

  *#readFile(size: number): Generator<undefined, File, Uint8Array> {
    const file = this.#newFile()
    while (this.#isCheckpoint && file.size < size) {
      const blocks = Math.min(PLACES_PART, Math.ceil((size - file.size) / FILE_BLOCK_BYTES))
      file.adopt(
        yield* this.#take(blocks * PLACE_BYTES),
        Math.min(size, file.size + blocks * FILE_BLOCK_BYTES),
      )
    }
    while (file.size < size) {
      const bytes = yield* this.#some(size - file.size)
      file.write(bytes, file.size)
    }
    return file
  }

  *#readHistory(): Generator<undefined, void, Uint8Array> {
    const header = viewOf(yield* this.#take(HISTORY_HEADER_BYTES))
    this.#forgottenThrough = Number(header.getBigUint64(0))
    const count = header.getUint32(8)
    while (this.#outcomes.size < count) {
      this.#use(this.#addCompleteOutcomes(yield, count))
      if (this.#outcomes.size === count) return
      // The next outcome spans a chunk boundary.
      const length = viewOf(yield* this.#take(OUTCOME_LENGTH_BYTES)).getUint32(0)
      if (length > OUTCOME_BYTES_MAX) throw snapshotInvalid('a remembered request is too long')
      this.#addOutcome(yield* this.#take(length))
    }
  }

  /**
   * Parses the outcomes that lie entirely within `bytes`, and returns the bytes consumed. There may be 100,000
   * outcomes, so one generator step per outcome would slow startup.
   */
  #addCompleteOutcomes(bytes: Uint8Array, count: number): Uint8Array {
    const view = viewOf(bytes)
    let at = 0
    while (this.#outcomes.size < count && at + OUTCOME_LENGTH_BYTES <= bytes.length) {
      const end = at + OUTCOME_LENGTH_BYTES + view.getUint32(at)
      if (end > bytes.length) break
      this.#addOutcome(bytes.subarray(at + OUTCOME_LENGTH_BYTES, end))
      at = end
    }
    return bytes.subarray(0, at)
  }

  #addOutcome(bytes: Uint8Array): void {
    const outcome = firstOutcome(bytes)
    if (outcome?.bytes.length !== bytes.length || !this.#outcomes.addEncoded(outcome, { maySupersede: true }))
      throw snapshotInvalid('a remembered request is damaged')
  }

  *#readSections(): Generator<undefined, void, Uint8Array> {
    for (;;) {
      const kind = (yield* this.#take(1))[0]
      if (kind === SECTIONS.end) return
      if (kind === SECTIONS.loads) yield* this.#readLoads()
      else if (kind === SECTIONS.changes) this.#changes = yield* decodeChanges((length) => this.#take(length))
      else if (kind === SECTIONS.rowHistories) {
        this.#rowHistories = yield* decodeRowHistories((length) => this.#take(length))
      } else if (kind === SECTIONS.pragmaMarks) {
        const length = viewOf(yield* this.#take(COUNT_BYTES)).getUint32(0)
        this.#pragmaMarks = new TextDecoder().decode(yield* this.#take(length))
      } else throw snapshotInvalid('it has a section of an unknown kind')
    }
  }

  *#readLoads(): Generator<undefined, void, Uint8Array> {
    const count = viewOf(yield* this.#take(COUNT_BYTES)).getUint32(0)
    for (let i = 0; i < count; i++) {
      const header = Buffer.from(yield* this.#take(LOAD_HEADER_BYTES))
      const loadId = header.toString('latin1', 0, LOAD_ID_BYTES)
      const timeMs = Number(header.readBigUInt64BE(LOAD_ID_BYTES))
      const file = yield* this.#readFile(Number(header.readBigUInt64BE(LOAD_ID_BYTES + 8)))
      this.#loads.push({ loadId, timeMs, file })
    }
  }

  /** Reads exactly this many bytes. */
  *#take(length: number): Generator<undefined, Uint8Array, Uint8Array> {
    const taken = new Uint8Array(length)
    for (let filled = 0; filled < length; ) {
      const bytes = yield* this.#some(length - filled)
      taken.set(bytes, filled)
      filled += bytes.length
    }
    return taken
  }

  /** Reads between 1 and `lengthMax` bytes. The returned view is valid until the next call. */
  *#some(lengthMax: number): Generator<undefined, Uint8Array, Uint8Array> {
    return this.#use((yield).subarray(0, lengthMax))
  }

  /** Consumes a prefix of the current chunk. The next `yield` receives the rest. */
  #use(bytes: Uint8Array): Uint8Array {
    this.#consumed = bytes.length
    this.#checksum = crc32(bytes, this.#checksum)
    return bytes
  }
}

/**
 * Checks that a file is a SQLite database. The checksum has already matched, so a failure means that the snapshot was
 * written with bad content.
 */
function checkFile(name: string, file: StateFile): void {
  if (file.size === 0) return
  const start = new Uint8Array(18)
  file.read(start, 0)
  const isSqlite = SQLITE_MAGIC.every((byte, i) => start[i] === byte)
  const pageField = viewOf(start).getUint16(16)
  const pageBytes = pageField === 1 ? 65_536 : pageField
  if (!isSqlite || pageBytes < PAGE_BYTES_MIN || file.size % pageBytes !== 0) {
    throw snapshotInvalid(`database ${name} is not a SQLite file`)
  }
}
