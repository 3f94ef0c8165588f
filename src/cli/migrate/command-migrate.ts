/** `debros migrate`: applies a folder of SQL migrations. */
import { type Command, InvalidArgumentError } from 'commander'
import { DebrosError, parseWrittenJson } from '../../base/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { EXIT_NO, EXIT_OK, EXIT_UNKNOWN, exitCodeOf } from '../exit-codes.ts'
import { textOf } from '../option-values.ts'
import { projectFolder } from '../project-folder.ts'
import { visible } from '../terminal/display.ts'
import { MIGRATION_CHECKS } from './findings.ts'
import type { MigrateOptions } from './migrator.ts'
import { MigrationReport } from './report.ts'

const HELP = `
Pending migrations are first rehearsed on a private draft of the real data. The command stops with exit code 3 if they lose rows, columns, triggers or unique indexes, convert values with a loss, or break views, triggers, rules or foreign keys. Down sections never run. Several machines may run the command concurrently.

Examples:
  $ debros migrate migrations                         001_init.sql, 002_tags.sql, ...
  $ debros migrate drizzle --namespace shop --dry-run
  $ debros migrate prisma/migrations --allow lost-rows
  $ debros migrate db/migrations --baseline 001_init  the database already has these tables
`

export function addMigrateCommand(context: CommandContext): void {
  const command = context.program
    .command('migrate')
    .summary('rehearse and apply SQL migrations')
    .description('Applies the SQL files in a folder in order, each atomically and once.')
    .argument('<dir>', 'folder of SQL files, or the migrations of drizzle-kit, Prisma or dbmate')
    .option('--dry-run', 'only rehearse')
    .addHelpText('after', HELP)
  onCluster(withMigrationOptions(command), context, migrate, { waitsForLeader: true })
}

export function withMigrationOptions(command: Command): Command {
  return command
    .option(
      '--allow <checks>',
      `continue despite these, comma-separated: ${MIGRATION_CHECKS.join(', ')}`,
      checkList,
    )
    .option('--strict', 'override "strict": false in debros.json')
    .option('--baseline <name>', 'record the migrations up to and including this one without running them')
}

async function migrate(
  { client, options, json, io }: CommandCall<MigrateOptions>,
  folder: string,
): Promise<number> {
  // Imported lazily, to keep --help fast.
  const [{ readMigrations }, { migrateDatabase }, { drizzleTablesOf }] = await Promise.all([
    import('./folder.ts'),
    import('./migrator.ts'),
    import('./drizzle-config.ts'),
  ])
  const report = new MigrationReport(io, json, client.config().namespace)
  try {
    const strict = options.strict ?? isProjectStrict()
    const files = readMigrations(folder, report.warn)
    const settings = { ...options, strict, drizzleTables: await drizzleTablesOf(folder, files) }
    const isDone = await migrateDatabase(client.services(), files, settings, report)
    report.end(!isDone ? 'stopped' : options.dryRun ? 'rehearsed' : 'done')
    return isDone ? EXIT_OK : EXIT_NO
  } catch (error) {
    if (!(error instanceof DebrosError)) throw error
    const hint = /(?:CALL|TRANSACTION)_TIMEOUT$/.test(error.code) ? '\nA longer --timeout may help.' : ''
    io.error(`debros: ${visible(error.message)}${hint}`)
    const isUnknown = error.outcome !== 'not-applied'
    report.end(isUnknown ? 'unknown' : 'failed', error.message)
    return isUnknown ? EXIT_UNKNOWN : exitCodeOf(error)
  }
}

function isProjectStrict(): boolean {
  const root = projectFolder()
  try {
    return root === undefined || Object(parseWrittenJson(textOf(root, 'debros.json'))).strict !== false
  } catch {
    return true // with --namespace, the command does not need a readable debros.json
  }
}

function checkList(text: string, earlier: readonly string[] = []): string[] {
  const checks = text.split(',').map((check) => check.trim())
  if (new Set(checks).isSubsetOf(new Set(MIGRATION_CHECKS))) return [...earlier, ...checks]
  throw new InvalidArgumentError(`Choose from ${MIGRATION_CHECKS.join(', ')}.`)
}
