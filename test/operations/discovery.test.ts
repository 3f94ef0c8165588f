import { afterEach, expect, onTestFinished, test } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode } from '../../src/node/index.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { startGateway } from '../cluster/gateway.ts'
import { debros } from '../unit/cli/fake-io.ts'

const clusterSecret = 'a secret of these tests only'
const TIMEOUT_MS = 120_000
const WAIT = { timeout: 60_000 }

const running = new Set()
afterEach(async () => {
  await Promise.all([...running].map((node) => node.kill()))
  running.clear()
})

async function start(init) {
  const node = await createNode({ clusterSecret, joinIntervalMs: 50, discoveryIntervalMs: 500, ...init })
  running.add(node)
  return node
}

async function kill(node) {
  running.delete(node)
  await node.kill()
}

async function reachable(node) {
  const nodes = await node.cluster.nodes()
  return nodes.filter((one) => one.reachable).map(({ address }) => address)
}

test('discovery - five nodes that have all moved, and know one address each, find each other', {
  timeout: TIMEOUT_MS,
}, async () => {
  const dirs = Array.from({ length: 5 }, () => new MemoryDataDir())
  const nodes = []
  for (const dataDir of dirs) {
    nodes.push(await start({ dataDir, joinAddresses: nodes.slice(-1).map((node) => node.raftAddress) }))
  }
  for (const node of nodes) await expect.poll(() => reachable(node), WAIT).toHaveLength(5)
  for (const node of nodes) await expect.poll(() => node.cluster.ready, WAIT).toBe(true)
  await Promise.all(nodes.map(kill))

  const addresses = (await freePorts(5)).map((port) => `127.0.0.1:${port}`)
  const moved = await Promise.all(
    dirs.map((dataDir, i) =>
      start({
        dataDir,
        raftAddress: addresses[i],
        [i % 2 ? 'joinAddresses' : 'bootstrapPeers']: [addresses[(i + 1) % 5]],
      }),
    ),
  )
  for (const node of moved) {
    await expect.poll(async () => (await reachable(node)).sort(), WAIT).toEqual(addresses.toSorted())
  }
})

test('discovery - every node reports its state through any other', { timeout: TIMEOUT_MS }, async () => {
  const solanaWallet = 'vines1vzrYbzLMRdu58ou5XTby4qAqVRLmqo36NKPTg'
  const listenAddresses = ['/ip4/127.0.0.1/tcp/0']
  const first = await start({ dataDir: new MemoryDataDir(), nodeId: 'a', solanaWallet, listenAddresses })
  const second = await start({
    ...{ dataDir: new MemoryDataDir(), nodeId: 'b', version: '1.2.3' },
    joinAddresses: [first.raftAddress],
  })
  await expect.poll(() => second.cluster.ready, WAIT).toBe(true)
  const peers = async () => {
    const { code, out } = await debros(['peers', '--json'], { BOOTSTRAP_PEERS: second.multiaddrs[0] })
    expect(code).toBe(0)
    return JSON.parse(out)
  }
  const load = { cpu: expect.any(Number), memory_bytes: expect.any(Number), connections: expect.any(Number) }
  const [a, b] = await peers()
  expect(a).toMatchObject({ id: 'a', health: 'healthy', wallet: solanaWallet, load })
  expect(a.addresses).toEqual([first.raftAddress, ...first.multiaddrs])
  expect(b).toMatchObject({ id: 'b', health: 'healthy', wallet: null, version: '1.2.3', load })
  expect((await second.cluster.status()).members.map(({ connected }) => connected)).toEqual([true, true])
  await kill(first)
  expect((await peers())[0]).toMatchObject({ id: 'a', health: 'unreachable', connected: false, load: null })
})

test('discovery - two nodes that have moved meet again once one is told to connect', {
  timeout: TIMEOUT_MS,
}, async () => {
  const dirs = [new MemoryDataDir(), new MemoryDataDir()]
  const first = await start({ dataDir: dirs[0] })
  const second = await start({ dataDir: dirs[1], joinAddresses: [first.raftAddress] })
  await expect.poll(() => second.cluster.ready, WAIT).toBe(true)
  await Promise.all([first, second].map(kill))

  const [one, two] = [await start({ dataDir: dirs[0] }), await start({ dataDir: dirs[1] })]
  const other = await start({ dataDir: new MemoryDataDir() })
  const tell = (...args) => debros(args, { BOOTSTRAP_PEERS: one.multiaddrs[0] })
  const refused = (why, code = 1) => ({ code, error: expect.stringContaining(why) })
  expect(await tell('connect', other.raftAddress)).toMatchObject(refused('another cluster'))
  expect(await tell('connect', one.raftAddress)).toMatchObject(refused('is this node itself'))
  expect(await tell('connect', '127.0.0.1')).toMatchObject(refused('invalid address', 2))
  const told = await tell('connect', two.multiaddrs[0])
  expect(told).toEqual({ code: 0, out: `Connected to peer: ${two.multiaddrs[0]}`, error: '' })
  for (const node of [one, two]) {
    await expect.poll(async () => (await reachable(node)).length, WAIT).toBe(2)
  }
  expect(await tell('disconnect', 'foo')).toMatchObject(refused('"foo" is not a peer id', 2))
  expect(await tell('disconnect', two.peerId)).toMatchObject(refused('members stay connected'))
  expect(await tell('disconnect', other.peerId)).toMatchObject({ code: 0 })

  // The same through a node's gateway, and through a gateway without a node.
  await Promise.all([one, two].map(kill))
  const [again, moved] = [await start({ dataDir: dirs[0] }), await start({ dataDir: dirs[1] })]
  const services = new CallerServices({ appName: 'gateway', bootstrapPeers: [again.multiaddrs[0]] })
  onTestFinished(() => services.close())
  const gateways = [await startGateway(() => again), await startGateway(() => again, {}, services)]
  const ask = (path, body) =>
    Promise.all(
      gateways.map(async (gateway) => {
        const { status, json } = await gateway.ask('POST', `/v1/network/${path}`, { body })
        return json.code ?? status
      }),
    )
  const both = (answer) => [answer, answer]
  expect(await ask('connect', { multiaddr: other.raftAddress })).toEqual(both('PEER_NOT_IN_CLUSTER'))
  expect(await ask('connect', { peer_addr: 'nowhere' })).toEqual(both('P2P_ADDRESS_INVALID'))
  expect(await ask('connect', { peer_addr: moved.multiaddrs[0] })).toEqual(both(200))
  await expect.poll(async () => (await reachable(moved)).length, WAIT).toBe(2)
  expect(await ask('disconnect', { peer_id: moved.peerId })).toEqual(both('PEER_IS_MEMBER'))
  expect(await ask('disconnect', { peer_id: other.peerId })).toEqual(both(200))
})

test('discovery - overlapping requests to connect to a stranger all say why they fail', async () => {
  const [node, other] = [
    await start({ dataDir: new MemoryDataDir() }),
    await start({ dataDir: new MemoryDataDir() }),
  ]
  const gateway = await startGateway(() => node)
  const ask = async (_, i) => {
    await new Promise((resolve) => setTimeout(resolve, 3 * i))
    return (await gateway.ask('POST', '/v1/network/connect', { body: { multiaddr: other.raftAddress } })).json
      .code
  }
  expect(await Promise.all(Array.from({ length: 20 }, ask))).toEqual(Array(20).fill('PEER_NOT_IN_CLUSTER'))
})

test('discovery - two nodes that have moved meet again through one bootstrap peer', {
  timeout: TIMEOUT_MS,
}, async () => {
  const dirs = [new MemoryDataDir(), new MemoryDataDir()]
  const first = await start({ dataDir: dirs[0] })
  const second = await start({ dataDir: dirs[1], joinAddresses: [first.raftAddress] })
  await expect.poll(() => second.cluster.ready, WAIT).toBe(true)
  await Promise.all([first, second].map(kill))

  const again = await start({ dataDir: dirs[0] })
  const [host, port] = again.raftAddress.split(':')
  const bootstrapPeers = [`/ip4/${host}/tcp/${port}/p2p/${again.peerId}`]
  const other = await start({ dataDir: dirs[1], bootstrapPeers })
  const both = [again.raftAddress, other.raftAddress].sort()
  for (const node of [again, other]) {
    await expect.poll(async () => (await reachable(node)).sort(), WAIT).toEqual(both)
  }
})
