/** `.import`, which atomically inserts the rows of a CSV or JSON file into a table. */

import { createReadStream } from 'node:fs'
import { parse } from 'csv-parse'
import { DebrosError } from '../../base/index.ts'
import {
  explainLoadError,
  type ImportOptions,
  type ImportPlan,
  type ImportStatement,
  type ImportTarget,
  importedLiteral,
  importStatements,
  importSteps,
  importSummary,
  planImport,
  prefersTransaction,
  readImportTarget,
} from '../../import/index.ts'
import { quoteString } from '../../sql/portable/index.ts'
import { type CommandArguments, type DotCommand, expandHome, usageError } from './dot-command.ts'
import { loadStatements, TransactionSize } from './large-transaction.ts'
import { renderRows } from './render.ts'
import { requestRejected } from './responses.ts'
import type { PlacedStatement, ShellSession } from './session.ts'
import { postTransaction, readRows } from './statements.ts'

export const IMPORT: DotCommand = {
  name: '.import',
  usage: '[--dry-run] [--yes] FILE TABLE',
  summary: 'Import a CSV or JSON file into a table, which is created if it does not exist',
  completes: 'files',
  run: (session, args) => importTable(session, optionsOf(args)),
}

export interface ImportCommand extends Omit<ImportOptions, 'columns'> {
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

export async function importTable(session: ShellSession, command: ImportCommand): Promise<void> {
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
  const target = await readImportTarget(table, (sql) => readRows(session, sql))
  const job = { command, plan, target }
  if (isDryRun) await session.printLine(previewOf(plan))
  const written = isDryRun ? {} : await write(session, job)
  if (written === undefined) {
    if (plan.assumedEncoding) await session.warn(`the file was read as ${plan.assumedEncoding}`)
    return
  }
  await session.remark(describe(job, written))
  for (const note of [...plan.doubts, ...plan.notes])
    await (plan.assumedEncoding ? session.warn(note) : session.explain(note))
}

interface ImportJob {
  readonly command: ImportCommand
  readonly plan: ImportPlan
  readonly target: ImportTarget
}

interface Written {
  /** The number of rows that SQLite inserted, if known. */
  readonly inserted?: number
}

/** Sends a few statements as one request, and streams any more. Returns undefined unless they were committed. */
async function write(session: ShellSession, job: ImportJob): Promise<Written | undefined> {
  const {
    command: { path, table },
    plan,
    target,
  } = job
  const statements: ImportStatement[] = []
  const size = new TransactionSize()
  for await (const statement of importStatements(table, plan)) {
    statements.push(statement)
    size.add(statement)
    if (prefersTransaction(target) ? size.isLong : size.isLarge) return await load(session, job)
  }
  if (statements.length === 0) return { inserted: 0 }
  // An error at COMMIT is reported for the last statement, which therefore must not be a row.
  const steps = importSteps(target, statements).concat({ sql: 'SELECT 1' })
  const placed = steps.map(({ sql, lines }) => ({ sql, place: lines ? `${path}, ${lines}` : path }))
  const results = await postTransaction(session, placed, 'commit')
  const counts = results?.map((one, at) =>
    one.kind === 'write' && steps[at]?.lines ? Number(one.rowsAffected) : 0,
  )
  return counts && { inserted: counts.reduce((sum, count) => sum + count) }
}

async function load(
  session: ShellSession,
  { command, plan, target }: ImportJob,
): Promise<Written | undefined> {
  const loaded = await loadStatements(session, () => statementsOf(plan, command))
  if (loaded === undefined) {
    throw requestRejected(
      'this file is too large for a user without the permission load; give one with --user-file',
    )
  }
  const { result, place } = loaded
  if (result.kind !== 'error') return {}
  await session.reportSqlError(explainLoadError(target, result.message), place ?? command.path)
  await session.explain('nothing was imported')
  return undefined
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

function describe({ command: { table, isDryRun }, plan, target }: ImportJob, { inserted }: Written): string {
  const { count, isNew, targets, separator, assumedEncoding } = plan
  const { length } = targets.filter(Boolean)
  const into = isNew ? `the new table ${table}, with ${length} ${length === 1 ? 'column' : 'columns'}` : table
  const how = separator === ',' ? '' : `, separated by ${separator === '\t' ? 'tabs' : separator}`
  const verb = isDryRun ? 'would be imported' : 'imported'
  const read = assumedEncoding ? `, read as ${assumedEncoding}` : ''
  const { rows, caveats } = importSummary(target, count, inserted)
  return `${rows} ${verb} into ${into}${how}${read}${caveats}`
}
