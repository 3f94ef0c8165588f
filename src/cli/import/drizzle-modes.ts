/**
 * Reads the modes of a Drizzle schema's columns, which its migrations do not show: `integer` may be a number, seconds or
 * milliseconds. The project's own drizzle-kit loads the schema, so that path aliases and `.env` work as they do there.
 */
import { execFile } from 'node:child_process'
import { existsSync, globSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { importFailed, type OrmColumn } from '../../import/postgres/index.ts'
import { foldCase } from '../../sql/portable/index.ts'
import { ancestorsOf } from '../deploy/code/workspace.ts'

const TIMEOUT_MS = 120_000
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

interface Probing {
  /** The folder of `drizzle.config.ts`. */
  readonly project: string
  readonly scratch: string
  readonly signal: AbortSignal
}

/** The result takes names in lower case. */
export async function readDrizzleModes(
  probing: Probing,
): Promise<(table: string, column: string) => OrmColumn | undefined> {
  const { project } = probing
  const [file = ''] = ['ts', 'js', 'json', '*'].flatMap((ending) =>
    globSync(`drizzle.config.${ending}`, { cwd: project }),
  )
  const config = `import config from ${JSON.stringify(resolve(project, file))}`
  const { schema = [], casing = '' } = await evaluate<{ schema?: string | string[]; casing?: string }>(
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
  const columns = await evaluate<[table: string, column: string, about: OrmColumn][]>(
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

/** Has drizzle-kit load a configuration that writes the value of `expression`, and exits. */
async function evaluate<Value>(
  { project, scratch, signal }: Probing,
  lines: readonly string[],
  expression: string,
): Promise<Value> {
  const programs = ancestorsOf(resolve(project)).map((folder) =>
    join(folder, 'node_modules/.bin/drizzle-kit'),
  )
  const program = programs.find((path) => existsSync(path))
  if (program === undefined)
    throw importFailed("drizzle-kit is needed to read the app's schema. Install the project's dependencies")
  const name = join(scratch, crypto.randomUUID())
  const write = `writeFileSync(${JSON.stringify(`${name}.json`)}, JSON.stringify(${expression}))`
  writeFileSync(
    `${name}.ts`,
    ["import { writeFileSync } from 'node:fs'", ...lines, write, 'process.exit(0)'].join(';\n'),
  )
  const options = { cwd: project, signal, timeout: TIMEOUT_MS }
  const { stdout, stderr } = await promisify(execFile)(
    program,
    ['check', '--config', `${name}.ts`],
    options,
  ).catch((error: Error & { stdout?: string; stderr?: string }) => ({
    stdout: error.stdout,
    stderr: error.stderr || error.message,
  }))
  if (!existsSync(`${name}.json`))
    throw importFailed(`drizzle-kit cannot load the app's schema:\n${`${stdout ?? ''}${stderr}`.trim()}`)
  return JSON.parse(readFileSync(`${name}.json`, 'utf8')) as Value // the caller has written the expression
}
