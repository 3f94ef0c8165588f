/** Collects the changes of a log entry, and removes those that are rolled back. See `captured-changes.ts`. */
import { CHANGE_MESSAGE_BYTES_MAX } from '../limits.ts'
import type { Connection } from '../sqlite/connection.ts'
import {
  type CapturedChanges,
  type CapturedRow,
  type ChangedTable,
  EVENT,
  TYPE,
  WITHOUT_VALUES,
} from './captured-changes.ts'
import { eventJsonTexts } from './change-events.ts'
import type { RecordedChanges } from './entry-blocks.ts'
import type { ChangeWatch } from './types.ts'

/** The buffer's initial size, and the largest size at which it is reused for the next entry. */
const BUFFER_BYTES = 4 * 1024
const BUFFER_BYTES_KEPT = 1024 * 1024
/** Small changes share a buffer of this size. Posting one of them to another thread copies the whole buffer. */
const SHARED_BYTES = 8 * 1024
/** Up to this many bytes, copying in a JavaScript loop is faster than a native call. */
const SHORT = 32
/** The longest JSON encoding of a character, such as `\u0001`. */
const JSON_CHARACTER_BYTES_MAX = 6
/** JSON overhead per event: field names, rowids and punctuation. */
const JSON_EVENT_BYTES = 150
/** JSON overhead per value: the longest number, plus punctuation. */
const JSON_VALUE_BYTES = 30
const NUMBER_BYTES = 8
const LENGTH_BYTES = 4

/**
 * The location of a row that is encoded as in `captured-changes.ts`. `textLength` is the total size of its strings and
 * blobs.
 */
export interface RowBytes {
  readonly from: number
  readonly length: number
  readonly textLength: number
}

/**
 * Small changes stored in a shared buffer. The `bytes` view is created lazily, because most changes are never read, and
 * a typed array costs more memory and time than their bytes.
 */
class SmallChanges implements CapturedChanges {
  readonly tables: readonly ChangedTable[]
  readonly length: number
  readonly jsonBytesMax: number
  readonly count: number | undefined
  readonly #memory: Uint8Array
  readonly #from: number

  constructor(
    { tables, length, jsonBytesMax, count }: Omit<CapturedChanges, 'bytes' | 'missing'>,
    memory: Uint8Array,
    from: number,
  ) {
    this.tables = tables
    this.length = length
    this.jsonBytesMax = jsonBytesMax
    this.count = count
    this.#memory = memory
    this.#from = from
  }

  get bytes(): Uint8Array {
    return this.#memory.subarray(this.#from, this.#from + this.length)
  }
}

const NO_TABLES: readonly ChangedTable[] = []

/** Caches each table's JSON overhead per event. */
const overheads = new WeakMap<ChangedTable, number>()

/** Records the changes of one log entry. They can be read in place, as `RecordedChanges`, until the recorder is cleared. */
export class ChangeRecorder implements RecordedChanges {
  readonly #bytesMax: number
  #scratch = new Uint8Array(BUFFER_BYTES)
  /** A view of the same memory, with methods for strings and numbers. */
  #buffer = Buffer.from(this.#scratch.buffer)
  #length = 0
  #shared = new Uint8Array(0)
  #sharedLength = SHARED_BYTES
  /**
   * The changed tables. The array is reused, and only the first `#tableCount` items are valid. Truncating it for each
   * log entry would take longer than recording the entry's changes.
   */
  readonly #tables: ChangedTable[] = []
  #tableCount = 0
  /** A cached one-table list, reused because most entries change the same single table as the previous entry. */
  #singleTableList: readonly ChangedTable[] = []
  /** The offset of each event. Only the first `#eventCount` items are valid. */
  readonly #starts: number[] = []
  #eventCount = 0
  /** Caches the last table and its JSON overhead, because consecutive changes usually affect the same table. */
  #lastTable: ChangedTable | undefined
  #lastOverhead = 0
  /** An upper bound for the size of everything as JSON. Includes undone changes. */
  #jsonBytesMax = 0
  /** The cumulative JSON size after each event. Only computed if the changes may exceed the size limit. */
  #jsonBytes: number[] | undefined
  #overflowed = false
  /** Whether any event is of a kind that CDC does not report. */
  #hasNonCdcEvents = false

  constructor(bytesMax = CHANGE_MESSAGE_BYTES_MAX) {
    this.#bytesMax = bytesMax
  }

  /** The current position in the recording, to pass to `undo` or `rewind`. */
  get mark(): number {
    return this.#eventCount
  }

  /** Whether the changes were too large. Nothing more is recorded then. */
  get isOverflown(): boolean {
    return this.#overflowed
  }

  /** Call this for a change that is known to be too large. */
  overflow(): void {
    this.#overflowed = true
  }

  /**
   * Records an event that is not a row change. For the kind `json`, `text` is a JSON object that is sent to the CDC
   * endpoint verbatim.
   */
  note(kind: (typeof EVENT)['json' | 'schema' | 'reset'], text: string): void {
    if (this.#overflowed) return
    if (kind !== EVENT.json) this.#hasNonCdcEvents = true
    const length = Buffer.byteLength(text)
    this.#starts[this.#eventCount++] = this.#length
    this.#reserve(2 + LENGTH_BYTES + length)
    this.#buffer[this.#length++] = kind
    this.#buffer[this.#length++] = TYPE.text
    this.#length = this.#buffer.writeUInt32LE(length, this.#length)
    this.#length += this.#buffer.write(text, this.#length)
    this.#jsonBytesMax += length + 1
    this.end()
  }

  /** Begins a row change. The caller then writes the old rowid, the new rowid and all values, and calls {@link end}. */
  begin(kind: CapturedRow['kind'], table: ChangedTable, hasValues: boolean): void {
    if (kind === EVENT.copied) this.#hasNonCdcEvents = true
    this.#starts[this.#eventCount++] = this.#length
    let at = this.#tableCount - 1
    while (at >= 0 && this.#tables[at] !== table) at--
    if (at < 0) {
      at = this.#tableCount++
      this.#tables[at] = table
    }
    this.#reserve(3)
    const buffer = this.#scratch
    buffer[this.#length++] = hasValues ? kind : kind | WITHOUT_VALUES
    buffer[this.#length++] = at & 0xff
    buffer[this.#length++] = at >>> 8
    if (table !== this.#lastTable) {
      this.#lastTable = table
      this.#lastOverhead = overheadOf(table)
    }
    this.#jsonBytesMax += this.#lastOverhead
  }

  putNull(): void {
    this.#reserve(1)
    this.#scratch[this.#length++] = TYPE.null
  }

  putInteger(value: number | bigint): void {
    this.#reserve(1 + NUMBER_BYTES)
    this.#scratch[this.#length++] = TYPE.integer
    this.#length = this.#buffer.writeBigInt64LE(BigInt(value), this.#length)
  }

  putReal(value: number): void {
    this.#reserve(1 + NUMBER_BYTES)
    this.#scratch[this.#length++] = TYPE.real
    this.#length = this.#buffer.writeDoubleLE(value, this.#length)
  }

  /** Appends a UTF-8 string or a blob, taken from `length` bytes of `source`. */
  putBytes(type: number, source: Uint8Array, from: number, length: number): void {
    this.#reserve(1 + LENGTH_BYTES)
    this.#scratch[this.#length++] = type
    this.#length = this.#buffer.writeUInt32LE(length, this.#length)
    this.#put(source, from, length)
    this.#jsonBytesMax += JSON_CHARACTER_BYTES_MAX * length
  }

  /** Adds a row change whose values are already encoded in a range of `source`. */
  addRow(
    kind: CapturedRow['kind'],
    table: ChangedTable,
    source: Uint8Array,
    { from, length, textLength }: RowBytes,
    hasValues: boolean,
  ): void {
    this.begin(kind, table, hasValues)
    this.#put(source, from, length)
    this.#jsonBytesMax += JSON_CHARACTER_BYTES_MAX * textLength
    this.end()
  }

  /** Adds a row change with encoded values that {@link takeBack} returned earlier. */
  add(kind: CapturedRow['kind'], table: ChangedTable, values: Uint8Array, hasValues: boolean): void {
    this.begin(kind, table, hasValues)
    this.append(values)
    this.end()
  }

  /** Appends already encoded values. */
  append(values: Uint8Array): void {
    this.#put(values, 0, values.length)
    this.#jsonBytesMax += JSON_CHARACTER_BYTES_MAX * values.length
  }

  /** The current write offset in the buffer, to pass to {@link takeBack}. */
  get position(): number {
    return this.#length
  }

  /** Removes everything after a position, and returns it. */
  takeBack(position: number): Uint8Array {
    const values = this.#scratch.slice(position, this.#length)
    this.#length = position
    return values
  }

  /** Call this when the event is complete. */
  end(): void {
    if (this.#jsonBytesMax > this.#bytesMax) this.#measureJson()
  }

  /**
   * Measures the events' exact size as JSON. The size limit is defined in JSON bytes, and all replicas must agree on
   * whether it was exceeded.
   */
  #measureJson(): void {
    this.#jsonBytes ??= []
    const sizes = this.#jsonBytes
    while (sizes.length < this.#eventCount) {
      const from = this.#starts[sizes.length] as number // in bounds
      const to = sizes.length + 1 < this.#eventCount ? this.#starts[sizes.length + 1] : this.#length
      const bytes = this.#buffer.subarray(from, to)
      const [text] = eventJsonTexts({ tables: this.#tables, bytes })
      const total = (sizes.at(-1) ?? 0) + (text === undefined ? bytes.length : Buffer.byteLength(text) + 1)
      if (total > this.#bytesMax) {
        this.#overflowed = true
        this.undo(sizes.length)
        return
      }
      sizes.push(total)
    }
  }

  /** Discards the events recorded since `mark`. An overflow is still reported, even if the discarded events caused it. */
  undo(mark: number): void {
    if (mark < this.#eventCount) {
      this.#length = this.#starts[mark] as number // in bounds
      this.#eventCount = mark
    }
    if (this.#jsonBytes !== undefined) this.#jsonBytes.length = Math.min(mark, this.#jsonBytes.length)
  }

  /** Like `undo`, but rewinding to the start also clears an overflow. */
  rewind(mark: number): void {
    if (mark === 0) this.clear()
    else this.undo(mark)
  }

  clear(): void {
    this.#length = 0
    this.#eventCount = 0
    this.#jsonBytes = undefined
    this.#jsonBytesMax = 0
    this.#overflowed = false
    this.#hasNonCdcEvents = false
    this.#tableCount = 0
    if (this.#scratch.length > BUFFER_BYTES_KEPT) this.#moveTo(new Uint8Array(BUFFER_BYTES))
  }

  get isEmpty(): boolean {
    return this.#eventCount === 0 && !this.#overflowed
  }

  get missing(): string | undefined {
    if (!this.#overflowed) return undefined
    return `the changes of this log entry are missing: they exceed ${this.#bytesMax} bytes`
  }

  get tables(): readonly ChangedTable[] {
    return this.#overflowed ? NO_TABLES : this.#takenTables()
  }

  get memory(): Uint8Array {
    return this.#scratch
  }

  get length(): number {
    return this.#overflowed ? 0 : this.#length
  }

  get jsonBytesMax(): number {
    return this.#overflowed ? (this.missing?.length ?? 0) + JSON_EVENT_BYTES : this.#jsonBytesMax + 1
  }

  /** Returns a copy of the recorded changes, or undefined if there is nothing to report. */
  take(): CapturedChanges | undefined {
    if (this.isEmpty) return undefined
    const { tables, missing, length, jsonBytesMax } = this
    if (missing !== undefined) return { tables, bytes: new Uint8Array(0), length, jsonBytesMax, missing }
    const about = {
      tables,
      length,
      jsonBytesMax,
      count: this.#hasNonCdcEvents ? undefined : this.#eventCount,
    }
    if (length > SHARED_BYTES / 8) return { ...about, bytes: this.#scratch.slice(0, length) }
    const from = this.#share(length)
    return new SmallChanges(about, this.#shared, from)
  }

  #takenTables(): readonly ChangedTable[] {
    if (this.#tableCount === 1 && this.#tables[0] === this.#singleTableList[0]) return this.#singleTableList
    const taken = this.#tables.slice(0, this.#tableCount)
    if (taken.length === 1) this.#singleTableList = taken
    return taken
  }

  /** Copies the recorded bytes into the buffer that small changes share, and returns their offset in that buffer. */
  #share(length: number): number {
    if (this.#sharedLength + length > SHARED_BYTES) {
      this.#shared = new Uint8Array(SHARED_BYTES)
      this.#sharedLength = 0
    }
    const from = this.#sharedLength
    this.#sharedLength += length
    const shared = this.#shared
    const scratch = this.#scratch
    for (let i = 0; i < length; i++) shared[from + i] = scratch[i] as number // in bounds
    return from
  }

  #put(source: Uint8Array, from: number, length: number): void {
    this.#reserve(length)
    const buffer = this.#scratch
    const to = this.#length
    if (length > SHORT) buffer.set(source.subarray(from, from + length), to)
    else for (let i = 0; i < length; i++) buffer[to + i] = source[from + i] as number // in bounds
    this.#length = to + length
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#scratch.length) return
    const larger = new Uint8Array(Math.max(2 * this.#scratch.length, this.#length + bytes))
    larger.set(this.#scratch.subarray(0, this.#length))
    this.#moveTo(larger)
  }

  #moveTo(scratch: Uint8Array<ArrayBuffer>): void {
    this.#scratch = scratch
    this.#buffer = Buffer.from(scratch.buffer)
  }
}

function overheadOf(table: ChangedTable): number {
  let overhead = overheads.get(table)
  if (overhead === undefined) {
    const bytesOf = (name: string): number => JSON_CHARACTER_BYTES_MAX * Buffer.byteLength(name)
    const values = table.columns.reduce((sum, column) => sum + bytesOf(column) + JSON_VALUE_BYTES, 0)
    overhead = JSON_EVENT_BYTES + bytesOf(table.name) + 2 * values
    overheads.set(table, overhead)
  }
  return overhead
}

/** Reports the rows that statements change, for one instance of SQLite and its connection. */
export interface ChangeSource {
  /** The recorder that receives the changes. While it is undefined, nothing is recorded. */
  recorder: ChangeRecorder | undefined
  /** An error thrown while a change was being recorded. It did not stop SQLite's statement. */
  readonly failure: Error | undefined
  /**
   * Whether error reporting may depend on this connection's history. If a row violates several constraints, earlier
   * statements may then affect which violation SQLite reports.
   */
  readonly misreports: boolean
  /** Whether this source is SQLite's preupdate hook, which needs no preparation per statement and misses no changes. */
  readonly isHook: boolean
  /** Starts watching the existing tables on a new connection. */
  install(connection: Connection, watch: ChangeWatch): void
  /** Call this before each statement. */
  expect(connection: Connection, sql: string): void
  /** Call this before a transaction whose statements may replace rows. */
  expectReplace(connection: Connection): void
  /** Call this before a statement that changes tables, and {@link refresh} after it. */
  beforeSchema(connection: Connection, verb: string): void
  refresh(connection: Connection, watch: ChangeWatch): void
  /** Records all rows of a watched table. */
  recordRows(connection: Connection, name: string): void
}

/** Matches the REPLACE conflict clause. To be safe, it also matches false positives such as the `replace()` function. */
export const REPLACE = /replace/i
