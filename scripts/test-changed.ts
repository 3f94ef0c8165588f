/**
 * `npm run test:changed` runs the tests that your changes can reach, the nearest first, for less than a minute. Changes
 * are those since the branch left main, committed or not. `npm run test:changed -- HEAD~3` compares with that commit.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { reachedTests, selectTests } from './reached-tests.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
/** Two workers share this. The rest of the minute is for the build. */
const BUDGET_MS = 60_000
/** How long a test file of each folder usually takes. Vitest remembers how long those took that have run here. */
const USUAL_MS: Readonly<Record<string, number>> = {
  ...{ 'test/unit': 1_000, 'test/tidy': 1_000, 'test/datadriven': 2_000, 'test/property': 4_000 },
  ...{ 'test/cluster': 8_000, 'test/sim': 20_000, 'test/operations': 25_000, 'test/faults': 30_000 },
}
const OTHERS_MS = 20_000
/** They have commands of their own. */
const EXCLUDED = /^test\/(upgrades|release|conformance\/(rqlite|frameworks|gateway|libp2p|libsql|storage))\//

const git = (...args: readonly string[]): readonly string[] =>
  execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).split('\n').filter(Boolean)

function changesSince(commit: string | undefined): readonly string[] {
  const base = commit ?? git('merge-base', 'HEAD', 'main')[0] ?? 'HEAD'
  const changed = [...git('diff', '--name-only', base), ...git('ls-files', '--others', '--exclude-standard')]
  // On main itself, the last commit.
  return changed.length > 0 || commit !== undefined ? changed : changesSince('HEAD~1')
}

const [commit] = process.argv.slice(2)
const changed = changesSince(commit)
const paths = [...new Set([...git('ls-files'), ...changed])].filter((path) => existsSync(join(ROOT, path)))
const files = new Map(
  paths.map((path) => [path, /\.[jt]s$/.test(path) ? readFileSync(join(ROOT, path), 'utf8') : '']),
)
const durations = measured()
const costMs = (path: string): number =>
  durations.get(path) ?? USUAL_MS[path.split('/').slice(0, 2).join('/')] ?? OTHERS_MS
const isSlow = (path: string): boolean => !/^test\/(unit|tidy|datadriven|property)\//.test(path)

const reached = reachedTests(files, changed).filter(({ path }) => !EXCLUDED.test(path))
const selected = selectTests(reached, costMs, BUDGET_MS, isSlow)
if (selected.length === 0) {
  console.log(`No test can notice these changes: ${changed.join(', ') || 'there are none'}`)
  process.exit()
}
const run = (...command: readonly string[]): void => {
  const { status } = spawnSync(process.execPath, command, { cwd: ROOT, stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}
// Tests of whole nodes start what was built.
if (selected.some(isSlow)) run('scripts/build.ts')
run('node_modules/vitest/vitest.mjs', 'run', ...selected)
console.log(
  selected.length === reached.length
    ? `All ${reached.length} test files that your changes can reach have passed.`
    : `The nearest ${selected.length} of the ${reached.length} test files that your changes can reach have passed. "make test" runs more.`,
)

function measured(): ReadonlyMap<string, number> {
  const [name] = globSync('node_modules/.vite/vitest/*/results.json', { cwd: ROOT })
  if (name === undefined) return new Map()
  const { projects = {} } = JSON.parse(readFileSync(join(ROOT, name), 'utf8')) as {
    projects?: Record<string, { files: Record<string, { duration: number }> }>
  }
  return new Map(
    Object.values(projects).flatMap((project) =>
      Object.entries(project.files).map(([path, { duration }]) => [path, duration] as const),
    ),
  )
}
