/** A compiled statement: takes parameters and returns rows. */
import { type ByteReader, messageEnd } from '../bytes/byte-reader.ts'
import { PackedStatement, readParameter, VALUE_FIELD } from '../bytes/packed-statement.ts'
import { StatementError } from '../errors.ts'
import { SQL_RESULT_BYTES_MAX } from '../limits.ts'
import { exactText, RawText, type RowValue } from '../portable/index.ts'
import type { SqlParameter, SqlStatement, SqlValue } from '../types.ts'
import type { ExecutionGuard } from './execution-guard.ts'
import { maxBytes, type RawConnection } from './raw-connection.ts'

const OK = 0
/**
 * Destructor arguments for binding a value. TRANSIENT makes SQLite copy the value. With STATIC, the value must stay
 * unchanged until the parameters are cleared.
 */
const TRANSIENT = -1
const STATIC = 0
const INTEGER = 1
const REAL = 2
const TEXT = 3
const BLOB = 4
const STORAGE_CLASSES = ['', 'integer', 'real', 'text', 'blob', '']

const INT32_MAX = 0x7fff_ffff
const INT32_MIN = -0x8000_0000
const INT64_MAX = 0x7fff_ffff_ffff_ffffn
const INT64_MIN = -0x8000_0000_0000_0000n
/** The overhead counted for each value in a result, in addition to its text or blob content. */
const VALUE_BYTES = 8

export class Statement {
  /** Whether to hide the memory addresses of virtual tables in EXPLAIN output, because they differ between replicas. */
  hidesAddresses = false
  readonly #connection: RawConnection
  readonly #pointer: number
  #isKept = false
  #parameterCount: number | undefined
  #rowBytes = 0

  constructor(connection: RawConnection, pointer: number) {
    this.#connection = connection
    this.#pointer = pointer
  }

  /** Number of placeholders, including skipped numbers (`?3` alone makes three). */
  get parameterCount(): number {
    this.#parameterCount ??= this.#connection.instance.api._sqlite3_bind_parameter_count(this.#pointer)
    return this.#parameterCount
  }

  /** Returns each placeholder's name, including its prefix, or undefined for a bare `?`. */
  parameterNames(): (string | undefined)[] {
    const { api, memory } = this.#connection.instance
    return Array.from({ length: this.parameterCount }, (_, i) => {
      const name = api._sqlite3_bind_parameter_name(this.#pointer, i + 1)
      return name === 0 ? undefined : memory.string(name)
    })
  }

  /** The number of result columns, or 0 if the statement returns no rows. Only reliable after the first step. */
  get columnCount(): number {
    return this.#connection.instance.api._sqlite3_column_count(this.#pointer)
  }

  /**
   * Binds named parameters, then fills the remaining placeholders with positional parameters, starting at index `from`.
   * Returns the number of positional parameters used. Placeholders without a value are NULL.
   */
  bind(statement: SqlStatement, from: number): number {
    const count = this.parameterCount
    if (count === 0) return 0
    if (from === 0 && statement instanceof PackedStatement && this.#bindPacked(statement, TRANSIENT)) {
      return Math.min(count, statement.count)
    }
    const { positional, named } = statement
    if (hasNone(named)) return this.#bindInOrder(positional, from)
    const taken = this.placeholdersOf(named)
    for (const [index, value] of taken) this.#bindOne(index, value)
    let next = from
    for (let index = 1; index <= count && next < positional.length; index++) {
      if (taken.has(index)) continue
      this.#bindOne(index, positional[next++] as SqlParameter) // in bounds
    }
    return next - from
  }

  /**
   * Like `bind`, but SQLite does not copy strings. The statement must run and be released before anything else uses the
   * connection.
   */
  bindBriefly(statement: PackedStatement): void {
    if (!this.#bindPacked(statement, STATIC)) this.bind(statement, 0)
  }

  /** Binds directly from the encoded entry. Returns false if the values must be decoded and bound one by one instead. */
  #bindPacked(statement: PackedStatement, destructor: number): boolean {
    const { from, to, reader } = statement
    const toAddress = this.#connection.stage(reader.source, from, to)
    if (toAddress === undefined) return false
    const count = Math.min(this.parameterCount, statement.count)
    const texts = { toAddress, destructor }
    for (let index = 1; index <= count; index++) {
      reader.skip(1) // the field tag
      const code = this.#bindNext(index, reader, texts)
      if (code === undefined) return false
      if (code !== OK) this.#connection.fail(code)
    }
    return true
  }

  #bindNext(
    index: number,
    reader: ByteReader,
    { toAddress, destructor }: { readonly toAddress: number; readonly destructor: number },
  ): number | undefined {
    const start = reader.at
    const end = messageEnd(reader)
    const kind = reader.at < end ? reader.next : 0
    if (kind !== VALUE_FIELD.text && kind !== VALUE_FIELD.blob) {
      reader.back(start)
      const value = readParameter(reader)
      // A string or blob reaches this point only if it follows an unknown protobuf field from a later version. Binding
      // it here would overwrite the values already copied to scratch memory, so fall back to the slow path.
      if (typeof value === 'string' || value instanceof Uint8Array) return undefined
      return this.#bindValue(index, value)
    }
    reader.skip(1)
    const length = reader.count()
    const address = reader.skip(length) + toAddress
    if (reader.at !== end) return undefined
    const { api } = this.#connection.instance
    return kind === VALUE_FIELD.text
      ? api._sqlite3_bind_text(this.#pointer, index, address, length, destructor)
      : api._sqlite3_bind_blob(this.#pointer, index, address, length, destructor)
  }

  #bindInOrder(positional: SqlStatement['positional'], from: number): number {
    const count = Math.min(this.parameterCount, positional.length - from)
    for (let i = 0; i < count; i++) this.#bindOne(i + 1, positional[from + i] as SqlParameter) // in bounds
    return Math.max(count, 0)
  }

  /** Maps the index of each placeholder that matches a named parameter to that parameter's value. */
  placeholdersOf(named: SqlStatement['named']): Map<number, SqlParameter> {
    const values = new Map<number, SqlParameter>()
    for (const [name, value] of Object.entries(named)) {
      for (const index of this.#placeholders(name)) values.set(index, value)
    }
    return values
  }

  get isReadOnly(): boolean {
    return this.#connection.instance.api._sqlite3_stmt_readonly(this.#pointer) !== 0
  }

  /** Advances the statement. Returns true if it produced a row. */
  step(guard?: ExecutionGuard): boolean {
    return this.#connection.step(this.#pointer, guard)
  }

  /** Marks the statement as cached, so that `release` resets it instead of finalizing it. */
  keep(): void {
    this.#isKept = true
  }

  /** Resets a cached statement and clears its parameters, or finalizes an uncached one. */
  release(): void {
    if (this.#isKept) this.#connection.reset(this.#pointer)
    else this.finalize()
  }

  finalize(): void {
    this.#connection.finalize(this.#pointer)
  }

  columnNames(): string[] {
    return this.#names(this.#connection.instance.api._sqlite3_column_name).map((name) => name ?? '')
  }

  /** Each result column's type as written in CREATE TABLE, or undefined for an expression. */
  declaredTypes(): (string | undefined)[] {
    return this.#names(this.#connection.instance.api._sqlite3_column_decltype)
  }

  /** Stops copying once the names are longer than any result can be. */
  #names(find: (statement: number, column: number) => number): (string | undefined)[] {
    let length = 0
    return this.#columns((column) => {
      const pointer = find(this.#pointer, column)
      if (pointer === 0 || length > SQL_RESULT_BYTES_MAX) return undefined
      const name = this.#connection.instance.memory.name(pointer)
      length += name.length
      return name
    })
  }

  /** The type of each value in the current row: `integer`, `real`, `text`, `blob`, or "" for NULL. */
  storageClasses(): string[] {
    return this.#columns((column) => this.storageClass(column))
  }

  storageClass(column: number): string {
    const { api } = this.#connection.instance
    return STORAGE_CLASSES[api._sqlite3_column_type(this.#pointer, column)] ?? ''
  }

  /** A value of the current row. */
  value(column: number): SqlValue {
    return this.#value(column, Infinity, Infinity)
  }

  /** Returns a text column of the current row as a view of its UTF-8 bytes in SQLite's memory. Do not retain the view. */
  textBytes(column: number): Buffer {
    const { api, memory } = this.#connection.instance
    const from = api._sqlite3_column_text(this.#pointer, column)
    const length = api._sqlite3_column_bytes(this.#pointer, column)
    return memory.bytes.subarray(from, from + length)
  }

  /**
   * Reads the current row. Blobs beyond its first `bytesMax` bytes are skipped, because reading one could force SQLite
   * to materialize it. Values beyond `copiedMax` are read and measured, but not copied. Both become NULL.
   */
  row(bytesMax = Infinity, copiedMax = Infinity): SqlValue[] {
    this.#rowBytes = 0
    return this.#columns((column) => this.#value(column, bytesMax, copiedMax))
  }

  /**
   * The current row. A REAL with an integer value, such as 2.0, is returned as `{ real }` to distinguish it from an
   * INTEGER.
   */
  exactRow(bytesMax = Infinity, copiedMax = Infinity): RowValue[] {
    const { api } = this.#connection.instance
    this.#rowBytes = 0
    return this.#columns((column) => {
      const value = this.#value(column, bytesMax, copiedMax)
      const isReal = Number.isSafeInteger(value) && api._sqlite3_column_type(this.#pointer, column) === REAL
      return isReal ? { real: value as number } : value
    })
  }

  /** Like `exactRow`, but also preserves invalid UTF-8, for local replicas. */
  syncedRow(): RowValue[] {
    return this.exactRow().map((value, column) =>
      typeof value === 'string' ? exactText(value, () => this.textBytes(column)) : value,
    )
  }

  /** Size of the last row, measured in the same way on every replica. */
  get rowBytes(): number {
    return this.#rowBytes
  }

  /** Measures a row without reading it. */
  measureRow(): number {
    const { api } = this.#connection.instance
    this.#rowBytes = 0
    if (this.hidesAddresses) this.row() // hide addresses first: even their lengths vary by replica
    const count = this.hidesAddresses ? 0 : this.columnCount
    for (let column = 0; column < count; column++) {
      const type = api._sqlite3_column_type(this.#pointer, column)
      const length = type === TEXT || type === BLOB ? api._sqlite3_column_bytes(this.#pointer, column) : 0
      this.#rowBytes += VALUE_BYTES + length
    }
    return this.#rowBytes
  }

  #columns<T>(read: (column: number) => T): T[] {
    const count = this.columnCount
    const list = new Array<T>(count) // `push` would reserve room for 17 values
    for (let column = 0; column < count; column++) list[column] = read(column)
    return list
  }

  #value(column: number, bytesMax: number, copiedMax: number): SqlValue {
    const { api } = this.#connection.instance
    this.#rowBytes += VALUE_BYTES
    switch (api._sqlite3_column_type(this.#pointer, column)) {
      case INTEGER: {
        const approximately = api._sqlite3_column_double(this.#pointer, column)
        return Number.isSafeInteger(approximately)
          ? approximately
          : api._sqlite3_column_int64(this.#pointer, column)
      }
      case REAL:
        return api._sqlite3_column_double(this.#pointer, column)
      case TEXT:
        return this.#text(column, copiedMax)
      case BLOB:
        return this.#blob(column, bytesMax, copiedMax)
      default:
        return null
    }
  }

  #blob(column: number, bytesMax: number, copiedMax: number): SqlValue {
    const { api, memory } = this.#connection.instance
    const length = api._sqlite3_column_bytes(this.#pointer, column)
    this.#rowBytes += length
    if (this.#rowBytes > bytesMax) return null
    const from = api._sqlite3_column_blob(this.#pointer, column)
    if (from === 0 && length > 0) this.#connection.noMemory()
    if (this.#rowBytes > copiedMax) return null
    const blob = new Uint8Array(length)
    blob.set(memory.bytes.subarray(from, from + length))
    return blob
  }

  #text(column: number, copiedMax: number): string | null {
    const { api, memory } = this.#connection.instance
    const from = api._sqlite3_column_text(this.#pointer, column)
    if (from === 0) this.#connection.noMemory()
    const length = api._sqlite3_column_bytes(this.#pointer, column)
    if (this.hidesAddresses && memory.bytes.toString('latin1', from, from + 5) === 'vtab:') return 'vtab:'
    this.#rowBytes += length
    return this.#rowBytes > copiedMax ? null : memory.bytes.toString('utf8', from, from + length)
  }

  /** Returns the indexes of the placeholders for a parameter name: `n` matches any of `:n`, `@n` and `$n`. */
  #placeholders(name: string): number[] {
    if (!/^\p{L}/u.test(name)) throw new StatementError('name must begin with a letter')
    const { api, memory } = this.#connection.instance
    const text = this.#connection.reserve(maxBytes(name) + 2)
    return [':', '@', '$']
      .map((prefix) => {
        memory.writeString(text, prefix + name)
        return api._sqlite3_bind_parameter_index(this.#pointer, text)
      })
      .filter((index) => index > 0)
  }

  #bindOne(index: number, parameter: SqlParameter): void {
    const code = this.#bindValue(index, parameter)
    if (code !== OK) this.#connection.fail(code)
  }

  #bindValue(index: number, parameter: SqlParameter): number {
    const { api, memory } = this.#connection.instance
    switch (typeof parameter) {
      case 'number':
        return Number.isSafeInteger(parameter)
          ? this.#bindInteger(index, parameter)
          : api._sqlite3_bind_double(this.#pointer, index, parameter)
      case 'bigint':
        return this.#bindInteger(index, parameter)
      case 'boolean':
        return api._sqlite3_bind_int(this.#pointer, index, parameter ? 1 : 0)
      case 'string': {
        const text = this.#connection.reserve(maxBytes(parameter) + 1)
        const length = memory.writeString(text, parameter)
        return api._sqlite3_bind_text(this.#pointer, index, text, length, TRANSIENT)
      }
    }
    if (parameter === null) return OK // unbound parameters are NULL
    if (!(parameter instanceof Uint8Array))
      return api._sqlite3_bind_double(this.#pointer, index, parameter.real)
    const blob = this.#connection.reserve(parameter.length)
    memory.bytes.set(parameter, blob)
    const bind = parameter instanceof RawText ? api._sqlite3_bind_text : api._sqlite3_bind_blob
    return bind(this.#pointer, index, blob, parameter.length, TRANSIENT)
  }

  #bindInteger(index: number, integer: number | bigint): number {
    const { api } = this.#connection.instance
    if (integer >= INT32_MIN && integer <= INT32_MAX) {
      return api._sqlite3_bind_int(this.#pointer, index, Number(integer))
    }
    if (integer < INT64_MIN || integer > INT64_MAX)
      throw new StatementError(`integer out of range: ${integer}`)
    return typeof integer === 'bigint'
      ? api._sqlite3_bind_int64(this.#pointer, index, integer)
      : api._debros_bind_integer(this.#pointer, index, integer)
  }
}

function hasNone(named: SqlStatement['named']): boolean {
  for (const _ in named) return false
  return true
}
