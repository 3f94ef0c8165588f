/** Topics for light clients of a real cluster. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import {
  type ClientConfig,
  type NetworkClient,
  type NetworkSubscription,
  newClient,
  type TopicEvent,
} from '../../src/client/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster()
})
afterAll(() => cluster.close())

/** A client that prefers the node at this position. */
function clientOf(position: number, config: Partial<ClientConfig> = {}): NetworkClient {
  const addresses = cluster.nodes.map(({ node }) => node.multiaddrs[0] as string)
  const bootstrapPeers = [...addresses.slice(position), ...addresses.slice(0, position)]
  const client = newClient({ appName: 'chat', bootstrapPeers, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

function textOf(event: TopicEvent): string {
  if (event.type === 'message') return new TextDecoder().decode(event.data)
  return event.type === 'lost' ? `lost ${event.messages}` : `${event.type} ${event.member.id}`
}

async function take(subscription: NetworkSubscription, count: number): Promise<string[]> {
  const events: string[] = []
  for await (const event of subscription) if (events.push(textOf(event)) === count) break
  return events
}

test('clients, topics - everybody gets each message once, whatever other handlers do', async () => {
  const [anna, bert] = [clientOf(0).pubsub(), clientOf(1).pubsub()]
  const heard: Record<string, string[]> = { first: [], second: [], bert: [] }
  const listen = (who: string) => (_topic: string, data: Uint8Array) => {
    heard[who]?.push(Buffer.from(data).toString('hex'))
    if (who === 'first') throw new Error('a handler fails')
  }
  const onError = vi.fn()
  const first = await anna.subscribe('room', listen('first'), { onError })
  await anna.subscribe('room', listen('second'))
  await bert.subscribe('room', listen('bert'))
  expect(await bert.listTopics()).toEqual(['room'])
  expect(await bert.listTopics({ namespace: 'other' })).toEqual([])
  const sent = ['', '00ff', 'c3a9']
  for (const hex of sent) await bert.publish('room', Buffer.from(hex, 'hex'))
  await vi.waitFor(() => expect(heard).toEqual({ first: sent, second: sent, bert: sent }))
  expect(onError).toHaveBeenCalledTimes(3)
  await first.unsubscribe()
  await anna.publish('room', 'é')
  await vi.waitFor(() => expect(heard).toMatchObject({ second: [...sent, 'c3a9'], bert: [...sent, 'c3a9'] }))
  expect(heard.first).toEqual(sent)
  await anna.unsubscribe('room')
  await bert.unsubscribe('room')
  await vi.waitFor(async () => expect(await anna.listTopics()).toEqual([]))
})

test.each(['live', 'kept'])(
  'clients, topics - many messages at once arrive whole and in order: %s',
  async (topic) => {
    const [anna, bert] = [clientOf(0).pubsub(), clientOf(1).pubsub()]
    if (topic === 'kept') await bert.keep(topic, { count: 10_000 })
    const heard: Record<string, number[]> = { anna: [], bert: [] }
    const listen = (who: string) => (_topic: string, data: Uint8Array) => {
      const [number = 0] = new Uint32Array(data.slice(0, 4).buffer)
      expect(data.subarray(4).every((byte) => byte === number % 256)).toBe(true)
      heard[who]?.push(number)
    }
    await anna.subscribe(topic, listen('anna'))
    await bert.subscribe(topic, listen('bert'))
    const buffer = new Uint8Array(20_000)
    const numbers = Array.from({ length: 600 }, (_, number) => number)
    const publish = (number: number) => {
      const message = buffer.subarray(0, 4 + (number % 50 === 0 ? 19_000 : number))
      message.fill(number % 256, 4)
      new DataView(buffer.buffer).setUint32(0, number, true)
      return anna.publish(topic, message)
    }
    await Promise.all(numbers.slice(0, 300).map(publish))
    await Promise.all(numbers.slice(300).map(publish))
    await vi.waitFor(() => expect(heard).toEqual({ anna: numbers, bert: numbers }))
  },
)

test('clients, topics - a subscription ends with its key, and keys reach only their own topics', async () => {
  const owner = clientOf(0)
  const { text, id } = await owner.keys().issue({ rights: ['subscribe'], patterns: { topics: ['news'] } })
  const guest = clientOf(0, { apiKey: text }).pubsub()
  const subscription = await guest.subscribe('news')
  await expect(guest.publish('news', 'x')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  await expect(guest.subscribe('other')).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  await expect(guest.subscribe('news', undefined, { namespace: 'bank' })).rejects.toMatchObject({
    code: 'NOT_AUTHORIZED',
  })
  const reading = expect(take(subscription, 1)).rejects.toMatchObject({ code: 'AUTH_INVALID' })
  await owner.keys().revoke(id)
  await reading
  await expect(subscription.ended).rejects.toMatchObject({ code: 'AUTH_INVALID' })
})

test('clients, topics - a subscription follows its client to another node', async () => {
  const client = clientOf(0)
  const subscription = await client.pubsub().subscribe('moving', undefined, { member: { id: 'anna' } })
  const event = subscription[Symbol.asyncIterator]().next()
  await client.network().useNode(cluster.nodes[1].node.multiaddrs[0])
  await subscription.update('here')
  expect((await event).value).toMatchObject({ type: 'lost' })
  await vi.waitFor(async () =>
    expect(await client.pubsub().presence('moving')).toMatchObject([{ id: 'anna', meta: 'here' }]),
  )
})

/** This test is the last, because it leaves only one node. */
test('clients, topics - when its node dies, a subscriber moves on and says that messages may be missing', async () => {
  const subscriber = clientOf(0).pubsub()
  const publisher = clientOf(1).pubsub()
  const subscription = await subscriber.subscribe('news', undefined, { member: { id: 'anna', meta: 1 } })
  const events = subscription[Symbol.asyncIterator]()
  const next = async (): Promise<string> => textOf((await events.next()).value as TopicEvent)
  await publisher.publish('news', 'one')
  expect(await next()).toBe('one')
  await subscription.update(2)
  await cluster.kill(0)
  expect(await next()).toBe('lost undefined')
  await publisher.publish('news', 'two')
  expect(await next()).toBe('two')
  await vi.waitFor(async () =>
    expect(await publisher.presence('news')).toMatchObject([{ id: 'anna', meta: 2 }]),
  )
  await cluster.stop(1)
  expect(await next()).toBe('lost undefined')
  await subscription.unsubscribe()
  expect(await events.next()).toMatchObject({ done: true })
})
