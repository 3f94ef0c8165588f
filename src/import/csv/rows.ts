/** Splits CSV text into rows, in the dialects that spreadsheets and other programs write. */
import type { Options, Parser } from 'csv-parse'
import { DebrosError } from '../../base/index.ts'
import { indexIn } from '../columns.ts'
import { lineBreaksIn } from '../encoding.ts'
import type { CsvRow } from '../exports.ts'

/** The maximum row length. A longer row is assumed to have an unterminated quote. */
const ROW_CHARS_MAX = 64 * 1024 * 1024

/** `parse` of `csv-parse`, which has one build for Node and another for browsers. */
export type CsvParse = (options: Options) => Parser

export async function* csvRows(
  texts: AsyncIterable<string>,
  { separator, isNamed, trims = false }: CsvSeparator & { readonly trims?: boolean },
  parse: CsvParse,
): AsyncGenerator<CsvRow> {
  const rows: CsvRow[] = []
  const quoted: boolean[] = []
  let line = 1
  const parser = parse({
    bom: true,
    delimiter: separator,
    record_delimiter: ['\r\n', '\n', '\r'],
    trim: trims,
    relax_column_count: true,
    // Allows a quote inside an unquoted field, as in 5" for five inches.
    relax_quotes: true,
    max_record_size: ROW_CHARS_MAX,
    cast: (text, { quoting }) => {
      quoted.push(quoting)
      return text
    },
    on_record: (fields) => {
      const row = { line, fields, quoted: quoted.splice(0) }
      if (line > 1 || !isNamed) rows.push(row)
      // The parser's own count takes a quoted CR LF for two lines.
      line += 1 + lineBreaksIn(fields.join())
      return null
    },
  })
  const ended = new Promise<Error | undefined>((resolve) =>
    parser.on('error', resolve).on('end', resolve).resume(),
  )
  for await (const text of texts) {
    const error = await new Promise<Error | null | undefined>((resolve) => parser.write(text, resolve))
    if (error) throw csvFailure(line, error)
    yield* rows.splice(0)
  }
  parser.end()
  const error = await ended
  if (error) throw csvFailure(line, error)
  yield* rows
}

/** Explains an error of the parser. */
function csvFailure(line: number, cause: Error & { readonly code?: string }): DebrosError {
  const isOpen = /(?:NOT_CLOSED|RECORD_SIZE)$/.test(cause.code ?? '')
  const why = isOpen ? 'has a quote that does not end' : `cannot be read: ${cause.message}`
  return new DebrosError('CSV_INVALID', `the row that begins in line ${line} ${why}`, { cause })
}

/** Matches the `sep=` line with which Excel declares the separator. */
const SEPARATOR_LINE = /^\ufeff?sep=(.)[\r\n]/i

interface CsvSeparator {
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
  const guess = guessed(lines.map((line) => line.replaceAll(DECIMAL_COMMA, '0')))
  return { separator: columns === undefined ? guess : fitted(guess, lines, columns), isNamed: false }
}

/** Whether the file is written like `a, b, c`, judged by the first two lines after `skip` that have the separator. */
export function isSpaced(sample: string, separator: string, skip = 0): boolean {
  const lines = sample
    .replaceAll(/"[^"]*"/g, '_')
    .replace(SEPARATOR_LINE, '')
    .split(/\r\n?|\n/)
  const first = lines
    .slice(skip)
    .filter((line) => line.includes(separator))
    .slice(0, 2)
  const fields = first.flatMap((line) => line.split(separator).slice(1))
  return fields.length > 0 && fields.every((field, at) => field.startsWith(' ') || (at > 0 && field === ''))
}

const SEPARATORS = [',', ';', '\t', '|'] as const
const SAMPLE_LINES = 20
/** A number next to a semicolon or tab, as in `Tea;12,50`, whose comma would otherwise count as a separator. */
const DECIMAL_COMMA = /(?<=[;\t])-?[\d.]+,\d+(?=[;\t]|$)|^-?[\d.]+,\d+(?=[;\t])/g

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

export function filled({ fields }: CsvRow): number {
  return fields.filter((value) => value.trim() !== '').length
}

/** Drops trailing empty fields, which spreadsheets often save. */
export function withoutTrailingEmpty(fields: readonly string[]): readonly string[] {
  return fields.slice(0, fields.findLastIndex((value) => value.trim() !== '') + 1)
}
