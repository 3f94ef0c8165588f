import { multiaddr } from '@multiformats/multiaddr'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { HOST_DEFAULTS } from '../../../src/p2p/defaults.ts'
import { HandshakeQueue } from '../../../src/p2p/handshakes.ts'

const { handshakeGapMs, handshakesMax, handshakesUnpaced, handshakeTimeoutMs } = HOST_DEFAULTS

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** A queue whose unpaced handshakes are taken. No handshake ever ends. */
function busyQueue(threads = 1) {
  const queue = new HandshakeQueue(threads)
  const started = []
  const failed = []
  const connect = (name, ip = '10.0.0.1') => {
    const remoteAddr = multiaddr(`/ip4/${ip}/tcp/1`)
    const socket = Object.assign(new EventTarget(), { remoteAddr, maxReadBufferLength: 1e6 })
    const handshake = () => new Promise<void>(() => started.push(name))
    queue.run(socket as never, handshake).catch(() => failed.push(name))
    return socket
  }
  for (let i = 0; i < handshakesUnpaced; i++) connect(i)
  expect(started.splice(0)).toHaveLength(handshakesUnpaced)
  return { connect, started, failed }
}

test('handshakes - start one at a time: addresses take turns, and the newest connection goes first', async () => {
  const { connect, started, failed } = busyQueue()
  const [oldest, , , gone] = ['a1', 'a2', 'a3', 'gone'].map((name) => connect(name))
  connect('member', '10.0.0.2')
  gone.dispatchEvent(new Event('close'))
  expect(oldest.maxReadBufferLength).toBeLessThan(10_000)
  await vi.advanceTimersByTimeAsync(handshakeGapMs)
  expect(started).toEqual(['a3'])
  await vi.advanceTimersByTimeAsync(5 * handshakeGapMs)
  expect(started).toEqual(['a3', 'member', 'a2', 'a1'])
  expect(failed).toEqual(['gone'])
  expect(oldest.maxReadBufferLength).toBe(1e6)
})

test('handshakes - running and waiting ones are bounded, and one address cannot fill the queue', async () => {
  const { connect, started, failed } = busyQueue(4)
  for (let i = 0; i < 2_000; i++) connect(i)
  connect('member', '10.0.0.2')
  await vi.advanceTimersByTimeAsync(2 * handshakeGapMs)
  expect(failed).toContain(1_999)
  expect(started).toContain('member')
  await vi.advanceTimersByTimeAsync(HOST_DEFAULTS.handshakeSlotMs / 2)
  expect(started.length + handshakesUnpaced).toBe(handshakesMax)
  await vi.advanceTimersByTimeAsync(handshakeTimeoutMs)
  expect(started.length).toBeGreaterThan(handshakesMax)
  expect(started.length + failed.length).toBe(2_001)
})
