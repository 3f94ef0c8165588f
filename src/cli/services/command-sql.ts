/** `debros query` and `debros exec`: run one SQL request from a script. `debros shell` can do more. */
import { Readable } from 'node:stream'
import { Option } from 'commander'
import { DebrosError, detailsOf } from '../../base/index.ts'
import type { Feed, LiveChange, NetworkQueryOptions, NetworkRow, NetworkRows } from '../../client/index.ts'
import {
  countsRows,
  StatementCollector,
  tokensOf,
  transactionStepOf,
  withLineFeeds,
} from '../../sql/portable/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { withRequestId } from '../connect/client-options.ts'
import { formatCount, type Io, paint, prettyJson } from '../io.ts'
import { readLines } from '../lines.ts'
import { readValue } from '../option-values.ts'
import { distinct, type RenderOptions, type ResultRows, renderRows } from '../terminal/rows.ts'
import { type FeedOptions, withFeedOptions, writeFeed } from './feed-output.ts'
import { BufferedOutput, ItemProgress } from './output.ts'
import { parameterOf, rowToJson, sqlValueToJson } from './sql-values.ts'

const PARAMETERS_HELP = `
Each ? in the SQL is bound to one parameter. Numeric parameters are bound as
numbers, and all others as strings.
`

const QUERY_HELP = `${PARAMETERS_HELP}
Examples:
  $ debros query 'SELECT * FROM foo'
  $ debros query 'SELECT * FROM foo WHERE name = ?' "$name"
  $ debros query 'SELECT count(*) FROM foo' --live
  $ debros query 'SELECT * FROM foo' --json | jq '.[].name'
`

const EXEC_HELP = `${PARAMETERS_HELP}
Examples:
  $ debros exec 'CREATE TABLE foo (id INTEGER PRIMARY KEY, name TEXT)'
  $ debros exec 'INSERT INTO foo(name) VALUES(?)' fiona
  $ debros exec - < changes.sql
`

interface QueryOptions extends NetworkQueryOptions, FeedOptions {
  readonly live?: boolean
}

const LEVELS = ['none', 'weak', 'linearizable', 'strong', 'auto']

/** Rows per printed table. Column widths depend on all rows, so longer results are split into several tables. */
const TABLE_ROWS = 1_000

export function addQueryCommand(context: CommandContext): void {
  const command = context.program
    .command('query')
    .summary('read from the SQL database')
    .description('Runs a read-only statement, and prints its rows.')
    .argument('<sql>', 'SQL statement; "-" reads it from standard input')
    .argument('[parameters...]')
    .addOption(
      new Option('--level <level>', 'read consistency level')
        .choices(LEVELS)
        .default('linearizable', 'linearizable, which sees every acknowledged write'),
    )
    .addHelpText('after', QUERY_HELP)
  withFeedOptions(command.option('--live', 'keep running, and print the result as it changes'), {
    state: undefined,
    when: 'with --live',
  }).hook('preAction', () => {
    const { live, from, count } = command.opts<QueryOptions>()
    if (live !== true && (from !== undefined || count !== undefined)) {
      command.error('error: --from and --count need --live')
    }
  })
  onCluster(command, context, query)
}

export function addExecCommand(context: CommandContext): void {
  const command = context.program
    .command('exec')
    .summary('write to the SQL database')
    .description('Runs write statements in one transaction: if one fails, none is applied.')
    .argument('<sql>', 'SQL statements, separated by semicolons; "-" reads them from standard input')
    .argument('[parameters...]')
    .addHelpText('after', EXEC_HELP)
  onCluster(withRequestId(command), context, exec)
}

async function query(
  call: CommandCall<QueryOptions>,
  sql: string,
  parameters: readonly string[],
): Promise<void> {
  const { client, options, json, io, streams } = call
  const isTerminal = streams.output.isTTY === true
  const output = new BufferedOutput(streams.output)
  using progress = new ItemProgress(isTerminal ? streams.output : streams.error, 'rows')
  const { text, statements } = await readSql(sql, parameters, streams.input)
  if (statements.length > 1) {
    throw new DebrosError(
      'CONFIG_INVALID',
      `"query" runs one statement, not ${statements.length}; "debros shell" runs several`,
    )
  }
  if (options.live === true) {
    const { from } = options
    const position = from === undefined ? {} : { from }
    const feed = await client.database().live(text, parameters.map(parameterOf), position)
    return await writeLiveQuery(call, feed)
  }
  const parts = client.database().parts(text, parameters.map(parameterOf), options)
  try {
    for await (const { columns, values } of json ? parts : inTables(parts)) {
      const rows = { columns, rows: values.map((row) => row.map(sqlValueToJson)) }
      if (json) {
        for (const [i, row] of rowsToJson(rows).entries())
          await output.write(`${progress.count + i === 0 ? '[\n  ' : ',\n  '}${JSON.stringify(row)}`)
      } else {
        for (const piece of renderRows(rows, 'column', styleOf(io, isTerminal))) await output.write(piece)
      }
      progress.add(values.length)
    }
  } catch (error) {
    await output.flush()
    throw rejectedWrite(error)
  }
  if (json) await output.write(progress.count === 0 ? '[]\n' : '\n]\n')
  progress.end()
  await output.flush()
}

/** Groups rows into tables. Without rows, yields one table that only has the columns. */
async function* inTables(parts: AsyncIterable<NetworkRows>): AsyncGenerator<NetworkRows> {
  let columns: readonly string[] = []
  let gathered: NetworkRows['values'][number][] = []
  let tables = 0
  for await (const part of parts) {
    columns = part.columns
    gathered.push(...part.values)
    for (; gathered.length >= TABLE_ROWS; tables += 1) {
      yield { columns, values: gathered.slice(0, TABLE_ROWS) }
      gathered = gathered.slice(TABLE_ROWS)
    }
  }
  if (gathered.length > 0 || tables === 0) yield { columns, values: gathered }
}

function rejectedWrite(error: unknown): unknown {
  if (!(error instanceof DebrosError && detailsOf(error).reason === 'write-in-query')) return error
  return new DebrosError('SQL_FAILED', 'this statement writes; "debros exec" runs it', { cause: error })
}

/**
 * Substitutes a more helpful error if the script has its own BEGIN and COMMIT, as dumps do, or a VACUUM. Such a
 * script can never succeed in `debros exec`.
 */
function ownTransaction(error: unknown, statements: readonly string[]): unknown {
  if (!(error instanceof DebrosError) || error.code !== 'SQL_FAILED') return error
  if (error.message.includes('cannot VACUUM from within a transaction')) {
    const message = `"debros exec" runs a transaction, which cannot VACUUM. Enter "VACUUM;" in "debros shell"`
    return new DebrosError('SQL_FAILED', message, { cause: error })
  }
  const isOwn = statements.some((sql) =>
    ['begin', 'commit', 'rollback'].includes(transactionStepOf(sql).kind),
  )
  if (!isOwn && detailsOf(error).reason !== 'late-foreign-keys') return error
  const message =
    '"debros exec" runs all statements as one transaction, without BEGIN, COMMIT, ROLLBACK and PRAGMA foreign_keys. ' +
    '"debros shell" runs scripts that have them, such as dumps, and "debros migrate" applies migrations atomically'
  return new DebrosError('SQL_FAILED', message, { cause: error })
}

async function exec(
  { client, options, json, io, streams }: CommandCall<NetworkQueryOptions>,
  sql: string,
  parameters: readonly string[],
): Promise<void> {
  const { text, statements } = await readSql(sql, parameters, streams.input)
  const statement = { sql: text, positional: parameters.map(parameterOf), named: {} }
  const [result] = await client
    .database()
    .transaction([statement], options)
    .catch((error: unknown) => {
      throw ownTransaction(error, statements)
    })
  const { columns = [], values = [], rowsAffected = 0, lastInsertId = null } = result ?? {}
  const rows = { columns, rows: values.map((row) => row.map(sqlValueToJson)) }
  if (json) {
    const answer = { rows_affected: rowsAffected, last_insert_id: sqlValueToJson(lastInsertId) }
    io.out(prettyJson(columns.length > 0 ? rowsToJson(rows) : answer))
  } else if (columns.length > 0) {
    const style = styleOf(io, streams.output.isTTY === true)
    io.out([...renderRows(rows, 'column', style)].join('').trimEnd())
  } else if (statements.length === 1 && countsRows(text)) {
    io.out(`${formatCount(rowsAffected, 'row')} changed`)
  } else {
    // Print no row count, because SQLite's change count could be left over from an earlier statement.
    io.out('Done')
  }
}

/** Rendering options that make tables look the same as in the shell. */
function styleOf(io: Io, terminal: boolean): RenderOptions {
  return { terminal, heading: (text) => paint(io, 'bold', text) }
}

/** An object for each row. Columns with the same name are numbered, as in the shell. */
function rowsToJson({ columns, rows }: ResultRows): object[] {
  const names = distinct(columns)
  return rows.map((row) => Object.fromEntries(names.map((name, i) => [name, row[i]])))
}

/** `debros query --live`: prints each event as JSON, or the whole result again whenever it changes. */
async function writeLiveQuery(
  call: CommandCall<FeedOptions>,
  feed: Feed<NetworkRow, LiveChange>,
): Promise<void> {
  if (call.json) {
    const changeToJson = (change: LiveChange): object =>
      'row' in change ? { ...change, row: rowToJson(change.row) } : change
    const text = (): string => ''
    const style = { itemToJson: rowToJson, changeToJson, itemToText: text, changeToText: text }
    return await writeFeed(call, feed, style)
  }
  const { io, streams, options } = call
  const { count = Number.POSITIVE_INFINITY } = options
  const output = new BufferedOutput(streams.output)
  const rows: NetworkRow[] = []
  let shown = 0
  let isComplete = true
  for await (const event of feed) {
    // A new snapshot of the result replaces all earlier rows.
    if (event.type === 'state' && isComplete) rows.length = 0
    if (event.type === 'state') rows.push(...event.items)
    if (event.type === 'changes') for (const change of event.changes) applyChange(change, rows, io)
    if (event.type === 'state') isComplete = event.isLast
    if (!isComplete || (event.type !== 'state' && event.type !== 'changes')) continue
    for (const piece of tableOf(rows, io, streams.output.isTTY === true)) await output.write(piece)
    await output.write('\n')
    await output.flush()
    if (event.type === 'changes' && ++shown >= count) break
  }
}

function applyChange(change: LiveChange, rows: NetworkRow[], io: Io): void {
  if (change.kind === 'add') rows.splice(change.at, 0, change.row)
  else if (change.kind === 'change') rows[change.at] = change.row
  else if (change.kind === 'remove') rows.splice(change.at, 1)
  else if (change.intervalMs > 0) io.error(`This query is costly, and runs every ${change.intervalMs} ms.`)
}

function tableOf(rows: readonly NetworkRow[], io: Io, terminal: boolean): Iterable<string> {
  const [first] = rows
  if (first === undefined) return ['(no rows)\n']
  const columns = Object.keys(first)
  const values = rows.map((row) => columns.map((column) => sqlValueToJson(row[column] ?? null)))
  return renderRows({ columns, rows: values }, 'column', styleOf(io, terminal))
}

/**
 * Reads SQL, from standard input if it is `-`, and counts its statements. Throws `CONFIG_INVALID` if there is no
 * statement, or a parameter has no placeholder.
 */
async function readSql(sql: string, parameters: readonly string[], input: Readable) {
  const bytes = Buffer.from(await readValue(sql, undefined, input))
  const lines: string[] = []
  for await (const line of readLines(Readable.from([bytes]))) lines.push(line)
  const text = withLineFeeds(lines.join('\n'))
  const statements = statementsIn(text.split('\n'))
  if (statements.length === 0) throw new DebrosError('CONFIG_INVALID', 'there is no SQL statement to run')
  const places = parameters.length === 0 ? 0 : placeholdersAtMost(text)
  if (parameters.length > places) {
    const why = `the SQL has fewer placeholders (${places}) than there are parameters (${parameters.length}); quote a parameter that contains spaces`
    throw new DebrosError('CONFIG_INVALID', why)
  }
  return { text, statements }
}

function statementsIn(lines: readonly string[]): string[] {
  const collector = new StatementCollector()
  for (const line of lines) collector.push(line)
  collector.end()
  return collector.take().map(({ sql = '' }) => sql)
}

/**
 * An upper bound on the number of parameters that the SQL takes. It is not exact: a repeated name is counted each time,
 * and a numbered placeholder such as `?5`, which needs five parameters, makes the result Infinity.
 */
function placeholdersAtMost(sql: string): number {
  if (/\?\d/.test(sql)) return Number.POSITIVE_INFINITY
  let count = 0
  for (const token of tokensOf(sql)) if ('?:@$'.includes(token)) count += 1
  return count
}
