/** `.import`, which atomically inserts the rows of a CSV file into a table. */

import { createReadStream } from 'node:fs'
import { pipeline, Readable } from 'node:stream'
import { TextDecoder } from 'node:util'
import { CsvError, type Info, parse } from 'csv-parse'
import { DebrosError } from '../../base/index.ts'
import {
  CSV_OPTIONS,
  type CsvCell,
  type CsvImport,
  type CsvRow,
  type CsvSeparator,
  csvFailure,
  csvRow,
  encodingOf,
  type ImportTarget,
  importStatements,
  quoteString,
  readImport,
  separatorOf,
} from '../../sql/portable/index.ts'
import { type CommandArguments, type DotCommand, expandHome, usageError } from './dot-command.ts'
import { loadStatements, TransactionSize } from './large-transaction.ts'
import { requestFailed } from './responses.ts'
import type { PlacedStatement, ShellSession } from './session.ts'
import { readRows, sendTransaction } from './statements.ts'

export const IMPORT: DotCommand = {
  name: '.import',
  usage: '[--skip N] [--null X] FILE TABLE',
  summary: 'Import a CSV file into a table, which is created if it does not exist',
  completes: 'files',
  run: (session, args) => importCsv(session, optionsOf(args)),
}

interface ImportOptions extends CsvFormat, Pick<ImportTarget, 'nullText' | 'isExport'> {
  readonly path: string
  readonly table: string
  readonly skip: number | undefined
}

/** Parses the same `.import` options as SQLite's shell, with one hyphen or two. */
function optionsOf({ words }: CommandArguments): ImportOptions {
  const names: string[] = []
  const given = new Map<string, string>()
  for (let i = 0; i < words.length; i++) {
    const [, option] = /^--?([a-z]+)$/.exec(words[i] as string) ?? []
    if (option === undefined) names.push(words[i] as string)
    else if (VALUED.has(option)) given.set(option, words[++i] ?? '')
    else if (option === 'exported') given.set(option, '')
    else if (option !== 'csv' && option !== 'v') {
      const known = ['csv', ...VALUED, 'exported'].map((name) => `--${name}`).join(', ')
      throw usageError(`unknown option ${words[i]}; valid options: ${known}`)
    }
  }
  const [path, table, ...others] = names
  if (path === undefined || table === undefined || others.length > 0) {
    throw usageError('please specify a CSV file and a table: .import FILE TABLE')
  }
  if (path.startsWith('|'))
    throw usageError('importing from a command is not supported: write its output to a file first')
  if (!['main', undefined].includes(given.get('schema')?.toLowerCase())) {
    throw usageError('the only schema is main')
  }
  const skip = given.get('skip')
  if (skip !== undefined && !/^\d{1,9}$/.test(skip)) throw usageError('--skip needs a number of rows')
  const isExport = given.has('exported')
  const separator = given.get('colsep')?.replace('\\t', '\t') ?? (isExport ? ',' : undefined)
  if (separator === '') throw usageError('--colsep needs the character between two values')
  const format = { separator, encoding: given.get('encoding'), nullText: given.get('null'), isExport }
  return { ...format, path: expandHome(path), table, skip: skip === undefined ? undefined : Number(skip) }
}

const VALUED: ReadonlySet<string> = new Set(['skip', 'colsep', 'encoding', 'schema', 'null'])

async function importCsv(session: ShellSession, options: ImportOptions): Promise<void> {
  const { path, table } = options
  const target = await columnsOf(session, table)
  const file = await openCsv(path, options, target.columns)
  const open = (): Promise<CsvImport> => readImport(file.rows(), { ...target, ...options })
  const first = await open()
  const statements: PlacedStatement[] = []
  const size = new TransactionSize()
  for await (const statement of statementsOf(first, options)) {
    statements.push(statement)
    size.add(statement)
    if (size.isLarge) break
  }
  let { notes } = first
  let rows = statements.length - Number(first.isNew)
  if (size.isLarge) {
    const counted = await importLarge(session, open, options)
    if (counted === undefined) return
    ;({ notes, rows } = counted)
  } else if (statements.length > 0 && !(await sendTransaction(session, statements, 'quiet commit'))) return
  await session.remark(describe(rows, options, first, file))
  for (const note of notes) await session.explain(note)
}

/** Imports a CSV file of any size, by reopening it and streaming its rows. */
async function importLarge(
  session: ShellSession,
  open: () => Promise<CsvImport>,
  options: ImportOptions,
): Promise<{ readonly rows: number; readonly notes: readonly string[] } | undefined> {
  let rows = 0
  let notes: readonly string[] = []
  async function* read(): AsyncGenerator<PlacedStatement> {
    const all = await open()
    notes = all.notes
    rows = -Number(all.isNew)
    for await (const statement of statementsOf(all, options)) {
      rows++
      yield statement
    }
  }
  const loaded = await loadStatements(session, read)
  if (loaded === undefined) {
    throw requestFailed(
      'this file is too large for a user without the permission load; give one with --user-file',
    )
  }
  const { result, place } = loaded
  if (result.kind !== 'error') return { rows, notes }
  await session.reportSqlError(result.message, place)
  await session.explain('nothing was imported')
  return undefined
}

async function* statementsOf(
  all: CsvImport,
  { path, table }: ImportOptions,
): AsyncGenerator<PlacedStatement> {
  for await (const { sql, line } of importStatements(table, all)) {
    yield { sql, place: line === undefined ? path : `${path}, line ${line}` }
  }
}

async function columnsOf(session: ShellSession, table: string): Promise<ImportTarget> {
  const name = quoteString(table)
  const rows = await readRows(
    session,
    `SELECT name, type, "notnull" FROM pragma_table_xinfo(${name}) WHERE hidden = 0 ORDER BY cid`,
  )
  const [columns, types] = [0, 1].map((i) => rows.map((row) => String(row[i])))
  const required = rows.map((row) => String(row[2]) === '1')
  return { columns: rows.length === 0 ? undefined : columns, types, required }
}

function describe(
  rows: number,
  { table }: ImportOptions,
  { isNew, columns: { length } }: CsvImport,
  file: CsvFile,
): string {
  const into = isNew ? `the new table ${table}, with ${length} ${length === 1 ? 'column' : 'columns'}` : table
  const how =
    file.separator === ',' ? '' : `, separated by ${file.separator === '\t' ? 'tabs' : file.separator}`
  return `${rows.toLocaleString('en')} ${rows === 1 ? 'row' : 'rows'} imported into ${into}${how}`
}

export interface CsvFormat {
  /** The field separator. @default detected from the file */
  readonly separator?: string | undefined
  /** The character encoding, such as `windows-1252`. @default UTF-8, or UTF-16 if detected */
  readonly encoding?: string | undefined
}

interface CsvFile {
  readonly separator: string
  /** Iterates over the rows. May be called more than once. */
  rows(): AsyncGenerator<CsvRow>
}

const SAMPLE_CHARS = 64 * 1024

/** Opens a CSV file, accepting the dialects that spreadsheets and other programs write. */
export async function openCsv(
  path: string,
  { separator, encoding }: CsvFormat,
  columns?: readonly string[],
): Promise<CsvFile> {
  const texts = (): AsyncGenerator<string> => textsOf(path, encoding)
  let sample = ''
  for await (const text of texts()) {
    sample += text
    if (sample.length >= SAMPLE_CHARS) break
  }
  const found = separatorOf(sample, columns)
  const format = { ...found, separator: separator ?? found.separator }
  return { separator: format.separator, rows: () => rowsOf(texts(), format) }
}

async function* rowsOf(
  texts: AsyncIterable<string>,
  { separator, isNamed }: CsvSeparator,
): AsyncGenerator<CsvRow> {
  const parser = parse({
    ...CSV_OPTIONS,
    record_delimiter: [...CSV_OPTIONS.record_delimiter],
    delimiter: separator,
  })
  const records = pipeline(Readable.from(texts), parser, () => {}) // errors surface in the loop below
  let line = 1
  try {
    for await (const { info, record } of records as AsyncIterable<{ info: Info; record: CsvCell[] }>) {
      if (line > 1 || !isNamed) yield csvRow(line, record)
      line = info.lines + 1
    }
  } catch (error) {
    throw error instanceof CsvError ? csvFailure(line, error) : error
  }
}

async function* textsOf(path: string, encoding: string | undefined): AsyncGenerator<string> {
  let decoder: TextDecoder | undefined
  let lines = 1
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    decoder ??= decoderFor(encoding ?? encodingOf(chunk))
    let text: string
    try {
      text = decoder.decode(chunk, { stream: true })
    } catch {
      throw undecodable(decoder.encoding, lines + linesIn(new TextDecoder().decode(chunk).split('\ufffd')[0]))
    }
    lines += linesIn(text)
    if (text !== '') yield text
  }
  try {
    decoder?.decode()
  } catch {
    throw undecodable(decoder?.encoding ?? '', lines)
  }
}

function decoderFor(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal: true })
  } catch {
    throw usageError(`unknown encoding ${encoding}`)
  }
}

function undecodable(encoding: string, line: number): DebrosError {
  const message =
    `line ${line} is not ${encoding.toUpperCase()}: save the file as "CSV UTF-8", ` +
    'or name its encoding, for example --encoding windows-1252'
  return new DebrosError('CSV_INVALID', message)
}

function linesIn(text = ''): number {
  return text.split('\n').length - 1
}
