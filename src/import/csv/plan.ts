/** Plans the import of a CSV file. */
import { type CsvRow, isConsoleExport, unescapeFormula } from '../exports.ts'
import { asFlag, Findings, invalidCsv, type NameOption } from '../findings.ts'
import type { ImportedRow, ImportLayout, ImportOptions, ImportPlan } from '../types.ts'
import { ColumnReader, type ValueOptions } from '../values.ts'
import { layoutOf, type NumberedRow } from './header.ts'
import { NewColumn } from './new-column.ts'
import { type CsvParse, csvRows, filled, isSpaced, separatorOf } from './rows.ts'

const PREVIEW_ROWS = 5
/** The maximum number of title rows above the header, when importing into an existing table. */
const TITLE_ROWS_MAX = 10
const TOTAL = /^(?:grand |sub)?totals?:?$/i

interface CsvText {
  readonly texts: () => AsyncGenerator<string>
  /** The beginning of the text. */
  readonly sample: string
}

/** Findings about the whole file go to `ofFile`. The plan has those about its rows. */
export async function planCsvImport(
  file: CsvText,
  parse: CsvParse,
  options: ImportOptions,
  ofFile: Findings,
): Promise<ImportPlan> {
  const { option = asFlag } = options
  const { from, hasExactQuotes, separator, read } = await openCsv(file, parse, options, ofFile)
  const first: NumberedRow[] = []
  for await (const row of read()) {
    const fields = from === 'console' ? row.fields.map(unescapeFormula) : row.fields
    // The console's export begins with its header, whatever the rows below look like.
    if (first.push({ ...row, fields }) > TITLE_ROWS_MAX || from === 'console') break
  }
  const layout = layoutOf(first, options, ofFile)
  const infersType = options.columns === undefined && !options.actsAsRqlite
  const reading = { ...options, from, hasExactQuotes, separator, infersType }
  const readers = layout.targets.map((column) => column && new ColumnReader(column, reading))
  const fresh = infersType
    ? layout.targets.map((column) => column && new NewColumn(column.name, reading))
    : []
  // Without a header, all rows may have fewer values than the table has columns.
  const width = options.actsAsRqlite ? 0 : ((layout.header ?? first[0])?.fields.length ?? 0)
  const shape = { ...layout, width: Math.min(width, layout.targets.length) }
  async function* rows(findings?: Findings): AsyncGenerator<ImportedRow> {
    for await (const row of read(findings)) {
      const { line, fields, quoted } = row
      if (line <= (layout.header?.line ?? 0)) continue
      // Whatever a whole row of the console's export looks like, the table held it.
      const isTrusted = from === 'console' && fields.length >= shape.width
      checkShape(row, shape, isTrusted ? undefined : findings, option)
      if (!isTrusted && !options.actsAsRqlite && TOTAL.test(fields[0] ?? '') && fields.includes(''))
        findings?.add(
          'doubt',
          line,
          "what may be a spreadsheet's totals: they are imported as a row",
          fields[0],
        )
      if (separator === '\t' && fields.some((text) => text.includes('\t') && /[\r\n]/.test(text)))
        findings?.add('doubt', line, 'a quote that may have swallowed the next rows: they become one value')
      const values = readers.map((reader, i) => {
        const [text, isQuoted, column] = [fields[i], quoted[i] === true, findings && fresh[i]]
        if (reader === undefined || text === undefined) return null
        const value = reader.read(text, isQuoted, line, column?.findings ?? findings)
        if (value !== null) column?.add(text, isQuoted, line)
        return value
      })
      yield { line, values }
    }
  }
  const survey = async (): Promise<{ readonly count: number; readonly ofRows: Findings }> => {
    const ofRows = new Findings()
    let count = 0
    for await (const _ of rows(ofRows)) count++
    return { count, ofRows }
  }
  const surveyed = await survey()
  // Spreadsheets separate with semicolons where the comma is the decimal mark.
  const suspectsCommas =
    separator === ';' ||
    readers.some((reader) => reader?.numbers.marks.has(',')) ||
    fresh.some((column) => column?.hasDecimalCommas)
  const changed = readers.filter((reader) => reader?.numbers.infer(suspectsCommas))
  const { count, ofRows } = changed.length > 0 ? await survey() : surveyed
  const targets = layout.targets.map((target, i) => {
    const column = fresh[i]
    if (target === undefined || column === undefined) return target
    const { type, decimal } = column.infer(suspectsCommas)
    if (type === 'TEXT') ofRows.addAll(column.findings)
    else readers[i] = new ColumnReader({ ...target, type }, { ...reading, decimal })
    return { ...target, type }
  })
  const preview: ImportedRow[] = []
  for await (const row of rows()) if (preview.push(row) === PREVIEW_ROWS) break
  const [notes, doubts] = [ofRows.messages('note'), ofRows.messages('doubt')]
  const isNew = options.columns === undefined
  return { header: layout.header, targets, isNew, separator, count, preview, notes, doubts, rows }
}

interface CsvFile extends Pick<ValueOptions, 'from'> {
  readonly hasExactQuotes: boolean
  readonly separator: string
  /** Yields the rows that are neither skipped nor empty. */
  read(findings?: Findings): AsyncGenerator<NumberedRow>
}

async function openCsv(
  { texts, sample }: CsvText,
  parse: CsvParse,
  options: ImportOptions,
  ofFile: Findings,
): Promise<CsvFile> {
  const found = separatorOf(
    sample,
    options.columns?.map(({ name }) => name),
  )
  const rows = (separator: string, trims = false): AsyncGenerator<CsvRow> =>
    csvRows(texts(), { ...found, separator, trims }, parse)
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
  const isExport = from === 'console' || from === 'shell'
  const isTabbed = /\.tsv$/i.test(options.fileName ?? '') && !found.isNamed && sample.includes('\t')
  const separator = options.separator ?? (isExport ? ',' : isTabbed ? '\t' : found.separator)
  const trims = !isExport && !options.actsAsRqlite && isSpaced(sample, separator, options.skip)
  async function* read(findings?: Findings): AsyncGenerator<NumberedRow> {
    let before = -1
    let width = 0
    for await (const row of rows(separator, trims)) {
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
  { line, fields, quoted, before }: NumberedRow,
  { header, targets: { length }, width }: ImportLayout & { readonly width: number },
  findings: Findings | undefined,
  option: NameOption,
): void {
  if (fields.slice(length).some((value) => value !== '')) {
    const columns = length === 1 ? '1 column' : `${length} columns`
    const advice =
      length === 1 && header ? `: if the rows above are titles, use ${option('skip', before)}` : ''
    throw invalidCsv(`line ${line} has ${fields.length} values for ${columns}${advice}`)
  }
  if (findings === undefined) return
  if (fields.length === 1 && length > 1)
    findings.add(
      'doubt',
      line,
      'a single value, like a comment: it is imported, and the rest is NULL',
      fields[0],
    )
  else if (fields.length < width)
    findings.add(
      'doubt',
      line,
      `fewer than ${width} values, as if the file were cut off: the rest is NULL`,
      fields.join(),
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
