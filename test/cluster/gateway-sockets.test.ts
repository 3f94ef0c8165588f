/** Topics over HTTP and WebSockets, through gateways on two nodes. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { CallerServices } from '../../src/cli/gateway/gateway-services.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { startGateway } from './gateway.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster
const [SHOP, BANK] = [`${namespace}-shop`, `${namespace}-bank`]
const node = (i = 0) => cluster.nodes[i]!.node

/** Collects what a socket receives. */
async function connect(url, { headers = {}, protocols = [] } = {}) {
  const socket = new WebSocket(url.replace(/^http/, 'ws'), protocols, { headers })
  onTestFinished(() => socket.terminate())
  const frames = []
  const waiting = []
  socket.on('message', (data, isBinary) => {
    const frame = isBinary ? data : data.toString()
    if (waiting.length > 0) waiting.shift()(frame)
    else frames.push(frame)
  })
  const closed = new Promise((resolve) =>
    socket.on('close', (code, reason) => resolve({ code, reason: reason.toString() })),
  )
  await new Promise((resolve, reject) => {
    socket.on('open', resolve)
    socket.on('unexpected-response', (_request, response) => {
      const chunks = []
      response.on('data', (chunk) => chunks.push(chunk))
      response.on('end', () =>
        reject({ status: response.statusCode, body: Buffer.concat(chunks).toString() }),
      )
    })
    socket.on('error', reject)
  })
  const next = () => frames.shift() ?? new Promise((resolve) => waiting.push(resolve))
  return { socket, frames, next, closed }
}

const keyOf = async (namespace, settings = {}) => (await node().identity.issue(settings, { namespace })).text

const base64 = (text) => Buffer.from(text).toString('base64')

describe('gateway - topics', () => {
  test('REST - publish, topics and presence of a topic that nobody uses', async () => {
    const { ask } = await startGateway(node, { namespace })
    const publish = (body) => ask('POST', '/v1/pubsub/publish', { body })
    expect((await publish({ topic: 'empty', data_base64: base64('x') })).json).toEqual({
      status: 'ok',
      stored: false,
    })
    const refused = { status: 400, json: { error: 'invalid body: expected {topic,data_base64}' } }
    for (const body of [{}, { topic: 'a', data_base64: '' }])
      expect(await publish(body)).toMatchObject(refused)
    const junk = await publish({ topic: 'a', data_base64: '*' })
    expect(junk).toMatchObject({ status: 400, json: { error: 'invalid base64 data' } })
    expect((await ask('GET', '/v1/pubsub/topics')).json).toEqual({ topics: [] })
    expect((await ask('GET', '/v1/pubsub/topics?kept=yes')).status).toBe(400)
    const presence = await ask('GET', '/v1/pubsub/presence?topic=empty')
    expect(presence.json).toEqual({ topic: 'empty', members: [], count: 0 })
    expect(await ask('GET', '/v1/pubsub/ws')).toMatchObject({
      status: 400,
      json: { error: "missing 'topic'" },
    })
  })

  test('raw sockets - bytes both ways, across nodes, once for each socket', async () => {
    const [first, second] = [
      await startGateway(node, { namespace }),
      await startGateway(() => node(1), { namespace }),
    ]
    const sockets = [
      await connect(`${first.url}/v1/pubsub/ws?topic=room`),
      await connect(`${first.url}/v1/pubsub/ws?topic=room`),
      await connect(`${second.url}/v1/pubsub/ws?topic=room`),
    ]
    const other = await connect(`${first.url}/v1/pubsub/ws?topic=room2`)
    expect((await second.ask('GET', '/v1/pubsub/topics')).json).toEqual({ topics: ['room', 'room2'] })
    sockets[0].socket.send('text')
    for (const { next } of sockets) expect(await next()).toEqual(Buffer.from('text'))
    sockets[2].socket.send(Buffer.from([0, 255]))
    for (const { next } of sockets) expect(await next()).toEqual(Buffer.from([0, 255]))
    sockets[1].socket.close()
    expect(await sockets[1].closed).toMatchObject({ code: 1005 })
    sockets[0].socket.send(Buffer.alloc(0))
    expect(await sockets[2].next()).toEqual(Buffer.alloc(0))
    const body = { topic: 'room', data_base64: base64('rest') }
    await second.ask('POST', '/v1/pubsub/publish', { body })
    expect(await sockets[0].next()).toEqual(Buffer.alloc(0))
    for (const { next } of [sockets[0], sockets[2]]) expect(await next()).toEqual(Buffer.from('rest'))
    // Clients, commands and gateways use the same topics.
    await cluster.client().pubsub().publish('room', 'client')
    const env = { BOOTSTRAP_PEERS: node(1).multiaddrs[0] }
    expect(
      await debros(['pubsub', 'publish', 'room', 'command', '--namespace', namespace], env),
    ).toMatchObject({ code: 0 })
    for (const { next } of [sockets[0], sockets[2]]) {
      expect([`${await next()}`, `${await next()}`]).toEqual(['client', 'command'])
    }
    expect([...sockets, other].flatMap(({ frames }) => frames)).toEqual([])
  })

  test('kept topics - history, and sockets that continue where they were', { tags: 'ci' }, async () => {
    const { ask, url } = await startGateway(() => node(1), { namespace })
    const post = (path, body) => ask('POST', `/v1/${path}`, { body })
    expect(
      (await post('pubsub/keep', { topic: 'kept', memory: { count: 100, age_ms: 60_000 } })).status,
    ).toBe(200)
    const { socket } = await connect(`${url}/v1/pubsub/ws?topic=kept`)
    for (let i = 0; i < 50; i++) socket.send(`${i}`)
    const read = (query) => ask('GET', `/v1/pubsub/history?topic=kept${query}`)
    await vi.waitFor(async () => expect((await read('')).json.messages.length).toBe(50))
    const { json } = await read('&limit=49')
    const texts = (messages) => messages.map(({ data }) => Buffer.from(data, 'base64').toString())
    expect(texts(json.messages)).toEqual(Array.from({ length: 49 }, (_, i) => `${i + 1}`))
    expect(texts((await read(`&before=${json.before}`)).json.messages)).toEqual(['0'])
    await post('rqlite/create-table', { schema: 'CREATE TABLE sold (id INTEGER PRIMARY KEY)' })
    const sell = {
      statements: ['INSERT INTO sold VALUES (1)'],
      messages: [{ topic: 'kept', data_base64: base64('sold') }],
    }
    expect((await post('rqlite/transaction', sell)).status).toBe(200)
    expect((await post('rqlite/transaction', sell)).status).toBe(400)
    const { cursor } = json.messages[48]
    const later = await connect(`${url}/v1/pubsub/ws?topic=kept&format=envelope&from=${cursor}`)
    expect(JSON.parse(await later.next())).toMatchObject({ data: base64('sold'), topic: 'kept' })
    expect(JSON.parse(await later.next())).toMatchObject({ type: 'caught_up' })
    const many = await connect(`${url}/v1/ws`)
    many.socket.send(JSON.stringify({ op: 'subscribe', id: '1', topic: 'kept', from: cursor }))
    const frames = [await many.next(), await many.next(), await many.next()].map((frame) => JSON.parse(frame))
    expect(frames.map(({ type }) => type)).toEqual(['live', 'message', 'caught_up'])
    expect((await post('pubsub/keep', { topic: 'kept', memory: null })).status).toBe(200)
    expect(await read('')).toMatchObject({ json: { code: 'PUBSUB_NOT_KEPT' } })
  })

  test('envelopes - for clients with their key in the URL, and those that ask for them', async () => {
    const { url } = await startGateway(node, { requireAuth: true })
    const key = await keyOf(SHOP)
    const path = `${url}/v1/pubsub/ws?topic=news`
    const headers = { 'X-API-Key': key }
    const sockets = [
      await connect(`${path}&api_key=${key}`),
      await connect(`${path}&token=${encodeURIComponent(key)}`),
      await connect(`${path}&format=envelope`, { headers }),
      await connect(path, { headers, protocols: ['debros.envelope.v1'] }),
    ]
    const raw = await connect(`${path}&api_key=${key}&format=raw`)
    sockets[0].socket.send('{"type":"ping"}')
    sockets[0].socket.send('hi')
    for (const { next } of sockets) {
      expect(JSON.parse(await next())).toEqual({
        data: base64('hi'),
        timestamp: expect.any(Number),
        topic: 'news',
      })
    }
    expect(await raw.next()).toEqual(Buffer.from('hi'))
    expect(sockets[3].socket.protocol).toBe('debros.envelope.v1')
  })

  test('presence - members see each other come and go', async () => {
    const { url, ask } = await startGateway(node, { namespace })
    const path = `${url}/v1/pubsub/ws?topic=lobby&presence=true`
    const ann = await connect(`${path}&member_id=ann&member_meta=${encodeURIComponent('{"a":1}')}`)
    expect(JSON.parse(await ann.next())).toMatchObject({
      ...{ type: 'presence.join', member_id: 'ann', meta: { a: 1 }, topic: 'lobby' },
      timestamp: expect.any(Number),
    })
    const bob = await connect(`${path}&member_id=bob`)
    expect(JSON.parse(await ann.next())).toMatchObject({ type: 'presence.join', member_id: 'bob' })
    const { json } = await ask('GET', '/v1/pubsub/presence?topic=lobby')
    expect(json).toMatchObject({
      count: 2,
      members: [{ member_id: 'ann', memberId: 'ann', meta: { a: 1 } }, {}],
    })
    bob.socket.close()
    expect(JSON.parse(await ann.next())).toMatchObject({ type: 'presence.leave', member_id: 'bob' })
    await expect(connect(path)).rejects.toMatchObject({
      status: 400,
      body: expect.stringContaining('member_id'),
    })
  })

  test('refusals - come before the connection is upgraded, as JSON', async () => {
    const { url } = await startGateway(node, { requireAuth: true, allowedOrigins: ['https://app.example'] })
    const path = `${url}/v1/pubsub/ws?topic=a`
    await expect(connect(path)).rejects.toMatchObject({
      status: 401,
      body: expect.stringContaining('missing API key'),
    })
    const key = await keyOf(SHOP, { rights: ['publish'] })
    await expect(connect(`${path}&api_key=${key}`)).rejects.toMatchObject({ status: 403 })
    const headers = { Origin: 'https://evil.example' }
    await expect(connect(`${path}&api_key=${key}`, { headers })).rejects.toMatchObject({
      ...{ status: 403, body: expect.stringContaining('GATEWAY_ORIGIN_REFUSED') },
    })
    await expect(connect(`${path}&api_key=${key}&since=noon`)).rejects.toMatchObject({ status: 400 })
    await expect(connect(`${url}/v1/nowhere`)).rejects.toMatchObject({ status: 404 })
  })

  test('rights - cover one namespace, and are checked for every message', async () => {
    const { url } = await startGateway(node, { requireAuth: true })
    const path = `${url}/v1/pubsub/ws?topic=private`
    const shop = await connect(`${path}&api_key=${await keyOf(SHOP)}`)
    const bank = await connect(`${path}&api_key=${await keyOf(BANK)}`)
    const listener = await connect(`${path}&api_key=${await keyOf(SHOP, { rights: ['subscribe'] })}`)
    listener.socket.send('spam')
    expect(await listener.next()).toBe('publish_error')
    shop.socket.send('secret')
    expect(JSON.parse(await listener.next())).toMatchObject({ data: base64('secret') })
    expect(JSON.parse(await shop.next())).toMatchObject({ data: base64('secret') })
    expect(bank.frames).toEqual([])
  })

  test('a slow reader - delays nobody, and learns that it lost messages', async () => {
    const { url, counters } = await startGateway(node, { namespace })
    const path = `${url}/v1/pubsub/ws?topic=flood`
    const [slow, fast] = [await connect(path), await connect(path)]
    slow.socket.pause()
    const data = Buffer.alloc(2 ** 20)
    for (let i = 0; i < 32; i++) {
      data[0] = i
      await node().pubsub.publish('flood', data, { namespace })
      expect((await fast.next())[0]).toBe(i)
    }
    slow.socket.resume()
    expect(await slow.closed).toMatchObject({ code: 1013 })
    expect(counters.get('gateway', 'messages_lost')).toBe(32 - slow.frames.length)
    expect(slow.frames.map((frame) => frame[0])).toEqual(slow.frames.map((_, i) => i))
  })

  test('closing - a revoked key and a stopping gateway say what to do next', async () => {
    const { url, stop } = await startGateway(node, { requireAuth: true })
    const { id, text } = await node().identity.issue({}, { namespace: SHOP })
    const path = `${url}/v1/pubsub/ws?topic=a&api_key=`
    const [revoked, stays] = [await connect(path + text), await connect(path + (await keyOf(SHOP)))]
    await node().identity.revoke(id)
    expect(await revoked.closed).toMatchObject({ code: 4401 })
    await stop()
    expect(await stays.closed).toMatchObject({ code: 1001 })
  })
})

test('gateway - a gateway without its own node closes sockets whose key was revoked, even silent ones', {
  tags: 'ci',
}, async () => {
  const services = new CallerServices({ appName: namespace, bootstrapPeers: node().multiaddrs.slice(0, 1) })
  onTestFinished(() => services.close())
  const { url } = await startGateway(node, { namespace }, services)
  const { id, text } = await node().identity.issue({}, { namespace: SHOP })
  const stays = await connect(`${url}/v1/ws?api_key=${await keyOf(SHOP)}`)
  const sockets = [
    await connect(`${url}/v1/pubsub/ws?topic=a&api_key=${text}`),
    await connect(`${url}/v1/ws?api_key=${text}`),
  ]
  await node().identity.revoke(id)
  for (const { closed } of sockets) expect(await closed).toMatchObject({ code: 4401 })
  stays.socket.send('{"op":"ping"}')
  expect(JSON.parse(await stays.next())).toEqual({ type: 'pong' })
})

describe('gateway - one socket for many subscriptions', () => {
  const open = async (url) => {
    const client = await connect(url)
    return {
      ...client,
      ask: (request) => client.socket.send(JSON.stringify(request)),
      read: async () => JSON.parse(await client.next()),
    }
  }

  test('subscribe, publish, unsubscribe, and errors', async () => {
    const { url } = await startGateway(node, { namespace })
    const { ask, read } = await open(`${url}/v1/ws`)
    ask({ op: 'subscribe', id: 'a', topic: 'one' })
    expect(await read()).toEqual({ type: 'live', id: 'a' })
    ask({ op: 'subscribe', id: 'b', topic: 'two', member: { id: 'ann' }, presence: true })
    expect(await read()).toEqual({ type: 'live', id: 'b' })
    expect(await read()).toMatchObject({ type: 'presence.join', id: 'b', member_id: 'ann' })
    ask({ op: 'publish', id: 'c', topic: 'one', data: base64('hi') })
    const answers = [await read(), await read()]
    expect(answers).toContainEqual({ type: 'done', id: 'c', stored: false })
    const message = {
      type: 'message',
      id: 'a',
      topic: 'one',
      data: base64('hi'),
      timestamp: expect.any(Number),
    }
    expect(answers).toContainEqual(message)
    ask({ op: 'unsubscribe', id: 'a' })
    expect(await read()).toEqual({ type: 'done', id: 'a' })
    ask({ op: 'subscribe', id: 'b', topic: 'three' })
    expect(await read()).toMatchObject({ type: 'error', id: 'b', code: 'GATEWAY_REQUEST_INVALID' })
    ask({ op: 'subscribe', id: 'd', topic: 'four', since: 5 })
    expect(await read()).toEqual({ type: 'live', id: 'd' })
    expect(await read()).toMatchObject({ type: 'lost', id: 'd', topic: 'four', messages: null, since: 5 })
    const wrong = [
      ['dance', 'unsubscribe | publish'],
      ['publish', '{op, id, topic, data}'],
      ['subscribe', 'what: keys'],
    ]
    for (const [op, error] of wrong) {
      ask({ op, id: 'x' })
      const said = { type: 'error', id: 'x', code: 'GATEWAY_REQUEST_INVALID' }
      expect(await read()).toEqual({ ...said, error: expect.stringContaining(error) })
    }
    ask([])
    expect(await read()).toMatchObject({ type: 'error', error: 'expected a JSON object' })
    ask({ op: 'authenticate', id: 'x', credential: 'none' })
    expect(await read()).toMatchObject({ type: 'error', id: 'x', code: 'AUTH_INVALID' })
    ask({ op: 'ping' })
    expect(await read()).toEqual({ type: 'pong' })
  })

  test('a credential is renewed without losing or repeating a message', { tags: 'ci' }, async () => {
    const { url, ask: rest } = await startGateway(node, { requireAuth: true })
    const old = await node().identity.issue({ lifetimeMs: 50_000 }, { namespace: SHOP })
    const { ask, read, closed } = await open(`${url}/v1/ws?api_key=${old.text}`)
    expect(await read()).toEqual({ type: 'expiring', expires_at: old.expiresMs })
    ask({ op: 'subscribe', id: 'a', topic: 'ticks' })
    expect(await read()).toEqual({ type: 'live', id: 'a' })
    const key = await keyOf(SHOP)
    const headers = { 'X-API-Key': key }
    const publish = (i) =>
      rest('POST', '/v1/pubsub/publish', { headers, body: { topic: 'ticks', data_base64: base64(`${i}`) } })
    const published = (async () => {
      for (let i = 0; i < 100; i++) await publish(i)
    })()
    ask({ op: 'authenticate', id: 'wrong', credential: await keyOf(BANK) })
    ask({ op: 'authenticate', id: 'right', credential: key })
    const frames = []
    while (frames.filter(({ type }) => type === 'message').length < 100) frames.push(await read())
    while (!frames.some(({ id }) => id === 'right')) frames.push(await read())
    await published
    await node().identity.revoke(old.id)
    await publish(100)
    frames.push(await read())
    expect(frames).toContainEqual(
      expect.objectContaining({ type: 'error', id: 'wrong', code: 'NOT_AUTHORIZED' }),
    )
    const data = frames.flatMap((frame) => (frame.type === 'message' ? [Number(atob(frame.data))] : []))
    expect(data).toEqual(Array.from({ length: 101 }, (_, i) => i))
    await node().identity.revoke(key.slice(0, 15))
    expect(await closed).toMatchObject({ code: 4401 })
  })
})
