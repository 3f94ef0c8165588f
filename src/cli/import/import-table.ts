/** Atomically inserts the rows of a CSV or JSON file into a table, for `debros import` and the shell's `.import`. */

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
import { requestRejected } from '../http/responses.ts'
import { loadStatements, TransactionSize } from '../sql/load-statements.ts'
import {
  type PlacedStatement,
  postTransaction,
  readRows,
  type SqlCall,
  type SqlFailure,
} from '../sql/requests.ts'
import { renderRows } from '../terminal/rows.ts'

export interface ImportCommand extends Omit<ImportOptions, 'columns'> {
  readonly path: string
  readonly table: string
  readonly acceptsDoubts: boolean
  readonly isDryRun: boolean
}

/** Where an import's messages go. The shell leaves some out, depending on its mode. */
export interface ImportOutput {
  /** For the preview. */
  printLine(text: string): unknown
  /** For the summary. */
  remark(text: string): unknown
  /** For notes, which scripts for rqlite do not get. */
  explain(text: string): unknown
  reportSqlError(message: string, place: string | undefined): unknown
}

/** Returns false after it has reported a failure that changed nothing. */
export async function importTable(
  call: SqlCall,
  command: ImportCommand,
  output: ImportOutput,
): Promise<boolean> {
  const { path, table, acceptsDoubts, isDryRun } = command
  const { signal } = call
  const columns = await columnsOf(call, table)
  const plan = await planImport(() => createReadStream(path, { signal }), parse, {
    ...command,
    columns,
    fileName: path,
  })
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
  const target = await readImportTarget(table, (sql) => readRows(call, sql))
  const job = { command, plan, target }
  if (isDryRun) await output.printLine(previewOf(plan))
  const written: Written | Failed = isDryRun ? {} : await write(call, job)
  if ('message' in written) {
    await output.reportSqlError(written.message, written.place)
    await output.explain(written.consequence)
    return false
  }
  await output.remark(describe(job, written))
  for (const note of [...plan.doubts, ...plan.notes]) await output.explain(note)
  return true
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

interface Failed extends SqlFailure {
  readonly consequence: string
}

/** Sends a few statements as one request, and streams any more. */
async function write(call: SqlCall, job: ImportJob): Promise<Written | Failed> {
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
    if (prefersTransaction(target) ? size.isLong : size.isLarge) return await load(call, job)
  }
  if (statements.length === 0) return { inserted: 0 }
  // An error at COMMIT is reported for the last statement, which therefore must not be a row.
  const steps = importSteps(target, statements).concat({ sql: 'SELECT 1' })
  const placed = steps.map(({ sql, lines }) => ({ sql, place: lines ? `${path}, ${lines}` : path }))
  const results = await postTransaction(call, placed, 'commit')
  if ('message' in results) return { ...results, consequence: 'the transaction was rolled back' }
  const counts = results.map((one, at) =>
    one.kind === 'write' && steps[at]?.lines ? Number(one.rowsAffected) : 0,
  )
  return { inserted: counts.reduce((sum, count) => sum + count) }
}

async function load(call: SqlCall, { command, plan, target }: ImportJob): Promise<Written | Failed> {
  const loaded = await loadStatements(call, () => statementsOf(plan, command))
  if (loaded === undefined) {
    throw requestRejected(
      'this file is too large for a user without the permission load; give one with --user-file',
    )
  }
  if (loaded === 'loaded') return {}
  const message = explainLoadError(target, loaded.message)
  return { message, place: loaded.place ?? command.path, consequence: 'nothing was imported' }
}

async function* statementsOf(
  plan: ImportPlan,
  { path, table }: ImportCommand,
): AsyncGenerator<PlacedStatement> {
  for await (const { sql, line } of importStatements(table, plan)) {
    yield { sql, place: line === undefined ? path : `${path}, line ${line}` }
  }
}

async function columnsOf(call: SqlCall, table: string): Promise<ImportOptions['columns']> {
  const name = quoteString(table)
  const rows = await readRows(
    call,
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
function previewOf({ header, isNew, targets, preview }: ImportPlan): string {
  const short = (text: string): string =>
    text.length > PREVIEW_CHARS ? `${text.slice(0, PREVIEW_CHARS)}…` : text
  const columns = targets.map((column, i) => {
    const target = column && isNew ? `${column.name} ${column.type}`.trimEnd() : column?.name
    return `${short(header?.fields[i] || `column ${i + 1}`)} → ${target ?? '(left out)'}`
  })
  const rows = preview.map(({ values }) =>
    values.map((value, i) => (targets[i] ? short(importedLiteral(value)) : '')),
  )
  return [...renderRows({ columns, rows }, 'column', { terminal: true, heading: String })].join('').trimEnd()
}

function describe({ command: { table, isDryRun }, plan, target }: ImportJob, { inserted }: Written): string {
  const { count, isNew, targets, separator } = plan
  const { length } = targets.filter(Boolean)
  const into = isNew ? `the new table ${table}, with ${length} ${length === 1 ? 'column' : 'columns'}` : table
  const how = separator === ',' ? '' : `, separated by ${separator === '\t' ? 'tabs' : separator}`
  const verb = isDryRun ? 'would be imported' : 'imported'
  const { rows, caveats } = importSummary(target, count, inserted)
  return `${rows} ${verb} into ${into}${how}${caveats}`
}
