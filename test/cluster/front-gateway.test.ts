/** The gateway with threads that have connections of their own: callers must not notice which one serves them. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { openFronts } from '../../src/front/index.ts'
import { startCluster, type TestCluster } from '../../src/testing/index.ts'
import { startGateway } from './gateway.ts'

const fixture = (name) => new URL(`../fixtures/tls/${name}`, import.meta.url).pathname
const ca = readFileSync(fixture('ca.pem'))

let cluster: TestCluster
const node = () => cluster.nodes[0]!.node

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
})
afterAll(() => cluster.close())

async function serve(init = {}) {
  const pool = openFronts()
  const links = []
  /** The threads that have had WebSockets. */
  const used = new Set()
  const fronts = (data, listener) => {
    const onMessage = (messages) => {
      if (messages.some(({ method }) => method === 'addSocket')) used.add(data.thread)
      listener.onMessage(messages)
    }
    links.push(pool(data, { ...listener, onMessage }))
    return links.at(-1)
  }
  const { url, stop } = await startGateway(node, { threads: 2, fronts, ...init })
  const client = url.startsWith('https') ? https : http
  const ask = async (agent, path, body = '', headers = {}) => {
    const [response] = await once(
      client.request(url + path, { method: 'POST', agent, headers }).end(body),
      'response',
    )
    const text = Buffer.concat(await response.toArray()).toString()
    return { status: response.statusCode, text, isLast: response.headers.connection === 'close' }
  }
  /** The main thread sends its callers away, so a connection that stays open belongs to another one. */
  const connect = async () => {
    const agent = new client.Agent({ keepAlive: true, maxSockets: 1, ca })
    onTestFinished(() => agent.destroy())
    await vi.waitUntil(async () => !(await ask(agent, '/')).isLast, { interval: 10 })
    return agent
  }
  const open = async (path) => {
    const socket = new WebSocket(url.replace(/^http/, 'ws') + path, { agent: await connect() })
    onTestFinished(() => socket.terminate())
    const received = []
    socket.on('message', (data) => received.push(data))
    const closed = new Promise((resolve) => socket.on('close', resolve))
    await once(socket, 'open')
    return { socket, received, closed }
  }
  return { links, used, ask, connect, open, stop }
}

describe('a front thread of the gateway', () => {
  test('passes requests on, and words its own refusals like the gateway', async () => {
    const { ask, connect } = await serve({ limits: { bodyBytesMax: 1_000 } })
    const agent = await connect()
    expect((await ask(agent, '/v1/db/query', '{"sql":"SELECT 41 + 1"}')).text).toContain('42')
    const large = await ask(agent, '/v1/db/query', 'x'.repeat(2_000))
    expect([large.status, JSON.parse(large.text).code]).toEqual([413, 'HTTP_BODY_TOO_LARGE'])
    const head = await ask(await connect(), '/', '', { large: 'x'.repeat(1_200_000) })
    expect([head.status, JSON.parse(head.text).code]).toEqual([431, 'HTTP_HEADERS_TOO_LARGE'])
  })

  test.each([
    ['plain', {}],
    ['with TLS', { tls: { certFile: fixture('server.pem'), keyFile: fixture('server.key.pem') } }],
  ])('carries WebSockets, %s', async (_, init) => {
    const { open } = await serve(init)
    const [sender, reader] = [
      await open('/v1/pubsub/ws?topic=carried'),
      await open('/v1/pubsub/ws?topic=carried'),
    ]
    for (const [i, size] of [1, 125, 70_000, 900_000, 10].entries()) {
      const message = randomBytes(size)
      sender.socket.send(message)
      await vi.waitUntil(() => reader.received.length > i)
      expect(reader.received[i].equals(message)).toBe(true)
    }
    sender.socket.close(1000)
    expect(await sender.closed).toBe(1000)
    reader.socket.terminate()
    await expect.poll(() => node().pubsub.topics()).not.toContain('carried')
  })

  test('refuses WebSockets as the main thread does', async () => {
    const { open } = await serve({ requireAuth: true })
    await expect(open('/v1/pubsub/ws?topic=closed')).rejects.toThrow('Unexpected server response: 401')
    await expect(open('/v1/elsewhere')).rejects.toThrow('Unexpected server response: 404')
  })

  test('that dies takes only its own WebSockets with it', async () => {
    const { open, links, used } = await serve()
    const sockets = []
    await vi.waitUntil(async () => {
      sockets.push(await open('/v1/pubsub/ws?topic=mortal'))
      return used.size === 2
    })
    links[0].terminate()
    await vi.waitUntil(() => links.length === 3)
    await node().pubsub.publish('mortal', 'still here')
    const isLost = ({ socket }) => socket.readyState === WebSocket.CLOSED
    await vi.waitUntil(() => sockets.every((one) => isLost(one) || one.received.length > 0))
    expect(new Set(sockets.map(isLost))).toEqual(new Set([true, false]))
  })

  test('asks its clients to come again when the gateway stops', async () => {
    const { open, stop } = await serve()
    const { closed } = await open('/v1/pubsub/ws?topic=ending')
    await stop()
    expect(await closed).toBe(1001)
  })
})
