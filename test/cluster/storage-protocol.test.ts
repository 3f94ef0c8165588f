/** The original network's storage protocol, as used by a program that speaks plain libp2p. */
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { beforeAll, expect, test } from 'vitest'
import { sendWhole } from '../unit/p2p/whole-requests.ts'
import { sharedCluster } from './shared.ts'

const cluster = await sharedCluster()
const { namespace } = cluster
let libp2p: Libp2p

beforeAll(async () => {
  libp2p = await createLibp2p({
    ...{ transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()] },
  })
  return async () => {
    await libp2p.stop()
  }
})

async function send(text: string, position = 0): Promise<unknown> {
  const [address = ''] = cluster.nodes[position]?.node.multiaddrs ?? []
  const stream = await libp2p.dialProtocol(multiaddr(address), '/network/storage/1.0.0')
  for (let at = 0; at < text.length; at += 60_000) {
    if (!stream.send(Buffer.from(text.slice(at, at + 60_000)))) await stream.onDrain()
  }
  await stream.close()
  const chunks: Uint8Array[] = []
  for await (const chunk of stream) chunks.push(chunk.subarray())
  return JSON.parse(Buffer.concat(chunks).toString())
}

const ask = (request: object, position?: number) => send(JSON.stringify(request), position)

test('storage protocol - what one node stores, another one returns', async () => {
  const value = Buffer.alloc(1024 * 1024, 'tea').toString('base64')
  expect(await ask({ type: 'put', key: 'cup', value, namespace })).toEqual({ success: true })
  expect(await ask({ type: 'get', key: 'cup', namespace }, 1)).toEqual({ success: true, value })
  expect(await ask({ type: 'exists', key: 'cup', namespace })).toEqual({
    success: true,
    exists: true,
  })
  expect(await ask({ type: 'list', namespace, limit: 0 })).toEqual({ success: true, keys: ['cup'] })
  expect(await ask({ type: 'list', namespace: `${namespace}-other` })).toEqual({ success: true, keys: [] })
  expect(await ask({ type: 'delete', key: 'cup', namespace })).toEqual({ success: true })
  const gone = { success: false, error: 'key not found: cup' }
  expect(await ask({ type: 'delete', key: 'cup', namespace })).toEqual(gone)
  expect(await ask({ type: 'get', key: 'cup', namespace })).toEqual(gone)
})

test('storage protocol - a key proves its namespace, and reaches no other', async () => {
  const { text: api_key } = await cluster
    .client()
    .keys()
    .issue({ rights: ['read'] }, { namespace })
  expect(await ask({ type: 'exists', key: 'a', api_key })).toEqual({ success: true, exists: false })
  expect(await ask({ type: 'get', key: 'a', api_key, namespace: `${namespace}-other` })).toEqual({
    ...{ success: false, error: expect.stringContaining(`for the namespace "${namespace}" only`) },
  })
  expect(await ask({ type: 'put', key: 'a', value: '', api_key })).toMatchObject({ success: false })
  expect(await ask({ type: 'get', key: 'a', api_key: 'ak_guess:shop' })).toMatchObject({ success: false })
})

test('storage protocol - bad requests get an error', async () => {
  expect(await ask({ type: 'swap' })).toEqual({ success: false, error: 'unknown message type: swap' })
  expect(await send('{')).toEqual({ success: false, error: 'the request must be JSON' })
  expect(await ask({ type: 'put', key: 'a', value: 'not base64!' })).toMatchObject({
    error: expect.stringContaining('failed to store key: '),
  })
  expect(await ask({ type: 'put', key: '', value: '' })).toMatchObject({ success: false })
  expect(await ask({ type: 'list', prefix: 1 })).toMatchObject({ success: false })
})

test('storage protocol - answers clients that end the stream before they know that it is open', async () => {
  const signal = AbortSignal.timeout(60_000)
  const connection = await libp2p.dial(multiaddr(cluster.nodes[0]?.node.multiaddrs[0] ?? ''), { signal })
  for (const ending of ['in the next frame', 'in the same frame'] as const) {
    const request = Buffer.from(JSON.stringify({ type: 'exists', key: 'none' }))
    const reply = await sendWhole(connection, { protocol: '/network/storage/1.0.0', request, ending }, signal)
    expect(JSON.parse(String(reply))).toEqual({ success: true, exists: false })
  }
})
