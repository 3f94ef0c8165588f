/** Topics on whole clusters: delivery, duplicates, and nodes that come and go. */
import { type GossipSub, gossipsub } from '@chainsafe/libp2p-gossipsub'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { identify } from '@libp2p/identify'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { PubSubService, TopicEvent, TopicSubscription } from '../../src/api/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

/** The text of a message, or a description of another event. */
function textOf(event: TopicEvent): string {
  if (event.type === 'message') return new TextDecoder().decode(event.data)
  return event.type === 'lost' ? `lost ${event.messages}` : `${event.type} ${event.member.id}`
}

let shared: TestCluster
beforeAll(async () => {
  shared = await startCluster()
  return () => shared.close()
})

/** The cluster shared by all tests. Restarts nodes that the previous test has ended. Each test has its own topics. */
async function wholeCluster(): Promise<TestCluster> {
  for (const [position, { running }] of shared.nodes.entries()) if (!running) await shared.restart(position)
  await shared.converged()
  return shared
}

function at({ nodes }: TestCluster, position: number): PubSubService {
  return (nodes[position] as TestCluster['nodes'][number]).node.pubsub
}

/** Returns the next `count` events as texts. */
async function take(subscription: TopicSubscription, count: number): Promise<string[]> {
  const events: string[] = []
  while (events.length < count) {
    const more = await subscription.read()
    if (more.length === 0) break
    events.push(...more.map(textOf))
  }
  return events
}

test('pubsub - a message published on any node right after subscribing arrives once', async () => {
  const three = await wholeCluster()
  for (let round = 0; round < 10; round++) {
    const subscription = await at(three, round % 3).subscribe('rounds')
    const texts = [0, 1, 2].map((node) => `${round} from ${node}`)
    await Promise.all(texts.map((text, node) => at(three, node).publish('rounds', bytes(text))))
    expect((await take(subscription, 3)).sort()).toEqual(texts)
    await subscription.close()
    expect(await subscription.read()).toEqual([])
  }
})

test('pubsub - thousands of messages reach every subscriber once, in the order of each publisher', async () => {
  const three = await wholeCluster()
  const subscriptions = await Promise.all([0, 0, 1, 1, 2].map((node) => at(three, node).subscribe('busy')))
  const count = 1_000
  const readers = subscriptions.map((subscription) => take(subscription, 3 * count))
  const publish = async (node: number): Promise<void> => {
    for (let i = 0; i < count; i += 50) {
      const some = Array.from({ length: 50 }, (_, j) => bytes(`${node}:${i + j}`))
      await Promise.all(some.map((data) => at(three, node).publish('busy', data)))
    }
  }
  await Promise.all([0, 1, 2].map(publish))
  for (const texts of await Promise.all(readers)) {
    for (const node of [0, 1, 2]) {
      const own = texts.filter((text) => text.startsWith(`${node}:`))
      expect(own).toEqual(Array.from({ length: count }, (_, i) => `${node}:${i}`))
    }
  }
})

test('pubsub - payloads are bytes, may be empty, and belong to one namespace', async () => {
  const three = await wholeCluster()
  const shop = await at(three, 0).subscribe('a', { namespace: 'shop' })
  const bank = await at(three, 0).subscribe('a', { namespace: 'bank' })
  const payloads = [new Uint8Array(), Uint8Array.from({ length: 256 }, (_, i) => i), new Uint8Array(2 ** 20)]
  for (const data of payloads) await at(three, 1).publish('a', data, { namespace: 'shop' })
  await at(three, 1).publish('a', bytes('bank'), { namespace: 'bank' })
  const received: TopicEvent[] = []
  while (received.length < payloads.length) received.push(...(await shop.read()))
  // Comparing a megabyte in one go is far faster than element by element.
  expect(
    received.map((event) => event.type === 'message' && Buffer.from(event.data).toString('hex')),
  ).toEqual(payloads.map((data) => Buffer.from(data).toString('hex')))
  expect(received[0]).toMatchObject({ data: new Uint8Array(), publishedMs: expect.any(Number) })
  expect(await take(bank, 1)).toEqual(['bank'])
  expect(await at(three, 1).topics({ namespace: 'shop' })).toEqual(['a'])
  expect(await at(three, 1).topics({ namespace: 'empty' })).toEqual([])
  await expect(at(three, 0).publish('a', new Uint8Array(2 ** 20 + 1))).rejects.toMatchObject({
    code: 'PUBSUB_INVALID',
  })
  await expect(at(three, 0).subscribe('')).rejects.toMatchObject({ code: 'PUBSUB_INVALID' })
  await expect(at(three, 0).subscribe('a', { namespace: 'a::b' })).rejects.toMatchObject({
    code: 'NAMESPACE_INVALID',
  })
})

test('pubsub - a slow subscriber learns how much it lost, and delays nobody', async () => {
  const three = await wholeCluster()
  const [slow, fast] = [await at(three, 0).subscribe('flood'), await at(three, 0).subscribe('flood')]
  const count = 12_000
  const reader = take(fast, count)
  for (let i = 0; i < count; i += 500) {
    const some = Array.from({ length: 500 }, (_, j) => bytes(`${i + j}`))
    await Promise.all(some.map((data) => at(three, 1).publish('flood', data)))
  }
  expect(await reader).toHaveLength(count)
  const events = await slow.read()
  expect(events).toHaveLength(10_001)
  expect(events.at(-1)).toEqual({ type: 'lost', messages: count - 10_000 })
  await at(three, 1).publish('flood', bytes('again'))
  expect(await take(slow, 1)).toEqual(['again'])
})

test('pubsub - presence shows who is there, who comes and goes, and forgets a dead node', {
  tags: 'ci',
}, async () => {
  const three = await wholeCluster()
  const anna = await at(three, 0).subscribe('room', { member: { id: 'anna', meta: { age: 7 } } })
  const watcher = await at(three, 1).subscribe('room', { presence: true })
  expect(await take(watcher, 1)).toEqual(['join anna'])
  await at(three, 2).subscribe('room', { member: { id: 'bert' } })
  expect(await take(watcher, 1)).toEqual(['join bert'])
  anna.update({ age: 8 })
  expect(await watcher.read()).toMatchObject([{ type: 'update', member: { id: 'anna', meta: { age: 8 } } }])
  for (const node of [0, 1, 2]) {
    expect(await at(three, node).presence('room')).toMatchObject([
      { id: 'anna', meta: { age: 8 } },
      { id: 'bert', meta: undefined },
    ])
  }
  await anna.close()
  expect(await take(watcher, 1)).toEqual(['leave anna'])
  await three.kill(2)
  expect(await take(watcher, 1)).toEqual(['leave bert'])
  expect(await at(three, 0).presence('room')).toEqual([])
})

test('pubsub - subscribers learn what they missed while their node was cut off', async () => {
  const three = await wholeCluster()
  const subscription = await at(three, 0).subscribe('cut off')
  await at(three, 1).publish('cut off', bytes('before'))
  expect(await take(subscription, 1)).toEqual(['before'])
  three.isolate(0)
  // Too short for anybody to notice, except by the missing messages.
  for (let i = 0; i < 5; i++) await at(three, 1).publish('cut off', bytes('missed'))
  three.heal()
  await at(three, 1).publish('cut off', bytes('after'))
  let accounted = 0
  while (accounted < 6) {
    for (const event of await subscription.read())
      accounted += event.type === 'lost' ? (event.messages ?? 0) : 1
  }
  expect(accounted).toBe(6)
})

test('pubsub - a node that was down when the subscription began causes no gap', { tags: 'ci' }, async () => {
  const three = await wholeCluster()
  await three.stop(1)
  const subscription = await at(three, 0).subscribe('down')
  await three.restart(1)
  await at(three, 1).publish('down', bytes('first'))
  expect(await take(subscription, 1)).toEqual(['first'])
})

test.each(['kill', 'stop'] as const)(
  'pubsub - a gap is reported although its publisher restarted twice during the partition (%s)',
  { tags: 'ci' },
  async (end) => {
    const three = await wholeCluster()
    const [used, unused] = [
      await at(three, 0).subscribe(`used ${end}`),
      await at(three, 0).subscribe('unused'),
    ]
    three.isolate(1)
    await at(three, 1).publish(`used ${end}`, bytes('missed'))
    for (let i = 0; i < 2; i++) {
      await three[end](1)
      await three.restart(1)
    }
    three.heal()
    expect(await take(used, 1)).toEqual(['lost undefined'])
    await at(three, 1).subscribe('reconnected')
    await at(three, 2).publish('unused', bytes('first'))
    expect(await take(unused, 1)).toEqual(['first'])
  },
)

test('pubsub - a rolling restart of publishers causes no gap', { tags: 'ci' }, async () => {
  const three = await wholeCluster()
  const subscription = await at(three, 0).subscribe('rolling')
  for (const node of [1, 2, 1]) {
    await at(three, node).publish('rolling', bytes('before'))
    expect(await take(subscription, 1)).toEqual(['before'])
    await three.stop(node)
    await three.restart(node)
    await three.converged()
    await at(three, node).publish('rolling', bytes('after'))
    expect(await take(subscription, 1)).toEqual(['after'])
  }
})

test('pubsub - only when a publisher dies may some of its messages not have arrived', {
  tags: 'ci',
}, async () => {
  const three = await wholeCluster()
  const subscription = await at(three, 0).subscribe('dying', { presence: true })
  for (const node of [1, 2]) {
    await at(three, node).subscribe('dying', { member: { id: `${node}` } })
    await at(three, node).publish('dying', bytes(`from ${node}`))
  }
  expect((await take(subscription, 4)).sort()).toEqual(['from 1', 'from 2', 'join 1', 'join 2'])
  await three.stop(1)
  expect(await take(subscription, 1)).toEqual(['leave 1'])
  await three.kill(2)
  expect(await take(subscription, 2)).toEqual(['leave 2', 'lost undefined'])
})

test('pubsub - removing a node reports a possible gap except on durable topics, and ends its publishing', {
  tags: 'ci',
}, async () => {
  await using three = await startCluster()
  const leader = await three.leader()
  const other = (leader + 1) % 3
  await at(three, leader).keep('durable', { count: 10 })
  const [plain, durable] = await Promise.all(
    ['plain', 'durable'].map((name) => at(three, leader).subscribe(name)),
  )
  await three.nodes[leader].node.cluster.removeNode(three.nodes[other].id)
  expect(await take(plain, 1)).toEqual(['lost undefined'])
  await at(three, leader).publish('durable', bytes('first'))
  expect(await take(durable, 1)).toEqual(['first'])
  await vi.waitUntil(() => three.nodes[other].node.cluster.detached, { timeout: 60_000 })
  await expect(at(three, other).publish('plain', bytes(''))).rejects.toMatchObject({ code: 'RAFT_NO_LEADER' })
})

test('pubsub - subscriptions end when the key is revoked, or the node stops', async () => {
  const three = await wholeCluster()
  const { identity } = (three.nodes[0] as TestCluster['nodes'][number]).node
  const issued = await identity.issue({ rights: ['subscribe'], patterns: { topics: ['news*'] } })
  const principal = await identity.authenticate({ kind: 'key', text: issued.text }, '192.0.2.7')
  const subscription = await at(three, 0).subscribe('news', { principal })
  await expect(at(three, 0).publish('news', bytes(''), { principal })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  await expect(at(three, 0).subscribe('other', { principal })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  const other = await at(three, 0).subscribe('other')
  // The other node may learn of the key a moment later.
  const there = await (three.nodes[1] as TestCluster['nodes'][number]).node.identity.authenticate(
    { kind: 'key', text: issued.text },
    '192.0.2.7',
  )
  expect(await at(three, 1).topics({ principal: there })).toEqual(['news'])
  const ended = subscription.read()
  ended.catch(() => {})
  await (three.nodes[1] as TestCluster['nodes'][number]).node.identity.revoke(issued.id)
  await expect(ended).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  const stopped = expect(other.read()).rejects.toMatchObject({ code: 'NODE_STOPPED', retryable: true })
  await three.stop(0)
  await stopped
})

test('pubsub - a stranger that speaks gossipsub hears nothing and is not heard', async () => {
  const three = await wholeCluster()
  const topic = 'ns::default::private'
  const [stranger, friend] = [await gossiper(topic), await gossiper(topic)]
  const heard = vi.fn()
  stranger.services.gossip.addEventListener('message', heard)
  const subscription = await at(three, 0).subscribe('private')
  for (const { node } of three.nodes) {
    const address = node.multiaddrs.find((one) => one.includes('/tcp/')) as string
    await stranger.dial(multiaddr(address))
  }
  await stranger.dial(friend.getMultiaddrs())
  // The node that connected last has announced its subscriptions. The other nodes would have done the same by now.
  await expect.poll(() => stranger.services.gossip.getSubscribers(topic)).toContainEqual(friend.peerId)
  expect(stranger.services.gossip.getSubscribers(topic)).toHaveLength(1)
  await stranger.services.gossip.publish(topic, bytes('from a stranger'))
  await at(three, 1).publish('private', bytes('from a member'))
  expect(await take(subscription, 1)).toEqual(['from a member'])
  expect(heard).not.toHaveBeenCalled()
})

/** A stranger that speaks gossipsub and has this subscription. */
async function gossiper(topic: string): Promise<Libp2p<{ gossip: GossipSub }>> {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), gossip: gossipsub({ allowPublishToZeroTopicPeers: true }) },
  })
  onTestFinished(async () => await node.stop())
  node.services.gossip.subscribe(topic)
  return node
}
