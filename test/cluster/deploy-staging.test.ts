/** Deploys a second app to a node, from the project of the first. */
import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { deployKeyOf } from '../../src/deploy/format/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessNode } from '../processes/node.ts'

const SECRET = 'the secret of this test cluster'
const ROOT = join(import.meta.dirname, '../..')
const OPTIONS = { timeout: 400_000, tags: ['ci'] }
const WITH_CHUNK = 'export default { fetch: async () => new Response((await import("./chunk.js")).default) }'

async function startProject() {
  const directory = await temporaryDirectory('deploy-staging')
  onTestFinished(() => removeDirectory(directory))
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), text, { mode: 0o600 })
  }
  const [http, raft, p2p, gateway] = await freePorts(4)
  const [url, staging] = [`http://localhost:${gateway}`, `http://127.0.0.1:${gateway}`]
  const project = { namespace: 'shop', url, files: 'public', server: 'server.js', migrations: 'migrations' }
  const configure = (settings = {}) => write('debros.json', JSON.stringify({ ...project, ...settings }))
  configure()
  write('secret', SECRET)
  write('public/index.html', 'page'.repeat(500))
  write('server.js', 'export default { fetch: () => new Response("bundle") }')
  write('chunk.js', 'export default "chunk"')
  write('migrations/0001_a.sql', 'CREATE TABLE a (id INTEGER PRIMARY KEY);')
  const flags = ['--app', `shop=${url},staging=${staging}`, '--gateway-addr', `127.0.0.1:${gateway}`]
  const paths = { root: ROOT, dataDir: join(directory, 'node'), secretFile: join(directory, 'secret') }
  const node = new ProcessNode({
    ...paths,
    id: 'node1',
    secret: SECRET,
    ports: { http, raft, p2p, ws: 0 },
    flags,
  })
  onTestFinished(() => node.kill())
  node.start()
  await node.until('it is ready', () => node.ready())
  const debros = (line: string, app = 'shop') =>
    new Promise<string>((resolve) => {
      const options = { cwd: directory, env: { DEBROS_DEPLOY_KEY: deployKeyOf(SECRET, app, 1) } }
      execFile(
        process.execPath,
        [join(ROOT, 'dist/cli/main.js'), ...line.split(' ')],
        options,
        (error, out, err) => resolve(`exit ${error?.code ?? 0}: ${out}${err}`),
      )
    })
  const visit = async (origin = url) => await (await fetch(`${origin}/api`)).text()
  return { write, configure, debros, visit, staging }
}

test("deploy - a staging app deploys beside the project's own", OPTIONS, async () => {
  const { write, configure, debros, visit, staging } = await startProject()
  expect(await debros('deploy')).toContain('Version 1 is live')
  write('server.js', WITH_CHUNK)
  write('more/addon.node', 'built for another platform')
  for (let i = 0; i < 500; i++) write(`more/${i}.txt`, `${i}`)
  configure({ include: ['more'] })
  expect(await debros('logs --namespace staging', 'staging')).toContain('give the URL of staging')
  const target = `--namespace staging --url ${staging}`
  expect(await debros(`deploy ${target}`, 'staging')).toMatch(/^exit 0.*0001_a.*npm install --os=/s)
  expect(await debros(`deploy list ${target}`, 'staging')).toMatch(/^exit 0.*live/s)
  expect([await visit(), await visit(staging)]).toEqual(['bundle', 'chunk'])
})

test('deploy - stops before a dropped column, and before a second migrator', OPTIONS, async () => {
  const { write, configure, debros } = await startProject()
  write('migrations/0002_b.sql', "ALTER TABLE a ADD b; INSERT INTO a VALUES (1, 'b');")
  expect(await debros('deploy')).toContain('Version 1 is live')
  write('migrations/0003_drop.sql', 'ALTER TABLE a DROP b;')
  expect(await debros('deploy')).toMatch(/^exit 3.*--allow lost-columns/s)
  configure({ strict: false })
  expect(await debros('deploy --strict')).toMatch(/^exit 3/)
  expect(await debros('deploy')).toMatch(/^exit 0.*Applied 0003_drop.*warning.*lost-columns/s)

  write('migrations/0004_own/migration.sql', 'UPDATE a SET id = id * 100;')
  write('server.js', "export default { migrationsTable: 'mine', fetch: () => new Response('') }")
  const stopped = await debros('deploy')
  expect(stopped).toMatch(/^exit 1.*server.js sets Drizzle's migrationsTable to mine/s)
  expect(stopped).not.toContain('0004_own')

  configure({ migrations: undefined })
  expect(await debros('deploy')).toMatch(/^exit 2.*nothing was deployed.*"migrations": "migrations"/s)
  configure({ migrations: false })
  expect(await debros('deploy')).toMatch(/^exit 0(?!.*0004_own)/s)
})
