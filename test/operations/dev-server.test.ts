import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { endProcess, removeDirectory, spawnTracked, temporaryDirectory } from '../processes/children.ts'
import { ROOT } from '../samples/pages.ts'

const SERVER = `
const { origin, searchParams } = new URL(process.env.DATABASE_URL)
const response = await fetch(origin + '/v1/execute', {
  method: 'POST',
  headers: { authorization: 'Bearer ' + searchParams.get('authToken') },
  body: JSON.stringify({ stmt: { sql: "INSERT INTO runs DEFAULT VALUES RETURNING 'run ' || id" } }),
})
console.log('pid', process.pid, await response.text())
if (process.argv[2] === '--stay') setInterval(() => {}, 1000)
else process.exit(7)`

test('dev - a command gets the migrated database, and ends together with the cluster', async () => {
  const cwd = await temporaryDirectory('dev-server')
  onTestFinished(() => removeDirectory(cwd))
  const write = (path, text) => writeFileSync(join(cwd, path), text)
  function debros(line) {
    const env = { PATH: process.env.PATH, DATABASE_URL: 'file:other.db' }
    const child = spawnTracked(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...line.split(' ')], {
      cwd,
      env,
    })
    onTestFinished(async () => void (await endProcess(child, 'SIGTERM')))
    const parts = []
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => parts.push(part))
    const output = () => parts.join('')
    return { child, output, ended: once(child, 'close').then(([code]) => `exit ${code}: ${output()}`) }
  }
  mkdirSync(join(cwd, 'drizzle'))
  write('drizzle/1.sql', 'CREATE TABLE runs (id INTEGER PRIMARY KEY)')
  write('drizzle.config.js', "export default { dialect: 'turso' }")
  write('package.json', '{"type": "module"}')
  write('server.js', SERVER)
  write('stay.sh', 'node server.js --stay; exit') // like npm, it passes no signal on
  expect(await debros('init').ended).toMatch(/^exit 0/)
  expect(await debros('dev --data other -- node server.js').ended).toContain('cannot be used with --data')
  expect(await debros('dev --nodes 1 -- node server.js').ended).toMatch(
    /^exit 7.*run 1.*stopping the cluster\n$/s,
  )

  const { child, output, ended } = debros('dev --nodes 1 -- sh stay.sh')
  await expect.poll(output).toContain('run 2')
  child.kill()
  expect(await ended).toMatch(/^exit 0/) // a surviving server would keep the output open

  write('drizzle/2.sql', 'DROP TABLE runs')
  const stopped = await debros('dev --nodes 1 -- ./missing').ended
  expect(stopped).toMatch(/^exit [1-9].*--allow/s)
  expect(stopped).not.toContain('cannot run')
  const [allow] = /--allow [\w,-]+/.exec(stopped)
  expect(await debros(`dev --nodes 1 ${allow} -- ./missing`).ended).toMatch(/^exit [1-9].*cannot run/s)
})
