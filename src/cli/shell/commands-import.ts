/** `.import`, which atomically inserts the rows of a CSV or JSON file into a table. */

import { type ImportCommand, importTable } from '../import/import-table.ts'
import { type CommandArguments, type DotCommand, expandHome, usageError } from './dot-command.ts'

export const IMPORT: DotCommand = {
  name: '.import',
  usage: '[--dry-run] [--yes] FILE TABLE',
  summary: 'Import a CSV or JSON file into a table, which is created if it does not exist',
  completes: 'files',
  run: async (session, args) => {
    await importTable(session.sqlCall, { ...optionsOf(args), actsAsRqlite: session.actsAsRqlite }, session)
  },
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
    dateFormat: given.get('date-format'),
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
  'date-format',
  'from',
])
const SWITCHES: ReadonlySet<string> = new Set(['exported', 'dry-run', 'yes'])
