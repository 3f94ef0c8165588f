/** Both ends of a relay in one thread. The test decides when packets arrive. */
import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { Relay } from '../../../../../src/base/system/index.ts'

function pair() {
  const packets = { toWorker: [], toMain: [] }
  const worker = new Relay((packet) => packets.toMain.push(packet))
  const main = new Relay((packet) => packets.toWorker.push(packet))
  const deliver = () => {
    for (
      worker.flush(), main.flush();
      packets.toMain.length + packets.toWorker.length > 0;
      worker.flush(), main.flush()
    ) {
      for (const packet of packets.toMain.splice(0)) main.receive(packet)
      for (const packet of packets.toWorker.splice(0)) worker.receive(packet)
    }
  }
  const connect = (id) => [worker, main].map((relay) => endOf(relay, id))
  return { worker, main, packets, deliver, connect }
}

function endOf(relay, id) {
  const chunks = []
  const listener = { onData: (bytes) => chunks.push(bytes), onDrain: vi.fn(), onClosed: vi.fn() }
  return { ...relay.open(id, listener), ...listener, chunks }
}

/** Writes until the relay asks to wait. Returns the bytes. */
function fill(end) {
  let bytes = 1_000
  while (end.write(new Uint8Array(1_000))) bytes += 1_000
  return bytes
}

describe('a relay', () => {
  test('delivers the bytes of each connection in order, however they are cut and mixed', () => {
    const step = fc.record({
      id: fc.constantFrom(0, 1, 2 ** 32 - 1),
      side: fc.constantFrom(0, 1),
      length: fc.oneof(fc.nat(40), fc.integer({ min: 131_000, max: 131_100 }), fc.nat(400_000)),
      arrives: fc.boolean(),
    })
    fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
        const { connect, deliver } = pair()
        const ends = new Map(
          [0, 1, 2 ** 32 - 1].map((id) => [id, connect(id).map((end) => ({ ...end, sent: [] }))]),
        )
        for (const [i, { id, side, length, arrives }] of steps.entries()) {
          const end = ends.get(id)[side]
          const bytes = Buffer.alloc(length, `step ${i};`)
          end.sent.push(Buffer.from(bytes))
          end.write(bytes)
          bytes.fill(0) // the writer may use its memory again
          if (arrives) deliver()
        }
        deliver()
        for (const [a, b] of ends.values()) {
          expect(Buffer.concat(b.chunks).equals(Buffer.concat(a.sent))).toBe(true)
          expect(Buffer.concat(a.chunks).equals(Buffer.concat(b.sent))).toBe(true)
        }
      }),
    )
  })

  test('sends one packet for all writes of a turn', async () => {
    const { connect, packets } = pair()
    for (let id = 0; id < 100; id++) connect(id)[0].write(Uint8Array.of(id))
    await new Promise(setImmediate)
    expect(packets.toMain).toHaveLength(1)
  })

  test('makes the writer of a paused connection wait, and no other', () => {
    const { connect, deliver } = pair()
    const [slow, slowReader] = connect(1)
    const [other] = connect(2)
    slowReader.pause()
    expect(fill(slow)).toBeLessThan(256 * 1024)
    fill(other)
    deliver()
    expect(slow.onDrain).not.toHaveBeenCalled()
    expect(other.onDrain).toHaveBeenCalledOnce()
    slowReader.resume()
    deliver()
    expect(slow.onDrain).toHaveBeenCalledOnce()
    expect(slow.write(Uint8Array.of(1))).toBe(true)
  })

  test('does not let a few bytes keep those of other connections in memory', () => {
    const { connect, deliver } = pair()
    const [small, reader] = connect(1)
    small.write(Uint8Array.of(1, 2))
    connect(2)[0].write(new Uint8Array(60_000))
    deliver()
    expect(reader.chunks[0].buffer.byteLength).toBe(2)
  })

  test('closes after the last bytes, with the code of the error', () => {
    const { connect, deliver } = pair()
    const [orderly, reset] = [connect(1), connect(2)]
    orderly[0].write(Uint8Array.of(7))
    orderly[0].close()
    orderly[1].write(Uint8Array.of(8))
    reset[0].close(Object.assign(new Error('reset'), { code: 'ECONNRESET' }))
    deliver()
    expect(orderly[1].chunks).toEqual([Uint8Array.of(7)])
    expect(orderly[1].onClosed.mock.calls).toEqual([[undefined]])
    expect(reset[1].onClosed.mock.calls).toMatchObject([[{ code: 'ECONNRESET' }]])
    expect([orderly[0].chunks, orderly[0].onClosed.mock.calls]).toEqual([[], []])
  })

  test('fails all connections when the other thread has ended', () => {
    const { connect, main } = pair()
    const [, end] = connect(1)
    main.close()
    expect(end.onClosed.mock.calls).toMatchObject([[{ code: 'ABORTED' }]])
  })
})
