/** A client and a node's client server on a slow link, in fake time. Like Noise, the link delivers only whole writes. */
import { randomBytes } from 'node:crypto'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { Counters, silentLogger } from '../../../../src/base/index.ts'
import { ClusterLink } from '../../../../src/client/link/cluster-link.ts'
import { upload } from '../../../../src/client/services/upload.ts'
import { CLIENT_METHODS } from '../../../../src/server/client-protocol/client-methods.ts'
import { ClientServer } from '../../../../src/server/client-protocol/client-server.ts'
import { CLIENT_LIMITS } from '../../../../src/server/client-protocol/limits.ts'
import { ClientHello, ClientUpload, ClientUploaded } from '../../../../src/wire/index.ts'
import { FrameStream } from '../../../../src/wire/rpc/index.ts'
import { ownMemory } from '../../../caller-memory.ts'
import { streamPair } from '../../wire/rpc/stream-pair.ts'

const MIB = 1024 * 1024
const MEMORY_BYTES = 128 * MIB
const ping = { method: 'ping', request: new Uint8Array(), isRead: true, timeoutMs: 30_000 }
const methods = CLIENT_METHODS as Map<string, unknown>

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  ownMemory(MEMORY_BYTES, { isPatient: true })
})
afterEach(() => vi.useRealTimers())

/** Advances the fake time until the promise settles. */
async function settled<T>(promise: Promise<T>): Promise<T> {
  let isOver = false
  promise.finally(() => (isOver = true)).catch(() => {})
  while (!isOver) await vi.advanceTimersByTimeAsync(100)
  return await promise
}

async function serve(bytesPerSecond = Infinity) {
  let accept = (..._: unknown[]): void => {}
  const host = {
    peerId: crypto.randomUUID(),
    handle: async (_, handler) => (accept = handler),
    unhandle() {},
  }
  const identity = {
    authenticate: async ({ text }) => text,
    holderOf: (key) => ({ share: key.split('/')[0], caller: key.split('/')[1] }),
    watch: () => () => {},
  }
  const node = { id: 'n', counters: new Counters(), cluster: { leader: () => ({}) }, identity }
  const server = new ClientServer({ host, node: () => node, logger: silentLogger } as never, {
    ...{ version: '1', limits: { drainMs: 0 } },
  })
  await server.start()
  onTestFinished(() => server.stop())
  const wire = { isDead: false, connections: 0, bytes: 0 }
  const throttled = ({ stream }) => {
    let freeMs = 0
    stream.send = (list) => {
      const data = list.subarray()
      wire.bytes += data.length
      freeMs = Math.ceil(Math.max(freeMs, performance.now()) + (1_000 * data.length) / bytesPerSecond)
      setTimeout(() => wire.isDead || stream.other.receive(data), freeMs - performance.now())
      return true
    }
    return stream
  }
  const connect = (apiKey = 'shop/ann') => {
    const greeting = ClientHello.encode({ apiKey })
    const open = async (_address, init) => {
      const [ours, theirs] = streamPair().map(throttled)
      wire.connections += 1
      accept(theirs, { remoteAddr: { getComponents: () => [{ value: '127.0.0.1' }] } })
      return new FrameStream({ stream: ours, allows: () => true }, init)
    }
    const openDialer = async () => ({ open, stop: async () => {} })
    const link = new ClusterLink({ addresses: ['a'], greeting: () => greeting, openDialer })
    onTestFinished(() => link.close())
    return link
  }
  return { wire, connect }
}

function define(name: string, method: unknown): void {
  const before = methods.get(name)
  if (method === undefined) methods.delete(name)
  else methods.set(name, method)
  onTestFinished(() => void (before === undefined ? methods.delete(name) : methods.set(name, before)))
}

const echo = (request: Uint8Array) => {
  define('echo', async (_, bytes) => bytes)
  return { ...ping, method: 'echo', request }
}
const prepare = (link: ClusterLink, call) => upload({ link: () => link } as never, call)
const piece = (link: ClusterLink, fields) =>
  link.call({ ...ping, method: 'upload', request: ClientUpload.encode(fields) })

test('slow link - progress in either direction keeps the connection', async () => {
  const { wire, connect } = await serve(5_000)
  const request = randomBytes(200_000)
  const response = await settled(connect().call({ ...echo(request), timeoutMs: 120_000 }))
  expect(request.equals(response)).toBe(true)
  expect(wire.connections).toBe(1)
})

test('slow link - a link that dies during a request is given up within ten seconds', async () => {
  const { wire, connect } = await serve(5_000)
  const call = connect().call({ ...echo(randomBytes(200_000)), timeoutMs: 120_000, isTriedOnce: true })
  const failed = call.catch((error: unknown) => error)
  await vi.advanceTimersByTimeAsync(15_000)
  wire.isDead = true
  const diedMs = performance.now()
  expect(await settled(failed)).toMatchObject({ message: expect.stringContaining('does not respond') })
  expect(performance.now() - diedMs).toBeLessThan(10_000)
})

test('slow link - a node that receives calls but handles none is not kept for alive', async () => {
  const link = (await serve()).connect()
  define('ping', () => new Promise(() => {}))
  const calling = setInterval(() => link.call({ ...ping, request: randomBytes(2_000) }).catch(() => {}), 100)
  const failed = settled(link.call({ ...ping, isTriedOnce: true })).finally(() => clearInterval(calling))
  await expect(failed).rejects.toMatchObject({ code: 'PEER_CALL_LOST' })
})

test('uploads - take longer than the timeout, while other calls go on', async () => {
  const link = (await serve(5_000)).connect()
  const request = randomBytes(600_000)
  define('check', async (_, bytes) => Uint8Array.of(Number(request.equals(bytes))))
  const others: Promise<unknown>[] = []
  const calling = setInterval(() => others.push(link.call({ ...ping, timeoutMs: 3_000 })), 5_000)
  const call = await settled(prepare(link, { ...ping, method: 'check', request }))
  clearInterval(calling)
  expect([...(await settled(link.call(call)))]).toEqual([1])
  expect((await settled(Promise.all(others))).length).toBeGreaterThan(20)
})

test('uploads - another client of the caller resumes, until the call succeeds or the upload expires', async () => {
  const { wire, connect } = await serve()
  const call = { ...ping, method: 'flaky', request: randomBytes(500_000) }
  const sent = async (link: ClusterLink): Promise<boolean> => {
    const before = wire.bytes
    await settled(prepare(link, call))
    return wire.bytes - before > call.request.length
  }
  const link = connect()
  const last = await settled(prepare(link, call))
  define('flaky', () => Promise.reject(new Error('no leader')))
  await expect(settled(link.call(last))).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
  expect(await sent(connect())).toBe(false)
  await expect(settled(connect('shop/bob').call(last))).rejects.toMatchObject({ code: 'RPC_STREAM_EXPIRED' })
  methods.set('flaky', () => new Promise((resolve) => setTimeout(resolve, 500, new Uint8Array())))
  const both = await settled(Promise.allSettled([link.call(last), link.call(last)]))
  expect(both.map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
  expect(await sent(link)).toBe(true)
  await vi.advanceTimersByTimeAsync(CLIENT_LIMITS.uploadIdleMs + 1_000)
  await expect(settled(link.call(last))).rejects.toMatchObject({ code: 'RPC_STREAM_EXPIRED' })
})

test('uploads - an incomplete one is never handled, and a piece must fit', async () => {
  const link = (await serve()).connect()
  const whole = { id: randomBytes(32), sizeBytes: 10 }
  await settled(piece(link, { ...whole, data: randomBytes(9) }))
  const early = piece(link, { ...whole, method: 'ping' })
  await expect(settled(early)).rejects.toMatchObject({ code: 'RPC_STREAM_EXPIRED' })
  const long = piece(link, { ...whole, offset: 9, data: randomBytes(2) })
  await expect(settled(long)).rejects.toMatchObject({ code: 'WIRE_MALFORMED' })
})

test('uploads - a caller gets only its share; beyond it, the request goes whole', async () => {
  const { connect } = await serve()
  const hasRoom = async (link: ClusterLink, sizeBytes = 8 * MIB): Promise<boolean> => {
    const response = await settled(piece(link, { id: randomBytes(32), sizeBytes }))
    return ClientUploaded.decode(response).offset !== undefined
  }
  const [greedy, other] = [connect('mall/eve'), connect('mall/bob')]
  expect(await hasRoom(greedy, CLIENT_LIMITS.requestBytesMax + 1)).toBe(false)
  let held = 0
  while (await hasRoom(greedy)) held += 8 * MIB
  expect(held).toBe(MEMORY_BYTES / 4)
  expect(await hasRoom(other)).toBe(true)
  const call = echo(randomBytes(100_000))
  expect(await settled(prepare(greedy, call))).toBe(call)
  await vi.advanceTimersByTimeAsync(CLIENT_LIMITS.uploadIdleMs + 1_000)
  expect(await hasRoom(greedy)).toBe(true)
})
