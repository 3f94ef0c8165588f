/** Subscribers of a node that is cut off from the others. */

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import WebSocket from 'ws'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { newClient } from '../../src/client/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { startGateway } from './gateway.ts'

/** Less than the minute after which a credential lapses. */
const SOON = { timeout: 30_000 }
const SLOW = { tags: 'ci', timeout: 120_000 }

async function start() {
  const cluster = await startCluster({ gateway: { requireAuth: 'local' } })
  onTestFinished(() => cluster.close())
  const [first, second] = cluster.nodes.map(({ node }) => node)
  await cluster.client().database().query('CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)')
  await second.pubsub.keep('durable', { count: 100 })
  return { cluster, first, second, writer: cluster.client({ bootstrapPeers: [second.raftAddress] }) }
}

/** Whether a stream has delivered a change or a message. */
function listen(stream) {
  let heard = false
  void stream.forEach(({ type }) => {
    heard ||= type === 'changes' || type === 'message'
  })
  return () => heard
}

const KINDS = {
  keys: async (client) => listen(await client.storage().watch('')),
  rows: async (client) => listen(await client.database().changes({ tables: ['t'] })),
  query: async (client) => listen(await client.database().live('SELECT * FROM t')),
  topic: async (client) => listen(await client.pubsub().subscribe('news')),
  durable: async (client) => listen(await client.pubsub().subscribe('durable')),
  replica: async (client) => {
    const replica = await client.replica({ tables: ['t'], owner: 'anna', inMemory: true })
    await replica.synced()
    return async () => (await replica.query('SELECT * FROM t')).rows.length > 0
  },
}

/** Writes everywhere, and returns the names of the listeners that have heard nothing yet. */
async function deaf(writer, listeners) {
  await writer.storage().put('key', 'value')
  await writer.database().query("INSERT INTO t (v) VALUES ('x')")
  for (const topic of ['news', 'durable']) await writer.pubsub().publish(topic, 'hello')
  const names = []
  for (const [name, heard] of listeners) if (!(await heard())) names.push(name)
  return names
}

test('every kind of subscription moves to a node with a leader, also behind one URL', SLOW, async () => {
  const { cluster, first, second, writer } = await start()
  let backend = first
  const balancer = createServer((socket) => {
    const upstream = connect(Number(new URL(backend.gatewayUrl).port), '127.0.0.1')
    socket.on('error', () => upstream.destroy()).pipe(upstream)
    upstream.on('error', () => socket.destroy()).pipe(socket)
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void balancer.close())
  const { text: apiKey } = await writer.keys().issue({ name: 'app', rights: ['read', 'write', 'subscribe'] })
  const listeners = new Map()
  for (const [kind, open] of Object.entries(KINDS)) {
    const byUrl = newClient({ appName: 'app', apiKey, url: `http://127.0.0.1:${balancer.address().port}` })
    onTestFinished(() => byUrl.disconnect())
    listeners.set(kind, await open(cluster.client())).set(`${kind} by URL`, await open(byUrl))
  }
  let changed = false
  const waiter = cluster.client().storage()
  void waiter.changed('key', undefined, { timeoutMs: 100_000 }).then(() => {
    changed = true
  })
  await waiter.get('key')
  listeners.set('long poll', () => changed)
  cluster.isolate(0)
  backend = second
  await expect.poll(() => deaf(writer, listeners), { ...SOON, interval: 500 }).toEqual([])
})

test('without a node that has a leader, subscribers are told, and resume later', SLOW, async () => {
  const { cluster, first, writer } = await start()
  const [listeners, statuses] = [new Map(), new Map()]
  for (const [kind, open] of Object.entries(KINDS)) {
    const onStatus = (status) => statuses.set(kind, status)
    listeners.set(kind, await open(cluster.client({ bootstrapPeers: [first.raftAddress], onStatus })))
  }
  const allReport = (status) =>
    expect.poll(() => statuses, SOON).toEqual(new Map(Object.keys(KINDS).map((kind) => [kind, status])))
  await using embedded = await first.database.live({ sql: 'SELECT * FROM t' })
  listeners.set('embedded', listen(embedded))
  const url = `${first.gatewayUrl}/v1/storage/watch`
  const events = await fetch(url)
  const socket = new WebSocket(`${first.gatewayUrl}/v1/pubsub/ws?topic=news`)
  await once(socket, 'open')
  const closed = once(socket, 'close')

  cluster.isolate(0)
  await allReport('no-leader')
  expect((await closed)[0]).toBe(1011)
  expect((await once(new WebSocket(socket.url), 'close'))[0]).toBe(1011)
  expect(await events.text()).toMatch(/^id: /m)
  expect((await fetch(url)).status).toBe(503)
  const again = await fetch(url, { headers: { accept: 'text/event-stream' } })
  expect([again.status, await again.text()]).toEqual([200, expect.stringContaining('retry:')])
  await first.pubsub.publish('news', Buffer.from('local'), { mustBeKept: false })
  await expect.poll(listeners.get('topic'), SOON).toBe(true)

  cluster.heal()
  await expect.poll(() => deaf(writer, listeners), { ...SOON, interval: 500 }).toEqual([])
  await allReport('connected')
})

test('a standalone gateway interrupts its feeds without a leader, and only then', SLOW, async () => {
  const { cluster, first, writer } = await start()
  const services = new CallerServices({ appName: 'default', bootstrapPeers: [first.raftAddress] })
  onTestFinished(() => services.close())
  const { url } = await startGateway(() => first, {}, services)
  const subscribe = () => new WebSocket(`${url}/v1/pubsub/ws?topic=news`)
  const events = await fetch(`${url}/v1/storage/watch`)
  const socket = subscribe()
  await once(socket, 'open')
  cluster.isolate(0)
  expect((await once(socket, 'close'))[0]).toBe(1011)
  expect(await events.text()).not.toContain('ended')
  expect((await once(subscribe(), 'close'))[0]).toBe(1011)

  cluster.heal()
  const listeners = new Map([['keys', listen(await services.storage.watch(Buffer.from('')))]])
  await expect.poll(() => deaf(writer, listeners), SOON).toEqual([])
})
