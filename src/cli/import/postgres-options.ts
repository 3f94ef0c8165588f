/** The options of `debros import` that choose PostgreSQL's tables, their schema and their forms. */
import { InvalidArgumentError, Option } from 'commander'

export interface PostgresOptions {
  readonly schema?: readonly string[]
  readonly exclude?: readonly string[]
  readonly migrations?: string
  readonly plain?: boolean
  readonly as?: readonly string[]
  readonly allow?: readonly string[]
  readonly replace?: boolean
  readonly json?: boolean
}

export function postgresOptions(): Option[] {
  const option = (flags: string, description: string): Option =>
    new Option(flags, `PostgreSQL: ${description}`)
  const repeated = (flags: string, description: string): Option =>
    option(flags, `${description}; can be repeated`).argParser((one, all: readonly string[] = []) => {
      if (one === '') throw new InvalidArgumentError('It is empty.')
      return [...all, one]
    })
  return [
    repeated('--schema <name>', 'a schema to import, by default public'),
    repeated('--exclude <table>', 'a table to leave out'),
    option(
      '--migrations <dir>',
      "the app's SQLite migrations (default: those of the project in this folder)",
    ),
    option('--plain', "translate PostgreSQL's schema, and ignore the app's").conflicts('migrations'),
    repeated(
      '--as <[table.column=]form>',
      'how to store a column, or all times or decimals that need a form',
    ),
    repeated('--allow <losses>', 'accept these, comma-separated, as the plan names them'),
    option('--replace', "overwrite the namespace's tables and rules"),
    option('--json', 'print the plan and the result as JSON'),
  ]
}
