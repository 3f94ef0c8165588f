/** What happens if a later version of libp2p no longer has the parts that we use of its inside. */
import type { StreamMuxer, Upgrader } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { useProxy } from '../../../src/base/proxy/index.ts'
import { keepingRequests } from '../../../src/p2p/muxer.ts'
import { PageUpgrades } from '../../../src/p2p/web-pages.ts'

test('a multiplexer that accepts streams in another way stays as it is', () => {
  const muxer = { streams: [] } as unknown as StreamMuxer
  expect(keepingRequests(muxer)).toBe(muxer)
  expect(Object.keys(muxer)).toEqual(['streams'])
})

test('no connection bypasses the proxy: the node does not start', () => {
  const proxy = { takes: () => true, connect: () => Promise.reject(new Error('not used')) }
  expect(() => useProxy({}, proxy)).toThrow('@libp2p/tcp cannot use a proxy')
})

test.for(['server', 'wsServer', 'onSocketConnection', 'onUpgrade'])(
  'web pages are not served without limits: a listener needs %s',
  (part) => {
    const listener = {
      ...{ server: {}, wsServer: { options: {} } },
      ...{ onSocketConnection: async () => {}, onUpgrade: () => {} },
    }
    const pages = new PageUpgrades({} as Upgrader, new Set())
    expect(() => pages.watch({ ...listener, [part]: undefined } as never)).toThrow('cannot be limited')
    pages.watch(listener as never)
    expect(listener.server).toEqual({ maxConnections: expect.any(Number) })
  },
)
