/** Installs and builds the app of `app/`, once for each database. */
import { hash } from 'node:crypto'
import { cpSync, existsSync, globSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { runProgram } from '../systems/programs.ts'

const SOURCE = join(import.meta.dirname, 'app')
const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'debros-bench')

/** Returns the project's folder, which later runs reuse. */
export async function projectFor(database: 'libsql' | 'postgres'): Promise<string> {
  const files = globSync('**/*.*', { cwd: SOURCE }).sort()
  const version = hash('sha256', files.map((file) => readFileSync(join(SOURCE, file))).join()).slice(0, 12)
  const folder = join(CACHE, `pages-${database}-${version}`)
  if (existsSync(folder)) return folder
  const cwd = `${folder}.new`
  rmSync(cwd, { recursive: true, force: true })
  cpSync(SOURCE, cwd, { recursive: true })
  cpSync(join(cwd, `db/${database}.js`), join(cwd, 'db/index.js'))
  const url = database === 'libsql' ? 'file::memory:' : 'postgres://127.0.0.1/none'
  const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1', DATABASE_URL: url }
  await runProgram('npm', ['install', '--prefer-offline', '--no-audit'], { cwd })
  const schema = join(cwd, 'schema.prisma')
  if (database === 'postgres')
    writeFileSync(schema, readFileSync(schema, 'utf8').replace('"sqlite"', '"postgresql"'))
  // Generating needs no schema engine, but would download one.
  const withoutEngine = { ...env, PRISMA_SCHEMA_ENGINE_BINARY: process.execPath }
  await runProgram('npm', ['exec', '--no', '--', 'prisma', 'generate'], { cwd, env: withoutEngine })
  await runProgram('npm', ['exec', '--no', '--', 'next', 'build'], { cwd, env })
  renameSync(cwd, folder)
  return folder
}
