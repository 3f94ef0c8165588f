import type { MessageStream } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { describe, expect, test } from 'vitest'
import { gatheringWrites } from '../../../../src/wire/noise/gathered-writes.ts'

/** The parts of a connection that are used. It records what it is given to send. */
class FakeConnection {
  status: 'open' | 'closing' = 'open'
  writableNeedsDrain = false
  readonly sent: (Uint8Array | Uint8ArrayList)[] = []
  readonly aborted: Error[] = []
  error: Error | undefined

  send(data: Uint8Array | Uint8ArrayList): boolean {
    if (this.error !== undefined) throw this.error
    this.sent.push(data)
    return !this.writableNeedsDrain
  }

  abort(error: Error): void {
    this.aborted.push(error)
  }

  get bytes(): number[][] {
    return this.sent.map((data) => [...data.subarray()])
  }
}

/** A connection secured by an encrypter that changes nothing, and its transport. */
async function secure(): Promise<{ secured: FakeConnection; transport: FakeConnection }> {
  const transport = new FakeConnection()
  const secured = new FakeConnection()
  const result = async () => ({ connection: secured as unknown as MessageStream }) as never
  const encrypter = gatheringWrites({ protocol: '/fake', secureInbound: result, secureOutbound: result })
  await encrypter.secureInbound(transport as unknown as MessageStream)
  return { secured, transport }
}

const windowUpdate = (credit: number, flags = 0): Uint8Array => {
  const frame = Buffer.alloc(12)
  frame[1] = 1
  frame[3] = flags
  frame.writeUInt32BE(credit, 8)
  return frame
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

describe('gathered writes', () => {
  test('memory in which data is put together is used again, unless the connection keeps some of it', async () => {
    const { secured } = await secure()
    // It keeps a part of the third write, until the fourth.
    const writeBufferLength = () => (secured.sent.length === 3 ? 1 : 0)
    Object.defineProperty(secured, 'writeBufferLength', { get: writeBufferLength })
    const send = async (byte: number) => {
      for (const _ of [1, 2]) secured.send(Uint8Array.of(byte))
      await turn()
    }
    for (const byte of [1, 2]) await send(byte)
    expect(secured.bytes[0]).toEqual([2, 2])
    for (const byte of [3, 4, 5]) await send(byte)
    expect(secured.bytes[2]).toEqual([3, 3])
  })

  test('data sent within one turn leaves together, in order', async () => {
    const { secured } = await secure()
    secured.send(Uint8Array.of(1, 2))
    secured.send(new Uint8ArrayList(Uint8Array.of(3), Uint8Array.of(4)))
    expect(secured.sent).toEqual([])
    await turn()
    expect(secured.bytes).toEqual([[1, 2, 3, 4]])
    secured.send(Uint8Array.of(5))
    await turn()
    expect(secured.bytes).toEqual([[1, 2, 3, 4], [5]])
  })

  test('the transport is given one piece, however many the encrypter makes', async () => {
    const { transport } = await secure()
    transport.send(new Uint8ArrayList(Uint8Array.of(1), Uint8Array.of(2)))
    expect(transport.sent).toEqual([Uint8Array.of(1, 2)])
  })

  test('a connection that has just ended causes no exceptions', async () => {
    const { secured } = await secure()
    secured.status = 'closing'
    secured.error = new Error('Cannot write to a stream that is closed')
    expect(secured.send(windowUpdate(0, 1))).toBe(true)
  })

  test('credit alone waits, and leaves with the next data', async () => {
    const { secured } = await secure()
    secured.send(windowUpdate(100))
    await turn()
    expect(secured.sent).toEqual([])
    secured.send(Uint8Array.of(7))
    await turn()
    expect(secured.bytes).toEqual([[...windowUpdate(100), 7]])
  })

  test('a lot of credit does not wait, nor does credit that opens, ends or resets a stream', async () => {
    const { secured } = await secure()
    secured.send(windowUpdate(20_000))
    secured.send(windowUpdate(20_000))
    await turn()
    expect(secured.sent).toHaveLength(1)
    for (const flags of [1, 2, 4, 8]) {
      secured.send(windowUpdate(100, flags))
      await turn()
    }
    expect(secured.sent).toHaveLength(5)
  })

  test('data beyond a bound is passed on at once, respecting backpressure', async () => {
    const { secured } = await secure()
    expect(secured.send(new Uint8Array(60 * 1024))).toBe(true)
    secured.writableNeedsDrain = true
    expect(secured.send(new Uint8Array(10 * 1024))).toBe(false)
    expect(secured.sent.map(({ byteLength }) => byteLength)).toEqual([70 * 1024])
    expect(secured.send(Uint8Array.of(1))).toBe(false)
  })

  test('data left when the connection ends is dropped; a write error ends it', async () => {
    const { secured, transport } = await secure()
    secured.send(Uint8Array.of(1))
    transport.status = 'closing'
    await turn()
    expect(secured.sent).toEqual([])
    transport.status = 'open'
    secured.error = new Error('EPIPE')
    secured.send(Uint8Array.of(2))
    await turn()
    expect(secured.aborted).toEqual([secured.error])
  })
})
