/** Topics between real peers on loopback, whose streams are broken on purpose. */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { memoryStore } from '../../../../src/cluster/data-dir.ts'
import {
  createIdentity,
  type PeerBookStore,
  type PeerIdentity,
  RpcService,
} from '../../../../src/p2p/index.ts'
import { ABSENCE_MS, MEETING_MS, STALL_MS } from '../../../../src/pubsub/gossip/limits.ts'
import type { Subscription } from '../../../../src/pubsub/gossip/subscription.ts'
import { Topics } from '../../../../src/pubsub/index.ts'
import { holdTimeouts } from '../../../clocks.ts'
import { Cleanup, connect, linked, startNode, type TestNode, until } from '../../p2p/support.ts'

interface TopicNode extends TestNode {
  readonly topics: Topics
  readonly identity: PeerIdentity
  readonly store: PeerBookStore
  readonly rpc: RpcService
}

async function startNodes(
  cleanup: Cleanup,
  count: number,
  prepare: (node: TestNode) => void = () => {},
): Promise<TopicNode[]> {
  const nodes: TopicNode[] = []
  for (let i = 0; i < count; i++) {
    const identity = await createIdentity()
    const node = await startNode(cleanup, `node${i}`, { identity })
    prepare(node)
    const rpc = new RpcService({ ...node, logger: silentLogger })
    await rpc.start()
    cleanup.add(() => rpc.stop())
    const store = memoryStore()
    const topics = new Topics({ ...node, identity, rpc, store, isDurable: () => false, logger: silentLogger })
    await topics.start()
    cleanup.add(() => topics.stop())
    nodes.push({ ...node, topics, identity, store, rpc })
  }
  connect(...nodes)
  await linked(...nodes)
  return nodes
}

const subscriber = { presence: false, member: undefined, signal: new AbortController().signal }

function gossipStreams({ host }: TestNode, direction: 'inbound' | 'outbound'): Stream[] {
  const streams = host.libp2p.getConnections().flatMap((connection) => connection.streams)
  return streams.filter((stream) => stream.protocol.includes('meshsub') && stream.direction === direction)
}

/** Reads until this many messages have arrived or are reported as lost. Those that arrive must be in order. */
async function account(subscription: Subscription, count: number): Promise<{ readonly lost: number }> {
  let [accounted, lost, last] = [0, 0, -1]
  while (accounted < count) {
    for (const event of await subscription.read()) {
      if (event.type === 'lost') lost += event.messages ?? 0
      if (event.type === 'lost') accounted += event.messages ?? 0
      if (event.type !== 'message') continue
      const number = Number(new TextDecoder().decode(event.data.subarray(0, 8)))
      expect(number).toBeGreaterThan(last)
      last = number
      accounted += 1
    }
  }
  expect(accounted).toBe(count)
  return { lost }
}

const numbered = (number: number, bytes = 8): Uint8Array =>
  Buffer.alloc(bytes, ' ').fill(String(number).padStart(8), 0, 8)

test.each([
  ['the sender', 'outbound'],
  ['the receiver', 'inbound'],
] as const)(
  'topics - when %s resets its stream, another one is opened, and every message is accounted for',
  { tags: 'ci' },
  async (_who, direction) => {
    await using cleanup = new Cleanup()
    const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
    const subscription = await reader.topics.subscribe('a', subscriber)
    const accounted = account(subscription, 600)
    for (let number = 0; number < 600; number++) {
      const broken = direction === 'outbound' ? publisher : reader
      if (number % 50 === 25) {
        await until(() => gossipStreams(broken, direction).length > 0)
        for (const stream of gossipStreams(broken, direction)) stream.abort(new Error('broken on purpose'))
      }
      await publisher.topics.publish('a', [numbered(number)])
    }
    // Some may have been lost with the last stream, which the next one reports.
    await accounted
  },
)

/** Gets each stream that the node opens for gossip, before the node can listen to it. */
function interceptStreams({ host }: TestNode, intercept: (stream: Stream) => unknown): void {
  const connect = host.connect.bind(host)
  host.connect = async (...args) => {
    const connection = await connect(...args)
    const newStream: typeof connection.newStream = async (protocols, options) => {
      const stream = await connection.newStream(protocols, options)
      if (stream.protocol.includes('meshsub')) await intercept(stream)
      return stream
    }
    return new Proxy(connection, {
      get: (target, name) => (name === 'newStream' ? newStream : Reflect.get(target, name, target)),
    })
  }
}

test('topics - a member that refuses the first streams, as it does before it knows its members, gets all messages', async () => {
  await using cleanup = new Cleanup()
  const nodes = await startNodes(cleanup, 2, (node) => {
    let left = 2
    interceptStreams(node, (stream) => left-- > 0 && stream.abort(new Error('refused on purpose')))
  })
  const [publisher, reader] = nodes as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  await publisher.topics.publish('a', [numbered(1)])
  expect((await account(subscription, 1)).lost).toBe(0)
})

function resetOutbound(node: TestNode): void {
  for (const stream of gossipStreams(node, 'outbound')) stream.abort(new Error('broken on purpose'))
}

/** Publishes until a message arrives. */
async function expectDelivery({ topics }: TopicNode, topic: string, subscription: Subscription) {
  const timer = setInterval(() => topics.publish(topic, [numbered(1)]), 50)
  try {
    for await (const { type } of subscription) if (type === 'message') return
    expect.fail('the subscription has ended')
  } finally {
    clearInterval(timer)
  }
}

test('topics - a stream that the member ends while it is being opened is replaced', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  let ended: Stream | undefined
  interceptStreams(publisher, async (stream) => {
    if (ended !== undefined) return
    ended = stream
    const otherEnd = () => gossipStreams(reader, 'inbound').find(({ id }) => id === stream.id)
    await until(() => otherEnd() !== undefined)
    otherEnd().pause()
    await otherEnd().close()
    await until(() => stream.remoteWriteStatus === 'closed')
  })
  resetOutbound(publisher)
  await expectDelivery(publisher, 'a', subscription)
  expect(ended.status).not.toBe('open')
})

test('topics - a member that gossipsub forgets while a stream to it is being opened learns of subscriptions', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  await reader.topics.subscribe('first', subscriber)
  const [opened, forgotten, subscribed] = Array.from({ length: 3 }, () => Promise.withResolvers<void>())
  interceptStreams(reader, () => {
    opened.resolve()
    return forgotten.promise
  })
  resetOutbound(reader)
  await opened.promise
  await until(
    () => gossipStreams(reader, 'inbound').length > 0 && gossipStreams(publisher, 'outbound').length > 0,
  )
  // The reset makes the reader forget the publisher, which stays silent until the reader has subscribed.
  const connect = publisher.host.connect.bind(publisher.host)
  publisher.host.connect = (...args) => subscribed.promise.then(() => connect(...args))
  resetOutbound(publisher)
  await until(() => gossipStreams(reader, 'inbound').length === 0)
  forgotten.resolve()
  await setImmediate()
  const subscribing = reader.topics.subscribe('a', subscriber)
  await setImmediate()
  subscribed.resolve()
  await expectDelivery(publisher, 'a', await subscribing)
})

test('topics - a subscriber learns of a gap, although the publisher was unreachable when it subscribed', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  await Promise.all([publisher, reader].map(({ topics }) => topics.subscribe('first', subscriber)))
  const cuts = [publisher, reader].map(({ host }) => vi.spyOn(host, 'allows').mockReturnValue(false))
  reader.host.disconnect(publisher.host.peerId)
  await until(() => publisher.host.connection(reader.host.peerId) === undefined)
  const subscription = await reader.topics.subscribe('a', subscriber)
  const unused = await reader.topics.subscribe('b', subscriber)
  await publisher.topics.publish('a', [numbered(1)])
  for (const cut of cuts) cut.mockRestore()
  await reader.host.connect(publisher.member, { signal: subscriber.signal })
  expect(await subscription.read()).toEqual([{ type: 'lost', messages: undefined }])
  await publisher.topics.publish('b', [numbered(1)])
  expect(await unused.read()).toMatchObject([{ type: 'message' }])
})

test('topics - bursts that exceed the buffer of a stream wait for a healthy node', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const accounted = account(await reader.topics.subscribe('a', subscriber), 120)
  holdTimeouts(STALL_MS) // a busy machine must not make the reader seem stuck
  for (let first = 0; first < 120; first += 30) {
    const burst = Array.from({ length: 30 }, (_, i) => numbered(first + i, 250_000))
    await publisher.topics.publish('a', burst)
  }
  expect((await accounted).lost).toBe(0)
})

test('topics - a burst on many topics waits for a healthy node', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const names = Array.from({ length: 40 }, (_, i) => `topic ${i}`)
  const subscriptions = await Promise.all(names.map((name) => reader.topics.subscribe(name, subscriber)))
  holdTimeouts(STALL_MS)
  await Promise.all(names.map((name) => publisher.topics.publish(name, [numbered(1, 250_000)])))
  for (const subscription of subscriptions) expect((await account(subscription, 1)).lost).toBe(0)
})

test('topics - a node that reads nothing delays publishers only briefly, and learns what it missed', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader, stuck] = (await startNodes(cleanup, 3)) as [TopicNode, TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  const late = await stuck.topics.subscribe('a', subscriber)
  const from = publisher.host.peerId
  const connections = stuck.host.libp2p.getConnections().filter((one) => one.remotePeer.toString() === from)
  for (const stream of connections.flatMap(({ streams }) => streams)) {
    if (stream.protocol.includes('meshsub') && stream.direction === 'inbound') stream.pause()
  }
  const count = 200
  const accounted = account(subscription, count)
  const toStuck = publisher.host.libp2p
    .getConnections(stuck.host.libp2p.peerId)
    .flatMap(({ streams }) => streams)
    .find((stream) => gossipStreams(publisher, 'outbound').includes(stream))
  const listening = vi.spyOn(toStuck, 'addEventListener')
  // 12 MB in total.
  for (let number = 0; number < count; number++)
    await publisher.topics.publish('a', [numbered(number, 60_000)])
  expect((await accounted).lost).toBe(0)
  expect(listening.mock.calls.filter(([event]) => event === 'drain').length).toBeLessThan(5)
  expect((await account(late, count)).lost).toBeGreaterThan(0)
})

test('topics - a stalled node is waited for only once, and does not block a stop', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const [publisher, stalled] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  await stalled.topics.subscribe('a', subscriber)
  for (const stream of gossipStreams(stalled, 'inbound')) stream.pause()
  const [stream] = gossipStreams(publisher, 'outbound')
  while (!stream.writableNeedsDrain) await publisher.topics.publish('a', [numbered(1, 250_000)])
  holdTimeouts(STALL_MS) // waiting for it again would hang
  await publisher.topics.publish('a', [numbered(2)])
  expect(stream).toMatchObject({ status: 'open', writableNeedsDrain: true })
  await publisher.topics.stop()
  expect(await publisher.store.read()).not.toBe('')
})

test('topics - the first publish on a topic waits until the topic is recorded', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  const written = Promise.withResolvers<void>()
  const write = vi.spyOn(publisher.store, 'write').mockReturnValueOnce(written.promise)
  const acknowledged = vi.fn()
  const publishing = publisher.topics.publish('a', [numbered(1)]).then(acknowledged)
  await account(subscription, 1)
  expect(acknowledged).not.toHaveBeenCalled()
  written.resolve()
  await publishing
  await publisher.topics.publish('a', [numbered(2)])
  expect(write).toHaveBeenCalledOnce()
})

test.each([
  ['clears the record if the members confirm it', true],
  ['keeps the record if a member does not confirm it', false],
])('topics - a stop %s', async (_what, confirms) => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  await reader.topics.subscribe('a', subscriber)
  await publisher.topics.publish('a', [numbered(1)])
  // As in a partition that neither node has noticed yet.
  if (!confirms) vi.spyOn(gossipStreams(reader, 'inbound')[0], 'close').mockResolvedValue()
  await publisher.topics.stop()
  expect((await publisher.store.read()) === '').toBe(confirms)
})

test('topics - while its disk fails, a node acknowledges only messages on recorded topics, and can stop', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('new', subscriber)
  await publisher.topics.publish('recorded', [numbered(0)])
  const writes = vi.spyOn(publisher.store, 'write').mockRejectedValue(new Error('ENOSPC'))
  await expect(publisher.topics.publish('new', [numbered(1)])).rejects.toMatchObject({
    code: 'RAFT_STORAGE_FAILED',
    outcome: 'unknown',
    retryable: false,
  })
  await publisher.topics.publish('recorded', [numbered(2)])
  writes.mockResolvedValueOnce()
  await publisher.topics.publish('new', [numbered(3)])
  expect(await account(subscription, 2)).toEqual({ lost: 0 })
  await publisher.topics.stop()
})

test('topics - a stop keeps the record if the response that reports a gap has not arrived', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  await reader.topics.subscribe('a', subscriber)
  const dropped = Promise.withResolvers<void>()
  vi.spyOn(reader.rpc, 'call').mockImplementation(async (...args) => {
    await RpcService.prototype.call.apply(reader.rpc, args)
    dropped.resolve()
    throw new Error('the response is dropped on purpose')
  })
  resetOutbound(publisher)
  await publisher.topics.publish('a', [numbered(1)])
  await dropped.promise
  await until(() => gossipStreams(publisher, 'outbound').length > 0)
  await publisher.topics.stop()
  expect(await publisher.store.read()).not.toBe('')
})

test('topics - a subscriber learns of a possible gap when a member is removed before its partition is noticed', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  for (const stream of gossipStreams(reader, 'inbound')) stream.pause()
  await publisher.topics.publish('a', [numbered(1)])
  reader.transport.setMembers([reader.member])
  expect(await subscription.read()).toEqual([{ type: 'lost', messages: undefined }])
})

test('topics - a clean stop causes no gap, although the node is only half reconnected when its absence is reported', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  await publisher.topics.publish('a', [numbered(1)])
  await account(subscription, 1)
  const [{ protocol }] = gossipStreams(publisher, 'outbound')
  await publisher.topics.stop()
  await until(() => gossipStreams(reader, 'outbound').length === 0)
  await publisher.host.connection(reader.host.peerId).newStream(protocol)
  await sleep(ABSENCE_MS)
  await reader.topics.publish('a', [numbered(2)])
  expect(await subscription.read()).toMatchObject([{ type: 'message' }])
})

async function watchRemoteMember(cleanup: Cleanup) {
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  await publisher.topics.subscribe('a', { ...subscriber, member: { id: 'ann', meta: null } })
  const subscription = await reader.topics.subscribe('a', { ...subscriber, presence: true })
  expect(await subscription.read()).toMatchObject([{ type: 'join' }])
  return { reader, subscription }
}

test('topics - an earlier absence does not shorten the wait for a node to return', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const { reader, subscription } = await watchRemoteMember(cleanup)
  resetOutbound(reader)
  await reader.topics.subscribe('reconnected', subscriber)
  await sleep(ABSENCE_MS / 2)
  interceptStreams(reader, (stream) => stream.abort(new Error('refused on purpose')))
  const almostOver = sleep(0.75 * ABSENCE_MS, 'still present')
  resetOutbound(reader)
  const events = subscription.read()
  expect(await Promise.race([almostOver, events])).toBe('still present')
  expect(await events).toMatchObject([{ type: 'leave' }])
})

test('topics - an absence is reported, although a subscription at that node was in flight', {
  tags: 'ci',
}, async () => {
  await using cleanup = new Cleanup()
  const { reader, subscription } = await watchRemoteMember(cleanup)
  interceptStreams(reader, (stream) => stream.abort(new Error('refused on purpose')))
  vi.spyOn(reader.rpc, 'call').mockImplementation(async () => {
    resetOutbound(reader)
    await setImmediate()
    throw new Error('failed on purpose')
  })
  await reader.topics.subscribe('b', subscriber)
  expect(await Promise.race([subscription.read(), sleep(2 * ABSENCE_MS)])).toMatchObject([{ type: 'leave' }])
})

test('topics - a member that is not running delays the first subscription only', { tags: 'ci' }, async () => {
  await using cleanup = new Cleanup()
  const nodes = await startNodes(cleanup, 2)
  const absent = { id: 'absent', peerId: (await createIdentity()).peerId, address: '127.0.0.1:1' }
  for (const { transport } of nodes) transport.setMembers([...nodes.map(({ member }) => member), absent])
  const [publisher, reader] = nodes as [TopicNode, TopicNode]
  await reader.topics.subscribe('a', subscriber)
  holdTimeouts(MEETING_MS) // waiting for it again would hang
  const subscription = await reader.topics.subscribe('b', subscriber)
  await publisher.topics.publish('b', [numbered(1)])
  expect(await subscription.read()).toHaveLength(1)
})

test('topics - subscribing while a connection is restored loses nothing yet', { tags: 'ci' }, async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader, other] = (await startNodes(cleanup, 3)) as [TopicNode, TopicNode, TopicNode]
  for (let round = 0; round < 5; round++) {
    const topic = `topic ${round}`
    await other.topics.subscribe(topic, subscriber)
    await publisher.topics.publish(topic, [numbered(1)])
    resetOutbound(reader)
    const subscription = await reader.topics.subscribe(topic, subscriber)
    await until(() => gossipStreams(reader, 'outbound').length === 2)
    await reader.topics.subscribe(topic, subscriber)
    await publisher.topics.publish(topic, [numbered(2)])
    expect((await subscription.read()).map(({ type }) => type)).toEqual(['message'])
  }
})

test('topics - the signatures of messages from their authors are not verified', async () => {
  await using cleanup = new Cleanup()
  const [publisher, reader] = (await startNodes(cleanup, 2)) as [TopicNode, TopicNode]
  const subscription = await reader.topics.subscribe('a', subscriber)
  const { publicKey } = publisher.identity.privateKey
  const verify = vi.spyOn(Object.getPrototypeOf(publicKey), 'verify')
  cleanup.add(() => verify.mockRestore())
  for (let number = 0; number < 50; number++) await publisher.topics.publish('a', [numbered(number)])
  expect((await account(subscription, 50)).lost).toBe(0)
  // Gossipsub verifies the first one.
  expect(verify.mock.calls.length).toBeLessThan(5)
})
