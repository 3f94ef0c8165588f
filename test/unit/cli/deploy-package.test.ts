import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { nativeWarnings } from '../../../src/cli/deploy/code/native-modules.ts'
import { codeOf, packageOf } from '../../../src/cli/deploy/package.ts'
import { readProject } from '../../../src/cli/deploy/project.ts'
import { decodeChunks, deployKeyOf, encodeChunks, groupChunks } from '../../../src/deploy/format/index.ts'

const FETCH = 'export default { fetch() {} }'

/** Returns a new folder with the files. An array is the target of a symlink. */
function folderWith(files) {
  const root = mkdtempSync(join(tmpdir(), 'debros-package-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const folder = join(root, 'apps/web')
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder, name)
    mkdirSync(dirname(path), { recursive: true })
    if (Array.isArray(content)) symlinkSync(join(folder, content[0]), path)
    else writeFileSync(path, content)
  }
  return folder
}

async function pack(settings, files) {
  const before = process.cwd()
  process.chdir(folderWith({ ...files, 'debros.json': JSON.stringify({ namespace: 'shop', ...settings }) }))
  try {
    const project = readProject()
    const made = await packageOf(project, await codeOf(project))
    const read = ({ chunks }) => Buffer.concat(chunks.map((hash) => made.chunks.get(hash)))
    const manifest = JSON.parse(read(made.manifest).toString())
    /** Unpacks the tree elsewhere, and returns what its entry prints. */
    const run = ({ files, links, entry, cwd = '.' } = manifest.code) => {
      const root = folderWith(
        Object.fromEntries([
          ...Object.entries(files).map(([path, content]) => [path, read(content)]),
          ...Object.entries(links).map(([path, target]) => [path, [target]]),
        ]),
      )
      return `${execFileSync(process.execPath, [join(root, entry)], { cwd: join(root, cwd), stdio: 'pipe' })}`.trim()
    }
    return {
      ...made,
      manifest,
      run,
      notes: made.notes.join('\n'),
      paths: Object.keys(manifest.code?.files ?? {}),
    }
  } finally {
    process.chdir(before)
  }
}

test('package - a file brings its chunks and source maps, whatever type package.json has', async () => {
  const { manifest, paths, run } = await pack(
    { server: 'dist/a.js' },
    {
      'package.json': '{"type": "commonjs"}',
      'dist/a.js': `await import('./b.js'); ${FETCH}\n//# sourceMappingURL=a.js.map`,
      'dist/a.js.map': '{}',
      'dist/b.js': 'console.log("b")',
      'dist/unused.js': '',
    },
  )
  expect(paths).toEqual(['dist/a.js', 'dist/a.js.map', 'dist/b.js', 'package.json'])
  expect([manifest.routes, manifest.health, manifest.files, run()]).toEqual([['/api'], undefined, {}, 'b'])
})

test("package - a folder brings pnpm's links and the monorepo's packages, also for computed imports", async () => {
  const store = '../../node_modules/.pnpm'
  const { manifest, paths, run } = await pack(
    { server: 'build', files: 'build/client', health: false },
    {
      '../../pnpm-workspace.yaml': '',
      '../../lib/index.js': 'module.exports = "lib"',
      [`${store}/a/node_modules/a/index.js`]: 'module.exports = require("b")',
      [`${store}/a/node_modules/b`]: [`${store}/b/node_modules/b`],
      [`${store}/b/node_modules/b/index.js`]: 'module.exports = "b"',
      [`${store}/b/node_modules/b/unused.js`]: '',
      'node_modules/a': [`${store}/a/node_modules/a`],
      'node_modules/lib': ['../../lib'],
      'build/index.js': 'require(atob("Li9wYWdl"))',
      'build/page.js': 'console.log(require("a"), require("lib"))',
      'build/client/app.js': '',
      'build/loop': ['build'],
      'build/dangling': ['nowhere'],
    },
  )
  expect([manifest.routes, manifest.health, manifest.code.cwd, run()]).toEqual([
    ['/'],
    undefined,
    'apps/web',
    'b lib',
  ])
  expect(paths.join()).not.toContain('unused')
  expect(Object.keys(manifest.files)).toEqual(['/app.js'])
})

test('package - the project as the server leaves out secrets, tools and what is outside, and says so', async () => {
  const secrets = [
    '.env',
    'lib/.env.local',
    '.git/config',
    '.tool/token',
    'data/dev/log',
    'cluster.secret.replaced',
    'n1/cluster.secret',
    'n1/db',
    '../outside.txt',
    '../other/node_modules/a/a.txt',
  ]
  const { paths, notes } = await pack(
    { server: '.', include: ['data/towns.csv'] },
    {
      ...Object.fromEntries(secrets.map((name) => [name, 'secret'])),
      'index.js': secrets.map((name) => `require('fs').readFileSync(__dirname + '/${name}')`).join('\n'),
      'deploy.key': deployKeyOf('secret', 'shop', 1),
      'data/towns.csv': '',
      settings: ['.env'],
      away: ['../outside.txt'],
      'vite.config.js': 'require("vite")',
      'node_modules/vite/index.js': '',
      'client/node_modules/react/index.js': '',
    },
  )
  expect(paths).toEqual(['data/towns.csv', 'debros.json', 'index.js', 'vite.config.js'])
  expect(notes).toContain(
    '.env, .git, .tool, away, cluster.secret.replaced, data, deploy.key, lib/.env.local, n1',
  )
})

test('package - a build with its own packages is taken whole, with copies and without .env', async () => {
  const { paths } = await pack(
    { server: '.out', include: [{ from: 'public', to: '.out/public' }] },
    {
      '.out/index.js': 'require("a")',
      '.out/.env': '',
      '.out/.next/required-server-files.json': '',
      '.out/node_modules/a/index.js': 'if (global.dev) require("tool")',
      'node_modules/tool/index.js': '',
      'public/a.png': '',
    },
  )
  expect(paths).toEqual([
    '.out/.next/required-server-files.json',
    '.out/index.js',
    '.out/node_modules/a/index.js',
    '.out/public/a.png',
  ])
})

test('package - a scheduler may be TypeScript', async () => {
  const { manifest, run } = await pack(
    { scheduler: 'jobs.ts', schedules: ['* * * * *'] },
    {
      'jobs.ts': 'import type { T } from "types"; import { n } from "./n.ts"; console.log(n as T)',
      'n.ts': 'export const n: number = 1',
    },
  )
  expect(run(manifest.scheduler)).toBe('1')
})

test.each([
  [{ server: 'a.js' }, 'import "gone"', 'a.js imports "gone"'],
  [{ server: 'a.js' }, 'export * from "./dist/b"', 'full file name'],
  [{ server: 'a.js', entry: 'a.js' }, '', 'needs a folder'],
  [{ server: 'a.js', include: ['views'] }, '', 'views does not exist'],
  [{ server: 'dist' }, '', 'has no file index.js'],
  [{ server: 'dist', schedules: ['* * * * *'] }, '', 'need a "scheduler"'],
  [{ server: 'dist/server', files: 'dist' }, '', 'would publish'],
  [{ server: '.', entry: 'dist/b.js', files: 'dist' }, '', 'would publish'],
])('package - rejects %j %s', async (settings, source, message) => {
  await expect(
    pack(settings, { 'a.js': source, 'dist/b.js': '', 'dist/server/index.js': '' }),
  ).rejects.toThrow(message)
})

test('package - an optional import is no error, and a missing `require` is a warning', async () => {
  const source = `// import x from "optional"\nimport("optional"); require("./gone.js"); ${FETCH}`
  expect((await pack({ server: 'a.js' }, { 'a.js': source })).notes).toMatch(
    /^Warning: a.js imports ".\/gone.js".*$/m,
  )
})

test.each(['require', 'stub'])(
  "package - libSQL's missing native module fails only on use, with %s",
  async (load) => {
    const source = `function stub() { throw new Error('no dynamic require') }
    const t = process.arch, { open } = ${load}(\`@libsql/\${t}\`)
    try { open() } catch ({ message }) { console.log(message) }`
    expect((await pack({ server: 'a.js' }, { 'a.js': source })).run()).toContain('connect to DATABASE_URL')
  },
)

test("package - takes a package's native modules for other platforms", async () => {
  const addon = 'node_modules/a/prebuilds/linux-arm64/a.node'
  const files = { 'a.js': 'require("a")', 'node_modules/a/index.js': '', 'node_modules/a/package.json': '{}' }
  expect((await pack({ server: 'a.js' }, { ...files, [addon]: '' })).paths).toContain(addon)
})

test('package - a computed package name does not bring all packages', async () => {
  const source =
    'require("fs").readFileSync(require("path").join(process.cwd(), "node_modules", name, "package.json"))'
  const { paths } = await pack({ server: 'a.js' }, { 'a.js': source, 'node_modules/b/package.json': '{}' })
  expect(paths).toEqual(['a.js'])
})

test('native modules - warns unless one build of a package fits', () => {
  const folder = 'node_modules/classic-level/prebuilds'
  const all = readdirSync(folder, { recursive: true }).flatMap((name) =>
    name.endsWith('.node') ? join(process.cwd(), folder, name) : [],
  )
  const linux = { os: 'linux', cpu: 'x64', libc: 'glibc', version: '24.0.0', abi: '137' }
  const fitting = (platform) =>
    all
      .filter((file) => nativeWarnings([file], [platform]).length === 0)
      .map((file) => file.split('prebuilds/')[1])
  expect(fitting(linux)).toEqual(['linux-x64/classic-level.node'])
  expect(fitting({ ...linux, libc: 'musl' })).toEqual(['linux-x64/classic-level.musl.node'])
  expect(nativeWarnings(all, [linux, { ...linux, cpu: 'arm64' }, { ...linux, os: 'darwin' }])).toEqual([])
  const old = join(folderWith({ 'a.node': `${'\x7fELF'.padEnd(18)}>\0node_register_module_v127` }), 'a.node')
  expect(nativeWarnings([old], [{ ...linux, abi: '127' }])).toEqual([])
  expect(nativeWarnings([old], [linux, linux])).toEqual([
    expect.stringContaining('npm install --os=linux --cpu=x64 --libc=glibc'),
  ])
})

test('chunk batches - fit a request, and a cut one is rejected', () => {
  const sizes = [...Array(201).fill(3), 2 ** 19, 2 ** 19, 2 ** 20]
  const batches = groupChunks(sizes.map((size, i) => Buffer.alloc(size, i)))
  expect(batches.map(({ length }) => length)).toEqual([200, 2, 1, 1])
  const body = encodeChunks(batches[0])
  expect(decodeChunks(body)).toEqual(batches[0])
  for (const cut of [-1, -5]) expect(() => decodeChunks(body.subarray(0, cut))).toThrow('malformed')
})

test('package - a folder with packages of its own also brings hoisted ones', async () => {
  const { run } = await pack(
    { server: 'api' },
    {
      'api/index.js': 'console.log(require("a"))',
      'api/node_modules/a/index.js': 'module.exports = require("b")',
      'node_modules/b/index.js': 'module.exports = "hoisted"',
    },
  )
  expect(run()).toBe('hoisted')
})

test("package - the project's keys and databases are left out", async () => {
  const script = `DEBROS_DEPLOY_KEY=${deployKeyOf('secret', 'shop', 1)} debros deploy`
  const { notes, paths } = await pack(
    { server: '.' },
    { 'index.js': '', 'a.pem': '', 'dev.db': '', 'prod.env': '', 'ship.sh': script },
  )
  expect(notes).toContain('a.pem, dev.db, prod.env, ship.sh')
  expect(paths.join()).not.toMatch(/pem|db|env|ship/)
})

test('package - a missing lazy chunk is an error, and a missing lazy package a warning', async () => {
  const lazy = (name) => pack({ server: 'a.mjs' }, { 'a.mjs': `export const load = () => import('${name}')` })
  await expect(lazy('./chunk.js')).rejects.toThrow('cannot be found')
  expect((await lazy('pg')).notes).toContain('"pg"')
})

test('package - a database file of its own gets a warning', async () => {
  const { notes } = await pack({ server: 'a.mjs' }, { 'a.mjs': 'import { DatabaseSync } from "node:sqlite"' })
  expect(notes).toContain('node:sqlite cannot keep a database')
})
