/**
 * Installs the library from `npm pack` and from a git repository, in a new project with strict types. Needs a package
 * registry.
 */
import { execFile } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { build as esbuild } from 'esbuild'
import { build as vite } from 'vite'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { createNode } from '../../src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { startChromium } from '../browser/chromium.ts'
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
let clientArchive: string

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
  await run(join(directory, 'debros'), 'make', 'client')
  clientArchive = globSync(join(directory, 'debros/debros-client-*.tgz'))[0]!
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

test.each([
  ['debros', 'debros/client', () => archive],
  ['debros-client', 'debros-client', () => clientArchive],
])(
  'package - %s as installed: ordinary code compiles, and a page is small and works',
  TIMEOUT,
  async (name, entry, source) => {
    const project = await newDirectory()
    const install = (...names: string[]) =>
      run(project, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...names)
    await writeFile(join(project, 'package.json'), '{ "type": "module", "private": true }')
    await install(source())
    if (name === 'debros-client') {
      expect(globSync('node_modules/*', { cwd: project })).toEqual(['node_modules/debros-client'])
      expect(Number.parseInt(await run(project, 'du', '-sb', 'node_modules'), 10)).toBeLessThan(8e6)
    }

    await install('typescript@7.0.2', '@types/node@24')
    await writeFile(
      join(project, 'main.ts'),
      `import { newClient } from '${entry}'
    const client = newClient({ appName: 'a', url: process.env.URL, apiKey: process.env.KEY })
    const got: Uint8Array[] = []
    await client.pubsub().subscribe('t', (_, data) => got.push(data))
    new Response(await client.storage().get('key'))
    const { rows } = await client.database().query('SELECT 1')
    // @ts-expect-error: the types are not lost
    rows[0]?.a satisfies boolean`,
    )
    await run(project, 'npx', 'tsc', '--init', '--types', 'node')
    await run(project, 'npx', 'tsc', '--noEmit', '--skipLibCheck', 'false')

    await writeFile(
      join(project, 'page.js'),
      `import { newClient } from '${entry}'
    const client = newClient({ appName: 'a', url: '/', apiKey: location.hash.slice(1) })
    client.database().query('SELECT 6 * 7').then(({ values }) => { document.title = values[0][0] })
    globalThis.client = client`,
    )
    await writeFile(join(project, 'index.html'), '<script type="module" src="./page.js"></script>')
    const kilobytes = (first: string, textOf, importsOf) => {
      const loaded = new Set([first])
      for (const file of loaded) for (const other of importsOf(file)) loaded.add(other)
      return [...loaded].reduce((sum, file) => sum + gzipSync(textOf(file)).length / 1000, 0)
    }
    const { output } = await vite({ root: project, configFile: false, logLevel: 'silent' })
    const chunk = (file: string) => output.find(({ fileName }) => fileName === file)
    const byVite = kilobytes(
      output.find(({ isEntry }) => isEntry).fileName,
      (file) => chunk(file).code,
      (file) => chunk(file).imports,
    )
    const { metafile } = await esbuild({
      ...{ absWorkingDir: project, entryPoints: ['page.js'], outdir: 'out', format: 'esm' },
      ...{ bundle: true, splitting: true, minify: true, metafile: true },
    })
    const byEsbuild = kilobytes(
      'out/page.js',
      (file) => readFileSync(join(project, file)),
      (file) =>
        metafile.outputs[file].imports
          .filter(({ kind }) => kind === 'import-statement')
          .map(({ path }) => path),
    )
    expect([byVite < 70, byEsbuild < 75], `${byVite} and ${byEsbuild} KB`).toEqual([true, true])

    await using node = await createNode({
      dataDir: join(project, 'data'),
      listenAddresses: ['/ip4/127.0.0.1/tcp/0'],
      gateway: { port: 0, publicDir: join(project, 'dist') },
    })
    await using operator = newClient({ appName: 'a', bootstrapPeers: node.multiaddrs })
    const key = await operator.keys().issue()
    await using browser = await startChromium()
    const page = await browser.newPage()
    await page.goto(`${node.gatewayUrl}/#${key.text}`)
    await expect.poll(() => page.title(), { timeout: 30_000 }).toBe('42')
    const local = `client.database().query('CREATE TABLE t (n INTEGER PRIMARY KEY)')
    .then(() => client.database().query('INSERT INTO t VALUES (7)'))
    .then(() => client.replica({ tables: ['t'], owner: 'me' }))
    .then((replica) => replica.query('SELECT n FROM t')).then(({ values }) => values)`
    expect(await page.evaluate(local)).toEqual([[7]])
  },
)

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
