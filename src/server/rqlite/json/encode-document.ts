/**
 * Encodes the responses of /db/execute, /db/query and /db/request. This is a hot path: JSON text is built directly, in
 * chunks, so that a large result neither blocks the main thread nor is held in memory twice.
 */
import type { SqlResult, SqlValue } from '../../../sql/index.ts'
import { columnEncoder, isPlainJson, largeValuePieces, type ValueEncoder } from './encode-value.ts'

export interface DocumentOptions {
  /** The endpoint. It determines how errors and empty statements are encoded in `associative` mode. */
  readonly mode: 'execute' | 'query' | 'request'
  readonly associative: boolean
  readonly timings: boolean
  readonly blobArray: boolean
  readonly errorDetails?: boolean
  /** `v1` and `v2` select one of the two fields of an error. @default both */
  readonly errors?: string | undefined
  /** The Raft log index to report. Omitted from the response if undefined or 0. */
  readonly raftIndex: number | undefined
  /** The request's duration in seconds. Reported if `timings` is set. */
  readonly time: number
}

type Rows = Extract<SqlResult, { kind: 'rows' }>

/**
 * The approximate length of a response chunk, in characters. Pretty-printed output is rechunked to this length, because
 * indentation can multiply its size.
 */
const PIECE_LENGTH = 64 * 1024

/** Yields the JSON response in one or more chunks. Fields are in rqlite's order. */
export function* encodeDocument(results: readonly SqlResult[], options: DocumentOptions): Generator<string> {
  let text = '{"results":['
  for (const [i, result] of results.entries()) {
    if (i > 0) text += ','
    if (result.kind !== 'rows') text += other(result, options)
    else if (!options.associative && result.values[0]?.length && isPlainJson(result)) {
      const { columns, types, values, time } = result
      text += JSON.stringify({ columns, types, values, time: options.timings ? time : undefined })
    } else {
      for (const piece of options.associative ? associativeRows(result, options) : rows(result, options)) {
        text += piece
        if (text.length < PIECE_LENGTH) continue
        yield text
        text = ''
      }
    }
    if (text.length < PIECE_LENGTH) continue
    yield text
    text = ''
  }
  text += ']'
  if (options.timings) text += `,"time":${options.time}`
  if (options.raftIndex) text += `,"raft_index":${options.raftIndex}`
  yield `${text}}`
}

/** Encodes the response to a request that failed as a whole. */
export function encodeFailure(message: string): string {
  return `{"results":[],"error":${JSON.stringify(message)}}`
}

/** Encodes the response to a queued write, whose result is not known yet. */
export function encodeQueued(sequenceNumber: bigint, time: number | undefined): string {
  const timing = time === undefined ? '' : `"time":${time},`
  return `{"results":[],${timing}"sequence_number":${sequenceNumber}}`
}

function* rows(result: Rows, options: DocumentOptions): Generator<string> {
  const members = object()
  if (result.columns.length > 0) {
    members.add('columns', JSON.stringify(result.columns))
    members.add('types', JSON.stringify(result.types))
    if (result.values.length > 0) {
      const cells = result.types.map((type, index) => ({
        before: index === 0 ? '' : ',',
        index,
        encode: columnEncoder(type, options.blobArray),
      }))
      yield* list(members, 'values', result.values, { open: '[', cells, close: ']' }, options.blobArray)
    }
  }
  if (options.timings) members.add('time', String(result.time))
  yield members.end()
}

function* associativeRows(result: Rows, options: DocumentOptions): Generator<string> {
  const members = object()
  const columns = associativeColumns(result, options.blobArray)
  if (columns.length > 0)
    members.add('types', `{${columns.map((column) => column.key + column.type).join(',')}}`)
  const cells = columns.map(({ key, index, encode }, i) => ({
    before: (i === 0 ? '' : ',') + key,
    index,
    encode,
  }))
  const values = columns.length > 0 ? result.values : []
  yield* list(members, 'rows', values, { open: '{', cells, close: '}' }, options.blobArray)
  if (options.timings) members.add('time', String(result.time))
  yield members.end()
}

/** The template for encoding one row. */
interface RowForm {
  readonly open: string
  readonly cells: readonly {
    readonly before: string
    readonly index: number
    readonly encode: ValueEncoder
  }[]
  readonly close: string
}

/**
 * Appends a field `name`, holding the array of rows, to the partial JSON object `members`, and yields the text in
 * chunks. A single row or value can be as large as a whole result, so it too may span chunks.
 */
function* list(
  members: ObjectText,
  name: string,
  values: Rows['values'],
  { open, cells, close }: RowForm,
  blobArray: boolean,
): Generator<string> {
  members.add(name, '[')
  let text = members.take()
  let separator = ''
  for (const row of values) {
    text += separator + open
    separator = ','
    for (const { before, index, encode } of cells) {
      const value = row[index]!
      const pieces = largeValuePieces(value, blobArray)
      if (pieces === undefined) text += before + encode(value)
      else {
        text += before
        for (const piece of pieces) {
          text += piece
          if (text.length < PIECE_LENGTH) continue
          yield text
          text = ''
        }
      }
      if (text.length < PIECE_LENGTH) continue
      yield text
      text = ''
    }
    text += close
  }
  yield `${text}]`
}

interface AssociativeColumn {
  readonly index: number
  /** The name as JSON text, with a colon. */
  readonly key: string
  readonly type: string
  readonly encode: (value: SqlValue) => string
}

/** The columns of an associative result, sorted bytewise by name. If several have the same name, the last one wins. */
function associativeColumns(result: Rows, blobArray: boolean): AssociativeColumn[] {
  const lastOf = new Map(result.columns.map((name, index) => [name, index]))
  return [...lastOf]
    .sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    .map(([name, index]) => {
      const type = result.types[index] ?? ''
      return {
        index,
        key: `${JSON.stringify(name)}:`,
        type: JSON.stringify(type),
        encode: columnEncoder(type, blobArray),
      }
    })
}

/** Encodes a result that has no rows. */
function other(result: Exclude<SqlResult, Rows>, options: DocumentOptions): string {
  const { associative, mode, timings } = options
  const members = object()
  if (result.kind === 'error') {
    if (associative && mode === 'query') members.add('rows', '[]')
    const { message, details } = result
    const extended = details?.extendedCode
    const sqlite = extended ? { code: extended & 0xff, extended_code: extended } : undefined
    if (options.errors !== 'v2') members.add('error', JSON.stringify(message))
    if (options.errors !== 'v1') members.add('error_v2', JSON.stringify({ message, sqlite }))
    if (options.errorDetails && result.details) members.add('error_details', JSON.stringify(result.details))
    return members.end()
  }
  if (result.kind === 'write') {
    if (result.lastInsertId) members.add('last_insert_id', String(result.lastInsertId))
    if (result.rowsAffected) members.add('rows_affected', String(result.rowsAffected))
  }
  if (timings) members.add('time', String(result.time))
  if (associative) members.add('rows', mode === 'query' ? '[]' : 'null')
  return members.end()
}

/** A JSON object builder that inserts the commas, and can be flushed in parts. */
interface ObjectText {
  add(key: string, json: string): void
  take(): string
  end(): string
}

function object(): ObjectText {
  let text = '{'
  let separator = ''
  const take = () => {
    const taken = text
    text = ''
    return taken
  }
  return {
    add(key, json) {
      text += `${separator}"${key}":${json}`
      separator = ','
    },
    take,
    end: () => `${take()}}`,
  }
}

/**
 * Indents compact JSON by four spaces, as Go's `json.MarshalIndent` does. Input chunks may end between tokens or inside
 * a string, but not inside an escape sequence.
 */
export function* indentJson(pieces: Iterable<string>): Generator<string> {
  let depth = 0
  // True just after an opening bracket. The line break is deferred, so that `[]` and `{}` stay on one line.
  let opened = false
  let inString = false
  const newline = () => `\n${'    '.repeat(depth)}`
  for (const piece of pieces) {
    let text = ''
    for (let i = 0; i < piece.length; i++) {
      if (text.length >= PIECE_LENGTH) {
        yield text
        text = ''
      }
      const character = piece[i]!
      if (inString || character === '"') {
        if (opened) text += newline()
        opened = false
        const quote = closingQuote(piece, inString ? i : i + 1)
        inString = quote === undefined // the string continues in the next chunk
        const end = quote === undefined ? piece.length : quote + 1
        text += piece.slice(i, end)
        i = end - 1
        continue
      }
      if (character === ']' || character === '}') {
        depth--
        text += opened ? character : newline() + character
        opened = false
        continue
      }
      if (opened) text += newline()
      opened = character === '[' || character === '{'
      if (opened) depth++
      if (character === ',') text += `,${newline()}`
      else if (character === ':') text += ': '
      else text += character
    }
    yield text
  }
}

/** The offset of a JSON string's closing quote, searching from `start` inside the string. Undefined if there is none. */
function closingQuote(text: string, start: number): number | undefined {
  for (let from = start; ; ) {
    const quote = text.indexOf('"', from)
    if (quote < 0) return undefined
    let content = quote
    while (content > start && text[content - 1] === '\\') content--
    if ((quote - content) % 2 === 0) return quote
    from = quote + 1
  }
}
