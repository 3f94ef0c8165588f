/**
 * Maps the rows of a CSV file to a table, as `.import` of SQLite's shell does: a new table gets its columns
 * from the first row, and all values are text, which the columns of the table then convert.
 *
 * Spreadsheets add titles, empty rows and empty columns, and leave out values at the end of a row. Unambiguous input is
 * accepted. For anything else, an error names the line, and nothing is imported.
 */
import { DebrosError } from '../../base/index.ts'
import { quoteIdentifier, quoteString } from './quote.ts'

/** The maximum row length. A longer row is assumed to have an unterminated quote. */
const ROW_CHARS_MAX = 64 * 1024 * 1024

/** The `csv-parse` options that the shell and the console use, except for the separator. */
export const CSV_OPTIONS = {
  info: true,
  relax_column_count: true,
  /** Allows a quote inside an unquoted field, as in 5" for five inches. */
  relax_quotes: true,
  max_record_size: ROW_CHARS_MAX,
  record_delimiter: ['\r\n', '\n', '\r'],
  cast: (text: string, { quoting }: { readonly quoting: boolean }): CsvCell => (quoting ? { text } : text),
} as const

/** A CSV field. Quoted fields are objects, so that `""` and `"NULL"` always remain strings. */
export type CsvCell = string | { readonly text: string }

export function csvRow(line: number, cells: readonly CsvCell[]): CsvRow {
  const fields = cells.map((cell) => (typeof cell === 'string' ? cell : cell.text))
  return { line, fields, quoted: cells.map((cell) => typeof cell !== 'string') }
}

/** Matches the `sep=` line with which Excel declares the separator. */
const SEPARATOR_LINE = /^sep=(.)[\r\n]/i

export interface CsvSeparator {
  readonly separator: string
  /** Whether the first row is a `sep=` line. */
  readonly isNamed: boolean
}

/**
 * Detects the separator from `sample`, the beginning of the file. `columns` are the target table's columns, if it
 * exists.
 */
export function separatorOf(sample: string, columns?: readonly string[]): CsvSeparator {
  const [, named] = SEPARATOR_LINE.exec(sample) ?? []
  if (named !== undefined) return { separator: named, isNamed: true }
  const lines = sample
    .replaceAll(/"(?:[^"]|"")*"/g, (quoted) => quoted.slice(1, -1).replaceAll(/[,;\t|\r\n]/g, '_'))
    .split(/\r\n|\n|\r/)
    .filter((line) => line.trim() !== '')
    .slice(0, SAMPLE_LINES)
  const guess = guessed(lines)
  return { separator: columns === undefined ? guess : fitted(guess, lines, columns), isNamed: false }
}

const SEPARATORS = [',', ';', '\t', '|'] as const
const SAMPLE_LINES = 20

/**
 * Guesses the separator, by picking the candidate that gives the most lines an equal field count. A comma cannot be
 * assumed, because locales with a decimal comma use other separators.
 */
function guessed(lines: readonly string[]): string {
  let best = { separator: ',', lines: 0, columns: 0 }
  for (const separator of SEPARATORS) {
    const counts = lines.map((line) => line.split(separator).length).filter((columns) => columns > 1)
    const [columns = 0, same = []] =
      [...Map.groupBy(counts, (count) => count)].sort(([, a], [, b]) => b.length - a.length)[0] ?? []
    if (
      same.length > best.lines ||
      (same.length === best.lines && columns > best.columns && best.lines > 0)
    ) {
      best = { separator, lines: same.length, columns }
    }
  }
  return best.separator
}

/** Corrects a guessed separator by matching the table's column names or, failing that, its column count. */
function fitted(guess: string, lines: readonly string[], columns: readonly string[]): string {
  const [top = ''] = lines
  if (indexIn(columns, top) !== -1) return ','
  const byName = [guess, ...SEPARATORS].find((one) =>
    top.split(one).some((name) => indexIn(columns, name) !== -1),
  )
  if (byName !== undefined) return byName
  const fits = (one: string): boolean =>
    lines.every((line) => withoutTrailingEmpty(line.split(one)).length <= columns.length)
  const fills = (one: string): boolean => lines.every((line) => line.split(one).length >= columns.length)
  if (fits(guess)) return guess
  // For a single-column table, try only the comma, because any separator that never occurs would appear to fit.
  return (columns.length === 1 ? [','] : SEPARATORS).find((one) => fits(one) && fills(one)) ?? guess
}

/** The encoding of a file, by its first bytes. Notepad and PowerShell write UTF-16, not always with a BOM. */
export function encodingOf([a, b]: Uint8Array): string {
  if (a === 0xfe && b === 0xff) return 'utf-16be'
  if (a === 0xff && b === 0xfe) return 'utf-16le'
  if (a === 0 && b !== 0) return 'utf-16be'
  return b === 0 && a !== 0 ? 'utf-16le' : 'utf-8'
}

/** Explains an error of the parser. */
export function csvFailure(line: number, cause: Error & { readonly code?: string }): DebrosError {
  const isOpen = /(?:NOT_CLOSED|RECORD_SIZE)$/.test(cause.code ?? '')
  const why = isOpen ? 'has a quote that does not end' : `cannot be read: ${cause.message}`
  return new DebrosError('CSV_INVALID', `the row that begins in line ${line} ${why}`, { cause })
}

export interface CsvRow {
  /** The 1-based line on which the row begins. */
  readonly line: number
  readonly fields: readonly string[]
  readonly quoted: readonly boolean[]
}

export interface ImportTarget {
  /** The writable columns. Undefined if the table does not exist. */
  readonly columns: readonly string[] | undefined
  /** The declared type of each of `columns`. @default none */
  readonly types?: readonly string[] | undefined
  /** Whether each of `columns` is NOT NULL. @default all are nullable */
  readonly required?: readonly boolean[] | undefined
  /** The unquoted cell that means NULL in every column. @default none */
  readonly nullText?: string | undefined
  /** Whether the shell's `.mode csv` wrote the file. @default false */
  readonly isExport?: boolean | undefined
  /** The number of leading rows that are neither header nor data. @default detected */
  readonly skip?: number | undefined
}

export interface CsvImport {
  /** Whether the table has to be created. */
  readonly isNew: boolean
  readonly columns: readonly string[]
  /** The data rows, each with one value per column. */
  readonly rows: AsyncIterable<ImportedRow>
  /** Warnings for the user. Complete once the rows were read. */
  readonly notes: readonly string[]
}

type ImportedValue = string | null | { readonly hex: string }

interface ImportedRow {
  readonly line: number
  readonly values: readonly ImportedValue[]
}

/** The maximum number of title rows above the header, when importing into an existing table. */
const TITLE_ROWS_MAX = 10

/** Declared types that are meant for numbers. Dates and booleans have numeric affinity, too, but are often text. */
const NUMERIC_TYPE = /INT(?!ERVAL)(?<!POINT)|REAL|FLOA|DOUB|NUM(?:ERIC|BER)|DEC|MONEY/i
/** Strings that SQLite converts to numbers. */
const NUMBER = /^[ \t-\r]*[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?[ \t-\r]*$/i

/** A CSV row with its position. `before` is the number of preceding rows, counted the same way as for `--skip`. */
type NumberedRow = CsvRow & { readonly before: number }

/** Maps CSV rows to the target table. Both this call and iterating over the returned rows can reject with `CSV_INVALID`. */
export async function readImport(source: AsyncIterable<CsvRow>, target: ImportTarget): Promise<CsvImport> {
  const { columns: existing, skip } = target
  const notes: string[] = []
  const rows = withoutEmpty(source, target, notes)
  const first: NumberedRow[] = []
  while (first.length <= TITLE_ROWS_MAX) {
    const { done, value } = await rows.next()
    if (done === true) break
    first.push(value)
  }
  const [top, second] = first
  if (top === undefined) throw invalid('the file has no rows')
  if (existing === undefined) {
    if (skip === undefined && second !== undefined && mayBeTitle(top, second)) {
      const [few, many] = [filled(top), filled(second)]
      const what = `line ${top.line} has ${few === 1 ? 'one value' : `${few} values`}, and line ${second.line} has ${many}`
      throw invalid(
        `${what}: if it is a title, skip it with --skip 1; if it has the names of columns, --skip 0`,
      )
    }
    const columns = columnsOf(top)
    return { isNew: true, columns, notes, rows: valuesOf(columns, target, first.slice(1), rows, notes) }
  }
  const at = skip === 0 ? -1 : first.findIndex((row) => isHeader(row, existing))
  const names = first[at]
  if (names !== undefined) {
    for (const row of first.slice(0, at)) {
      if (filled(row) > 1 || !mayBeTitle(row, names))
        throw invalid(
          `line ${names.line} has the names of the columns, but line ${row.line} has values: skip the rows above the names with --skip ${names.before}, or import every row with --skip 0`,
        )
      notes.push(
        `line ${row.line} (${shown(row.fields.join(''))}) was taken for a title, and was not imported`,
      )
    }
    notes.push(`line ${names.line} has the names of the columns, and was not imported (--skip 0 imports it)`)
  } else if (skip === undefined) {
    const header = first.find(({ fields }) => fields.some((field) => indexIn(existing, field) !== -1))
    const unknown = header?.fields.find((field) => field.trim() !== '' && indexIn(existing, field) === -1)
    if (header && unknown)
      notes.push(
        `line ${header.line} may have the names of columns, but the table has no column ${shown(unknown)}: it was imported as a row`,
      )
  }
  const columns = names === undefined ? existing : columnsOf(names)
  return { isNew: false, columns, notes, rows: valuesOf(columns, target, first.slice(at + 1), rows, notes) }
}

async function* withoutEmpty(
  source: AsyncIterable<CsvRow>,
  { skip = 0, isExport }: ImportTarget,
  notes: string[],
): AsyncGenerator<NumberedRow, undefined> {
  let before = -1
  let empty = 0
  for await (const row of source) {
    if (++before < skip) continue
    const isExported = isExport && (row.quoted[0] || row.fields[0] !== '')
    if (isExported || filled(row) > 0) yield { ...row, before }
    else empty++
  }
  if (empty > 0) notes.push(`${empty} empty ${empty === 1 ? 'row was' : 'rows were'} not imported`)
}

async function* valuesOf(
  columns: readonly string[],
  target: ImportTarget,
  first: readonly CsvRow[],
  rest: AsyncIterable<CsvRow>,
  notes: string[],
): AsyncGenerator<ImportedRow> {
  const { length } = columns
  const { isExport, nullText = isExport ? 'NULL' : undefined } = target
  const declared = columns.map((name) => {
    const at = indexIn(target.columns ?? [], name)
    const type = target.types?.[at] ?? ''
    return { name, type, isNumeric: NUMERIC_TYPE.test(type), isNullable: !target.required?.[at] }
  })
  /** For each kind of suspicious row: their count, and the first example. */
  const warnings = new Map<string, { count: number; readonly line: number; readonly example: string }>()
  const warn = (what: string, line: number, value = ''): void => {
    const known = warnings.get(what) ?? { count: 0, line, example: value && ` (${shown(value)})` }
    known.count++
    warnings.set(what, known)
  }
  const valuesIn = ({ line, fields, quoted }: CsvRow): ImportedRow => {
    if (fields.slice(length).some((value) => value !== '')) {
      throw invalid(
        `line ${line} has ${fields.length} values for ${length} ${length === 1 ? 'column' : 'columns'}`,
      )
    }
    if (fields.length < length) warn(`fewer than ${length} values: the rest is NULL`, line)
    if (columns.every((name, i) => fields[i]?.trim().toLowerCase() === name.toLowerCase()))
      warn('the names of the columns, which were imported as values', line)
    if (fields.length > 1 && fields.slice(1).every((value) => value.startsWith(' ')))
      warn('a space after each separator, which stays part of a text', line)
    const values = declared.map(({ name, type, isNumeric, isNullable }, i) => {
      const text = fields[i]
      if (text === undefined) return null
      if (!quoted[i]) {
        if (text === nullText && (isNullable || text !== '')) return null
        if (isNumeric && isNullable && (text === '' || text === 'NULL')) return null
        if (text === 'NULL' && nullText === undefined)
          warn('the word NULL, which was stored as text: see --null and --exported', line)
      }
      const value = isExport ? fromExport(text, type) : text
      if (!isNumeric || value !== text) return value
      const column = `the ${type} column ${name}`
      if (text === '') warn(`no value for ${column}: it was stored as empty text, not as NULL`, line)
      else if (!NUMBER.test(text))
        warn(`a value that is not a number in ${column}: it was stored as text`, line, text)
      else if (/INT/i.test(type) && Number(text) % 1 !== 0) warn(`a fraction in ${column}`, line, text)
      return text
    })
    return { line, values }
  }
  for (const row of first) yield valuesIn(row)
  for await (const row of rest) yield valuesIn(row)
  for (const [what, { count, line, example }] of warnings)
    notes.push(
      `${count === 1 ? `line ${line} has` : `${count} rows (the first in line ${line}) have`} ${what}${example}`,
    )
}

/**
 * Decodes a value exported by the shell, which has special forms for booleans, infinities and blobs (base64, or byte
 * arrays with `.blobarray`).
 */
function fromExport(text: string, type: string): ImportedValue {
  if (/^boolean$/i.test(type) && /^(?:true|false)$/.test(text)) return text === 'true' ? '1' : '0'
  if (/^-?Infinity$/.test(text) && NUMERIC_TYPE.test(type)) return text.replace('Infinity', '9e999')
  if (!/BLOB/i.test(type)) return text
  let bytes: number[] | undefined
  if (/^\[[\d,]*\]$/.test(text)) bytes = (text.match(/\d+/g) ?? []).map(Number)
  else if (text.length % 4 === 0 && /^[a-z\d+/]*={0,2}$/i.test(text))
    bytes = Array.from(atob(text), (byte) => byte.charCodeAt(0))
  if (bytes === undefined || bytes.some((byte) => byte > 255)) return text
  return { hex: bytes.map((byte) => byte.toString(16).padStart(2, '0')).join('') }
}

function indexIn(columns: readonly string[], name: string): number {
  return columns.findIndex((column) => column.toLowerCase() === name.trim().toLowerCase())
}

function shown(value: string): string {
  return JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}…` : value)
}

function filled({ fields }: CsvRow): number {
  return fields.filter((value) => value.trim() !== '').length
}

/**
 * Whether the row `top` looks like a title rather than a header. A title fills the first cell and leaves most others
 * empty. A header's empty cell, if it has one, is usually the first.
 */
function mayBeTitle(top: CsvRow, next: CsvRow): boolean {
  return top.fields[0] !== '' && filled(top) * 2 <= filled(next)
}

/** Whether a row has the names of an existing table's columns, in any order, and nothing else. */
function isHeader(row: CsvRow, columns: readonly string[]): boolean {
  const known = new Set(columns.map((name) => name.toLowerCase()))
  const names = withoutTrailingEmpty(row.fields).map((name) => name.trim().toLowerCase())
  return names.every((name) => known.delete(name))
}

/** Names a new table's columns. Empty and duplicate names get their position as a suffix. */
function columnsOf({ fields }: CsvRow): string[] {
  const names = withoutTrailingEmpty(fields).map((name) => name.trim())
  const counts = new Map<string, number>()
  for (const name of names) counts.set(name.toLowerCase(), (counts.get(name.toLowerCase()) ?? 0) + 1)
  return names.map((name, i) =>
    name === '' || (counts.get(name.toLowerCase()) ?? 0) > 1 ? `${name || 'column'}_${i + 1}` : name,
  )
}

/** Drops trailing empty fields, which spreadsheets often save. */
function withoutTrailingEmpty(fields: readonly string[]): readonly string[] {
  return fields.slice(0, fields.findLastIndex((value) => value.trim() !== '') + 1)
}

function invalid(message: string): DebrosError {
  return new DebrosError('CSV_INVALID', message)
}

export interface ImportStatement {
  readonly sql: string
  /** The line in the CSV file. Undefined for the statement that creates the table. */
  readonly line: number | undefined
}

/** Yields one INSERT per row, preceded by CREATE TABLE if the table is new. */
export async function* importStatements(
  table: string,
  { isNew, columns, rows }: CsvImport,
): AsyncGenerator<ImportStatement> {
  if (isNew) {
    const types = columns.map((name) => `${quoteIdentifier(name)} TEXT`).join(', ')
    yield { sql: `CREATE TABLE ${quoteIdentifier(table)}(${types})`, line: undefined }
  }
  const insert = `INSERT INTO ${quoteIdentifier(table)}(${columns.map(quoteIdentifier).join(', ')})`
  for await (const { line, values } of rows) {
    if (values.some((value) => typeof value === 'string' && value.includes('\0')))
      throw invalid(`line ${line} has a NUL character`)
    yield { sql: `${insert} VALUES(${values.map(literal).join(',')})`, line }
  }
}

function literal(value: ImportedValue): string {
  if (value === null) return 'NULL'
  return typeof value === 'string' ? quoteString(value) : `x'${value.hex}'`
}
