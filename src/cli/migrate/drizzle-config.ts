/** Has the project's own drizzle-kit load its configuration, so that path aliases and `.env` work as they do there. */
import { execFile } from 'node:child_process'
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { errorMessage } from '../../base/index.ts'
import { textOf } from '../option-values.ts'
import { projectFolder } from '../project-folder.ts'
import { DRIZZLE_TABLE } from './drizzle-table.ts'
import { invalidMigration, isDrizzleFile, type MigrationFile } from './folder.ts'

const TIMEOUT_MS = 120_000
/** The key `migrations`, as opposed to a path that ends so, or settings that come from elsewhere. */
const MAY_NAME_TABLE = /\bmigrations(?:['"]?\s*:|\s*[,}])|\.\.\./

export interface Probing {
  /** The folder of `drizzle.config.ts`. */
  readonly project: string
  readonly scratch: string
  readonly signal?: AbortSignal
}

/**
 * The tables in which to record the migrations of `folder`. The default table stays beside a configured one, because
 * Drizzle's `migrate()` does not read the configuration, and uses the default unless the code names another.
 */
export async function drizzleTablesOf(folder: string, files: readonly MigrationFile[]): Promise<string[]> {
  for (const project of files.some(isDrizzleFile) ? homesOf(folder) : []) {
    const { out = 'drizzle', table = DRIZZLE_TABLE } = await settingsOf(project)
    if (resolve(project, out) === resolve(folder)) return [...new Set([DRIZZLE_TABLE, table])]
  }
  return [DRIZZLE_TABLE]
}

/** In a monorepo, the configuration is near the migrations. It is code, so a stranger's in /tmp must not count. */
function homesOf(folder: string): string[] {
  const owners = [0, process.geteuid?.(), statSync(folder).uid]
  const homes = [...ancestorsOf(resolve(folder)), resolve('.'), resolve(projectFolder() ?? '.')]
  return [...new Set(homes)].filter((home) => {
    const file = drizzleConfigIn(home)
    return file !== undefined && owners.includes(statSync(join(home, file)).uid)
  })
}

export function drizzleConfigIn(project: string): string | undefined {
  const endings = ['ts', 'js', 'json', '*']
  return endings.flatMap((ending) => globSync(`drizzle.config.${ending}`, { cwd: project }))[0]
}

async function settingsOf(project: string): Promise<{ out?: string; table?: string }> {
  const file = drizzleConfigIn(project) ?? ''
  const scratch = mkdtempSync(join(tmpdir(), 'debros-drizzle-'))
  try {
    const config = `import config from ${JSON.stringify(join(project, file))}`
    return await evaluate(
      { project, scratch },
      [config],
      '{ out: config.out, table: config.migrations?.table }',
    )
  } catch (error) {
    // Many configurations throw without DATABASE_URL, and CI may lack drizzle-kit. That is harmless if the file spells
    // out all its settings, and `migrations` is not among them.
    const text = textOf(project, file)
    if (/\bdialect\b/.test(text) && !MAY_NAME_TABLE.test(text)) return {}
    throw invalidMigration(`cannot tell which table ${file} names for migrations: ${errorMessage(error)}`)
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}

/** Has drizzle-kit load a configuration that writes the value of `expression`, and exits. */
export async function evaluate<Value>(
  { project, scratch, signal }: Probing,
  lines: readonly string[],
  expression: string,
): Promise<Value> {
  const programs = ancestorsOf(resolve(project)).map((folder) =>
    join(folder, 'node_modules/.bin/drizzle-kit'),
  )
  const program = programs.find((path) => existsSync(path))
  if (program === undefined)
    throw invalidMigration("drizzle-kit is missing. Install the project's dependencies")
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
    throw invalidMigration(`drizzle-kit has failed:\n${`${stdout ?? ''}${stderr}`.trim()}`)
  return JSON.parse(readFileSync(`${name}.json`, 'utf8')) as Value // the caller has written the expression
}

function ancestorsOf(path: string): string[] {
  return dirname(path) === path ? [path] : [path, ...ancestorsOf(dirname(path))]
}
