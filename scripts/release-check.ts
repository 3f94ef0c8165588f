/**
 * Runs all checks for a release, one after the other: `npm run release:check`. It continues after a failed check, so
 * that the end lists all problems. It skips the checks that have passed on the same files, unless given `--fresh`.
 * `-- version binary` only runs these two. `-- --save` runs none, and writes the passes to a file that can be committed.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { reportPath, reportProblem } from './release-faults.ts'
import { listingArguments, nodeProblem } from './release-node.ts'
import { Passes, RECORD } from './release-passes.ts'
import { type Check, runSteps, type Step } from './release-steps.ts'
import { FIRST, releasedVersions, versionProblem } from './release-version.ts'

const root = fileURLToPath(new URL('..', import.meta.url))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')

const STEPS: Readonly<Record<string, Step>> = {
  version: {
    what: 'the version is new, and the changelog has its changes',
    check: checkVersion,
    always: 'external',
  },
  node: { what: 'the pinned Node is the newest of its major version', check: checkNode, always: 'external' },
  data: { what: 'data of every earlier release is kept, for tests that open it', check: checkData },
  faults: {
    what: 'an hour of faults on five nodes is recorded, without a violation',
    check: checkFaults,
    always: 'external',
  },
  lint: { what: 'formatting, lint rules, types, generated code', check: command('npm run --silent lint') },
  binary: { what: 'two builds of the executable are the same, byte for byte', check: checkBinary },
  deb: { what: 'the Debian package is made', check: command('make deb'), always: 'builds' },
  build: { what: 'the library is built', check: command('npm run --silent build'), always: 'builds' },
  release: {
    what: 'executable, Debian package, compose file, cluster up, library, tutorial and frameworks do what the manual says',
    check: command(
      'npx vitest run test/release test/machines --exclude test/release/{kubernetes,memory}/** --maxWorkers=1',
    ),
  },
  kubernetes: {
    what: 'the Helm chart is valid, and its cluster survives restarts, lost volumes and scaling',
    check: command('npx vitest run test/release/kubernetes --maxWorkers=1'),
  },
  memory: {
    what: 'a node works within 512 MB, and does not grow in 30 minutes of clients that come and go',
    check: command('npx vitest run test/release/memory --maxWorkers=1'),
  },
  upgrades: {
    what: 'a running cluster is upgraded, and goes back',
    check: command('npx vitest run --config test/upgrades/vitest.config.ts --maxWorkers=1'),
  },
  conformance: {
    what: 'software written for rqlite, libSQL, go-libp2p, wallets, proxies and cloud storage works',
    check: command('npx vitest run --project external --project processes test/conformance'),
  },
  test: { what: 'the tests of "make test"', check: command('npm test') },
  long: {
    what: 'all random runs, real processes, and the tests of the benchmark, the scripts and memory',
    check: command('npm run --silent test:long'),
  },
  sim: {
    what: '500 simulated clusters survive all faults',
    check: command('npm run --silent sim -- --seeds 500 --first 1000 --nodes 1-7 --faults all'),
  },
  fuzz: {
    what: 'an hour of generated SQL passes every oracle, on the checked build of SQLite',
    check: command('npm run --silent fuzz -- --checked --minutes 60'),
  },
  mutants: { what: 'the tests catch every mutant', check: command('npm run --silent mutants') },
  proofs: {
    what: 'every check of the faults finds a build that breaks its promise',
    check: command('npm run --silent faults -- --prove'),
  },
}

function command(line: string): Check {
  return () => {
    const [program = '', ...args] = line.split(' ')
    const { status } = spawnSync(program, args, { cwd: root, stdio: 'inherit' })
    return status === 0 ? undefined : `"${line}" failed`
  }
}

function git(...args: string[]) {
  return spawnSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' })
}

function checkFaults(): string | undefined {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  const path = reportPath(version, read('CHANGELOG.md'))
  const text = existsSync(join(root, path)) ? read(path) : undefined
  return reportProblem({ text, version, root })
}

function checkVersion(): string | undefined {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  const { version: lockVersion } = JSON.parse(read('package-lock.json')) as { version: string }
  const [head, tagged] = [
    git('rev-parse', 'HEAD').stdout.trim(),
    git('rev-list', '-1', `v${version}`).stdout.trim(),
  ]
  return versionProblem({ version, lockVersion, changelog: read('CHANGELOG.md'), head, tagged })
}

function checkNode(): string | undefined {
  const { node } = (JSON.parse(read('package.json')) as { devDependencies: { node: string } }).devDependencies
  const { stdout } = spawnSync('npm', listingArguments(node), { cwd: root, encoding: 'utf8' })
  return nodeProblem(node, stdout ?? '')
}

function checkData(): string | undefined {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  const missing = releasedVersions(read('CHANGELOG.md'))
    .map((one) => (one === FIRST.version ? FIRST.commit : one))
    .filter((one) => one !== version && !existsSync(join(root, 'test/fixtures/released', one)))
  if (missing.length === 0) return undefined
  return `no data of ${missing.join(', ')}: see test/fixtures/released/README.md`
}

function checkBinary(): string | undefined {
  const digests = [1, 2].map(() => {
    const failure = command('make binary')()
    return (
      failure ??
      createHash('sha256')
        .update(readFileSync(join(root, 'dist/binary/debros')))
        .digest('hex')
    )
  })
  if (digests.some((one) => one.includes('failed'))) return '"make binary" failed'
  return digests[0] === digests[1] ? undefined : 'they differ; are all files committed?'
}

if (process.argv.includes('--save')) {
  if (process.argv.length > 3) {
    console.error('--save takes no steps or other options: run the steps first')
    process.exit(1)
  }
  const left = new Passes(root).save(Object.keys(STEPS).filter((name) => STEPS[name]?.always === undefined))
  console.log(`Wrote ${RECORD}; commit it alone. Steps that have yet to pass: ${left.join(', ') || 'none'}`)
  process.exit(0)
}
const fresh = process.argv.includes('--fresh')
const asked = process.argv.slice(2).filter((word) => word !== '--fresh')
const unknown = asked.filter((name) => !Object.hasOwn(STEPS, name))
if (unknown.length > 0) {
  console.error(`there is no step ${unknown.join(', ')}, only ${Object.keys(STEPS).join(', ')}`)
  process.exit(1)
}
const done = runSteps(STEPS, { root, only: asked, fresh, log: console.log })
console.log('\nChecked:')
for (const { name, what, failure, minutes } of done) {
  const time = minutes === undefined ? 'passed earlier' : `${minutes} min`
  console.log(
    `${failure === undefined ? 'ok    ' : 'FAILED'} ${name.padEnd(11)} ${failure ?? what} (${time})`,
  )
}
process.exitCode = done.some(({ failure }) => failure !== undefined) ? 1 : 0
