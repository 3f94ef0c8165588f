/**
 * Encodes and decodes SQL commands as log entries. The format is the `Command` message of `proto/command.proto`, of the
 * kind `sql` or, above the first feature level, `leveled_sql`. The codec is handwritten for speed, because every
 * replica decodes every entry; a test compares it with the generated codec. The thread that commits entries decodes
 * only their head (`readSqlEntryHead`), and the thread that applies them decodes the rest.
 */
import { checkLevel, DETERMINISM_LEVEL, FIRST_LEVEL, SALT_LEVEL, SYSTEM_NAMESPACE } from '../../base/index.ts'
import { REQUEST_ID_BYTES, type RequestTag } from '../../raft/dedup/index.ts'
import { ByteReader, checkEnd, messageEnd, skipField, unreadableCommand } from '../bytes/byte-reader.ts'
import { ByteWriter } from '../bytes/byte-writer.ts'
import { PackedStatement, readParameter, writeParameter } from '../bytes/packed-statement.ts'
import { asTyped, isTyped, type RowCaller, rowCallerFromWire, rowCallerToWire } from '../portable/index.ts'
import { readDeviceUpload, writeDeviceUpload } from '../sync/upload-codec.ts'
import type { SqlCommand, SqlEntryItem, SqlMode, SqlParameter, SqlParts, SqlStatement } from '../types.ts'

export interface SqlEntry {
  readonly request: RequestTag
  readonly command: SqlCommand
}

/** The facts about an entry that are needed before it is applied. */
export interface SqlEntryHead {
  readonly timeMs: number
  readonly mode: SqlMode
  readonly requestId: string
  /** Whether the entry targets the `_system` database. */
  readonly isSystem: boolean
}

/** Protobuf tags, each a field number plus a wire type: 0 varint, 1 fixed64, 2 length-delimited, 5 fixed32. */
const COMMAND = {
  requestId: 0x0a,
  timeMs: 0x10,
  seed: 0x18,
  sinceIndex: 0x30,
  sql: 0x22,
  featureLevel: 0x50,
  leveledSql: 0x6a,
} as const
const REQUEST = {
  namespace: 0x0a,
  mode: 0x10,
  transaction: 0x18,
  statement: 0x22,
  stepsMax: 0x28,
  qualifyColumns: 0x30,
  caller: 0x3a,
  device: 0x42,
  countsWork: 0x48,
  valueBytesMax: 0x50,
  databaseBytesMax: 0x58,
  legacyPlan: 0x62,
  plan: 0x6a,
  parts: 0x72,
  isTrial: 0x78,
  diskBytesMax: 0x80,
  changedBytesMax: 0x88,
  isProvisional: 0x90,
} as const
const PARTS = { count: 0x08, stepsMax: 0x10 } as const
const CALLER = { id: 0x0a, claims: 0x12 } as const
const STATEMENT = { sql: 0x0a, positional: 0x12, named: 0x1a, sameSql: 0x20, isTyped: 0x28 } as const
const NAMED = { name: 0x0a, value: 0x12 } as const

/** The encoded namespace field with which a request for `_system` begins. */
const SYSTEM_FIELD = Uint8Array.of(
  REQUEST.namespace,
  SYSTEM_NAMESPACE.length,
  ...Buffer.from(SYSTEM_NAMESPACE),
)

/** The modes by their number. */
const MODES: readonly SqlMode[] = ['execute', 'query', 'request']
/** The maximum size of a SQL text that the decoder caches. */
const KEPT_TEXT_BYTES_MAX = 4096
const NO_NAMES: SqlStatement['named'] = Object.freeze({})

const writer = new ByteWriter()

export function encodeSqlEntry({ request, command }: SqlEntry): Uint8Array<ArrayBuffer> {
  writer.begin()
  writer.byte(COMMAND.requestId)
  writer.bytes(Buffer.from(request.id, 'latin1'))
  putCount(COMMAND.timeMs, command.timeMs)
  putCount(COMMAND.seed, command.seed)
  putCount(COMMAND.sinceIndex, request.since)
  const { featureLevel = FIRST_LEVEL } = command
  putCount(COMMAND.featureLevel, featureLevel)
  writer.byte(featureLevel === FIRST_LEVEL ? COMMAND.sql : COMMAND.leveledSql)
  const from = writer.open()
  putContent(command)
  putCount(REQUEST.stepsMax, command.stepsMax ?? 0)
  putCount(REQUEST.qualifyColumns, Number(command.qualifyColumns ?? false))
  if (command.caller !== undefined) putCaller(command.caller)
  if (command.device !== undefined) {
    writer.byte(REQUEST.device)
    const deviceFrom = writer.open()
    writeDeviceUpload(writer, command.device)
    writer.close(deviceFrom)
  }
  putCount(REQUEST.countsWork, Number(command.countsWork ?? false))
  putOptional(REQUEST.valueBytesMax, command.valueBytesMax)
  putOptional(REQUEST.databaseBytesMax, command.databaseBytesMax)
  if (typeof command.batch === 'string') putText(REQUEST.legacyPlan, command.batch)
  else if (command.batch !== undefined) {
    writer.byte(REQUEST.plan)
    writer.bytes(command.batch)
  }
  if (command.parts !== undefined) putParts(command.parts)
  putCount(REQUEST.isTrial, Number(command.isTrial ?? false))
  putOptional(REQUEST.diskBytesMax, command.diskBytesMax)
  putOptional(REQUEST.changedBytesMax, command.changedBytesMax)
  if (command.isProvisional) putOptional(REQUEST.isProvisional, 1)
  writer.close(from)
  return writer.take()
}

function putContent({
  namespace,
  mode,
  transaction,
  statements,
  featureLevel = FIRST_LEVEL,
}: SqlCommand): void {
  // Results are stored for deduplication, and older members would store them without types.
  const mayBeTyped = featureLevel >= DETERMINISM_LEVEL
  if (namespace !== '') putText(REQUEST.namespace, namespace)
  putCount(REQUEST.mode, MODES.indexOf(mode))
  putCount(REQUEST.transaction, Number(transaction))
  let before = ''
  for (const statement of statements) {
    putStatement(statement, before, mayBeTyped && isTyped(statement))
    before = statement.sql
  }
}

function putStatement({ sql, positional, named }: SqlStatement, before: string, hasTypes: boolean): void {
  writer.byte(REQUEST.statement)
  const from = writer.open()
  const isSame = sql !== '' && sql === before
  if (sql !== '' && !isSame) putText(STATEMENT.sql, sql)
  for (const parameter of positional) writeParameter(writer, STATEMENT.positional, parameter)
  for (const name in named) {
    writer.byte(STATEMENT.named)
    const namedFrom = writer.open()
    if (name !== '') putText(NAMED.name, name)
    writeParameter(writer, NAMED.value, named[name] as SqlParameter) // `name` is a key of `named`
    writer.close(namedFrom)
  }
  putCount(STATEMENT.sameSql, Number(isSame))
  putCount(STATEMENT.isTyped, Number(hasTypes))
  writer.close(from)
}

function putCaller(caller: RowCaller): void {
  const { id, claims } = rowCallerToWire(caller)
  writer.byte(REQUEST.caller)
  const from = writer.open()
  if (id !== '') putText(CALLER.id, id)
  if (claims !== '') putText(CALLER.claims, claims)
  writer.close(from)
}

function putParts({ counts, stepsMax }: SqlParts): void {
  writer.byte(REQUEST.parts)
  const from = writer.open()
  for (const count of counts) putOptional(PARTS.count, count)
  putOptional(PARTS.stepsMax, stepsMax)
  writer.close(from)
}

function putText(field: number, text: string): void {
  writer.byte(field)
  writer.text(text)
}

/** Writes a varint field, unless its value is 0, the protobuf default. */
function putCount(field: number, count: number): void {
  if (count !== 0) putOptional(field, count)
}

function putOptional(field: number, count: number | undefined): void {
  if (count === undefined) return
  writer.count(field)
  writer.count(count)
}

/** Decodes only the head of a SQL entry. Returns undefined for other kinds of entry. */
export function readSqlEntryHead(bytes: Uint8Array): SqlEntryHead | undefined {
  const reader = new ByteReader(bytes)
  let timeMs = 0
  let idAt = 0
  while (!reader.isAtEnd) {
    const field = reader.byte()
    switch (field) {
      case COMMAND.requestId:
        idAt = reader.at
        reader.skipBytes()
        break
      case COMMAND.timeMs:
        timeMs = reader.count()
        break
      case COMMAND.sql:
      case COMMAND.leveledSql: {
        const end = messageEnd(reader)
        const isSystem = reader.skipIf(SYSTEM_FIELD)
        const mode = readMode(reader, end)
        // The request id is only needed for reads.
        const requestId = mode === 'query' ? readId(new ByteReader(bytes, idAt)) : ''
        return { timeMs, mode, requestId, isSystem }
      }
      default:
        skipField(reader, field)
    }
  }
  return undefined
}

/** The namespace of a SQL entry, and the request id of a write, which is empty if it has none. */
export function readSqlEntryWrite(bytes: Uint8Array): { namespace: string; requestId: string | undefined } {
  const reader = new ByteReader(bytes)
  const namespace = readSqlEntryNamespace(bytes) ?? ''
  if (readSqlEntryHead(bytes)?.mode === 'query') return { namespace, requestId: undefined }
  return { namespace, requestId: reader.byte() === COMMAND.requestId ? reader.latin1() : '' }
}

/**
 * Decodes only a SQL entry's namespace. Returns undefined for other kinds of entry. This is separate from
 * `readSqlEntryHead`, whose callers on the apply path do not need the namespace.
 */
export function readSqlEntryNamespace(bytes: Uint8Array): string | undefined {
  const reader = new ByteReader(bytes)
  while (!reader.isAtEnd) {
    const field = reader.byte()
    if (field === COMMAND.sql || field === COMMAND.leveledSql) {
      const end = messageEnd(reader)
      return reader.at < end && reader.byte() === REQUEST.namespace ? reader.text() : undefined
    }
    skipField(reader, field)
  }
  return undefined
}

/**
 * Finds the request's mode. Fields are in numeric order, so the scan can stop early. An absent field means 0, which is
 * `execute`.
 */
function readMode(reader: ByteReader, end: number): SqlMode {
  while (reader.at < end) {
    const field = reader.byte()
    if (field === REQUEST.mode) return modeOf(reader.count())
    if (field > REQUEST.mode) break
    skipField(reader, field)
  }
  return 'execute'
}

/**
 * A mutable command that the decoder fills in place, because copying an object with a spread costs more than decoding
 * it.
 */
type Decoding = { -readonly [Field in keyof SqlCommand]: SqlCommand[Field] }

/** Decodes SQL entries. Caches the last SQL text, because most entries repeat it. */
export class SqlEntryDecoder {
  readonly #isLazy: boolean
  #sql = ''
  /** The last SQL text, length-prefixed. Initially the empty string. */
  #sqlBytes: Uint8Array = Uint8Array.of(0)

  /** With `isLazy`, parameters are decoded on demand, so the entry's bytes must not change until then. @default false */
  constructor({ isLazy = false }: { readonly isLazy?: boolean } = {}) {
    this.#isLazy = isLazy
  }

  /**
   * Decodes an entry. Throws if no released version could have written these bytes, which is fatal for the replica. For
   * `isAgeless`, see {@link SqlEntryItem}.
   */
  decode(bytes: Uint8Array, isAgeless = false): SqlEntry {
    const reader = new ByteReader(bytes)
    let id: string | undefined
    let timeMs = 0
    let seed = 0
    let since = 0
    let featureLevel = FIRST_LEVEL
    let command: Decoding | undefined
    while (!reader.isAtEnd) {
      const field = reader.byte()
      switch (field) {
        case COMMAND.requestId:
          id = readId(reader)
          break
        case COMMAND.timeMs:
          timeMs = reader.count()
          break
        case COMMAND.seed:
          seed = reader.count()
          break
        case COMMAND.sinceIndex:
          since = reader.count()
          break
        case COMMAND.featureLevel:
          featureLevel = checkLevel(reader.count())
          break
        case COMMAND.sql:
        case COMMAND.leveledSql:
          command = this.#request(reader)
          break
        default:
          skipField(reader, field)
      }
    }
    if (command === undefined || id === undefined) throw unreadableCommand()
    command.timeMs = timeMs
    command.seed = seed
    command.featureLevel = featureLevel
    if (featureLevel >= SALT_LEVEL) command.salt = id
    return { request: { id, since, timeMs: isAgeless ? 0 : timeMs }, command }
  }

  #request(reader: ByteReader): Decoding {
    const statements: SqlStatement[] = []
    const command: Decoding = {
      namespace: '',
      mode: 'execute',
      transaction: false,
      statements,
      stepsMax: 0,
      qualifyColumns: false,
      timeMs: 0,
      seed: 0,
    }
    const end = messageEnd(reader)
    while (reader.at < end) {
      const field = reader.count()
      switch (field) {
        case REQUEST.namespace:
          command.namespace = reader.text()
          break
        case REQUEST.mode:
          command.mode = modeOf(reader.count())
          break
        case REQUEST.transaction:
          command.transaction = reader.count() !== 0
          break
        case REQUEST.statement:
          statements.push(this.#next(reader, statements.at(-1)?.sql ?? ''))
          break
        case REQUEST.stepsMax:
          command.stepsMax = reader.count()
          break
        case REQUEST.qualifyColumns:
          command.qualifyColumns = reader.count() !== 0
          break
        case REQUEST.caller:
          command.caller = readCaller(reader)
          break
        case REQUEST.device:
          command.device = readDeviceUpload(reader)
          break
        case REQUEST.countsWork:
          command.countsWork = reader.count() !== 0
          break
        case REQUEST.legacyPlan:
          command.batch = reader.text()
          break
        case REQUEST.plan:
          command.batch = reader.bytes()
          break
        case REQUEST.parts:
          command.parts = readParts(reader)
          break
        case REQUEST.isProvisional:
          command.isProvisional = reader.count() !== 0
          break
        case REQUEST.isTrial:
          command.isTrial = reader.count() !== 0
          break
        case REQUEST.valueBytesMax:
          command.valueBytesMax = reader.count()
          break
        case REQUEST.diskBytesMax:
          command.diskBytesMax = reader.count()
          break
        case REQUEST.changedBytesMax:
          command.changedBytesMax = reader.count()
          break
        case REQUEST.databaseBytesMax:
          command.databaseBytesMax = reader.count()
          break
        default:
          skipField(reader, field & 7) // the whole tag has been read
      }
    }
    checkEnd(reader, end)
    return command
  }

  #next(reader: ByteReader, before: string): SqlStatement {
    return (this.#isLazy ? this.#packed(reader, before) : undefined) ?? this.#statement(reader, before)
  }

  /**
   * Reads a statement, leaving its parameters encoded. Returns undefined without advancing the reader if the statement
   * has anything besides SQL and positional parameters.
   */
  #packed(reader: ByteReader, before: string): SqlStatement | undefined {
    const start = reader.at
    const end = messageEnd(reader)
    let sql = ''
    if (reader.at < end && reader.next === STATEMENT.sql) {
      reader.skip(1)
      sql = this.#text(reader)
    }
    const from = reader.at
    let count = 0
    for (; reader.at < end && reader.next === STATEMENT.positional; count++) {
      reader.skip(1)
      reader.skipBytes()
    }
    const to = reader.at
    if (to < end && reader.next === STATEMENT.sameSql) {
      reader.skip(1)
      if (reader.count() !== 0) sql = before
    }
    if (reader.at === end) return new PackedStatement(sql, reader, { from, to, count })
    reader.back(start)
    return undefined
  }

  #statement(reader: ByteReader, before: string): SqlStatement {
    let sql = ''
    const positional: SqlParameter[] = []
    let hasTypes = false
    let named: [string, SqlParameter][] | undefined
    const end = messageEnd(reader)
    while (reader.at < end) {
      const field = reader.byte()
      switch (field) {
        case STATEMENT.sql:
          sql = this.#text(reader)
          break
        case STATEMENT.positional:
          positional.push(readParameter(reader))
          break
        case STATEMENT.named:
          named ??= []
          named.push(readNamed(reader))
          break
        case STATEMENT.isTyped:
          hasTypes = reader.count() !== 0
          break
        case STATEMENT.sameSql:
          if (reader.count() !== 0) sql = before
          break
        default:
          skipField(reader, field)
      }
    }
    checkEnd(reader, end)
    const statement = { sql, positional, named: named === undefined ? NO_NAMES : Object.fromEntries(named) }
    return hasTypes ? asTyped(statement) : statement
  }

  /**
   * Reads a SQL text, and returns the previous string instance if the text is the same. SQL texts are used as map keys,
   * and a lookup with the same instance is faster, because it skips comparing characters.
   */
  #text(reader: ByteReader): string {
    if (reader.skipIf(this.#sqlBytes)) return this.#sql
    const from = reader.at
    const sql = reader.text()
    if (reader.at - from <= KEPT_TEXT_BYTES_MAX) {
      this.#sql = sql
      this.#sqlBytes = reader.copy(from)
    }
    return sql
  }
}

function readCaller(reader: ByteReader): RowCaller {
  let id = ''
  let claims = ''
  const end = messageEnd(reader)
  while (reader.at < end) {
    const field = reader.byte()
    if (field === CALLER.id) id = reader.text()
    else if (field === CALLER.claims) claims = reader.text()
    else skipField(reader, field)
  }
  checkEnd(reader, end)
  return rowCallerFromWire({ id, claims })
}

function readParts(reader: ByteReader): SqlParts {
  const parts: { counts: number[]; stepsMax?: number } = { counts: [] }
  const end = messageEnd(reader)
  while (reader.at < end) {
    const field = reader.byte()
    if (field === PARTS.count) parts.counts.push(reader.count())
    else if (field === PARTS.stepsMax) parts.stepsMax = reader.count()
    else skipField(reader, field)
  }
  checkEnd(reader, end)
  return parts
}

function readNamed(reader: ByteReader): [string, SqlParameter] {
  let name = ''
  let value: SqlParameter = null
  const end = messageEnd(reader)
  while (reader.at < end) {
    const field = reader.byte()
    if (field === NAMED.name) name = reader.text()
    else if (field === NAMED.value) value = readParameter(reader)
    else skipField(reader, field)
  }
  checkEnd(reader, end)
  return [name, value]
}

function readId(reader: ByteReader): string {
  const id = reader.latin1()
  if (id.length !== REQUEST_ID_BYTES) throw unreadableCommand()
  return id
}

function modeOf(number: number): SqlMode {
  const mode = MODES[number]
  if (mode === undefined) throw unreadableCommand()
  return mode
}
