/** A folder with a Node server, deployed through the commands. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { newClient } from '../../src/client/index.ts'
import { hostedApp, soon, WITH_PEBBLE, writeProject } from './hosted-app.ts'

const SERVER = `import { createServer } from 'node:http'
createServer(async ({ url }, response) => {
  if (url === '/env') return response.end(JSON.stringify(process.env))
  const { version } = await import('./chunk.mjs')
  if (process.env.BROKEN) console.error('the mail server is down')
  response.writeHead(process.env.BROKEN ? 500 : 200).end(version)
}).listen(3000)`
const SCHEDULER = `export default {
  scheduled: (_: unknown, { client }) => client.database().query('CREATE TABLE IF NOT EXISTS ticked (a)'),
}`

test('a Node server has a database, a scheduler and a health check', WITH_PEBBLE, async () => {
  const {
    directory,
    debros,
    nodes: [node],
  } = await hostedApp(1)
  const write = (path: string, text: string) => writeFileSync(join(directory, path), text)
  const deploy = (version: string, settings = {}) => {
    write('build/chunk.mjs', `export const version = '${version}'`)
    writeProject(directory, { files: undefined, server: 'build', entry: 'index.mjs', ...settings })
    return debros('deploy')
  }
  mkdirSync(join(directory, 'build'))
  write('build/index.mjs', SERVER)
  const scheduled = { scheduler: 'jobs.ts', schedules: ['*/5 * * * * *'] }
  write('jobs.ts', 'export default {}')
  expect(await deploy('two', scheduled)).toMatch(/exit 1.*no function "scheduled"/s)
  write('jobs.ts', SCHEDULER)
  expect(await deploy('two', scheduled)).toContain('Version 2 is live')

  const env = JSON.parse((await node.visit('/env')).slice(4))
  const body = JSON.stringify({ requests: [{ type: 'execute', stmt: { sql: 'SELECT 1' } }] })
  const post = (headers) => fetch(`${env.TURSO_DATABASE_URL}/v2/pipeline`, { method: 'POST', headers, body })
  expect((await post({})).status).toBe(401)
  expect((await post({ authorization: `Bearer ${env.TURSO_AUTH_TOKEN}` })).status).toBe(200)
  expect(() => newClient()).toThrow('needs a configuration')
  for (const name of ['DEBROS_APP_NAMESPACE', 'DEBROS_APP_URL', 'DEBROS_APP_KEY']) vi.stubEnv(name, env[name])
  await using client = newClient()
  vi.unstubAllEnvs()
  await soon(() => client.database().query('SELECT * FROM ticked')).toMatchObject({ rows: [] })

  expect(await deploy('three')).toContain('Version 3 is live')
  expect(await debros('deploy secret set BROKEN', { input: '1' })).toContain('exit 0')
  expect(await deploy('four')).toMatch(/exit 1.*health check.*status 500.*the mail server is down/s)
  expect(await node.visit('/')).toBe('500 three')
  expect(await debros('deploy rollback')).toContain('Version 2 is live')
  expect(await node.visit('/')).toBe('500 two')
})
