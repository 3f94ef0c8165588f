/** Lists all dot commands, and distinguishes them from statements. */

import { CLUSTER_COMMANDS } from './commands-cluster.ts'
import { DATA_COMMANDS } from './commands-data.ts'
import { IMPORT } from './commands-import.ts'
import { SETTING_COMMANDS } from './commands-settings.ts'
import { CommandArguments, type DotCommand, usageError } from './dot-command.ts'
import type { ShellSession } from './session.ts'
import { runQuery } from './statements.ts'

const READ: DotCommand = {
  name: '.read',
  usage: 'FILE',
  summary: 'Run the statements and commands in FILE',
  completes: 'files',
  run: (session, args) => session.readFile(args.file('an input file to read from')),
}

const HELP: DotCommand = {
  name: '.help',
  summary: 'Show this message',
  run: (session) => session.print([helpText()]),
}

const ENDS: readonly DotCommand[] = ['.exit', '.quit'].map((name) => ({
  name,
  summary: 'Exit this program',
  run: async (session) => {
    session.quit = true
  },
}))

export const COMMANDS: readonly DotCommand[] = [
  query(
    '.tables',
    'List names of tables',
    'SELECT name FROM sqlite_master WHERE type="table" ORDER BY name ASC',
  ),
  query(
    '.indexes',
    'Show CREATE statements of all indexes',
    'SELECT sql FROM sqlite_master WHERE type="index"',
  ),
  query(
    '.schema',
    'Show CREATE statements of everything',
    'SELECT sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY rowid ASC',
  ),
  ...SETTING_COMMANDS,
  ...CLUSTER_COMMANDS,
  ...DATA_COMMANDS,
  IMPORT,
  READ,
  HELP,
  ...ENDS,
].sort((a, b) => (a.name < b.name ? -1 : 1))

/** Matches a bare `quit` or `exit`, which users know from other shells. */
const END_WORDS = /^(?:quit|exit)\s*;?\s*$/i

/** Whether a line outside of a statement is a command for the shell, not SQL. */
export function isCommand(line: string): boolean {
  return /^\s*\./.test(line) || END_WORDS.test(line.trim())
}

/** Runs a dot command. Throws `SHELL_INPUT_INVALID` if it is unknown, or its arguments are invalid. */
export async function runCommand(session: ShellSession, line: string): Promise<void> {
  const text = line.trim()
  const [, word = '', rest = ''] = /^(\S+)(.*)$/s.exec(text) ?? []
  const name = END_WORDS.test(text) ? '.quit' : word.toLowerCase().replace(/;+$/, '')
  const command = COMMANDS.find((one) => one.name === name)
  if (command === undefined) throw usageError(`unknown command ${word}; .help lists them`)
  const args = new CommandArguments(rest)
  if (command.usage === undefined && args.text !== '') throw usageError(`${command.name} takes no argument`)
  await command.run(session, args)
}

function helpText(): string {
  const rows = COMMANDS.map(
    ({ name, usage, summary }) => [usage ? `${name} ${usage}` : name, summary] as const,
  )
  const width = Math.max(...rows.map(([left]) => left.length))
  return rows.map(([left, summary]) => `${left.padEnd(width)}  ${summary}\n`).join('')
}

function query(name: string, summary: string, sql: string): DotCommand {
  return { name, summary, run: (session) => runQuery(session, sql) }
}
