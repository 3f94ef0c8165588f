/** `.import`, which atomically inserts the rows of a CSV file into a table. */

import { createReadStream } from 'node:fs'
import { parse } from 'csv-parse'
import { DebrosError } from '../../base/index.ts'
import {
  type ImportOptions,
  type ImportPlan,
  importedLiteral,
  importStatements,
  planImport,
  quoteString,
} from '../../sql/portable/index.ts'
import { type CommandArguments, type DotCommand, expandHome, usageError } from './dot-command.ts'
import { loadStatements, TransactionSize } from './large-transaction.ts'
import { renderRows } from './render.ts'
import { requestFailed } from './responses.ts'
import type { PlacedStatement, ShellSession } from './session.ts'
import { readRows, sendTransaction } from './statements.ts'

export const IMPORT: DotCommand = {
  name: '.import',
  usage: '[--dry-run] [--yes] FILE TABLE',
  summary: 'Import a CSV file into a table, which is created if it does not exist',
  completes: 'files',
  run: (session, args) => importCsv(session, optionsOf(args)),
}

interface ImportCommand extends Omit<ImportOptions, 'columns'> {
  readonly path: string
  readonly table: string
  readonly acceptsDoubts: boolean
  readonly isDryRun: boolean
}

/** Parses the same `.import` options as SQLite's shell, with one hyphen or two. */
function optionsOf({ words }: CommandArguments): ImportCommand {
  const names: string[] = []
  const given = new Map<string, string>()
  for (let i = 0; i < words.length; i++) {
    const [, option] = /^--?([a-z][a-z-]*)$/.exec(words[i] as string) ?? []
    if (option === undefined) names.push(words[i] as string)
    else if (VALUED.has(option)) given.set(option, words[++i] ?? '')
    else if (SWITCHES.has(option)) given.set(option, '')
    else if (option !== 'csv' && option !== 'v') {
      const known = ['csv', ...VALUED, ...SWITCHES].map((name) => `--${name}`).join(', ')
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
  const separator = given.get('colsep')?.replace('\\t', '\t')
  if (separator === '') throw usageError('--colsep needs the character between two values')
  const choice = <T extends string>(option: string, values: readonly T[]): T | undefined => {
    const value = values.find((one) => one === given.get(option))
    if (given.has(option) && value === undefined) throw usageError(`--${option} needs ${values.join(' or ')}`)
    return value
  }
  const decimal = choice('decimal', ['comma', 'point'])
  return {
    path: expandHome(path),
    table,
    separator,
    skip: skip === undefined ? undefined : Number(skip),
    encoding: given.get('encoding'),
    nullText: given.get('null'),
    into: given
      .get('columns')
      ?.split(',')
      .map((name) => name.trim()),
    decimal: decimal && (decimal === 'comma' ? ',' : '.'),
    from: choice('from', ['console', 'shell', 'other']) ?? (given.has('exported') ? 'shell' : undefined),
    // Scripts copy tables with --exported, whatever their columns hold.
    acceptsDoubts: given.has('yes') || given.has('exported'),
    isDryRun: given.has('dry-run'),
  }
}

const VALUED: ReadonlySet<string> = new Set([
  'skip',
  'colsep',
  'encoding',
  'schema',
  'null',
  'columns',
  'decimal',
  'from',
])
const SWITCHES: ReadonlySet<string> = new Set(['exported', 'dry-run', 'yes'])

async function importCsv(session: ShellSession, command: ImportCommand): Promise<void> {
  const { path, table, acceptsDoubts, isDryRun } = command
  const { signal } = session
  const columns = await columnsOf(session, table)
  const plan = await planImport(() => createReadStream(path, { signal }), parse, { ...command, columns })
  if (plan.doubts.length > 0 && !acceptsDoubts) {
    const lines = [
      'nothing was imported, because:',
      ...plan.doubts,
      previewOf(plan),
      ...plan.notes,
      'to import the rows like this, add --yes',
    ]
    throw new DebrosError('CSV_INVALID', lines.join('\n'))
  }
  if (isDryRun) await session.printLine(previewOf(plan))
  else if (!(await write(session, () => statementsOf(plan, command)))) return
  await session.remark(describe(plan, command))
  for (const note of [...plan.doubts, ...plan.notes]) await session.explain(note)
}

/** Sends a few statements as one request, and streams any more. Returns whether they were committed. */
async function write(session: ShellSession, read: () => AsyncGenerator<PlacedStatement>): Promise<boolean> {
  const statements: PlacedStatement[] = []
  const size = new TransactionSize()
  for await (const statement of read()) {
    statements.push(statement)
    size.add(statement)
    if (size.isLarge) break
  }
  if (!size.isLarge)
    return statements.length === 0 || (await sendTransaction(session, statements, 'quiet commit'))
  const loaded = await loadStatements(session, read)
  if (loaded === undefined) {
    throw requestFailed(
      'this file is too large for a user without the permission load; give one with --user-file',
    )
  }
  const { result, place } = loaded
  if (result.kind !== 'error') return true
  await session.reportSqlError(result.message, place)
  await session.explain('nothing was imported')
  return false
}

async function* statementsOf(
  plan: ImportPlan,
  { path, table }: ImportCommand,
): AsyncGenerator<PlacedStatement> {
  for await (const { sql, line } of importStatements(table, plan)) {
    yield { sql, place: line === undefined ? path : `${path}, line ${line}` }
  }
}

async function columnsOf(session: ShellSession, table: string): Promise<ImportOptions['columns']> {
  const name = quoteString(table)
  const rows = await readRows(
    session,
    `SELECT name, type, "notnull" FROM pragma_table_xinfo(${name}) WHERE hidden = 0 ORDER BY cid`,
  )
  if (rows.length === 0) return undefined
  return rows.map((row) => ({
    name: String(row[0]),
    type: String(row[1]),
    isRequired: String(row[2]) === '1',
  }))
}

const PREVIEW_CHARS = 40

/** Shows values as SQL literals, which tell `12.5` from `'12,5'`, and NULL from `''`. */
function previewOf({ header, targets, preview }: ImportPlan): string {
  const short = (text: string): string =>
    text.length > PREVIEW_CHARS ? `${text.slice(0, PREVIEW_CHARS)}…` : text
  const columns = targets.map(
    (column, i) => `${short(header?.fields[i] || `column ${i + 1}`)} → ${column?.name ?? '(left out)'}`,
  )
  const rows = preview.map(({ values }) =>
    values.map((value, i) => (targets[i] ? short(importedLiteral(value)) : '')),
  )
  return [...renderRows({ columns, rows }, 'column', { terminal: true, heading: String })].join('').trimEnd()
}

function describe(
  { count, isNew, targets, separator }: ImportPlan,
  { table, isDryRun }: ImportCommand,
): string {
  const { length } = targets.filter(Boolean)
  const into = isNew ? `the new table ${table}, with ${length} ${length === 1 ? 'column' : 'columns'}` : table
  const how = separator === ',' ? '' : `, separated by ${separator === '\t' ? 'tabs' : separator}`
  const verb = isDryRun ? 'would be imported' : 'imported'
  return `${count.toLocaleString('en')} ${count === 1 ? 'row' : 'rows'} ${verb} into ${into}${how}`
}
