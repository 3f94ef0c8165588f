/** Connections that I/O workers accept: peers and protocols must not notice. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import { Uint8ArrayList } from 'uint8arraylist'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../../../src/base/index.ts'
import { createIdentity, PeerHost } from '../../../../../src/p2p/index.ts'
import { openIoWorkers } from '../../../../../src/server/spawn-worker.ts'
import { PeerThreads } from '../../../../../src/server/workers/peers/peer-threads.ts'
import { freePorts } from '../../../../../src/testing/free-ports.ts'
import { Cleanup, startHost } from '../../../p2p/support.ts'

const ECHO = '/test/echo/1.0.0'
const COUNT = '/test/count/1.0.0'
const SOON = { interval: 5 }

async function serve({ port = 0, when = 'always', ...init } = {}) {
  const pool = openIoWorkers()
  const links = []
  /** The threads that have had connections. */
  const used = new Set()
  const open = (data, listener) => {
    const onMessage = (messages) => {
      if (messages.some(({ kind }) => kind === 'secured')) used.add(data.thread)
      listener.onMessage(messages)
    }
    links.push(pool(data, { ...listener, onMessage }))
    return links.at(-1)
  }
  const components = { identity: await createIdentity(), logger: silentLogger }
  const { trustedOrigins = [] } = init
  const host = new PeerHost(components, {
    listenAddresses: [`/ip4/127.0.0.1/tcp/${port}`],
    nodeAddress: `127.0.0.1:${(await freePorts(1))[0]}`,
    threads: () => new PeerThreads(components, { open, count: 2, when, trustedOrigins }),
    ...init,
  })
  const echo = async (stream) => {
    for await (const data of stream) if (!stream.send(data)) await once(stream, 'drain')
  }
  await host.handle(ECHO, (stream) => echo(stream).catch(() => {}), { streamsMax: 4 })
  await host.start()
  const cleanup = new Cleanup()
  onTestFinished(async () => {
    await cleanup[Symbol.asyncDispose]()
    await host.kill()
  })
  const ports = host.multiaddrs().map((address) => Number(address.split('/')[4]))
  const clientPort = ports.find((one) => !host.nodeAddress.endsWith(`:${one}`))
  /** `own` is the host's side of the connection. */
  const dial = async (address = `127.0.0.1:${clientPort}`) => {
    const peer = await startHost(cleanup)
    const connection = await peer.connectAddress(address, { signal: AbortSignal.timeout(60_000) })
    const own = await vi.waitUntil(() => host.connection(peer.peerId), SOON)
    return { peer, connection, own, isRelayed: own.encryption === 'native' }
  }
  const dialWorker = () =>
    vi.waitUntil(async () => {
      const dialed = await dial()
      if (!dialed.isRelayed) await dialed.peer.kill()
      return dialed.isRelayed && dialed
    }, SOON)
  return { host, links, used, clientPort, dial, dialWorker }
}

async function isEchoed(connection, bytes) {
  const stream = await connection.newStream(ECHO)
  const sending = (async () => {
    for (let at = 0; at < bytes.length; at += 50_000) {
      if (!stream.send(bytes.subarray(at, at + 50_000))) await once(stream, 'drain')
    }
  })()
  const chunks = []
  let length = 0
  for await (const data of stream) {
    chunks.push(Buffer.from(data.subarray()))
    length += data.byteLength
    if (length >= bytes.length) break
  }
  await sending
  stream.abort(new Error('done'))
  return Buffer.concat(chunks).equals(bytes)
}

describe('an I/O worker for peers', () => {
  test('proves who they are, and carries data of any size in both directions', async () => {
    const { host, dialWorker } = await serve()
    const { peer, connection, own } = await dialWorker()
    expect(connection.remotePeer.toString()).toBe(host.peerId)
    expect(own.remotePeer.toString()).toBe(peer.peerId)
    expect(own.remoteAddr.toString()).toMatch(/^\/ip4\/127\.0\.0\.1\/tcp\/\d+/)
    for (const size of [1, 65_519, 65_520, 20_000_000])
      expect(await isEchoed(connection, randomBytes(size))).toBe(true)
  })

  test.each([0, 10, 3_000_000])(
    'answers a request of %i bytes that ends before the answer, whoever asks',
    async (size) => {
      const { host, dialWorker } = await serve()
      const { peer, connection, own } = await dialWorker()
      const sizeOf = async (stream) =>
        (await Array.fromAsync(stream)).reduce((sum, data) => sum + data.byteLength, 0)
      const count = async (stream) => {
        stream.send(new Uint8Array((await sizeOf(stream)) + 1))
        await stream.close()
      }
      for (const [answering, asking] of [
        [host, connection],
        [peer, own],
      ]) {
        await answering.handle(COUNT, count, { streamsMax: 4 })
        const stream = await asking.newStream(COUNT)
        const answer = sizeOf(stream)
        if (size > 0) stream.send(new Uint8Array(size))
        await stream.close()
        expect(await answer).toBe(size + 1)
      }
      const left = () =>
        [connection, own].flatMap(({ streams }) => streams.filter(({ protocol }) => protocol === COUNT))
      await expect.poll(left).toEqual([])
    },
  )

  test('passes a request on whose first frame also ends it', async () => {
    const { host, dialWorker } = await serve()
    const { connection } = await dialWorker()
    const ended = Promise.withResolvers()
    await host.handle(COUNT, (stream) => ended.resolve(Array.fromAsync(stream)), { streamsMax: 4 })
    const stream = await connection.muxer.createStream()
    const data = new Uint8ArrayList(Buffer.from(`\x13/multistream/1.0.0\n\x12${COUNT}\nrequest`))
    const [DATA, FIN] = [0, 4]
    stream.sendFrame({ type: DATA, flag: FIN, streamID: stream.streamId, length: data.byteLength }, data)
    expect(Buffer.from((await ended.promise)[0].subarray()).toString()).toBe('request')
  })

  test('passes resets of streams on, in both directions', async () => {
    const { host, dialWorker } = await serve()
    const { connection } = await dialWorker()
    const accepted = []
    await host.handle(COUNT, (stream) => void accepted.push(stream), { streamsMax: 4 })
    const opened = [await connection.newStream(COUNT), await connection.newStream(COUNT)]
    await vi.waitUntil(() => accepted.length === 2, SOON)
    opened[0].abort(new Error('by the peer'))
    accepted[1].abort(new Error('by the host'))
    await expect.poll(() => [accepted[0].status, opened[1].status]).toEqual(['reset', 'reset'])
    await expect(connection.newStream('/test/unknown/1.0.0')).rejects.toMatchObject({
      name: 'UnsupportedProtocolError',
    })
    expect(await isEchoed(connection, randomBytes(10))).toBe(true)
  })

  test('says which side has ended a connection', async () => {
    const { host, dialWorker } = await serve()
    const closed = new Map()
    host.onConnectionEvent((event) => event.type === 'close' && closed.set(event.peerId, event.by))
    const [leaving, dying, dropped] = [await dialWorker(), await dialWorker(), await dialWorker()]
    await leaving.connection.close()
    await dying.peer.kill()
    host.disconnect(dropped.peer.peerId)
    const ends = () => [leaving, dying, dropped].map(({ peer }) => closed.get(peer.peerId))
    await expect.poll(ends).toEqual(['them', 'them', 'us'])
    await expect.poll(() => dropped.connection.status).not.toBe('open')
  })

  test('that dies takes only its own connections with it, and is replaced', async () => {
    const { links, used, dial, dialWorker } = await serve()
    const dialed = []
    await vi.waitUntil(async () => {
      dialed.push(await dialWorker())
      return used.size === 2
    })
    links[0].terminate()
    await vi.waitUntil(() => links.length === 3)
    const isOpen = ({ own }) => own.status === 'open'
    const [left, lost] = [dialed.filter(isOpen), dialed.filter((one) => !isOpen(one))]
    expect(Math.min(left.length, lost.length)).toBeGreaterThan(0)
    await expect.poll(() => lost.filter(({ connection }) => connection.status === 'open')).toEqual([])
    for (const { connection } of [...left, await dial()])
      expect(await isEchoed(connection, randomBytes(10))).toBe(true)
  })

  test('drops callers that make no handshake, and goes on', async () => {
    const { clientPort, dialWorker } = await serve()
    const { connection } = await dialWorker()
    const intro = '\x13/multistream/1.0.0\n\x07/noise\n'
    const sockets = Array.from({ length: 12 }, () =>
      net.connect(clientPort, '127.0.0.1').on('error', () => {}),
    )
    const closed = sockets.map((socket) => new Promise((resolve) => socket.resume().on('close', resolve)))
    for (const [i, socket] of sockets.entries())
      socket.end(i % 2 ? `${intro}\x00\x03abc` : 'GET / HTTP/1.1\r\n\r\n')
    await Promise.all(closed)
    expect(await isEchoed(connection, randomBytes(10))).toBe(true)
  })
})

describe('the threads of a host', () => {
  test('leave the port for members alone', async () => {
    const { host, dial, dialWorker } = await serve()
    await dialWorker()
    for (let i = 0; i < 10; i++) expect((await dial(host.nodeAddress)).isRelayed).toBe(false)
  })

  test('have one limit for connections', async () => {
    const { host, dialWorker, clientPort } = await serve()
    const { connection } = await dialWorker()
    await vi.waitUntil(() => host.libp2p.getConnections().length === 1)
    host.limitStrangers(1)
    await using cleanup = new Cleanup()
    for (let i = 0; i < 8; i++) {
      const peer = await startHost(cleanup)
      await peer
        .connectAddress(`127.0.0.1:${clientPort}`, { signal: AbortSignal.timeout(60_000) })
        .catch(() => {})
      await vi.waitUntil(() => peer.connection(host.peerId) === undefined, SOON)
    }
    expect(await isEchoed(connection, randomBytes(10))).toBe(true)
  })

  test('start when there are many clients', async () => {
    const { links, dial, dialWorker } = await serve({ when: 'for any load' })
    for (let i = 0; i < 31; i++) await dial()
    expect(links).toHaveLength(0)
    await dial()
    expect(links).toHaveLength(1)
    await dialWorker()
  })

  test('share a port with nobody else, and free it when the host stops', async () => {
    const { host, clientPort: port, dialWorker } = await serve()
    const { connection } = await dialWorker()
    await expect(serve({ port })).rejects.toMatchObject({ code: 'P2P_ADDRESS_IN_USE' })
    await host.stop()
    await expect.poll(() => connection.status).not.toBe('open')
    await (await serve({ port })).dialWorker()
  })
})
