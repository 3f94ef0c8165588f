/** `debros changes`: shows changes of rows as they happen. */
import { InvalidArgumentError, Option } from 'commander'
import type { ColumnCondition, RowChange, RowValues, TableRow } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { type FeedOptions, withFeedOptions, writeFeed } from './feed-output.ts'
import { parameterOf, rowToJson, sqlValueToJson } from './sql-values.ts'

const HELP = `
Examples:
  $ debros changes
  $ debros changes orders --where 'total > 100' --json
  $ debros changes orders --where "city = 'Paris'" --where 'paid IS NULL'
  $ debros changes --from 1234 --json
`

interface ChangesOptions extends FeedOptions {
  readonly where?: readonly ColumnCondition[]
}

export function addChangesCommand(context: CommandContext): void {
  const command = context.program
    .command('changes')
    .summary('subscribe to row changes')
    .description('Subscribes to the change feed and prints row changes as they happen.')
    .argument('[tables...]', 'tables to watch (default: all)')
    .addOption(
      new Option('--where <condition>', 'row filter, such as "total > 100"; repeatable')
        .argParser(conditionsOf)
        .default(undefined),
    )
    .addHelpText('after', HELP)
  onCluster(withFeedOptions(command, { state: 'print all existing rows first' }), context, subscribe)
}

async function subscribe(call: CommandCall<ChangesOptions>, tables: readonly string[]): Promise<void> {
  const { from, state = false, where } = call.options
  const filter = { ...(tables.length > 0 && { tables }), ...(where && { where }) }
  const feed = await call.client.database().changes(filter, { state, from })
  await noteMissing(call, tables)
  await writeFeed(call, feed, {
    itemToJson: ({ table, rowId, values }: TableRow) => {
      return { table, row_id: sqlValueToJson(rowId ?? null), values: rowToJson(values) }
    },
    changeToJson,
    itemToText: ({ table, values }: TableRow) => `${table} ${textOf(values)}`,
    changeToText: (change: RowChange) => {
      if (change.kind === 'schema') return `schema ${change.sql}`
      const { kind, table, before, after } = change
      const rows = [before, after].filter((row) => row !== undefined)
      return `${kind} ${table} ${rows.map(textOf).join(' -> ')}`
    },
  })
}

/** Prints a note about tables that do not exist. They may be created later, but a name may also be misspelt. */
async function noteMissing(
  { client, io }: CommandCall<ChangesOptions>,
  tables: readonly string[],
): Promise<void> {
  if (tables.length === 0) return
  const { rows } = await client
    .database()
    .query("SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')")
  const names = new Set(rows.map(({ name }) => String(name).toLowerCase()))
  for (const table of tables) {
    if (names.has(table.toLowerCase()) || /^sqlite_/i.test(table)) continue
    io.error(`There is no table ${table} yet. Its changes will be shown once it is created.`)
  }
}

function changeToJson(change: RowChange): object {
  if (change.kind === 'schema') return change
  const { kind, table, rowId, oldRowId, before, after } = change
  return {
    kind,
    table,
    row_id: sqlValueToJson(rowId ?? null),
    ...(oldRowId !== undefined && { old_row_id: sqlValueToJson(oldRowId) }),
    ...(before !== undefined && { before: rowToJson(before) }),
    ...(after !== undefined && { after: rowToJson(after) }),
  }
}

function textOf(row: RowValues): string {
  return JSON.stringify(rowToJson(row))
}

const CONDITION =
  /^\s*(?:"((?:[^"]|"")+)"|`((?:[^`]|``)+)`|\[([^\]]+)\]|([^\s=!<>"'`[\]]+))\s*(==?|!=|<>|<=|>=|<|>|\bis\s+not\b|\bis\b)\s*(.*?)\s*$/isu
const OPERATORS: Readonly<Record<string, ColumnCondition['is']>> = {
  '=': '=',
  '==': '=',
  is: '=',
  '!=': '!=',
  '<>': '!=',
  'is not': '!=',
  '<': '<',
  '<=': '<=',
  '>': '>',
  '>=': '>=',
}
const QUOTED = /^(?:'((?:[^']|'')*)'|"((?:[^"]|"")*)")$/su
const BLOB = /^x'((?:[\da-f]{2})*)'$/iu
const BEGINS_QUOTED = /^x?['"]/iu
const HAS_MORE = /\s(?:and|or)\s+\S+\s*(?:[=!<>]|is\s)/iu

/**
 * Parses a condition in SQL syntax, and appends it to those from earlier uses of the option. Throws
 * `InvalidArgumentError`.
 */
export function conditionsOf(
  text: string,
  before: readonly ColumnCondition[] = [],
): readonly ColumnCondition[] {
  const [, double, backtick, bracket, word, operator = '', rest = ''] = CONDITION.exec(text) ?? []
  const column = double?.replaceAll('""', '"') ?? backtick?.replaceAll('``', '`') ?? bracket ?? word
  const is = OPERATORS[operator.toLowerCase().replace(/\s+/u, ' ')]
  if (column === undefined || is === undefined) {
    throw new InvalidArgumentError('Use a column, one of = != < <= > >=, and a value.')
  }
  const value = parseValue(rest)
  if (value === null && /[<>]/.test(is)) throw new InvalidArgumentError('Compare NULL with = or !=.')
  return [...before, { column, is, value }]
}

function parseValue(text: string): ColumnCondition['value'] {
  if (text === '') throw new InvalidArgumentError("The value is missing. An empty string is ''.")
  const [isQuoted, single, double] = QUOTED.exec(text) ?? []
  // Accept double quotes for strings too, as SQLite does when no column has that name.
  if (isQuoted !== undefined) return single?.replaceAll("''", "'") ?? double?.replaceAll('""', '"') ?? ''
  const hex = BLOB.exec(text)?.[1]
  if (hex !== undefined) return new Uint8Array(Buffer.from(hex, 'hex'))
  if (HAS_MORE.test(text))
    throw new InvalidArgumentError('Give each condition its own --where. All must be met.')
  if (BEGINS_QUOTED.test(text)) {
    throw new InvalidArgumentError(`${text} is not a value. Within quotes, write a quote twice.`)
  }
  return /^null$/iu.test(text) ? null : parameterOf(text)
}
