/** Clients that connect over WebSockets like web pages. They send the origin that a browser would send. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { silentLogger } from '../../src/base/index.ts'
import { type NetworkClient, newClient } from '../../src/client/index.ts'
import { createWebPeer } from '../../src/client/link/web-peer.ts'
import { MemoryDataDir } from '../../src/cluster/index.ts'
import { createNode, type DebrosNode } from '../../src/index.ts'
import { HOST_DEFAULTS } from '../../src/p2p/defaults.ts'
import { createIdentity, PeerHost } from '../../src/p2p/index.ts'

const SHOP = 'https://shop.example'

async function start(): Promise<DebrosNode> {
  const node = await createNode({
    dataDir: new MemoryDataDir(),
    listenAddresses: ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0'],
    trustedOrigins: [SHOP, 'http://localhost:*', 'tauri://localhost'],
  })
  onTestFinished(() => node.stop())
  return node
}

function sending(headers: Record<string, string>): void {
  vi.stubGlobal(
    'WebSocket',
    class extends WebSocket {
      constructor(url: string) {
        super(url, { headers })
      }
    },
  )
  onTestFinished(() => void vi.unstubAllGlobals())
}

function page(node: DebrosNode, headers: Record<string, string>, apiKey?: string): NetworkClient {
  sending(headers)
  const bootstrapPeers = node.multiaddrs.filter((address) => address.includes('/ws/'))
  const client = newClient({ appName: 'shop', bootstrapPeers, ...(apiKey && { apiKey }), timeoutMs: 5_000 })
  onTestFinished(() => client.disconnect())
  return client
}

test('web pages - trusted origins are treated like programs on this machine; others need a key', {
  tags: 'ci',
}, async () => {
  const node = await start()
  const trusted = page(node, { origin: SHOP }).storage()
  const large = new Uint8Array(1024 * 1024).fill(7)
  await trusted.put('a', large)
  expect(await trusted.get('a')).toEqual(large)
  expect(await page(node, { origin: 'http://localhost:8000' }).storage().exists('a')).toBe(true)

  expect(await page(node, { origin: 'tauri://localhost' }).storage().exists('a')).toBe(true)

  const strangers = [
    {},
    { origin: 'null' },
    { origin: 'https://shop.example.org' },
    { origin: 'https://shop.example:444' },
    { origin: 'http://localhost.example:8000' },
    // Through a proxy on this machine, anybody could claim this origin.
    { origin: SHOP, 'x-forwarded-for': '192.0.2.1' },
  ]
  for (const headers of strangers) {
    const call = page(node, headers).storage().exists('a')
    await expect(call, JSON.stringify(headers)).rejects.toMatchObject({ code: 'AUTH_REQUIRED' })
  }
  const { text } = await newClientOf(node)
    .keys()
    .issue({ name: 'page', rights: ['read'] })
  expect(await page(node, { origin: 'https://other.example' }, text).storage().exists('a')).toBe(true)
})

function newClientOf(node: DebrosNode): NetworkClient {
  const bootstrapPeers = node.multiaddrs.filter((address) => !address.includes('/ws/'))
  const client = newClient({ appName: 'shop', bootstrapPeers })
  onTestFinished(() => client.disconnect())
  return client
}

/** A host that only listens for web pages. */
async function listen(strangersMax = 10): Promise<{ host: PeerHost; address: string; url: string }> {
  const host = new PeerHost(
    { identity: await createIdentity(), logger: silentLogger },
    { listenAddresses: ['/ip4/127.0.0.1/tcp/0/ws'], nodeAddress: '127.0.0.1:0', strangersMax },
  )
  onTestFinished(() => host.stop())
  await host.start()
  const address = host.multiaddrs().find((one) => one.includes('/ws/')) as string
  return { host, address, url: `ws://127.0.0.1:${address.split('/')[4]}` }
}

async function dial(address: string) {
  const peer = await createWebPeer()
  onTestFinished(() => peer.stop())
  return await peer.dial(multiaddr(address), AbortSignal.timeout(5_000))
}

test('web pages - can only use the protocols meant for them', async () => {
  const { host, address } = await listen()
  const [forMembers, forPages] = [vi.fn(), vi.fn()]
  await host.handle('/members', forMembers, { streamsMax: 1 })
  await host.handle('/pages', forMembers, { streamsMax: 1 }, forPages)
  const connection = await dial(address)
  const signal = AbortSignal.timeout(5_000)
  const refused = await connection.newStream('/members', { signal })
  await vi.waitFor(() => expect(refused.status).not.toBe('open'))
  await connection.newStream('/pages', { signal })
  await vi.waitFor(() => expect(forPages).toHaveBeenCalledOnce())
  expect(forMembers).not.toHaveBeenCalled()
})

test('web pages - connections that are silent, invalid, too large or too many are closed', {
  tags: 'ci',
}, async () => {
  const { url } = await listen()
  const get = 'GET / HTTP/1.1\r\nHost: a\r\n'
  const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n'
  const texts = ['', '\x16\x03\x01', 'nonsense\r\n\r\n', get, `${get}\r\n`, `${get}${upgrade}\r\n`]
  const raw = texts.map((text) => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.on('error', () => {}).resume()
    socket.write(text)
    return socket
  })
  const large = new WebSocket(url)
  large.once('open', () => large.send(new Uint8Array(HOST_DEFAULTS.webMessageBytesMax + 1)))
  large.on('error', () => {})
  const wrong = new WebSocket(url) as WebSocket & { readonly _socket: Socket }
  wrong.once('open', () => wrong._socket.write('this is no frame'))
  wrong.on('error', () => {})
  await Promise.all([...raw, large, wrong].map((socket) => once(socket, 'close')))

  const { address } = await listen(0)
  const closed = Promise.withResolvers<void>()
  vi.stubGlobal(
    'WebSocket',
    class extends WebSocket {
      constructor(to: string) {
        super(to)
        this.once('close', () => closed.resolve())
      }
    },
  )
  onTestFinished(() => void vi.unstubAllGlobals())
  await dial(address).catch(() => {}) // the node may close it before it is complete
  await closed.promise
})
