/** Gives the samples' cluster an app. */
import assert from 'node:assert'
import { execFile } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { devPortsOf } from '../../src/cli/deploy/project.ts'

/** Puts the HTTP APIs at the ports that samples name. */
const devPort = 5001 - devPortsOf({ devPort: 0 }).httpPort

/** For nodes that samples start. With a gateway address, they order no certificate. */
export const appEnvironment = (position: number) => ({
  DEBROS_APPS: 'shop=http://localhost',
  GATEWAY_ADDR: `127.0.0.1:${6001 + position}`,
})

export function writeApp(): void {
  writeFileSync('debros.json', JSON.stringify({ namespace: 'shop', devPort, server: 'app.js' }))
  writeFileSync('app.js', 'export default { fetch: () => new Response("open") }')
}

export async function deployApp(): Promise<void> {
  await promisify(execFile)('bin/debros', ['deploy', '--dev'])
  assert.equal(await (await fetch(`http://localhost:${devPort + 10}/api`)).text(), 'open')
  assert.equal((await fetch('http://127.0.0.1:5001/status')).status, 401)
  // Only curl is given the user, as the manual says. Commands must find it.
  writeFileSync('.curlrc', `user = ${readFileSync('data/dev/node1/operator.user', 'utf8')}`)
  process.env.CURL_HOME = process.cwd()
  // The operating manual is for a node's machine. In a project's folder, commands would use another namespace than curl.
  rmSync('debros.json')
}
