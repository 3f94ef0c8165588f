/** Nodes that start with their usual commands, on a day when the cluster is not as they left it. */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../src/testing/free-ports.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { ProcessCluster, STEADY_LEADER } from '../processes/cluster.ts'
import { ProcessNode } from '../processes/node.ts'

const MAIN = join(import.meta.dirname, '../../dist/cli/main.js')
const TIMEOUT = { timeout: 180_000 }

async function debros(args: string[], env = {}) {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [MAIN, ...args], { env }).catch(
    (error) => error,
  )
  return stdout + stderr
}

async function withRow(init = {}) {
  const cluster = await ProcessCluster.start(init)
  await cluster.nodes[0].client.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (1)'])
  await cluster.converged()
  return cluster
}

const rowsOn = async (node) => (await node.client.query(['SELECT v FROM t']))[0].values

test('a recovered survivor that had joined runs with its usual flags', TIMEOUT, async () => {
  await using cluster = await withRow()
  const survivor = cluster.nodes[1]
  await expect.poll(() => rowsOn(survivor)).toEqual([[1]])
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  writeFileSync(
    join(survivor.dataDir, 'raft/peers.json'),
    JSON.stringify([{ id: survivor.id, address: survivor.raftAddress }]),
  )
  for (const _ of ['recovers', 'restarts']) {
    cluster.restart(survivor)
    await cluster.ready()
    expect(await rowsOn(survivor)).toEqual([[1]])
    await survivor.kill()
  }
})

test('a rebuilt first machine refuses to start a second cluster, and says how to join', TIMEOUT, async () => {
  const env = { DEBROS_BOOTSTRAP_WAIT: '0' }
  await using cluster = await withRow({ env })
  const [first, ...others] = cluster.nodes
  await first.kill()
  await first.wipe()
  env.DEBROS_BOOTSTRAP_WAIT = '60s'
  cluster.restart(first)
  await expect.poll(() => first.running).toBe(false)
  const [, address] = /To join it, add: --rqlite-join-address (\S+) --id node1\./.exec(first.output) ?? []
  expect(address, first.output).toBe((await cluster.leader()).raftAddress)

  // A supervisor restarts it until, some day, the others have no leader.
  await Promise.all(others.map((node) => node.kill()))
  env.DEBROS_BOOTSTRAP_WAIT = '100ms'
  cluster.restart(first)
  await expect.poll(() => first.running).toBe(false)
  expect(first.output.match(/does not start a second one/g)).toHaveLength(2)

  for (const node of others) cluster.restart(node)
  first.start(address)
  await cluster.ready()
  await cluster.allVoters()
  expect(await rowsOn(first)).toEqual([[1]])
})

test(
  'old members that return after a new cluster was started cause a warning, and stop nothing',
  TIMEOUT,
  async () => {
    const env = { DEBROS_BOOTSTRAP_WAIT: '1s' }
    await using cluster = await withRow({ env })
    const [first, ...others] = cluster.nodes
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    await first.wipe()
    cluster.restart(first)
    await cluster.ready()
    await first.client.execute(['CREATE TABLE t (v)', 'INSERT INTO t VALUES (2)'])
    for (const node of others) cluster.restart(node)
    await expect.poll(() => first.output).toContain('another cluster with this secret is running')
    expect(await debros(['doctor'], { BOOTSTRAP_PEERS: first.clientAddress })).toMatch(
      /another cluster with this secret/,
    )
    expect([await rowsOn(first), await rowsOn(others[0])]).toEqual([[[2]], [[1]]])
  },
)

test("three machines that start with the manual's command log no warning", TIMEOUT, async () => {
  const directory = await temporaryDirectory('bad-day')
  onTestFinished(() => removeDirectory(directory))
  const secretFile = join(directory, 'cluster.secret')
  writeFileSync(secretFile, 'a secret of this test cluster only', { mode: 0o600 })
  const ports = await freePorts(15)
  const addresses = [0, 1, 2].map((i) => `127.0.0.1:${ports[5 * i + 1]}`)
  const nodes = [0, 1, 2].map((i) => {
    const [http, raft, p2p, ws, gateway] = ports.slice(5 * i)
    const flags = [
      '--bootstrap-expect',
      '3',
      '--app',
      'board=board.localhost',
      '--gateway-require-auth=local',
      '--gateway-addr',
      `127.0.0.1:${gateway}`,
    ]
    const place = { id: `node${i + 1}`, dataDir: join(directory, `${i}`), ports: { http, raft, p2p, ws } }
    return new ProcessNode({ ...place, secretFile, flags: [...flags, ...STEADY_LEADER] })
  })
  onTestFinished(() => Promise.all(nodes.map((node) => node.kill())))
  for (const node of nodes) node.start(addresses.join())
  for (const node of nodes) await expect.poll(() => node.output).toContain('"ready"')
  expect(
    nodes.flatMap(({ output }) => output.split('\n').filter((line) => /"level":"(warn|error)/i.test(line))),
  ).toEqual([])
  expect(nodes[0].output).toMatch(/"level":"info"/i)
  expect(
    await debros(['config', 'print', '--adv-addr', '10.0.0.1', '--app', 'board=example.org']),
  ).not.toContain('listens on')
})
