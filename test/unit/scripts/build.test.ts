/** Builds a small tree: whatever is done to the sources, users of dist/ get all files from the same build. */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { temporaryDirectory } from '../cli/temporary-directory.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const TIMEOUT = { timeout: 300_000 }

/** Two files print their version. The second is loaded after the first, or on request. */
const SOURCES: Readonly<Record<string, string>> = {
  'package.json': '{ "type": "module" }',
  'version.ts': "export const VERSION: string = 'one'\n",
  'part.ts': "export { VERSION } from './version.ts'\n",
  'index.ts': "export { VERSION } from './version.ts'\nexport { LATER } from './later.ts'\n",
  'later.ts': `// @ts-expect-error This version of Node does not have it.
import { randomBytes, later as newest } from 'node:crypto'
export const LATER: unknown = [randomBytes(1), newest]
`,
  'node/config/index.ts': `export type SettingPath = string
export const SETTING_PATHS: readonly string[] = []
export const settingAt = (): undefined => undefined
export const defaultOptions = (): object => ({})
`,
  'node/init.ts': `export type OptionsOf<Part> = { readonly part?: Part }
type Settings = OptionsOf<'node'>
export interface NodeInit extends Settings {}
`,
  'client/index.ts': "export { VERSION } from '../version.ts'\n",
  'testing/index.ts': "export { VERSION } from '../version.ts'\n",
  'client/replica/worker-code.ts': "import './worker/sqlite-text.ts'\n",
  'client/replica/worker/main.ts': 'export {}\n',
  'client/replica/worker/sqlite-text.ts': 'export {}\n',
  'client/replica/worker/node.ts': 'export const [Buffer, UnsharedBuffer] = []\n',
  'sql/threads/worker.ts': 'export {}\n',
  'node/io-worker.ts': 'export {}\n',
  'cli/shell/main.ts': 'export {}\n',
  'cli/rqlited/main.ts': 'export {}\n',
  'console/index.html': '<main></main>',
  'console/main.tsx': 'export {}\n',
  'console/highlighter.ts': 'export {}\n',
  'console/style.css': 'main {}\n',
  'console/tsconfig.json': '{}',
  'cli/main.ts': `import { VERSION } from '../version.ts'
console.log(VERSION)
if (process.argv[2] === 'wait') await new Promise((resolve) => process.stdin.once('data', resolve))
console.log((await import('../part.ts')).VERSION)
process.exit()
`,
}

class Tree {
  readonly dir: string

  /** Returns a built tree. It is a copy, which is much quicker. */
  static built(): Tree {
    const tree = new Tree()
    cpSync(join(first.dir, 'dist'), join(tree.dir, 'dist'), { recursive: true })
    return tree
  }

  constructor(dir = temporaryDirectory()) {
    this.dir = dir
    const sqlite = ['src/sql/builds', 'src/sql/newest-build.ts', 'src/sql/sqlite/wasm.ts']
    const copied = ['proto', 'packaging/licenses', 'scripts', ...sqlite]
    for (const name of [...copied, 'tsconfig.json', 'LICENSE', 'package.json', 'package-lock.json'])
      cpSync(join(root, name), join(this.dir, name), { recursive: true })
    symlinkSync(join(root, 'node_modules'), join(this.dir, 'node_modules'))
    for (const [path, text] of Object.entries(SOURCES)) this.write(path, text)
  }

  write(path: string, text: string): void {
    const file = join(this.dir, 'src', path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
  }

  set version(version: string) {
    this.write('version.ts', `export const VERSION: string = '${version}'\n`)
  }

  start(...args: readonly string[]) {
    return spawn(process.execPath, args, { cwd: this.dir, stdio: ['pipe', 'pipe', 'inherit'] })
  }

  run(...args: readonly string[]) {
    const { status, stdout } = spawnSync(process.execPath, args, { cwd: this.dir, encoding: 'utf8' })
    return { status, stdout }
  }

  build = () => this.run('scripts/build.ts')
  builds = () => readdirSync(join(this.dir, 'dist')).filter((name) => /^build-[\da-f]+$/.test(name))
}

let first: Tree
beforeAll(() => {
  first = new Tree(mkdtempSync(join(tmpdir(), 'debros-build-')))
  execFileSync(process.execPath, ['scripts/build.ts'], { cwd: first.dir })
  return () => rmSync(first.dir, { recursive: true })
})

test(
  'build - programs that run, start or load more files meanwhile get all of them from one build',
  TIMEOUT,
  async () => {
    const tree = Tree.built()
    const early = tree.start('dist/cli/main.js', 'wait')
    await once(early.stdout, 'data')

    tree.version = 'two'
    const building = tree.start('scripts/build.ts')
    const said = new Set<string>()
    while (building.exitCode === null) {
      said.add(tree.run('dist/cli/main.js').stdout)
      await nextTurn()
    }
    said.add(tree.run('dist/cli/main.js').stdout)
    expect([...said]).toEqual(['one\none\n', 'two\ntwo\n'])

    early.stdin.write('go on\n')
    expect(String(await once(early.stdout, 'data'))).toBe('one\n')
    const library = "import('./dist/index.js').then(({ VERSION }) => console.log(VERSION))"
    expect(tree.run('-e', library).stdout).toBe('two\n')
  },
)

test('build - does nothing for the same sources, and compares their contents', TIMEOUT, () => {
  const tree = new Tree()
  expect(tree.build().stdout).toMatch(/^built in /)
  const before = tree.builds()
  expect(tree.build()).toEqual({ status: 0, stdout: 'dist/ is up to date\n' })
  expect(tree.builds()).toEqual(before)

  tree.version = 'two'
  expect(tree.build().stdout).toMatch(/^built in /)
  expect(tree.run('dist/cli/main.js').stdout).toBe('two\ntwo\n')
  // Like switching back to the previous branch.
  tree.version = 'one'
  expect(tree.build().stdout).toBe('dist/ is up to date\n')
  expect(tree.run('dist/cli/main.js').stdout).toBe('one\none\n')
  for (const name of ['build-3', 'build-4']) mkdirSync(join(tree.dir, 'dist', name))
  tree.version = 'three'
  expect(tree.build().stdout).toMatch(/^built in /)
  expect(tree.builds()).toHaveLength(4)
  expect(readdirSync(join(tree.dir, 'dist'))).toContain('build-info.json')
})

test('build - sources that do not compile leave the last build', TIMEOUT, () => {
  const tree = Tree.built()
  tree.write('version.ts', 'export const VERSION: string = 1\n')
  expect(tree.build()).toEqual({ status: 1, stdout: expect.stringContaining('not assignable') })
  expect(tree.run('dist/cli/main.js').stdout).toBe('one\none\n')
  expect(readdirSync(join(tree.dir, 'dist')).filter((name) => name.startsWith('unfinished-'))).toEqual([])
})

test('build - an older Node gets an error that names the required version', TIMEOUT, () => {
  const tree = Tree.built()
  const on = (node: string, ...args: readonly string[]) => under({ node }, ...args)
  const under = (value: object, ...args: readonly string[]) => {
    const versions = `Object.defineProperty(process, 'versions', { value: ${JSON.stringify(value)} })`
    const command = ['--import', `data:text/javascript,${encodeURIComponent(versions)}`, ...args]
    const { status, stderr } = spawnSync(process.execPath, command, { cwd: tree.dir, encoding: 'utf8' })
    return { status, stderr }
  }
  const told = expect.stringMatching(/^debros needs Node 22\.12 or newer; this is \S+ \(.*\)\n$/)
  for (const program of ['dist/cli/main.js', 'dist/cli/shell/main.js', 'dist/cli/rqlited/main.js']) {
    expect(on('20.20.2', program)).toEqual({ status: 1, stderr: told })
    expect(on('22.11.0', program)).toEqual({ status: 1, stderr: told })
    expect(on('22.12.0', program)).toEqual({ status: 0, stderr: '' })
  }
  const using = (path: string) => ['-e', `import('./dist/${path}.js')`]
  for (const library of ['index', 'testing/index', 'client/index']) {
    expect(on('20.20.2', ...using(library)).stderr).toContain('Error: debros needs Node 22.12 or newer')
    expect(on('22.12.0', ...using(library))).toEqual({ status: 0, stderr: '' })
  }
  // Pages may have a `process`, and Bun names a version of Node.
  for (const other of [{}, { node: '22.6.0', bun: '1.2.0' }])
    expect(under(other, ...using('client/index'))).toEqual({ status: 0, stderr: '' })
})

test('build - a package has one build, and no executable', TIMEOUT, () => {
  const tree = Tree.built()
  tree.version = 'two'
  tree.build()
  expect(tree.builds()).toHaveLength(2)
  mkdirSync(join(tree.dir, 'dist/binary'))
  writeFileSync(join(tree.dir, 'dist/binary/debros'), 'the single executable')
  const command = ['pack', '--dry-run', '--json', '--ignore-scripts']
  const { stdout } = spawnSync('npm', command, { cwd: tree.dir, encoding: 'utf8' })
  const [{ files }] = JSON.parse(stdout) as [{ files: { path: string }[] }]
  const packed = files.map(({ path }) => path).filter((path) => path.endsWith('/version.js'))
  const current = /build-\w+/.exec(readFileSync(join(tree.dir, 'dist/index.js'), 'utf8'))?.[0]
  expect(packed).toEqual([`dist/${current}/version.js`])
  expect(files.filter(({ path }) => path.startsWith('dist/binary/'))).toEqual([])
})

test('build - two at a time, of different sources: the newest is there in the end', TIMEOUT, async () => {
  const tree = new Tree()
  const first = tree.start('scripts/build.ts')
  // It has read the first version, and is compiling.
  while (!hasBegun(tree)) await nextTurn()
  tree.version = 'two'
  const second = tree.start('scripts/build.ts')
  const codes = await Promise.all([first, second].map(async (build) => (await once(build, 'exit'))[0]))
  expect(codes).toEqual([0, 0])
  expect(tree.run('dist/cli/main.js').stdout).toBe('two\ntwo\n')
  const names = tree.builds()
  for (const path of ['index.js', 'index.d.ts', 'testing/index.js', 'cli/main.js', 'cli/rqlited/main.js']) {
    const text = readFileSync(join(tree.dir, 'dist', path), 'utf8')
    expect(names.filter((name) => text.includes(name))).toHaveLength(1)
  }
})

function hasBegun(tree: Tree): boolean {
  try {
    return readdirSync(join(tree.dir, 'dist')).some((name) => name.startsWith('unfinished-'))
  } catch {
    return false
  }
}

test('build - a command keeps what was compiled beside itself, if it can write there', TIMEOUT, () => {
  const tree = Tree.built()
  const [name = expect.unreachable('there is a build')] = tree.builds()
  const cache = join(tree.dir, 'dist', name, 'cache')
  vi.stubEnv('NODE_COMPILE_CACHE', undefined) // which would be used instead
  onTestFinished(() => void vi.unstubAllEnvs())
  const works = { status: 0, stdout: 'one\none\n' }
  expect(tree.run('dist/cli/main.js', 'node')).toEqual(works)
  expect(existsSync(cache)).toBe(false)
  expect(tree.run('dist/cli/main.js')).toEqual(works)
  expect(readdirSync(cache)).toHaveLength(1)
  expect(tree.run('dist/cli/main.js')).toEqual(works)
  rmSync(cache, { recursive: true })
  writeFileSync(cache, '')
  expect(tree.run('dist/cli/main.js')).toEqual(works)
})
