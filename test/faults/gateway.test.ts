/** Many WebSockets: at a gateway that is killed, and idle ones. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { SOCKETS_PER_ADDRESS } from '../../src/server/gateway/limits.ts'
import { freePorts } from '../../src/testing/free-ports.ts'
import { ProcessCluster } from '../processes/cluster.ts'
import { GatewayProcess } from '../processes/gateway.ts'
import { residentMb } from '../processes/linux.ts'
import { waitFor } from '../processes/wait.ts'

const TIMEOUT_MS = 300_000

interface Frame {
  readonly type?: 'lost'
  readonly data?: string
  readonly since?: number
  readonly timestamp: number
}

/** Reads a topic, and reconnects to the next gateway after each loss. */
class Listener {
  readonly #urls: string[]
  readonly frames: Frame[] = []
  socket: WebSocket | undefined

  constructor(urls: readonly string[]) {
    this.#urls = [...urls]
  }

  async listen(): Promise<void> {
    const since = this.frames.at(-1)?.timestamp
    const query = `topic=news&format=envelope${since === undefined ? '' : `&since=${since}`}`
    const socket = new WebSocket(`${this.#urls.shift()?.replace('http', 'ws')}/v1/pubsub/ws?${query}`)
    this.socket = socket
    socket.on('message', (data) => this.frames.push(JSON.parse(data.toString())))
    socket.on('error', () => {})
    await once(socket, 'open')
    if (this.#urls.length > 0) socket.once('close', () => void this.listen())
  }
}

test('gateway - 100 sockets reconnect when their gateway is killed, and know what they may have missed', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 })
  const [first, second] = (await freePorts(2)).map((port) => new GatewayProcess(port)) as [
    GatewayProcess,
    GatewayProcess,
  ]
  onTestFinished(async () => {
    await Promise.all([first.kill(), second.kill()])
  })
  const peer = `/ip4/${cluster.nodes[0]?.clientAddress.replace(':', '/tcp/')}`
  const env = { GATEWAY_BOOTSTRAP_PEERS: peer }
  await Promise.all([first.start(env), second.start(env)])

  const witness = new Listener([second.url])
  const listeners = Array.from({ length: 100 }, () => new Listener([first.url, second.url]))
  await Promise.all([witness, ...listeners].map((one) => one.listen()))
  onTestFinished(() => {
    for (const { socket } of [witness, ...listeners]) socket?.terminate()
  })
  let published = 0
  const publish = async (count: number): Promise<void> => {
    for (const end = published + count; published < end; published++) {
      const body = JSON.stringify({ topic: 'news', data_base64: btoa(`${published}`) })
      expect((await second.ask('/v1/pubsub/publish', { method: 'POST', body })).status).toBe(200)
      await sleep(5)
    }
  }
  const all = (holds: (one: Listener) => boolean): Promise<true> =>
    waitFor('all listeners', async () => listeners.every(holds), { servers: [second] })
  await publish(50)
  await all(({ frames }) => frames.length === 50)
  const publishing = publish(150)
  await sleep(200)
  await first.kill()
  await all(({ frames }) => frames.some(({ type }) => type === 'lost'))
  await publishing
  await publish(1)
  const last = btoa(`${published - 1}`)
  await all(({ frames }) => frames.at(-1)?.data === last)
  await expect.poll(() => witness.frames.at(-1)?.data).toBe(last)

  expect(witness.frames.map(({ data }) => Number(atob(data ?? '')))).toEqual([...Array(published).keys()])
  for (const { frames } of listeners) {
    const [notice, ...more] = frames.filter(({ type }) => type === 'lost')
    expect(more).toEqual([])
    const got = frames.flatMap(({ data }) => data ?? [])
    const known = new Set(got)
    expect(known.size).toBe(got.length)
    const missed = witness.frames.filter(({ data }) => !known.has(data ?? ''))
    for (const { timestamp } of missed) {
      expect(timestamp).toBeGreaterThanOrEqual(notice?.since ?? Infinity)
      expect(timestamp).toBeLessThanOrEqual(notice?.timestamp ?? 0)
    }
  }
})

/** A WebSocket that takes hardly any resources of its client. `from`: the caller's address, as reported by a proxy. */
async function openIdle(port: number, from = '127.0.0.1', status = 101): Promise<Socket> {
  const socket = connect(port, '127.0.0.1')
  const key = Buffer.alloc(16).toString('base64')
  socket.write(
    [
      ...['GET /v1/pubsub/ws?topic=quiet HTTP/1.1', 'Host: 127.0.0.1', 'Connection: Upgrade'],
      ...['Upgrade: websocket', 'Sec-WebSocket-Version: 13', `Sec-WebSocket-Key: ${key}`],
      ...[`X-Forwarded-For: ${from}`, '', ''],
    ].join('\r\n'),
  )
  const [answer] = (await once(socket, 'data')) as [Buffer]
  expect(answer.toString()).toContain(`HTTP/1.1 ${status} `)
  return socket
}

test('gateway - 10,000 idle sockets take little memory, and release it', {
  timeout: TIMEOUT_MS,
}, async () => {
  const [port] = (await freePorts(1)) as [number]
  const flags = ['--gateway-trusted-proxies', '127.0.0.1', '--gateway-require-auth', 'false']
  await using cluster = await ProcessCluster.start({
    ...{ nodes: 1, flags: ['--gateway-addr', `127.0.0.1:${port}`, ...flags] },
  })
  const pid = cluster.nodes[0]?.pid ?? 0
  const sockets: Socket[] = []
  const open = async (count: number, from?: string): Promise<void> => {
    for (let i = 0; i < count; i += 100)
      sockets.push(...(await Promise.all(Array.from({ length: 100 }, () => openIdle(port, from)))))
  }
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
  })
  await open(500)
  const before = residentMb(pid)
  await open(9_500)
  const grown = residentMb(pid) - before
  console.info(`${Math.round((grown * 1_000) / 9_500)} kB for each socket`)
  expect(grown).toBeLessThan(9_500 * 0.05)

  const heard = Promise.all(sockets.map((socket) => once(socket, 'data')))
  const body = JSON.stringify({ topic: 'quiet', data_base64: btoa('wake up') })
  await fetch(`http://127.0.0.1:${port}/v1/pubsub/publish`, { method: 'POST', body })
  for (const [data] of await heard) expect((data as Buffer).subarray(2).toString()).toBe('wake up')

  for (const socket of sockets) socket.destroy()
  const topics = async (): Promise<unknown> =>
    (await fetch(`http://127.0.0.1:${port}/v1/pubsub/topics`)).json()
  await expect.poll(topics, { timeout: 30_000 }).toEqual({ topics: [] })
  const full = residentMb(pid)
  await open(5_000)
  expect(residentMb(pid) - full).toBeLessThan(5_000 * 0.02)

  // The number of sockets per address is limited.
  await open(SOCKETS_PER_ADDRESS, '192.0.2.9')
  sockets.push(await openIdle(port, '192.0.2.9', 429), await openIdle(port, '192.0.2.10'))
})
