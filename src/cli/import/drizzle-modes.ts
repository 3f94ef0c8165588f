/**
 * Reads the modes of a Drizzle schema's columns, which its migrations do not show: `integer` may be a number, seconds or
 * milliseconds.
 */
import { globSync, readdirSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { errorMessage } from '../../base/index.ts'
import { importFailed, type OrmColumn } from '../../import/postgres/index.ts'
import { foldCase } from '../../sql/portable/index.ts'
import { drizzleConfigIn, evaluate, type Probing } from '../migrate/drizzle-config.ts'

const MODULE = /\.[cm]?[jt]s$/
const CASINGS: Readonly<Record<string, string>> = { snake_case: 'toSnakeCase', camelCase: 'toCamelCase' }

/** Drizzle keeps a table's name and columns under global symbols. */
const COLUMNS = `modules.flatMap(Object.values).flatMap((table) =>
  Object.values(table?.[Symbol.for('drizzle:Columns')] ?? {}).map((column) => [
    table[Symbol.for('drizzle:Name')],
    column.keyAsName ? cased(column.name) : column.name,
    {
      mode: column.columnType === 'SQLiteTimestamp' ? 'SQLiteTimestamp ' + column.mode : column.columnType,
      hasDefault: column.hasDefault,
    },
  ]))`

/** The result takes names in lower case. */
export async function readDrizzleModes(
  probing: Probing,
): Promise<(table: string, column: string) => OrmColumn | undefined> {
  const { project } = probing
  const file = drizzleConfigIn(project) ?? ''
  const config = `import config from ${JSON.stringify(resolve(project, file))}`
  const { schema = [], casing = '' } = await ask<{ schema?: string | string[]; casing?: string }>(
    probing,
    [config],
    '{ schema: config.schema, casing: config.casing }',
  )
  const paths = globSync(schema, { cwd: project })
    .map((path) => resolve(project, path))
    .flatMap((path) =>
      statSync(path).isDirectory() ? readdirSync(path).map((name) => join(path, name)) : path,
    )
    .filter((path) => MODULE.test(path))
  if (paths.length === 0) throw importFailed(`"schema" in ${join(project, file)} names no module`)
  const casingModule = (): string => createRequire(resolve(project, file)).resolve('drizzle-orm/casing')
  const columns = await ask<[table: string, column: string, about: OrmColumn][]>(
    probing,
    [
      ...paths.map((path, at) => `import * as module${at} from ${JSON.stringify(path)}`),
      casing in CASINGS
        ? `import { ${CASINGS[casing]} as cased } from ${JSON.stringify(casingModule())}`
        : 'const cased = String',
      `const modules = [${paths.map((_, at) => `module${at}`)}]`,
    ],
    COLUMNS,
  )
  const modes = new Map(columns.map(([table, column, mode]) => [foldCase(`${table}\0${column}`), mode]))
  return (table, column) => modes.get(`${table}\0${column}`)
}

async function ask<Value>(probing: Probing, lines: readonly string[], expression: string): Promise<Value> {
  return await evaluate<Value>(probing, lines, expression).catch((error: unknown) => {
    throw importFailed(`cannot load the app's schema: ${errorMessage(error)}`, error)
  })
}
