/** Runs every test once, on what a release ships: `npm run release:check`. `-- version upgrades` runs only those steps. */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { listingArguments, nodeProblem } from './release-node.ts'
import { releasedVersions, versionProblem } from './release-version.ts'
import { RELEASES } from './releases.ts'
import { command, root, runCommandLine, type Step } from './steps.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

const STEPS: Readonly<Record<string, Step>> = {
  version: { what: 'the version is new, and the changelog has its changes', check: checkVersion },
  node: { what: 'the pinned Node is the newest of its major version', check: checkNode },
  data: { what: 'data of every earlier release is kept, for tests that open it', check: checkData },
  lint: { what: 'formatting, lint rules, types, generated code', check: command('npm run --silent lint') },
  reproducible: { what: 'two builds of the executable are the same, byte for byte', check: checkBinary },
  binary: { what: 'the executable and the Debian package are made', check: command('make deb') },
  build: { what: 'the library is built', check: command('npm run --silent build') },
  tests: {
    what: 'unit tests with all random runs, real processes and browsers, load tests, the benchmark and the scripts',
    check: command('npm run --silent test:long'),
    needs: ['build'],
  },
  release: {
    what: 'executable, Debian package, compose file, cluster up, library, tutorial and frameworks do what the manual says',
    check: command(
      'npx vitest run test/release test/machines --exclude test/release/{kubernetes,memory}/** --maxWorkers=1',
    ),
    needs: ['binary', 'build'],
  },
  kubernetes: {
    what: 'the Helm chart is valid, and its cluster survives restarts, lost volumes and scaling',
    check: command('npx vitest run test/release/kubernetes --maxWorkers=1'),
    needs: ['binary', 'build'],
  },
  memory: {
    what: 'a node works within 512 MB, and no flood of callers makes it exceed its memory',
    check: command(
      'npx vitest run test/release/memory/small-machine.test.ts test/release/memory/flood.test.ts --maxWorkers=1',
    ),
    needs: ['binary', 'build'],
  },
  upgrades: {
    what: 'a running cluster is upgraded, and goes back',
    check: command('npx vitest run --config test/upgrades/vitest.config.ts --maxWorkers=1'),
    needs: ['binary', 'build'],
  },
  conformance: {
    what: 'software written for rqlite, go-libp2p, wallets, proxies and cloud storage works',
    check: command('npx vitest run --project external test/conformance'),
    needs: ['build'],
  },
  sim: {
    what: '500 simulated clusters survive all faults',
    check: command('npm run --silent sim -- --seeds 500 --first 1000 --nodes 1-7 --faults all'),
  },
}

function git(...args: string[]) {
  return spawnSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' })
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
  // The first release's data is kept under its commit.
  const missing = releasedVersions(read('CHANGELOG.md'))
    .map((one) => (one === RELEASES[0].version ? RELEASES[0].commit : one))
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

process.exitCode = runCommandLine(STEPS, process.argv.slice(2))
