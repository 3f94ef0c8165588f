/** Real connections that seem slow, because the test controls the clock and the pings. */
import { afterEach, expect, test, vi } from 'vitest'
import { RAFT_PROTOCOLS } from '../../../src/p2p/raft/raft-stream.ts'
import { StreamReply } from '../../../src/wire/index.ts'
import { Cleanup, connect, entry, isConnected, linked, startNode, type TestNode, until } from './support.ts'

const KIB = 1024

afterEach(() => {
  vi.restoreAllMocks()
  vi.useRealTimers()
})

async function startPair(cleanup: Cleanup, pingsUnansweredMax = 10_000) {
  // Exactly one connection, which no timeout ends.
  const timings = {
    dialHeadStartMs: 60_000,
    connectTimeoutMs: 60_000,
    pingIntervalMs: 1_000,
    pingsUnansweredMax,
  }
  const nodes = [await startNode(cleanup, 'a', { timings }), await startNode(cleanup, 'b', { timings })]
  connect(...nodes)
  await linked(...nodes)
  return nodes
}

async function replicate(a: TestNode, b: TestNode, bytes: number): Promise<void> {
  const { length } = b.received
  const entries = [entry(1, 1, new Uint8Array(bytes))]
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
  await until(() => b.received.length > length)
}

test('slow members - little data is queued ahead of heartbeats, and an entry is reported while it arrives', async () => {
  await using cleanup = new Cleanup()
  const [a, b] = await startPair(cleanup)
  const [{ streams }] = b.host.libp2p.getConnections()
  const stream = streams.find((one) => one.protocol === RAFT_PROTOCOLS.append && one.direction === 'inbound')
  let nowMs = performance.now()
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const credits: number[] = []
  b.transport.onDataArriving = (id) => {
    nowMs += 1_000
    if (id === 'a' && b.received.length === 0) credits.push(stream.recvWindowCapacity)
  }
  await replicate(a, b, 1_024 * KIB)
  expect(credits.length).toBeGreaterThan(15)
  expect(Math.max(...credits.slice(-8))).toBeLessThanOrEqual(64 * KIB)
})

test('slow members - a link whose pongs wait behind bulk data stays up', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] })
  await using cleanup = new Cleanup()
  const [a, b] = await startPair(cleanup, 3)
  const { encode } = StreamReply
  vi.spyOn(StreamReply, 'encode').mockImplementation((reply) => encode(reply.pong ? {} : reply))
  const connection = b.host.connection(a.host.peerId)
  for (let i = 0; i < 4; i++) {
    vi.advanceTimersByTime(2_000)
    const entries = [entry(1, 1, new Uint8Array(32 * KIB))]
    b.transport.send({
      type: 'append',
      from: 'b',
      to: 'a',
      term: 1,
      prevIndex: 0,
      prevTerm: 0,
      commit: 0,
      entries,
    })
    expect(connection.status).toBe('open')
    await replicate(a, b, 32 * KIB)
    await until(() => a.received.length > i)
  }
  expect(isConnected(b, a)).toBe(true)
  vi.advanceTimersByTime(4_000)
  await until(() => connection.status !== 'open')
})
