import { expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { createIdentity, Discovery, MemberTable, PeerBook, RpcService } from '../../../../src/p2p/index.ts'
import { Cleanup, startHost, until } from '../support.ts'

async function startNode(cleanup, init = {}) {
  const host = await startHost(cleanup)
  const members = new MemberTable()
  const rpc = new RpcService({ host, members, logger: silentLogger })
  await rpc.start()
  cleanup.add(() => rpc.stop())
  const store = { read: async () => undefined, write: async () => {} }
  const book = new PeerBook({ store, logger: silentLogger })
  const settings = {
    clusterId: 'c',
    secret: () => 's',
    bootstrapPeers: [],
    seeds: async () => [],
    intervalMs: 50,
  }
  const discovery = new Discovery(
    { host, rpc, members, book, logger: silentLogger },
    { ...settings, address: host.nodeAddress, ...init },
  )
  await discovery.start()
  cleanup.add(() => discovery.stop())
  return { host, members, book, discovery, peer: { peerId: host.peerId, address: host.nodeAddress } }
}

test('discovery - a member that has moved is found through another one', async () => {
  await using cleanup = new Cleanup()
  const known = await startNode(cleanup)
  const moved = await startNode(cleanup, { bootstrapPeers: [known.peer] })
  const searching = await startNode(cleanup, { bootstrapPeers: [known.peer] })
  searching.members.replace([
    { id: 'known', ...known.peer },
    { id: 'moved', peerId: moved.peer.peerId, address: '127.0.0.1:1' },
  ])
  await until(() => searching.host.connection(moved.peer.peerId) !== undefined)
  expect(searching.discovery.addresses()).toContain(moved.peer.address)
})

test('discovery - reveals nothing to strangers or to nodes of other clusters', async () => {
  await using cleanup = new Cleanup()
  const node = await startNode(cleanup)
  const stranger = await startNode(cleanup, { secret: () => 'another one' })
  const foreign = await startNode(cleanup, { clusterId: 'another one' })
  const { signal } = new AbortController()
  for (const other of [stranger, foreign]) {
    const refusal = { code: 'PEER_NOT_IN_CLUSTER' }
    await expect(other.discovery.connect(node.peer, signal)).rejects.toMatchObject(refusal)
    await until(() => node.host.connection(other.peer.peerId) === undefined)
    await expect(node.discovery.connect(other.peer, signal)).rejects.toMatchObject(refusal)
    expect(other.book.newest()).toEqual([])
  }
  expect(node.book.newest()).toEqual([])
})

test('discovery - a member that stays away is looked for less and less often', async () => {
  await using cleanup = new Cleanup()
  const seeds = vi.fn(async () => [])
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const node = await startNode(cleanup, { seeds, intervalMs: 3_600_000 })
  const { peerId } = await createIdentity()
  node.members.replace([{ id: 'away', peerId, address: '127.0.0.1:1' }])
  await vi.advanceTimersByTimeAsync(600_000)
  expect(seeds.mock.calls.length).toBeGreaterThan(9)
  expect(seeds.mock.calls.length).toBeLessThan(40)
  // It may be in a pause between rounds, which only the fake clock can end.
  await Promise.all([node.discovery.stop(), vi.advanceTimersByTimeAsync(1_000)])
  vi.useRealTimers()
})

test('discovery - a bootstrap peer is connected again once it is back', async () => {
  await using cleanup = new Cleanup()
  const node = await startNode(cleanup)
  const other = await startNode(cleanup, { bootstrapPeers: [node.peer] })
  for (let i = 0; i < 2; i++) {
    await until(() => other.host.connection(node.peer.peerId) !== undefined)
    other.host.connection(node.peer.peerId)?.abort(new Error('lost'))
  }
})

test('discovery - keeps a second connection to a seed if somebody uses it', async () => {
  await using cleanup = new Cleanup()
  const seed = await startNode(cleanup)
  await seed.host.libp2p.handle('/idle', () => {})
  const seeds = []
  const node = await startNode(cleanup, { seeds: async () => seeds })
  const first = await node.host.connect(seed.peer, { signal: AbortSignal.timeout(60_000) })
  const second = await node.host.libp2p.dial(first.remoteAddr, { force: true })
  await second.newStream('/idle')
  const dialed = vi.spyOn(node.host, 'connectAddress').mockResolvedValue(second)
  seeds.push(seed.peer.address)
  node.members.replace([{ id: 'away', peerId: (await createIdentity()).peerId, address: '127.0.0.1:1' }])
  await until(() => dialed.mock.settledResults.some(({ type }) => type === 'fulfilled'))
  expect(second.status).toBe('open')
})
