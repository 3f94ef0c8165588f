/** What a new deployment goes through, and what its code may do. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { deployKeyOf } from '../../src/deploy/format/index.ts'
import { SECRET } from '../processes/https-cluster.ts'
import { hostedApp, soon, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const EXECUTE = `
async function execute(sql) {
  const response = await fetch(process.env.TURSO_DATABASE_URL + '/v2/pipeline', {
    method: 'POST',
    headers: { authorization: 'Bearer ' + process.env.TURSO_AUTH_TOKEN },
    body: JSON.stringify({ requests: [{ type: 'execute', stmt: { sql } }, { type: 'close' }] }),
  })
  return (await response.json()).results[0].response.result.rows
}`

test('release - runs once for each new version, and alone', WITH_PEBBLE, async () => {
  const { nodes, debros, directory } = await hostedApp(3)
  const write = (rest: string, settings = {}) => {
    writeProject(directory, { server: 'runs.mjs', release: 'release.mjs', ...settings })
    const server = `export default { fetch: async () => new Response((await execute('SELECT * FROM runs')).length) }`
    writeFileSync(join(directory, 'runs.mjs'), `${EXECUTE}\n${server}`)
    const record = `await execute('CREATE TABLE IF NOT EXISTS runs (a)'); await execute('INSERT INTO runs VALUES (1)')`
    writeFileSync(join(directory, 'release.mjs'), `${EXECUTE}\n${record}\n${rest}`)
  }
  const runs = (node = nodes[0]) => node.visit('/api')

  write(`console.log('\\x1b[32mdone with', process.env.TOKEN)`)
  expect(await debros('deploy')).toMatch(/exit 0.* {2}done with \[secret\].*Version 2 is live/s)
  for (const line of ['deploy', 'deploy rollback', 'deploy rollback 2', 'deploy secret delete TOKEN'])
    expect(await debros(line)).toContain('exit 0')
  expect(await runs()).toBe('200 1')

  write(`Promise.reject(new Error('no luck'))`)
  expect(await debros('deploy')).toMatch(/exit 1.*no luck.*release script failed, so nothing was switched/s)
  expect(await debros('deploy list')).toMatch(/^2 .*live/m)

  // Whichever of the two is second finds the other's version.
  write('await new Promise((resolve) => setTimeout(resolve, 1500))')
  for (const output of await Promise.all([debros('deploy'), debros('deploy')]))
    expect(output).toContain('Version 3 is live')
  expect(await runs()).toBe('200 3')

  write('setInterval(() => {}, 1000)')
  const deploying = debros('deploy', { node: nodes[1] })
  await soon(() => runs()).toBe('200 4')
  await nodes[1].kill()
  expect(await deploying).toMatch(/exit 4.*outcome is unknown.*release script may have done/s)
  write('')
  expect(await debros('deploy')).toContain('Version 4 is live')
  expect(await runs(nodes[2])).toBe('200 5')
})

const SERVER = `
import { createServer } from 'node:http'
import { spawn } from 'node:child_process'
import fs from 'node:fs'
const ROUTES = {
  '/': () => '<base href="/site/"><script src="main.js"></script><link rel=stylesheet href="/style.css"><script src="https://cdn.invalid/a.js"></script>',
  '/health': () => 'mine',
  '/v1/users': () => 'users',
  '/secrets': () => [process.env.FIRST, process.env.SECOND, process.env.DATABASE_URL.slice(0, 4)].join(),
  '/child': () => String(spawn('sleep', ['300']).pid),
  async '/files'() {
    await using handle = await fs.promises.open('cache/written', 'w')
    await Promise.all([handle.sync(), handle.chmod(0o640), handle.utimes(5, 5)])
    fs.futimesSync(fs.openSync('cache/written', 'r+'), 7, 7)
    const { mode, mtimeMs } = fs.statSync('cache/written')
    return [mode & 0o777, mtimeMs].join()
  },
}
createServer(async (request, response) => {
  console.log('asked for', request.url)
  const body = await Promise.resolve().then(ROUTES[request.url]).catch((error) => error.code)
  response.writeHead(body === undefined ? 404 : 200, { 'content-type': 'text/html' }).end(body)
}).listen(process.env.PORT)`

test(
  'release - may block, keeps its secrets, and a key that waits for it can be revoked',
  WITH_PEBBLE,
  async () => {
    const { debros, directory, nodes } = await hostedApp(1)
    const write = (script: string) => {
      writeProject(directory, {
        release: 'release.mjs',
        childProcesses: true,
        generatedSecrets: ['AUTH', 'NEW'],
      })
      writeFileSync(
        join(directory, 'release.mjs'),
        `import { execSync, spawn } from 'node:child_process'; ${script}`,
      )
    }
    write(
      `console.log('key', btoa(process.env.NEW)); spawn('sleep', ['100'], { detached: true, stdio: 'inherit' }); process.exit(1)`,
    )
    const keys = [await debros('deploy'), await debros('deploy')].map((output) => /key (\S+)/.exec(output)[1])
    expect(keys[1]).toBe(keys[0])

    write(`console.log('begun'); execSync('sleep 13'); console.log('slept'); process.exit(1)`)
    const first = debros('deploy')
    await soon(() => debros('logs')).toContain('begun')
    write('')
    const waiting = debros('deploy')
    await sleep(5_000)
    writeFileSync(join(directory, 'next.key'), deployKeyOf(SECRET, 'shop', 2))
    expect(await debros('deploy revoke --key-file next.key')).toContain('exit 0')
    expect(await first).toContain('slept')
    expect(await waiting).toMatch(/^exit 1.*revoked/s)
    expect(await debros('deploy --key-file next.key')).toContain('Version 2 is live')
    expect(await nodes[0].visit('/api')).toContain(atob(keys[0]))
  },
)

test('deployment - is checked like a page, and may own more paths and processes', WITH_PEBBLE, async () => {
  const {
    nodes: [node],
    debros,
    directory,
  } = await hostedApp(1)
  const deploy = (settings: object) => {
    writeProject(directory, {
      server: 'site.mjs',
      files: 'styles',
      routes: ['/'],
      scratch: ['cache'],
      ...settings,
    })
    return debros('deploy')
  }
  for (const folder of ['site', 'styles']) mkdirSync(join(directory, folder))
  for (const file of ['site/main.js', 'styles/style.css']) writeFileSync(join(directory, file), '')
  writeFileSync(join(directory, 'site.mjs'), SERVER)

  const stopped = await deploy({})
  expect(stopped).toMatch(
    /exit 1.*status 200, and 1 of its 2 scripts.*nothing was switched.*asked for \/site\/main.js/s,
  )
  expect(stopped).toContain('"include": ["site"]')
  expect(await deploy({ strict: false })).toMatch(/exit 0.*main.js is missing \(status 404\)/s)
  expect(await node.visit('/v1/users')).toMatch(/^40[14] /)
  expect([await node.visit('/child'), await node.visit('/files')]).toEqual([
    '200 ERR_ACCESS_DENIED',
    '200 416,7000',
  ])

  expect(await deploy({ routes: ['/v1/client'] })).toContain('belongs to the gateway')
  const owning = await deploy({
    routes: ['/', '/v1', '/health'],
    childProcesses: true,
    health: false,
  })
  expect(owning).toMatch(/exit 0.*hides the gateway's \/health, .*\/v1\/storage/s)
  const visits = await Promise.all(['/v1/users', '/health', '/v1/ready'].map((path) => node.visit(path)))
  expect(visits).toEqual(['200 users', '200 mine', '200 ready'])

  writeFileSync(
    join(directory, 'vars'),
    '\ufeff# a comment\r\nexport FIRST="a b"\r\nSECOND=c\r\nDATABASE_URL=file:local.db\r\n',
  )
  expect(await debros('deploy secret import vars')).toMatch(/exit 0.*Saved FIRST, SECOND/s)
  expect(await node.visit('/secrets')).toBe('200 a b,c,http')

  const [, pid] = (await node.visit('/child')).split(' ')
  expect(existsSync(`/proc/${pid}/cwd`)).toBe(true)
  await node.kill()
  await soon(() => existsSync(`/proc/${pid}/cwd`)).toBe(false)
})
