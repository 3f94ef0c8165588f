/** Reading a frame in place must deliver what yamux's own decoder would. */
import { Uint8ArrayList } from 'uint8arraylist'
import { expect, test } from 'vitest'
import { readingInPlace } from '../../../src/p2p/muxer.ts'

function frame(streamId: number, body: number[], { type = 0, flag = 0 } = {}): Buffer {
  const header = Buffer.from([0, type, 0, flag, 0, 0, 0, streamId, 0, 0, 0, body.length])
  return Buffer.concat([header, Buffer.from(body)])
}

test('frames in place - only a whole data frame for a known stream bypasses the decoder', () => {
  const direct: number[] = []
  const decoded: Uint8Array[] = []
  const muxer = {
    decoder: { buffer: new Uint8ArrayList() },
    streams: [{ streamId: 3, handleData: ({ data }) => direct.push(...data) }],
    onData: (data: Uint8Array) => decoded.push(data),
  }
  readingInPlace(muxer as never)
  muxer.onData(frame(3, [1, 2]))
  const others = [
    frame(5, [3]),
    frame(3, [4], { flag: 4 }),
    frame(3, [], { type: 1 }),
    frame(3, [5, 6]).subarray(0, -1),
    Buffer.concat([frame(3, [7]), frame(3, [8])]),
  ]
  for (const record of others) muxer.onData(record)
  // The rest of an earlier frame may look like a frame.
  muxer.decoder.buffer.append(Uint8Array.of(0))
  muxer.onData(frame(3, [9]))
  expect(direct).toEqual([1, 2])
  expect(decoded).toEqual([...others, frame(3, [9])])
})
