/** What clients with keys can do at a node that is cut off from the leader. */
import { beforeAll, expect, test, vi } from 'vitest'
import type { ClientConfig, NetworkClient } from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startGateway } from './gateway.ts'

// Short only while the node is cut off, because a stall would otherwise look the same.
const leaderless = vi.hoisted(() => ({ ms: 60_000 }))
vi.mock('../../src/auth/limits.ts', async (load) => ({
  ...(await load()),
  get LEADERLESS_MS() {
    return leaderless.ms
  },
}))

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster()
  return () => cluster.close()
})

const LEADERLESS = { code: 'RAFT_NO_LEADER', message: expect.stringMatching(/use another node/) }

/** A client that knows only the node at this position, or the nodes in this order. */
function clientAt(positions: readonly number[], config: Partial<ClientConfig>): NetworkClient {
  const { bootstrapPeers } = cluster.client().config()
  return cluster.client({ ...config, bootstrapPeers: positions.map((at) => bootstrapPeers[at] as string) })
}

test('cut-off clients - a revoked key ends there, a valid one goes on elsewhere, local programs read', async () => {
  const leader = await cluster.leader()
  const cutOff = (leader + 1) % 3
  const operator = clientAt([leader], {})
  await operator.storage().put('a', 'b')
  const [valid, revoked] = [await operator.keys().issue(), await operator.keys().issue()]
  const moving = clientAt([cutOff, leader], { apiKey: valid.text })
  const staying = clientAt([cutOff], { apiKey: revoked.text })
  const heard: string[] = []
  const listen = (_topic: string, data: Uint8Array) => void heard.push(new TextDecoder().decode(data))
  await moving.pubsub().subscribe('news', listen)
  const gateway = await startGateway(() => cluster.nodes[cutOff].node)
  const headers = { 'X-API-Key': valid.text }
  const events = gateway.ask('GET', '/v1/storage/watch?prefix=', { headers })
  const feed = await staying.storage().watch('')
  expect(await staying.storage().get('a', { level: 'none' })).toBeDefined()

  cluster.isolate(cutOff)
  await operator.keys().revoke(revoked.id)
  leaderless.ms = 2_000
  const read = () => staying.storage().get('a', { level: 'none', timeoutMs: 2_000 })
  await expect.poll(() => read().catch((error: unknown) => error)).toMatchObject(LEADERLESS)
  leaderless.ms = 60_000
  // On a busy machine, the time may be over before the node's answer arrives.
  const publish = () => staying.pubsub().publish('news', 'no', { timeoutMs: 2_000 })
  await expect.poll(() => publish().catch((error: unknown) => error)).toMatchObject(LEADERLESS)
  await expect
    .poll(async () => {
      await operator.pubsub().publish('news', 'hello')
      return heard
    })
    .toContain('hello')
  expect(heard).not.toContain('no')
  // It has ended, so that the page connects again, perhaps to another node.
  await events
  const refused = { status: 503, json: { code: 'RAFT_NO_LEADER' } }
  expect(await gateway.ask('GET', '/v1/storage/get?key=a', { headers })).toMatchObject(refused)
  const local = clientAt([cutOff], {})
  expect(await local.storage().get('a', { level: 'none' })).toBeDefined()

  // It has not heard from a leader since it started.
  await cluster.kill(cutOff)
  await cluster.restart(cutOff)
  const { identity } = (cluster.nodes[cutOff] as TestCluster['nodes'][number]).node
  for (const { text } of [valid, revoked]) {
    await expect(identity.authenticate({ kind: 'key', text }, '192.0.2.7')).rejects.toMatchObject(LEADERLESS)
  }
  expect(await local.storage().get('a', { level: 'none' })).toBeDefined()

  cluster.heal()
  expect(await clientAt([cutOff], { apiKey: valid.text }).storage().get('a')).toBeDefined()
  await expect(staying.storage().get('a', { level: 'none' })).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await expect(
    (async () => {
      while ((await feed.read()).length > 0);
    })(),
  ).rejects.toMatchObject({ code: 'AUTH_INVALID' })
})
