/**
 * The CSV and JSON importer of the shell and the console. It reads the whole file before anything is written, and returns a plan:
 * the column mapping, the first rows as they would be stored, and the doubts that the user has to accept. Files are
 * streamed, and read again for the statements, so their size does not matter.
 */

import { quoteIdentifier, quoteString } from '../sql/portable/index.ts'
import { type CsvBytes, encodingOf, textsOf } from './csv-encoding.ts'
import { type ImportedValue, isConsoleExport, unescapeFormula } from './csv-exports.ts'
import { asFlag, Findings, invalidCsv, type NameOption } from './csv-findings.ts'
import { type CsvLayout, type HeaderOptions, layoutOf, type NumberedRow } from './csv-header.ts'
import { type CsvParse, type CsvRow, csvRows, filled, separatorOf } from './csv-rows.ts'
import { ColumnReader, type ValueOptions } from './csv-values.ts'
import { planJsonImport } from './json-import.ts'
import { isJson, jsonRecords } from './json-records.ts'

export interface ImportOptions extends HeaderOptions, ValueOptions {
  /** The field separator. @default detected */
  readonly separator?: string | undefined
  /** The character encoding. @default UTF-8, UTF-16 or Windows-1252, as detected */
  readonly encoding?: string | undefined
}

export interface ImportPlan extends CsvLayout {
  /** Whether the table has to be created. */
  readonly isNew: boolean
  readonly separator: string
  /** The encoding, if it is only a guess. */
  readonly assumedEncoding: string | undefined
  readonly count: number
  readonly preview: readonly ImportedRow[]
  readonly notes: readonly string[]
  /** Reasons not to import without the user's consent. */
  readonly doubts: readonly string[]
  rows(): AsyncGenerator<ImportedRow>
}

interface ImportedRow {
  readonly line: number
  /** One value for each of `targets`. */
  readonly values: readonly ImportedValue[]
}

const SAMPLE_CHARS = 64 * 1024
const PREVIEW_ROWS = 5
/** The maximum number of title rows above the header, when importing into an existing table. */
const TITLE_ROWS_MAX = 10

/** Rejects with `CSV_INVALID` if the file cannot be imported even with consent. */
export async function planImport(
  bytes: CsvBytes,
  parse: CsvParse,
  options: ImportOptions,
): Promise<ImportPlan> {
  const ofFile = new Findings()
  const { option = asFlag } = options
  const encoding = options.encoding ?? (await encodingOf(bytes, ofFile, option))
  const assumedEncoding =
    options.encoding === undefined && encoding === 'windows-1252' ? 'Windows-1252' : undefined
  const texts = (): AsyncGenerator<string> => textsOf(bytes, encoding, { option })
  let sample = ''
  for await (const text of texts()) {
    sample += text.slice(0, SAMPLE_CHARS)
    if (sample.length >= SAMPLE_CHARS) break
  }
  if (options.separator === undefined && isJson(sample)) {
    const plan = await planJsonImport(() => jsonRecords(texts()), options)
    const [notes, doubts] = [ofFile.messages('note'), ofFile.messages('doubt')]
    return { ...plan, assumedEncoding, notes: [...notes, ...plan.notes], doubts: [...doubts, ...plan.doubts] }
  }
  const { from, hasExactQuotes, separator, read } = await openCsv({ texts, sample }, parse, options, ofFile)
  const first: NumberedRow[] = []
  for await (const row of read()) {
    const fields = from === 'console' ? row.fields.map(unescapeFormula) : row.fields
    // The console's export begins with its header, whatever the rows below look like.
    if (first.push({ ...row, fields }) > TITLE_ROWS_MAX || from === 'console') break
  }
  const layout = layoutOf(first, options, ofFile)
  const readers = layout.targets.map(
    (column) => column && new ColumnReader(column, { ...options, from, hasExactQuotes }),
  )
  async function* rows(findings?: Findings): AsyncGenerator<ImportedRow> {
    for await (const row of read(findings)) {
      const { line, fields, quoted } = row
      if (fields.some((text) => text.includes('\0'))) throw invalidCsv(`line ${line} has a NUL character`)
      if (line <= (layout.header?.line ?? 0)) continue
      checkShape(row, layout, from === 'console' ? undefined : findings, option)
      if (separator === '\t' && fields.some((text) => text.includes('\t') && /[\r\n]/.test(text)))
        findings?.add('doubt', line, 'a quote that may have swallowed the next rows: they become one value')
      const values = readers.map((reader, i) => {
        const text = fields[i]
        return reader && text !== undefined ? reader.read(text, quoted[i] === true, line, findings) : null
      })
      yield { line, values }
    }
  }
  const survey = async (): Promise<ImportPlan> => {
    const ofRows = new Findings()
    const preview: ImportedRow[] = []
    let count = 0
    for await (const row of rows(ofRows)) if (count++ < PREVIEW_ROWS) preview.push(row)
    const notes = [...ofFile.messages('note'), ...ofRows.messages('note')]
    const doubts = [...ofFile.messages('doubt'), ...ofRows.messages('doubt')]
    return {
      ...layout,
      isNew: options.columns === undefined,
      separator,
      assumedEncoding,
      count,
      preview,
      notes,
      doubts,
      rows,
    }
  }
  const plan = await survey()
  // Spreadsheets separate with semicolons where the comma is the decimal mark.
  const suspectsCommas = separator === ';' || readers.some((reader) => reader?.numbers.marks.has(','))
  const changed = readers.filter((reader) => reader?.numbers.infer(suspectsCommas))
  return changed.length > 0 ? await survey() : plan
}

interface CsvFile extends Pick<ValueOptions, 'from'> {
  readonly hasExactQuotes: boolean
  readonly separator: string
  /** Yields the rows that are neither skipped nor empty. */
  read(findings?: Findings): AsyncGenerator<NumberedRow>
}

async function openCsv(
  { texts, sample }: { readonly texts: () => AsyncGenerator<string>; readonly sample: string },
  parse: CsvParse,
  options: ImportOptions,
  ofFile: Findings,
): Promise<CsvFile> {
  const found = separatorOf(
    sample,
    options.columns?.map(({ name }) => name),
  )
  const rows = (separator: string): AsyncGenerator<CsvRow> => csvRows(texts(), { ...found, separator }, parse)
  let { from } = options
  const hasExactQuotes = (from ?? 'console') === 'console' && (await isConsoleExport(sample, rows(',')))
  if (from === undefined && hasExactQuotes) {
    from = 'console'
    ofFile.add(
      'note',
      1,
      "the header of the console's export: NULLs, BLOBs and escaped formulas are restored",
    )
  }
  const separator = options.separator ?? (from === 'console' || from === 'shell' ? ',' : found.separator)
  async function* read(findings?: Findings): AsyncGenerator<NumberedRow> {
    let before = -1
    let width = 0
    for await (const row of rows(separator)) {
      if (++before < (options.skip ?? 0)) continue
      // In an export, a row of NULLs or of empty strings is still a row.
      width ||= row.fields.length
      const isExported =
        (from === 'console' && row.fields.length === width) ||
        (from === 'shell' && (row.quoted[0] || row.fields[0] !== ''))
      if (isExported || filled(row) > 0) yield { ...row, before }
      else findings?.add('note', row.line, 'no values: empty rows are not imported')
    }
  }
  return { from, hasExactQuotes, separator, read }
}

function checkShape(
  { line, fields, quoted }: CsvRow,
  { header, targets: { length } }: CsvLayout,
  findings: Findings | undefined,
  option: NameOption,
): void {
  if (fields.slice(length).some((value) => value !== '')) {
    throw invalidCsv(
      `line ${line} has ${fields.length} values for ${length} ${length === 1 ? 'column' : 'columns'}`,
    )
  }
  if (findings === undefined) return
  if (fields.length === 1 && length > 1)
    findings.add(
      'doubt',
      line,
      'a single value, like a comment: it is imported, and the rest is NULL',
      fields[0],
    )
  else if (fields.length < length) findings.add('note', line, `fewer than ${length} values: the rest is NULL`)
  if (header?.fields.every((name, i) => fields[i]?.trim().toLowerCase() === name.trim().toLowerCase()))
    findings.add('doubt', line, 'the names of the columns again: they are imported as values')
  if (fields.length > 1 && fields.every((text, i) => i === 0 || (text.startsWith(' ') && !quoted[i])))
    findings.add(
      'doubt',
      line,
      `a space after each separator: it stays part of a string, unless ${option('colsep')} includes it`,
    )
}

export interface ImportStatement {
  readonly sql: string
  /** The line in the CSV file. Undefined for the statement that creates the table. */
  readonly line: number | undefined
}

/** Yields one INSERT per row, preceded by CREATE TABLE if the table is new. */
export async function* importStatements(
  table: string,
  { isNew, targets, rows }: ImportPlan,
): AsyncGenerator<ImportStatement> {
  const names = targets.flatMap((column) => (column ? quoteIdentifier(column.name) : []))
  if (isNew) {
    const types = targets
      .flatMap((column) => (column ? `${quoteIdentifier(column.name)} ${column.type}`.trimEnd() : []))
      .join(', ')
    yield { sql: `CREATE TABLE ${quoteIdentifier(table)}(${types})`, line: undefined }
  }
  const insert = `INSERT INTO ${quoteIdentifier(table)}(${names.join(', ')})`
  for await (const { line, values } of rows()) {
    const stored = values.filter((_, i) => targets[i] !== undefined)
    yield { sql: `${insert} VALUES(${stored.map(importedLiteral).join(',')})`, line }
  }
}

export function importedLiteral(value: ImportedValue): string {
  if (value === null) return 'NULL'
  if (typeof value === 'string') return quoteString(value)
  return 'hex' in value ? `x'${value.hex}'` : value.number.replace('Infinity', '9e999')
}
