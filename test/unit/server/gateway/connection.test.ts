/** How a gateway handles WebSockets whose clients have gone. */
import { EventEmitter } from 'node:events'
import { expect, test, vi } from 'vitest'
import { SOCKET_UNSENT_BYTES } from '../../../../src/server/gateway/limits.ts'
import { SocketConnection } from '../../../../src/server/gateway/sockets/connection.ts'

test('connection - ends when two pings get no answer', () => {
  const socket = Object.assign(new EventEmitter(), { ping: vi.fn(), terminate: vi.fn() })
  const connection = new SocketConnection(socket)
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
  const send = vi.fn()
  const connection = new SocketConnection(Object.assign(new EventEmitter(), { readyState: 1, OPEN: 1, send }))
  connection.send(new Uint8Array(SOCKET_UNSENT_BYTES + 1))
  const waits = Array.from({ length: 50_000 }, () => connection.hasRoom())
  expect(send.mock.calls[0][2]).not.toThrow() // a chain of callbacks would overflow the stack
  await Promise.all(waits)
})
