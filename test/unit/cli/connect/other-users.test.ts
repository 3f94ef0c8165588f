/** Which listeners commands trust, on a machine with several users. */
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { hasLinuxTables } from '../../../../src/cli/connect/listening-sockets.ts'
import { need } from '../../../needs.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

const run = promisify(execFile)
const BECOME_NOBODY = 'process.setgroups([]); process.setgid(65534); process.setuid(65534)'
const HIDE_PROCESSES = 'mount -t proc -o hidepid=2 proc /proc'
const source = (path) => JSON.stringify(new URL(`../../../../src/cli/${path}`, import.meta.url).href)

/** Holds the directory as a node does, and then serves HTTP as the user `nobody`. It prints each credential. */
async function serveAsNobody(directory) {
  const script = `const log = new (require('level').Level)(process.argv[1] + '/raft')
    log.open().then(() => {
      ${BECOME_NOBODY}
      const server = require('http').createServer((request, response) => {
        console.log(request.headers.authorization, log.status)
        response.end('{}')
      }).listen(0, '127.0.0.1', () => console.log(String(server.address().port)))
    })`
  const child = spawn(process.execPath, ['-e', script, directory])
  onTestFinished(() => void child.kill())
  const [port] = await once(child.stdout, 'data')
  return { child, port: Number(port) }
}

describe('other users', { tags: 'ci' }, () => {
  beforeEach(() => need(hasLinuxTables() && process.getuid() === 0, 'root on Linux'))

  test("deploy --dev - does not send its key to another user's server", async () => {
    const cwd = temporaryDirectory()
    const { child, port } = await serveAsNobody(cwd)
    mkdirSync(join(cwd, 'data/dev'), { recursive: true })
    writeFileSync(join(cwd, 'data/dev/cluster.secret'), 'the secret of this test cluster')
    writeFileSync(join(cwd, 'debros.json'), JSON.stringify({ namespace: 'shop', devPort: port - 10 }))
    const script = `const { DeployClient } = await import(${source('deploy/deploy-client.ts')})
      const client = new DeployClient({ dev: true, timeout: 0 }, { env: {} })
      await client.call('list', {}).catch((error) => console.log(error.message))`
    const { stdout } = await run(process.execPath, ['-e', script], { cwd })
    expect(stdout).toContain(`127.0.0.1:${port}: the node has stopped, or another user has its port`)
    child.kill()
    expect(await child.stdout.toArray()).toEqual([])
  })

  test('listeningSockets - tells users apart if /proc shows only processes', async () => {
    const mount = 'mount -t proc -o subset=pid proc /proc'
    need(spawnSync('unshare', ['-m', 'sh', '-c', mount]).status === 0, 'the right to mount /proc')
    const { port } = await serveAsNobody(temporaryDirectory())
    const script = `const { listeningSockets } = await import(${source('connect/listening-sockets.ts')})
      console.log(JSON.stringify([0, 65534].map((uid) => listeningSockets(uid, ${port}).length)))`
    const { stdout } = await run('unshare', [
      '-m',
      'sh',
      '-c',
      `${mount} && exec "$0" -e "$1"`,
      process.execPath,
      script,
    ])
    expect(JSON.parse(stdout)).toEqual([0, 1])
  })

  test("nodeSockets - finds a node that hidepid hides from the node's own user", async () => {
    need(spawnSync('unshare', ['-m', 'sh', '-c', HIDE_PROCESSES]).status === 0, 'the right to mount /proc')
    const directory = temporaryDirectory()
    chmodSync(directory, 0o755)
    const { child, port } = await serveAsNobody(directory)
    writeFileSync(join(directory, 'api.info'), `${child.pid} 127.0.0.1:${port}`)
    const script = `const { nodeSockets } = await import(${source('connect/local-nodes.ts')})
      const { existsSync } = await import('node:fs')
      ${BECOME_NOBODY}
      console.log(JSON.stringify([existsSync('/proc/${child.pid}'), nodeSockets('.', ${port}).length]))`
    const line = `${HIDE_PROCESSES} && exec "$0" -e "$1"`
    const { stdout } = await run('unshare', ['-m', 'sh', '-c', line, process.execPath, script], {
      cwd: directory,
    })
    expect(JSON.parse(stdout)).toEqual([false, 1])
  })
})
