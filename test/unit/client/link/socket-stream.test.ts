import { expect, onTestFinished, test, vi } from 'vitest'
import { SocketStream } from '../../../../src/client/link/socket-stream.ts'
import { FrameStream } from '../../../../src/wire/rpc/index.ts'

test('frames over a WebSocket - wait while its buffer is full, and end with it', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const send = (bytes) => (socket.bufferedAmount += bytes.length)
  const socket = { OPEN: 1, readyState: 1, bufferedAmount: 0, send }
  const init = { frameBytesMax: 10, onFrame: vi.fn(), onClosed: vi.fn() }
  const frames = new FrameStream({ stream: new SocketStream(socket), allows: () => true }, init)
  frames.send(new Uint8Array(1_000_000))
  await vi.advanceTimersByTimeAsync(100)
  expect(frames.bytesSent).toBe(256 * 1024)
  socket.bufferedAmount = 0
  await vi.advanceTimersByTimeAsync(100)
  expect(frames.bytesSent).toBe(512 * 1024)
  socket.readyState = 3
  socket.onclose({ reason: 'gone' })
  await vi.runAllTimersAsync()
  expect(init.onClosed).toHaveBeenCalledExactlyOnceWith(new Error('gone'))
})
