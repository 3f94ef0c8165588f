/** `debros import`: moves data in from PostgreSQL, or from a CSV or JSON file. */
import { parse } from 'node:path'
import { Option } from 'commander'
import { checkNamespace, DEFAULT_NAMESPACE, DebrosError, errorMessage } from '../../base/index.ts'
import { type BackupCall, withEndpoint } from '../backup/backup-call.ts'
import type { CommandContext } from '../command-context.ts'
import { type ApiOptions, withApi } from '../connect/api-options.ts'
import { impliedNamespace } from '../connect/implied-namespace.ts'
import { EXIT_FAILURE, EXIT_UNKNOWN } from '../exit-codes.ts'
import type { Io } from '../io.ts'
import { namespaceNamed } from '../option-values.ts'
import { type PostgresOptions, postgresOptions } from './postgres-options.ts'

const HELP = `
From PostgreSQL, it reads one snapshot, prints its plan, and builds a SQLite file in TMPDIR. Once row counts and
checksums match, that file replaces the namespace's database. The password can be in PGPASSWORD or ~/.pgpass.

In a project with SQLite migrations, the rows go into the app's own tables, in the forms that its ORM writes. Anything
that would be lost stops the import, and the plan names the option that accepts it.

A file's rows are added to a table, which is created if need be. Either way, all is imported or nothing.

Examples:
  $ debros import postgres://user@host/shop --dry-run
  $ debros import postgres://user@host/shop --namespace shop
  $ debros import postgres://user@host/shop --namespace shop --as datetime-us --as orders.total=minor-units
  $ debros import postgres://user@host/shop --namespace shop --schema public --schema billing --exclude audit_log
  $ debros import orders.ndjson --table orders
`

interface ImportOptions extends ApiOptions, PostgresOptions {
  readonly namespace?: string
  readonly dryRun?: boolean
  readonly table?: string
  readonly yes?: boolean
  readonly null?: string
  readonly colsep?: string
  readonly decimal?: string
  readonly dateFormat?: string
  readonly skip?: string
  readonly encoding?: string
}

const FOR_POSTGRES = ['schema', 'exclude', 'migrations', 'plain', 'as', 'allow', 'replace', 'json'] as const
const FOR_FILES = ['table', 'yes', 'null', 'colsep', 'decimal', 'dateFormat', 'skip', 'encoding'] as const

export function addImportCommand({ program, io, finish }: CommandContext): void {
  const command = program
    .command('import')
    .summary('import a PostgreSQL database, or a CSV or JSON file')
    .description('Imports the tables of a PostgreSQL database, or the rows of a CSV, JSON or NDJSON file.')
    .argument('<source>', 'a postgres:// URL, or a file')
    .option(
      '--namespace <name>',
      'namespace to import into (default: that in debros.json, otherwise "default")',
      namespaceNamed,
    )
    .option('--dry-run', 'only show the plan')
  for (const option of postgresOptions()) command.addOption(option)
  command
    .option('--table <name>', "file: the table to add the rows to (default: the file's name)")
    .option('--yes', 'file: import despite doubtful values')
    .option('--null <text>', 'CSV: the unquoted text that means NULL')
    .option('--colsep <character>', 'CSV: the separator, which is otherwise detected')
    .addOption(
      new Option('--decimal <mark>', 'CSV: the decimal mark, which is otherwise inferred').choices([
        'point',
        'comma',
      ]),
    )
    .option('--date-format <format>', 'file: the format of dates that are not ISO 8601, such as DD/MM/YYYY')
    .option('--skip <rows>', 'CSV: how many rows to skip, the header included')
    .option('--encoding <name>', 'file: the encoding, unless it is UTF-8 or has a byte-order mark')
    .addHelpText('after', HELP)
  withApi(command).action(async (source: string, options: ImportOptions) => {
    const isPostgres = /^postgres(?:ql)?:/.test(source)
    // Not repeated in the message, since it may hold a password.
    if (!isPostgres && /:\/\/|:.*@|password=/i.test(source))
      command.error('error: the source must be a postgres:// URL, or a file')
    const misplaced = (isPostgres ? FOR_FILES : FOR_POSTGRES).find((name) => options[name] !== undefined)
    if (misplaced !== undefined)
      command.error(
        `error: --${misplaced.replace('dateFormat', 'date-format')} is only for ${isPostgres ? 'files' : 'PostgreSQL'}`,
      )
    if (!/^\d{1,9}$/.test(options.skip ?? '0')) command.error('error: --skip needs a number of rows')
    const replaces = options.replace && !options.dryRun
    const namespace = checkNamespace(
      options.namespace ?? impliedNamespace(io, options, { replaces }) ?? DEFAULT_NAMESPACE,
    )
    await withEndpoint(options, io, async (call) => {
      try {
        if (!(await run(call, source, { ...options, namespace }, isPostgres, io))) finish(EXIT_FAILURE)
      } catch (error) {
        if (!call.endpoint.writes || (error instanceof DebrosError && error.outcome === 'not-applied'))
          throw error
        io.error(
          `debros: ${errorMessage(error)}\nThe outcome is unknown: ${namespace} has all of the import, or none of it. Check before you retry.`,
        )
        finish(EXIT_UNKNOWN)
      }
    })
  })
}

/** The importers are loaded lazily, to keep --help fast. */
async function run(
  call: BackupCall,
  source: string,
  options: ImportOptions & { readonly namespace: string },
  isPostgres: boolean,
  io: Io,
): Promise<boolean> {
  const common = { namespace: options.namespace, isDryRun: options.dryRun === true }
  if (!isPostgres) {
    const { table = parse(source).name, yes = false, null: nullText, colsep, encoding, dateFormat } = options
    const decimal =
      options.decimal === undefined
        ? undefined
        : options.decimal === 'comma'
          ? (',' as const)
          : ('.' as const)
    const skip = options.skip === undefined ? undefined : Number(options.skip)
    const format = {
      nullText,
      encoding,
      dateFormat,
      decimal,
      skip,
      separator: colsep?.replace('\\t', '\t') || undefined,
    }
    const { importFile } = await import('./import-file.ts')
    return await importFile(call, { ...common, ...format, path: source, table, acceptsDoubts: yes }, io)
  }
  const { importPostgres } = await import('./import-postgres.ts')
  await importPostgres(call, { ...options, ...common, url: source }, io)
  return true
}
