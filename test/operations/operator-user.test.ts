/** Commands on the machine of node `a`, in a cluster with an app. They do not see the directories of `b` and `c`. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { need } from '../needs.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessNode } from '../processes/node.ts'

vi.setConfig({ testTimeout: 180_000 })
const SLOWLY = { timeout: 90_000, interval: 250 }
const secret = 'the secret of this test cluster'
const nodes: ProcessNode[] = []
let directory: string

function debros(line: string, { input = '', env = { DATA_DIR: nodes[0].dataDir } as object } = {}) {
  const args = [join(nodes[0].root, 'dist/cli/main.js'), ...line.split(' ')]
  return new Promise<string>((resolve) => {
    const done = (error, out, err) => resolve(`exit ${error?.code ?? 0}: ${out}${err}`)
    execFile(process.execPath, args, { cwd: directory, env: { ...env } }, done).stdin.end(input)
  })
}

const succeeds = async (...call: Parameters<typeof debros>) =>
  expect(await debros(...call), call[0]).toMatch(/^exit 0/)

/** Another program's server, which notes the credentials that it receives. */
async function stranger(port: number) {
  const seen = new Set()
  const server = createServer((request) => {
    seen.add(request.headers.authorization)
    request.socket.destroy()
  }).listen(port, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  return seen
}

beforeAll(async () => {
  directory = await temporaryDirectory('operator')
  const secretFile = join(directory, 'secret')
  writeFileSync(secretFile, secret, { mode: 0o600 })
  for (const id of ['a', 'b', 'c']) {
    const [http, raft, p2p, gateway] = await freePorts(4)
    const flags = ['--app', 'shop=http://localhost', '--gateway-addr', `127.0.0.1:${gateway}`]
    const dataDir = join(directory, id)
    const node = new ProcessNode({
      id,
      dataDir,
      secretFile,
      secret,
      ports: { http, raft, p2p, ws: 0 },
      flags,
    })
    node.start(nodes[0]?.raftAddress)
    nodes.push(node)
    await node.until('it runs', async () => existsSync(join(dataDir, 'peer.info')) && (await node.ready()))
  }
  return async () => {
    await Promise.all(nodes.map((node) => node.kill()))
    await removeDirectory(directory)
  }
}, 180_000)

test("operator - the image's health check passes", async () => {
  const dockerfile = readFileSync(join(nodes[0].root, 'Dockerfile'), 'utf8')
  expect(dockerfile).toMatch(/^ENV DATA_DIR=/m)
  await succeeds(
    JSON.parse(/^HEALTHCHECK .*CMD (.*)$/m.exec(dockerfile)[1])
      .slice(1)
      .join(' '),
  )
})

test('operator - commands find it, with or without an address', async () => {
  const [{ url, clientAddress, raftAddress }] = nodes
  await succeeds('status')
  await succeeds(`cluster finalize --api ${url.replace('127.0.0.1', 'localhost')}`)
  await succeeds(`peers --peers ${clientAddress.replace('127.0.0.1', 'localhost')}`)
  await succeeds('shell', { input: 'CREATE TABLE t (a);' })
  const node = { data_dir: 'a', listen_addresses: [`/ip4/${clientAddress.replace(':', '/tcp/')}`] }
  const database = { rqlite_raft_port: Number(raftAddress.split(':')[1]) }
  writeFileSync(join(directory, 'node.yaml'), JSON.stringify({ node, database }))
  expect(await debros('doctor --config node.yaml --json', { env: {} })).toMatch(/^exit \d: \[(?!.*"silent")/s)
  expect(await debros('status --user operator:wrong')).toMatch(
    /^exit 1.*only to users with the permission status/s,
  )
})

test('operator - no other server receives it, also in a failover', async () => {
  const [port] = await freePorts(1)
  const seen = await stranger(port)
  for (const command of ['status', 'backup copy.db'])
    await succeeds(`${command} --api 127.0.0.1:${port},${nodes[0].url}`)
  expect([...seen]).toEqual([undefined])
  expect(await debros(`cluster nodes --api ${nodes[1].url}`)).toMatch(/^exit 1.*operator\.user/s)
  expect(await debros(`key list --peers ${nodes[1].clientAddress}`)).toMatch(/^exit 1.*operator\.user/s)
})

test.skipIf(!existsSync('/proc/locks'))(
  "operator - nor does a program with a dead node's port and process id",
  async () => {
    const [port] = await freePorts(1)
    const seen = await stranger(port)
    mkdirSync(join(directory, 'dead/raft'), { recursive: true })
    const files = {
      'raft/LOCK': '',
      'operator.user': 'operator:x',
      'api.info': `${process.pid} 127.0.0.1:${port}`,
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, 'dead', name), text)
    await debros(`status --api 127.0.0.1:${port}`, { env: { DATA_DIR: 'dead' } })
    expect([...seen]).toEqual([undefined])
  },
)

test("operator - nor another user's, if a node could not remove its file", async () => {
  need(process.platform === 'linux' && process.getuid() === 0, 'root on Linux')
  const [port] = await freePorts(1)
  const script = `process.setuid(65534)
      require('http').createServer((request) => {
        console.log(String(request.headers.authorization))
        request.socket.destroy()
      }).listen(${port}, '127.0.0.1', () => console.log('listening'))`
  const other = spawn(process.execPath, ['-e', script])
  onTestFinished(() => void other.kill())
  let output = ''
  other.stdout.on('data', (text) => (output += text))
  await expect.poll(() => output).toContain('listening')
  // The node still holds its directory, and the file names a port that it does not have.
  const file = join(nodes[0].dataDir, 'api.info')
  const listener = readFileSync(file, 'utf8')
  onTestFinished(() => writeFileSync(file, listener))
  writeFileSync(file, listener.replace(/\d+$/, String(port)))
  await debros(`status --api 127.0.0.1:${port}`)
  await expect.poll(() => output).toMatch(/listening\n./)
  expect(output).not.toContain('Basic')
})

test('operator - nor one that takes the port of a node that is still stopping', async () => {
  const node = nodes[2]
  const listenerFile = join(node.dataDir, 'api.info')
  expect(existsSync(listenerFile)).toBe(true)
  // The node closes an idle connection together with its listener.
  const socket = connect(Number(new URL(node.url).port), '127.0.0.1').on('error', () => {})
  socket.write('HEAD / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')
  await once(socket, 'data')
  const wasListed = new Promise((resolve) => socket.once('close', () => resolve(existsSync(listenerFile))))
  await node.stop()
  expect(await wasListed).toBe(false)
  node.start(nodes[0].raftAddress)
  await node.until('it runs', async () => existsSync(listenerFile) && (await node.ready()))
})

test('operator - restores through a follower', async () => {
  await succeeds('cluster transfer-leader --to b')
  await succeeds('backup --all all.tar.gz')
  await succeeds('restore --replace all.tar.gz')
})

test('operator - removes its own node', async () => {
  expect(await debros('cluster remove a')).toMatch(/^exit 0.*no longer a member/s)
  expect(await debros('cluster nodes', { env: { DATA_DIR: nodes[1].dataDir } })).toContain('of 2 voters')
})

test('operator - sees the status of a node that restarts without a quorum', async () => {
  await Promise.all(nodes.map((node) => node.kill()))
  const [a, b] = nodes
  b.start(a.raftAddress)
  const status = () => debros(`status --api ${b.url}`, { env: { DATA_DIR: b.dataDir } })
  await expect.poll(status, SLOWLY).toMatch(/^exit 0.*not ready/s)
})
