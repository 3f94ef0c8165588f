/** Commands and the library use the proxy in ANYONE_SOCKS5. The nodes' name resolves only there, to this machine. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { createClusterClient, newClient } from '../../src/client/index.ts'
import { createNode, MemoryDataDir } from '../../src/index.ts'
import { removeDirectory, temporaryDirectory } from '../processes/children.ts'
import { debros } from '../unit/cli/fake-io.ts'
import { freePorts } from '../unit/cli/free-ports.ts'

const HOST = 'node.invalid'
const hidden = (address: string) => address.replace('/ip4/', '/dns4/').replace('127.0.0.1', HOST)

const asked = new Set<string>()
const proxy = createServer(async (socket) => {
  socket.on('error', () => {})
  await once(socket, 'data')
  socket.write(Uint8Array.of(5, 0))
  const [request] = await once(socket, 'data')
  asked.add(request.subarray(5, -2).toString())
  socket.write(Uint8Array.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0))
  pipeline(socket, connect(request.readUInt16BE(request.length - 2), '127.0.0.1'), socket, () => {})
})
let node: Awaited<ReturnType<typeof createNode>>
let apiKey: string
const directory = await temporaryDirectory('proxied')

beforeAll(async () => {
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  node = await createNode({ dataDir: new MemoryDataDir(), http: {}, gateway: {} })
  apiKey = /ak_\w+:default/.exec((await debros(['key', 'issue', '--peers', node.multiaddrs[0]])).out)[0]
  return async () => {
    await node.stop()
    proxy.close()
    await removeDirectory(directory)
  }
})
beforeEach(() => {
  asked.clear()
  vi.stubEnv('ANYONE_SOCKS5', `127.0.0.1:${proxy.address().port}`)
})
afterEach(() => void vi.unstubAllEnvs())

/** Without a proxy, the client tries again until its time limit. */
let timeoutMs: number | undefined

async function query(config) {
  await using client = newClient({ appName: 'default', apiKey, timeoutMs, ...config })
  await client.connect()
  expect((await client.database().query('SELECT 1')).values).toEqual([[1]])
}

async function run(...args: string[]) {
  const { code, out, error } = await debros(args)
  if (code !== 0) throw new Error(error + out)
}

const WAYS = Object.entries({
  'the library over TCP': () => query({ bootstrapPeers: [hidden(node.multiaddrs[0])] }),
  'the library at a gateway': () => query({ url: hidden(node.gatewayUrl) }),
  'an HTTP client': () => createClusterClient({ url: hidden(node.apiUrl) }).finalize(),
  query: () => run('query', 'SELECT 1', '--peers', hidden(node.multiaddrs[0])),
  status: () => run('status', '--api', hidden(node.apiUrl)),
  'cluster finalize': () => run('cluster', 'finalize', '--api', hidden(node.apiUrl)),
  backup: () => run('backup', join(directory, `${randomUUID()}.sqlite`), '--api', hidden(node.apiUrl)),
})

test.each(WAYS)('proxy - is used by %s', async (_, use) => {
  await use()
  expect(asked).toEqual(new Set([HOST]))
})

test.each(WAYS)('proxy - if it is down, %s fails and says so', { tags: 'ci' }, async (_, use) => {
  vi.stubEnv('ANYONE_SOCKS5', `127.0.0.1:${await freePorts(1)}`)
  timeoutMs = 5_000
  onTestFinished(() => {
    timeoutMs = undefined
  })
  await expect(use()).rejects.toThrow('SOCKS5 proxy')
})

test('proxy - is not used for this machine, and is never bypassed by mistake', async () => {
  await query({ bootstrapPeers: [node.multiaddrs[0]] })
  expect(asked).toEqual(new Set())
  await expect(query({ bootstrapPeers: [`/dns4/${HOST}/tcp/80/ws`] })).rejects.toThrow('use a TCP address')
  vi.stubEnv('ANYONE_SOCKS5', '9050')
  await expect(query({ url: hidden(node.gatewayUrl) })).rejects.toThrow('must be host:port')
})

test("proxy - one that stalls ends with the caller's timeout, and nothing was applied", {
  tags: 'ci',
}, async () => {
  await using stalled = createServer((socket) => socket.resume())
  await once(stalled.listen(0, '127.0.0.1'), 'listening')
  vi.stubEnv('ANYONE_SOCKS5', `127.0.0.1:${stalled.address().port}`)
  const client = createClusterClient({ url: hidden(node.apiUrl), timeoutMs: 1 })
  await expect(client.finalize()).rejects.toMatchObject({ outcome: 'not-applied' })
})
