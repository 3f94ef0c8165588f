/** `debros doctor` names each way in which a cluster can be broken, and what to do about it. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/node/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { temporaryDirectory } from '../unit/cli/temporary-directory.ts'

const clusterSecret = 'a secret of these tests only'
const WAIT = { timeout: 40_000, interval: 200 }
const TIMEOUT = { timeout: 120_000 }
const nodes = []
const disks = []
/** Of all nodes, also when they have stopped. */
const addresses = []
/** Pairs of peer ids that cannot hear each other. */
const cut = new Set()

async function startNode(nodeId) {
  const dataDir = new MemoryDataDir()
  let own = ''
  const node = await createNode({
    ...{ dataDir, nodeId, clusterSecret, joinIntervalMs: 50 },
    joinAddresses: nodes.slice(0, 1).map(({ raftAddress }) => raftAddress),
    linkFilter: (peerId) => !cut.has([own, peerId].sort().join(' ')),
  })
  own = node.peerId
  nodes.push(node)
  addresses.push(node.multiaddrs[0])
  disks.push(dataDir)
}

beforeAll(async () => {
  for (const id of ['a', 'b', 'c']) await startNode(id)
})

afterAll(() => Promise.all(nodes.map((node) => node.kill())))

/** The doctor's findings, by kind. */
async function findings(...args) {
  const { out } = await debros(['doctor', '--json', ...args], { BOOTSTRAP_PEERS: nodes[0].multiaddrs[0] })
  return JSON.parse(out)
}

const kinds = async (...args) => (await findings(...args)).map(({ kind }) => kind)

test('doctor - finds nothing in a healthy cluster', TIMEOUT, async () => {
  await expect.poll(() => findings(), WAIT).toEqual([])
  // After a stall, the doctor rightly reports slow responses.
  await expect
    .poll(() => debros(['doctor'], { BOOTSTRAP_PEERS: nodes[1].multiaddrs[0] }))
    .toMatchObject({ code: 0, out: 'Nothing is wrong.' })
})

test('doctor - asks nodes by addresses that only clients take', TIMEOUT, async () => {
  const [address] = nodes[0].multiaddrs[0].split('/p2p/')
  await expect
    .poll(() => debros(['doctor'], { BOOTSTRAP_PEERS: address }))
    .toMatchObject({ out: 'Nothing is wrong.' })
})

test('doctor - a slow disk', TIMEOUT, async () => {
  disks[1].diskMs = 300
  await expect
    .poll(() => findings())
    .toEqual([
      expect.objectContaining({
        kind: 'disk',
        problem: 'the disk of b takes 300 ms to persist a small write',
      }),
    ])
  disks[1].diskMs = 0
})

test('doctor - two nodes that cannot hear each other', TIMEOUT, async () => {
  const pair = [nodes[1].peerId, nodes[2].peerId].sort().join(' ')
  cut.add(pair)
  const found = async () => (await findings()).find(({ kind }) => kind === 'links')?.problem
  await expect.poll(found, WAIT).toBe('b and c cannot reach each other')
  cut.delete(pair)
  await expect.poll(found, WAIT).toBeUndefined()
})

test('doctor - a clock that is wrong, and a node of another version', TIMEOUT, async () => {
  const script = join(import.meta.dirname, 'late-node.ts')
  const late = fork(script, [nodes[0].raftAddress, clusterSecret, '90000'], {
    execArgv: ['--no-warnings', '--experimental-transform-types'],
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
  try {
    await once(late.stdout, 'data')
    await expect
      .poll(() => findings(), WAIT)
      .toMatchObject([
        { kind: 'versions', problem: expect.stringMatching(/9\.9\.9 on late/) },
        { kind: 'clock', problem: expect.stringMatching(/^the clock of late is 1m(29\.9|30|30\.1)s ahead$/) },
      ])
  } finally {
    late.kill('SIGKILL')
    await once(late, 'close')
    await nodes[0].cluster.removeNode('late')
  }
})

test('doctor - a node that cannot start or join, by its settings', TIMEOUT, async () => {
  const directory = temporaryDirectory()
  const [p2p, http, raft, nobody] = await freePorts(4)
  const file = join(directory, 'node.yaml')
  const settings = (joins, secret = clusterSecret) => {
    const database = `{rqlite_port: ${http}, rqlite_raft_port: ${raft}, rqlite_join_address: "${joins}"}`
    const node = `{data_dir: "${directory}/data", listen_addresses: [/ip4/127.0.0.1/tcp/${p2p}]}`
    writeFileSync(file, `node: ${node}\ndatabase: ${database}\ncluster: {secret: ${secret}}\n`)
    return findings('--config', file)
  }
  const problem = (kind, text) => [expect.objectContaining({ kind, problem: expect.stringContaining(text) })]
  const member = nodes[0].raftAddress
  expect(await settings(member)).toEqual(problem('silent', 'no node answers'))
  expect(await settings(member, 'another secret of nobody')).toEqual(
    problem('secret', 'a different cluster secret'),
  )
  expect(await settings(`127.0.0.1:${nobody}`)).toEqual(
    problem('address', `127.0.0.1:${nobody} is not the address of a node`),
  )
  const other = createServer().listen(http, '127.0.0.1')
  await once(other, 'listening')
  expect(await settings(member)).toEqual(problem('ports', `another program uses 127.0.0.1:${http}`))
  other.close()
  const api = createHttpServer((_, response) => response.setHeader('X-Rqlite-Version', '10').end()).listen(
    http,
    '127.0.0.1',
  )
  await once(api, 'listening')
  expect(await settings(member)).toEqual(problem('address', 'a node runs here'))
  api.close()
  writeFileSync(file, `http: {auth_file: "${directory}/missing"}\n`, { flag: 'a' })
  expect(await findings('--config', file, '--timeout', '200ms')).toEqual(
    problem('settings', 'http.auth_file'),
  )
  const mistaken = `${addresses[0].split('/p2p/')[0]}/p2p/${nodes[1].peerId}`
  expect(await findings('--peers', mistaken)).toEqual(problem('silent', 'responds with an error'))
  writeFileSync(file, 'node: {data: x}\n')
  expect(await findings('--config', file)).toEqual(problem('settings', 'unknown key'))
})

test('query, exec - a missing table is missing in a namespace, which is named', TIMEOUT, async () => {
  for (const command of [
    ['query', 'SELECT * FROM missing'],
    ['exec', 'DELETE FROM missing'],
  ]) {
    const { code, error } = await debros([...command, '--namespace', 'shop'], {
      BOOTSTRAP_PEERS: nodes[0].multiaddrs[0],
    })
    expect([code, error]).toEqual([1, expect.stringMatching(/no such table: missing\n.*namespace shop/)])
  }
})

describe('without a quorum', () => {
  beforeAll(async () => {
    await vi.waitFor(async () => expect(await findings()).toEqual([]), WAIT)
    await Promise.all(nodes.slice(1).map((node) => node.kill()))
    // The last leader notices after a moment that nobody follows it.
    await vi.waitFor(() => expect(nodes[0].cluster.leader()).toBeUndefined(), WAIT)
  }, 90_000)

  test('doctor - no quorum', TIMEOUT, async () => {
    await expect.poll(() => kinds()).toEqual(['quorum', 'silent', 'silent'])
    const [{ problem, next }] = await findings()
    expect(problem).toContain('1 of 3 voters respond, and 2 are needed')
    expect(next).toContain('start 1 more')
  })

  test.each([
    ['query', 'SELECT 1'],
    ['exec', 'CREATE TABLE t (v)'],
    ['storage', 'get', 'a'],
  ])('%s - without a quorum, says so instead of blaming a node that is down', TIMEOUT, async (...command) => {
    const peers = addresses.join()
    const { code, error } = await debros(command.filter(Boolean), { BOOTSTRAP_PEERS: peers })
    expect([code, error]).toEqual([1, expect.stringContaining('the cluster has no leader')])
  })

  test('peers - a node that is gone has been seen before', TIMEOUT, async () => {
    const { out } = await debros(['peers', '--json'], { BOOTSTRAP_PEERS: nodes[0].multiaddrs[0] })
    const peers = JSON.parse(out)
    expect(peers.map(({ connected }) => connected)).toEqual([true, false, false])
    for (const { last_seen: seen } of peers) expect(Date.now() - Date.parse(seen)).toBeLessThan(600_000)
  })

  test(
    'connect - names the address that cannot be reached, not the node that was asked',
    TIMEOUT,
    async () => {
      const [port] = await freePorts(1)
      const { code, error } = await debros(['connect', `127.0.0.1:${port}`], {
        BOOTSTRAP_PEERS: nodes[0].multiaddrs[0],
      })
      expect([code, error]).toEqual([1, expect.stringContaining(`cannot connect to 127.0.0.1:${port}`)])
    },
  )
})
