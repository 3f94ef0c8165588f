/** More kinds of apps go through `init`, their build and `deploy` on three nodes. Needs `make binary` and a package registry. */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { type WebServer, WebServers } from '../../bench/systems/web-servers.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ROOT } from '../samples/pages.ts'
import { TOOL_ENV } from './framework-apps.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 120_000 })

const EXECUTABLE = join(ROOT, 'dist/binary/debros')
const ONE_ITEM = '[{"name":"Shop"}]'
const APPS = [
  { name: 'hono-tsx', folder: 'apps/web', items: '/items' },
  { name: 'express-knex', items: '/items' },
  { name: 'nest-typeorm', items: '/', hasAssets: false },
  { name: 'tanstack' },
  { name: 'adonis' },
]

let directory: string
let servers: WebServers
let nodes: Record<'leader' | 'follower', WebServer>

beforeAll(async () => {
  directory = await temporaryDirectory('apps')
  servers = new WebServers(directory, [EXECUTABLE])
  nodes = await servers.startCluster()
})

afterAll(async () => {
  await servers?.stop()
  await removeDirectory(directory)
})

const run = (cwd: string, program: string, ...args: string[]) =>
  promisify(execFile)(program, args, { cwd, env: TOOL_ENV })
const visit = async (path: string) =>
  await (await fetch(`http://localhost:${nodes.follower.port}${path}`)).text()

for (const { name, folder = '', items, hasAssets = true } of APPS)
  test(`apps - ${name} deploys unchanged`, async () => {
    const root = join(process.env.APPS ?? directory, name)
    const project = join(root, folder)
    cpSync(join(ROOT, 'test/fixtures/apps', name), root, { recursive: true })
    if (!existsSync(join(root, 'node_modules'))) await run(root, 'npm', 'install')
    rmSync(join(project, 'debros.json'), { force: true })
    await run(project, EXECUTABLE, 'init')
    expect(JSON.parse(readFileSync(join(project, 'debros.json'), 'utf8')).namespace).toBe(basename(root))
    await run(project, 'npm', 'run', 'build', '--if-present')
    const debros = (...args: string[]) =>
      servers.debros(nodes.leader, project, ...args, '--namespace', 'bench')
    const report = hasAssets ? /status 200, and (\d+) of its \1 scripts and styles load/ : /status 200\./
    expect(await debros('deploy')).toMatch(report)
    expect(await visit('/')).toContain('Shop')
    if (items !== undefined) expect(await visit(items)).toBe(ONE_ITEM)
    expect(await debros('logs')).not.toMatch(/␛/)
  })
