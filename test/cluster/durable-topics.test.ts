/** Topics that remember their messages, on a real cluster. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster

/** A client that prefers the node at this position. */
function clientOf(position, config = {}) {
  const addresses = cluster.nodes.map(({ node }) => node.multiaddrs[0])
  const bootstrapPeers = [...addresses.slice(position), ...addresses.slice(0, position)]
  const client = newClient({ appName: namespace, bootstrapPeers, ...config })
  onTestFinished(() => client.disconnect())
  return client
}

const textOf = ({ data }) => new TextDecoder().decode(data)
const describe = (event) => (event.type === 'message' ? textOf(event) : event.type)

async function take(subscription, count) {
  const events = []
  for await (const event of subscription) if (events.push(event) === count) break
  return events
}

test('kept topics - late subscribers get what they missed, then new messages, once and in order', async () => {
  const [anna, bert] = [clientOf(0).pubsub(), clientOf(1).pubsub()]
  await anna.keep('room', { count: 100, ageMs: 60_000 })
  for (const text of ['1', '2', '3']) await anna.publish('room', text)
  const all = await bert.subscribe('room', undefined, { from: 'start' })
  const plain = []
  await bert.subscribe('room', (_topic, data) => void plain.push(new TextDecoder().decode(data)))
  const first = await take(all, 4)
  expect(first.map(describe)).toEqual(['1', '2', '3', 'live'])
  const rest = await bert.subscribe('room', undefined, { from: first[1].cursor })
  await bert.publish('room', '4')
  expect((await take(rest, 3)).map(describe)).toEqual(['3', 'live', '4'])
  await vi.waitFor(() => expect(plain).toEqual(['4']))
  const page = await anna.history('room', { limit: 3 })
  expect(page.messages.map(describe)).toEqual(['2', '3', '4'])
  const older = await anna.history('room', { limit: 3, before: page.before })
  expect(older).toMatchObject({ messages: [{ cursor: first[0].cursor }], before: undefined })
})

test('kept topics - no more is kept than was asked for, and subscribers learn what is gone', async () => {
  const pubsub = clientOf(2).pubsub()
  await pubsub.keep('short', { count: 20 })
  const cursors = []
  for (let i = 1; i <= 3; i++) await pubsub.publish('short', `${i}`)
  for (const { cursor } of (await pubsub.history('short')).messages) cursors.push(cursor)
  for (let i = 4; i <= 30; i++) await pubsub.publish('short', `${i}`)
  expect((await pubsub.history('short')).messages.map(describe)[0]).toBe('11')
  const late = await pubsub.subscribe('short', undefined, { from: cursors[0] })
  const [reset, next] = await take(late, 2)
  expect(reset).toMatchObject({ type: 'reset', reason: 'history-gone' })
  expect(Number(describe(next))).toBeGreaterThan(4)
  const start = await pubsub.subscribe('short', undefined, { from: 'start' })
  expect((await take(start, 21)).map(describe)).toEqual([
    ...Array.from({ length: 20 }, (_, i) => `${i + 11}`),
    'live',
  ])
  const recovered = await pubsub.subscribe('short', undefined, {
    from: cursors[0].replace(/-.*/, '-0123abcd'),
  })
  expect(await take(recovered, 1)).toMatchObject([{ type: 'reset', reason: 'data-replaced' }])
  await pubsub.keep('short', undefined)
  await expect(pubsub.history('short')).rejects.toMatchObject({ code: 'PUBSUB_NOT_KEPT' })
  await expect(pubsub.keep('short', { count: 0 })).rejects.toMatchObject({ code: 'PUBSUB_INVALID' })
  await expect(pubsub.subscribe('short', undefined, { from: 'x' })).rejects.toMatchObject({
    code: 'FEED_CURSOR_INVALID',
  })
})

test('kept topics - publishers may extend how much is kept, but not reduce it', async () => {
  const owner = clientOf(0)
  const { text } = await owner.keys().issue({ rights: ['publish'] })
  const guest = clientOf(1, { apiKey: text }).pubsub()
  await guest.keep('guests', { count: 10 })
  await guest.keep('guests', { count: 20 })
  for (const memory of [{ count: 19 }, { count: 20, ageMs: 1_000 }, undefined]) {
    await expect(guest.keep('guests', memory)).rejects.toMatchObject({ code: 'NOT_AUTHORIZED' })
  }
  await owner.pubsub().keep('guests', { count: 5 })
})

test('kept topics - existing subscribers notice nothing when a topic starts or stops being kept', async () => {
  const pubsub = clientOf(1).pubsub()
  const heard = []
  const listen = (_topic, data) => void heard.push(new TextDecoder().decode(data))
  await clientOf(2)
    .pubsub()
    .subscribe('later', listen, { onEvent: ({ type }) => heard.push(type) })
  await pubsub.publish('later', 'live')
  await vi.waitFor(() => expect(heard).toEqual(['live']))
  await pubsub.keep('later', { count: 5 })
  await pubsub.publish('later', 'kept')
  await vi.waitFor(() => expect(heard).toEqual(['live', 'kept']))
  await pubsub.keep('later', undefined)
  await pubsub.publish('later', 'live again')
  await vi.waitFor(() => expect(heard).toEqual(['live', 'kept', 'live again']))
})

test('kept topics - messages of a transaction are stored if it succeeds, once', async () => {
  const client = clientOf(1)
  const [database, pubsub] = [client.database(), client.pubsub()]
  await pubsub.keep('orders', { count: 10 })
  await database.createTable('CREATE TABLE orders (id INTEGER PRIMARY KEY, what TEXT NOT NULL)')
  const order = (id, what, options = {}) =>
    database.transaction([{ sql: 'INSERT INTO orders VALUES (?, ?)', positional: [id, what] }], {
      messages: [
        { topic: 'orders', data: `new ${id}` },
        { topic: 'orders', data: `is ${what}` },
      ],
      ...options,
    })
  await order(1, 'tea', { requestId: 'first' })
  await order(1, 'tea', { requestId: 'first' })
  await expect(order(1, 'coffee')).rejects.toMatchObject({ code: 'SQL_FAILED' })
  await order(2, 'milk')
  const { messages } = await pubsub.history('orders')
  expect(messages.map(describe)).toEqual(['new 1', 'is tea', 'new 2', 'is milk'])
  expect((await database.query('SELECT id FROM orders')).values).toEqual([[1], [2]])
  const late = await pubsub.subscribe('orders', undefined, { from: messages[0].cursor })
  const events = []
  for await (const event of late) {
    events.push(describe(event))
    if (event.type === 'live') break
  }
  expect(events).toEqual(['is tea', 'new 2', 'is milk', 'live'])
  const refused = { messages: [{ topic: 'nobody keeps it', data: 'x' }] }
  await expect(order(3, 'rum', refused)).rejects.toMatchObject({ code: 'PUBSUB_NOT_KEPT' })
  await expect(
    database.transaction(['COMMIT'], { messages: [{ topic: 'orders', data: 'x' }] }),
  ).rejects.toMatchObject({ code: 'REQUEST_INVALID' })
  expect((await database.query('SELECT count(*) FROM orders')).values).toEqual([[2]])
})

test('kept topics - they are listed without subscribers only on request, by everybody alike', async () => {
  const client = clientOf(0)
  await client.pubsub().keep('archive', { count: 5 })
  const through = new CallerServices({
    appName: 'gateway',
    bootstrapPeers: cluster.nodes[0].node.multiaddrs.slice(0, 1),
  })
  onTestFinished(() => through.close())
  for (const { pubsub } of [cluster.nodes[0].node, client.services(), through]) {
    expect(await pubsub.topics({ namespace })).not.toContain('archive')
    // Nodes learn of it a moment later.
    await vi.waitFor(async () => expect(await pubsub.topics({ namespace, kept: true })).toContain('archive'))
  }
})

test('kept topics - resuming a deleted topic reports the gap, also to a handler without onEvent', async () => {
  const pubsub = clientOf(0).pubsub()
  await pubsub.keep('deleted', { count: 10 })
  for (const text of ['seen', 'missed']) await pubsub.publish('deleted', text)
  const from = (await pubsub.history('deleted')).messages[0].cursor
  await pubsub.keep('deleted', undefined)
  const events = await take(await pubsub.subscribe('deleted', { from }), 1)
  expect(events).toMatchObject([{ type: 'reset', reason: 'history-gone' }])
  const [errors, texts] = [[], []]
  await pubsub.subscribe('deleted', (_, data) => texts.push(textOf({ data })), {
    from,
    onError: ({ code }) => errors.push(code),
  })
  await pubsub.publish('deleted', 'later')
  await expect.poll(() => [errors, texts]).toEqual([['PUBSUB_MESSAGES_LOST'], ['later']])
})
