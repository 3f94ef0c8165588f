/** How a gateway handles WebSockets whose clients have gone. */
import { EventEmitter } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MEMORY_LIMITS } from '../../../../src/base/system/index.ts'
import { SOCKET_UNSENT_BYTES } from '../../../../src/server/gateway/limits.ts'
import { SocketConnection } from '../../../../src/server/gateway/sockets/connection.ts'
import { ownMemory } from '../../../caller-memory.ts'

const connectionOn = (socket, progress = () => 0) => new SocketConnection(socket, () => undefined, progress)

test('connection - ends when two pings get no answer', () => {
  const socket = Object.assign(new EventEmitter(), { ping: vi.fn(), terminate: vi.fn() })
  const connection = connectionOn(socket)
  for (let i = 0; i < 3; i++) {
    connection.probe()
    socket.emit('pong')
  }
  connection.probe()
  expect(socket.ping).toHaveBeenCalledTimes(4)
  expect(socket.terminate).not.toHaveBeenCalled()
  connection.probe()
  expect(socket.terminate).toHaveBeenCalled()
})

test('connection - any number of senders can wait for a slow reader', async () => {
  ownMemory(2 ** 30)
  const send = vi.fn()
  const connection = connectionOn(Object.assign(new EventEmitter(), { readyState: 1, OPEN: 1, send }))
  connection.send(new Uint8Array(SOCKET_UNSENT_BYTES + 1))
  const waits = Array.from({ length: 50_000 }, () => connection.hasRoom())
  expect(send.mock.calls[0][2]).not.toThrow() // a chain of callbacks would overflow the stack
  await Promise.all(waits)
})

test.each([
  ['unsent messages', (connection) => connection.send(new Uint8Array(600_000))],
  ['open cursors', (connection) => connection.keep(1_200_000)],
])('connection - ends when its %s take memory that is needed, and the client does not read', (_, hold) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const memory = ownMemory(1_000_000)
  const socket = Object.assign(new EventEmitter(), { readyState: 1, OPEN: 1, send() {}, terminate: vi.fn() })
  let [isReading, taken] = [true, 0]
  hold(connectionOn(socket, () => (isReading ? ++taken : taken)))
  vi.advanceTimersByTime(2 * MEMORY_LIMITS.trustedStallMs)
  expect(socket.terminate).not.toHaveBeenCalled()
  isReading = false
  vi.advanceTimersByTime(2 * MEMORY_LIMITS.trustedStallMs)
  expect(socket.terminate).toHaveBeenCalledOnce()
  expect(memory.usedBytes).toBe(0)
})
