/** Real connections that seem long: yamux reports a long round trip and the clock stands still, so all data arrives within one. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { YamuxMuxer } from '../../../node_modules/@chainsafe/libp2p-yamux/dist/src/muxer.js'
import { silentLogger } from '../../../src/base/index.ts'
import { RpcService } from '../../../src/p2p/index.ts'
import { RAFT_PROTOCOLS } from '../../../src/p2p/raft/raft-stream.ts'
import { StreamReply } from '../../../src/wire/index.ts'
import {
  Cleanup,
  connect,
  entry,
  heartbeat,
  linked,
  noSnapshots,
  snapshotMeta,
  startNode,
  type TestNode,
  until,
} from './support.ts'

const MIB = 1024 * 1024
const CHUNK = new Uint8Array(64 * 1024)

beforeEach(() => {
  vi.spyOn(YamuxMuxer.prototype, 'getRTT').mockReturnValue(60_000)
  vi.spyOn(YamuxMuxer.prototype, 'ping').mockResolvedValue(60_000)
  vi.spyOn(performance, 'now').mockReturnValue(performance.now())
})
afterEach(() => void vi.restoreAllMocks())

const connections = (node: TestNode) => node.host.libp2p.getConnections()
const carrying = (node: TestNode, name: string) =>
  connections(node).find(({ streams }) => streams.some(({ protocol }) => protocol === name))
const largestWindow = (node: TestNode) =>
  Math.max(...connections(node).flatMap(({ streams }) => streams.map(({ recvWindow }) => recvWindow)))

/** `a` has a snapshot of 5 MiB. `b` stops reading it after 2 MiB, until `finish`. */
async function startPair(cleanup: Cleanup) {
  const [held, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const bytes = { sent: 0, stored: 0, aheadMax: 0 }
  async function* chunks() {
    for (; bytes.sent < 5 * MIB; bytes.sent += CHUNK.length) {
      bytes.aheadMax = Math.max(bytes.aheadMax, bytes.sent - bytes.stored)
      yield CHUNK
    }
  }
  const snapshots = {
    ...noSnapshots,
    open: async () => ({ sizeBytes: 5 * MIB, checksum: 1, chunks }),
    receive: async (_transfer, _offset, arriving) => {
      for await (const { length } of arriving) {
        if (bytes.stored === 2 * MIB) {
          held.resolve()
          await resumed.promise
        }
        bytes.stored += length
      }
    },
  }
  // Exactly one connection, which no timeout ends.
  const timings = { dialHeadStartMs: 60_000, connectTimeoutMs: 60_000, pingsUnansweredMax: 10_000 }
  const a = await startNode(cleanup, 'a', { snapshots, timings })
  const b = await startNode(cleanup, 'b', { snapshots, timings })
  connect(a, b)
  await linked(a, b)
  const begin = async () => {
    const message = { type: 'snapshot', from: 'a', to: 'b', term: 1, snapshot: snapshotMeta() } as const
    const result = new Promise((resolve) => a.transport.sendSnapshot(message, resolve))
    await held.promise
    return function finish() {
      resumed.resolve()
      return result
    }
  }
  return { a, b, bytes, begin }
}

test('distant members - a snapshot has a connection of its own, and a growing window', async () => {
  await using cleanup = new Cleanup()
  const { a, b, bytes, begin } = await startPair(cleanup)
  const [ofA, ofB] = [...connections(a), ...connections(b)]
  const finish = await begin()
  expect(carrying(b, RAFT_PROTOCOLS.snapshot).streams.length).toBe(1)
  expect(a.host.connection(b.host.peerId).id).toBe(ofA.id)
  expect(b.host.connection(a.host.peerId).id).toBe(ofB.id)
  await until(() => bytes.aheadMax === 2 * MIB)
  expect(await finish()).toBeUndefined()
  await until(() => connections(a).length === 1 && connections(b).length === 1)
  expect([ofA.status, ofB.status, ...a.lost, ...b.lost]).toEqual(['open', 'open'])
})

test('distant members - a broken transfer neither stops heartbeats nor looks like a crash', async () => {
  await using cleanup = new Cleanup()
  const { a, b, begin } = await startPair(cleanup)
  const finish = await begin()
  carrying(a, RAFT_PROTOCOLS.snapshot).abort(new Error('reset'))
  a.transport.send(heartbeat(a, b, 1))
  expect(await finish()).toMatchObject({ code: 'SNAPSHOT_INTERRUPTED' })
  await until(() => b.received.length === 1 && connections(b).length === 1)
  expect([...a.lost, ...b.lost]).toEqual([])
})

test('distant members - a crash during a transfer is reported', async () => {
  await using cleanup = new Cleanup()
  const { a, b, begin } = await startPair(cleanup)
  const finish = await begin()
  await b.host.kill()
  await until(() => a.lost.includes('b'))
  expect(await finish()).toMatchObject({ code: 'SNAPSHOT_INTERRUPTED' })
})

test.each(['is a released version', 'cannot be dialed'])(
  'distant members - one that %s gets its snapshot on the shared connection, with a small window',
  async (why) => {
    await using cleanup = new Cleanup()
    if (why === 'is a released version') {
      const { encode } = StreamReply
      vi.spyOn(StreamReply, 'encode').mockImplementation((reply) =>
        encode(reply.welcome ? { welcome: { version: 1 } } : reply),
      )
    }
    const { a, b, bytes, begin } = await startPair(cleanup)
    if (why === 'cannot be dialed') vi.spyOn(a.host.libp2p, 'dial').mockRejectedValue(new Error('refused'))
    const finish = await begin()
    expect(connections(b).length).toBe(1)
    await until(() => bytes.aheadMax >= MIB / 2)
    expect(await finish()).toBeUndefined()
    expect(bytes.aheadMax).toBe(MIB / 2)
    a.transport.send(heartbeat(a, b, 1))
    await until(() => b.received.length === 2)
  },
)

test('distant members - the window for entries grows', async () => {
  await using cleanup = new Cleanup()
  const { a, b } = await startPair(cleanup)
  const entries = [entry(1, 1, new Uint8Array(3 * MIB))]
  a.transport.send({
    type: 'append',
    from: 'a',
    to: 'b',
    term: 1,
    prevIndex: 0,
    prevTerm: 0,
    commit: 0,
    entries,
  })
  await until(() => b.received.length === 1)
  expect(largestWindow(b)).toBeGreaterThan(2 * MIB)
})

test('distant members - the windows for calls grow only between members', async () => {
  for (const isMember of [false, true]) {
    await using cleanup = new Cleanup()
    const nodes = [await startNode(cleanup, 'a'), await startNode(cleanup, 'b')]
    const members = { has: () => false }
    const [caller, server] = nodes.map(({ host }) => new RpcService({ host, members, logger: silentLogger }))
    server.handle('echo', 'anyone', async (request) => request)
    await server.start()
    cleanup.add(() => caller.stop())
    const request = new Uint8Array(16_000)
    // The stream is older than the membership.
    await caller.call(nodes[1].member, 'echo', request, { timeoutMs: 60_000 })
    members.has = () => isMember
    for (let i = 0; i < 100; i++) await caller.call(nodes[1].member, 'echo', request, { timeoutMs: 60_000 })
    expect(nodes.map((node) => largestWindow(node) > MIB)).toEqual([isMember, isMember])
  }
})

test('distant members - a window does not grow before data has shown the speed of the link', async () => {
  await using cleanup = new Cleanup()
  const { b } = await startPair(cleanup)
  const credits = connections(b).flatMap(({ streams }) => streams.map((one) => one.recvWindowCapacity))
  expect(Math.max(...credits)).toBeLessThanOrEqual(MIB / 4)
})
