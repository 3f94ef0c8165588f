/** `npm run fuzz`: generates SQL scripts, judges them, and shrinks those that fail. See --help. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import type { Counts } from './oracles/judge.ts'
import { Runner } from './runner.ts'
import { formatScript, parseScript } from './script.ts'
import type { Report } from './thread.ts'

const HELP = `Usage: npm run fuzz -- [options] [SCRIPT.sql …]

Generates SQL scripts and judges them, or replays the given ones. Failures are saved in a temporary folder, and
the first of each kind is shrunk. docs/internals/testing.md describes the format.

  --checked     use the checked build of SQLite (sqlite/README.md), and compile it if necessary
  --minutes N   how long to generate (default 1)
  --first N     the first seed (default: random)
  --seed N      only print and judge the script of this seed
  --jobs N      threads (default: one per core)
  --shrink N    seconds for shrinking a failure (default 30)
  --alone       compare with no other replica, which keeps traces small
  --errors      also list how often each SQL error occurred`

function exit(problem: string): never {
  console.error(`${problem}\nSee npm run fuzz -- --help`)
  process.exit(2)
}

function orExit<T>(read: () => T, about = ''): T {
  try {
    return read()
  } catch (error) {
    return exit(about + (error as Error).message)
  }
}

const { values, positionals } = orExit(() =>
  parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: 'string', default: '1' },
      first: { type: 'string', default: String(Math.floor(Math.random() * 1e9)) },
      seed: { type: 'string' },
      jobs: { type: 'string', default: String(availableParallelism()) },
      shrink: { type: 'string', default: '30' },
      checked: { type: 'boolean' },
      alone: { type: 'boolean' },
      errors: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  }),
)
for (const name of ['first', 'seed', 'jobs', 'shrink'] as const)
  if (!/^\d+$/.test(values[name] ?? '0')) exit(`--${name} must be a whole number`)
for (const name of ['minutes', 'jobs'] as const)
  if (!(Number(values[name]) > 0)) exit(`--${name} must be a positive number`)
const shrinkMs = Number(values.shrink) * 1000
const counts: Counts = {}
const titles = new Set<string>()
let folder: string | undefined

const preload = values.checked ? ['--require', join(import.meta.dirname, '../checked-sqlite.cjs')] : []
if (values.checked)
  execFileSync('npm', ['run', '--silent', 'sqlite', '--', '--checked'], { stdio: 'inherit' })
const startedMs = performance.now()

if (values.help) console.log(HELP)
else if (positionals.length > 0 || values.seed !== undefined) await replay()
else await generate()

async function replay(): Promise<void> {
  await using runner = new Runner(preload)
  if (values.seed !== undefined) {
    const report = await runner.run({ seed: Number(values.seed) })
    console.log(formatScript(report.script))
    printVerdict(`seed ${values.seed}`, report)
    await reportFailure(runner, report, `seed-${values.seed}`)
  }
  for (const [i, file] of positionals.entries()) {
    titles.clear()
    const path = resolve(process.env.INIT_CWD ?? '', file) // npm changes the directory
    const report = await runner.run({
      script: orExit(() => parseScript(readFileSync(path, 'utf8')), `${file}: `),
    })
    printVerdict(file, report)
    await reportFailure(runner, report, `script-${i + 1}`)
  }
}

async function generate(): Promise<void> {
  const first = Number(values.first)
  let next = first
  const job = async (): Promise<void> => {
    await using runner = new Runner(preload)
    while (performance.now() - startedMs < Number(values.minutes) * 60_000) {
      const seed = next++
      const report = await runner.run({ seed, isAlone: values.alone })
      for (const [what, count] of Object.entries(report.counts)) counts[what] = (counts[what] ?? 0) + count
      await reportFailure(runner, report, `seed-${seed}`)
      if ((seed - first) % 500 === 499)
        console.log(`${next - first} scripts, ${titles.size} kinds of failure`)
    }
  }
  await Promise.all(Array.from({ length: Number(values.jobs) }, job))
  const { user, system } = process.cpuUsage()
  console.log(`seeds ${first} to ${next - 1}, in ${((user + system) / 60e6).toFixed(1)} CPU-minutes`)
  printCounts(counts, console.log)
}

/** On stderr, so that the output of --seed can be replayed. */
function printVerdict(name: string, { finding, counts }: Report): void {
  console.error(`${name} ${finding ? 'fails' : 'passes'}`)
  printCounts(counts, console.error)
}

function printCounts(counts: Counts, print: (line: string) => void): void {
  for (const [what, count] of Object.entries(counts).sort(([, a], [, b]) => b - a))
    if (values.errors || !what.startsWith('error: '))
      print(`${count.toLocaleString('en').padStart(12)}  ${what}`)
}

async function reportFailure(
  runner: Runner,
  { finding, script, isCutOff }: Report,
  name: string,
): Promise<void> {
  if (finding === undefined) return
  process.exitCode = 1
  counts[`FAILED: ${finding.title}`] = (counts[`FAILED: ${finding.title}`] ?? 0) + 1
  const isNew = !titles.has(finding.title)
  titles.add(finding.title)
  console.log(`${name} fails after ${Math.round((performance.now() - startedMs) / 1000)} s: ${finding.title}`)
  const shrunk = isCutOff || !isNew ? { script, finding } : await runner.run({ script, shrinkMs })
  folder ??= mkdtempSync(join(tmpdir(), 'debros-fuzz-'))
  const file = join(folder, `${name}.sql`)
  writeFileSync(
    file,
    `${(shrunk.finding ?? finding).message.trim().replace(/^/gm, '-- ')}\n${formatScript(shrunk.script)}`,
  )
  console.log(`  saved as ${file}`)
}
