/** `debros types`: reads tables and views from SQLite's catalog, and writes their TypeScript types. */
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { DebrosError, hasErrorCode } from '../../base/index.ts'
import type { NetworkDatabase } from '../../client/index.ts'
import type { CommandContext } from '../command-context.ts'
import { type CommandCall, onCluster } from '../connect/client-command.ts'
import { type Io, prettyJson } from '../io.ts'
import { visible } from '../terminal/display.ts'
import { type CatalogColumn, type CatalogTable, type TypeOptions, typeSource } from './type-source.ts'

const HELP = `
Run it again after each migration.

Examples:
  $ debros types --namespace shop --out src/tables.ts      for database.query<OrdersRow>(…)
  $ debros types --kysely --out src/db.ts                  for new Kysely<DB>(…)
`

const TABLES = `SELECT name, type FROM pragma_table_list WHERE schema = 'main' AND type <> 'shadow'
  AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'debros_*' ORDER BY name`

/**
 * Lists a table's columns. A primary key without an index must be a rowid alias, because every other kind of primary
 * key has an index.
 */
const COLUMNS = `SELECT name, type, "notnull" AS "notNull", hidden > 1 AS isGenerated,
  upper(coalesce(dflt_value, 'NULL')) <> 'NULL' AS hasDefault,
  pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk') AS isRowid
  FROM pragma_table_xinfo(?1) WHERE hidden <> 1 ORDER BY cid`

export function addTypesCommand(context: CommandContext): void {
  const command = context.program
    .command('types')
    .summary('generate TypeScript types of tables and views')
    .description("Generates TypeScript types of a namespace's tables and views. Read-only.")
    .option('--kysely', "for Kysely with libSQL's dialect, instead of the client library")
    .option('--no-bigint', 'type integers as number, if none of yours exceeds 2^53')
    .option('-o, --out <file>', 'write to this file instead of standard output')
    .addHelpText('after', HELP)
  onCluster(command, context, async (call: CommandCall<TypeOptions & { readonly out?: string }>) => {
    const { client, options, io } = call
    const tables = await readCatalog(client.database(), io)
    if (tables.length === 0) {
      const message = `the namespace ${client.config().namespace} has no tables. Create them first, or check --namespace`
      throw new DebrosError('NAMESPACE_NOT_FOUND', message)
    }
    const text = call.json ? prettyJson(tables) : typeSource(tables, options)
    if (options.out === undefined) return io.out(text)
    await mkdir(dirname(options.out), { recursive: true })
    await writeFile(options.out, `${text}\n`)
    io.error(`Wrote ${options.out}`)
  })
}

async function readCatalog(database: NetworkDatabase, io: Io): Promise<readonly CatalogTable[]> {
  const tables: CatalogTable[] = []
  for (const table of (await database.query<Omit<CatalogTable, 'columns'>>(TABLES)).rows) {
    const result = await database.query<CatalogColumn>(COLUMNS, [table.name]).catch((error: Error) => {
      if (table.type === 'table' || !hasErrorCode(error, 'SQL_FAILED')) throw error
      io.error(
        visible(`debros: warning: ${table.name} is omitted, because it cannot be read: ${error.message}`),
      )
    })
    if (result) tables.push({ ...table, columns: result.rows })
  }
  return tables
}
