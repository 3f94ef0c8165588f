/** The built client on other runtimes, and in bundles for Node. The programs in project/ assert. */
import { cp, mkdir, readFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { build } from 'esbuild'
import { build as rolldown } from 'rolldown'
import { beforeAll, describe, expect, test } from 'vitest'
import type { ProcessCluster } from '../../processes/cluster.ts'
import { ROOT } from '../../samples/pages.ts'
import { Database, Project, startCluster, TIMEOUT_MS } from '../libsql/harness.ts'

let cluster: ProcessCluster
let project: Project

const path = (name: string) => join(project.directory, name)

beforeAll(async () => {
  project = await Project.install(join(import.meta.dirname, 'project'))
  await project.run(['npm', 'rebuild', 'bun', 'deno', 'workerd'])
  // Copied, because Deno and bundlers treat a linked package as the project's own code.
  const [name] = /build-\w+/.exec(await readFile(join(ROOT, 'dist/index.js'), 'utf8'))!
  const built = [name, 'client', 'check-node.js', 'node-version.js'].map((file) => `dist/${file}`)
  for (const file of ['package.json', ...built])
    await cp(join(ROOT, file), path(`node_modules/debros/${file}`), { recursive: true })
  await symlink(join(ROOT, 'node_modules'), path('node_modules/debros/node_modules'))
  const packed = await project.run([process.execPath, join(ROOT, 'scripts/client-package.ts')])
  await mkdir(path('node_modules/debros-client'))
  await project.run(['tar', 'xzf', packed.trim(), '--strip-components=1', '-C', 'node_modules/debros-client'])
  await symlink(join(ROOT, 'node_modules/level'), path('node_modules/level'))
  return () => project.remove()
}, TIMEOUT_MS)

beforeAll(async () => {
  cluster = await startCluster()
  return () => cluster.close()
}, TIMEOUT_MS)

async function expectOk(command: readonly string[], transport = 'url'): Promise<void> {
  const node = await cluster.leader()
  const { TURSO_DATABASE_URL: url, TURSO_AUTH_TOKEN: apiKey } = (await Database.create(project, node)).env
  const address = transport === 'url' ? { url } : { bootstrapPeers: [node.clientAddress] }
  const CONFIG = JSON.stringify({ appName: 'notes', apiKey, ...address })
  expect(await project.run(command, { CONFIG, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' })).toBe('ok\n')
}

describe.each(['debros/client', 'debros-client'])('%s', (name) => {
  beforeAll(() => project.write('client.js', `export * from '${name}'`))

  describe.each(['url', 'tcp'])('the client and a replica, by %s', (transport) => {
    test('Bun', () => expectOk(['node_modules/.bin/bun', '--no-install', 'program.js'], transport))
    test('Deno', () => expectOk(['node_modules/.bin/deno', 'run', '-A', 'program.js'], transport))
  })

  test('Node without its SQLite, like 22.12', () =>
    expectOk([process.execPath, '--no-experimental-sqlite', 'program.js']))

  describe('a bundle for Node needs no other file', () => {
    test('esbuild', async () => {
      await build({
        entryPoints: [path('program.js')],
        bundle: true,
        platform: 'node',
        outfile: path('out/esbuild.cjs'),
      })
      await expectOk([process.execPath, 'out/esbuild.cjs'])
    })

    test('rolldown', async () => {
      await rolldown({ input: path('program.js'), platform: 'node', output: { dir: path('out') } })
      await expectOk([process.execPath, 'out/program.js'], 'tcp')
    })

    test('webpack', async () => {
      const script = `require('webpack')(
      { entry: './program.js', mode: 'none', target: 'node', output: { filename: '[name].cjs' } },
      (error, stats) => console.log(error ?? stats.compilation.errors.join()))`
      expect(await project.run([process.execPath, '-e', script])).toBe('\n')
      await expectOk([process.execPath, 'dist/main.cjs'])
    })
  })

  test.each(['nodejs_compat', 'no_nodejs_compat'])('workerd with %s', async (flag) => {
    const conditions = ['workerd', 'worker', 'browser'] // Wrangler's
    await build({
      entryPoints: [path('worker.js')],
      bundle: true,
      format: 'esm',
      conditions,
      outdir: path('out'),
    })
    await project.write(
      'config.capnp',
      `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (services = [
      (name = "internet", network = (allow = ["local"])),
      (name = "main", worker = (
        modules = [(name = "worker.js", esModule = embed "out/worker.js")],
        bindings = [(name = "CONFIG", fromEnvironment = "CONFIG")],
        compatibilityDate = "2026-06-01", compatibilityFlags = ["${flag}"]))]);`,
    )
    await expectOk(['node_modules/.bin/workerd', 'test', 'config.capnp'])
  })
})

test('an error of either package is an instance of both', async () => {
  const script = `const [one, other] = await Promise.all([import('debros/client'), import('debros-client')])
    console.log([
      new one.DebrosError('A', '') instanceof other.DebrosError,
      new other.DebrosError('A', '') instanceof one.DebrosError,
      new other.DebrosError('A', '') instanceof other.DatabaseClientError,
      new Error() instanceof one.DebrosError,
    ].join())`
  expect(await project.run([process.execPath, '--input-type=module', '-e', script])).toBe(
    'true,true,false,false\n',
  )
})
