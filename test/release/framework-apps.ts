/**
 * The same small app in six frameworks: what the generator writes, plus the pages in test/fixtures/frameworks. The
 * generators of Nuxt, Astro and React Router download from GitHub, so their fixtures are whole projects.
 */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

const FIXTURES = join(import.meta.dirname, '../fixtures/frameworks')
const GENERATORS: Record<string, string> = {
  sveltekit:
    'sv@0.17.1 create sveltekit --template minimal --types ts --no-install --add sveltekit-adapter=adapter:node drizzle=database:sqlite+sqlite:libsql',
  next: 'create-next-app@16.4.3 next --empty --js --app --no-tailwind --no-linter --skip-install --disable-git --yes',
  express: 'express-generator@4.16.1 --view ejs --git express',
}

export const TOOL_ENV = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(?:NODE_ENV|TEST|VITEST)/.test(name)),
  ),
  // Generated projects have no lock file, so a date pins their dependencies.
  npm_config_before: '2026-12-30',
  npm_config_audit: 'false',
  npm_config_prefer_offline: 'true',
  ASTRO_DISABLE_UPDATE_CHECK: 'true',
  ASTRO_TELEMETRY_DISABLED: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NUXT_TELEMETRY_DISABLED: '1',
}

async function npm(cwd: string, line: string) {
  const running = promisify(execFile)('npm', line.split(' '), { cwd, env: TOOL_ENV })
  running.child.stdin?.end()
  await running
}

function edit(file: string, from: string | RegExp, to: string) {
  writeFileSync(file, readFileSync(file, 'utf8').replace(from, to))
}

/** Creates the project in `parent`, with its dependencies and migrations, and returns its folder. */
export async function createApp(parent: string, name: string) {
  const folder = join(parent, name)
  const copy = (fixture: string) => cpSync(join(FIXTURES, fixture), folder, { recursive: true })
  if (name in GENERATORS) await npm(parent, `exec --yes -- ${GENERATORS[name]}`)
  copy('common')
  copy(name)
  if (existsSync(join(folder, 'drizzle.config.ts'))) await npm(folder, 'install')
  else {
    copy('drizzle')
    writeFileSync(join(folder, '.env'), 'DATABASE_URL=file:local.db\n')
    await npm(folder, 'install drizzle-orm@0.45.4 drizzle-kit@0.31.11 @libsql/client@0.18.0')
  }
  if (name === 'next') {
    edit(join(folder, 'next.config.mjs'), '= {', "= { output: 'standalone',")
    writeFileSync(
      join(folder, '.env.production.local'),
      `NEXT_SERVER_ACTIONS_ENCRYPTION_KEY=${btoa('k'.repeat(32))}`,
    )
  }
  await npm(folder, 'exec --no -- drizzle-kit generate')
  return folder
}

export async function buildApp(folder: string, version: number) {
  edit(join(folder, 'lib/tasks.mjs'), /Version \d/, `Version ${version}`)
  await npm(folder, 'run build --if-present')
}
