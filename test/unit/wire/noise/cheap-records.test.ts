import type { MessageStream } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { expect, test, vi } from 'vitest'
import { readingCheaply } from '../../../../src/wire/noise/encryption.ts'
import { Cleanup, connect, heartbeat, linked, rounds, startNode, until } from '../../p2p/support.ts'

test('cheap records - data from a socket causes no exceptions', async () => {
  await using cleanup = new Cleanup()
  const [a, b] = [await startNode(cleanup, 'a'), await startNode(cleanup, 'b')]
  connect(a, b)
  await linked(a, b)
  let made = 0
  const counting = (error: RangeError): RangeError => {
    made++
    return error
  }
  vi.stubGlobal(
    'RangeError',
    new Proxy(RangeError, {
      apply: (target, self, args) => counting(Reflect.apply(target, self, args)),
      construct: (target, args) => counting(Reflect.construct(target, args)),
    }),
  )
  cleanup.add(() => void vi.unstubAllGlobals())
  const messages = 50
  for (let round = 1; round <= messages; round++) {
    a.transport.send(heartbeat(a, b, round))
    await until(() => rounds(b.received).includes(round))
  }
  // Some are created while the nodes connect. Before, there was one for each message.
  expect(made).toBeLessThan(messages / 2)
})

test.for([
  undefined,
  {},
  { decode: () => [] },
  { buffer: new Uint8ArrayList() },
  { buffer: new Uint8Array(), decode: () => [] },
])('cheap records - a Noise whose decoder is %o stays as it is', async (decoder) => {
  const before = { ...decoder }
  const connection = { decoder } as unknown as MessageStream
  const secure = async () => ({ connection }) as never
  const encrypter = readingCheaply({ protocol: '/fake', secureInbound: secure, secureOutbound: secure })
  await encrypter.secureInbound(connection)
  await encrypter.secureOutbound(connection)
  expect({ ...decoder }).toEqual(before)
})
