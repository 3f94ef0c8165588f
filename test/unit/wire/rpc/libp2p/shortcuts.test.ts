/** Shortcuts only change the time that an operation takes. */
import type { MessageStream } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { expect, test } from 'vitest'
import { takeShortcuts } from '../../../../../src/wire/rpc/libp2p/shortcuts.ts'
import { Cleanup, startHost } from '../../../p2p/support.ts'

type Event = { readonly type?: string; readonly data: Uint8Array }

/** The parts of libp2p's streams that shortcuts use. `long` records calls of the original methods. */
class FakeStream {
  readStatus = 'readable'
  writeStatus = 'writable'
  remoteWriteStatus = 'writable'
  readBuffer = new Uint8ArrayList()
  writeBuffer = new Uint8ArrayList()
  writableNeedsDrain = false
  sendingData = false
  takes = Number.POSITIVE_INFINITY
  error: Error | undefined
  readonly sent: number[] = []
  readonly long: string[] = []
  readonly aborted: Error[] = []
  readonly listeners = new Map<string, Set<unknown>>()

  onData(): void {
    this.long.push('received')
  }
  send(): boolean {
    this.long.push('sent')
    return false
  }
  sendData(data: Uint8ArrayList): object {
    if (this.error !== undefined) throw this.error
    const sentBytes = Math.min(this.takes, data.byteLength)
    this.sent.push(...data.subarray(0, sentBytes))
    return { sentBytes, canSendMore: sentBytes === data.byteLength }
  }
  abort(error: Error): void {
    this.aborted.push(error)
  }
  listenerCount(type: string): number {
    return this.listeners.get(type)?.size ?? 0
  }
  addEventListener(type: string, listener: unknown): void {
    this.listeners.set(type, (this.listeners.get(type) ?? new Set()).add(listener))
  }
  removeEventListener(type: string, listener: unknown): void {
    this.listeners.get(type)?.delete(listener)
  }
}

interface Shortened extends FakeStream {
  onData(data?: Uint8Array): void
  send(data?: Uint8Array): boolean
  addEventListener(type: string, listener: unknown, options?: object): void
}

function shortened(): Shortened {
  const stream = new FakeStream()
  takeShortcuts(stream as unknown as MessageStream)
  return stream as Shortened
}

test('shortcuts - the only listener gets the data, unless something is in its way', () => {
  const stream = shortened()
  const got: number[] = []
  const listener = ({ data }: Event): void => void got.push(...data)
  stream.onData(Uint8Array.of(0))
  stream.addEventListener('message', listener)
  stream.onData(Uint8Array.of(1, 2))
  expect(got).toEqual([1, 2])
  expect(stream.long).toEqual(['received'])

  stream.readStatus = 'paused'
  stream.onData(Uint8Array.of(3))
  stream.readStatus = 'readable'
  stream.readBuffer.append(Uint8Array.of(4))
  stream.onData(Uint8Array.of(5))
  stream.readBuffer.consume(1)
  stream.remoteWriteStatus = 'closed'
  stream.onData(Uint8Array.of(6))
  stream.remoteWriteStatus = 'writable'
  const another = (): void => {}
  stream.addEventListener('message', another)
  stream.onData(Uint8Array.of(7))
  expect(stream.long).toHaveLength(5)
  stream.removeEventListener('message', another)
  stream.onData(Uint8Array.of(8))
  expect(got).toEqual([1, 2, 8])

  stream.removeEventListener('message', listener)
  stream.addEventListener('message', listener, { once: true })
  stream.onData(Uint8Array.of(9))
  expect(stream.long).toHaveLength(6)
})

test('shortcuts - data is sent at once, unless something waits before it', () => {
  const stream = shortened()
  expect(stream.send(Uint8Array.of(1, 2))).toBe(true)
  stream.takes = 1
  expect(stream.send(Uint8Array.of(3, 4, 5))).toBe(false)
  expect(stream.sent).toEqual([1, 2, 3])
  expect([...stream.writeBuffer.subarray()]).toEqual([4, 5])
  expect(stream.writableNeedsDrain).toBe(true)
  stream.send(Uint8Array.of(6))
  stream.writableNeedsDrain = false
  stream.send(Uint8Array.of(7))
  stream.writeBuffer.consume(2)
  stream.writeStatus = 'closing'
  stream.send(Uint8Array.of(8))
  expect(stream.long).toEqual(['sent', 'sent', 'sent'])

  stream.writeStatus = 'writable'
  stream.error = new Error('EPIPE')
  expect(() => stream.send(Uint8Array.of(9))).toThrow('EPIPE')
  expect(stream.aborted).toEqual([stream.error])
  expect(stream.sendingData).toBe(false)
})

test('shortcuts - data that is too long for one message is split by libp2p', () => {
  const stream = Object.assign(new FakeStream(), { maxMessageSize: 2 })
  takeShortcuts(stream as unknown as MessageStream)
  const { send } = stream as Shortened
  expect(send(Uint8Array.of(1, 2))).toBe(true)
  expect(stream.long).toEqual([])
  send(Uint8Array.of(3, 4, 5))
  expect(stream.long).toEqual(['sent'])
})

test('shortcuts - data becomes one frame directly, as long as the window has room', () => {
  const frames: object[] = []
  const stream = Object.assign(new FakeStream(), {
    ...{ state: 3, streamId: 7, sendWindowCapacity: 3 },
    sendFrame: (header: object) => frames.push(header) > 0,
  })
  takeShortcuts(stream as unknown as MessageStream)
  const { send } = stream as Shortened
  send(Uint8Array.of(1, 2))
  send(Uint8Array.of(3, 4))
  expect(frames).toEqual([{ type: 0, flag: 0, streamID: 7, length: 2 }])
  expect(stream.sent).toEqual([3, 4])
})

test('shortcuts - credit is granted in larger pieces, except when it opens a stream', () => {
  const grants: number[] = []
  const stream = Object.assign(new FakeStream(), {
    ...{ state: 2, recvWindow: 262_144, recvWindowCapacity: 262_143 },
    sendWindowUpdate: () => void grants.push(stream.recvWindowCapacity),
  })
  takeShortcuts(stream as unknown as MessageStream)
  stream.sendWindowUpdate()
  stream.state = 3
  stream.sendWindowUpdate()
  stream.recvWindowCapacity = 262_144 - 32_768
  stream.sendWindowUpdate()
  expect(grants).toEqual([262_143, 229_376])
})

test.for([
  ['onData', 'sendData', 'send', 'abort', 'listenerCount'],
  ['readStatus', 'writeStatus', 'remoteWriteStatus', 'sendingData', 'writableNeedsDrain'],
  ['readBuffer', 'writeBuffer'],
])('shortcuts - a stream without %s, %s, … stays as it is', (parts) => {
  for (const part of parts) {
    const stream = Object.assign(new FakeStream(), { [part]: undefined })
    const before = { ...stream }
    takeShortcuts(stream as unknown as MessageStream)
    expect({ ...stream }).toEqual(before)
  }
})

test('shortcuts - credit is granted as before if windows are counted in another way', () => {
  const grants: string[] = []
  const stream = Object.assign(new FakeStream(), {
    ...{ state: 'established', recvWindow: 262_144, recvWindowCapacity: 262_143 },
    sendWindowUpdate: () => void grants.push('granted'),
  })
  takeShortcuts(stream as unknown as MessageStream)
  stream.sendWindowUpdate()
  expect(grants).toEqual(['granted'])
})

test('shortcuts - the installed libp2p has all that they need', async () => {
  await using cleanup = new Cleanup()
  const [a, b] = [await startHost(cleanup), await startHost(cleanup)]
  await b.handle('/test', () => {}, { streamsMax: 1 })
  const signal = AbortSignal.timeout(60_000)
  const connection = await a.connect({ peerId: b.peerId, address: b.nodeAddress }, { signal })
  const stream = await connection.newStream('/test', { signal })
  takeShortcuts(stream)
  const replaced = ['sendWindowUpdate', 'onData', 'send']
  expect(replaced.filter((method) => Object.hasOwn(stream, method))).toEqual(replaced)
})
