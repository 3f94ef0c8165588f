/**
 * Installs the library from `npm pack` and from a git repository, in a new project with strict types. Needs a package
 * registry.
 */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { startCluster } from '../../src/testing/index.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { programOf } from '../samples/pages.ts'
import { writePrograms } from '../samples/project.ts'
import { documentPages } from '../tidy/sources.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** When npm installs from a repository, it also installs everything needed to build debros. */
const TIMEOUT_MS = 1_800_000
const TIMEOUT = { timeout: TIMEOUT_MS }
const JUDGES = {
  publint: ['publint@0.3.25', '--strict'],
  // The package only has ES modules. The worker is a file for sites to serve, so it has no types.
  arethetypeswrong: [
    '@arethetypeswrong/cli@0.18.5',
    '--profile',
    'esm-only',
    '--exclude-entrypoints',
    'replica-worker.js',
  ],
}
const STRICT = {
  ...{ strict: true, noEmit: true },
  ...{ target: 'es2024', lib: ['es2024', 'esnext.disposable', 'dom'], types: ['node'] },
}

let archive: string

/** On failure, the error contains the program's output. */
async function run(directory: string, command: string, ...args: readonly string[]): Promise<string> {
  // Ends before the test does. Otherwise its directory could not be removed.
  const options = { cwd: directory, timeout: TIMEOUT_MS - 60_000 }
  const { stdout } = await promisify(execFile)(command, args, options).catch((error) => {
    throw new Error(`${command} ${args.join(' ')}\n${error.stdout}${error.stderr}`)
  })
  return stdout
}

async function newDirectory(): Promise<string> {
  const directory = await temporaryDirectory('package')
  onTestFinished(() => removeDirectory(directory), 60_000)
  return directory
}

beforeAll(async () => {
  const directory = await temporaryDirectory('archive')
  // As the manual says: in a fresh clone, which has neither dependencies nor a build.
  await run(directory, 'git', 'clone', '--quiet', ROOT, 'debros')
  await run(join(directory, 'debros'), 'npm', 'pack', '--pack-destination', directory)
  archive = join(directory, (await readdir(directory)).find((name) => name.endsWith('.tgz'))!)
  return () => removeDirectory(directory)
}, TIMEOUT_MS)

test.each(Object.entries(JUDGES))('package - %s finds nothing', TIMEOUT, async (_, [name, ...options]) => {
  await run(await newDirectory(), 'npx', '--yes', name!, archive, ...options).catch((error) => {
    // publint is wrong about this one: Node resolves `imports` in the nearest package.json, as the next test shows.
    expect(error.message.match(/^\d+\. .*/gm), error.message).toEqual([
      expect.stringContaining('has an "imports" field'),
    ])
  })
})

test.each([
  ['an archive', () => archive],
  ['a git repository', () => `git+file://${ROOT}`],
])('package - the examples in the docs compile and run with debros from %s', TIMEOUT, async (_, source) => {
  const project = await newDirectory()
  await writeFile(join(project, 'package.json'), '{ "type": "module", "private": true }')
  const others = ['typescript@7.0.2', '@types/node@24', 'drizzle-orm@0.45', 'it-pipe@3', 'vitest@5.1.1']
  await run(project, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', source(), ...others)

  await mkdir(join(project, 'src'))
  const files = writePrograms(join(project, 'src'), documentPages).map((name) => join(project, 'src', name))
  // Drizzle's own declarations only compile with `skipLibCheck`.
  const withDrizzle = files.filter((file) => /from '(debros\/)?drizzle/.test(readFileSync(file, 'utf8')))
  for (const [module, moduleResolution, skipLibCheck] of [
    ['nodenext', 'nodenext', false],
    ['esnext', 'bundler', false],
    ['nodenext', 'nodenext', true],
  ]) {
    const compilerOptions = { ...STRICT, module, moduleResolution, skipLibCheck }
    const exclude = skipLibCheck ? [] : withDrizzle
    await writeFile(
      join(project, 'tsconfig.json'),
      JSON.stringify({ compilerOptions, include: ['src'], exclude }),
    )
    await run(project, 'npx', 'tsc')
  }

  await using nodes = await startCluster({ nodes: 1 })
  const peers = nodes.nodes[0]!.node.multiaddrs.join()
  await runExample(project, 'README', peers)
  const printed = await runExample(project, 'docs-client', peers)
  expect(printed.trim().split('\n')).toEqual(programOf('docs/client.md')?.prints)
  expect(await run(project, 'npx', 'vitest', 'run')).toMatch(/1 passed/)
  expect(await run(project, 'npx', 'debros', 'version')).toMatch(/^debros \d/)
})

test.runIf(process.platform === 'linux').each(['18', '20'])(
  'package - on Node %s, an import says which version debros needs',
  TIMEOUT,
  async (major) => {
    const project = await newDirectory()
    const old = `node-linux-${process.arch}`
    await run(project, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', `${old}@${major}`)
    const node = join(project, 'node_modules', old, 'bin/node')
    for (const path of ['index.js', 'client/index.js', 'testing/index.js']) {
      const imported = run(project, node, '-e', `import('${join(ROOT, 'dist', path)}')`)
      await expect(imported).rejects.toThrow('Error: debros needs Node 22.12 or newer')
    }
  },
)

async function runExample(project: string, name: string, peers = ''): Promise<string> {
  const env = `BOOTSTRAP_PEERS=${peers}`
  return await run(project, 'env', env, process.execPath, '--no-warnings', `src/${name}.ts`)
}
